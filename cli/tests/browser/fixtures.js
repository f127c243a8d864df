import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import path from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath, pathToFileURL } from "node:url";
import { test as base, expect } from "@playwright/test";

/** The library scenario that most tests use. */
export const SCENARIO = "kafka-4485-stall";

const desktop = { viewport: { width: 1280, height: 900 } };
const phone = { viewport: { width: 390, height: 844 }, isMobile: true };
export const DESKTOP = { name: "desktop-light", ...desktop, colorScheme: "light" };
export const DESKTOP_DARK = { name: "desktop-dark", ...desktop, colorScheme: "dark" };
export const PHONE = { name: "phone-light", ...phone, colorScheme: "light" };
export const PHONE_DARK = { name: "phone-dark", ...phone, colorScheme: "dark" };
export const LAPTOP = { ...DESKTOP, name: "laptop", viewport: { width: 1440, height: 900 } };
export const VIEWS = [DESKTOP, DESKTOP_DARK, PHONE, PHONE_DARK];

/** Reads a path from the environment. A relative path starts where the user ran npm. */
export const envPath = (name) =>
  process.env[name] && path.resolve(process.env.INIT_CWD ?? "", process.env[name]);

export const PROGRAM =
  envPath("ISRLAB") || fileURLToPath(new URL("../../../target/debug/isrlab", import.meta.url));

const words = (text) => text.split(" ").filter(Boolean);

const CONTENT_TYPES = {
  ".css": "text/css",
  ".html": "text/html",
  ".js": "text/javascript",
  ".svg": "image/svg+xml",
  ".wasm": "application/wasm",
};

/** Serves a folder while `use(url)` runs. As on GitHub Pages, it is not at the server's root. */
export async function serveFolder(folder, use) {
  const root = "/isrlab/";
  const server = createServer(({ url }, response) => {
    const file = path.join(folder, url.slice(root.length), url.endsWith("/") ? "index.html" : "");
    if (!url.startsWith(root) || !existsSync(file)) return response.writeHead(404).end();
    const type = CONTENT_TYPES[path.extname(file)] ?? "application/octet-stream";
    response.writeHead(200, { "Content-Type": type }).end(readFileSync(file));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  await use(`http://127.0.0.1:${server.address().port}${root}`);
  server.close().closeAllConnections();
}

export const test = base.extend({
  /** Runs isrlab in the test's own directory, checks the exit code and returns stdout. */
  isrlab: async ({}, use, testInfo) => {
    await use((args, exitCodes = [0]) => {
      const options = { cwd: testInfo.outputPath(), encoding: "utf8", timeout: testInfo.timeout };
      const { error, status, stdout, stderr } = spawnSync(PROGRAM, args, options);
      if (error) throw error;
      expect(stderr).not.toContain("panicked");
      expect(exitCodes, `exit code of isrlab ${args.join(" ")}\n${stderr}`).toContain(status);
      return stdout;
    });
  },

  /** Runs a command and returns the URL of its report. */
  report: async ({ isrlab }, use, testInfo) => {
    await use((args, exitCodes = [0, 1]) => {
      isrlab([...args, "--out", "out", "--quiet"], exitCodes);
      return pathToFileURL(testInfo.outputPath("out", "report.html")).href;
    });
  },

  /** More options of `isrlab play`, separated by spaces. */
  playOptions: "",

  /** Starts `isrlab play` with these arguments, and returns its URL and a function that ends it. */
  play: async ({}, use, testInfo) => {
    const servers = [];
    await use(async (args, port = 0) => {
      const server = spawn(PROGRAM, ["play", "--port", port, ...args], {
        cwd: testInfo.outputPath(),
        stdio: ["ignore", "pipe", "ignore"],
      });
      servers.push(server);
      await once(server, "spawn");
      const { value: line } = await createInterface(server.stdout)[Symbol.asyncIterator]().next();
      expect(line, "the first line of isrlab play").toContain("http://");
      const stop = () => server.kill("SIGKILL") && once(server, "exit");
      return { url: line.trim().split(" ").at(-1), stop };
    });
    for (const server of servers) server.kill("SIGKILL");
  },

  /** Files in the test's directory, as texts by name. `playOptions` can name them. */
  files: {},

  /** The words of `playOptions`, once the files exist. */
  playArguments: async ({ files, playOptions }, use, testInfo) => {
    for (const [name, text] of Object.entries(files))
      writeFileSync(testInfo.outputPath(name), text);
    await use(words(playOptions));
  },

  /** The URL of a running `isrlab play`. */
  serverUrl: async ({ play, playArguments }, use) => use((await play(playArguments)).url),

  /** The URL of an exported playground on a static web server. */
  moduleUrl: async ({ isrlab, playArguments }, use, testInfo) => {
    const module = envPath("ISRLAB_PLAY_MODULE");
    if (!module) throw new Error("ISRLAB_PLAY_MODULE is not set; run .ci/full wasm");
    isrlab(["play", "--export", "site", "--module", module, ...playArguments]);
    await serveFolder(testInfo.outputPath("site"), use);
  },

  /** Exceptions, console messages, log entries and foreign requests. Any that remain fail the test. */
  complaints: async ({}, use) => {
    const complaints = [];
    await use(complaints);
    expect(complaints, "exceptions, console messages, log entries and foreign requests").toEqual(
      [],
    );
  },

  /** Opens a URL in a new window, closes the previous window and returns the drawn page. */
  open: async ({ browser, contextOptions, complaints }, use) => {
    let page;
    const close = async () => {
      if (!page) return;
      await nextPaint(page);
      await page.context().close();
    };
    await use(async (url, { name, ...view } = DESKTOP) => {
      await close();
      // Firefox cannot act as a phone.
      if (process.env.ISRLAB_FIREFOX) delete view.isMobile;
      page = await (await browser.newContext({ ...contextOptions, ...view })).newPage();
      // A report may load only itself. The playground may also load from its own site.
      const isReport = url.startsWith("file:");
      const isOwn = (target) =>
        isReport ? target === url : target.startsWith(new URL(".", url).href);
      page.on("pageerror", (error) => complaints.push(`exception: ${error.stack || error}`));
      // This event includes the browser's own log entries, such as policy violations and failed loads.
      page.on("console", (message) => complaints.push(`console: ${message.text()}`));
      page.on("request", (request) => {
        if (!isOwn(request.url())) complaints.push(`request: ${request.url()}`);
      });
      await page.goto(url);
      if (!isReport) await expect(page.locator("body")).toHaveAttribute("data-ready", "true");
      await nextPaint(page);
      await saveScreenshot(page, name);
      return page;
    });
    await close();
  },
});

/** Waits for two animation frames, so that pending changes are drawn. */
export const nextPaint = (page) =>
  page.evaluate(
    () => new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve))),
  );

/** Saves a screenshot named after the test, if ISRLAB_SCREENSHOTS is set. */
export async function saveScreenshot(page, suffix) {
  const directory = envPath("ISRLAB_SCREENSHOTS");
  const name = `${test.info().title} ${suffix}`.replace(/\W+/g, "-");
  if (directory) await page.screenshot({ path: path.join(directory, `${name}.png`) });
}

/** Drags horizontally by `distance` pixels. */
export async function drag(page, x, y, distance) {
  await page.mouse.move(x, y);
  await page.mouse.down();
  await page.mouse.move(x + distance, y, { steps: 4 });
  await page.mouse.up();
}

export async function expectNoHorizontalScroll(page, view) {
  const width = await page.evaluate(() => document.documentElement.scrollWidth);
  expect(width, `page width in ${view.name}`).toBeLessThanOrEqual(view.viewport.width);
}
