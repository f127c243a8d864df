// Shows problems and notices above the tabs, where they cover nothing.
"use strict";
/* exported Messages */

/** Returns an element of play.html. The later scripts use this too. */
const element = (/** @type {string} */ id) =>
  /** @type {HTMLElement} */ (document.getElementById(id));

class Messages {
  /** Why the latest run failed. It stays until the next run ends. */
  #ofRun = /** @type {Reply | null} */ (null);
  /** Why the latest action failed. It stays until the next change. */
  #ofAction = /** @type {Reply | null} */ (null);
  #notice = "";

  /** @param {WorkStore} store */
  constructor(store) {
    element("close-message").addEventListener("click", () => {
      this.#ofRun = null;
      this.clear();
    });

    // The work moves in the fragment, so it reaches no server, and this page never stores the new address.
    const field = /** @type {HTMLInputElement} */ (element("address"));
    element("new-address").addEventListener("submit", (event) => {
      event.preventDefault();
      const [address] = /https?:\/\/[^\s#]+/.exec(field.value) ?? [];
      if (!address) return;
      const fragment = store.work.text && isrlab.shareLink.fragment(store.work);
      if (fragment || !store.work.text) location.assign(address + fragment);
      else
        this.show({
          problem: "This text is too long for a link. Save it as a file, and open it there.",
        });
    });
  }

  /** @param {Reply} reply The response to a run, which may have succeeded. */
  showRun(reply) {
    this.#ofRun = reply.problem ? reply : null;
    this.#notice = reply.choice?.notice ?? this.#notice;
    this.#render();
  }

  /** @param {Reply} reply The response to another request, with a `problem`, a `notice` or neither. */
  show(reply) {
    this.#ofAction = reply.problem ? reply : null;
    this.#notice = reply.notice ?? "";
    this.#render();
  }

  clear() {
    this.show({});
  }

  #render() {
    const failure = this.#ofAction ?? this.#ofRun;
    const text = failure?.problem ?? "";
    const isNew = text !== "" && text !== element("problem").textContent;
    Object.assign(element("problem"), { textContent: text, hidden: !failure });
    Object.assign(element("notice"), { textContent: this.#notice, hidden: !this.#notice });
    element("new-address").hidden = !failure?.needs_address;
    element("use-files").hidden = !failure?.can_use_files;
    element("messages").hidden = !failure && !this.#notice;
    // In a narrow window, the tabs are below the first screen.
    if (isNew) element("messages").scrollIntoView({ block: "nearest" });
  }
}
