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
  expectNoHorizontalScroll,
  test,
} from "./fixtures.js";

const TABLET = { ...DESKTOP, name: "tablet", viewport: { width: 800, height: 1100 } };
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

/** Checks that there are at least `countMin` figures, and that each is a valid image with no text beyond its edges. */
async function expectCharts(page, countMin) {
  const clipped = await page.locator("figure img").evaluateAll((images) =>
    images.map((image) => {
      if (!image.naturalWidth) return [image.alt];
      const bytes = Uint8Array.from(atob(image.currentSrc.split(",")[1]), (it) => it.charCodeAt(0));
      const file = new DOMParser().parseFromString(
        new TextDecoder().decode(bytes),
        "image/svg+xml",
      );
      const svg = document.body.appendChild(file.documentElement);
      const texts = [...svg.querySelectorAll("text")].filter((text) => {
        const { x, y, width, height } = text.getBBox();
        return x < 0 || x + width > image.naturalWidth || y + height > image.naturalHeight;
      });
      svg.remove();
      return texts.map((text) => text.textContent);
    }),
  );
  expect(clipped.length, "number of figures").toBeGreaterThanOrEqual(countMin);
  expect(clipped.flat()).toEqual([]);
}

test("a replay is drawn in all views", { tag: "@smoke" }, async ({ report, open }) => {
  const url = report(["replay", SCENARIO]);
  for (const view of VIEWS) {
    const page = await open(url, view);
    await expectLayout(page, view);
    await expectCharts(page, 2);
    await expect(page.locator(".verdict.good .headline")).toHaveText(
      "Passed: the scenario showed KAFKA-4485.",
    );
    await expect(page.locator(".checks li").first()).toContainText("(stays-in-isr)");
  }
});

for (const args of [
  ["replay", SCENARIO],
  ["check", "isr", "--profile", "pre-4485", "--followers", "1", "--property", "stays-in-isr"],
]) {
  test(`the figures and tables of a ${args[0]} fit a phone`, async ({ report, open }) => {
    const page = await open(report(args), PHONE);
    const boxes = page.locator("figure, .scroll");
    const hidden = await boxes.evaluateAll((all) =>
      all.map((it) => it.scrollWidth - it.clientWidth),
    );
    expect(Math.max(...hidden)).toBe(0);
  });
}

test("the first figure fills the width of the first screen", async ({ report, open }) => {
  const view = { ...DESKTOP, viewport: { width: 1280, height: 900 } };
  const page = await open(report(["replay", "removed-replica-elected"]), view);
  const image = await page.locator("figure img").first().boundingBox();
  const heading = await page.locator("h1").boundingBox();
  expect(image.width).toBe(heading.width);
  expect(image.y + image.height).toBeLessThan(view.viewport.height);
});

test("a figure shows the values under the pointer, and has a link", async ({ report, open }) => {
  const url = report(["replay", SCENARIO]);
  for (const view of [DESKTOP, TABLET, PHONE]) {
    const page = await open(url, view);
    const image = page.locator("[data-figure=timeline] img");
    // The labels of the drawing itself give the position of the lane.
    const position = await image.evaluate((it) => {
      const [, y] = /<text [^>]*\by="([\d.]+)"[^>]*>broker 1</.exec(
        atob(it.currentSrc.split(",")[1]),
      );
      return { x: it.width / 4, y: ((y - 3) * it.width) / it.naturalWidth };
    });
    await image.hover({ position });
    await expect(page.getByRole("tooltip")).toContainText("broker 1, leader: 0 to");
    // The event of an earlier scroll can arrive late.
    await page.evaluate(() => dispatchEvent(new Event("scroll")));
    await expect(page.getByRole("tooltip")).toBeVisible();
    await page.locator("h1").hover();
    await expect(page.getByRole("tooltip")).toBeHidden();
    await expect(page.getByRole("link", { name: "timeline.svg" })).toBeVisible();
  }
});

