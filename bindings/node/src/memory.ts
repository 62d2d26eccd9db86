// An agent's memory. docs/agent-memory.md of Lockstep explains ranking, tiers and all fields.
import type { Document } from "bson";
import { Collection } from "./collection";
import { withOptions } from "./commands";
import type { Connection } from "./connection";
import { Embedder } from "./embedder";
import { LockstepError } from "./errors";
import { localEmbedder } from "./local_embedder";
import { recheckSoon, Reembedding, warn } from "./reembedding";
import type { Embedding, WriteOptions } from "./types";

export type Tier = "working" | "long-term" | "archive";
export type Signals = Partial<Record<"words" | "vector" | "importance" | "recency" | "trust" | "thread" | "author" | "time", number>>;

export interface Scope {
  user?: string;
  agent?: string;
}

export interface MemoryFields extends Scope {
  /** 0 to 1. */
  importance?: number;
  /** 0 to 1. */
  trust?: number;
  /** When it happened, or when the fact begins to hold. */
  at?: Date;
  /** Without a `timeZone`, an `at` of exactly midnight UTC is a day without a time, unless this repeats it. */
  timedAt?: Date;
  /** When the fact stops holding. */
  validUntil?: Date;
  /** As `timedAt`, for `validUntil`. */
  timedUntil?: Date;
  /** What the fact is about. A fact holds until the next one with its key begins. */
  key?: string;
  tags?: readonly string[];
  source?: string;
  /** The conversation that the text is a turn of. */
  thread?: string;
  /** Who said it. */
  author?: string;
  /** The embedding model that made the vector. */
  vectorModel?: string;
  tier?: Tier | "auto";
  expiresAt?: Date;
  metadata?: Document;
}

export interface RememberOptions extends MemoryFields, WriteOptions {
  vector?: Embedding;
  /** False skips the search for repeats and contradictions. */
  detect?: boolean;
}

/** A day such as "2026-03-10". It stands for its start in the memory's `timeZone`, or else in UTC. */
export type Day = `${number}-${number}-${number}`;

/** The options, with a day allowed in place of these dates. */
export type WithDays<Options, Dates extends keyof Options> = Omit<Options, Dates> & { [Field in Dates]?: Date | Day };

export interface Selection extends Scope {
  limit?: number;
  /** The total length of the results' texts. */
  maxChars?: number;
  tags?: readonly string[];
  filter?: Document;
}

export interface RecallOptions extends Selection {
  vector?: Embedding;
  /** Compares only the vectors of this model. */
  vectorModel?: string;
  tiers?: readonly Tier[];
  weights?: Signals;
  /** The least score relative to the best match of this query. */
  minScore?: number;
  /** The least `score`. With 0.3, most unrelated questions get nothing. */
  threshold?: number;
  now?: Date;
  /** The zone of days such as "yesterday": an IANA name or an offset. By default that of store.memory(), or the machine's. */
  timeZone?: string;
  /** Returns only the memories that hold at this time. */
  asOf?: Date;
  /** Counts a use of each result. */
  touch?: boolean;
}

export interface Remembered {
  id: string;
  rev: string;
  /** The memories that the text repeats, contradicts or resembles. */
  related: { id: string; type: string; reason: string; text: string }[];
  /** For example, why the memory has no vector. */
  warning?: string;
}

export interface StoredMemory extends MemoryFields {
  id: string;
  rev: string;
  text: string;
  tier: Tier;
  uses?: number;
  links?: Document[];
  supersededBy?: string;
  /** Concurrent versions from other devices: `rev` with the fields that differ, or with `forgotten`. */
  conflicts?: Document[];
  truncated?: boolean;
}

export interface Recalled extends StoredMemory {
  score: number;
  why: string;
  parts: Signals;
  /** Set if the fact has ended, or has not begun, at the time that was asked for. */
  validity?: "ended" | "future";
}

/** The memories of a collection that belong to one scope. */
export class Memory {
  constructor(
    private readonly connection: Connection,
    private readonly collection: string,
    private readonly scope: Scope,
    private embedder?: Embedder | string,
    private readonly timeZone?: string,
  ) {
    if (embedder && typeof embedder !== "string" && !(embedder instanceof Embedder)) {
      throw new TypeError("embedder must be new Embedder({model, embed}), or the directory of a local model");
    }
  }

