// Uses every page of the console, and checks the effects with the command line. The tests share one page and run in order.
/* global document, getComputedStyle */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { browser, page, settings } from "./launch.mjs";

const MARKUP = "<img src=x onerror=alert(1)>";
const SCREENSHOTS = process.env.LOCKSTEP_SCREENSHOTS;
const { origin } = new URL(settings.link);

const problems = [];
page.on("pageerror", (error) => problems.push(error.stack));
page.on("console", (message) => /Content Security|Trusted/.test(message.text()) && problems.push(message.text()));
page.on("request", (request) => request.url().includes("//127.0.0.1:") || problems.push(request.url()));

const lockstep = (...words) => execFileSync(settings.lockstep, words, { encoding: "utf8" }).trim();
const root = (...words) => lockstep(...words, "--endpoints", settings.endpoints, "--user", "root:secret");
const value = (key) => root("get", key, "--print-value-only");
const go = (route) => page.goto(`${origin}/#/${route}`);
const see = (text, within = page) => within.getByText(text).first().waitFor();
const click = (name, within = page) => within.getByRole("button", { name, exact: true }).click();
const follow = (name, within = page) => within.getByRole("link", { name }).first().click();
const field = (name) => page.getByRole("textbox", { name, exact: true });
const shoot = (name) => SCREENSHOTS && page.screenshot({ path: `${SCREENSHOTS}/${name}.png` });
const dialog = page.getByRole("dialog");
const [listing, changes, history] = ["Keys and folders", "Changes", "History"].map((name) => page.getByRole("group", { name }));

async function confirm(verb) {
  await click(verb, dialog);
  await dialog.waitFor({ state: "detached" });
}

async function logIn(user, password = "secret") {
  await field("User").fill(user);
  await page.getByLabel("Password").fill(password);
  await click("Log in");
}

function step(name, body) {
  return test(name, async () => {
    try {
      await body();
      assert.deepEqual(problems.splice(0), []);
      assert.equal(await page.locator("img[onerror]").count(), 0);
    } catch (error) {
      console.log(await page.locator("body").innerText());
      await page.reload();
      throw error;
    }
  });
}

await step("the link opens an overview of all members", async () => {
  await page.goto(settings.link);
  // The command pads an id with zeros, and the console does not.
  const memberId = root("member", "list").match(/[0-9a-f]{12,16}/)[0].replace(/^0+/, "");
  for (const text of ["Healthy", "3 of 3", "Tolerates 1 failure", memberId]) await see(text);
  assert.doesNotMatch(page.url(), /token/);
  for (let round = 0; round < (SCREENSHOTS ? 14 : 3); round++) {
    for (let i = 0; i < 2 + ((round * 3) % 7); i++) root("put", "load", "x");
    await page.waitForResponse(/metrics/);
  }
  for (const name of ["Requests", "Commits", "Mean fsync"]) await see(/Peak (?!0\.0 \/s)/, page.getByRole("region", { name }));
  await shoot("overview");
});

await step("the keyboard reaches a key, its history and the dark theme", async () => {
  await page.keyboard.press("2");
  await see("sessions/", listing);
  await page.keyboard.type("/app/c");
  await see(/^checkout$/, listing);
  await listing.getByText("billing").waitFor({ state: "detached" });
  await see(/^checkout$/, listing);
  for (const key of ["Escape", "Enter", "t"]) await page.keyboard.press(key);
  await see('"account": 9007199254740993', page.locator("pre"));
  assert.equal(await page.evaluate(() => getComputedStyle(document.body).backgroundColor), "rgb(14, 16, 21)");
  await go("keys?prefix=app/&key=app/checkout");
  await see(/^Live$/);
  root("put", "app/search", "off");
  root("del", "app/mailer");
  await see("mailer", changes);
  await history.locator("time").first().waitFor();
  await history.getByText("v2").click();
  await see('"replicas": 4', page.locator("mark"));
  await shoot("keys");
  await page.keyboard.press("t");
  await click("Restore");
  await confirm("Save");
  assert.equal(value("app/checkout"), '{"replicas": 4, "timeout": "2s", "account": 9007199254740993}');
  await follow("mailer", changes);
  await see(/^Deleted$/);
  await click("Restore");
  await confirm("Save");
  assert.equal(value("app/mailer"), "on");
});

