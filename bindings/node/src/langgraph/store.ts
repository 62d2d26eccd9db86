// LangGraph's store. An item is one document with its vectors, in the same layout as in the Python package.
import { BaseStore } from "@langchain/langgraph-checkpoint";
import type * as graph from "@langchain/langgraph-checkpoint";
import type { DBRef, Document } from "bson";
import { encode } from "../codec.js";
import type { Collection } from "../collection.js";
import { Embedder } from "../embedder.js";
import { hasCode } from "../errors.js";
import { digest, ignoreReadOnly, indexed } from "../records.js";
import { recheckSoon, Reembedding, warn } from "../reembedding.js";
import type { Store } from "../store.js";
import { textsAt } from "./indexed_texts.js";
import { matching, pathOf, under } from "./item_queries.js";

export interface LockstepIndexConfig extends Omit<graph.IndexConfig, "embeddings"> {
  embeddings: Pick<graph.IndexConfig["embeddings"], "embedDocuments" | "embedQuery"> | Embedder;
  /** Items are embedded again when this name changes. */
  model?: string;
}

const projection = { vectors: 0, texts: 0, text: 0 } as const;
// Release 0.4.0 changes a value, but not its `text` and `at`. Within the millisecond of our put, only its array in `texts` shows that.
const HAS_STALE_TEXT = { $or: [{ $ne: ["$at", "$updatedAt"] }, { $and: [{ $isArray: "$texts" }, { $eq: ["$putAt", "$at"] }, "$text"] }] };
const SCORE_UNIT = 65_536;
const RECALL_LIMIT = 1000;
const TEXT_BYTES = 64 << 10; // of a memory
const RANKED_VALUE_BYTES = 900_000; // with its text, a larger value might exceed a hub's limit

function embedderOf({ embeddings, dims, model = `${dims} dimensions` }: LockstepIndexConfig): Embedder {
  if (embeddings instanceof Embedder) return embeddings;
  if (!embeddings?.embedDocuments) throw new TypeError("index.embeddings must be LangChain's Embeddings or an Embedder");
  return new Embedder({ model, embed: (texts) => embeddings.embedDocuments(texts), embedQuery: (text) => embeddings.embedQuery(text) });
}

function vectorFields(vectors: Float32Array[]): Document {
  return { vectors: Object.fromEntries(vectors.map((vector, slot) => [`v${slot}`, vector])), vectorLength: vectors[0].length };
}

function stringsOf(value: unknown): string[] {
  if (value && typeof value === "object") return Object.values(value).flatMap(stringsOf);
  return typeof value === "string" || typeof value === "number" ? [String(value)] : [];
}

function cut(text: string): string {
  return new TextDecoder().decode(Buffer.from(text).subarray(0, TEXT_BYTES), { stream: true });
}

/** Makes an item a memory that recall ranks. Its namespace is its scope, so that equal keys of two namespaces are unrelated. */
function memoryFields(path: string, value: unknown, texts: string[], at: Date): Document {
  const text = cut(texts.join("\n"));
  return { text: text && encode({ value }).length <= RANKED_VALUE_BYTES ? text : null, agent: digest(path), at, putAt: null };
}

const labelsOf = (path: string) => path.split(".").slice(0, -1);

/** bson reads an object with "$ref" and "$id", as in a JSON Schema, as a DBRef. It also splits "$ref" at a single dot. */
function withoutDbRefs(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutDbRefs);
  if (!(value instanceof Object)) return value;
  if (Object.getPrototypeOf(value) === Object.prototype) return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, withoutDbRefs(part)]));
  // As an ES module, this file has another copy of bson's classes than the one that decodes.
  const { _bsontype, db, collection, oid, fields } = value as DBRef;
  return _bsontype === "DBRef" ? withoutDbRefs({ $ref: db == null ? collection : `${db}.${collection}`, $id: oid, ...fields }) : value;
}

function refuseDbRef(name: string, value: Document): unknown {
  if (typeof value?.$ref !== "string" || typeof value.$db !== "string" || value.$id == null) return value;
  throw new TypeError(`the object in "${name}" has $ref, $id and $db, and would not read back as it is; rename one of these fields`);
}

