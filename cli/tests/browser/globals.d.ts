// What the scripts in tsconfig.json use of the playground's other scripts.
declare const isrlab: {
  format: { seconds(ms: number): string };
  shareLink: { fragment(work: Work): string; write(work: Work): boolean };
};
