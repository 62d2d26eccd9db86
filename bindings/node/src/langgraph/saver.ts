// LangGraph's checkpointer. A channel's value is stored once for each of its versions, and checkpoints refer to it.
// In a synced store each run keeps its own copy, because another store may be deleting the values of earlier runs.
import { randomInt, randomUUID } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { BaseCheckpointSaver, maxChannelVersion, TASKS, WRITES_IDX_MAP } from "@langchain/langgraph-checkpoint";
import type * as graph from "@langchain/langgraph-checkpoint";
import type { Document } from "bson";
import { digest, incomplete, Pruned, Records } from "../records.js";
import type { Store } from "../store.js";

type Config = graph.CheckpointTuple["config"];

const RUNS_MAX = 100_000;

function ignorePruned(error: unknown): undefined {
  if (error instanceof Pruned) return undefined;
  throw error;
}

/** Ids often come from a request. An object must not become a query operator. */
function idOf(name: string, value: unknown): string {
  if (typeof value === "string" || typeof value === "number") return String(value);
  throw new TypeError(`${name} must be a string; pass {configurable: {${name}: "..."}}`);
}

function placeOf({ configurable: given = {} }: Config): { thread: string; ns: string; id: string | null } {
  const id = given.checkpoint_id ? idOf("checkpoint_id", given.checkpoint_id) : null;
  return { thread: idOf("thread_id", given.thread_id), ns: idOf("checkpoint_ns", given.checkpoint_ns ?? ""), id };
}

function configOf(thread_id: string, checkpoint_ns: string, checkpoint_id: string): Config {
  return { configurable: { thread_id, checkpoint_ns, checkpoint_id } };
}

/** Keeps the checkpoints of graphs in one collection. The caller closes the store. */
export class LockstepSaver extends BaseCheckpointSaver {
  private readonly records: Records;
  /** By thread and namespace. The id is a part of the keys of the current run's values. */
  private readonly runs = new Map<string, { id: string; puts: number }>();

  constructor(store: Store, { collection = "checkpoints", serde }: { collection?: string; serde?: graph.SerializerProtocol } = {}) {
    super(serde);
    this.records = new Records(store, collection);
  }

  /** The random fraction keeps the values of two branches of a thread apart, also if two stores wrote them. */
  override getNextVersion(current: number | undefined): number {
    return Math.floor(current ?? 0) + 1 + randomInt(2 ** 47) / 2 ** 48;
  }

  async put(config: Config, checkpoint: graph.Checkpoint, metadata: graph.CheckpointMetadata, newVersions: graph.ChannelVersions): Promise<Config> {
    const { thread, ns, id: parent } = placeOf(config);
    const position = checkpoint.id;
    const key = digest("checkpoint", ns, position);
    const records: Document[] = [];
    const run = this.runs.get(digest(thread, ns));
    const copiesAll = run && run.puts++ === 0 && parent;
    const keepValue = async ([channel, value]: [string, unknown]) => {
      const key = digest(`value${run?.id ?? ""}`, ns, channel, checkpoint.channel_versions[channel] ?? position);
      if (!copiesAll && newVersions && !Object.hasOwn(newVersions, channel)) {
        if (await this.records.get(thread, key)) return [key];
        if (!parent) return []; // LangGraph's contract: a first checkpoint has only the channels of newVersions
      }
      records.push({ thread, kind: "value", key, channel, payload: await this.dump(thread, key, value) });
      return [key];
    };
    // Serializing starts before the first await, because the next step may already be running.
    const [payload, packedMetadata, ...values] = await Promise.all([
      this.dump(thread, key, { ...checkpoint, channel_values: {} }),
      this.dump(thread, key, metadata),
      ...Object.entries(checkpoint.channel_values).map(keepValue),
    ]);
    records.push({ thread, kind: "checkpoint", ns, position, key, parent, values: values.flat(), payload, metadata: packedMetadata });
    await this.records.write(records);
    return configOf(thread, ns, position);
  }

  async putWrites(config: Config, writes: graph.PendingWrite[], task: string, path = ""): Promise<void> {
    const { thread, ns, id } = placeOf(config);
    const position = idOf("checkpoint_id", id);
    const byIndex = new Map(writes.map((write, at) => [Object.hasOwn(WRITES_IDX_MAP, write[0]) ? WRITES_IDX_MAP[write[0]] : at, write]));
    const records = await Promise.all([...byIndex].map(async ([index, [channel, value]]) => {
      const key = digest("write", ns, position, task, index);
      const payload = await this.dump(thread, key, value);
      return { thread, kind: "write", ns, position, key, task, path, index, count: byIndex.size, channel, payload };
    }));
    // Errors and interrupts have negative indexes and replace earlier ones. Of a task's results, the first stay.
    await this.records.write(records.filter(({ index }) => index < 0), records.filter(({ index }) => index >= 0));
  }

