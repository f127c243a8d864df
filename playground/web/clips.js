// Loads clips (src/frames.rs): the messages and the fine frames around the current time.
// A playback stores its latest clip, and its `source` says how to request another.
"use strict";
isrlab.ClipLoader = class ClipLoader {
  /** The milliseconds of real time in which a clip or the whole run is played. */
  static LENGTH = 30_000;
  /** A run that took longer than this many milliseconds is traced only while it plays. */
  static #QUICK_RUN = 2000;
  /** So is a cluster with more partitions. Otherwise each click would simulate it twice. */
  static #QUICK_PARTITIONS = 5000;

  /** The virtual times `from` and `until` of the current clip, and `isWhole` if that is the run. */
  #range = null;
  /** The clips that the drawings lack, each with its playback. */
  #wanted = [];
  /** The entry of `#wanted` that was requested last, until it arrives or is abandoned. */
  #loading = null;

  /** The element `indicator` is visible while a clip loads. */
  constructor(backend, indicator, onLoad) {
    Object.assign(this, { backend, indicator, onLoad });
  }

  /** Selects the clip that contains `time`, in a run that lasts until `end`. */
  moveTo(time, end, speed) {
    const length = ClipLoader.LENGTH * speed;
    const start = Math.floor(time / length) * length;
    // The margins hold the messages that are in flight at either end.
    const margin = length / 20;
    this.#range =
      length + margin > end
        ? { from: 0, until: end, isWhole: true }
        : { from: Math.max(0, start - margin), until: start + length + margin, isWhole: false };
    this.#wanted = [];
  }

  /** Returns the playback's clip, or null if it is of another time. */
  current({ clip }) {
    return clip?.from === this.#range.from && clip.until === this.#range.until ? clip : null;
  }

  /** Queues the clip for the brokers of a layout, unless the playback has it. */
  want(playback, { cards, rows }, isPlaying) {
    const { from, until, isWhole } = this.#range;
    const brokers = cards.map(({ broker }) => broker.id).sort();
    const key = `${from} ${until} ${brokers}`;
    const isSlow =
      playback.elapsed > ClipLoader.#QUICK_RUN ||
      playback.partitions.length > ClipLoader.#QUICK_PARTITIONS;
    if (playback.clip?.key === key || (isWhole && isSlow && !isPlaying)) return;
    const shown = cards.flatMap(({ broker }) => isrlab.drawing.mostAffected(broker, 4 * rows));
    const clip = { from, until, brokers, partitions: shown.map(({ index }) => index) };
    this.#wanted.push({ playback, clip, key, range: this.#range });
  }

  /** Ignores the response to the request in flight. */
  abandon() {
    this.#loading = null;
    this.indicator.hidden = true;
  }

  /** Cancels the request in flight, and drops the clips that wait for it. */
  stop() {
    for (const { playback, key } of this.#wanted.splice(0)) playback.clip = { key };
    this.abandon();
    this.backend.stop();
  }

  /** Requests the first wanted clip. */
  async load() {
    if (this.#wanted.length === 0) return;
    const isStillWanted = this.#wanted.some(({ key }) => key === this.#loading?.key);
    // An obsolete clip is cancelled only if it is slow, because a drag makes many clips obsolete.
    if (isStillWanted || performance.now() - this.#loading?.since < ClipLoader.#QUICK_RUN) return;
    const request = (this.#loading = { ...this.#wanted[0], since: performance.now() });
    const { playback, clip, key, range } = request;
    const { source, profile } = playback;
    this.indicator.hidden = false;
    const frames = await this.backend.clip({ type: "clip", ...source, profile, clip });
    if (this.#loading !== request) return;
    this.abandon();
    // A clip that failed is not requested again.
    playback.clip = frames.problem ? { key } : { key, ...range, frames };
    this.onLoad();
  }
};
