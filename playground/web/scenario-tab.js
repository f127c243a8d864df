// The editor in the tab "Scenario", and its buttons that save, share and open a text.
"use strict";
/* exported ScenarioTab */
/* global EarlierEdits, element */

class ScenarioTab {
  #editor = /** @type {HTMLTextAreaElement} */ (element("text"));
  #store;
  #simulation;

  /**
   * @param {WorkStore} store
   * @param {Simulation} simulation
   * @param {Messages} messages
   */
  constructor(store, simulation, messages) {
    this.#store = store;
    this.#simulation = simulation;

    this.#editor.addEventListener("input", () => {
      // All typing between two runs is one undo step.
      const isUndoStep = store.work.text === simulation.submittedText;
      store.update({ text: this.#editor.value, isEdited: true }, { isUndoStep });
      this.render();
    });
    // A reload keeps only the draft, so the text that ran becomes an earlier edit.
    addEventListener("pagehide", () => {
      const { submitted } = simulation;
      if (submitted.isEdited && submitted.text !== store.work.text) EarlierEdits.add(submitted);
    });
    element("discard").addEventListener("click", () => {
      store.update({ text: simulation.submittedText }, { isUndoStep: true });
      messages.clear();
      this.render();
    });
    element("apply").addEventListener("click", () => simulation.submit());
    element("save").addEventListener("click", () => this.#save());
    element("share").addEventListener("click", () => this.#share(messages));

    const chooser = /** @type {HTMLInputElement} */ (element("open"));
    chooser.addEventListener("change", () => {
      const [file] = chooser.files ?? [];
      if (!file) return;
      // Unlike `file.text()`, a reader also decodes UTF-16.
      const reader = new FileReader();
      reader.onload = () => store.open({ name: file.name, text: String(reader.result) });
      reader.onerror = () => messages.show({ problem: `${file.name}: ${reader.error?.message}` });
      reader.readAsText(file);
      // Otherwise choosing the same file again would be no change.
      chooser.value = "";
    });
  }

  /** Shows the work in the editor, and in the buttons that undo it. */
  render() {
    const { work, canUndo, canRedo } = this.#store;
    // Assigning a value moves the caret.
    if (this.#editor.value !== work.text) this.#editor.value = work.text;
    element("draft").hidden = work.text === this.#simulation.submittedText;
    element("undo").toggleAttribute("disabled", !canUndo);
    element("redo").toggleAttribute("disabled", !canRedo);
  }

  #save() {
    const { work, fileName } = this.#store;
    const url = URL.createObjectURL(new Blob([work.text], { type: "application/toml" }));
    Object.assign(document.createElement("a"), { href: url, download: fileName }).click();
    setTimeout(() => URL.revokeObjectURL(url), 1000);
  }

  /** @param {Messages} messages */
  async #share(messages) {
    const fragment = isrlab.shareLink.fragment(this.#store.work);
    if (!fragment)
      return messages.show({ problem: "This text is too long for a link. Save it as a file." });
    this.#store.save();
    const button = element("share");
    try {
      await navigator.clipboard.writeText(new URL(fragment, location.href).href);
      button.textContent = "Copied";
    } catch {
      button.textContent = "The link is in the address bar";
    }
    setTimeout(() => (button.textContent = "Copy a link"), 1600);
  }
}
