// The playground keeps the user's work, and says only what happened.

import { readFileSync, writeFileSync } from "node:fs";
import { expect } from "@playwright/test";
import {
  DESKTOP,
  DESKTOP_DARK,
  PHONE,
  PHONE_DARK,
  VIEWS,
  expectNoHorizontalScroll,
  saveScreenshot,
  test,
} from "./fixtures.js";
import {
  breakBroker,
  button,
  editScenario,
  expectEvent,
  idle,
  openScenario,
  seek,
  showTab,
  testBothBackends,
} from "./playground.js";

/** The fragment of a link of the first version. It has the scenario of `isrlab init`. */
const FIRST_LINK = readFileSync(new URL("first-link.txt", import.meta.url), "utf8").trim();

/** A light load keeps these tests quick. */
test.use({ playOptions: "--set producer.app.rate=5/s" });

const editor = (page) => page.getByLabel("Scenario as TOML");
const bars = (page) => page.locator("#faults button");
const profiles = (page) => page.locator("#drawings .profile");
const startOfFault = (page) => page.locator("#fault").getByLabel("starts at");

async function addFault(page, seconds, id, action = "Kill") {
  await idle(page);
  await seek(page, seconds);
  await breakBroker(page, id, action);
  await expect(bars(page).last()).toContainText(`broker-${id}`);
  await idle(page);
}

async function ready(page) {
  await expect(page.locator("body")).toHaveAttribute("data-ready", "true");
  await idle(page);
}

async function reload(page) {
  await page.reload();
  await ready(page);
}

/** Moves through the history. Playwright's own functions would wait for a load, which may not come. */
const go = (page, entries) =>
  page.evaluate((count) => void setTimeout(() => history.go(count)), entries);

const openFile = (page, name, text) =>
  page.locator("#open").setInputFiles({ name, mimeType: "text/plain", buffer: Buffer.from(text) });

/** Clicks "Save as a file", and returns the name and the text that the browser was given. */
const save = (page) =>
  button(page, "Save as a file").evaluate(async (target) => {
    const [create, saved] = [URL.createObjectURL, {}];
    URL.createObjectURL = (blob) => create((saved.blob = blob));
    HTMLAnchorElement.prototype.click = function () {
      saved.name = this.download;
    };
    target.click();
    return [saved.name, await saved.blob.text()];
  });

/** Clicks "Copy a link", and returns what the clipboard was given. */
const copyLink = (page) =>
  button(page, "Copy a link").evaluate(
    (target) =>
      new Promise((resolve) => {
        navigator.clipboard.writeText = async (text) => resolve(text);
        target.click();
      }),
  );

testBothBackends("the first difference is an event", async (open) => {
  const page = await open();
  const difference = page.locator("#difference");
  await addFault(page, 30, 1);
  await page.getByLabel("compare with").selectOption("kafka-3.9");
  // The outages differ only in their lengths. Later, a preferred leader returns in one run.
  await expect(difference).toContainText(
    /Broker 1 is elected \(orders-0\). kafka-4.4: at 89.444 s; kafka-3.9: never/,
  );
  const elections = (profile) =>
    page.locator("#events > div", { hasText: profile }).getByText("Broker 1 is elected");
  await expect(elections("kafka-4.4")).toHaveCount(1);
  await expect(elections("kafka-3.9")).toHaveCount(0);
  await editScenario(page, { '"120s"': '"80s"' });
  await expect(difference).toContainText("kafka-4.4 and kafka-3.9 have the same elections");
  await openScenario(page, "new-disk-not-elected");
  await expect(difference).toHaveText(
    "First difference – Acknowledged records are lost (scratch-0). kafka-3.6: at 17.015 s; kafka-4.4: at 2.000 s.",
  );
});

