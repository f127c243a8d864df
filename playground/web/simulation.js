// Sends the user's work (work.js) to the simulator, which edits its text and runs it.
"use strict";
/* exported Simulation */
/* global element, WorkStore */

/**
 * @typedef {Record<string, any>} Reply A response of src/lib.rs, or `{ problem }`.
 *
 * @typedef {object} Backend See backend.js.
 * @property {(request: object) => Promise<Reply>} ask
 * @property {(request: object) => Promise<Reply>} send
 * @property {() => void} stop
 * @property {() => Promise<number>} progress
 *
 * @typedef {object} SimulationListener
 * @property {() => object} onRunStart Returns the `View` of src/lib.rs.
 * @property {(reply: Reply, work: Work) => Promise<void>} onRun Shows a run of `work`, or its problem.
 * @property {(reply: Reply) => void} onEdit Follows each edit, also one that failed.
 * @property {() => void} onSubmit Follows each new text that is sent for a run.
 * @property {() => void} onIdle
 */

class Simulation {
  /** A run that takes more milliseconds shows its progress, and a change stops it. */
  static #SLOW_RUN = 500;

  /** The work of the next or the latest run. The user may have typed since. */
  #submitted;
  /** The text of the latest successful run; null if the user's changes did not start from it. */
  #previousText = /** @type {string | null} */ (null);
  #isEditing = false;
  #isRunning = false;
  #isQueued = false;
  #isSlow = false;
  #backend;
  #store;
  #listener;

  /**
   * @param {Backend} backend
   * @param {WorkStore} store
   * @param {SimulationListener} listener
   */
  constructor(backend, store, listener) {
    this.#backend = backend;
    this.#store = store;
    this.#listener = listener;
    this.#submitted = store.work;
  }

  get isBusy() {
    return this.#isEditing || this.#isRunning;
  }

  /** @returns {Readonly<Work>} */
  get submitted() {
    return this.#submitted;
  }

  get submittedText() {
    return this.#submitted.text;
  }

  /**
   * Queues an edit. It is saved with the work, so that it survives a reload before the response.
   * @param {object} change
   */
  edit(change, continuesDrag = false) {
    const edits = [...this.#store.work.edits, { change, continuesDrag }];
    this.#store.update({ edits }, { isFrequent: continuesDrag });
    this.#applyEdits();
  }

  /** Runs the text after the user has changed it. */
  submit() {
    this.#submitted = this.#store.work;
    this.#listener.onSubmit();
    if (this.#isSlow) this.#backend.stop();
    this.repeat();
  }

  /** Runs work that was restored, or whose profiles were chosen. A changed `compare` does not replace them. */
  submitAsItIs() {
    this.#previousText = null;
    this.submit();
    this.#applyEdits();
  }

  /** Runs the submitted work again. Calls made during a run are merged into one follow-up run. */
  async repeat() {
    this.#isQueued = true;
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#showActivity();
    while (this.#isQueued) {
      this.#isQueued = false;
      await this.#run();
    }
    this.#isRunning = false;
    this.#showActivity();
  }

  /**
   * Returns the `Source` of src/source.rs.
   * @param {Work} work
   */
  #source(work) {
    return {
      text: work.text,
      name: WorkStore.fileNameOf(work),
      built_in: work.isBuiltIn ? work.name : null,
      files_digest: work.filesDigest,
    };
  }

  #showActivity() {
    document.body.ariaBusy = String(this.isBusy);
    if (!this.isBusy) this.#listener.onIdle();
  }

  async #applyEdits() {
    if (this.#isEditing) return;
    const store = this.#store;
    this.#isEditing = true;
    this.#showActivity();
    while (store.work.edits.length > 0) {
      const before = store.work;
      const [edit] = before.edits;
      const reply = await this.#backend.ask({
        type: "edit",
        ...this.#source(before),
        edit: edit.change,
      });
      // The user may have typed, or opened another scenario.
      if (store.work.text !== before.text || store.work.edits[0] !== edit) continue;

      // The edits wait in the work until it reaches a simulator.
      if (reply.needs_address) {
        this.#listener.onEdit(reply);
        break;
      }

      const edits = store.work.edits.slice(1);
      if (reply.problem) {
        store.update({ edits });
      } else {
        const isUndoStep = !edit.continuesDrag && reply.text !== before.text;
        const changes = { text: reply.text, isEdited: true, edits };
        store.update(changes, { isUndoStep, isFrequent: edit.continuesDrag });
        this.submit();
      }
      this.#listener.onEdit(reply);
    }
    this.#isEditing = false;
    this.#showActivity();
  }

  async #run() {
    const work = this.#submitted;
    const { opening } = this.#store;
    const source = this.#source(work);
    const busy = element("busy");
    const progress = /** @type {HTMLProgressElement} */ (element("progress"));
    const progressTimer = setInterval(async () => {
      this.#isSlow = true;
      busy.hidden = false;
      if (work.text !== this.#submitted.text) this.#backend.stop();
      else progress.value = await this.#backend.progress();
    }, Simulation.#SLOW_RUN);

    const startedAt = performance.now();
    const reply = await this.#backend.send({
      type: "run",
      ...source,
      profiles: work.profiles,
      previous_text: this.#previousText,
      view: this.#listener.onRunStart(),
    });
    clearInterval(progressTimer);
    this.#isSlow = false;
    busy.hidden = true;
    progress.value = 0;

    // A run of an earlier text of this scenario is still shown, so that the drawing follows a drag.
    const isObsolete =
      opening !== this.#store.opening || work.profiles !== this.#submitted.profiles;
    if (isObsolete || (reply.problem && this.#isQueued)) return;
    if (!reply.problem) {
      if (work === this.#submitted) this.#previousText = work.text;
      // A playback remembers how to request its clips.
      const elapsed = performance.now() - startedAt;
      for (const playback of reply.playbacks) Object.assign(playback, { source, elapsed });
      if (reply.choice.notice) {
        this.#store.update({ profiles: reply.choice.names });
        this.#submitted = { ...this.#submitted, profiles: reply.choice.names };
      }
    }
    await this.#listener.onRun(reply, work);
  }
}
