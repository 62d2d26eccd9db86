import type { Document } from "bson";
import { bulkWrite } from "./bulk";
import { deleteCommand, keysOf, operators, replacement, updateCommand, withOptions } from "./commands";
import type { Connection } from "./connection";
import { ChangeStream, Cursor, FindCursor } from "./cursor";
import { insertMany, setId, withoutEmptyId } from "./insert";
import type {
  AggregateOptions, Change, DeleteOptions, DeleteResult, Direction, Filter, FindOneAndUpdateOptions, FindOptions, IdOf, IndexOptions,
  InsertManyOptions, InsertManyResult, InsertOneResult, InsertOptions, Keys, PickOptions, Policy, UpdateFilter, UpdateOptions,
  UpdateResult, Versioned, WatchOptions, WithId, BulkOperation, BulkWriteOptions, BulkWriteResult, Update,
} from "./types";

/** Has the methods of the mongodb driver's collections. A write resolves when it survives a power loss. Failures are LockstepErrors. */
export class Collection<T extends Document = Document> {
  constructor(
    private readonly connection: Connection,
    readonly collectionName: string,
  ) {}

  /** A document without an _id gets a UUID, which is also added to the object. */
  async insertOne(document: T, options?: InsertOptions): Promise<InsertOneResult<T>> {
    const command = withOptions({ insert: this.collectionName, documents: [withoutEmptyId(document)] }, options);
    const { ids, rev } = await this.connection.write(command);
    setId(document, ids[0]);
    return { acknowledged: true, insertedId: ids[0], rev };
  }

  /** By default it stops at the first refused document. */
  async insertMany(documents: readonly T[], options?: InsertManyOptions): Promise<InsertManyResult<T>> {
    const insertedIds = await insertMany<IdOf<T>>(this.connection, withOptions({ insert: this.collectionName }, options), documents);
    return { acknowledged: true, insertedCount: insertedIds.length, insertedIds };
  }

  /** Not atomic, and at most 48 MB. After a refused operation, the error's details have `writeErrors` and the counts. */
  bulkWrite(operations: readonly BulkOperation<T>[], options?: BulkWriteOptions): Promise<BulkWriteResult> {
    return bulkWrite(this.connection, this.collectionName, operations, options);
  }

  async updateOne(filter: Filter<T>, update: Update<T>, options?: UpdateOptions): Promise<UpdateResult<T>> {
    return this.runUpdate(updateCommand(this.collectionName, filter, operators(update), false, options));
  }

  async updateMany(filter: Filter<T>, update: Update<T>, options?: UpdateOptions): Promise<UpdateResult<T>> {
    return this.runUpdate(updateCommand(this.collectionName, filter, operators(update), true, options));
  }

  async replaceOne(filter: Filter<T>, document: T | Omit<T, "_id">, options?: UpdateOptions): Promise<UpdateResult<T>> {
    return this.runUpdate(updateCommand(this.collectionName, filter, replacement(document), false, options));
  }

  async deleteOne(filter: Filter<T>, options?: DeleteOptions): Promise<DeleteResult> {
    return this.runDelete(deleteCommand(this.collectionName, filter, false, options));
  }

  async deleteMany(filter: Filter<T>, options?: DeleteOptions): Promise<DeleteResult> {
    return this.runDelete(deleteCommand(this.collectionName, filter, true, options));
  }

  async findOneAndUpdate(filter: Filter<T>, update: Update<T>, options?: FindOneAndUpdateOptions): Promise<WithId<T> | null> {
    return this.findAndModify({ query: filter, update: operators(update) }, options);
  }

  async findOneAndReplace(filter: Filter<T>, document: T | Omit<T, "_id">, options?: FindOneAndUpdateOptions): Promise<WithId<T> | null> {
    return this.findAndModify({ query: filter, update: replacement(document) }, options);
  }

  findOneAndDelete(filter: Filter<T>, options?: DeleteOptions & PickOptions): Promise<WithId<T> | null> {
    return this.findAndModify({ query: filter, remove: true }, options);
  }

  /** The document with this _id. The id is a value, never a filter. */
  async get(id: IdOf<T>): Promise<WithId<T> | null> {
    return this.connection.getDocument(this.collectionName, id) as WithId<T> | null | Promise<WithId<T> | null>;
  }

  /** The document with its revision and times. */
  async getVersioned(id: IdOf<T>): Promise<Versioned<T> | null> {
    const { document, rev, updatedAt, expiresAt } = await this.connection.get(this.collectionName, id);
    return document && { document, rev, updatedAt, expiresAt };
  }

  find(filter: Filter<T> = {}, options: FindOptions = {}): FindCursor<WithId<T>> {
    return new FindCursor(this.connection, withOptions({ find: this.collectionName, filter }, { ...options, sort: keysOf(options.sort) }));
  }

