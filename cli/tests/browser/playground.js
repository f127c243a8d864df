// Operates the playground's page in tests.

import { expect } from "@playwright/test";
import { test } from "./fixtures.js";

export const button = (parent, text) => parent.locator(`button:text-is("${text}")`);
export const node = (parent, name) => parent.getByRole("article", { name, exact: true });
export const broker = (parent, id) => node(parent, `Broker ${id}`).first();
export const status = (parent, id) => broker(parent, id).locator(".status");
export const producers = (parent) => node(parent, "Clients").first();
export const link = (parent, name) => parent.locator(`button[title^="Break the link ${name}"]`);
export const showTab = (page, name) => page.locator("#tabs").getByText(name).click();
export const seek = (page, seconds) =>
  page.getByLabel("Time in the run").fill(`${Math.round(seconds * 1000)}`);

/** Waits until the current run is drawn. */
export const idle = (page) => expect(page.locator("body")).toHaveAttribute("aria-busy", "false");

export async function expectEvent(page, text) {
  await expect(page.locator("#events")).toContainText(text);
  await idle(page);
}

export async function openScenario(page, name) {
  await idle(page);
  await page.locator("#scenario").selectOption(name);
  await expect(page.locator("#command")).toContainText(`replay ${name || "mine.toml"} `);
  await idle(page);
}

/** Clicks a part of the drawing, and then an action in its menu. */
export async function inject(target, action) {
  await target.click();
  await button(target.page().getByRole("dialog"), action).click();
}

export const breakBroker = (page, id, action) => inject(button(broker(page, id), "Break"), action);

/** Replaces parts of the scenario's text and runs it. */
export async function editScenario(page, replacements) {
  const editor = page.getByLabel("Scenario as TOML");
  await idle(page);
  await showTab(page, "Scenario");
  let text = await editor.inputValue();
  for (const [from, to] of Object.entries(replacements)) text = text.replace(from, to);
  await editor.fill(text);
  await button(page, "Run this text").click();
  await showTab(page, "Steps");
}

export async function changeSetting(page, key, value) {
  await showTab(page, "Scenario");
  await page.locator("#key").selectOption(key);
  await page.getByLabel("Value of the setting").fill(value);
  await button(page, "Set").click();
  await showTab(page, "Steps");
}

/**
 * Declares a test twice: with `isrlab play`, and with the WebAssembly module.
 * `open` comes last, so that the page closes before its server does.
 */
export function testBothBackends(title, body) {
  test(`${title} (server)`, ({ serverUrl, open }) => body((view) => open(serverUrl, view)));
  test(`${title} (module)`, { tag: "@wasm" }, ({ moduleUrl, open }) =>
    body((view) => open(moduleUrl, view)),
  );
}
