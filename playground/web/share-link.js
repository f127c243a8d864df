// Stores a scenario in the fragment of the page's URL, as JSON in base64url.
"use strict";
isrlab.shareLink = {
  /** A fragment that names an element is an ordinary anchor. */
  isPresent: () => location.hash.length > 1 && !document.getElementById(location.hash.slice(1)),

  write(link) {
    const bytes = new TextEncoder().encode(JSON.stringify(link));
    const base64 = btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
    const fragment = base64.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
    history.replaceState(null, "", `#${fragment}`);
  },

  /** Returns null if there is no valid link. */
  read() {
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