function itemOf({ path, key, value, createdAt, updatedAt, _score }: Document): graph.SearchItem {
  return { namespace: labelsOf(path), key, value: withoutDbRefs(value) as Document, createdAt, updatedAt, ...(_score !== undefined && { score: _score / SCORE_UNIT }) };
}

function fits(namespace: string[], { matchType, path }: graph.MatchCondition): boolean {
  const start = matchType === "prefix" ? 0 : namespace.length - path.length;
  return namespace.length >= path.length && path.every((label, at) => label === "*" || label === namespace[start + at]);
}

/** Keeps the items of graphs in one collection. The caller closes the store. */
export class LockstepStore extends BaseStore {
  readonly indexConfig?: LockstepIndexConfig;
  private readonly embedder?: Embedder;
  private readonly name: string;
  private readonly items: () => Promise<Collection>;

  constructor(private readonly documents: Store, options: { collection?: string; index?: LockstepIndexConfig } = {}) {
    super();
    this.name = options.collection ?? "langgraph_items";
    this.items = indexed(documents, this.name, ["path"]);
    this.indexConfig = options.index;
    this.embedder = options.index && embedderOf(options.index);
  }

  /** As in LangGraph's own stores, the reads do not see the writes of their batch. The writes are atomic. */
  async batch<Op extends graph.Operation[]>(operations: Op): Promise<graph.OperationResults<Op>> {
    const items = await this.items();
    const puts = new Map<string, graph.PutOperation>();
    const results = await Promise.all(operations.map(async (op) => {
      if ("namespacePrefix" in op) return (await this.find(items, op)).map(itemOf);
      if (!("key" in op)) return this.namespaces(items, op);
      const id = digest(pathOf(op.namespace), op.key);
      if (!("value" in op)) return items.get(id).then((document) => document && itemOf(document));
      if (op.value === undefined) throw new TypeError(`the value for the key "${op.key}" is undefined; use delete to remove an item`);
      puts.set(id, { ...op, value: JSON.parse(JSON.stringify(op.value), refuseDbRef) });
      return null;
    }));
    await this.write([...puts]);
    return results as graph.OperationResults<Op>;
  }

  /** Embeds the indexed items that have no vectors of the current model, and resolves to their number. */
  async reembed(): Promise<number> {
    return (await this.reembedding(await this.items(), []).run()).count;
  }

  private reembedding(items: Collection, prefix: string[]): Reembedding {
    if (!this.embedder) throw new TypeError("reembed needs new LockstepStore(store, {index})");
    return new Reembedding(items, under(prefix), this.embedder, "texts", vectorFields, this.indexConfig?.dims);
  }

  private async namespaces(items: Collection, op: graph.ListNamespacesOperation): Promise<string[][]> {
    const { matchConditions = [], maxDepth, offset = 0, limit = Infinity } = op;
    const prefix = [...(matchConditions.find(({ matchType }) => matchType === "prefix")?.path ?? []), "*"];
    const paths = (await items.distinct("path", under(prefix.slice(0, prefix.indexOf("*"))))) as string[];
    const fitting = paths.map(labelsOf).filter((labels) => matchConditions.every((condition) => fits(labels, condition)));
    return [...new Set(fitting.map((labels) => pathOf(labels.slice(0, maxDepth))))].sort().slice(offset, offset + limit).map(labelsOf);
  }

  private async find(items: Collection, { namespacePrefix, filter, query, limit = 10, offset = 0 }: graph.SearchOperation): Promise<Document[]> {
    if (limit === 0) return [];
    const wanted = { ...under(namespacePrefix), ...matching(filter) };
    if (query && this.embedder) {
      try {
        const vector = await this.embedder.query(query, this.indexConfig?.dims);
        await this.reembedding(items, namespacePrefix).catchUp(this.documents, this.name);
        return (await this.nearest(items, wanted, vector, offset + limit)).slice(offset);
      } catch (error) {
        if (!hasCode(error, "E_EMBEDDING")) throw error;
        warn("the search returns the newest items instead of the nearest", error);
      }
    } else if (query?.trim()) {
      return (await this.recalled(items, namespacePrefix, wanted, query, offset + limit)).slice(offset);
    }
    return items.find(wanted, { projection, sort: { updatedAt: -1 }, skip: offset, limit }).toArray();
  }

