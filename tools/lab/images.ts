#!/usr/bin/env node
// Generates the manual's screenshot of the dashboard from fixed synthetic data, so that it is reproducible.

import { fileURLToPath } from "node:url";
import { chromiumPath, noChromium, openWindow } from "./live/chromium.js";
import { runTrial } from "./live/cleanup.js";
import { openScriptedDashboard } from "./live/scripted-dashboard.js";
import { publishAll, syntheticDay } from "./live/synthetic-day.js";

const folder = fileURLToPath(new URL("../../../docs/images/", import.meta.url));
const nowMs = Date.UTC(2026, 4, 12, 15, 0);

await runTrial(async (cleanup) => {
  const path = chromiumPath();
  if (path === undefined) throw new Error(noChromium);
  const page = await openScriptedDashboard(cleanup);
  publishAll(page, syntheticDay({ nodes: 5, fragments: 20, nowMs, tables: ["orders", "users", "sessions"] }));
  const { browser } = await openWindow(cleanup, path);
  const shown = await browser.newPage({ viewport: { width: 1100, height: 800 }, colorScheme: "light" });
  await shown.goto(page.url);
  await shown.locator("#day canvas").waitFor();
  await shown.locator(".heat-label").first().waitFor();
  // The plot is drawn one frame after its canvas appears.
  await shown.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))");
  await shown.screenshot({ path: `${folder}page.png`, fullPage: true });
  process.stdout.write(`${folder}page.png\n`);
  return true;
});