  async findOne(filter: Filter<T> = {}, options?: FindOptions): Promise<WithId<T> | null> {
    const id: unknown = filter?._id;
    const isById = (typeof id === "string" || typeof id === "number") && Object.keys(filter).length === 1;
    return isById && !options ? this.get(id as IdOf<T>) : this.find(filter, options).limit(1).next();
  }

  async countDocuments(filter: Filter<T> = {}): Promise<number> {
    return (await this.connection.run({ count: this.collectionName, query: filter })).n;
  }

  /** The exact number. */
  estimatedDocumentCount(): Promise<number> {
    return this.countDocuments();
  }

  async distinct<V = unknown>(key: string, filter: Filter<T> = {}): Promise<V[]> {
    return (await this.connection.run({ distinct: this.collectionName, key, query: filter })).values;
  }

  aggregate<R = Document>(pipeline: readonly Document[], options?: AggregateOptions): Cursor<R> {
    return new Cursor(this.connection, withOptions({ aggregate: this.collectionName, pipeline }, options));
  }

  /** Changes from now on. The filter applies to the changed documents; deletions always pass. Throws if the filter is wrong. */
  watch(filter: Filter<T> = {}, { resumeAfter, ...options }: WatchOptions = {}): ChangeStream<T> {
    return new ChangeStream(this.connection, withOptions({ watch: this.collectionName, filter }, { after: resumeAfter, ...options }));
  }

  /** Resolves to the name when the index is built. */
  async createIndex(keys: Keys<Direction | "text" | "vector">, options: IndexOptions = {}): Promise<string> {
    const key = keysOf(keys) ?? [];
    await this.connection.run({ createIndexes: this.collectionName, indexes: [withOptions({ key }, options)] });
    return options.name || [...key].flat().join("_");
  }

  /** The indexes before one that fails stay. */
  async createIndexes(indexes: readonly (IndexOptions & { key: Keys<Direction | "text" | "vector"> })[]): Promise<string[]> {
    const names = [];
    for (const { key, ...options } of indexes) names.push(await this.createIndex(key, options));
    return names;
  }

  async indexExists(names: string | readonly string[]): Promise<boolean> {
    const indexes = await this.listIndexes().toArray();
    return [names].flat().every((name) => name === "_id_" || indexes.some((index) => index.name === name));
  }

  /** Deletes all documents, the indexes and the policy. Sync passes that on. Old versions stay in the history. */
  async drop(): Promise<boolean> {
    await this.connection.run({ drop: this.collectionName });
    return true;
  }

  async dropIndex(name: string): Promise<void> {
    await this.connection.run({ dropIndexes: this.collectionName, index: name });
  }

  dropIndexes(): Promise<void> {
    return this.dropIndex("*");
  }

  listIndexes(): Cursor<IndexOptions & { key: Document; name: string; state: string }> {
    return new Cursor(this.connection, { listIndexes: this.collectionName });
  }

  /** Replaces the whole policy. */
  async setPolicy(policy: Policy): Promise<void> {
    await this.connection.run({ setPolicy: this.collectionName, policy });
  }

  /** The kept versions of a document. */
  history(id: IdOf<T>): Promise<Change<T>[]> {
    return new Cursor<Change<T>>(this.connection, { history: this.collectionName, id }).toArray();
  }

  /** The update that turns one version into the other. */
  async diff(id: IdOf<T>, fromRev: string, toRev: string): Promise<UpdateFilter<T>> {
    return (await this.connection.run({ diff: this.collectionName, id, from: fromRev, to: toRev })).update;
  }

  /** Writes an old version again. Resolves to the new revision, unless nothing changed. */
  async restore(id: IdOf<T>, rev: string): Promise<string | undefined> {
    return (await this.connection.run({ restore: this.collectionName, id, rev })).rev;
  }

  /** Deletes a document with all its versions, also from snapshots. */
  purge(id: IdOf<T>): Promise<DeleteResult> {
    return this.runDelete({ purge: this.collectionName, id });
  }

  private async runUpdate(command: Document): Promise<UpdateResult<T>> {
    const { n, nModified: modifiedCount, upserted = [], rev } = await this.connection.write(command);
    const upsertedCount = upserted.length;
    return { acknowledged: true, matchedCount: n - upsertedCount, modifiedCount, upsertedCount, upsertedId: upserted[0]?._id ?? null, rev };
  }

  private async runDelete(command: Document): Promise<DeleteResult> {
    return { acknowledged: true, deletedCount: (await this.connection.write(command)).n };
  }

  private async findAndModify(change: Document, options: FindOneAndUpdateOptions = {}): Promise<WithId<T> | null> {
    const { returnDocument = "before", projection, sort, ...others } = options;
    if (returnDocument !== "before" && returnDocument !== "after") throw new TypeError('returnDocument must be "before" or "after"');
    const named = { fields: projection, sort: keysOf(sort), new: returnDocument === "after" || undefined, ...others };
    return (await this.connection.run(withOptions({ findAndModify: this.collectionName, ...change }, named))).value;
  }
}
