// The browser's part of console_page.py: the time from a click to the frame that shows the keys.
/* global document, location, requestAnimationFrame */
import { browser, page, settings } from "../tests/e2e/browser/launch.mjs";

const ROUNDS = 15;

async function timeOpening(prefix) {
  const began = performance.now();
  location.hash = `#/keys?prefix=${prefix}`;
  while (!document.querySelector("[data-row]")) await new Promise(requestAnimationFrame);
  await new Promise((resolve) => setTimeout(resolve)); // after layout and paint
  return performance.now() - began;
}

const devtools = await page.context().newCDPSession(page);
await devtools.send("Performance.enable");
const pageCpuMs = async () => 1000 * (await devtools.send("Performance.getMetrics")).metrics.find(({ name }) => name === "ProcessTime").value;
const median = (values) => values.sort((a, b) => a - b)[values.length >> 1].toFixed(0);

await page.goto(settings.link);
for (const [prefix, name] of Object.entries(settings.pages)) {
  const times = [];
  const cpu = [];
  while (times.length < ROUNDS) {
    await page.getByRole("link", { name: "Leases" }).click();
    await page.getByText("No leases").waitFor();
    const before = await pageCpuMs();
    times.push(await page.evaluate(timeOpening, prefix));
    cpu.push((await pageCpuMs()) - before);
  }
  console.log(`${name} in Chromium: median ${median(times)} ms (${median(cpu)} CPU in the renderer)`);
}
const began = performance.now();
await page.getByRole("link", { name: "Largest prefixes" }).click();
const total = await page.getByText("in total").innerText({ timeout: 600_000 });
console.log(`largest prefixes: ${((performance.now() - began) / 1000).toFixed(1)} s for ${total}`);
console.log((await page.locator("tbody").innerText()).replace(/\s+/g, " "));
await browser.close();
