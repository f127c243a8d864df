// The HTML report. The `open` fixture also fails each test whose page logs a message or uses the network.

import { writeFileSync } from "node:fs";
import { expect } from "@playwright/test";
import {
  DESKTOP,
  DESKTOP_DARK,
  PHONE,
  PHONE_DARK,
  SCENARIO,
  VIEWS,
  drag,
  expectNoHorizontalScroll,
  nextPaint,
  test,
} from "./fixtures.js";

const BACKGROUND = { light: "rgb(255, 255, 255)", dark: "rgb(20, 23, 26)" };

/** Checks the width and the theme, that the verdict is on the first screen, and that buttons have labels. */
async function expectLayout(page, view) {
  await expectNoHorizontalScroll(page, view);
  await expect(page.locator("body")).toHaveCSS("background-color", BACKGROUND[view.colorScheme]);
  const { y, height } = await page.locator(".verdict .headline").first().boundingBox();
  expect(y + height, `bottom of the verdict in ${view.name}`).toBeLessThan(view.viewport.height);
  const unlabeled = await page
    .locator("button")
    .evaluateAll((buttons) =>
      buttons
        .filter((button) => button.offsetParent && !button.textContent.trim())
        .map((button) => button.outerHTML),
    );
  expect(unlabeled, `buttons without text in ${view.name}`).toEqual([]);
}

/** Checks that there are at least `countMin` canvases and that none is blank. */
async function expectCharts(page, countMin) {
  await nextPaint(page);
  const isDrawn = await page.locator("canvas").evaluateAll((canvases) =>
    canvases.map((canvas) => {
      const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
      const pixels = new Uint32Array(data.buffer);
      return pixels.some((pixel) => pixel !== pixels[0]);
    }),
  );
  expect(isDrawn.length, "number of canvases").toBeGreaterThanOrEqual(countMin);
  expect(isDrawn, "every canvas is drawn").not.toContain(false);
}

test("a replay is drawn in all views", { tag: "@smoke" }, async ({ report, open }) => {
  const url = report(["replay", SCENARIO]);
  for (const view of VIEWS) {
    const page = await open(url, view);
    await expectLayout(page, view);
    // Identical runs share a panel, which leaves three.
    await expectCharts(page, 3);
    await expect(page.locator("[data-figure=timeline] .panel")).toHaveCount(3);
    const title = page.locator("[data-figure=timeline] .panel h3").first();
    expect(await title.evaluate((heading) => heading.firstChild.textContent)).toBe(
      "pre-4485, kafka-0.10.1",
    );
    await expect(page.locator(".headline").first()).toContainText(
      /[Rr]eplicas left the ISR and came back/,
    );
  }
});

test("the timeline zooms from the whole run to a single fetch", async ({ report, open }) => {
  const page = await open(report(["replay", SCENARIO]));
  const timeline = page.locator("[data-figure=timeline]");
  const chart = timeline.locator(".plot canvas").first();
  const tooltip = timeline.locator(".tip").first();
  const secondsShown = () => timeline.evaluate(({ dataset }) => dataset.to - dataset.from);
  await expect.poll(secondsShown).toBe(70);

  await test.step("dragging zooms in", async () => {
    await chart.evaluate((canvas) => canvas.scrollIntoView({ block: "center" }));
    const { x, y, width, height } = await chart.boundingBox();
    await drag(page, x + width / 4, y + height / 2, width / 4);
    await expect.poll(secondsShown).toBeLessThan(22);
    expect(await secondsShown()).toBeGreaterThanOrEqual(15);
  });

  await test.step("+ zooms in and Home shows the whole run", async () => {
    const before = await secondsShown();
    await timeline.press("+");
    await expect.poll(secondsShown).toBeCloseTo(before / 2, 2);
    await timeline.press("Home");
    await expect.poll(secondsShown).toBe(70);
  });

  await test.step("n shows the next ISR change step by step", async () => {
    await timeline.press("n");
    await expect(timeline).toHaveAttribute("data-exact", "true");
    await expect.poll(secondsShown).toBeLessThan(1);
    await expect(tooltip).toHaveText(/^20\.000000 sISR check/);
    await expect(tooltip).toContainText("in the ISR: broker 1, broker 3");
    const steps = timeline.locator(".panel details").first();
    await steps.locator("summary").click();
    await expect(steps).toContainText("fetch of broker 2");
    await expect(steps).toContainText("1,998");
  });

  await test.step("the right arrow goes to the next step", async () => {
    await timeline.press("ArrowRight");
    await expect(tooltip).toHaveText(/^20\.00(?!0000)/);
  });

  await test.step("hovering shows values", async () => {
    await timeline.press("Home");
    await chart.hover();
    await expect(tooltip).toContainText("time since caught up");
    await expect(tooltip).toContainText("broker 2:");
  });
});

