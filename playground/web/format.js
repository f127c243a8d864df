// Formats virtual times, which are milliseconds throughout the playground.
"use strict";
isrlab.format = {
  /** Formats a time for people: `20.030 s`. */
  seconds: (ms) => `${(ms / 1000).toFixed(3)} s`,
  /** Formats a time for a scenario file: `20s` or `20030ms`. */
  tomlDuration: (ms) => (ms % 1000 === 0 ? `${ms / 1000}s` : `${Math.round(ms)}ms`),
};
