// Formats numbers and virtual times, which are milliseconds throughout the playground.
"use strict";
const isrlab = {};
isrlab.format = (() => {
  const count = new Intl.NumberFormat("en", { maximumFractionDigits: 0 }).format;
  // The smallest duration that uses each unit, the unit's size, and its name.
  const UNITS = [
    [1.08e7, 3.6e6, "h"],
    [6e5, 6e4, "min"],
    [1e3, 1e3, "s"],
  ];
  return {
    /** Formats a length of time: `150 ms`, `8.839 s` or `20 min`. */
    duration(ms) {
      const [, size, unit] = UNITS.find(([smallest]) => ms >= smallest) ?? [0, 1, "ms"];
      return ms ? `${Number((ms / size).toFixed(ms < 100 * size ? 3 : 1))} ${unit}` : "0";
    },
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