test("tables sort, and the theme changes", async ({ report, open }) => {
  const page = await open(report(["replay", SCENARIO]));
  const firstCell = page.locator("#results tbody tr > *").first();
  const sortButtons = page.locator("#results th button");
  await expect(firstCell).toHaveText("pre-4485");
  await sortButtons.first().click();
  await expect(firstCell).toHaveText("equal-leo");
  await expect(page.locator("#results th").first()).toHaveAttribute("aria-sort", "ascending");
  await sortButtons.first().click();
  await expect(firstCell).toHaveText("proposed-4485");
  // Numbers sort in descending order first.
  await sortButtons.nth(1).click();
  await expect(firstCell).toHaveText("pre-4485");

  await expect(page.locator("body")).toHaveCSS("background-color", BACKGROUND.light);
  await page.getByRole("button", { name: "Light or dark" }).click();
  await expect(page.locator("body")).toHaveCSS("background-color", BACKGROUND.dark);
  await expectCharts(page, 3);
});

test("a list selects the partition of the timeline", async ({ report, open }) => {
  const page = await open(report(["replay", "broker-killed", "--profile", "kafka-4.4"]));
  const timeline = page.locator("[data-figure=timeline]");
  await timeline.locator("select").selectOption("orders-3");
  await expect(timeline.locator(".panel h3")).toHaveText([/orders-3/]);
});

test("two fingers zoom the timeline", async ({ report, open }) => {
  const page = await open(report(["replay", SCENARIO]), { ...PHONE, hasTouch: true });
  const timeline = page.locator("[data-figure=timeline]");
  const chart = timeline.locator("canvas").first();
  await chart.scrollIntoViewIfNeeded();
  const { y, height } = await chart.boundingBox();
  const session = await page.context().newCDPSession(page);
  const touch = (type, ...xs) =>
    session.send("Input.dispatchTouchEvent", {
      type,
      touchPoints: xs.map((x, id) => ({ id, x, y: y + height / 2 })),
    });
  await touch("touchStart", 180, 240);
  await touch("touchMove", 150, 270);
  await touch("touchEnd");
  await expect
    .poll(() => timeline.evaluate(({ dataset }) => dataset.to - dataset.from))
    .toBeCloseTo(35);
});

test("a compact figure fills the height of its container", async ({ report, open }) => {
  const page = await open(report(["replay", SCENARIO]));
  await page.addStyleTag({ content: "#compact .plot { height: 260px }" });
  await page.locator("[data-figure=timeline]").evaluate((timeline) => {
    const host = Object.assign(document.createElement("div"), { id: "compact" });
    timeline.before(host);
    const json = JSON.parse(timeline.nextElementSibling.textContent);
    // eslint-disable-next-line no-undef -- The page declares it.
    isrlab.figure.show(host, json, { isCompact: true }).pinCursor(20_000);
  });
  const host = page.locator("#compact");
  await expect(host.locator("canvas").first()).toHaveCSS("height", "260px");
  await expect(host).toHaveCSS("--plot-left", "84px");
  await expect(host.locator(".legend")).toContainText("in the ISR");
  await expect(host.locator(".cursor")).toHaveCount(3);
  await expect(host.locator(".tools, h3, .tip")).toHaveCount(0);
  await expect(host).not.toHaveAttribute("tabindex");
  await expectCharts(page, 6);
});

test("the results table fits a phone", async ({ report, open }) => {
  const page = await open(report(["replay", SCENARIO]), PHONE);
  const table = page.locator("#results .scroll").first();
  expect(await table.evaluate((box) => box.scrollWidth - box.clientWidth)).toBe(0);
});

