// The script of every page: copy buttons, collapsed parts, and the values of figures.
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

  /** The scale of the positions in src/figure/hover.rs. */
  const PARTS = 1000;

  /** Returns the text for the position of a pointer on a figure. It is empty outside the plots. */
  function valuesAt({ target: image, offsetX, offsetY }) {
    const { plots, tips } = (image.hover ??= JSON.parse(image.dataset.hover));
    // Each drawing has its own plots. The image comes after the sources, and fits any screen.
    const drawings = [...image.parentNode.children];
    const shown = drawings.findIndex(({ media }) => matchMedia(media ?? "all").matches);
    const scale = image.naturalWidth / image.width;
    const found = plots[shown].flatMap(([plotX, plotY, width, height], row) => {
      const x = (PARTS * (offsetX * scale - plotX)) / width;
      const y = (PARTS * (offsetY * scale - plotY)) / height;
      return tips[row].filter(
        ([[left, right, top, bottom]]) => left <= x && x < right && top <= y && y < bottom,
      );
    });
    return found.map(([, text]) => text).join("\n");
  }

  const tip = Object.assign(document.createElement("div"), { className: "tip", role: "tooltip" });
  let shownAtScrollY;

  function showValues(event) {
    tip.textContent = event.target.dataset?.hover ? valuesAt(event) : "";
    if (!tip.textContent) return tip.remove();
    document.body.append(tip);
    shownAtScrollY = scrollY;
    // It is above the pointer, where a finger does not hide it.
    const leftMax = document.documentElement.clientWidth - tip.offsetWidth;
    tip.style.left = `${Math.min(event.clientX + 12, leftMax)}px`;
    tip.style.top = `${Math.max(0, event.clientY - tip.offsetHeight - 12)}px`;
  }
  for (const type of ["pointermove", "pointerdown"]) addEventListener(type, showValues);
  // A scroll event arrives with the next frame, so it can be about a scroll before the tip was shown.
  addEventListener("scroll", () => {
    if (scrollY !== shownAtScrollY) tip.remove();
  });
}
