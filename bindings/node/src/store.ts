import { resolve } from "node:path";
import { setTimeout } from "node:timers/promises";
import type { Document } from "bson";
import { Collection } from "./collection";
import { withOptions } from "./commands";
import { Connection } from "./connection";
import { Cursor, type ChangeStream } from "./cursor";
import type { Embedder } from "./embedder";
import { hasCode } from "./errors";
import { Memory, type Scope } from "./memory";
import { recheckSoon } from "./reembedding";
import { firstToken, TokenRenewal, type TokenSource } from "./tokens";
import { Transaction } from "./transaction";
import type { Policy, WatchOptions, WriteOptions } from "./types";

/** docs/documents.md of Lockstep explains these. */
export interface OpenOptions {
  passphrase?: string;
  durability?: "sync" | "async";
  cacheBytes?: number;
  rowCacheBytes?: number;
  historyMs?: number;
  versionsMax?: number;
  documentBytesMax?: number;
  documentDepthMax?: number;
  audit?: boolean;
  logToStderr?: boolean;
  cursorsMax?: number;
  cursorIdleMs?: number;
  busyTimeoutMs?: number;
  /** Whether a read by _id runs on the JavaScript thread. By default it does, unless the store is open elsewhere. */
  inlineReads?: boolean;
  /** Runs insertOne, updates, replacements and deletes on the JavaScript thread. Each is faster, but blocks until it is on disk. */
  inlineWrites?: boolean;
  /** Makes `memory` refuse a call that names neither a user nor an agent. */
  requireScope?: boolean;
}

export interface SyncOptions {
  /** A live sync calls a function again before its JWT expires. */
  token: string | TokenSource;
  /** The first sync needs it. Later ones keep tenant, ns, collections and filter if they are left out. */
  tenant?: string;
  ns?: string;
  collections?: readonly string[];
  filter?: Document;
  /** The certificate authorities for https, instead of the system's. */
  caFile?: string;
  /** What to do with documents that a restored hub lacks and may have deleted. Without it, the sync keeps them and fails. */
  missing?: "upload" | "drop";
  /** Goes on in the background until stopSync or close. */
  live?: boolean;
}

/** Opens the store in a directory, or creates it. Many workers and processes may have it open at once. */
export async function open(directory: string, { inlineReads, inlineWrites, requireScope = false, ...options }: OpenOptions = {}): Promise<Store> {
  if (typeof directory !== "string" || !directory || directory.includes("\0")) throw new TypeError("open needs the path of a directory");
  if (typeof requireScope !== "boolean") throw new TypeError("requireScope must be true or false");
  // The program may change its working directory later.
  const path = resolve(directory);
  return new Store(await Connection.open(path, withOptions({}, options), inlineReads, inlineWrites), path, requireScope);
}

/** The collections in one directory. An idle store does not keep the process alive. */
export class Store {
  private renewal?: TokenRenewal;

  constructor(
    private readonly connection: Connection,
    readonly directory: string,
    private readonly requiresScope = false,
  ) {
    if (!(connection instanceof Connection)) throw new TypeError("use `await open(directory)` to get a Store");
  }

  /** The first write creates the collection. */
  collection<T extends Document = Document>(name: string): Collection<T> {
    return new Collection(this.connection, name);
  }

  /** An agent's memory. With `user` or `agent` it sees and changes only their memories. */
  memory(options: Scope & { collection?: string; embedder?: Embedder | string; timeZone?: string } = {}): Memory {
    if (typeof options !== "object") throw new TypeError("memory takes an object: {user, agent, collection}");
    const { collection = "memories", embedder, timeZone, ...scope } = options;
    if (this.requiresScope && !scope.user && !scope.agent) throw new TypeError("this store requires a scope: pass user or agent to memory()");
    return new Memory(this.connection, collection, scope, embedder, timeZone);
  }

  /** Runs any command of docs/documents.md, and resolves to its reply. */
  command(command: Document): Promise<Document> {
    return this.connection.run(command);
  }

  listCollections(): Cursor<{ name: string; policy: Policy }> {
    return new Cursor(this.connection, { listCollections: 1 });
  }

  /** The changes of all collections. */
  watch(filter?: Document, options?: WatchOptions): ChangeStream<Document> {
    return this.collection("").watch(filter, options);
  }

  /** Runs `body` and commits its writes. After a conflict it runs `body` again. If `body` throws, nothing is written. */
  async withTransaction<R>(
    body: (transaction: Transaction) => R | Promise<R>,
    { attempts = 100, ...options }: WriteOptions & { attempts?: number } = {},
  ): Promise<R> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await Transaction.run(this.connection, body, options);
      } catch (error) {
        if (!(attempt < attempts && hasCode(error, "E_REV_MISMATCH"))) throw error;
      }
      await setTimeout(Math.random() * Math.min(100, attempt ** 2));
    }
  }

  /** Exchanges changes with a hub. If that has erased the user, it erases the synced documents and fails with E_ERASED. */
  async sync(hub: string | readonly string[], options: SyncOptions): Promise<Document> {
    const getToken = typeof options?.token === "function" ? options.token : undefined;
    const command = withOptions({ sync: hub }, options);
    if (getToken) command.token = await firstToken(this.connection, command, getToken);
    if (command.live && this.renewal) await this.renewal.stop();
    const report = await this.connection.wait(command).finally(() => [this, this.connection].forEach(recheckSoon));
    if (command.live && getToken) this.renewal = new TokenRenewal(this.connection, command, getToken);
    return report;
  }

  /** Has running, caughtUp, counts of changes, and lastFailure of the live sync, or else of the last single one. */
  syncStatus(): Promise<Document> {
    return this.command({ syncStatus: 1 });
  }

  async stopSync(): Promise<void> {
    if (this.renewal) await this.renewal.stop();
    await this.command({ stopSync: 1 });
  }

  /** Keeps the present state of all collections for find's option `snapshot`. */
  async createSnapshot(name: string): Promise<void> {
    await this.command({ createSnapshot: name });
  }

  async dropSnapshot(name: string): Promise<void> {
    await this.command({ dropSnapshot: name });
  }

  /** Resolves when all writes with durability "async" are on disk. */
  async fsync(): Promise<void> {
    await this.command({ fsync: 1 });
  }

  async status(options?: { metrics?: boolean }): Promise<Document> {
    return this.command(withOptions({ status: 1 }, options));
  }

  /** Waits for the commands that were sent, and ends change streams. Later calls fail with E_CLOSED. */
  close(): Promise<void> {
    return this.connection.close();
  }
}