  /** For the items that an older package, or a store with a model, has written. */
  private async addTexts(items: Collection, prefix: string[]): Promise<void> {
    const stale = items.find({ ...under(prefix), $expr: HAS_STALE_TEXT }, { projection: { path: 1, value: 1, updatedAt: 1 } });
    for await (const { _id, path, value, updatedAt } of stale) {
      const $set = memoryFields(path, value, stringsOf(value), updatedAt);
      await items.updateOne({ _id, updatedAt }, { $set }, { bookkeeping: true, durability: "async" });
    }
  }

  /** The items that recall finds, and then the newest of the others. */
  private async recalled(items: Collection, prefix: string[], filter: Document, query: string, limit: number): Promise<Document[]> {
    await this.addTexts(items, prefix).catch(ignoreReadOnly);
    const paths = await items.distinct("path", under(prefix));
    if (!paths.length) return [];
    const scope = paths.length === 1 && { agent: digest(paths[0]) };
    const recall = { recall: this.name, query: cut(query), filter, limit: Math.min(limit, RECALL_LIMIT), ...scope };
    const { results } = await this.documents.command(recall);
    const found: Document[] = [];
    for (const { id, score } of results) {
      const item = await items.get(id);
      if (item) found.push({ ...item, _score: score * SCORE_UNIT });
    }
    if (found.length >= limit) return found;
    const others = { ...filter, _id: { $nin: found.map(({ _id }) => _id) } };
    return found.concat(await items.find(others, { projection, sort: { updatedAt: -1 }, limit: limit - found.length }).toArray());
  }

  /** An item scores as its best vector. Items without vectors come last. */
  private async nearest(items: Collection, wanted: Document, vector: Float32Array, limit: number): Promise<Document[]> {
    const comparable = { vectorModel: this.embedder?.model, vectorLength: vector.length };
    const best = new Map<unknown, Document>();
    for (let slot = 0; ; slot++) {
      const near = { [`vectors.v${slot}`]: vector };
      const hits = await items.find({ ...wanted, ...comparable }, { projection, limit, near, withMeta: true }).toArray();
      if (!hits.length) break;
      for (const hit of hits) if (hit._score > (best.get(hit._id)?._score ?? -Infinity)) best.set(hit._id, hit);
    }
    const ranked = [...best.values()].sort((a, b) => b._score - a._score || (a._id < b._id ? -1 : 1));
    if (ranked.length >= limit) return ranked.slice(0, limit);
    const rest = items.find({ ...wanted, $nor: [comparable] }, { projection, sort: { updatedAt: -1 }, limit: limit - ranked.length });
    return ranked.concat(await rest.toArray());
  }

  private textsOf({ value, index }: graph.PutOperation): string[] {
    if (index === false) return [];
    if (!index && !this.indexConfig) return stringsOf(value);
    return (index ?? this.indexConfig?.fields ?? ["$"]).flatMap((path) => textsAt(value, path));
  }

  private async write(puts: [string, graph.PutOperation][]): Promise<void> {
    const texts = puts.map(([, op]) => this.textsOf(op));
    let failure: unknown;
    const vectors = await this.embedder?.documents(texts.flat(), this.indexConfig?.dims).catch((error) => void (failure = error));
    const embedded = texts.map(({ length }) =>
      vectors && length ? { ...vectorFields(vectors.splice(0, length)), vectorModel: this.embedder?.model } : { vectors: null, vectorModel: null });
    const now = new Date();
    await this.documents.withTransaction((transaction) => {
      for (const [at, [_id, { namespace, key, value }]] of puts.entries()) {
        const [path, toEmbed] = [pathOf(namespace), this.embedder ? texts[at] : []];
        const ranked = toEmbed.length ? { text: null, at: null } : { ...memoryFields(path, value, texts[at], now), texts: null, putAt: now };
        const $set = { path, key, value, updatedAt: now, ttl: null, expires: null, texts: toEmbed, ...embedded[at], ...ranked };
        if (value === null) transaction.deleteOne(this.name, { _id });
        else transaction.updateOne(this.name, { _id }, { $set, $setOnInsert: { createdAt: now } }, { upsert: true });
      }
    });
    if (!failure) return;
    recheckSoon(this.documents);
    warn("the items were stored without vectors", failure);
  }
}
