// The playground's drawing: the facts that are visible on the first screen, without a table.

import { readFileSync, writeFileSync } from "node:fs";
import { expect } from "@playwright/test";
import { LAPTOP, PHONE_DARK, drag, nextPaint, saveScreenshot, test } from "./fixtures.js";
import {
  breakBroker,
  broker,
  button,
  changeSetting,
  editScenario,
  expectEvent,
  idle,
  inject,
  link,
  node,
  openScenario,
  producers,
  seek,
  showTab,
  status,
  testBothBackends,
} from "./playground.js";

const MOVING = { ...LAPTOP, reducedMotion: "no-preference" };
const README_PICTURE = new URL("../../../docs/guides/playground.png", import.meta.url);
const README_PICTURE_TEXT = new URL("readme-picture.txt", import.meta.url);

/** Checks that an element has a text, and that all of it can be seen without scrolling. */
async function expectSeen(locator, text) {
  await expect(locator).toHaveText(text);
  await expect(locator).toBeInViewport({ ratio: 0.99 });
  const isCutOff = (it) =>
    it.scrollWidth > it.clientWidth + 1 || it.scrollHeight > it.clientHeight + 1;
  expect(await locator.evaluate(isCutOff), `"${text}" is cut off`).toBe(false);
}

/** Checks the four answers at a time. `failed` has every broker that does not simply run. */
async function expectIncident(page, seconds, { failed, leaders, writes, losses }) {
  await seek(page, seconds);
  const unhealthy = page.locator(".card:not(.good)");
  await expect(unhealthy).toHaveCount(Object.keys(failed).length);
  for (const [id, text] of Object.entries(failed)) await expectSeen(status(page, id), text);
  for (const [partition, id] of Object.entries(leaders)) {
    const leader = (parent) =>
      parent.locator(".leader .partition", { hasText: RegExp(`${partition}$`) });
    await expect(leader(page)).toHaveCount(1);
    await expectSeen(leader(broker(page, id)), `★ ${partition}`);
  }
  await expectSeen(producers(page).locator(".status"), writes);
  await expectSeen(page.locator(".losses"), losses ?? "✓ No records lost");
  await saveScreenshot(page, `${seconds} s`);
}

/** Returns the seconds that are left on a timer. */
const secondsLeft = async (parent, name) =>
  parseFloat(await parent.locator(`.timer[title^="${name}"] .left`).first().textContent());

const width = async (locator) => (await locator.first().boundingBox()).width;

testBothBackends("a killed broker", async (open) => {
  const page = await open(LAPTOP);
  await openScenario(page, "broker-killed");
  await expectIncident(page, 35, {
    failed: { 1: "✗ stopped" },
    leaders: { "orders-0": 1, "orders-1": 2 },
    writes: "✗ Producers cannot write",
  });
  // The session ends when the controller fences the broker, within its check interval of 1.125 s.
  const fenced = page.locator("#events li", { hasText: "Broker 1 is fenced" }).first();
  const fencedAt = (await fenced.getAttribute("data-at")) / 1000;
  const left = await secondsLeft(broker(page, 1), "session");
  expect(fencedAt - 35 - left).toBeGreaterThan(-0.1);
  expect(fencedAt - 35 - left).toBeLessThan(1.2);
  await seek(page, 36.25);
  expect(left - (await secondsLeft(broker(page, 1), "session"))).toBeCloseTo(1.25, 0);
  expect(await secondsLeft(broker(page, 2), "session")).toBeGreaterThan(6.9);
  await expectIncident(page, 50, {
    failed: { 1: "✗ stopped, fenced" },
    leaders: { "orders-0": 2, "orders-3": 3 },
    writes: "✓ Producers can write",
  });
});

