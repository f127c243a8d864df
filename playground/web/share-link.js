// Stores the user's work (work.js) in the fragment of the page's URL, as JSON in base64url.
"use strict";
isrlab.shareLink = {
  /** Firefox refuses a URL of more than 1 MB. Larger work is kept in the history, and has no link. */
  LENGTH_MAX: 1_000_000,

  /** A fragment that names an element is an ordinary anchor. */
  isPresent: () => location.hash.length > 1 && !document.getElementById(location.hash.slice(1)),

  /** Returns the fragment with its `#`, or an empty string if the work is too large. */
  fragment(work) {
    const bytes = new TextEncoder().encode(JSON.stringify(work));
    if ((bytes.length * 4) / 3 > this.LENGTH_MAX) return "";
    const base64 = btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
    return `#${base64.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "")}`;
  },

  /** Returns false if the browser refused, which it does after many changes in a short time. */
  write(work) {
    const fragment = this.fragment(work);
    try {
      history.replaceState(fragment ? null : work, "", fragment || "#");
    } catch {
      return false;
    }
    return location.hash === fragment;
  },

  /** Returns null if there is no valid link. */
  read() {
    if (history.state) return history.state;
    try {
      const binary = atob(location.hash.slice(1).replaceAll("-", "+").replaceAll("_", "/"));
      const bytes = Uint8Array.from(binary, (char) => char.charCodeAt(0));
      const link = JSON.parse(new TextDecoder().decode(bytes));
      return typeof link.text === "string" ? link : null;
    } catch {
      return null;
    }
  },
};
