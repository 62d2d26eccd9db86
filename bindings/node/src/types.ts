// The arguments and results of collections. docs/documents.md of Lockstep explains the fields.
import type { Document, UUID } from "bson";

/** A document without an _id gets a UUID. */
export type IdOf<T> = "_id" extends keyof T ? NonNullable<T["_id"]> : UUID;
export type WithId<T> = T & { _id: IdOf<T> };
export type Embedding = readonly number[] | Float32Array | Float64Array;

type Match<V> = V | null | (V extends string ? RegExp : never) | (V extends readonly (infer E)[] ? E | RegExp : never);
type Operators = { [operator: `$${string}`]: unknown };
/** Known fields are checked against their types. Dotted paths and operators are free. */
export type Filter<T> = { [K in keyof T]?: Match<T[K]> | Operators } & Document;
export type UpdateFilter<T> = { $set?: Partial<T> & Document; $setOnInsert?: Partial<T> & Document } & Operators;
/** Operators, or the stages of a pipeline. */
export type Update<T> = UpdateFilter<T> | readonly Document[];
export type Direction = 1 | -1 | "asc" | "desc" | "ascending" | "descending";
export type Keys<V> = string | Record<string, V> | Map<string, V> | readonly (string | readonly [string, V])[];
export type Sort = Keys<Direction | { $meta: "textScore" }>;

export interface WriteOptions {
  /** "sync", the default: the promise resolves when the write survives a power loss. "async": when it can be read. */
  durability?: "sync" | "async";
  /** A name for the audit trail. */
  actor?: string;
}

export interface InsertOptions extends WriteOptions {
  expiresAt?: Date;
}

export interface InsertManyOptions extends InsertOptions {
  /** False goes on after a refused document. */
  ordered?: boolean;
  /** All or none, for up to 10,000 documents. */
  atomic?: boolean;
}

export interface DeleteOptions extends WriteOptions {
  /** Fails with E_REV_MISMATCH unless the document has this revision. */
  expectRev?: string;
  /** Revisions that lost a conflict of sync, and that this write settles. */
  resolves?: string[];
}

export interface UpdateOptions extends InsertOptions, DeleteOptions {
  upsert?: boolean;
  arrayFilters?: Document[];
  /** For derived data: in a sync, the change loses against every other write. */
  bookkeeping?: boolean;
}

export interface PickOptions {
  sort?: Sort;
  projection?: Document;
}

export interface FindOneAndUpdateOptions extends UpdateOptions, PickOptions {
  returnDocument?: "before" | "after";
}

export interface FindOptions extends PickOptions {
  skip?: number;
  limit?: number;
  batchSize?: number;
  /** The name of an index. */
  hint?: string;
  noScan?: boolean;
  /** Orders by nearness of a field's vector. */
  near?: Record<string, Embedding>;
  metric?: "cosine" | "dot" | "euclidean";
  /** Compares all vectors, even if there is a vector index. */
  exact?: boolean;
  numCandidates?: number;
  /** Adds the passages that match $text. */
  highlight?: boolean;
  withMeta?: boolean;
  showExpired?: boolean;
  asOf?: number;
  asOfTime?: Date;
  snapshot?: string;
}

export interface AggregateOptions {
  batchSize?: number;
  memoryBytesMax?: number;
  workStepsMax?: number;
}

export interface IndexOptions {
  name?: string;
  unique?: boolean;
  sparse?: boolean;
  expireAfterSeconds?: number;
  partialFilterExpression?: Document;
  /** "none", or a language of Snowball, such as "english" or "german". */
  default_language?: string;
  foldAccents?: boolean;
}

export interface Policy {
  history_ms?: number;
  versions_max?: number;
  expire_after_ms?: number;
  append_only?: boolean;
  /** The hub merges concurrent changes of a document by field. */
  merge_fields?: boolean;
  schema?: Document;
  schema_warns?: boolean;
}

export interface WatchOptions {
  /** The resumeToken of an earlier stream. */
  resumeAfter?: number;
  newestOnly?: boolean;
}

export interface InsertOneResult<T> {
  acknowledged: true;
  insertedId: IdOf<T>;
  rev: string;
}

export interface InsertManyResult<T> {
  acknowledged: true;
  insertedCount: number;
  insertedIds: IdOf<T>[];
}

export interface UpdateResult<T> {
  acknowledged: true;
  matchedCount: number;
  modifiedCount: number;
  upsertedCount: number;
  upsertedId: IdOf<T> | null;
  /** Of the last document that was written. */
  rev?: string;
}

export type BulkOperation<T> =
  | { insertOne: { document: T } }
  | { updateOne: BulkUpdate<T> }
  | { updateMany: BulkUpdate<T> }
  | { replaceOne: { filter: Filter<T>; replacement: T | Omit<T, "_id">; upsert?: boolean } }
  | { deleteOne: { filter: Filter<T> } }
  | { deleteMany: { filter: Filter<T> } };

export interface BulkUpdate<T> {
  filter: Filter<T>;
  update: Update<T>;
  upsert?: boolean;
  arrayFilters?: Document[];
}

export interface BulkWriteOptions extends WriteOptions {
  ordered?: boolean;
}

/** The ids are listed by the index of their operation. */
export interface BulkWriteResult {
  insertedCount: number;
  matchedCount: number;
  modifiedCount: number;
  deletedCount: number;
  upsertedCount: number;
  insertedIds: Record<number, unknown>;
  upsertedIds: Record<number, unknown>;
}

export interface DeleteResult {
  acknowledged: true;
  deletedCount: number;
}

export interface Versioned<T> {
  document: WithId<T>;
  rev: string;
  updatedAt: Date;
  expiresAt?: Date;
}

export interface Change<T> {
  sequence: number;
  rev: string;
  time: Date;
  op: "put" | "delete" | "expire" | "purge";
  collection: string;
  id: IdOf<T>;
  /** Only with "put". */
  document?: WithId<T>;
}
