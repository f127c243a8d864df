// Computes the state of a cluster at one time, from a playback (src/playback.rs) and its frames
// (src/frames.rs). Times are milliseconds. A tone is a CSS class: good, unsure or bad.
"use strict";
isrlab.ClusterState = (() => {
  const { count, counted, abbreviate, seconds, duration } = isrlab.format;

  /** Returns the index of the last element of a sorted list that is at most `value`, or −1. */
  function lastIndexAtMost(list, value) {
    let [low, high] = [0, list.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (list[middle] <= value) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  /** Writes that take longer than this count as waiting, as in the verdict. */
  const WAIT_MAX = 1000;
  /** A log bar spans at least this many records. */
  const SCALE_RECORDS_MIN = 16;
  /**
   * A bar spans this many times the largest difference between the logs. The scale is the same in
   * all frames, so that a replica is seen to fall behind and to catch up.
   */
  const SCALE_MARGIN = 1.25;

  /** Returns the value in effect at `time`, from a sorted list of [since, value] pairs. */
  const valueAt = (steps, time) => steps.findLast(([since]) => since <= time)?.[1];
  /** Returns a test of whether a [from, until, …] interval contains the time. */
  const contains =
    (time) =>
    ([from, until]) =>
      from <= time && time < until;

  const lostRecords = (losses) => losses.reduce((sum, [, , records]) => sum + records, 0);

  /** A broker's status and tone after each kind of change. Other changes mean that it runs. */
  const STARTING = ["starting", "unsure"];
  const PROCESS_STATES = {
    stopped: ["stopped", "bad"],
    halted: ["halted", "bad"],
    paused: ["paused", "bad"],
    started: STARTING,
    registered: STARTING,
    "registration-refused": STARTING,
    "shutting-down": ["shutting down", "unsure"],
  };

  /**
   * Returns the time since a timer was reset. `elapsed(i)` is its value at `times[i]`. Between two
   * samples the value is exact, unless the timer is reset later in that gap. Then it stands still.
   */
  function timerAt(times, elapsed, time) {
    const index = Math.max(0, lastIndexAtMost(times, time));
    const [now, next] = [index, index + 1].map((i) => elapsed(i) ?? null);
    if (now === null || next === null) return now;
    const [reset, nextReset] = [times[index] - now, times[index + 1] - next];
    // Kafka's clock counts whole milliseconds.
    return nextReset <= Math.max(time, reset + 1) ? Math.max(0, time - nextReset) : now;
  }

  /** A drawing that cannot show all partitions keeps those with the highest `priority`. */
  function partitionAt(partition, index, time, { losses, frames }) {
    const { name, brokers, history } = partition;
    const healthy = { index, name, assignment: brokers, brokers, isr: brokers, leader: brokers[0] };
    if (!history) return (partition.state ??= { ...healthy, staleLeaders: [], priority: 0 });
    const isInIsr = history.isr.map((steps) => valueAt(steps, time));
    const outage = history.outages.find(contains(time));
    const stalePeriods = history.stale_leaders.filter(contains(time));
    const staleLeaders = stalePeriods.map(([, , broker]) => broker);
    // A loss counts from the election, but a stale leader acknowledges more records after that.
    const isComplete = (at) => at <= time && !stalePeriods.some(contains(at));
    const lost = lostRecords(
      losses.filter(([at, lossIndex]) => lossIndex === index && isComplete(at)),
    );
    const facts = [lost, staleLeaders.length, outage, isInIsr.includes(false), frames.logs[index]];
    return {
      ...healthy,
      outage,
      staleLeaders,
      lost,
      leader: valueAt(history.leaders, time),
      brokers: brokers.filter((_, slot) => isInIsr[slot] !== null),
      isr: brokers.filter((_, slot) => isInIsr[slot]),
      priority: facts.reduce((priority, fact) => 2 * priority + Boolean(fact), 0),
    };
  }

  /** Extends an outage by those that adjoin it. An outage is split wherever its reason changes. */
  function wholeOutage(outages, [from, until]) {
    for (const [start, end] of outages) if (start === until) until = end;
    for (const [start, end] of outages.toReversed()) if (end === from) from = start;
    return [from, until];
  }

  /** Lists each reason once. Reasons that differ only in the broker at their end become one. */
  function joinReasons(reasons) {
    const parts = [...new Set(reasons)].filter(Boolean).map((it) => it.split(/(?<= )(?=\d+$)/));
    const groups = [...Map.groupBy(parts, ([text]) => text)];
    return groups.map(([text, group]) => text + abbreviate(group.map(([, id]) => id))).join("; ");
  }

  return class ClusterState {
    /** `clip` is optional. It has `frames`, and `isWhole` if they cover the whole run. */
    constructor(playback, time, clip) {
      Object.assign(this, { playback, time, clip });
      this.partitions = playback.partitions.map((it, i) => partitionAt(it, i, time, playback));
      this.linkStates = playback.link_states.filter(({ windows }) => windows.some(contains(time)));
      this.hasClients = playback.producers.length + playback.consumers.length > 0;
      this.isControllerDown = playback.controller_outages.some(contains(time));
      this.activeController = this.isControllerDown ? null : valueAt(playback.controllers, time);
      const hosted = new Map(playback.brokers.map(({ id }) => [id, []]));
      for (const partition of this.partitions)
        for (const id of partition.brokers) hosted.get(id).push(partition);
      this.brokers = playback.brokers.map((broker) => this.#broker(broker, hosted.get(broker.id)));
      this.isControllerCutOff = this.brokers.every(({ id }) => this.isCut(id, "controller"));
    }

    #broker({ id, rack, changes, degradations }, hosted) {
      let process = null;
      let isFenced = false;
      for (const [since, change] of changes) {
        if (since > this.time) break;
        if (change.endsWith("fenced")) isFenced = change === "fenced";
        const staysPaused = process === PROCESS_STATES.paused && change === "shutting-down";
        if (change !== "fenced" && !staysPaused) process = PROCESS_STATES[change];
      }
      const degradation = degradations.find(contains(this.time))?.[2];
      const outOfSync = hosted.filter(({ isr }) => !isr.includes(id)).length;
      const [status, tone] =
        process ??
        this.#isolation(id, hosted) ??
        (outOfSync > 0 ? ["out of sync", "unsure"] : null) ??
        (degradation ? [degradation, "unsure"] : ["running", isFenced ? "unsure" : "good"]);
      const details = [isFenced && "fenced", degradation !== status && degradation];
      return {
        id,
        rack,
        hosted,
        isFenced,
        outOfSync,
        tone,
        status: [status, ...details].filter(Boolean).join(", "),
        isStopped: ["stopped", "halted"].includes(status),
        leads: hosted.filter(({ leader }) => leader === id).length,
        isAffected: changes.length + degradations.length > 0,
      };
    }

    /** Returns the status and tone of a broker whose links are cut, or null. */
    #isolation(id, hosted) {
      if (this.linkStates.length === 0) return null;
      const isCut = (other) => this.isCut(id, other) || this.isCut(other, id);
      const isAlone = ({ brokers }) => brokers.every((other) => other === id || isCut(other));
      const replicated = hosted.filter(({ brokers }) => brokers.length > 1);
      const hasNoPeer = replicated.length > 0 && replicated.every(isAlone);
      if (isCut("controller") && (this.hasClients ? isCut("clients") : hasNoPeer))
        return ["cut off", "bad"];
      const other = ["controller", "clients"].find(isCut) ?? (hasNoPeer && "brokers");
      return other ? [`cut off from ${other}`, "bad"] : null;
    }

    /** Returns the names of the abnormal states of a link's direction. */
    statesOf(sender, receiver) {
      const joins = ({ from, to }, a, b) => from.includes(a) && to.includes(b);
      const between = (a, b) =>
        this.linkStates
          .filter((it) => joins(it, a, b) || (it.both_ways && joins(it, b, a)))
          .map(({ state }) => state);
      const ends = [sender, receiver].map((end) => (end === "clients" ? "some clients" : end));
      const ofSome = ends.includes("some clients") ? between(...ends) : [];
      return [...between(sender, receiver), ...ofSome.map((it) => (it === "cut" ? "partial" : it))];
    }

    isCut(sender, receiver) {
      return this.statesOf(sender, receiver).includes("cut");
    }

    /** `node` is a broker id, `clients` or `controller`. */
    isStopped(node) {
      return this.brokers.some(({ id, isStopped }) => id === node && isStopped);
    }

    /** Returns the finest frames in which `select` finds something. */
    #frames(select) {
      const all = [this.playback.frames, this.clip?.frames];
      return (this.clip?.isWhole ? all : all.reverse()).find((it) => it && select(it));
    }

    /** Returns the time since the controller last heard from a broker, or null if it is unknown. */
    silence(id) {
      // Sessions do not expire without a KRaft controller, and a new one starts them anew.
      if (this.isControllerDown && !this.playback.has_zookeeper) return null;
      const [times, values] = this.#frames((it) => it.sessions[id])?.sessions[id] ?? [];
      return times ? timerAt(times, (i) => values[i], this.time) : null;
    }

    /**
     * Returns the logs of a partition by broker id, and the offsets `low` and `high` between which
     * they differ. Returns null if they were not recorded.
     */
    logs({ index, assignment, brokers, leader }) {
      const frames = this.#frames((it) => it.logs[index]);
      if (!frames) return null;
      // The end of a run is drawn 1 µs early, but must show the last frame.
      const now = Math.max(0, lastIndexAtMost(frames.times, this.time + 2e-3));
      const frame = (i, id) => frames.logs[index][i * assignment.length + assignment.indexOf(id)];
      const spread = Math.max(SCALE_RECORDS_MIN, Math.ceil(SCALE_MARGIN * frames.spreads[index]));
      // A frame compares each log with that of its own leader, and precedes the events of its time.
      const elections = this.playback.partitions[index].history?.leaders.slice(1) ?? [];
      const hasNewLeader = elections.some(([at]) => frames.times[now] <= at && at <= this.time);
      const isComparable = !hasNewLeader && !this.isStopped(leader);
      const byBroker = {};
      for (const id of brokers) {
        const [leo, hw, , diverged, change] = frame(now, id);
        const lag = timerAt(frames.times, (i) => frame(i, id)?.[2], this.time);
        byBroker[id] = { leo, hw, diverged: isComparable ? diverged : null, lag, change };
      }
      const high = Math.max(SCALE_RECORDS_MIN, ...brokers.map((id) => byBroker[id].leo));
      return { byBroker, high, low: Math.max(0, high - spread) };
    }

    /** Returns the time since a follower was caught up, or null if no leader can remove it for that. */
    lag({ leader, isr }, id, { lag }) {
      const isWatched = leader !== null && !this.isStopped(leader);
      return isWatched && (isr.includes(id) || lag > this.playback.lag_time_max) ? lag : null;
    }

    /** Returns `leader`, `stale leader`, `in the ISR` or `not in the ISR`. */
    role({ leader, isr, staleLeaders }, id) {
      if (leader === id) return "leader";
      if (staleLeaders.includes(id)) return "stale leader";
      return isr.includes(id) ? "in the ISR" : "not in the ISR";
    }

    /**
     * Returns the index of the current interval. While all partitions have an outage, it is the
     * nearest one within that time, because the backlog is acknowledged in one burst at its end.
     */
    #intervalOfRates(current) {
      const { traffic, interval, partitions } = this.playback;
      let [first, last] = [0, traffic.length - 1];
      for (const { index, outage } of this.partitions) {
        if (!outage) return current;
        const [from, until] = wholeOutage(partitions[index].history.outages, outage);
        first = Math.max(first, Math.ceil(from / interval));
        last = Math.min(last, Math.floor(until / interval) - 1);
      }
      return first <= last ? Math.max(first, Math.min(current, last)) : current;
    }

    /** Returns the clients' numbers in the current interval. Rates are per second. */
    get traffic() {
      const { traffic, interval, fault_starts } = this.playback;
      const index = Math.min(traffic.length - 1, Math.floor(this.time / interval));
      const { acknowledged, consumed } = traffic[this.#intervalOfRates(index)];
      // An interval also covers the near future. Without this, a fault's effects would precede it.
      const near = fault_starts.filter(
        (at) => at >= index * interval && at <= (index + 1) * interval,
      );
      const precedesFault = near.length > 0 && near.every((at) => at > this.time);
      const { errors, wait_max } = precedesFault
        ? (traffic[index - 1] ?? { errors: 0, wait_max: null })
        : traffic[index];
      const rate = (number) => (number * 1000) / interval;
      return {
        acknowledged: rate(acknowledged),
        errors: rate(errors),
        consumed: rate(consumed),
        wait: wait_max,
      };
    }

    /** Returns the age of the oldest waiting record, from the end of its interval; 0 for none. */
    #oldestWait() {
      const { traffic, interval } = this.playback;
      const earlier = traffic.slice(0, Math.floor(this.time / interval));
      const oldest = earlier.findIndex(
        ({ wait_max }, i) => wait_max > WAIT_MAX && i * interval + wait_max > this.time,
      );
      return oldest < 0 ? 0 : this.time - (oldest + 1) * interval;
    }

    /** Returns whether producers can write: a tone, a headline and the reason. */
    get writes() {
      const { partitions, traffic } = this;
      const stale = [...new Set(partitions.flatMap(({ staleLeaders }) => staleLeaders))];
      const reason = stale.length > 0 ? `stale leader: broker ${abbreviate(stale)}` : "";
      const outages = partitions.filter(({ outage }) => outage).map(({ outage }) => outage);
      if (outages.length > 0) {
        const reasons = joinReasons([...outages.map(([, , text]) => text), reason]);
        const blocked = outages.filter(([, , , isPartial]) => !isPartial).length;
        if (blocked === 0) return ["unsure", "acks=all is blocked, acks=1 is not", reasons];
        const some = `Outage in ${count(blocked)} of ${count(partitions.length)} partitions`;
        // Late records can still be acknowledged.
        const all =
          traffic.acknowledged > 0 ? "Outage in every partition" : "Producers cannot write";
        return ["bad", blocked < partitions.length ? some : all, reasons];
      }
      if (this.playback.producers.length === 0) return ["good", "No producers", ""];
      const rounded = (wait) => duration(Math.round(wait / 100) * 100);
      const age = this.#oldestWait();
      if (age > WAIT_MAX) return ["unsure", `Some writes have waited ${rounded(age)}`, reason];
      if (traffic.wait > WAIT_MAX)
        return ["unsure", `New writes will wait up to ${rounded(traffic.wait)}`, reason];
      if (traffic.errors > 0) return ["unsure", "Some writes get errors", reason];
      const isAtRisk = stale.some((id) => !this.isCut("clients", id));
      return [isAtRisk ? "unsure" : "good", "Producers can write", reason];
    }

    /** Returns whether acknowledged records were lost until now: a tone and a headline. */
    get durability() {
      const { losses } = this.playback;
      if (losses.some(([at]) => at <= this.time)) {
        const lost = this.partitions.reduce((sum, { lost = 0 }) => sum + lost, 0);
        const total = lostRecords(losses);
        if (lost > 0 && lost < total)
          return ["bad", `${counted(lost, "record")} lost, ${count(total - lost)} more will be`];
        return ["bad", `${counted(total, "acknowledged record")} ${lost ? "" : "will be "}lost`];
      }
      return losses.length > 0
        ? ["unsure", `None lost yet; first loss at ${seconds(losses[0][0])}`]
        : ["good", "No records lost"];
    }
  };
})();
