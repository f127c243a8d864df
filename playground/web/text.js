// Reads and edits the text of a scenario. Comments and order stay as they are.
"use strict";
isrlab.text = (() => {
  const tables = (text) => text.split(/^(?=\[\[?[\w.-]+\]\]? *(?:#.*)?$)/m);
  const isFault = (table) => table.startsWith("[[fault]]");
  const line = (key) => new RegExp(`^"?${key.replaceAll(".", "\\.")}"? *= *(.*?)(?: +#[^"\\n]*)?$`, "m");
  const value = (table, key) => line(key).exec(table)?.[1].replace(/^"|"$/g, "");
  const entry = (key, to) => `${key.includes(".") ? `"${key}"` : key} = ${/^(-?\d+|true|false|[[{"].*)$/.test(to) ? to : JSON.stringify(to)}`;
  /** Sets a key of a table; null removes it. */
  function withValue(table, key, to) {
    const next = to === null ? "" : entry(key, to);
    return line(key).test(table) ? table.replace(line(key), () => next) : table.replace(/\n|$/, () => `\n${next}\n`);
  }
  /** Edits the list of tables. The scenario's expectations no longer apply afterwards. */
  function edited(text, edit) {
    const kept = tables(text).filter((table) => !table.startsWith("[[expect"));
    return edit(kept).join("").replace(/\n{3,}/g, "\n\n");
  }

  const UNITS = { ms: 1, s: 1e3, m: 6e4, h: 3.6e6 };
  const ms = (text) => { const [, number, unit] = /^([\d.]+) *(ms|s|m|h)$/.exec(text ?? "") ?? []; return number ? number * UNITS[unit] : null; };
  const written = (ms) => (ms % 1000 === 0 ? `${ms / 1000}s` : `${Math.round(ms)}ms`);
  const seconds = (ms) => `${(ms / 1000).toFixed(3)} s`;

  /** `key` holds the length of the fault; `lasts` is null if it never ends. */
  const faults = (text) => tables(text).filter(isFault).map((table) => {
    const stops = ["crash", "shutdown", "power-loss", "disk-loss"].includes(value(table, "kind")), key = stops ? "restart.after" : "for";
    return { table, key, name: value(table, "name"), at: ms(value(table, "at")) ?? 0, lasts: ms(value(table, key)) ?? (stops ? null : 0) };
  });
  /** Replaces a fault; the empty text deletes it. */
  const withFault = (text, index, to) => edited(text, (all) => { let at = 0; return all.map((table) => (isFault(table) && at++ === index ? to : table)); });
  const withNewFault = (text, keys) => edited(text, (all) => [...all, `\n[[fault]]\n${Object.entries(keys).map((pair) => entry(...pair)).join("\n")}\n`]);

  // A topic's own value overrides the broker setting, so both are changed.
  const holds = (title, key) => (table) => table.startsWith(title) || (title === "[settings]" && table.startsWith("[[topic]]") && line(key).test(table));
  const setting = (text, title, key) => tables(text).filter(holds(title, key)).map((table) => value(table, key)).findLast(Boolean);
  /** Sets a key in all tables with this title. */
  const withSetting = (text, title, key, to) => edited(text, (all) =>
    (all.some((table) => table.startsWith(title)) ? all : [...all, "\n", `${title}\n`]).map((table) => (holds(title, key)(table) ? withValue(table, key, to) : table)));

  return { written, seconds, faults, withValue, withFault, withNewFault, setting, withSetting };
})();
