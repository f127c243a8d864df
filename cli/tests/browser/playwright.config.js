// Browser tests of the HTML report and the playground. Build isrlab first, then run `npm ci && npm test`.
// The checks of figures need the font Helvetica, Arial or Liberation Sans.
//
// ISRLAB              The program. Default: target/debug/isrlab.
// ISRLAB_CHROMIUM     The browser. Default: the first of CHROMIUM_NAMES on PATH.
// ISRLAB_FIREFOX      A Firefox to use instead, such as /usr/bin/firefox-esr.
// ISRLAB_PLAY_MODULE  The WebAssembly module. Tests tagged @wasm fail without it.
// ISRLAB_SITE         The folder that .ci/site builds, for site.spec.js.
// ISRLAB_SCREENSHOTS  A directory that receives a screenshot of each opened page.
// ISRLAB_BENCHMARK    Set it to run the tests tagged @benchmark instead of the others.

import { existsSync } from "node:fs";
import path from "node:path";
import { defineConfig } from "@playwright/test";

const CHROMIUM_NAMES = ["chromium", "chromium-browser", "google-chrome", "google-chrome-stable"];

function findChromium() {
  const directories = process.env.PATH.split(path.delimiter);
  const candidates = CHROMIUM_NAMES.flatMap((name) =>
    directories.map((dir) => path.join(dir, name)),
  );
  const found = candidates.find(existsSync);
  if (!found)
    throw new Error(
      `none of ${CHROMIUM_NAMES.join(", ")} is on PATH; install one or set ISRLAB_CHROMIUM`,
    );
  return found;
}

const chromium = () => ({
  launchOptions: {
    executablePath: process.env.ISRLAB_CHROMIUM || findChromium(),
    args: [
      "--disable-gpu",
      "--disable-quic",
      "--no-first-run",
      "--disable-background-networking",
      "--disable-component-update",
      "--disable-sync",
    ],
  },
});

// This channel drives an ordinary Firefox through WebDriver BiDi.
const firefox = () => ({
  browserName: "firefox",
  channel: "moz-firefox",
  launchOptions: { executablePath: process.env.ISRLAB_FIREFOX },
});

export default defineConfig({
  ...(process.env.ISRLAB_BENCHMARK ? { grep: /@benchmark/ } : { grepInvert: /@benchmark/ }),
  forbidOnly: Boolean(process.env.CI),
  reporter: "list",
  // These limits allow for a debug build on a busy machine with two cores.
  workers: 1,
  retries: 0,
  timeout: 600_000,
  expect: { timeout: 90_000 },
  use: {
    actionTimeout: 90_000,
    navigationTimeout: 90_000,
    // Turns off smooth scrolling, which would move elements after a test has measured them.
    contextOptions: { reducedMotion: "reduce" },
    ...(process.env.ISRLAB_FIREFOX ? firefox() : chromium()),
  },
});