await step("edits and deletions are guarded by revision", async () => {
  await go("keys?prefix=app/&key=app/billing");
  await see("app/billing");
  await click("Edit");
  await field("Value").fill("mine");
  root("put", "app/billing", "theirs");
  await see("theirs", page.locator("pre"));
  await click("Save");
  await see("Not saved");
  await shoot("edit");
  assert.equal(value("app/billing"), "theirs");
  await confirm("Overwrite");
  assert.equal(value("app/billing"), "mine");
  await click("Delete key");
  root("put", "app/billing", "newer");
  await see("newer", page.locator("pre"));
  await click("Delete", dialog);
  await see("was not deleted");
  await confirm("Cancel");
  await click("Delete key");
  await confirm("Delete");
  assert.equal(value("app/billing"), "");
});

await step("markup stays text, and bytes stay bytes", async () => {
  await go("keys?prefix=raw/");
  await follow(String.raw`\xff\x00\\x41`, listing);
  await click("Edit");
  await confirm("Save");
  const bytes = Buffer.from([...Array(256).keys()]);
  const { kvs } = JSON.parse(root("get", "raw/", "--prefix", "-w", "json"));
  assert.deepEqual(
    kvs.map((kv) => [kv.version, kv.value]),
    [[2, bytes.toString("base64")]],
  );
  const [download] = await Promise.all([page.waitForEvent("download"), click("Download")]);
  assert.deepEqual(readFileSync(await download.path()), bytes);
  const name = `${MARKUP} ü?#&%`;
  await click("New key");
  await field("Key").fill(`raw/${name}`);
  await field("Value").fill(name);
  await confirm("Save");
  for (const place of [listing, changes, history]) await see(name, place);
  assert.equal(value(`raw/${name}`), name);
});

await step("Kubernetes objects are decoded, and Secrets stay masked until asked", async () => {
  const open = async (name, ...texts) => {
    await go(`keys?prefix=/k8s/${name.replace(/[^/]*$/, "")}&key=/k8s/${name}`);
    for (const text of [`/k8s/${name}`, "v1", ...texts]) await see(text);
  };
  const assertMasked = async () => assert.doesNotMatch(await page.content(), /hunter|aHVudGVy/);
  await open("pods/shop/web-0", "Pod shop/web-0", "tier=frontend", '"image": "nginx:1.29"', '"containerPort": 8080', "2026-09-21T");
  await shoot("kubernetes");
  await click("Show bytes");
  await see(String.raw`k8s\x00`);
  await open("shop/widget", MARKUP, '"#3": 7');
  await open("shop/cut-pod", "Malformed Kubernetes protobuf");
  await open("shop/odd", '"name": 5');
  await open("secrets/shop/encrypted", "Encrypted by the Kubernetes API server", "key key1");
  for (const name of ["shop/copy", "shop/cut-copy", "shop/cut-secret", "secrets/shop/db"]) {
    await open(name, "This Secret is masked");
    await assertMasked();
  }
  await see('"password": "••••••••"');
  await shoot("secret");
  for (const name of ["Edit", "Download"]) assert.ok(await page.getByRole("button", { name }).isDisabled());
  await see(/^Live$/);
  root("put", "/k8s/secrets/shop/new", "hunter5");
  await see("new", changes);
  await history.getByText("v1", { exact: true }).click();
  await see("Earlier version");
  await click("Show bytes");
  await click("New key");
  await field("Key").fill("/k8s/secrets/shop/db");
  await click("Save");
  await see("Reveal the Secret");
  await assertMasked();
  await confirm("Cancel");
  await click("Show fields");
  await click("Reveal");
  await see('"password": "hunter1"', page.locator("mark"));
  await open("shop/copy", "This Secret is masked");
  await assertMasked();
});