for (const [subject, args, selector] of [
  ["mirror lag", ["mirror-lag"], "[data-figure=lag] .panel"],
  ["share group lag", ["share-lag"], "[data-figure=lag] .panel"],
  ["timestamps", ["timestamps"], "[data-figure=timestamps] .panel"],
  ["the worst of several seeds", [SCENARIO, "--seeds", "3"], "text=/worst (seed|of 3)/"],
  [
    "a failed expectation",
    [SCENARIO, "--set", "replica.lag.time.max.ms=30s", "--set", "expectations.scope=every-run"],
    ".verdict.bad",
  ],
]) {
  test(`the report shows ${subject}`, async ({ report, open }) => {
    const url = report(["replay", ...args]);
    for (const view of [DESKTOP, PHONE_DARK]) {
      const page = await open(url, view);
      await expectLayout(page, view);
      await expectCharts(page, 1);
      await expect(page.locator(selector)).not.toHaveCount(0);
    }
  });
}

test("a check links from its table to the counterexample", async ({ report, open }) => {
  const url = report(["check", "replication", "--replicas", "2", "--rule", "kip-101"]);
  let page;
  for (const view of VIEWS) {
    page = await open(url, view);
    await expectLayout(page, view);
  }
  const link = page.locator("#properties a").first();
  const trace = page.locator("details.trace[open]");
  await link.click();
  await expect(trace.first()).toContainText("the initial state");
  await expect(trace.first()).toContainText("Violated");

  await trace.locator(".scroll").first().press("ArrowDown");
  await page.keyboard.press("ArrowDown");
  await expect(page.locator(".sequence tr.now td").first()).toHaveText("1");
});

test("a check of the ISR model has each mark in the row of its property", async ({
  report,
  open,
}) => {
  const url = report(["check", "isr", "--rule", "post-4485", "--followers", "1"]);
  for (const view of [DESKTOP_DARK, PHONE]) {
    const page = await open(url, view);
    await expectLayout(page, view);
    const row = (name) => page.locator("#properties tr", { hasText: name });
    await expect(row("leaves-isr")).toContainText("✓ 15 s");
    await expect(row("g1-strict")).toContainText("✗ 15 s");
  }
});

test("a hostile scenario is shown as text", async ({ report, open, complaints }, testInfo) => {
  const image = "<img src=x onerror=globalThis.broken=1>";
  const scenario = `
    title = '</script>${image}'
    about = '''</script>${image}\n<!-- <script>'''
    duration = "3s"
    brokers = 2
    compare = ["post-4485"]

    [[topic]]
    name = "orders"
    replicas = [1, 2]

    [[producer]]
    name = "p"
    topic = "orders"
    arrivals = { kind = "poisson", mean = "10ms" }
  `;
  writeFileSync(testInfo.outputPath(`${image}.toml`), scenario);
  const page = await open(report(["replay", `./${image}.toml`], [0]));
  await expectCharts(page, 1);
  await expect(page.locator("img")).toHaveCount(0);
  await expect(page.locator("h1")).toContainText("<img src=x");
  await expect(page.locator(".subtitle").first()).toContainText("</script><img");
  expect(await page.evaluate(() => globalThis.broken)).toBeUndefined();
  expect(complaints).toEqual([]);

  await test.step("the content security policy blocks an injected script", async () => {
    await page.evaluate(() => {
      document.body.append(
        Object.assign(document.createElement("script"), { text: "globalThis.broken = 1" }),
      );
    });
    expect(await page.evaluate(() => globalThis.broken)).toBeUndefined();
    await expect
      .poll(() => complaints)
      .toEqual([expect.stringContaining("Content Security Policy")]);
    complaints.pop();
  });
});

test("a sweep shows its grids and figures", async ({ report, open }) => {
  const ranges = [
    "replica.lag.time.max.ms=5s,10s,30s",
    "link.follower.latency=1ms..50ms/4",
    "producer.p.record.bytes=100,200",
  ];
  const url = report(["sweep", SCENARIO, ...ranges.flatMap((range) => ["--vary", range])]);
  for (const view of VIEWS) {
    const page = await open(url, view);
    await expectLayout(page, view);
    await expect(page.locator("table").first()).toBeVisible();
    const widths = await page
      .locator("#figures img")
      .evaluateAll((images) => images.map((image) => image.naturalWidth));
    expect(widths.length).toBeGreaterThan(0);
    expect(widths).not.toContain(0);
  }
});
