// Starts Chromium for a script that run_in_browser of console_browser.py runs.
import { createRequire } from "node:module";

// Unlike import, require searches NODE_PATH.
const { chromium } = createRequire(import.meta.url)("playwright-core");

export const settings = JSON.parse(process.env.SETTINGS);
export const browser = await chromium.launch({
  executablePath: settings.chromium,
  args: [
    "--disable-gpu",
    "--disable-quic",
    "--disable-lcd-text",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
  ],
});
export const page = await browser.newPage({ viewport: { width: 1240, height: 740 } });
