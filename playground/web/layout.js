// Decides which brokers a drawing shows, and where its nodes and links are. Lengths are pixels.
//
// The clients and the controller are at the top, and the brokers' cards in one row below them. The
// links between brokers are arcs under that row. If not all cards fit, every broker also gets a
// tile at the bottom. A box is { x, y, width, height }, and a curve is a cubic Bézier curve.
"use strict";
isrlab.layout = (() => {
  const CARD_WIDTH_MIN = 116;
  const CARD_WIDTH_MAX = 300;
  const CARDS_MAX = 6;
  /** The height of a card without its replicas. */
  const CARD_FRAME = 88;
  /** The height of a replica, for each amount of detail. */
  const ROW_HEIGHTS = { roomy: 150, normal: 52, compact: 34 };
  /** The height of the line that counts the replicas that are not shown. */
  const MORE_HEIGHT = 11;
  const TOP_HEIGHT = 66;
  const RACK_PADDING = 5;
  const RACK_LABEL = 20;

  const SEVERITIES = { good: 0, unsure: 1, bad: 2 };
  /** Returns a number that is higher for a broker that is more affected. */
  const severity = ({ tone, isAffected }) => 2 * SEVERITIES[tone] + isAffected;
  const byRack = (brokers) => [...Map.groupBy(brokers, ({ rack }) => rack)];

  /** Returns the selected broker, the affected ones, and then those that share partitions with them. */
  function chooseBrokers({ brokers }, countMax, selectedId) {
    const rank = (broker) => (broker.id === selectedId ? Infinity : severity(broker));
    const ranked = brokers.toSorted((a, b) => rank(b) - rank(a) || 0);
    // Some cards are left for peers, which show who leads now.
    const first = ranked
      .slice(0, Math.round(0.7 * countMax))
      .filter((it, i) => i === 0 || rank(it) > 0);
    const shared = first.flatMap(({ hosted }) => hosted).sort((a, b) => b.priority - a.priority);
    const leaders = shared.flatMap(({ leader }) => leader ?? []);
    const peers = [...leaders, ...shared.flatMap(({ brokers }) => brokers)];
    const chosen = new Set([...first.map(({ id }) => id), ...peers, ...ranked.map(({ id }) => id)]);
    const ids = [...chosen].slice(0, countMax);
    const shown = brokers.filter(({ id }) => ids.includes(id));
    return shown.length < brokers.length ? shown.sort((a, b) => severity(b) - severity(a)) : shown;
  }

  /** Spreads the racks over the width. A cluster without racks has one whose name is null. */
  function placeCards(brokers, width, y, height) {
    const racks = byRack(brokers);
    const padding = racks[0][0] === null ? 0 : RACK_PADDING;
    const free = width - 2 * padding * racks.length;
    const cardWidth = Math.min(CARD_WIDTH_MAX, (free - 6 * (brokers.length - 1)) / brokers.length);
    const gap = Math.min(90, (free - cardWidth * brokers.length) / Math.max(1, brokers.length - 1));
    let x = (free - cardWidth * brokers.length - gap * (brokers.length - 1)) / 2;
    const cards = [];
    const rackBoxes = racks.map(([name, members]) => {
      const left = x;
      for (const broker of members) {
        cards.push({ broker, x: x + padding, y, width: cardWidth, height });
        x += cardWidth + gap;
      }
      x += 2 * padding;
      const size = { width: x - gap - left, height: height + RACK_LABEL + padding };
      return { name, x: left, y: y - RACK_LABEL, ...size };
    });
    return { cards, racks: padding > 0 ? rackBoxes : [] };
  }

  /**
   * Links a node at the top to each card. `port` is the share of a card's width at which they end.
   * A straight `tail` crosses the rack's label, so that the handle is above it.
   */
  function fan(node, box, cards, port, tail) {
    return cards.map(({ broker, x, y, width }, index) => {
      const start = [box.x + (box.width * (index + 1)) / (cards.length + 1), box.y + box.height];
      const end = [x + port * width, y - tail];
      const bend = 0.55 * (end[1] - start[1]);
      const curve = [start, [start[0], start[1] + bend], [end[0], end[1] - bend], end];
      return { from: node, to: broker.id, curve, handleAt: 0.9, tail };
    });
  }

  /** Links the cards that share a partition. Longer arcs are deeper, and lie outside shorter ones. */
  function arcs(cards, depthMax) {
    const last = cards.length - 1;
    const port = (own, other) => {
      const { x, y, width, height } = cards[own];
      const order = other < own ? own - 1 - other : last + own - other;
      return [x + (width * (order + 1)) / (last + 1), y + height];
    };
    return cards.flatMap(({ broker }, left) =>
      cards.slice(left + 1).flatMap(({ broker: { id } }, offset) => {
        if (!broker.hosted.some(({ brokers }) => brokers.includes(id))) return [];
        const [start, end] = [port(left, left + 1 + offset), port(left + 1 + offset, left)];
        // The middle of the curve is at three quarters of its control points.
        const y = start[1] + ((depthMax * (offset + 1.5)) / (last + 0.5)) * (4 / 3);
        const curve = [start, [start[0], y], [end[0], y], end];
        return [{ from: broker.id, to: id, curve, handleAt: 0.5 }];
      }),
    );
  }

  /** Returns the largest number of replicas that any broker ever has. */
  function replicasMax({ partitions }) {
    const counts = {};
    for (const id of partitions.flatMap(({ assignment }) => assignment))
      counts[id] = (counts[id] ?? 0) + 1;
    return Math.max(1, ...Object.values(counts));
  }

  function of(state, width, height, selectedId) {
    const countMax = Math.max(2, Math.min(CARDS_MAX, Math.floor(width / CARD_WIDTH_MIN)));
    const brokers = chooseBrokers(state, countMax, selectedId);
    const hasTiles = brokers.length < state.brokers.length;
    const tilesHeight = hasTiles ? Math.min(0.24 * height, 50 + state.brokers.length * 0.75) : 0;
    const rackHeight = brokers[0].rack === null ? 0 : RACK_LABEL;
    const free = height - TOP_HEIGHT - rackHeight - tilesHeight;
    // Sizes depend on the assignment, and not on the time, so that nothing moves during a run.
    const replicas = (state.playback.replicasMax ??= replicasMax(state));
    const space = (brokers.length > 4 ? 0.68 : 0.76) * free - CARD_FRAME;
    const fits = ([, rowHeight]) => replicas * rowHeight <= space;
    const [detail, rowHeight] = Object.entries(ROW_HEIGHTS).find(fits) ?? [
      "compact",
      ROW_HEIGHTS.compact,
    ];
    const rows = Math.max(1, Math.min(replicas, Math.floor(space / rowHeight)));
    const cardHeight = CARD_FRAME + rows * rowHeight + (rows < replicas ? MORE_HEIGHT : 0);
    const linksHeight = Math.min(260, free - cardHeight);
    const y = TOP_HEIGHT + rackHeight + 0.42 * linksHeight;
    const { cards, racks } = placeCards(brokers, width, y, cardHeight);
    const [left, right] = [cards[0].x, cards.at(-1).x + cards.at(-1).width];
    const [x, span] = right - left > 0.7 * width ? [left, right - left] : [0, width];
    const top = { y: 0, height: TOP_HEIGHT };
    const clients = { ...top, x, width: Math.min(640, 0.66 * span) };
    const controllerWidth = Math.min(250, 0.32 * span);
    const controller = { ...top, x: x + span - controllerWidth, width: controllerWidth };
    return {
      clients,
      controller,
      cards,
      racks,
      detail,
      rows,
      rowHeight,
      links: [
        ...(state.hasClients ? fan("clients", clients, cards, 0.42, rackHeight) : []),
        ...fan("controller", controller, cards, 0.72, rackHeight),
        ...arcs(cards, 0.58 * linksHeight - 12),
      ],
      tiles: hasTiles && { x: 0, y: height - tilesHeight, width, height: tilesHeight },
    };
  }

  /** Returns the point of a curve at `t`, from 0 to 1. */
  function pointOn([a, b, c, d], t) {
    const s = 1 - t;
    return [0, 1].map((i) => s ** 3 * a[i] + 3 * s * t * (s * b[i] + t * c[i]) + t ** 3 * d[i]);
  }

  /** Groups brokers by rack, with the affected racks and brokers first. */
  const affectedFirst = (brokers) => byRack(brokers.toSorted((a, b) => severity(b) - severity(a)));

  return { of, pointOn, affectedFirst };
})();
