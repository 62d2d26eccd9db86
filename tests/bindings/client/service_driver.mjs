// Runs the Node ServiceClient for service_drivers.py, which describes the input and the output.
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { LockstepError, ServiceClient } from "lockstep-client";

const DURATIONS = ["timeout", "failover_after", "max_staleness"];
const say = (fields) => console.log(JSON.stringify(fields));

// Orders have Python's names and units.
function translated(options) {
  return Object.fromEntries(Object.entries(options).map(([name, value]) => {
    const camel = name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());
    return DURATIONS.includes(name) ? [`${camel}Ms`, value * 1000] : [camel, value];
  }));
}

function connect({ endpoints, service, ca, ...options }) {
  return new ServiceClient(endpoints, service, { ...translated(options), tls: ca && { ca: readFileSync(ca) } });
}

async function run(client, { kind, method, request, take = Infinity, ...options }) {
  if (kind === "call") return say({ result: await client.call(method, request, translated(options)) });
  for await (const message of client.stream(method, request, translated(options))) {
    say({ result: message });
    if (--take === 0) break;
  }
  say({ end: true });
}

const clients = {};
for await (const line of createInterface({ input: process.stdin })) {
  const { client: settings, ...order } = JSON.parse(line);
  try {
    await run((clients[JSON.stringify(settings)] ??= connect(settings)), order);
  } catch (error) {
    if (!(error instanceof LockstepError)) throw error;
    say({ error: error.name, message: error.message, key: error.idempotencyKey ?? null });
  }
}