test("work moves to the new address after a restart", async ({ play, open, complaints }) => {
  const first = await play(["--set", "producer.app.rate=5/s"]);
  let page = await open(first.url);
  await addFault(page, 30, 1);
  await showTab(page, "Scenario");
  const link = await copyLink(page);
  await first.stop();
  await button(page, "Run this text").click();
  await expect(page.getByRole("alert")).toContainText("does not respond");

  const second = await play(["zombie-leader"], new URL(first.url).port);
  const oldPage = await (await fetch(first.url)).text();
  expect(oldPage).toContain('data-text=""');
  expect(oldPage).not.toContain(new URL(second.url).pathname.slice(1, -1));
  await breakBroker(page, 2, "Pause");
  await expect(page.getByRole("alert")).toContainText("from an earlier isrlab play");
  await expect(editor(page)).toHaveValue(/kill-broker-1/);
  await saveScreenshot(page, "open tab");
  await page.getByLabel("The new address").fill(`The playground is at ${second.url}`);
  await button(page, "Continue there").click();
  await expect(bars(page)).toHaveText(["kill-broker-1", "pause-broker-2"]);

  for (const view of VIEWS) {
    page = await open(link, view);
    await expect(page.getByRole("alert")).toContainText("needs the newly printed address");
    await expect(editor(page)).toBeInViewport();
    await expect(editor(page)).toHaveValue(/kill-broker-1/);
    await expectNoHorizontalScroll(page, view);
  }
  await page.getByLabel("The new address").fill(second.url);
  await page.keyboard.press("Enter");
  await expectEvent(page, "Broker 1 is fenced");

  // The browser logs each refused request, and the new address counts as another site.
  const isExpected = (text) =>
    text.includes("Failed to load resource") || text.includes(second.url);
  complaints.splice(0, Infinity, ...complaints.filter((text) => !isExpected(text)));
});

testBothBackends("the file, the link and a reload have the text as typed", async (open) => {
  const page = await open();
  await showTab(page, "Scenario");
  const text = `titel = "größer"\n${await editor(page).inputValue()}`;
  await editor(page).fill(text);
  expect(await save(page)).toEqual(["mine.toml", text]);
  const link = await copyLink(page);
  await reload(page);
  await expect(editor(page)).toHaveValue(text);
  await expect(page.getByRole("alert")).toContainText("mine.toml:1");

  await openScenario(page, "new-disk-clears-elr");
  await page.goto(link);
  await expect(editor(page)).toHaveValue(text);
});

test("a text that is too long for a link survives a reload", async ({ serverUrl, open }) => {
  const page = await open(serverUrl);
  const text = `${await editor(page).inputValue()}# ${"x".repeat(800_000)}\n`;
  await openFile(page, "long.toml", text);
  await expect(page.locator("#command")).toContainText("long.toml");
  await reload(page);
  expect((await editor(page).inputValue()) === text).toBe(true);
});

testBothBackends("faults, profiles and the time survive Back and a reload", async (open) => {
  const page = await open();
  await addFault(page, 30, 1);
  await page.getByLabel("compare with").selectOption("kafka-3.9");
  await expect(profiles(page)).toHaveCount(2);
  await idle(page);
  await seek(page, 42);
  const expectWork = async () => {
    await expect(bars(page)).toHaveText(["kill-broker-1"]);
    await expect(profiles(page)).toHaveText(["kafka-4.4", "kafka-3.9"]);
    await expect(page.locator("#now")).toHaveText("42.000 s");
    await idle(page);
  };

  await openScenario(page, "new-disk-clears-elr");
  await go(page, -1);
  await expectWork();
  await go(page, 1);
  await expect(page.locator("#command")).toContainText("replay new-disk-clears-elr ");
  await expect(page.locator("#scenario")).toHaveValue("new-disk-clears-elr");
  await go(page, -1);
  await expectWork();

  await page.getByText("Skip to the result").press("Enter");
  await expect(page.locator("main")).toBeFocused();
  await reload(page);
  await expectWork();

  await breakBroker(page, 2, "Pause");
  await reload(page);
  await expect(bars(page)).toHaveText(["kill-broker-1", "pause-broker-2"]);
});