  remember(text: string, options?: WithDays<RememberOptions, "at" | "validUntil"> & { id?: string }): Promise<Remembered> {
    return this.runEmbedded("remember", text, { text }, options);
  }

  /** The memories that fit best, each with its score and the reason. */
  async recall(query?: string, options?: WithDays<RecallOptions, "asOf" | "now">): Promise<Recalled[]> {
    return (await this.runEmbedded("recall", query, { query }, options)).results;
  }

  /** Text search by words alone. Without a query, the newest memories. */
  async search(query?: string, options?: Selection & { ids?: readonly string[]; skip?: number }): Promise<StoredMemory[]> {
    return (await this.run("searchMemories", { query }, options)).results;
  }

  revise(id: string, changes: WithDays<RememberOptions, "at" | "validUntil"> & { text?: string; expectRev?: string }): Promise<Remembered> {
    return this.runEmbedded("revise", changes?.text, { id }, changes);
  }

  /** Resolves to whether the memory existed. Its old versions stay in the history unless purge is true. */
  async forget(id: string, options?: WriteOptions & { purge?: boolean }): Promise<boolean> {
    return (await this.run("forget", { id }, options)).n > 0;
  }

  async link(from: string, to: string, options?: WriteOptions & { type?: string; remove?: boolean }): Promise<void> {
    await this.run("link", { from, to }, options);
  }

  /** The versions of a memory, newest first. */
  async history(id: string, options?: { limit?: number }): Promise<Document[]> {
    return (await this.run("memoryHistory", { id }, options)).versions;
  }

  /** Counts by tier, tag, user and agent. */
  summary(): Promise<Document> {
    return this.run("memorySummary", {});
  }

  /** Links repeats and contradictions among memories that came by sync or import. */
  async tidy(options?: WriteOptions & { filter?: Document }): Promise<{ examined: number; linked: number; unlinked: number }> {
    return this.run("tidyMemories", {}, options);
  }

  /** Embeds the memories that have no vector of the embedder's model, and resolves to their number. After an error, call it again. */
  async reembed(): Promise<number> {
    const embedder = typeof this.embedder === "string" ? await this.load(this.embedder) : this.embedder;
    if (!embedder) throw new TypeError("reembed needs store.memory({embedder})");
    return (await this.reembedding(embedder).run()).count;
  }

  private async load(directory: string): Promise<Embedder> {
    this.embedder = await localEmbedder(this.connection, directory);
    return this.embedder;
  }

  private reembedding(embedder: Embedder): Reembedding {
    const scope = Object.fromEntries(Object.entries(this.scope).map(([name, value]) => [name, { $eq: value }]));
    const fieldsOf = ([vector]: Float32Array[]) => ({ vector, vectorLength: vector.length });
    return new Reembedding(new Collection(this.connection, this.collection), scope, embedder, "text", fieldsOf);
  }

  /** Adds the vector of the text. If there is none to be had, runs the command without it and warns. */
  private async runEmbedded<R = Document>(name: string, text: unknown, fields: Document, options?: Document): Promise<R> {
    const embedder = typeof this.embedder === "string" ? await this.load(this.embedder) : this.embedder;
    if (embedder && options?.vector) return this.run(name, fields, { vectorModel: embedder.model, ...options });
    if (!embedder || typeof text !== "string" || !text.trim()) return this.run(name, fields, options);
    const isRecall = name === "recall";
    try {
      const vector = isRecall ? await embedder.query(text) : (await embedder.documents([text]))[0];
      if (isRecall) await this.reembedding(embedder).catchUp(this.connection, this.collection);
      return await this.run(name, { ...fields, vector, vectorModel: embedder.model }, options);
    } catch (error) {
      if (!(error instanceof LockstepError && (error.code === "E_EMBEDDING" || error.field === "vector"))) throw error;
      const reply = await this.run<R>(name, fields, options);
      recheckSoon(this.connection);
      return { ...reply, warning: warn(isRecall ? "recall ranked without vectors" : "the memory was stored without a vector", error) };
    }
  }

  // An undefined user in the scope is sent as null and refused. Leaving it out would show the memories of all users.
  private async run<R = Document>(name: string, fields: Document, options?: Document): Promise<R> {
    const command = withOptions(withOptions({ [name]: this.collection, ...this.scope }, fields), options);
    if (this.timeZone !== undefined && name !== "forget" && name !== "link") command.timeZone ??= this.timeZone;
    return (await this.connection.run(command)) as R;
  }
}
