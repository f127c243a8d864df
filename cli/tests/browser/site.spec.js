// The web site that .ci/site builds.

import { expect, test } from "@playwright/test";
import { envPath, serveFolder } from "./fixtures.js";

test("the book and the playground link to each other", { tag: "@wasm" }, async ({ page }) => {
  const site = envPath("ISRLAB_SITE");
  if (!site) throw new Error("ISRLAB_SITE is not set; run .ci/full wasm");
  await serveFolder(site, async (url) => {
    await page.goto(`${url}findings/isr.html`);
    await page.getByRole("link", { name: "Playground", exact: true }).click();
    await expect(page.locator("#events")).toContainText("Nothing: every replica");
    await page.getByRole("link", { name: "Docs" }).click();
    await expect(page.locator("main h1")).toHaveText("isrlab");

    // This page has the whole book. Its links and pictures must not need the repository.
    await page.goto(`${url}print.html`);
    const targets = await page
      .locator("main :is(a[href], img)")
      .evaluateAll((all) => all.map((it) => (it.href ?? it.src).split("#")[0]));
    const own = new Set(targets.filter((it) => it.startsWith(new URL(url).origin)));
    expect(own.size).toBeGreaterThan(1);
    for (const target of own) expect.soft((await fetch(target)).status, target).toBe(200);
  });
});
