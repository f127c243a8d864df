// The script of every page: theme, sortable tables, copy buttons, collapsed parts and printing.
"use strict";
const isrlab = (() => {
  const root = document.documentElement;

  // The theme follows the system until the user toggles it. The choice is stored if the browser allows that.
  const stored = (() => {
    try {
      return localStorage.getItem("isrlab-theme");
    } catch {
      return null;
    }
  })();
  if (stored === "light" || stored === "dark") root.dataset.theme = stored;
  const system = matchMedia("(prefers-color-scheme: dark)");
  const isDark = () => (root.dataset.theme ? root.dataset.theme === "dark" : system.matches);
  // Colours are cached, because reading one makes the browser recompute all styles.
  let colours = {};
  const colour = (name) =>
    (colours[name] ??= getComputedStyle(root)
      .getPropertyValue("--" + name)
      .trim());
  const repaint = () => {
    colours = {};
    root.dispatchEvent(new Event("repaint"));
  };
  document.getElementById("theme").addEventListener("click", () => {
    root.dataset.theme = isDark() ? "light" : "dark";
    try {
      localStorage.setItem("isrlab-theme", root.dataset.theme);
    } catch {
      /* The choice then applies only to this page. */
    }
    repaint();
  });
  system.addEventListener("change", repaint);

  // A click on a header sorts the table, and a second click reverses it. Cells without a value stay last.
  function sort(table, column, isDescending) {
    const key = (cell) => cell.dataset.sort ?? cell.textContent.trim();
    const rows = [...table.tBodies[0].rows].map((row, at) => ({
      row,
      at,
      key: key(row.cells[column]),
    }));
    const isNumeric = rows.every(({ key }) => !isNaN(Number(key)));
    const compare = isNumeric
      ? (a, b) => a - b
      : (a, b) => a.localeCompare(b, "en", { numeric: true });
    rows.sort(
      (a, b) =>
        (a.key === "") - (b.key === "") ||
        (isDescending ? compare(b.key, a.key) : compare(a.key, b.key)) ||
        a.at - b.at,
    );
    table.tBodies[0].append(...rows.map(({ row }) => row));
  }
  function sortBy(head) {
    const before = head.getAttribute("aria-sort");
    const isDescending =
      before === "ascending" || (before === "none" && head.classList.contains("num"));
    for (const other of head.parentNode.cells) other.setAttribute("aria-sort", "none");
    head.setAttribute("aria-sort", isDescending ? "descending" : "ascending");
    sort(head.closest("table"), head.cellIndex, isDescending);
  }

  async function copy(text) {
    try {
      await navigator.clipboard.writeText(text);
      return true;
    } catch {
      /* Some browsers deny this to file: URLs. */
    }
    const area = document.createElement("textarea");
    area.value = text;
    area.style.position = "fixed";
    document.body.append(area);
    area.select();
    const isDone = document.execCommand("copy");
    area.remove();
    return isDone;
  }
  document.addEventListener("click", async (event) => {
    const head = event.target.closest("table.sortable th");
    if (head && event.target.closest("button")) sortBy(head);
    const step = event.target.closest("table.sequence tbody tr");
    if (step) selectStep(step);
    const button = event.target.closest("button.copy");
    if (!button) return;
    button.textContent = (await copy(button.dataset.copy)) ? "Copied" : "Select and copy it";
    setTimeout(() => {
      button.textContent = "Copy";
    }, 1600);
  });

  // A link opens the collapsed part that it points to. In a counterexample, the arrow keys select a step.
  function open() {
    const target =
      location.hash.length > 1 &&
      document.getElementById(decodeURIComponent(location.hash.slice(1)));
    if (target?.tagName !== "DETAILS") return;
    target.open = true;
    target.scrollIntoView();
  }
  addEventListener("hashchange", open);
  open();
  function selectStep(row) {
    row.parentNode.querySelector("tr.now")?.classList.remove("now");
    row.classList.add("now");
    row.scrollIntoView({ block: "nearest" });
  }
  document.addEventListener("keydown", (event) => {
    const box = event.target.closest(".trace .scroll"),
      step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!box || !step) return;
    event.preventDefault();
    const rows = [...box.querySelectorAll("tbody tr")],
      now = rows.findIndex((row) => row.classList.contains("now"));
    selectStep(rows[Math.max(0, Math.min(rows.length - 1, now + step))]);
  });

  // Print in the light theme, with all collapsed parts open.
  let opened = [],
    before = null;
  addEventListener("beforeprint", () => {
    opened = [...document.querySelectorAll("details:not([open])")];
    opened.forEach((details) => {
      details.open = true;
    });
    before = root.dataset.theme ?? "";
    root.dataset.theme = "light";
    repaint();
  });
  addEventListener("afterprint", () => {
    opened.forEach((details) => {
      details.open = false;
    });
    if (before) root.dataset.theme = before;
    else delete root.dataset.theme;
    repaint();
  });

  // Creates an element for the other scripts. The attribute `text` sets its text,
  // and attributes such as `onclick` add listeners.
  const el = (tag, attributes = {}, ...children) => {
    const element = document.createElement(tag);
    for (const [name, value] of Object.entries(attributes)) {
      if (value === null || value === undefined || value === false) continue;
      if (name === "text") element.textContent = value;
      else if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
      else element.setAttribute(name, value === true ? "" : value);
    }
    element.append(...children.filter((child) => child !== null && child !== undefined));
    return element;
  };
  return {
    colour,
    onRepaint: (listener, options) => root.addEventListener("repaint", listener, options),
    el,
  };
})();
