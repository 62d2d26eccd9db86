// The records of conversation threads, with payloads of any size. python/lockstep_docs/_records.py has the same layout.
// A record has thread, kind, ns, position and key. Its _id follows from thread and key, so stores that sync agree on it.
import { createHash } from "node:crypto";
import type { Document } from "bson";
import type { Collection } from "./collection";
import { LockstepError } from "./errors";
import { Store } from "./store";

// A hub takes documents of up to 1 MiB, and a record has up to two payloads.
const CHUNK_BYTES = 256 << 10;
const RECORDS_PER_COMMAND = 1000;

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

/** A write builds on a checkpoint that was deleted with its thread. */
export class ThreadDeleted extends Error {}

export function ignorePruned(error: unknown): undefined {
  if (error instanceof Pruned) return undefined;
  throw error;
}

export const ignoreUnreadable = (error: unknown): undefined => (error instanceof LockstepError ? undefined : ignorePruned(error));

export function* byIds(ids: unknown[]): Generator<Document> {
  for (let start = 0; start < ids.length; start += RECORDS_PER_COMMAND) yield { _id: { $in: ids.slice(start, start + RECORDS_PER_COMMAND) } };
}

/** For writes that reads can do without. */
export function ignoreReadOnly(error: unknown): void {
  if (!(error instanceof LockstepError && error.code === "E_READ_ONLY")) throw error;
}

