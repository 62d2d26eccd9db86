// The records of conversation threads, with payloads of any size. python/lockstep_docs/_records.py has the same layout.
// A record has thread, kind, ns, position and key. Its _id follows from thread and key, so stores that sync agree on it.
import { createHash } from "node:crypto";
import type { Document } from "bson";
import type { Collection } from "./collection";
import { LockstepError } from "./errors";
import { Store } from "./store";

// A hub takes documents of up to 1 MiB, and a record has up to two payloads.
const CHUNK_BYTES = 256 << 10;

const sha256 = (data: string | Uint8Array) => createHash("sha256").update(data).digest("hex");

export function digest(...parts: unknown[]): string {
  return sha256(JSON.stringify(parts)).slice(0, 32);
}

export function incomplete(thread: string): LockstepError {
  const message = `E_INCOMPLETE: records of the thread "${thread}" are missing`;
  return new LockstepError({ code: "E_INCOMPLETE", message, advice: "let the sync of both stores finish, or delete the thread" });
}

/** A record was deleted, and this store's history lacks its content. */
export class Pruned extends Error {}

/** Returns a function that resolves to the collection. Its first successful call creates the index. */
export function indexed(store: Store, name: string, fields: string[]): () => Promise<Collection> {
  if (!(store instanceof Store)) throw new TypeError("expected the store that `await open(directory)` returns");
  const collection = store.collection(name);
  let created: Promise<unknown> | undefined;
  return async () => {
    created ??= collection.createIndex(Object.fromEntries(fields.map((field) => [field, 1 as const]))).catch((error) => {
      created = undefined;
      throw error;
    });
    await created;
    return collection;
  };
}

export class Records {
  readonly collection: () => Promise<Collection>;

  constructor(
    private readonly store: Store,
    private readonly name: string,
  ) {
    this.collection = indexed(store, name, ["thread", "kind", "ns", "position"]);
  }

  async get(thread: string, key: string): Promise<Document | null> {
    return (await this.collection()).get(digest(thread, key));
  }

  async require(thread: string, key: string): Promise<Document> {
    const record = await this.get(thread, key);
    if (record) return record;
    // One store may have pruned the record while another wrote a checkpoint that uses it.
    const versions = await (await this.collection()).history(digest(thread, key));
    if (!versions.length || !(await this.wasPruned(thread))) throw incomplete(thread);
    const kept = versions.reverse().find(({ document }) => document)?.document;
    if (!kept) throw new Pruned();
    return kept;
  }

  private async wasPruned(thread: string): Promise<boolean> {
    const checkpoints = await this.newest({ thread, kind: "checkpoint" }, 0, { position: 1, parent: 1 });
    const positions = new Set(checkpoints.map(({ position }) => position));
    return checkpoints.some(({ parent }) => parent && !positions.has(parent));
  }

  async isSynced(): Promise<boolean> {
    const { checkpoint, queued } = await this.store.syncStatus();
    return checkpoint > 0 || queued > 0;
  }

  /** The highest position comes first. A limit of 0 means all. */
  async newest(filter: Document, limit = 0, projection?: Document): Promise<Document[]> {
    return (await this.collection()).find(filter, { sort: { position: -1 }, limit, projection }).toArray();
  }

  /** Does all or nothing. `deleting` has filters, which are applied first. */
  async write(replacing: Document[], ifAbsent: Document[] = [], deleting: Document[] = []): Promise<void> {
    await this.collection();
    await this.store.withTransaction((transaction) => {
      const upsert = (record: Document, operator: string) =>
        transaction.updateOne(this.name, { _id: digest(record.thread, record.key) }, { [operator]: record }, { upsert: true });
      for (const filter of deleting) transaction.deleteMany(this.name, filter);
      for (const record of replacing) upsert(record, "$set");
      for (const record of ifAbsent) upsert(record, "$setOnInsert");
    });
  }

  /** The records of `kind` go first, so that a crash leaves none without its parts. */
  async deleteThread(thread: string, kind: string): Promise<void> {
    const collection = await this.collection();
    await collection.deleteMany({ thread, kind });
    await collection.deleteMany({ thread });
  }

  /** The payload for the record with the key `owner`. The chunks of a large one are written at once. */
  async pack(thread: string, owner: string, [type, bytes]: [string, Uint8Array]): Promise<Document> {
    if (bytes.length <= CHUNK_BYTES) return { type, data: bytes };
    const chunks = [];
    for (let start = 0; start < bytes.length; start += CHUNK_BYTES) {
      const data = bytes.subarray(start, start + CHUNK_BYTES);
      chunks.push(digest(owner, sha256(data)));
      await this.write([{ thread, kind: "chunk", key: chunks.at(-1), owner, data }]);
    }
    return { type, chunks };
  }

  async unpack(thread: string, payload: Document): Promise<[string, Uint8Array]> {
    const parts: Document[] = payload.chunks ? await Promise.all(payload.chunks.map((key: string) => this.require(thread, key))) : [payload];
    return [payload.type, new Uint8Array(Buffer.concat(parts.map((part) => part.data.value())))];
  }
}