for (const [subject, args, selector] of [
  ["mirror lag", ["kafka-14112"], "[data-figure=lag] img"],
  ["share group lag", ["kip-1226"], "[data-figure=lag] img"],
  ["timestamps", ["kafka-3026"], "[data-figure=timestamps] img"],
  ["the worst of several seeds", [SCENARIO, "--seeds", "3"], "img[alt*='of 3 seeds']"],
  ["a failed check", ["kafka-1211", "--require", "committed-is-kept"], ".verdict.bad"],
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

test("the report of worst hides no part of its table or its verdict", async ({ report, open }) => {
  const pairs = ["--faults", "2", "--set", "fuzz.kinds=crash,disk-loss", "--seeds", "1"];
  const url = report(["worst", "broker-killed", ...pairs]);
  await expectLayout(await open(url, PHONE_DARK), PHONE_DARK);
  const page = await open(url, DESKTOP);
  await expect(page.locator("#ranking tbody tr")).not.toHaveCount(0);
  for (const box of await page.locator(".scroll, .checks").all()) {
    const hidden = await box.evaluate((own) => [
      own.scrollWidth - own.clientWidth,
      own.scrollHeight - own.clientHeight,
    ]);
    expect(hidden).toEqual([0, 0]);
  }
});

test("a check links from its table to the counterexample", async ({ report, open }) => {
  const url = report(["check", "replication", "--replicas", "2", "--profile", "truncate-to-hw"]);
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
});

test("a check of the ISR model has each mark in the row of its property", async ({
  report,
  open,
}) => {
  const url = report(["check", "isr", "--profile", "post-4485", "--followers", "1"]);
  for (const view of [DESKTOP_DARK, PHONE]) {
    const page = await open(url, view);
    await expectLayout(page, view);
    const row = (name) => page.locator("#properties tr", { hasText: name });
    await expect(row("leaves-isr")).toContainText("✓ 15 s");
    await expect(row("g1-strict")).toContainText("✗ no limit");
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
  await expect(page.locator("img:not(figure img)")).toHaveCount(0);
  await expect(page.locator("h1")).toContainText("</script><img");
  await expect(page.locator(".subtitle").first()).toContainText("<img src=x");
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
    await expectCharts(page, 1);
  }
});

test("a figure has the theme of the page, except in print", async ({ report, open }) => {
  const url = report(["replay", SCENARIO]);
  // Returns the lightness of the figure's margin as it appears on the screen, from 0 to 255.
  const lightness = async (page) => {
    const png = await page.locator("figure img").first().screenshot();
    return page.evaluate(
      async (bytes) => {
        const canvas = new OffscreenCanvas(8, 8).getContext("2d");
        canvas.drawImage(await createImageBitmap(new Blob([Uint8Array.from(bytes)])), 0, 0);
        return canvas.getImageData(2, 2, 1, 1).data[1];
      },
      [...png],
    );
  };

  expect(await lightness(await open(url, DESKTOP))).toBe(255);
  const page = await open(url, DESKTOP_DARK);
  expect(await lightness(page)).toBeLessThan(40);
  await page.emulateMedia({ media: "print" });
  expect(await lightness(page)).toBe(255);
});

test("an invalid command leaves no report that passes", async ({ report, open }) => {
  report(["replay", SCENARIO]);
  const url = report(["replay", SCENARIO, "--seeds", "many"], [2]);
  const page = await open(url);
  await expect(page.locator(".headline")).toContainText("Incomplete");

  const link = await page.getByRole("link", { name: "earlier-report.html" }).getAttribute("href");
  const earlier = await open(new URL(link, url).href);
  await expect(earlier.locator(".headline")).toContainText("Passed");
});

test("a replay of one fix does not speak of both", async ({ report, open }) => {
  const options = ["--profile", "post-4485", "--seed", "1"];
  const page = await open(report(["replay", "kafka-4485", ...options]));
  await expect(page.locator(".checks")).toContainText("the fix keeps the followers in the ISR");
  await expect(page.locator(".checks")).not.toContainText("both");
});