await step("the load page ranks clients and prefixes, and its charts open filled", async () => {
  const region = (name) => page.getByRole("region", { name, exact: true });
  for (let round = 0; round < (SCREENSHOTS ? 300 : 2); round++) {
    lockstep("get", "app/search", "--endpoints", settings.endpoints, "--user", "ann:secret");
    if (round % 40 === 0) root("get", "/registry/pods/", "--prefix");
  }
  await go("top");
  await see(/^ann$/, region("Client"));
  await shoot("load");
  root("put", `${MARKUP}/x`, "x".repeat(100_000));
  await see("etcdserverpb.KV/Range", region("Method"));
  await see(MARKUP, region("Key prefix"));
  await page.getByLabel("Rank by").selectOption("Bytes");
  await see("/registry/pods/", region("Key prefix").getByRole("row").nth(1));
  await page.waitForResponse((response) => response.url().endsWith("history") && response.json().then(({ points }) => points.length > 1));
  await page.reload();
  await see(/Peak (?!0\.0 \/s).* over \d/, region("Requests"));
  const tick = region("Requests").locator("time").last();
  await see(/^\d\d:\d\d(:\d\d)?$/, tick);
  assert.ok(Math.abs(Date.now() - Date.parse(await tick.getAttribute("datetime"))) < 3_600_000, "the axis shows another time");
  await see("3 of 3 members");
  await page.getByText("Slow requests").evaluate((heading) => heading.scrollIntoView());
  await shoot("slow");
  await follow("/registry/pods/");
  await see(/^099$/, listing);
});

await step("pages, sizes and compacted history", async () => {
  await go("keys?prefix=/registry/pods/");
  await see(/^099$/, listing);
  await click("Next");
  await see(/^199$/, listing);
  await go("usage");
  await see(/^\/registry\/.*250230 kB$/, page.locator("tbody"));
  await shoot("usage");
  root("compaction", String(JSON.parse(root("get", "load", "-w", "json")).header.revision));
  await go("keys?key=load");
  await see("were compacted");
});

await step("an edit keeps its 64-bit lease", async () => {
  await go("leases");
  await see("7ffffffffffffff1");
  await shoot("leases");
  await follow("app/leader");
  await click("Edit");
  await confirm("Save");
  await follow("7ffffffffffffff1");
  await click("Revoke lease 7ffffffffffffff1");
  await confirm("Revoke");
  assert.equal(value("app/leader"), "");
});

await step("users and roles", async () => {
  await go("users");
  await click("Add role");
  await field("Name").fill(MARKUP);
  await confirm("Add role");
  await click(`Grant a permission to ${MARKUP}`);
  await field("Key prefix").fill("jobs/");
  await confirm("Grant");
  await click("Add user");
  await field("Name").fill("bob");
  await page.getByLabel("Password").fill("secret");
  await confirm("Add user");
  await click("Grant a role to bob");
  await confirm("Grant");
  assert.match(lockstep("get", "jobs/000", "--endpoints", settings.endpoints, "--user", "bob:secret"), /xxx/);
  await shoot("users");
  for (const title of [`Revoke jobs/ from ${MARKUP}`, `Revoke ${MARKUP} from bob`, "Delete user bob", `Delete role ${MARKUP}`]) {
    await click(title);
    await confirm(title.split(" ")[0]);
  }
  assert.deepEqual([root("user", "list"), root("role", "list")], ["ann\nroot", "app"]);
});

await step("partitions and keyspaces", async () => {
  await go("partitions");
  await see("Leader", page.getByRole("row", { name: "g → n" }));
  await shoot("partitions");
  root("admin", "config", "set", "partitions/replication-factor", "2");
  root("admin", "partitions", "explain", "--wait");
  await see("–", page.getByRole("row", { name: "g → n" }));
  root("admin", "config", "set", "partitions/replication-factor", "0");
  root("admin", "partitions", "explain", "--wait");
  await follow("events");
  await see("No keys yet");
  await click("New key");
  await field("Key").fill("event");
  await confirm("Save");
  await see("event", listing);
  assert.deepEqual([lockstep("get", "event", "--endpoints", settings.events), root("get", "event")], ["event", ""]);
});

