// Gives five memories the same job, and prints a table. Serves a mock of an embedding model for mem0.
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { promisify } from "node:util";

function hashedWords(text) {
  const vector = Array(384).fill(0);
  for (const word of text.toLowerCase().split(/\W+/)) vector[createHash("sha256").update(word).digest().readUInt32LE() % vector.length]++;
  return vector;
}

const model = createServer(async (request, response) => {
  const data = [(await json(request)).input].flat().map((text, index) => ({ index, embedding: hashedWords(text) }));
  response.setHeader("Content-Type", "application/json").end(JSON.stringify({ data }));
});
await once(model.listen(0, "127.0.0.1"), "listening");
const env = { ...process.env, MODEL_URL: `http://127.0.0.1:${model.address().port}`, MEM0_TELEMETRY: "false", MEM0_DIR: process.cwd() };

console.log("| Memory | lines | remember | recall | load, open, first recall | found of 100 |\n|---|---|---|---|---|---|");
for (const name of ["sqlite", "pouchdb", "mem0", "mcp-memory", "lockstep"]) {
  const cwd = mkdtempSync(name);
  const run = async (half) => JSON.parse((await promisify(execFile)("node", ["../memory_job.mjs", name, half], { cwd, env })).stdout);
  const { remember } = await run("remember");
  const { recall, restart, found } = await run("recall");
  const lines = readFileSync(`memories/${name}.mjs`, "utf8").split("\n").filter(Boolean).length;
  console.log(`| ${name} | ${lines} | ${remember.toFixed(2)} ms | ${recall.toFixed(2)} ms | ${restart.toFixed()} ms | ${found} |`);
}
model.close();
