// Finds and launches the system's Chromium. Never downloads a browser; callers report `noChromium` if there is none.

import { existsSync } from "node:fs";
import { type Browser, type BrowserServer, chromium } from "playwright-core";
import type { Cleanup } from "./cleanup.js";

const places = [
  process.env.CHROMIUM ?? "",
  "/usr/bin/chromium",
  "/usr/bin/chromium-browser",
  "/usr/bin/google-chrome",
] as const;
/** Chromium's sandbox does not work as root. Only local pages are opened. */
const args = ["--no-sandbox"];

export const noChromium = "Chromium was not found; install it or set CHROMIUM to its path";

export function chromiumPath(): string | undefined {
  return places.find((path) => path !== "" && existsSync(path));
}

interface Window {
  readonly browser: Browser;
  /** The root of the browser's process tree. */
  readonly pid: number;
}

export function launchChromium(executablePath: string): Promise<Browser> {
  return chromium.launch({ executablePath, args });
}

/** Launches a browser and returns its process id, for measuring resource usage. */
export async function openWindow(cleanup: Cleanup, executablePath: string): Promise<Window> {
  const server: BrowserServer = await chromium.launchServer({ executablePath, args });
  cleanup.later(() => server.close());
  return { browser: await chromium.connect(server.wsEndpoint()), pid: server.process().pid ?? 0 };
}
