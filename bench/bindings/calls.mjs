// Times a durable insert and a read by _id from Node, beside better-sqlite3 and a bare data sync. Works in the current directory.
import assert from "node:assert/strict";
import fs from "node:fs";
import Database from "better-sqlite3";
import { open } from "lockstep-docs";

const DOCUMENTS = 2000;
const text = "Ann drinks green tea in the morning. ".repeat(3);
const document = (n) => ({ _id: `note-${n}`, user: "ann", text, importance: 0.5, tags: ["a", "b"] });

/** Microseconds of each call. They take turns, so that all see the same load of the machine. */
async function medians(count, ...calls) {
  const times = calls.map(() => new Float64Array(count));
  for (let first = 0; first < count; first += 100) {
    for (const [index, call] of calls.entries()) {
      for (let n = first; n < first + 100; n++) {
        const start = performance.now();
        const result = call(n);
        if (result instanceof Promise) await result;
        times[index][n] = performance.now() - start;
      }
    }
  }
  return times.map((own) => own.sort()[count / 2] * 1000);
}

const notes = (await open("node-lockstep")).collection("notes");
const inline = (await open("node-inline", { inlineWrites: true })).collection("notes");
const sql = new Database("node.sqlite");
sql.exec("PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; CREATE TABLE notes(id TEXT PRIMARY KEY, body TEXT) WITHOUT ROWID");
const add = sql.prepare("INSERT INTO notes VALUES (?, ?)");
const select = sql.prepare("SELECT body FROM notes WHERE id = ?").pluck();
// Overwriting is the cheapest sync, because the file's size does not change.
const file = fs.openSync("node.sync", "w");
for (let n = 0; n < DOCUMENTS; n++) fs.writeSync(file, Buffer.alloc(256));
fs.fsyncSync(file);

function dataSync(n) {
  fs.writeSync(file, "x".repeat(256), n * 256);
  fs.fdatasyncSync(file);
}

const [sync, insert, inlineInsert, sqlInsert] = await medians(DOCUMENTS, dataSync, (n) => notes.insertOne(document(n)),
  (n) => inline.insertOne(document(n)), (n) => add.run(`note-${n}`, JSON.stringify(document(n))));
const ids = Array.from({ length: 20 * DOCUMENTS }, (_, n) => `note-${(n * 7919) % DOCUMENTS}`);
assert.deepEqual(await notes.get(ids[0]), document(0));
const [get, inlineGet, sqlGet] = await medians(ids.length, (n) => notes.get(ids[n]), (n) => inline.get(ids[n]),
  (n) => JSON.parse(select.get(ids[n])));
const rows = [["lockstep-docs", insert, get], ["with inlineWrites", inlineInsert, inlineGet], ["better-sqlite3", sqlInsert, sqlGet]];
for (const [name, write, read] of rows) {
  console.log(`| Node, ${name} | ${sync.toFixed()} us | ${write.toFixed()} us | ${(write / sync).toFixed(2)} | ${read.toFixed(1)} us |`);
}