await step("backups", async () => {
  await go("backups");
  await see("No backup schedules");
  await see(/\d kB/, page.getByRole("row", { name: "main" }));
  if (settings.hasSchedules) {
    root("backup", "schedule", "set", "hourly", "--every", "1h", "--keep", "24");
    for (const text of ["Up to date", "1 of 24"]) await see(text, page.getByRole("row", { name: "hourly" }));
  }
  await shoot("backups");
});

await step("memories and conflicts", async () => {
  await go("memories");
  await page.getByRole("button", { name: "does not like" }).click();
  await see(/: contradicts/);
  await shoot("memories");
  lockstep("docs", "remember", settings.store, `A picture: ${MARKUP}`);
  await page.getByRole("searchbox").fill("Which picture?");
  await see("would recall");
  await page.getByRole("button", { name: MARKUP }).click();
  await click("Forget this memory");
  await confirm("Forget");
  assert.equal(lockstep("docs", "recall", settings.store, "picture"), "");
  await go("conflicts");
  await see("Oslo", page.locator("mark"));
  await shoot("conflicts");
  await click("Keep the conflicting version");
  await confirm("Keep");
  await see("No conflicts");
  assert.match(lockstep("docs", "find", settings.store, "people", "{}"), /9007199254740993.*Oslo/);
});

await step("a restricted user finds their keys, and an expired login loses no edit", async () => {
  await go("keys");
  await click("Log out root");
  await logIn("ann", "wrong");
  await see("authentication failed");
  await shoot("login");
  await logIn("ann");
  await see("You do not have permission");
  assert.equal(await page.getByRole("link", { name: "Memories" }).count(), 0);
  await follow("Load");
  await see("Only the requests of ann");
  assert.doesNotMatch(await page.locator("main").innerText(), /registry|jobs/);
  await follow("Keys");
  await see("You do not have permission");
  await follow("app/");
  await follow("gateway", listing);
  await click("Edit");
  await field("Value").fill("draft");
  const headers = { Authorization: `Bearer ${await page.evaluate(() => localStorage.getItem("session"))}` };
  const post = async (call) => (await fetch(`${origin}/api/${call}`, { method: "POST", headers, body: "{}" })).status;
  assert.deepEqual([await post("store/conflicts"), await post("logout")], [403, 200]);
  await see("session has expired");
  await logIn("ann");
  await confirm("Save");
  assert.equal(value("app/gateway"), "draft");
});

await step("a hub has an overview, also on a narrow screen", async () => {
  const size = page.viewportSize();
  await page.setViewportSize({ width: 420, height: size.height });
  await page.goto(settings.hubLink);
  for (const text of ["Healthy", "1 of 1", "Read-only"]) await see(text);
  await see("Peak", page.getByRole("region", { name: "Commits" }));
  assert.equal(await page.getByRole("link", { name: "Keys" }).count(), 0);
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= 420));
  await shoot("hub");
  await page.setViewportSize(size);
  await follow("Load");
  await see("POST /lockstep.Group/Status");
  await follow("Backups");
  await see("No backup schedules");
});

await step("an alarm, a lost member, a lost quorum and no cluster", async () => {
  await page.goto(settings.link);
  await see("Healthy");
  await go("keys?prefix=app/");
  await see(/^Live$/);
  process.kill(settings.pids[0], "SIGKILL");
  await see("Degraded");
  root("put", "app/survivor", "x", "--command-timeout", "30s");
  await see("survivor", changes);
  await go("overview?keyspace=events");
  const body = JSON.stringify({ action: "ACTIVATE", alarm: "NOSPACE", memberID: "1" });
  await fetch(`http://${settings.events.split(",")[1]}/v3/maintenance/alarm`, { method: "POST", body });
  await see("the NOSPACE alarm blocks puts in the keyspace events");
  await see("Critical");
  await shoot("findings");
  await go("overview");
  process.kill(settings.pids[1], "SIGKILL");
  await see("lost its quorum");
  await shoot("quorum");
  await go("keys?prefix=app/");
  await follow("search", listing);
  await click("Edit");
  await click("Save");
  await see("The cluster is unavailable", dialog);
  await page.goto(settings.link);
  await see("a login needs a quorum");
  process.kill(settings.pids[2], "SIGKILL");
  await see("No member is reachable");
});

await browser.close();
