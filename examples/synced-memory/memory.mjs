// Remembers across restarts, syncs two directories through a hub, and recalls with reasons.
import { open } from "lockstep-docs";

const [question, ...facts] = process.argv.slice(2);
const { LOCKSTEP_HUB: hub, LOCKSTEP_TOKEN: token } = process.env;
if (!question || !hub || !token) {
  console.error("usage: LOCKSTEP_HUB=URL LOCKSTEP_TOKEN=TOKEN node memory.mjs QUESTION [FACT]...");
  process.exit(1);
}

const laptop = await open("laptop");
const memory = laptop.memory({ user: "ann" });
console.log(`The laptop has ${(await memory.summary()).count} memories from earlier runs.`);
for (const fact of facts) {
  const { related } = await memory.remember(fact);
  for (const other of related) console.log(`'${fact}' ${other.type} '${other.text}'`);
}
await laptop.sync(hub, { token, tenant: "acme" });
await laptop.close();

const phone = await open("phone");
await phone.sync(hub, { token, tenant: "acme" });
for (const result of await phone.memory({ user: "ann" }).recall(question, { limit: 3, maxChars: 500 })) {
  console.log(`The phone recalls: ${result.text}\n  score ${result.score.toFixed(2)}: ${result.why}`);
}
await phone.close();