  async getTuple(config: Config): Promise<graph.CheckpointTuple | undefined> {
    if (config.configurable?.thread_id === undefined) return undefined;
    const { thread, ns, id } = placeOf(config);
    const [record] = await this.records.newest({ thread, kind: "checkpoint", ns, ...(id && { position: id }) }, 1);
    await this.beginRun(thread, ns); // every run begins with this call
    if (!record) return undefined;
    const tuple = await this.tupleOf(record).catch(ignorePruned);
    return tuple || id ? tuple : (await this.list(configOf(thread, ns, "")).next()).value;
  }

  async *list(config: Config, { before, filter = {}, limit = Infinity }: graph.CheckpointListOptions = {}): AsyncGenerator<graph.CheckpointTuple> {
    const given = config.configurable ?? {};
    const query: Document = { kind: "checkpoint" };
    if (given.thread_id !== undefined) query.thread = idOf("thread_id", given.thread_id);
    if (given.checkpoint_ns !== undefined) query.ns = idOf("checkpoint_ns", given.checkpoint_ns);
    if (given.checkpoint_id) query.position = { $eq: given.checkpoint_id };
    if (before?.configurable?.checkpoint_id) query.position = { ...query.position, $lt: before.configurable.checkpoint_id };
    const wanted = Object.entries(filter).filter(([, value]) => value !== undefined);
    if (limit <= 0) return;
    // The keys are read at once, because the caller may take longer than a cursor lives.
    for (const { thread, key } of await this.records.newest(query, wanted.length || limit === Infinity ? 0 : limit, { thread: 1, key: 1 })) {
      const record = await this.records.get(thread, key);
      if (!record) continue;
      const metadata = wanted.length ? await this.load<Document>(record, "metadata") : {};
      if (!wanted.every(([name, value]) => isDeepStrictEqual(metadata[name], value))) continue;
      const tuple = await this.tupleOf(record).catch(ignorePruned);
      if (!tuple) continue;
      yield tuple;
      if (--limit <= 0) return;
    }
  }

  async deleteThread(threadId: string): Promise<void> {
    await this.records.deleteThread(idOf("thread_id", threadId), "checkpoint");
  }

  private async beginRun(thread: string, ns: string): Promise<void> {
    if (this.runs.size >= RUNS_MAX) this.runs.clear();
    if (await this.records.isSynced()) this.runs.set(digest(thread, ns), { id: randomUUID(), puts: 0 });
  }

  private async dump(thread: string, key: string, value: unknown): Promise<Document> {
    return this.records.pack(thread, key, await this.serde.dumpsTyped(value));
  }

  private async load<T>(record: Document, field = "payload"): Promise<T> {
    return this.serde.loadsTyped(...(await this.records.unpack(record.thread, record[field])));
  }

  private async writesOf(thread: string, ns: string, position: string): Promise<graph.CheckpointPendingWrite[]> {
    const collection = await this.records.collection();
    const writes = await collection.find({ thread, kind: "write", ns, position }, { sort: { path: 1, task: 1, index: 1 } }).toArray();
    const counts = new Map();
    for (const { task } of writes) counts.set(task, (counts.get(task) ?? 0) + 1);
    if (writes.some(({ task, count }) => counts.get(task) < count)) throw incomplete(thread);
    return Promise.all(writes.map(async (write) => [write.task, write.channel, await this.load(write)]));
  }

  private async tupleOf(record: Document): Promise<graph.CheckpointTuple> {
    const { thread, ns, position, parent } = record;
    const checkpoint = await this.load<graph.Checkpoint>(record);
    checkpoint.channel_values = Object.fromEntries(await Promise.all(record.values.map(async (key: string) => {
      const value = await this.records.require(thread, key);
      return [value.channel, await this.load(value)];
    })));
    // Before format 4, the sends of a step were kept only as writes of the parent.
    if (checkpoint.v < 4 && parent) {
      const versions = Object.values(checkpoint.channel_versions);
      checkpoint.channel_versions[TASKS] = versions.length ? maxChannelVersion(...versions) : 1;
      checkpoint.channel_values[TASKS] = (await this.writesOf(thread, ns, parent)).flatMap(([, to, send]) => (to === TASKS ? [send] : []));
    }
    return {
      config: configOf(thread, ns, position),
      checkpoint,
      metadata: await this.load(record, "metadata"),
      pendingWrites: await this.writesOf(thread, ns, position),
      ...(parent && { parentConfig: configOf(thread, ns, parent) }),
    };
  }
}
