// Tests the dashboard with synthetic data: a large cluster, unusual names, a wrong clock, and a day of updates.

import assert from "node:assert/strict";
import type { Browser, Page } from "playwright-core";
import { until } from "../../cluster/nats-server/until.js";
import { chromiumPath, launchChromium, noChromium } from "../../tools/lab/live/chromium.js";
import { createCleanup } from "../../tools/lab/live/cleanup.js";
import { openScriptedDashboard, type ScriptedDashboard } from "../../tools/lab/live/scripted-dashboard.js";
import { publishAll, syntheticDay } from "../../tools/lab/live/synthetic-day.js";

const hostile = '<img src=x onerror="window.hacked=1">';
const nowMs = Date.UTC(2026, 4, 12, 15, 0);
const large = { nodes: 60, fragments: 1_000 } as const;
const fiveHoursMs = 5 * 3_600_000;

describe("the dashboard of a large cluster", function () {
  this.timeout(60_000);
  const cleanup = createCleanup();
  let browser: Browser | undefined;
  let told: ScriptedDashboard;
  let nodes = 0;

  before(async function () {
    const path = chromiumPath();
    if (path === undefined) {
      process.stderr.write(`    NOT TRIED: ${noChromium}\n`);
      this.skip();
    }
    told = await openScriptedDashboard(cleanup);
    const made = syntheticDay({ ...large, nowMs, tables: ["orders", hostile, "🦊\u202e", "x".repeat(1_024)] });
    assert.ok(made.room.nodes.length >= 50);
    nodes = made.room.nodes.length;
    publishAll(told, made);
    browser = await launchChromium(path);
  });
  after(async () => {
    await browser?.close();
    await cleanup.all();
  });

  const errors: string[] = [];
  async function opened(width: number, colorScheme: "light" | "dark", script = "", at = ""): Promise<Page> {
    assert.ok(browser !== undefined);
    const context = await browser.newContext({ viewport: { width, height: 800 }, colorScheme });
    const page = await context.newPage();
    if (script !== "") await page.addInitScript(script);
    page.on("pageerror", (error) => errors.push(String(error)));
    await page.goto(`${told.url}/${at}`);
    await page.locator("#day canvas").waitFor();
    await page.locator(".heat-label").first().waitFor();
    return page;
  }

  for (const [width, scheme] of [
    [1280, "light"],
    [390, "dark"],
  ] as const)
    it(`fits into ${width} px, ${scheme}, names the fullest nodes and sums up the others`, async () => {
      const page = await opened(width, scheme);
      assert.ok(Number(await page.evaluate("document.documentElement.scrollWidth")) <= width);
      assert.equal(await page.locator("#room .node").count(), 8);
      await page.getByText(/more nodes, none above/).click();
      assert.equal(await page.locator("#room .node").count(), nodes);
      await page.keyboard.press("/");
      await page.locator("#fragments tbody tr").nth(49).waitFor();
      assert.equal(await page.locator("#fragments tbody tr").count(), 50, "a page of them");
      const sorted = await page.locator('#fragments th[aria-sort="descending"]').boundingBox();
      assert.ok(sorted !== null && sorted.x + sorted.width <= width, "what it is sorted by is in sight");
      assert.equal(await page.evaluate("window.hacked"), undefined);
      await page.context().close();
    });

  it("opens the tab named in the URL, and escapes bidirectional control characters", async () => {
    const page = await opened(1280, "light", "", "#ring");
    await page.getByText("1000 fragments on").waitFor();
    assert.ok((await page.locator("#clients").innerText()).includes("🦊\\u202e"));
    assert.deepEqual(errors, []);
    await page.context().close();
  });

  it("uses the cluster's clock, and lets the keyboard navigate the chart", async () => {
    const wrong = `const real = Date.now.bind(Date); Date.now = () => real() - ${fiveHoursMs};`;
    const page = await opened(1280, "light", wrong);
    assert.match(await page.locator("#told").innerText(), /15:25, in 25 min/);
    await page.locator("#day").focus();
    await page.keyboard.press("ArrowRight");
    assert.match(await page.locator("#day-words").innerText(), /\d\d:\d\d: .*expected, likely/);
    await page.context().close();
  });

  it("draws the heat map into the future, and describes its cells and planned steps as text", async () => {
    const page = await opened(390, "light");
    const caption = page.locator("#heat-words");
    await caption.getByText(/^Hottest/).waitFor();
    assert.ok((await page.locator(".heat-label").count()) < 40);
    assert.ok((await page.locator(".heat-title").allInnerTexts()).includes(hostile));
    const row = await page.locator(".heat-label", { hasText: "fjord/" }).getAttribute("style");
    const canvas = page.locator("#heat canvas");
    const width = (await canvas.boundingBox())?.width ?? 0;
    /** The map shows an hour on each side of the present. */
    const at = (minute: number) => ({
      x: (width * (60 + minute)) / 120,
      y: Number(/top: (\d+)/.exec(row ?? "")?.[1]) + 4,
    });
    const opacity = ({ x, y }: ReturnType<typeof at>): Promise<number> =>
      page.evaluate(
        `255 - document.querySelector("#heat canvas").getContext("2d").getImageData(${x}, ${y}, 1, 1).data[0]`,
      );
    assert.ok((await opacity(at(38))) > (await opacity(at(55))) + 50, "the launch is darker than the time after it");
    await canvas.hover({ position: at(38) });
    assert.match(await caption.innerText(), /^orders, fjord\/ \(fragment 6 on n7\) .* 4 pieces/);
    await canvas.hover({ position: at(22.5) });
    assert.match(await caption.innerText(), /orders\/6 on n7 is split into 4 pieces/);
    await page.locator("#heat").focus();
    await page.keyboard.press("ArrowDown");
    assert.match(await caption.innerText(), /^orders, globex\/ \(busiest of \d+ fragments\)/);
    assert.equal(await page.locator("#heat-section img").count(), 0);
    assert.deepEqual(errors, []);
    await page.context().close();
  });

  it("is not healthy beside a node above its capacity", async () => {
    const { room } = syntheticDay({ ...large, nowMs, tables: ["orders"] });
    const page = await opened(1280, "light");
    await page.getByText("✓ Healthy.").waitFor();
    told.tell("room", { nodes: room.nodes.slice(0, 1).map((node) => ({ ...node, utilization: 1.08 })) });
    await page.getByText("n1 is at 108 % of its capacity").waitFor();
    assert.doesNotMatch(await page.locator("#health").innerText(), /Healthy/);
    told.tell("room", room);
    await page.context().close();
  });

  it("shows the capacity before the first request", async () => {
    const { day } = syntheticDay({ nodes: 3, fragments: 3, nowMs, tables: ["orders"] });
    const none = { fromMs: nowMs, stepMs: 10_000, loads: [], nodes: [] };
    const page = await opened(1280, "light");
    told.tell("day", { ...day, hour: none, day: none, hourAhead: null, dayAhead: null, next: null, marks: [] });
    await page.getByText(/^Now: no requests.* 15\.0k\/s on 3 nodes/).waitFor();
    await page.context().close();
  });

  it("does not accumulate elements over a day", async () => {
    const page = await opened(1280, "light");
    const elements = async (): Promise<number> => Number(await page.evaluate("document.querySelectorAll('*').length"));
    const before = await elements();
    for (let minute = 0; minute < 24 * 60; minute += 15)
      publishAll(told, syntheticDay({ ...large, nowMs: nowMs + minute * 60_000, tables: ["orders"] }));
    publishAll(told, syntheticDay({ ...large, nowMs: nowMs + 24 * 3_600_000, tables: ["orders"] }));
    const isNew = async (): Promise<boolean> => (await page.locator("#clients tbody tr").count()) === 1;
    assert.ok(await until(isNew, 20_000));
    assert.ok((await elements()) <= before, `${before} elements, then ${await elements()}`);
    await page.context().close();
  });
});
