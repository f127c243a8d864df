// The playground, with `isrlab play` as the backend and with the WebAssembly module.

import { expect } from "@playwright/test";
import {
  DESKTOP,
  SCENARIO,
  VIEWS,
  drag,
  expectNoHorizontalScroll,
  saveScreenshot,
  test,
} from "./fixtures.js";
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
  producers,
  seek,
  showTab,
  testBothBackends,
} from "./playground.js";

/** Uses the main features in one session. Each step continues from the previous one. */
async function tour(page) {
  const events = page.locator("#events");

  await test.step("producers survive the loss of one broker, but not of two", async () => {
    await expect(producers(page)).toContainText("Producers can write");
    await breakBroker(page, 1, "Kill");
    await expectEvent(page, "Broker 1 is fenced");
    await seek(page, 31);
    await expect(producers(page)).toContainText("no failover yet");
    await seek(page, 45);
    await expect(producers(page)).toContainText("Producers can write");
    await breakBroker(page, 2, "Kill");
    await expectEvent(page, "Broker 2 is fenced");
    await seek(page, 55);
    await expect(producers(page)).toContainText("below min ISR");
    await page.locator("#undo").click();
    await expect(events).not.toContainText("Broker 2 is fenced");
  });

  await test.step("profiles run side by side", async () => {
    for (const profile of ["kafka-2.8", "kafka-2.6"]) {
      await idle(page);
      await page.locator("#profiles select").last().selectOption(profile);
      await expect(page.locator("#difference")).toContainText(`${profile}:`);
    }
    await expect(page.locator("#drawings > div")).toHaveCount(3);
  });

  await test.step("a cut link loses records with acks=1", async () => {
    await page.locator("#scenario").selectOption({ label: "My cluster" });
    await expectEvent(page, "Nothing: every replica");
    await inject(link(page, "1 to controller"), "Cut");
    await expectEvent(page, "Broker 1 still acts as the leader");
    await seek(page, 45);
    await expect(broker(page, 1)).toContainText("stale leader");
    await expect(link(page, "1 to controller")).toHaveAccessibleName(/\(cut\)$/);
    await expect(events).not.toContainText(/ lost/);
    await changeSetting(page, "[[producer]] acks", "1");
    await expectEvent(page, / lost/);
  });

  await test.step("a long run shows progress and can be stopped", async () => {
    await editScenario(page, { "120s": "20h" });
    await expect(page.getByRole("progressbar")).not.toHaveJSProperty("value", 0);
    await button(page, "Stop").click();
    await expect(page.getByRole("alert")).toContainText("The run was stopped");
    await expect(page.locator("body")).toHaveClass(/outdated/);
  });

  await test.step("a broker of a large cluster can be killed", async () => {
    await editScenario(page, {
      "20h": "60s",
      "brokers = 3": "brokers = 40",
      "partitions = 3": "partitions = 400",
    });
    await expect(page.locator(".tiles button")).toHaveCount(40);
    await idle(page);
    await inject(button(page.locator(".tiles"), "37"), "Kill");
    await expectEvent(page, "Broker 37 is fenced");
    await seek(page, 60);
    await showTab(page, "Tables");
    await expect(page.locator("#replicas")).toContainText("30 replicas: 0 lead, 30 not in the ISR");
    await showTab(page, "Steps");
  });

  await test.step("the story explains why a follower leaves the ISR", async () => {
    await page.locator("#scenario").selectOption(SCENARIO);
    await expectEvent(page, "KAFKA-4485");
    // The stalling follower causes an outage before the first removal.
    await expect(page.locator("#now")).toHaveText("5.005 s");
    const removal = events.locator("li", { hasText: "Broker 2 leaves the ISR" }).first();
    await expect(removal).toContainText("20.000 s");
    await expect(removal).toContainText("KAFKA-4485 changed this rule");
    while (!(await page.locator("#story-text").textContent()).includes("Broker 2 joins the ISR"))
      await button(page, "Next").click();
    await expect(page.locator("#now")).toContainText("20.030 s");
  });
}

