// The script of every page: copy buttons and collapsed parts.
"use strict";
{
  // A button copies the element before it. Some browsers deny the clipboard to files, so it also selects the text.
  document.addEventListener("click", async ({ target }) => {
    if (!target.matches("button.copy")) return;
    getSelection().selectAllChildren(target.previousElementSibling);
    try {
      await navigator.clipboard.writeText(target.previousElementSibling.textContent);
      target.textContent = "Copied";
    } catch {
      target.textContent = "Press Ctrl+C";
    }
    setTimeout(() => (target.textContent = "Copy"), 1600);
  });

  const open = (selector) => document.querySelectorAll(selector).forEach((it) => (it.open = true));
  for (const type of ["load", "hashchange"]) addEventListener(type, () => open("details:target"));
  addEventListener("beforeprint", () => open("details"));
}
