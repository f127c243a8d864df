// Builds the virtual DOM of the menus and of the list of events.
"use strict";
isrlab.controls = (() => {
  const { h } = preact;
  const { seconds } = isrlab.format;

  /** The value of the entry for a file or a pasted text. No scenario can have this name. */
  const OWN_SCENARIO = "/";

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

  /** `ownTitle` is null if the current scenario is in the list. */
  const scenarios = (groups, ownTitle) => [
    option("", "My cluster"),
    option(OWN_SCENARIO, ownTitle, { disabled: true, hidden: ownTitle === null }),
    optionGroups(groups, ([name, title]) => option(name, `${name}: ${title}`)),
  ];

  const settings = (tables) =>
    optionGroups(tables, ([key, about], table) =>
      option(`${table} ${key}`, key, { "data-about": about }),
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
        {},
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

  /** Describes the first event that only one of two playbacks has. */
  function firstDifference(left, right) {
    // Heartbeats start at random times, so the controller may act this many ms earlier or later.
    const TOLERANCE = 2000;
    const withoutDetails = ({ summary }) => summary.replace(/, after .*| \(.*/, "");
    const kind = (event) => (event.kind ??= withoutDetails(event));
    const similar = ({ events }, event) => events.filter((other) => kind(other) === kind(event));
    const firstUnmatched = ({ events }, other) =>
      events.find(
        (event) => !similar(other, event).some(({ at }) => Math.abs(at - event.at) < TOLERANCE),
      );
    const [first] = [firstUnmatched(left, right), firstUnmatched(right, left)]
      .filter(Boolean)
      .sort((a, b) => a.at - b.at);
    if (!first)
      return `${left.profile} and ${right.profile} have the same kinds of events, at nearly the same times.`;
    const timeIn = (playback) => {
      const [nearest] = similar(playback, first).sort(
        (a, b) => Math.abs(a.at - first.at) - Math.abs(b.at - first.at),
      );
      return `${playback.profile}: ${nearest ? `at ${seconds(nearest.at)}` : "never"}`;
    };
    return `First difference – ${withoutDetails(first)}. ${timeIn(left)}; ${timeIn(right)}.`;
  }

  const differences = ([first, ...others]) =>
    others.map((other) => h("p", {}, firstDifference(first, other)));

  return {
    OWN_SCENARIO,
    scenarios,
    settings,
    brokers,
    profiles,
    menu,
    perPlayback,
    events,
    differences,
  };
})();