/** Builds a request to run the scenario in the editor with two profiles. */
async function runRequest(page) {
  const text = await page.getByLabel("Scenario as TOML").inputValue();
  return JSON.stringify({
    type: "run",
    text,
    name: SCENARIO,
    profiles: ["kafka-0.10.1", "kafka-4.4"],
  });
}

const sendToServer = (page, request) =>
  page.evaluate(async (body) => (await fetch("request", { method: "POST", body })).text(), request);

const sendToModule = (page, request) =>
  page.evaluate(
    (message) =>
      new Promise((resolve) => {
        const worker = new Worker("worker.js");
        // Numbers report progress. The response is a string.
        worker.onmessage = ({ data }) => typeof data === "string" && resolve(data);
        worker.postMessage(message);
      }),
    request,
  );

test("the playground works with the server", async ({ serverUrl, open }) => {
  const page = await open(serverUrl);
  await tour(page);
  const response = await sendToServer(page, await runRequest(page));
  expect(response.length).toBeGreaterThan(10_000);
});

test(
  "the module works and responds like the server",
  { tag: "@wasm" },
  async ({ moduleUrl, serverUrl, open }) => {
    const modulePage = await open(moduleUrl);
    await tour(modulePage);
    const fromModule = await sendToModule(modulePage, await runRequest(modulePage));

    const serverPage = await open(serverUrl);
    await serverPage.locator("#scenario").selectOption(SCENARIO);
    await expectEvent(serverPage, "KAFKA-4485");
    const fromServer = await sendToServer(serverPage, await runRequest(serverPage));
    expect(fromServer.length).toBeGreaterThan(10_000);
    expect(fromModule).toBe(fromServer);
  },
);

test("the playground fits all views", async ({ serverUrl, open }) => {
  for (const view of VIEWS) await expectNoHorizontalScroll(await open(serverUrl, view), view);
});

test("faults can be edited and shared", async ({ serverUrl, open }) => {
  const page = await open(serverUrl);
  const bars = page.locator("#faults > *");
  await breakBroker(page, 1, "Kill");
  await expectEvent(page, "Broker 1 is fenced");
  await seek(page, 30);
  await button(page, "End now").click();
  await expect(page.getByRole("alert")).toContainText("First move the slider");
  await seek(page, 50);
  await button(page, "End now").click();
  await expectEvent(page, "50.000 s Broker 1 starts");

  await seek(page, 40);
  await breakBroker(page, 1, "Kill");
  await expect(page.locator("#faults")).toContainText("no effect: kill-broker-1-2");
  await button(page, "Delete").click();
  await expect(bars).toHaveCount(1);
  await idle(page);

  // Firefox moves the pointer by whole pixels. A drag moves a fault in steps of 0.1 s.
  await bars.scrollIntoViewIfNeeded();
  const { x, y, width } = await bars.boundingBox();
  const pixels = Math.round(width / 4);
  const pixelsOfRun = await page.locator("#faults").evaluate((track) => track.clientWidth);
  const restart = `${(50 + (120 * pixels) / pixelsOfRun).toFixed(1)}00 s Broker 1 starts`;
  await drag(page, Math.round(x) + 9, Math.round(y) + 9, pixels);
  await expectEvent(page, restart);

  await showTab(page, "Scenario");
  await button(page, "Copy a link").click();
  const url = await page.evaluate(() => location.href);
  await expectEvent(await open(url), restart);
  const damaged = await open(url.slice(0, -20));
  await expect(damaged.getByRole("alert")).toContainText("This link is damaged");
});

test("a small laptop shows the effects of a new fault", async ({ serverUrl, open }) => {
  const page = await open(serverUrl, { ...DESKTOP, viewport: { width: 1366, height: 768 } });
  await breakBroker(page, 1, "Kill");
  await expectEvent(page, "Broker 1 is fenced");
  await expect(producers(page)).toContainText("Producers cannot write");
  await expect(page.locator("#story-text")).toContainText("Broker 1 stops");
  expect((await page.locator("#events").boundingBox()).height).toBeGreaterThan(350);
});