testBothBackends("a zombie leader", async (open) => {
  const page = await open(LAPTOP);
  await openScenario(page, "zombie-leader");
  const zombie = {
    failed: { 1: "✗ cut off from controller, fenced" },
    leaders: { "orders-0": 2, "orders-3": 3 },
    writes: "✗ Outage in 2 of 6 partitions",
  };
  await expectIncident(page, 50, zombie);
  await expect(link(page, "1 to controller")).toHaveText("✂");
  await expect(page.locator("button.link.cut")).toHaveCount(1);
  await expect(broker(page, 1).locator(".stale-leader")).toHaveCount(2);

  await changeSetting(page, "[[producer]] acks", "1");
  await expectEvent(page, / lost/);
  const losses = /^✗ 5,3\d\d acknowledged records will be lost$/;
  await expectIncident(page, 60, { ...zombie, losses });
  // Each partition gets 50 records a second, and broker 1 was replaced 21 s ago.
  await expect(broker(page, 1).locator(".note .diverged")).toHaveText([
    "1.1K diverged",
    "1.1K diverged",
  ]);
  // The bar spans 1.25 times the 2,652 records that diverge in the end.
  const log = broker(page, 1).locator(".log");
  expect((await width(log.locator(".diverged"))) / (await width(log))).toBeCloseTo(1052 / 3315, 1);
  await seek(page, 100);
  await expect(page.locator(".losses")).toHaveText(/^✗ 5,3\d\d acknowledged records lost$/);
  await expect(broker(page, 2).locator(".note .lost")).toHaveText("2.7K lost");

  // A second stale leader does not make the first loss a future one again.
  await inject(link(page, "2 to controller"), "Cut");
  await expectEvent(page, "Broker 2 still acts");
  await seek(page, 115);
  await expect(page.locator(".losses")).toHaveText(/^✗ 5,3\d\d records lost, [\d,]+ more will be$/);
});

test("each event of a failover shows facts that agree", async ({ serverUrl, open }) => {
  const page = await open(serverUrl, LAPTOP);
  await breakBroker(page, 2, "Disk loss");
  await expectEvent(page, "Broker 2 is fenced");
  for (let step = 0; step < 4; step++) {
    await button(page, "Event ▶").click();
    await expect(page.locator(".note .diverged")).toHaveCount(0);
    await expect(producers(page)).not.toHaveText(/(cannot write|every partition).*Clients: [1-9]/);
  }
});

testBothBackends("a lost zone", async (open) => {
  const page = await open(LAPTOP);
  await openScenario(page, "availability-zone-lost");
  await expectIncident(page, 29.7, { failed: {}, leaders: {}, writes: "✓ Producers can write" });
  await expectIncident(page, 35, {
    failed: { 1: "✗ cut off", 4: "✗ cut off" },
    leaders: { "orders-0": 1, "orders-3": 4 },
    writes: "✗ Producers cannot write",
  });
  await expectIncident(page, 75, {
    failed: { 1: "✗ cut off, fenced", 4: "✗ cut off, fenced" },
    leaders: { "orders-0": 2, "orders-3": 5 },
    writes: "✓ Producers can write",
  });
  await expect(page.locator(".rack.bad header button")).toHaveText("✗ rack a");
  // Each of the two brokers has links to two peers, the clients and the controller.
  await expect(page.locator("button.link.cut")).toHaveCount(8);
});

testBothBackends("a broker replacement", async (open) => {
  const page = await open(LAPTOP);
  await openScenario(page, "broker-replaced");
  const others = { leaders: { "orders-0": 1, "orders-2": 4 }, writes: "✓ Producers can write" };
  await expectIncident(page, 20, { ...others, failed: { 3: "✗ stopped, fenced" } });
  await expectIncident(page, 85, { ...others, failed: { 3: "! out of sync, network saturated" } });
  await expect(page.locator("button.link.saturated")).toHaveCount(4);
  // The copy lasts from 45 s to 132 s, so nearly half of it is done.
  const log = broker(page, 3).locator(".log");
  const share = 1 - (await width(log.locator(".missing"))) / (await width(log));
  expect(share).toBeGreaterThan(0.4);
  expect(share).toBeLessThan(0.55);
  await expectIncident(page, 145, { ...others, leaders: {}, failed: {} });
});

