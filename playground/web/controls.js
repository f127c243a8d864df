// Builds the virtual DOM of the menus and of the list of events.
"use strict";
isrlab.controls = (() => {
  const { h } = preact;
  const { seconds } = isrlab.format;

  /** The value of the entry for a file or a pasted text. No scenario can have this name. */
  const OWN_SCENARIO = "/";
  /** The value of the entry for the scenario that the command was given. */
  const GIVEN_SCENARIO = "/given";

  const option = (value, text = value, attributes = {}) =>
    h("option", { value, ...attributes }, text);
  const optionGroups = (groups, entry) =>
    groups.map(([label, items]) =>
      h(
        "optgroup",
        { label },
        items.map((it) => entry(it, label)),
      ),
    );

  /** Each title is null if it needs no entry. `earlier` has the value and the text of each earlier edit. */
  const scenarios = (groups, givenTitle, ownTitle, earlier) => [
    option("", "My cluster"),
    givenTitle !== null && option(GIVEN_SCENARIO, givenTitle),
    option(OWN_SCENARIO, ownTitle, { disabled: true, hidden: ownTitle === null }),
    earlier.length > 0 &&
      optionGroups([["Your earlier edits", earlier]], (entry) => option(...entry)),
    optionGroups(groups, ([name, title]) => option(name, `${name}: ${title}`)),
  ];

  const settings = (tables) =>
    optionGroups(tables, ([key, about], table) =>
      option(`${table} ${key}`, key, { "data-about": about }),
    );

  /** Lists the `tables` with one header, such as `[[topic]]`. Without any, it offers the one that an edit adds. */
  const tables = (header, all, selected) =>
    (all.length > 0 ? all : [{}]).map(({ name = "" }) =>
      option(name, `${header} ${name}`.trim(), { selected: name === selected }),
    );

  const brokers = (all, selectedId) =>
    all.map(({ id }) => option(id, id, { selected: id === selectedId }));

  /** Returns a list for each chosen profile. */
  function profiles([first, ...others], offered) {
    const list = (text, attributes, ...extra) =>
      h(
        "label",
        {},
        text,
        h(
          "select",
          attributes,
          extra,
          offered.map((name) => option(name)),
        ),
      );
    const comparison = (value) =>
      list("and ", { value, "aria-label": "compare with" }, option("", "no other"));
    return [list("Profile ", { value: first }), others.map(comparison)];
  }

  const menu = (actions, choose) =>
    actions.map((action) => [
      h("button", { type: "button", onClick: () => choose(action) }, action.label),
      h("span", {}, action.description),
    ]);

  /** Returns one element for each playback, with a heading if there are several. */
  const perPlayback = (playbacks, content) =>
    playbacks.map((playback, index) =>
      h("div", {}, playbacks.length > 1 && h("h3", {}, playback.profile), content(playback, index)),
    );

  /** Keeps the name of a partition in one line. */
  const unbroken = (text) =>
    text
      .split(/(\w-\d+)/)
      .map((part, i) => (i % 2 ? h("span", { class: "unbroken" }, part) : part));

  function events(all, show) {
    const title = "Show the cluster at this time";
    const why = (causes) =>
      h(
        "details",
        { onToggle: ({ target }) => target.parentNode.scrollIntoView({ block: "nearest" }) },
        h("summary", {}, "Why?"),
        h(
          "ul",
          {},
          causes.map((it) => h("li", {}, it)),
        ),
      );
    const item = ({ at, summary, causes, tone }) =>
      h(
        "li",
        { key: `${at} ${summary}`, class: tone, "data-at": at },
        h("button", { class: "jump", title, onClick: () => show(at, summary) }, seconds(at)),
        " ",
        unbroken(summary),
        causes.length > 0 && why(causes),
      );
    const none = "Nothing: every replica stays in the ISR, and producers can always write.";
    return h("ol", { tabindex: 0 }, all.length > 0 ? all.map(item) : h("li", {}, none));
  }

  const differences = (sentences) => sentences.map((sentence) => h("p", {}, sentence));

  return {
    OWN_SCENARIO,
    GIVEN_SCENARIO,
    scenarios,
    settings,
    tables,
    brokers,
    profiles,
    menu,
    perPlayback,
    events,
    differences,
  };
})();