test("the label of a short fault stands beside its bar", async ({ serverUrl, open }) => {
  const page = await open(serverUrl);
  const fault = (name, at) =>
    `[[fault]]\nname = '${name}'\nkind = 'pause'\nbroker = 1\nat = '${at}'\nfor = '1s'\n`;
  const faults = fault("early", "10s") + fault("late", "118s");
  await editScenario(page, { "[[topic]]": `${faults}[[topic]]` });
  await expectEvent(page, "Broker 1 is paused");

  const boxes = (name) =>
    button(page, name).evaluate((bar) => {
      const label = document.createRange();
      label.selectNodeContents(bar);
      return { bar: bar.getBoundingClientRect(), label: label.getBoundingClientRect() };
    });
  const early = await boxes("early");
  expect(early.label.left).toBeGreaterThan(early.bar.right);
  const late = await boxes("late");
  expect(late.label.right).toBeLessThan(late.bar.left);
});

test("edits understand any TOML syntax and keep comments", async ({ serverUrl, open }) => {
  const page = await open(serverUrl);
  const fault =
    "[[fault]]\nname = 'gc'\nkind = 'pause'\nbroker = 1\nat = '10s' # Early.\nfor = '60s'\n";
  await editScenario(page, { "[[topic]]": `${fault}\n[[topic]]` });
  await expectEvent(page, "Broker 1 is paused");
  await button(page, "gc").click();
  await expect(page.locator("#fault").getByLabel("lasts")).toHaveValue("60s");
  await button(page, "gc").press("ArrowRight");
  await expectEvent(page, "11.000 s Broker 1 is paused");
  await expect(page.getByLabel("Scenario as TOML")).toHaveValue(/at = "11s" # Early.\nfor = '60s'/);
});

test("a rule in the scenario can be compared with its profile", async ({ serverUrl, open }) => {
  const page = await open(serverUrl);
  const rule = "[[rule]]\nname = 'strict'\nleaves = 'lag >= 0'\n";
  await editScenario(page, { "[[topic]]": `${rule}[[topic]]` });
  await idle(page);
  await page.getByLabel("compare with").first().selectOption("kafka-4.4+strict");
  await expect(page.locator("#verdict")).toContainText("kafka-4.4+strict");
});

test("every fault action makes a valid scenario", async ({ serverUrl, open }) => {
  const page = await open(serverUrl);
  const problems = await page.evaluate(async () => {
    /* global isrlab */
    const { backends, faultActions } = isrlab;
    const { send } = backends.server();
    const actions = [
      ["broker", 1],
      ["controller"],
      ["rack", "a"],
      ["link", 2, 1],
      ["link", 2, "clients"],
      ["link", 2, "controller"],
      ["partition", "orders-0", 1, [2]],
    ].flatMap((target) => faultActions.of(["app", "reader"], ...target)[1]);
    let { text } = await send({ type: "open", name: "" });
    text = `racks = ["a", "b", "c"]\n${text}`;
    const problems = [];
    for (const [index, { fault }] of actions.entries()) {
      const edit = { type: "add_fault", fault: { name: "f", at: `${index}s`, ...fault } };
      const response = await send({ type: "edit", text, edit });
      problems.push(response.problem);
      text = response.text ?? text;
    }
    problems.push((await send({ type: "run", text, name: "all", profiles: [] })).problem);
    return problems.filter(Boolean);
  });
  expect(problems).toEqual([]);
});

test("a run can be undone and played", async ({ serverUrl, open }) => {
  const page = await open(serverUrl);
  await breakBroker(page, 1, "Kill");
  await expectEvent(page, "Broker 1 is fenced");
  await idle(page);
  await page.keyboard.press("Control+z");
  await expect(page.locator("#faults > *")).toHaveCount(0);
  await idle(page);
  await button(page, "Redo").click();
  await expectEvent(page, "Broker 1 is fenced");
  await seek(page, 0);
  await button(page, "Event ▶").click();
  await expect(page.locator("#now")).toHaveText("30.000 s");
  await seek(page, 118);
  await button(page, "▶ Play").click();
  await expect(page.locator("#now")).toHaveText("120.000 s");
});

/**
 * Clicks a button and returns the milliseconds until the cluster and the first screen are painted.
 * The click happens inside the page, so that Playwright's own delays are not measured.
 */
const timeClick = (locator) =>
  locator.evaluate(async (target) => {
    const start = performance.now();
    const painted = async (id) => {
      await new Promise((resolve) => {
        new MutationObserver((_, observer) => resolve(observer.disconnect())).observe(
          document.getElementById(id),
          { childList: true, attributes: true, subtree: true },
        );
      });
      await new Promise(requestAnimationFrame);
      return scheduler.postTask(() => performance.now() - start, { priority: "user-blocking" });
    };
    target.click();
    // The faults change in the same task as the drawing, which also changes for other reasons.
    return Promise.all([painted("faults"), painted("slider")]);
  });

async function benchmark(open, url, backend) {
  for (const [brokers, partitions] of [
    [3, 3],
    [100, 10_000],
  ]) {
    const page = await open(url);
    await editScenario(page, {
      "brokers = 3": `brokers = ${brokers}`,
      "partitions = 3": `partitions = ${partitions}`,
    });
    const samples = [];
    for (let round = 0; round < 9; round++) {
      await idle(page);
      await seek(page, 30 + round);
      // Let the browser finish its background work before the measurement.
      await page.waitForTimeout(1000);
      await button(broker(page, 1), "Break").click();
      samples.push(await timeClick(button(page.getByRole("dialog"), "Kill")));
      await expectEvent(page, "Broker 1 is fenced");
      await saveScreenshot(page, `${brokers} brokers`);
      await page.locator("#undo").click();
    }
    await idle(page);
    for (const [index, part] of ["cluster", "first screen"].entries()) {
      const ms = samples.map((sample) => Math.floor(sample[index])).sort((a, b) => a - b);
      console.log(
        `${backend}, ${brokers} brokers, ${part}: median ${ms[ms.length >> 1]} ms of [${ms.join(", ")}]`,
      );
    }
  }
}

// These measurements need a release build and an idle machine.
test.describe("time from click to picture", { tag: "@benchmark" }, () => {
  test("with the server", ({ serverUrl, open }) => benchmark(open, serverUrl, "server"));
  test("with the module", { tag: "@wasm" }, ({ moduleUrl, open }) =>
    benchmark(open, moduleUrl, "module"),
  );
});

test.describe(() => {
  test.use({ playOptions: "--profile kafka-3.9.1 --set min.insync.replicas=3" });

  testBothBackends("the options of the command survive an edit", async (open) => {
    const page = await open();
    await breakBroker(page, 1, "Kill");
    await expectEvent(page, "Broker 1 is fenced");
    await seek(page, 45);
    await expect(producers(page)).toContainText("below min ISR");
    await expect(page.locator("#command")).toContainText("mine.toml --profile kafka-3.9");
  });
});

test("the chart is drawn again for a narrower window", async ({ serverUrl, open }) => {
  const page = await open(serverUrl);
  const stretch = () => page.locator("#slider img").evaluate((it) => it.width / it.naturalWidth);
  const before = await stretch();
  await page.setViewportSize({ width: 500, height: 800 });
  await expect.poll(stretch).toBeCloseTo(before, 1);
});

testBothBackends("the story follows a click on the time of a step", async (open) => {
  const page = await open();
  await breakBroker(page, 1, "Kill");
  await expectEvent(page, "Broker 1 is fenced");

  // These steps have the same time.
  for (const text of ["Broker 2 is elected", "Broker 1 is fenced"]) {
    await page.locator("#events li", { hasText: text }).locator(".jump").first().click();
    await expect(page.locator("#story-text b")).toContainText(text);
  }
  await saveScreenshot(page, "clicked-step");
});

test("the story's buttons are disabled while the page loads", async ({ serverUrl, page }) => {
  await page.route("**/request/*", () => {});
  await page.goto(serverUrl);
  for (const id of ["#back", "#next"]) await expect(page.locator(id)).toBeDisabled();
});
