// Holds the user's work. The editor, the runs, the saved file, the link and the browser's history derive from it.
"use strict";
/* exported WorkStore */
/* global EarlierEdits */

/**
 * @typedef {object} Work Everything that a reload must keep. A link is this object (share-link.js).
 * @property {string} name The name in the list of scenarios, or the name of a file.
 * @property {boolean} isBuiltIn Whether the scenario was chosen in the list.
 * @property {string} text The scenario as typed. It need not be valid.
 * @property {boolean} isEdited Whether the text has changed since it was opened.
 * @property {string | null} filesDigest Identifies the input files that the text runs with (src/page.rs).
 * @property {PendingEdit[]} edits The edits that the simulator has not applied to the text yet.
 * @property {string[]} profiles The profiles that the user chose. If empty, the scenario decides.
 * @property {boolean | null} isSideBySide Whether each profile has a drawing; null until the first run.
 * @property {number | null} at The time that the page shows, in milliseconds; null until the first run.
 *
 * @typedef {object} PendingEdit
 * @property {object} change An `Edit` of src/edit.rs.
 * @property {boolean} continuesDrag Whether it shares an undo step with the edit before it.
 *
 * @typedef {object} Snapshot
 * @property {Work} work
 * @property {symbol} opening Identifies the opening of the scenario from which the work descends.
 */

class WorkStore {
  /** Browsers limit the changes of the address, so a drag saves only after this many milliseconds. */
  static #SAVE_DELAY = 250;

  /** @type {Snapshot} */
  #now = { work: WorkStore.#complete({}), opening: Symbol() };
  /** @type {Snapshot[]} */
  #past = [];
  /** @type {Snapshot[]} */
  #future = [];
  /** The text from which Undo starts. The texts on its way are not listed as earlier edits. */
  #latestText = "";
  #saveTimer = 0;
  #onReplace;

  /** @param {(isOtherScenario: boolean) => void} onReplace Called after each change but `update`. */
  constructor(onReplace) {
    this.#onReplace = onReplace;
    addEventListener("pagehide", () => this.#keep());
  }

  /**
   * Adds the missing fields, and replaces those of the wrong type. Old links have fewer fields.
   * @param {Partial<Work>} given
   * @returns {Work}
   */
  static #complete(given) {
    const { name, isBuiltIn, text, isEdited, filesDigest, edits, profiles, isSideBySide, at } =
      given;
    return {
      name: String(name ?? ""),
      isBuiltIn: Boolean(isBuiltIn),
      // The editor can hold no other line ending.
      text: (text ?? "").replace(/\r\n?/g, "\n"),
      isEdited: Boolean(isEdited),
      filesDigest: typeof filesDigest === "string" ? filesDigest : null,
      edits: Array.isArray(edits) ? edits.filter((edit) => edit?.change) : [],
      profiles: Array.isArray(profiles) ? profiles.map(String) : [],
      isSideBySide: isSideBySide ?? null,
      at: typeof at === "number" && at >= 0 ? at : null,
    };
  }

  /** @returns {Readonly<Work>} */
  get work() {
    return this.#now.work;
  }

  get opening() {
    return this.#now.opening;
  }

  /** The name under which the text is saved. */
  get fileName() {
    return WorkStore.fileNameOf(this.work);
  }

  /** @param {Work} work */
  static fileNameOf({ name }) {
    return `${name.replace(/\.toml$/, "") || "mine"}.toml`;
  }

  get canUndo() {
    return this.#past.length > 0;
  }

  get canRedo() {
    return this.#future.length > 0;
  }

  /**
   * @param {Partial<Work>} changes
   * @param {{ isUndoStep?: boolean, isFrequent?: boolean }} options
   */
  update(changes, { isUndoStep = false, isFrequent = false } = {}) {
    if (isUndoStep) this.#rememberForUndo();
    this.#now = { ...this.#now, work: { ...this.work, ...changes } };
    this.#latestText = changes.text ?? this.#latestText;
    if (isFrequent) this.#saveLater();
    else this.save();
  }

  /**
   * Opens another scenario in a new entry of the browser's history, so that Back returns to this work.
   * @param {Partial<Work>} work
   */
  open(work) {
    this.save();
    history.pushState(null, "");
    this.#rememberForUndo();
    this.#replace({ work: WorkStore.#complete(work), opening: Symbol() });
  }

  /**
   * Shows the work of an entry of the browser's history. Undo must not overwrite it with that of another entry.
   * @param {Partial<Work>} work
   */
  restore(work) {
    this.#past = [];
    this.#future = [];
    this.#replace({ work: WorkStore.#complete(work), opening: Symbol() });
  }

  undo() {
    this.#travel(this.#past, this.#future);
  }

  redo() {
    this.#travel(this.#future, this.#past);
  }

  /** Writes the work to the current entry of the browser's history. */
  save() {
    clearTimeout(this.#saveTimer);
    this.#saveTimer = 0;
    if (!isrlab.shareLink.write(this.work)) this.#saveLater();
  }

  #saveLater() {
    this.#saveTimer ||= setTimeout(() => this.save(), WorkStore.#SAVE_DELAY);
  }

  #keep() {
    if (this.work.isEdited) EarlierEdits.add(this.work);
  }

  /** @returns {Snapshot} */
  #withoutPendingEdits() {
    return { ...this.#now, work: { ...this.work, edits: [] } };
  }

  #rememberForUndo() {
    this.#past.push(this.#withoutPendingEdits());
    this.#future = [];
  }

  /**
   * @param {Snapshot[]} from
   * @param {Snapshot[]} to
   */
  #travel(from, to) {
    const next = from.pop();
    if (!next) return;
    to.push(this.#withoutPendingEdits());
    // Moving through time is no undo step.
    const at = next.opening === this.opening ? this.work.at : next.work.at;
    this.#replace({ ...next, work: { ...next.work, at } });
  }

  /** @param {Snapshot} next */
  #replace(next) {
    const isOtherScenario = next.opening !== this.opening;
    if (isOtherScenario || this.work.text === this.#latestText) this.#keep();
    if (isOtherScenario) this.#latestText = next.work.text;
    if (next.work.text === this.#latestText) EarlierEdits.remove(next.work);
    this.#now = next;
    this.save();
    this.#onReplace(isOtherScenario);
  }
}