testBothBackends(
  "KAFKA-4485 shows one timer that runs out, and one that is reset",
  async (open) => {
    const page = await open(LAPTOP);
    await openScenario(page, "kafka-4485");
    await expect(page.locator("#drawings .profile")).toHaveText(["pre-4485", "post-4485"]);
    const [old, fixed] = await page.locator("#drawings > div").all();
    for (const seconds of [2, 4.55, 7]) {
      await seek(page, seconds);
      expect(await secondsLeft(broker(old, 2), "time to catch up")).toBeCloseTo(10 - seconds, 0);
      expect(await secondsLeft(broker(fixed, 2), "time to catch up")).toBe(10);
      for (const drawing of [old, fixed])
        await expectSeen(broker(drawing, 2).locator(".note"), /^\d+ behind/);
    }
    await saveScreenshot(page, "7 s");
    await seek(page, 21);
    await expect(broker(fixed, 2).locator(".replica .timer")).toHaveText(/^10.0 s\s+left$/, {
      useInnerText: true,
    });
    await expect(status(old, 2)).toHaveText("! out of sync");
    await expect(status(fixed, 2)).toHaveText("✓ running");
  },
);

testBothBackends("requests move along links, and wait at a cut", async (open) => {
  const page = await open(MOVING);
  const positions = (kind) =>
    page
      .locator(`.drawing .message.${kind}`)
      .evaluateAll((dots) => dots.map((dot) => `${dot.getAttribute("cx")}`).join());
  await button(page, "▶ Play").click();
  await expect.poll(() => positions("records")).not.toBe("");
  const before = await positions("records");
  await expect.poll(() => positions("records")).not.toBe(before);
  // The first click pauses, so that the fault gets the time that the user saw.
  await inject(link(page, "1 to controller"), "Cut");
  await expect(button(page, "▶ Play")).toBeVisible();
  await expectEvent(page, "Broker 1 is fenced");
  await button(page, "▶ Play").click();
  await expect.poll(() => positions("heartbeat")).not.toBe("");
  await button(page, "❚❚ Pause").click();
  const start = parseFloat(await page.locator("#fault").getByLabel("starts at").inputValue());
  const waiting = [];
  for (const delay of [12, 17]) {
    await seek(page, (start > 1000 ? start / 1000 : start) + delay);
    waiting.push((await positions("heartbeat")).split(","));
  }
  expect(waiting[0].filter((x) => waiting[1].includes(x)).length).toBeGreaterThan(0);

  const still = await open(LAPTOP);
  await button(still, "▶ Play").click();
  await expect(still.locator(".drawing .message").first()).toBeAttached();
  await expect(still.locator(".drawing .message:visible")).toHaveCount(0);
});

test("the first screen has all parts, and none moves with the verdict", async ({
  serverUrl,
  open,
}) => {
  const page = await open(serverUrl, LAPTOP);
  const parts = page.locator("#verdict, .node, #player, #slider img, #faults, #side");
  const boxes = () =>
    parts.evaluateAll((all) => all.map((it) => it.getBoundingClientRect().toJSON()));
  const before = await boxes();
  for (const part of await parts.all()) await expect(part).toBeInViewport({ ratio: 0.99 });
  await breakBroker(page, 1, "Kill");
  await expectEvent(page, "Broker 1 is fenced");
  await inject(link(page, "2 to 3"), "Slow down");
  await expect(link(page, "2 to 3")).toHaveText("slow");
  await idle(page);
  await expect(page.locator("#verdict .verdict")).toContainText("Done: nothing was expected");
  expect(await boxes()).toEqual(before);

  // The slider lies over the chart's plot area.
  const { x, y, width } = await page.locator("#faults").boundingBox();
  await page.mouse.click(x + 0.75 * width, y - 40);
  await expect(page.locator("#now")).toHaveText(/^(89\.9|90\.0)/);
});

test("a large cluster shows the affected rack and brokers first", async ({ serverUrl, open }) => {
  const page = await open(serverUrl, LAPTOP);
  await editScenario(page, {
    '"120s"': '"70s"',
    "brokers = 3": 'brokers = 100\nracks = ["a", "b", "c", "d"]',
    "partitions = 3": "partitions = 300",
  });
  const tiles = page.locator(".tiles .rack > div button");
  await expect(tiles).toHaveCount(100);
  await idle(page);
  await inject(button(page.locator(".tiles"), "39"), "Kill");
  await expectEvent(page, "Broker 39 is fenced");
  await expect(tiles.first()).toHaveText("39");
  await expect(page.locator(".tiles .rack header button").first()).toHaveText("rack c");
  await expectSeen(page.locator(".card .status").first(), "✗ stopped");
  await expect(tiles.last()).toBeInViewport();
  await inject(button(page.locator(".tiles"), "rack b"), "Cut off");
  await expect(page.locator(".tiles button.bad")).toHaveCount(26);
  await saveScreenshot(page, "100 brokers");
});