/** Returns a function that resolves to the collection. Its first successful call creates the index. */
export function indexed(store: Store, name: string, fields: string[]): () => Promise<Collection> {
  if (!(store instanceof Store)) throw new TypeError("expected the store that `await open(directory)` returns");
  const collection = store.collection(name);
  let created: Promise<unknown> | undefined;
  return async () => {
    created ??= collection.createIndex(Object.fromEntries(fields.map((field) => [field, 1 as const]))).catch((error) => {
      created = undefined;
      ignoreReadOnly(error);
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

  async getMany(thread: string, keys: string[]): Promise<Document[]> {
    const [collection, records] = [await this.collection(), [] as Document[]];
    for (const filter of byIds(keys.map((key) => digest(thread, key)))) records.push(...(await collection.find(filter).toArray()));
    return records;
  }

  async hasAll(ids: string[]): Promise<boolean> {
    let count = 0;
    for (const filter of byIds(ids)) count += await (await this.collection()).countDocuments(filter);
    return count === ids.length;
  }

  async find(filter: Document, ...fields: string[]): Promise<Document[]> {
    return (await this.collection()).find(filter, { projection: Object.fromEntries(fields.map((field) => [field, 1])) }).toArray();
  }

  /** This field of the records that can refer to shared ones. */
  users(thread: string, field: string): Promise<Document[]> {
    return this.find({ thread, kind: { $in: ["checkpoint", "write"] } }, field);
  }

  async require(thread: string, key: string, recovered: Document[] = []): Promise<Document> {
    return (await this.get(thread, key)) ?? this.recover(thread, key, recovered);
  }

  /** One store may have deleted the record while another wrote a checkpoint that uses it. Also adds it to `recovered`. */
  async recover(thread: string, key: string, recovered: Document[]): Promise<Document> {
    const versions = await (await this.collection()).history(digest(thread, key));
    if (!versions.length || !(await this.wasPruned(thread))) throw incomplete(thread);
    const kept = versions.reverse().find(({ document }) => document)?.document;
    if (!kept) throw new Pruned();
    recovered.push(kept);
    return kept;
  }

  /** Writes recovered records again, for the stores that have no history of them. `user` is the key of a record that needs them. */
  async restore(thread: string, user: string, records: Document[]): Promise<void> {
    for (const { _id, ...record } of records) {
      // Nothing comes back if the thread is being deleted. If the write fails, the next read tries again.
      await this.store.withTransaction(async (transaction) => {
        if (await transaction.get(this.name, digest(thread, user))) transaction.updateOne(this.name, { _id }, { $setOnInsert: record }, { upsert: true });
      }, { durability: "async" }).catch((error) => {
        if (!(error instanceof LockstepError)) throw error;
      });
    }
  }

  private async wasPruned(thread: string): Promise<boolean> {
    const checkpoints = await this.newest({ thread, kind: "checkpoint" }, 0, { id: 1, position: 1, parent: 1 });
    const positions = new Set(checkpoints.map(({ id, position }) => id ?? position));
    return checkpoints.some(({ parent }) => parent && !positions.has(parent));
  }

  async isSynced(): Promise<boolean> {
    const { checkpoint, queued } = await this.store.syncStatus();
    return checkpoint > 0 || queued > 0;
  }

  async hasExpiry(): Promise<boolean> {
    return (await this.store.listCollections().toArray()).some(({ name, policy }) => name === this.name && policy.expire_after_ms);
  }

  async hasUnsynced(): Promise<boolean> {
    return (await this.store.syncStatus()).queued > 0;
  }

  async isOverQuota(): Promise<boolean> {
    const { queued, lastFailure } = await this.store.syncStatus();
    return queued > 0 && lastFailure?.code === "E_QUOTA";
  }

  /** The thread may have begun anew since. After a prune, it instead descends from a checkpoint that is older than the deletion. */
  async wasDeletedWithThread(thread: string, checkpoint: string): Promise<boolean> {
    const [collection, _id] = [await this.collection(), digest(thread, checkpoint)];
    if (await collection.countDocuments({ _id })) return false;
    const last = (await collection.history(_id)).at(-1);
    if (!last || last.document || last.op === "expire") return false; // it may have been written just now
    const deleted = last.rev;
    const left = await collection.find({ thread, kind: "checkpoint", ns: "" }, { projection: { parent: 1 }, withMeta: true }).toArray();
    if (left.some(({ _rev }) => _rev < deleted)) return false;
    const followed = new Set<string>();
    let parent = left.sort((a, b) => (a._rev < b._rev ? -1 : 1))[0]?.parent;
    while (parent && !followed.has(parent)) {
      followed.add(parent);
      const put = (await collection.history(digest(thread, digest("checkpoint", "", parent)))).find(({ document }) => document);
      if (!put || put.rev < deleted) return false;
      parent = put.document?.parent;
    }
    return true;
  }

  /** The highest position comes first. A limit of 0 means all. */
  async newest(filter: Document, limit = 0, projection?: Document): Promise<Document[]> {
    return (await this.collection()).find(filter, { sort: { position: -1 }, limit, projection }).toArray();
  }

  /**
   * Does all or nothing. `deleting` has filters, which are applied first.
   * Throws ThreadDeleted if the checkpoint with the key `after` was deleted with the records' thread.
   * If they came before that checkpoint, they may be written all the same.
   */
  async write(replacing: Document[], ifAbsent: Document[] = [], deleting: Document[] = [], after?: string): Promise<void> {
    await this.collection();
    const thread = (replacing[0] ?? ifAbsent[0])?.thread;
    let missing: string | undefined;
    const refuseIfDeleted = async () => {
      if (missing && (await this.wasDeletedWithThread(thread, missing))) throw new ThreadDeleted();
    };
    await this.store.withTransaction(async (transaction) => {
      missing = after && thread !== undefined && !(await transaction.get(this.name, digest(thread, after))) ? after : undefined;
      await refuseIfDeleted();
      const upsert = (record: Document, operator: string) =>
        transaction.updateOne(this.name, { _id: digest(record.thread, record.key) }, { [operator]: record }, { upsert: true });
      for (const filter of deleting) transaction.deleteMany(this.name, filter);
      for (const record of replacing) upsert(record, "$set");
      for (const record of ifAbsent) upsert(record, "$setOnInsert");
    });
    await refuseIfDeleted(); // it may have been written and deleted meanwhile
  }

  /** Deletes and writes in one step, unless a record with one of the ids `required` is missing. Returns whether it did. */
  async swap(deleting: Document[], records: Document[], required: unknown[]): Promise<boolean> {
    await this.collection();
    return this.store.withTransaction(async (transaction) => {
      for (const id of required) {
        if (!(await transaction.get(this.name, id))) return false;
      }
      for (const filter of deleting) transaction.deleteMany(this.name, filter);
      for (const record of records) transaction.updateOne(this.name, { _id: digest(record.thread, record.key) }, { $set: record }, { upsert: true });
      return true;
    });
  }

  async delete(ids: unknown[]): Promise<void> {
    const collection = await this.collection();
    for (const filter of byIds(ids)) await collection.deleteMany(filter);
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

  async unpack(thread: string, payload: Document, recovered: Document[] = []): Promise<[string, Uint8Array]> {
    const parts: Document[] = await Promise.all(payload.chunks?.map((key: string) => this.require(thread, key, recovered)) ?? [payload]);
    return [payload.type, new Uint8Array(Buffer.concat(parts.map((part) => part.data.value())))];
  }
}
