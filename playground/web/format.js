// Formats numbers and virtual times, which are milliseconds throughout the playground.
"use strict";
isrlab.format = (() => {
  const count = new Intl.NumberFormat("en", { maximumFractionDigits: 0 }).format;
  return {
    count,
    /** Formats a number in at most five characters: `312`, `12K` or `1.2M`. */
    compact: new Intl.NumberFormat("en", { notation: "compact" }).format,
    counted: (number, noun) => `${count(number)} ${noun}${number === 1 ? "" : "s"}`,
    abbreviate: (names) =>
      names.length > 4
        ? `${names.slice(0, 3).join(", ")} and ${count(names.length - 3)} others`
        : names.join(", "),
    /** Formats a time for people: `20.030 s`, or `1.500 ms` in the short runs of counterexamples. */
    seconds: (ms) => (ms > 0 && ms < 100 ? `${ms.toFixed(3)} ms` : `${(ms / 1000).toFixed(3)} s`),
    /** Formats a time for a scenario file: `20s` or `20030ms`. */
    tomlDuration: (ms) => (ms % 1000 === 0 ? `${ms / 1000}s` : `${Math.round(ms)}ms`),
  };
})();
