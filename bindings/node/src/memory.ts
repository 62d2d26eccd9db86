// An agent's memory. docs/agent-memory.md of Lockstep explains ranking, tiers and all fields.
import type { Document } from "bson";
import { withOptions } from "./commands";
import type { Connection } from "./connection";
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
  at?: Date;
  /** What the fact is about. The newest memory with a key supersedes the others. */
  key?: string;
  tags?: readonly string[];
  source?: string;
  tier?: Tier | "auto";
  expiresAt?: Date;
  metadata?: Document;
}

export interface RememberOptions extends MemoryFields, WriteOptions {
  vector?: Embedding;
  /** False skips the search for repeats and contradictions. */
  detect?: boolean;
}

export interface Selection extends Scope {
  limit?: number;
  /** The total length of the results' texts. */
  maxChars?: number;
  tags?: readonly string[];
  filter?: Document;
}

export interface RecallOptions extends Selection {
  vector?: Embedding;
  tiers?: readonly Tier[];
  weights?: Signals;
  minScore?: number;
  now?: Date;
  /** Counts a use of each result. */
  touch?: boolean;
}

export interface Remembered {
  id: string;
  rev: string;
  /** The memories that the text repeats, contradicts or resembles. */
  related: { id: string; type: string; reason: string; text: string }[];
}

export interface StoredMemory extends MemoryFields {
  id: string;
  rev: string;
  text: string;
  tier: Tier;
  uses?: number;
  links?: Document[];
  supersededBy?: string;
  truncated?: boolean;
}

export interface Recalled extends StoredMemory {
  score: number;
  why: string;
  parts: Signals;
}

/** The memories of a collection that belong to one scope. */
export class Memory {
  constructor(
    private readonly connection: Connection,
    private readonly collection: string,
    private readonly scope: Scope,
  ) {}

  remember(text: string, options?: RememberOptions & { id?: string }): Promise<Remembered> {
    return this.run("remember", { text }, options);
  }

  /** The memories that fit best, each with its score and the reason. */
  async recall(query?: string, options?: RecallOptions): Promise<Recalled[]> {
    return (await this.run("recall", { query }, options)).results;
  }

  /** Text search by words alone. Without a query, the newest memories. */
  async search(query?: string, options?: Selection & { ids?: readonly string[]; skip?: number }): Promise<StoredMemory[]> {
    return (await this.run("searchMemories", { query }, options)).results;
  }

  revise(id: string, changes: RememberOptions & { text?: string; expectRev?: string }): Promise<Remembered> {
    return this.run("revise", { id }, changes);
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
  tidy(options?: WriteOptions & { filter?: Document }): Promise<{ examined: number; linked: number; unlinked: number }> {
    return this.run("tidyMemories", {}, options);
  }

  // An undefined user in the scope is sent as null and refused. Leaving it out would show the memories of all users.
  private async run<R = Document>(name: string, fields: Document, options?: Document): Promise<R> {
    return (await this.connection.run(withOptions(withOptions({ [name]: this.collection, ...this.scope }, fields), options))) as R;
  }
}
