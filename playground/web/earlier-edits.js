// Keeps edited work (work.js) that has left the screen, for as long as the browser's tab is open.
// The browser's history and Redo both forget their later entries when the user takes another way.
"use strict";
/* exported EarlierEdits */

/** @typedef {{ work: Work, time: number }} EarlierEdit `time` is when the work left the screen. */

class EarlierEdits {
  static #KEY = "isrlab-earlier-edits";
  /** Limits the length of the list of scenarios. */
  static #COUNT_MAX = 30;

  /** @returns {EarlierEdit[]} The latest comes first. */
  static list() {
    try {
      return JSON.parse(sessionStorage.getItem(this.#KEY) ?? "[]");
    } catch {
      // The user has turned storage off.
      return [];
    }
  }

  /** @param {Work} work */
  static add(work) {
    this.#write([{ work, time: Date.now() }, ...this.#without(work)].slice(0, this.#COUNT_MAX));
  }

  /** @param {Work} work */
  static remove(work) {
    this.#write(this.#without(work));
  }

  /** @param {Work} unwanted */
  static #without({ name, text }) {
    return this.list().filter(({ work }) => work.name !== name || work.text !== text);
  }

  /** @param {EarlierEdit[]} edits */
  static #write(edits) {
    try {
      sessionStorage.setItem(this.#KEY, JSON.stringify(edits));
    } catch {
      // The storage is full, so the oldest edit gives way.
      if (edits.length > 1) this.#write(edits.slice(0, -1));
    }
  }
}