test("a broker can be broken on a phone's first screen, and with keys", async ({
  serverUrl,
  open,
}) => {
  const phone = await open(serverUrl, PHONE_DARK);
  await expect(button(broker(phone, 2), "Break")).toBeInViewport({ ratio: 1 });
  await expect(phone.locator("#time")).toBeInViewport({ ratio: 1 });
  await breakBroker(phone, 2, "Pause");
  await expectSeen(status(phone, 2), "✗ paused");
  await idle(phone);
  await saveScreenshot(phone, "paused");

  const page = await open(serverUrl, LAPTOP);
  const target = page.getByRole("button", { name: "Break broker 3" });
  await target.press("Enter");
  await expect(button(page.getByRole("dialog"), "Kill")).toBeFocused();
  await page.keyboard.press("Enter");
  await expect(status(page, 3)).toHaveText("✗ stopped");
  await idle(page);
  await expect(target).toBeFocused();
  await page.getByLabel("Time in the run").press("ArrowRight");
  await expect(page.locator("#now")).toHaveText("31.300 s");
  await expect(broker(page, 3).getByRole("img", { name: /^LEO [\d,]+, HW/ })).toHaveCount(3);
});

testBothBackends("the bugs of Kafka 4.4 are in the menu, as stories", async (open) => {
  const page = await open(LAPTOP);
  for (const name of ["removed-replica-elected", "forgotten-proposal"]) {
    await expect(page.locator(`optgroup[label="Bugs in Kafka 4.4"] [value=${name}]`)).toHaveCount(
      1,
    );
    await openScenario(page, name);
    const losses = page.locator(".losses").last();
    await expect(losses).toContainText("None lost yet");
    for (let step = 0; step < 15 && !(await losses.textContent()).startsWith("✗"); step++)
      await button(page, "Next").click();
    await expect(losses).toHaveText(/^✗/);
    await expect(page.locator("#story-text")).toContainText(/^At [\d.]+ s/);
    await saveScreenshot(page, name);
  }
});

test("a consumer that is cut off leaves the brokers healthy", async ({ serverUrl, open }) => {
  const page = await open(serverUrl, LAPTOP);
  const fault =
    "[[fault]]\nname = 'f'\nkind = 'partition'\nat = '9s'\nfor = '60s'\nfrom = 'reader'";
  await editScenario(page, { "[[topic]]": `${fault}\n[[topic]]` });
  await expect(page.locator("button.link.partial")).toHaveCount(3);
  await expect(page.locator(".card.good")).toHaveCount(3);
});

test("reassignments and a dead controller are visible", async ({ serverUrl, open }) => {
  const page = await open(serverUrl, LAPTOP);
  await inject(button(node(page, "Controller"), "Break"), "Kill");
  await expectEvent(page, "The controller is down");
  await seek(page, 45);
  await expect(node(page, "Controller")).toContainText("✗ down");
  await expect(page.getByRole("img", { name: "no session" })).toHaveCount(3);

  await openScenario(page, "stuck-reassignment");
  await expectEvent(page, "An operator reassigns");
  await seek(page, 20);
  await expect(broker(page.locator("#drawings > div").last(), 3)).toContainText("add+remove");
  await saveScreenshot(page, "stuck");
  await page.locator("#figures").scrollIntoViewIfNeeded();
  await expect(page.locator("#timeline img").first()).toBeVisible();
});

testBothBackends("a click on a figure chooses a time, and a drag zooms in", async (open) => {
  const page = await open(LAPTOP);
  await page.locator("#figures").scrollIntoViewIfNeeded();
  const axis = page.locator("#timeline .axis");
  const timeInMiddle = async () => {
    await idle(page);
    await axis.click();
    return Math.round(parseFloat(await page.locator("#now").textContent()));
  };
  expect(await timeInMiddle()).toBe(60);
  const { x, y, width, height } = await axis.boundingBox();
  await drag(page, x + width / 2, y + height / 2, width / 4);
  expect(await timeInMiddle()).toBe(75);
  await expect(axis.locator(".cursor")).toBeVisible();
  await saveScreenshot(page, "zoomed");
  await button(page, "Whole run").click();
  expect(await timeInMiddle()).toBe(60);
});

