// The story in the tab "Steps": the scenario's own steps, and unless they have times, each event with its causes.
"use strict";
/* exported Story */
/* global element */

/**
 * @typedef {object} Step
 * @property {number | null} at In milliseconds; null if the step has no time.
 * @property {string} text
 * @property {string} [heading] Only an event has a heading, a profile and a summary.
 * @property {string} [profile]
 * @property {string} [summary]
 *
 * @typedef {object} Playback The part of src/playback.rs that a story needs.
 * @property {string} profile
 * @property {{ at: number, summary: string, causes: string[] }[]} events
 * @property {{ times: number[] }} frames
 */

class Story {
  /** @type {Step[]} */
  #steps = [];
  #index = 0;

  /**
   * @param {Step[]} own The steps of the scenario's description.
   * @param {Playback[]} playbacks
   * @param {boolean} isEdited Whether the description may be outdated.
   */
  build(own, playbacks, isEdited) {
    const events = playbacks.flatMap(({ profile, events }) =>
      events.map(({ at, summary, causes }) => ({
        at,
        profile,
        summary,
        heading: `${isrlab.format.seconds(at)}${playbacks.length > 1 ? `, ${profile}` : ""}: ${summary}. `,
        text: causes.join(" "),
      })),
    );
    const isComplete = !isEdited && own.filter(({ at }) => at !== null).length > 1;
    const previous = JSON.stringify(this.#steps);
    this.#steps = [...own, ...(isComplete ? [] : events.sort((a, b) => a.at - b.at))];
    // A run that only redraws the charts keeps the current step.
    this.#show(JSON.stringify(this.#steps) === previous ? this.#index : 0);
  }

  /**
   * Shows the step at `time` that is wanted. Without one, it shows the latest step before.
   * @param {number} time
   * @param {(step: Step) => unknown} isWanted
   */
  showAt(time, isWanted) {
    const earlier = this.#steps.filter(({ at }) => at !== null && at <= time);
    earlier.sort((a, b) => Number(a.at) - Number(b.at));
    const step = earlier.find((step) => step.at === time && isWanted(step)) ?? earlier.at(-1);
    this.#show(step ? this.#steps.indexOf(step) : 0);
  }

  /**
   * Moves by some steps. Returns the time that shows the new step's effects; null if it has no time.
   * @param {number} count
   * @param {Playback[]} playbacks
   * @param {number} window A step can also describe the events of this many milliseconds after its time.
   */
  advance(count, playbacks, window) {
    this.#show(this.#index + count);
    const { at, heading } = this.#steps[this.#index];
    if (at === null || heading) return at;

    const later = this.#steps.slice(this.#index);
    const next = later.find((step) => !step.heading && Number(step.at) > at)?.at ?? Infinity;
    const windowEnd = Math.min(next, at + window);
    const times = playbacks.flatMap(({ events }) => events.map((event) => event.at));
    const last = Math.max(at, ...times.filter((time) => time < windowEnd));
    // A frame precedes the events of its time, so only the next one shows a step's effect on the logs.
    const frameTime = playbacks[0].frames.times.find((time) => time > last) ?? last;
    return frameTime <= next ? frameTime : last;
  }

  /** @param {number} index */
  #show(index) {
    const steps = this.#steps;
    this.#index = index;
    element("story").hidden = steps.length === 0;
    const heading = Object.assign(document.createElement("b"), {
      textContent: steps[index]?.heading ?? "",
    });
    element("story-text").replaceChildren(heading, steps[index]?.text ?? "");
    element("step").textContent = `Step ${index + 1} of ${steps.length}`;
    element("back").toggleAttribute("disabled", index === 0);
    element("next").toggleAttribute("disabled", index >= steps.length - 1);
  }
}
