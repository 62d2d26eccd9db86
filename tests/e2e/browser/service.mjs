// Uses the console's pages for a typed service.
import assert from "node:assert/strict";
import { browser, page, settings } from "./launch.mjs";

const SCREENSHOTS = process.env.LOCKSTEP_SCREENSHOTS;
const problems = [];
page.on("pageerror", (error) => problems.push(error.stack));

const see = (text) => page.getByText(text).first().waitFor();
const follow = (name) => page.getByRole("link", { name }).first().click();
const shoot = (name) => SCREENSHOTS && page.screenshot({ path: `${SCREENSHOTS}/${name}.png` });

await page.goto(settings.link);
await follow("Tables");
await see("Preferred leader");
await shoot("tables");
await follow("entries");
await see('["acme","ann",50]');
await page.getByRole("button", { name: "Next" }).click();
await see("<img src=x onerror=alert(1)>");
assert.equal(await page.locator("img[onerror]").count(), 0);
await shoot("rows");
await page.getByRole("searchbox").fill("acme ann seven");
await see("seven");
await page.getByRole("alert").waitFor();
await page.getByRole("searchbox").fill("acme bob");
await see("No rows");

await follow("Timers");
await see("expiry");

await follow("Outbox");
await see("neither 'paid' nor 'declined'");
await shoot("outbox");
await page.getByRole("button", { name: "Drop message" }).click();
await page.getByRole("dialog").getByRole("button", { name: "Drop", exact: true }).click();
await see("No messages");
assert.deepEqual(problems, []);
await browser.close();
