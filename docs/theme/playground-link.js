// Adds the playground to the menu bar. mdBook defines `path_to_root`.
document
  .querySelector(".right-buttons")
  .insertAdjacentHTML("afterbegin", `<a class="play" href="${path_to_root}play/">Playground</a>`);