test("a click edits the text as typed, which can also be discarded", async ({
  serverUrl,
  open,
}) => {
  const page = await open(serverUrl, LAPTOP);
  const editor = page.getByLabel("Scenario as TOML");
  await showTab(page, "Scenario");
  await editor.fill(`# My draft\n${await editor.inputValue()}`);
  await breakBroker(page, 1, "Kill");
  await expectEvent(page, "Broker 1 is fenced");
  await expect(editor).toHaveValue(/^# My draft.*kill-broker-1/s);
  await editor.fill("no TOML");
  await breakBroker(page, 2, "Kill");
  await expect(page.getByRole("alert")).toContainText("line 1");
  await expect(editor).toHaveValue("no TOML");
  await button(page, "Discard it").click();
  await expect(editor).toHaveValue(/kill-broker-1/);
  await editScenario(page, { "Three healthy brokers": "Mine" });
  await expect(page.locator("#scenario :checked")).toHaveText("Mine: break something");
});

test("opening a scenario leaves nothing of the previous one", async ({ serverUrl, open }) => {
  const page = await open(serverUrl, LAPTOP);
  await breakBroker(page, 1, "Kill");
  await expectEvent(page, "Broker 1 is fenced");
  await page.getByLabel("compare with").selectOption("kafka-3.9");
  await expect(page.locator("#drawings > div")).toHaveCount(2);
  await page.getByLabel("side by side").uncheck();
  await expect(page.locator("#drawings .profile")).toHaveText("kafka-3.9");
  await openScenario(page, "acks-one-loses");
  await expect(page.locator(".losses.good")).toHaveCount(0);

  const file = { name: "bad.toml", mimeType: "text/plain", buffer: Buffer.from("titel = 3") };
  await page.locator("#open").setInputFiles(file);
  await expect(page.getByRole("alert")).toContainText("bad.toml:1");
  await expect(page.getByLabel("Scenario as TOML")).toBeVisible();
  await expect(page.locator("#verdict:visible, .card:visible")).toHaveCount(0);
});

testBothBackends("tracing a long run can be stopped", async (open) => {
  const page = await open(MOVING);
  await editScenario(page, { '"120s"': '"30m"' });
  await expect(page.getByLabel("Time in the run")).toHaveAttribute("max", "1800000");
  await idle(page);
  await page.getByLabel("compare with").selectOption("kafka-3.9");
  await expect(page.locator("#drawings > div")).toHaveCount(2);
  await idle(page);
  await seek(page, 1790);
  // The click follows in the same task, so that even a fast machine is still tracing.
  await button(page, "Stop tracing").evaluate((stop) =>
    addEventListener("change", () => stop.click(), { once: true }),
  );
  await page.getByLabel("Speed").selectOption("1/20 speed");
  // Neither version's clip may start when the page is drawn again.
  await seek(page, 1790.1);
  expect(await page.locator("#tracing").isHidden()).toBe(true);
  await expect(page.locator(".drawing .message")).toHaveCount(0);
  await seek(page, 5);
  await expect(page.locator(".drawing .message").first()).toBeVisible();
});

test("the clients' state is true for rare writes and for acks=1", async ({ serverUrl, open }) => {
  const page = await open(serverUrl, LAPTOP);
  const writes = producers(page).locator(".status");
  await editScenario(page, { "300/s": "1/s", "partitions = 3": "partitions = 1" });
  await idle(page);
  await breakBroker(page, 1, "Cut off");
  await expectEvent(page, "Broker 1 still acts as the leader");
  // The outage begins with the first write after the cut.
  await seek(page, 32);
  await expect(broker(page, 1).locator(".note")).toContainText("outage");
  for (const seconds of [42, 42.5, 45.6]) {
    await seek(page, seconds);
    await expect(writes).toContainText("Producers cannot write");
  }

  await button(page, "Undo").click();
  await idle(page);
  await changeSetting(page, "[[producer]] acks", "1");
  for (const id of [2, 3]) {
    await idle(page);
    await breakBroker(page, id, "Kill");
    await expectEvent(page, `Broker ${id} is fenced`);
  }
  await seek(page, 60);
  await expect(writes).toHaveText("! acks=all is blocked, acks=1 is not");
});

test("a slow link delays the follower at either end", async ({ serverUrl, open }) => {
  const page = await open(serverUrl, LAPTOP);
  await editScenario(page, { "partitions = 3": "partitions = 1" });
  await idle(page);
  await inject(link(page, "1 to 2"), "Slow down");
  await expect(page.locator("#verdict")).toContainText("had an outage");
});

test("the focus survives when brokers move or a fault is deleted", async ({ serverUrl, open }) => {
  const page = await open(serverUrl, LAPTOP);
  await editScenario(page, { "brokers = 3": "brokers = 20" });
  const tile = button(page.locator(".tiles"), "17");
  await tile.press("Enter");
  await page.keyboard.press("Enter");
  await expectEvent(page, "Broker 17 is fenced");
  await expect(tile).toBeFocused();
  await button(page, "kill-broker-17").press("Delete");
  await expect(page.locator("#time")).toBeFocused();
});

test("a story's step shows all its events, and the story ends with its last step", async ({
  serverUrl,
  open,
}) => {
  const page = await open(serverUrl, LAPTOP);
  const scenario = `
    title = "An isolated controller"
    about = "It runs. At 10 s, the network fails. At 19.494 s, both brokers are fenced."
    duration = "90s"
    compare = ["kafka-4.4"]
    brokers = 2
    topic = [{ name = "a", replicas = [[1, 2]] }]
    fault = [{ name = "f", kind = "partition", at = "10s", from = ["controller"], for = "20s" }]`;
  const file = { name: "a.toml", mimeType: "text/plain", buffer: Buffer.from(scenario) };
  await page.locator("#open").setInputFiles(file);
  await expectEvent(page, "The network separates the controller");
  await button(page, "Next").click({ clickCount: 2 });
  await expect(button(page, "Next")).toBeDisabled();
  await expect(status(page, 1)).toHaveText("✗ cut off from controller, fenced");
  await expect(broker(page, 1).locator(".note")).toContainText("no leader");
  await expect(node(page, "Controller")).toContainText("✗ cut off");
});

// SNAPSHOTS=overwrite replaces the picture. Fonts differ between machines, so its text is compared.
test("the README's picture", async ({ serverUrl, open }) => {
  const page = await open(serverUrl, MOVING);
  await openScenario(page, "zombie-leader");
  await changeSetting(page, "[[producer]] acks", "1");
  await expectEvent(page, / lost/);
  await button(page, "▶ Play").click();
  await expect(page.locator(".drawing .message").first()).toBeAttached();
  await button(page, "❚❚ Pause").click();
  await seek(page, 60);
  await expect(page.locator(".note .diverged")).toHaveCount(2);
  await page.getByLabel("Time in the run").blur();
  await page.mouse.move(0, 0);
  await nextPaint(page);
  const texts = await page.locator("#verdict .headline, .losses, .node").allTextContents();
  const text = texts.join("\n") + "\n";
  if (process.env.SNAPSHOTS === "overwrite") {
    writeFileSync(README_PICTURE, await page.screenshot());
    writeFileSync(README_PICTURE_TEXT, text);
  }
  expect(text).toBe(readFileSync(README_PICTURE_TEXT, "utf8"));
});

test("the clients show the age of the oldest write", async ({ serverUrl, open }) => {
  const page = await open(serverUrl, LAPTOP);
  await openScenario(page, "availability-zone-lost");
  // Otherwise these waits would be shown as an outage.
  await editScenario(page, {
    "\nduration =": '\noutage.threshold = "60s"\nduration =',
    // An age counts from the end of an interval, so it is exact only for a write just before 30 s.
    'rate = "300/s"': 'arrivals = { rate = "300/s", first = "0s" }',
  });
  await seek(page, 51.9);
  // The zone is lost at 30 s.
  await expect(producers(page)).toContainText("have waited 21.9 s");
});
