// The page of `isrlab explore`.

import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { expect } from "@playwright/test";
import { PROGRAM, saveScreenshot, test as base } from "./fixtures.js";

const test = base.extend({
  /** Starts `isrlab explore`, opens its page at `hash`, and shows the properties of the state. */
  explore: async ({ page }, use) => {
    let server;
    await use(async (options, hash = "") => {
      server = spawn(PROGRAM, ["explore", ...options.split(" "), "--port", "0"]);
      for await (const line of createInterface(server.stderr)) {
        const [url] = line.match(/http:\S+/) ?? [];
        if (!url) continue;
        await page.goto(url + hash);
        return page.getByLabel("Current state?").check();
      }
      throw new Error("isrlab explore has ended without an address");
    });
    server?.kill("SIGKILL");
  },
});

/** The line about a property in the selected state. */
const result = (page, property) =>
  page.locator("h3:text-is('Current state') + ul > li", { hasText: property });

test("a violation away from the counterexample is shown", async ({ page, explore }) => {
  await explore("isr", "#/steps/3/0/1/1/1/0/1/2/1/1/2/2");
  await expect(page.locator(".main-flex-right")).toContainText("stays-in-isr = violated");
  await expect(result(page, "stays-in-isr")).toContainText("Violated");
  await saveScreenshot(page, "violated");
});

for (const [options, property] of [
  ["replication --profile kip-101 --replicas 2 --log-size 2", "weak-isr"],
  ["cluster --search last-replica", "committed-is-kept"],
  ["share-lag --profile kip-1226 --condition deletion --records 1", "reaches-zero"],
  ["mirror-lag", "monotone"],
  ["timestamps --profile kafka-4.0 --records 2", "binary-search"],
]) {
  test(`each state of ${options} has its own result`, async ({ page, explore }) => {
    await explore(`${options} --property ${property}`);
    await expect(result(page, property)).toContainText("Violated");
    await saveScreenshot(page, "violated");

    // The counterexample is a shortest one, so the state before its end has no violation.
    await page.locator(".path-list a").nth(-2).click();
    await expect(result(page, property)).toContainText("Holds here");
  });
}