testBothBackends("edits that the history or Redo forgets stay in the list", async (open) => {
  const page = await open();
  const earlier = page.locator('#scenario [label="Your earlier edits"] option');
  const type = async (comment) => {
    await showTab(page, "Scenario");
    await editor(page).fill(`${await editor(page).inputValue()}# ${comment}\n`);
  };
  const reopenLatest = async () => {
    await page.locator("#scenario").selectOption(await earlier.first().getAttribute("value"));
    await idle(page);
  };

  await openScenario(page, "new-disk-clears-elr");
  await type("before Back");
  await go(page, -1);
  await expect(page.locator("#command")).toContainText("mine.toml");
  await openScenario(page, "");
  await expect(earlier).toHaveText([/^new-disk-clears-elr.toml, as it was at/]);
  await reopenLatest();
  await expect(editor(page)).toHaveValue(/# before Back/);
  await expect(earlier).toHaveCount(0);

  await openScenario(page, "");
  await addFault(page, 30, 1);
  await type("before Undo");
  await button(page, "Undo").click();
  await button(page, "Undo").click();
  await reload(page);
  await expect(earlier).toHaveCount(2);
  await reopenLatest();
  await expect(editor(page)).toHaveValue(/# before Undo/);
  await expect(bars(page)).toHaveText(["kill-broker-1"]);
});

testBothBackends("a reload keeps what is typed in a fault's field", async (open) => {
  const page = await open();
  await addFault(page, 30, 1);
  await startOfFault(page).selectText();
  await startOfFault(page).pressSequentially("45s");
  await reload(page);
  await expect(editor(page)).toHaveValue(/at = "45s"/);
});

test("a reload keeps a fault that the simulator has not seen", async ({ serverUrl, open }) => {
  const page = await open(serverUrl);
  await page.evaluate(() => void (window.fetch = () => new Promise(() => {})));
  await breakBroker(page, 1, "Kill");
  await reload(page);
  await expect(bars(page)).toHaveText(["kill-broker-1"]);
});

/** Leaves the page with Back, returns with Forward, and goes on working. */
async function leaveAndReturn({ playwright, browserName, launchOptions, channel }, url, hasCache) {
  // Playwright turns the page cache off, and cannot query a page that comes from it. So the page is driven by a script.
  const browser = await playwright[browserName].launch({
    ...launchOptions,
    channel,
    ignoreDefaultArgs: hasCache ? ["--disable-back-forward-cache"] : [],
    firefoxUserPrefs: {
      "fission.bfcacheInParent": true,
      "browser.sessionhistory.max_total_viewers": hasCache ? 5 : 0,
    },
  });
  try {
    const page = await browser.newPage({ viewport: DESKTOP.viewport });
    await page.goto("data:text/html,<title>Before</title>");
    await page.goto(url);
    await addFault(page, 10, 1);
    // Firefox does not cache a page that waits for a response.
    await expect(page.locator("#tracing")).toBeHidden();
    await page.evaluate(() => (window.isCached = true));
    await go(page, -1);
    const read = (query) => () => page.evaluate(query).catch(() => null);
    await expect.poll(read(() => document.title)).toBe("Before");
    await go(page, 1);
    await expect.poll(read(() => document.body.dataset.ready)).toBe("true");
    expect(await page.evaluate(() => Boolean(window.isCached))).toBe(hasCache);

    const result = await page.evaluate(async () => {
      const $ = (selector) => document.querySelector(selector);
      const click = async (target) => {
        target.click();
        do await new Promise((resolve) => setTimeout(resolve, 50));
        while (document.body.ariaBusy === "true");
      };
      for (const id of [2, 3]) {
        await click($(`[aria-label="Break broker ${id}"]`));
        await click($("#menu-actions button"));
      }
      $("#text").value = $("#text").value.replace("5/s", "6/s");
      $("#text").dispatchEvent(new Event("input"));
      await click($("#apply"));
      return { text: $("#text").value, bars: $("#faults").textContent };
    });
    expect(result.text).toMatch(/6\/s.*kill-broker-1.*kill-broker-2.*kill-broker-3/s);
    expect(result.bars).toBe("kill-broker-1kill-broker-2kill-broker-3");
  } finally {
    await browser.close();
  }
}

for (const hasCache of [false, true]) {
  const title = `the editor follows after Back and Forward ${hasCache ? "with" : "without"} the page cache`;
  test(`${title} (server)`, ({ playwright, browserName, launchOptions, channel, serverUrl }) =>
    leaveAndReturn({ playwright, browserName, launchOptions, channel }, serverUrl, hasCache));
  test(
    `${title} (module)`,
    { tag: "@wasm" },
    ({ playwright, browserName, launchOptions, channel, moduleUrl }) =>
      leaveAndReturn({ playwright, browserName, launchOptions, channel }, moduleUrl, hasCache),
  );
}

testBothBackends("the chosen profiles stay until the text changes compare", async (open) => {
  const page = await open();
  await page.locator("#profiles select").first().selectOption("kafka-2.8");
  await page.getByLabel("compare with").selectOption("kafka-3.9");
  await editScenario(page, { "5/s": "6/s" });
  await idle(page);
  await expect(profiles(page)).toHaveText(["kafka-2.8", "kafka-3.9"]);
  await editScenario(page, { "kafka-4.4": "kafka-3.6" });
  await expect(profiles(page)).toHaveText(["kafka-3.6"]);
  await expect(page.locator("#notice")).toContainText("follow the changed key compare");
});

test.describe(() => {
  const scenario = `title = "A recorded load"
duration = "20s"
brokers = 3
compare = "kafka-4.4"
topic = [{ name = "orders", replicas = [[1, 2]] }]
producer = [{ name = "app", arrivals = { kind = "recorded", file = "load.csv" } }]
fault = [{ name = "move", kind = "reassignment", at = "2s", file = "plan.json" }]
`;
  const useFiles = (page) => button(page, "Use the files that isrlab play read for orders.toml");
  const plan = { version: 1, partitions: [{ topic: "orders", partition: 0, replicas: [2, 3] }] };
  test.use({
    playOptions: "orders.toml",
    files: {
      "orders.toml": scenario,
      "load.csv": "time_s,records\n1,3\n6,4\n",
      "other.csv": "time_s,records\n1,9\n",
      "plan.json": JSON.stringify(plan),
    },
  });

  testBothBackends("a scenario keeps its input files, and gets no others", async (open) => {
    const page = await open();
    await expectEvent(page, "The reassignment completes");
    await expect(page.locator("#command")).toHaveText(
      "isrlab replay orders.toml --profile kafka-4.4",
    );
    await addFault(page, 5, 2);
    await expectEvent(page, "Writes wait");
    await button(page, "▶ Play").click();
    await expect(page.locator(".drawing .message").first()).toBeAttached();
    await editScenario(page, { "load.csv": "other.csv" });
    await expect(page.getByRole("alert")).toContainText("scenario's file other.csv");
    await expect(useFiles(page)).toBeHidden();

    // A file of another folder can have the same name, so the user decides.
    await openFile(page, "orders.toml", scenario);
    await expect(page.getByRole("alert")).toContainText(/file (load.csv|plan.json)/);
    await saveScreenshot(page, "refused");
    await useFiles(page).click();
    await expect(page.getByRole("alert")).toBeHidden();
    await reload(page);
    await expectEvent(page, "The reassignment completes");

    await openScenario(page, "");
    await page.locator("#scenario").selectOption({ label: "orders.toml: A recorded load" });
    await expectEvent(page, "The reassignment completes");
  });

  test("a link does not run with another load", async ({ serverUrl, play, open }, testInfo) => {
    const { hash } = new URL(await copyLink(await open(serverUrl)));
    const same = await play(["orders.toml"]);
    await expectEvent(await open(same.url + hash), "The reassignment completes");
    writeFileSync(testInfo.outputPath("load.csv"), "time_s,records\n1,9\n");
    const other = await play(["orders.toml"]);
    await expect(useFiles(await open(other.url + hash, PHONE_DARK))).toBeVisible();
  });
});

test("a long problem leaves the editor usable", async ({ serverUrl, open }) => {
  for (const view of [
    ...VIEWS,
    { ...DESKTOP, name: "narrow", viewport: { width: 1000, height: 700 } },
  ]) {
    const page = await open(serverUrl, view);
    await showTab(page, "Scenario");
    const text = await editor(page).inputValue();
    await editor(page).fill(text.replace('min.insync.replicas" =', 'min.insinc.replicas" ='));
    await button(page, "Run this text").click();
    const problem = page.getByRole("alert");
    await expect(problem).toContainText("min.insinc.replicas");
    await expect(problem).toBeInViewport();
    await expect(editor(page)).toBeInViewport({ ratio: 0.5 });
    const [above, below] = [await problem.boundingBox(), await editor(page).boundingBox()];
    expect(above.y + above.height).toBeLessThan(below.y);
    await expectNoHorizontalScroll(page, view);
    await saveScreenshot(page, `problem ${view.name}`);
    await page.getByLabel("Close the message").click();
    await expect(problem).toBeHidden();
  }
});

testBothBackends("the form of a fault recovers from a wrong time", async (open) => {
  const page = await open(PHONE);
  for (const id of [1, 2, 3]) await addFault(page, 30 * id - 20, id, "Pause");
  const enterStart = async (time) => {
    await startOfFault(page).selectText();
    await startOfFault(page).pressSequentially(time);
    await startOfFault(page).press("Enter");
  };
  const select = async (name) => {
    await button(page, name).click();
    await expect(page.locator("#fault b")).toHaveText(name);
  };

  // The first time is refused. The second reaches the text, which then does not run.
  for (const [time, problem, other] of [
    ["abc", "is not a time", "pause-broker-1"],
    ["500", "fault.pause-broker-3.at", "pause-broker-2"],
  ]) {
    await enterStart(time);
    await expect(page.getByRole("alert")).toContainText(problem);
    await select(other);
    await button(page, "Delete").click();
    await expect(button(page, other)).toHaveCount(0);
    await button(page, "pause-broker-3").press("Enter");
    await enterStart("70");
    await expect(page.getByRole("alert")).toBeHidden();
    await expectEvent(page, "70.000 s Broker 3 is paused");
  }
  await button(page, "Delete").click();
  await expect(bars(page)).toHaveCount(0);
});

testBothBackends("the first version's link opens, and its fault can be deleted", async (open) => {
  const page = await open();
  await page.goto(page.url().split("#")[0] + FIRST_LINK);
  await expect(profiles(page)).toHaveText(["kafka-3.9", "kafka-4.4"]);
  await reload(page);
  await expect(page.locator("#now")).toHaveText("12.000 s");
  await button(page, "crash").press("Delete");
  await expectEvent(page, "Nothing: every replica");
  await expect(page.locator("#notice")).toContainText("no outage lasts longer than 15 s");
  await expect(editor(page)).toHaveValue(/no acknowledged record is lost/);
  await saveScreenshot(page, "notice");
  await button(page, "Undo").click();
  await expect(editor(page)).toHaveValue(/no outage lasts longer/);
});

test("an outage has its spans as causes", async ({ serverUrl, open }) => {
  const page = await open(serverUrl);
  await openScenario(page, "new-disk-clears-elr");
  const outage = page.locator("#events ol > li", { hasText: "Writes wait" }).first();
  await expect(outage).toContainText('broker 2 was not running (fault "stop-2")');
  await expect(outage).toContainText("no replica could become the leader");
});

testBothBackends(
  "a fault after the end of the load starts at the time that is shown",
  async (open) => {
    const page = await open();
    await openScenario(page, "new-disk-not-elected");
    await page.locator("#events .jump").last().click();
    await reload(page);
    await page.getByRole("button", { name: "Break broker 1" }).last().click();
    await expect(page.locator("#menu-title")).toHaveText("At 154.700 s: broker 1");
    await button(page.getByRole("dialog"), "Kill").click();
    await expectEvent(page, "154.700 s Broker 1 stops");
    await expect(page.locator("#notice")).toContainText("duration is now 215s");
  },
);

test("a file can be opened again, and gives the command its name", async ({ serverUrl, open }) => {
  const page = await open(serverUrl);
  const text = await editor(page).inputValue();
  await openFile(page, "my orders.toml", text.replaceAll("\n", "\r\n"));
  await expect(page.locator("#command")).toContainText('replay "my orders.toml"');
  // The browser reports no change if the field still has the file.
  await expect(page.locator("#open")).toHaveValue("");
  await addFault(page, 30, 1);
  await openFile(page, "my orders.toml", text);
  await expect(bars(page)).toHaveCount(0);
  expect(await save(page)).toEqual(["my orders.toml", text]);
});

test("a run in a second tab does not stop the first", async ({ serverUrl, open }) => {
  const page = await open(serverUrl);
  await editScenario(page, { '"120s"': '"20h"', "5/s": "300/s" });
  await expect(page.getByRole("progressbar")).toBeVisible();
  const second = await page.context().newPage();
  await second.goto(serverUrl);
  await addFault(second, 30, 1);
  await second.close();
  await expect(page.getByRole("alert")).toBeHidden();
  await button(page, "Stop").click();
  await expect(page.getByRole("alert")).toContainText("The run was stopped");
});

testBothBackends("keys act on what has the focus, and none is lost", async (open) => {
  const page = await open();
  await addFault(page, 30, 1);
  await bars(page).evaluate((bar) => {
    for (let press = 0; press < 5; press++)
      bar.dispatchEvent(new KeyboardEvent("keydown", { key: "ArrowRight" }));
  });
  await expectEvent(page, "35.000 s Broker 1 stops");

  await showTab(page, "Scenario");
  const field = page.getByLabel("Value of the setting");
  await field.pressSequentially("7");
  await field.press("ControlOrMeta+z");
  await expect(field).not.toHaveValue(/7/);
  await expect(editor(page)).toHaveValue(/at = "35s"/);
});

test("the verdict gives its reason, and Why? opens in view", async ({ serverUrl, open }) => {
  for (const view of [DESKTOP, PHONE_DARK]) {
    const page = await open(serverUrl, view);
    await editScenario(page, {
      "[[topic]]":
        "[[expect]]\nthat = 'x'\nunder = 'kafka-4.4'\nholds = 'records_lost == 0'\n[[topic]]",
    });
    await addFault(page, 30, 1);
    await page.getByLabel("compare with").selectOption("kafka-3.9-zk");
    const reason = page.locator("#verdict").getByText("none of the scenario's expectations");
    await reason.scrollIntoViewIfNeeded();
    await expect(reason).toBeInViewport({ ratio: 0.9 });
    await idle(page);
    await saveScreenshot(page, `verdict ${view.name}`);

    const why = page.locator("#events details").nth(4);
    await why.evaluate((details) => details.parentNode.scrollIntoView({ block: "end" }));
    await why.getByText("Why?").click();
    // The spans of a wait can be taller than the list, which then shows their start.
    await expect(why.locator("li").first()).toBeInViewport({ ratio: 0.9 });
  }
});

test("the whole legend is visible", async ({ serverUrl, open }) => {
  for (const view of [DESKTOP, DESKTOP_DARK, PHONE]) {
    const page = await open(serverUrl, { ...view, reducedMotion: "no-preference" });
    const legend = page.locator("#key-to-drawing");
    await expect(legend.getByText("other")).toBeVisible();
    expect(await legend.evaluate((it) => it.scrollWidth - it.clientWidth)).toBe(0);
  }
});

const TWO_TOPICS = `title = "Two topics"
duration = "60s"
brokers = 3
settings = { min.insync.replicas = 3 }
topic = [
  { name = "orders", partitions = 2, replication.factor = 3 },
  { name = "clicks", partitions = 4, replication.factor = 3, min.insync.replicas = 1 },
]
producer = [{ name = "app", topic = "orders", rate = "20/s", partition = "round-robin" }]
`;

test("the form shows and changes only one table", async ({ serverUrl, open }) => {
  const page = await open(serverUrl);
  await openFile(page, "two.toml", TWO_TOPICS);
  await expect(page.locator("#title")).toHaveText("Two topics");
  await showTab(page, "Scenario");
  const value = page.getByLabel("Value of the setting");
  const set = async (old, text) => {
    await idle(page);
    await expect(value).toHaveValue(old);
    await value.fill(text);
    await button(page, "Set").click();
  };

  await page.locator("#key").selectOption("[settings] min.insync.replicas");
  await set("3", "2");
  const changed = TWO_TOPICS.replace("replicas = 3", "replicas = 2");
  await expect(editor(page)).toHaveValue(changed);

  await page.locator("#key").selectOption("[[topic]] partitions");
  await page.getByLabel("Table of the setting").selectOption("[[topic]] clicks");
  await set("4", "5");
  await expect(editor(page)).toHaveValue(changed.replace("partitions = 4", "partitions = 5"));

  // The draft has not run, so the form does not know its new topic.
  await idle(page);
  const draft = changed.replace("topic = [\n", 'topic = [\n  { name = "new", partitions = 1 },\n');
  await editor(page).fill(draft);
  await set("5", "6");
  await expect(editor(page)).toHaveValue(draft.replace("partitions = 4", "partitions = 6"));
});

test("the wait of a new record rises with its fault", async ({ serverUrl, open }) => {
  const page = await open(serverUrl);
  await addFault(page, 30, 1);
  await showTab(page, "Tables");
  const wait = page.getByText("longest wait of a record sent now").locator("+ *");
  await seek(page, 30);
  await expect(wait).toHaveText(/^\d+\.\d+ s$/);
  await seek(page, 28);
  await expect(wait).toHaveText(/ ms$/);
});

const SLOW_PRODUCER = `title = "A slow producer"
duration = "60s"
brokers = 3
topic = [{ name = "orders", partitions = 1, replication.factor = 3 }]
producer = [{ name = "app", topic = "orders", rate = "1/s" }]
fault = [
  { name = "first", kind = "crash", broker = 1, at = "30s", restart.after = "20s" },
  { name = "second", kind = "pause", broker = 3, at = "30200ms", for = "1s" },
]
`;

test("no wait is short in an outage, with few records or before a second fault", async ({
  serverUrl,
  open,
}) => {
  const page = await open(serverUrl);
  const wait = page.getByText("longest wait of a record sent now").locator("+ *");
  for (const [rate, seconds] of [
    ["1/s", [31.1, 31.3, 31.5, 31.7, 31.9]],
    ["100/s", [30.1]],
  ]) {
    await openFile(page, "slow.toml", SLOW_PRODUCER.replace("1/s", rate).replace("slow", rate));
    await expect(page.locator("#title")).toHaveText(`A ${rate} producer`);
    await idle(page);
    await showTab(page, "Tables");
    const texts = [];
    for (const second of seconds) {
      await seek(page, second);
      texts.push(await wait.textContent());
    }
    expect(texts.filter((text) => text !== "–")).toEqual([expect.stringMatching(/^[\d.]+ s$/)]);
  }
});

test("a broken draft loses neither the text that ran, nor keeps its error", async ({
  serverUrl,
  open,
}) => {
  const page = await open(serverUrl);
  await addFault(page, 30, 1);
  await showTab(page, "Scenario");
  await editor(page).fill("x");
  await breakBroker(page, 2, "Kill");
  await expect(page.getByRole("alert")).toBeVisible();
  await button(page, "Discard it").click();
  await expect(page.getByRole("alert")).toBeHidden();

  await editor(page).fill("x");
  await page.reload();
  const earlier = page.locator('#scenario [label="Your earlier edits"] option');
  await page.locator("#scenario").selectOption(await earlier.first().getAttribute("value"));
  await expect(bars(page)).toHaveText(["kill-broker-1"]);
});

const ZONES = `title = "A zone is lost"
duration = "40s"
seed = 7
brokers = 3
racks = ["a", "b", "c"]
controller.voters = ["rack a", "rack b", "rack c"]
controller.active = "rack a"
topic = [{ name = "orders", replication.factor = 3 }]
producer = [{ name = "app", rate = "5/s", client.rack = "b" }]
fault = [{ name = "zone", kind = "partition", from = "rack a", at = "10s", for = "25s" }]
`;

test.describe(() => {
  test.use({ files: { "zones.toml": ZONES }, playOptions: "zones.toml" });

  test("the drawing has the voters, the clients' racks and the seed", async ({
    serverUrl,
    open,
  }) => {
    const page = await open(serverUrl);
    await expect(page.locator("#verdict .headline")).toContainText("Seed 7: ");
    await expect(page.locator(".rack header")).toHaveText([/a$/, /bclient app$/, /c$/]);

    const voters = page.locator(".voters");
    await seek(page, 5);
    await expect(voters).toHaveText("voters ★a b c");
    await seek(page, 10.5);
    await expect(voters).toHaveText("voters a b c");
    await seek(page, 30);
    const election = page.locator("#events li", { hasText: /rack [bc].* active controller/ });
    const [, rack] = (await election.first().textContent()).match(/rack (.)/);
    await expect(voters.locator("b")).toHaveText(` ★${rack}`);
  });

  test("legends and reasons can be read on a dark phone", async ({ serverUrl, open }) => {
    const page = await open(serverUrl, PHONE_DARK);
    await showTab(page, "Tables");
    const reason = page.locator("#results td", { hasText: "fault zone" }).first();
    expect((await reason.boundingBox()).width).toBeGreaterThan(200);

    for (const image of [page.locator("#slider img"), page.locator("#overview img")]) {
      const svg = decodeURIComponent((await image.getAttribute("src")).replace(/^.*?,/, ""));
      const cutOff = await page.evaluate((markup) => {
        const box = document.body.appendChild(document.createElement("div"));
        box.innerHTML = markup;
        const { right } = box.querySelector("svg").getBoundingClientRect();
        const texts = [...box.querySelectorAll("text")];
        const outside = texts.filter((text) => text.getBoundingClientRect().right > right + 1);
        box.remove();
        return outside.map((text) => text.textContent);
      }, svg);
      expect(cutOff).toEqual([]);
    }

    // The page inverts the figure, so a pale line would become almost black.
    const lightness = await page.locator("#overview img").evaluate((image) => {
      const svg = decodeURIComponent(image.src);
      const [, colour] = svg.match(/stroke="(#\w+)"[^<]*<text[^>]*>maximum wait/);
      const canvas = document.createElement("canvas").getContext("2d");
      Object.assign(canvas, { filter: getComputedStyle(image).filter, fillStyle: colour });
      canvas.fillRect(0, 0, 1, 1);
      const [red, green, blue] = canvas.getImageData(0, 0, 1, 1).data;
      return 0.3 * red + 0.59 * green + 0.11 * blue;
    });
    expect(lightness).toBeGreaterThan(80);
  });
});
