// LangGraph's checkpointer. A checkpoint contains its small values, and refers to blocks (blocks.ts) for the others.
// Layout 2, that of release 0.5.0, refers to pieces (pieces.ts).
// Layout 1, which packages before 0.5.0 read and write, has a record of the kind "value" for each version of a channel instead.
import { randomInt, randomUUID } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { BaseCheckpointSaver, maxChannelVersion, TASKS, WRITES_IDX_MAP } from "@langchain/langgraph-checkpoint";
import type * as graph from "@langchain/langgraph-checkpoint";
import type { Document } from "bson";
import { ANCHOR_CHANNELS, Blocks } from "../blocks.js";
import { Pieces } from "../pieces.js";
import { digest, ignorePruned, ignoreUnreadable, incomplete, Records, ThreadDeleted } from "../records.js";
import { BLOCKS, PIECES, Releases } from "../releases.js";
import type { Store } from "../store.js";
import { Answers } from "./answers.js";
import { chosenWrites, deltaChannelsOf, demandSnapshot, needsAncestors } from "./delta_channels.js";
import { callerOf, isShared, writerOf } from "./forks.js";
import { Heads } from "./heads.js";
import { layoutOf, repeatsBase, repeatsPieces } from "./layouts.js";

type Config = graph.CheckpointTuple["config"];

export interface LockstepSaverOptions {
  collection?: string;
  serde?: graph.SerializerProtocol;
  /** In a synced store, how long the values of deleted checkpoints stay for stores that have not seen the deletion. 30 days by default. */
  offlineGraceMs?: number;
  /** Release 0.5.0 can read what is written with 2, and earlier ones with 1. By default a thread has 2 until its writes repeat its history. */
  layout?: 1 | 2 | 3;
}

/** A checkpoint that is being written. `records` collects what is written with it. */
interface Put {
  thread: string;
  ns: string;
  parent: string | null;
  checkpoint: graph.Checkpoint;
  newVersions: graph.ChannelVersions;
  records: Document[];
  /** The entries whose data goes into blocks. */
  large: Document[];
  layout: number | Promise<number>;
}

const THREADS_MAX = 100_000;
const NO_TASK = "00000000-0000-0000-0000-000000000000";
// With the durability "exit", a subgraph names a checkpoint of the outermost graph that is never saved. So getTuple adds the key
// of the one that the run read to the run's config, which LangGraph passes on to the subgraphs.
const BEGUN_AT = "__lockstep_begun_at";
// In the same way it adds the key of the checkpoint that the run visits, if that has delta channels.
const VISITS = "__lockstep_visits";
const MAINTENANCE_MS = 1000;
const INLINE_VALUE_BYTES = 256;
const INLINE_TOTAL_BYTES = 64 << 10;
const INLINE_WRITE_BYTES = 1024; // more than of a value, which every later checkpoint repeats

/** A payload that makes an older package fail with this text. It would otherwise read a checkpoint without values. */
const refusal = (layout: number) => ({ type: `layout ${layout}; upgrade lockstep-docs`, data: new Uint8Array() });

/** Ids often come from a request. An object must not become a query operator. */
function idOf(name: string, value: unknown): string {
  if (typeof value === "string" || typeof value === "number") return String(value);
  throw new TypeError(`${name} must be a string; pass {configurable: {${name}: "..."}}`);
}

function placeOf({ configurable: given = {} }: Config): { thread: string; ns: string; id: string | null } {
  const id = given.checkpoint_id ? idOf("checkpoint_id", given.checkpoint_id) : null;
  return { thread: idOf("thread_id", given.thread_id), ns: idOf("checkpoint_ns", given.checkpoint_ns ?? ""), id };
}

/** Whether a running graph passed this config, and not getState or updateState. A run has its own copy of the caller's config. */
const isOfRun = (config: Config): boolean => "interrupt" in config;

function configOf(thread_id: string, checkpoint_ns: string, checkpoint_id: string): Config {
  return { configurable: { thread_id, checkpoint_ns, checkpoint_id } };
}

/** Keeps the checkpoints of graphs in one collection. The caller closes the store. */
export class LockstepSaver extends BaseCheckpointSaver {
  private readonly records: Records;
  /** By thread and namespace. The id is a part of the keys of the current run's values. */
  private readonly runs = new Map<string, { id: string; puts: number }>();
  /** The ids of the records of checkpoints that were put after their thread's deletion. */
  private readonly dropped = new Set<string>();
  private maintainAt = 0;
  private hasExpiry = false;
  private readonly pieces: Pieces;
  private readonly blocks: Blocks;
  private readonly releases: Releases;
  private readonly answers: Answers;
  private readonly heads: Heads;
  /** By thread, namespace and id: the checkpoints that were read in subgraphs. */
  private readonly resumable = new Set<string>();
  /** The field `parents` of the checkpoints that were the latest when they were read. updateState passes that very object to put. */
  private readonly readAsLatest = new WeakSet<object>();
  private readonly layout?: number;

  constructor(store: Store, { collection = "checkpoints", serde, offlineGraceMs = 30 * 86_400_000, layout }: LockstepSaverOptions = {}) {
    super(serde);
    if (![undefined, 1, 2, 3].includes(layout)) throw new TypeError(`layout must be 1, 2 or 3, not ${String(layout)}`);
    if (!Number.isFinite(offlineGraceMs) || offlineGraceMs < 0) throw new TypeError("offlineGraceMs must be a number that is not negative");
    this.layout = layout;
    this.records = new Records(store, collection);
    this.pieces = new Pieces(this.records);
    this.blocks = new Blocks(this.records);
    this.releases = new Releases(this.records, offlineGraceMs / 1000, this.pieces, this.blocks);
    this.answers = new Answers(this.records, (record) => this.load(record), (value) => this.serde.dumpsTyped(value));
    this.heads = new Heads(this.records, this.answers);
  }

  /** The random fraction keeps the values of two branches of a thread apart, also if two stores wrote them. */
  override getNextVersion(current: number | undefined): number {
    return Math.floor(current ?? 0) + 1 + randomInt(2 ** 47) / 2 ** 48;
  }

  async put(config: Config, checkpoint: graph.Checkpoint, metadata: graph.CheckpointMetadata, newVersions: graph.ChannelVersions): Promise<Config> {
    const { thread, ns, id: parent } = placeOf(config);
    const position = checkpoint.id;
    const key = digest("checkpoint", ns, position);
    const put: Put = { thread, ns, parent, checkpoint, newVersions, records: [], large: [], layout: this.layout ?? this.layoutAfter(thread, ns, parent) };
    const inRun = isOfRun(config);
    const isAfterLatest = this.heads.isAfterLatest(thread, ns, parent, inRun) || this.readAsLatest.has(metadata?.parents);
    // Serializing starts before the first await, because the next step may already be running.
    const [state, about, values] = await Promise.all([
      this.dump(thread, key, { ...checkpoint, channel_values: {} }),
      this.dump(thread, key, metadata),
      this.layout === 1 ? this.wholeValues(put) : this.channels(put),
    ]);
    const layout = await put.layout;
    // The first checkpoint of a subgraph builds on that of the outermost graph.
    const outermost = metadata?.parents?.[""];
    const after = (ns && config.configurable?.[BEGUN_AT]) || (parent ? digest("checkpoint", ns, parent) : outermost && digest("checkpoint", "", outermost));
    // The nulls clear what the same checkpoint had in another layout.
    const content = [
      { values, payload: state, state: null, channels: [], entries: null },
      { payload: refusal(2), state, channels: values, entries: null },
      { payload: refusal(3), state: null, metadata: refusal(3), channels: ANCHOR_CHANNELS, body: state, about, entries: values },
    ][layout - 1];
    const record: Document = { thread, kind: "checkpoint", ns, position, key, parent, values: [], metadata: about, reads: 3, ...content };
    if (ns && metadata?.source === "update") await this.heads.refresh(thread, metadata.parents?.[""]);
    const continues = parent ? isAfterLatest || (await this.records.get(thread, digest("checkpoint", ns, parent))) : metadata?.parents?.[""];
    const order = await this.heads.nextOrder(thread, ns, position, Boolean(continues));
    // Older packages take the position for the id.
    if (order !== position) Object.assign(record, layout === 3 ? { position: order, id: position } : { order });
    const isCopy = metadata?.source === "fork"; // LangGraph's name for a deliberate branch
    if (isAfterLatest && !isCopy) record.afterLatest = true;
    else if (continues) record.left = await this.heads.leftBy(thread, ns, parent, isCopy, inRun);
    if (isShared(ns) && metadata?.source !== "update") record.caller = callerOf(outermost, config.configurable?.__pregel_task_id);
    if (!ns) this.answers.stamp(record, metadata?.source === "loop" && !(await this.isNewTurn(put, metadata.step)));
    if (isCopy && !inRun && (await this.records.find({ thread, kind: "checkpoint", ns, parent, deltasFrom: "writer" }, "key")).length) {
      record.deltasFrom = "writer"; // updateState's copy has its original's parent and no snapshot, so it needs the same writes
    } else if (deltaChannelsOf({ checkpoint, metadata }).length) {
      record.deltasFrom = inRun && config.configurable?.[VISITS] !== digest("checkpoint", ns, parent) ? "writer" : "all";
    }
    const answers: Document[] = [];
    if (parent && outermost && this.resumable.has(digest(thread, ns, parent)) && metadata.source !== "input") {
      const isNew = this.heads.isAfterLatest(thread, "", outermost, inRun) && !(await this.records.get(thread, key));
      if (isNew) answers.push(this.answers.record(thread, outermost, ns, parent, position));
    }
    const isWritten = await this.writeAfter(thread, after, put.large, [...put.records, record], answers);
    if (!isWritten || [after, digest("checkpoint", "", outermost)].some((one) => this.dropped.has(digest(thread, one)))) {
      await this.drop(thread, ns, position);
      return configOf(thread, ns, position);
    }
    this.heads.wrote(record, position);
    for (const one of [record, ...answers]) await this.heads.check(one);
    return configOf(thread, ns, position);
  }

  /** With the durability "exit", only the new input and the steps that were not saved tell a new turn from a resumed one. */
  private async isNewTurn({ thread, ns, parent, newVersions }: Put, step: number): Promise<boolean> {
    const earlier = newVersions?.__start__ && this.answers.wasRead(thread, parent) && (await this.records.get(thread, digest("checkpoint", ns, parent)));
    return earlier ? step > (await this.load<Document>(earlier, earlier.entries ? "about" : "metadata")).step + 1 : false;
  }

  /** With the durability "exit", a subgraph that ends saves nothing. Only the result of its task then shows that it was answered. */
  private async endsUnsavedSubgraph(thread: string, outermost: string, ns: string, id: string, task: string): Promise<boolean> {
    const wasRead = ns ? this.resumable.has(digest(thread, ns, id)) : this.answers.wasRead(thread, id);
    if (!wasRead || !(await this.records.get(thread, digest("write", ns, id, task, WRITES_IDX_MAP.__interrupt__)))) return false;
    return !(await this.answers.graphsAnswered(thread, outermost)).some((graph) => graph.includes(task) || isShared(graph));
  }

  private async newAnswers(config: Config, task: string, writes: Map<number, graph.PendingWrite>): Promise<Document[]> {
    const { thread, ns, id } = placeOf(config);
    const outermost = ns ? config.configurable?.checkpoint_map?.[""] : id;
    const inRun = isOfRun(config);
    // Time travel answers again on purpose.
    if (!(id && outermost && this.heads.isAfterLatest(thread, ns, id, inRun) && this.heads.isAfterLatest(thread, "", outermost, inRun))) return [];
    if (task === NO_TASK) {
      // A Command's update and goto also stay pending while the step waits.
      const update = [...writes].flatMap(([index, write]) => (index >= 0 ? [write] : []));
      return update.length ? this.answers.create(thread, outermost, ns, id, this.answers.seenAt(thread, outermost), update) : [];
    }
    if (writes.size && [...writes.keys()].every((index) => index >= 0) && (await this.endsUnsavedSubgraph(thread, outermost, ns, id, task))) {
      return this.answers.create(thread, outermost, ns, id, [task, "result"], [...writes.values()]);
    }
    const given = writes.get(WRITES_IDX_MAP.__resume__)?.[1]; // the task's answers so far
    // Answers that are given by id are first written with the interrupt's id, which has no dash, as their task.
    if (!task.includes("-") || !Array.isArray(given) || !given.length) return [];
    return this.answers.create(thread, outermost, ns, id, [task, given.length], given.at(-1));
  }

  private async layoutAfter(thread: string, ns: string, parent: string | null): Promise<number> {
    const earlier = await this.records.get(thread, digest("checkpoint", ns, parent));
    const repeats = Boolean(earlier?.channels?.some((entry: Document) => entry.repeats));
    return earlier?.entries ? 3 : layoutOf(this.records, thread, ns, undefined, repeats);
  }

  /** Returns false instead of bringing a deleted thread back. `after` is the key of the checkpoint that the records build on. */
  private async writeAfter(thread: string, after: string | undefined, large: Document[], replacing: Document[], ifAbsent: Document[]): Promise<boolean> {
    try {
      if (after && this.dropped.has(digest(thread, after))) throw new ThreadDeleted();
      await this.blocks.write(thread, large, replacing, ifAbsent, !this.hasExpiry, after);
      return true;
    } catch (error) {
      if (!(error instanceof ThreadDeleted)) throw error;
      await this.deleteParts(thread, [...replacing, ...ifAbsent]);
      return false;
    }
  }

  /** The chunks and blocks of large values are written before their records. */
  private async deleteParts(thread: string, unwritten: Document[]): Promise<void> {
    await (await this.records.collection()).deleteMany({ thread, kind: "chunk", owner: { $in: unwritten.map(({ key }) => key) } });
    this.blocks.forget(thread);
    if (!(await this.records.users(thread, "key")).length) await this.releaseAll(thread);
  }

  private async drop(thread: string, ns: string, position: string): Promise<void> {
    if (this.dropped.size >= THREADS_MAX) this.dropped.clear();
    this.dropped.add(digest(thread, digest("checkpoint", ns, position)));
    // A step's writes, and the checkpoints of its subgraphs, can arrive before its own checkpoint.
    for (const one of ns ? [] : await this.records.newest({ thread, kind: "checkpoint", ns: { $gt: "" } })) {
      const metadata = await this.load<Document>(one, one.entries ? "about" : "metadata").catch(ignoreUnreadable);
      if (metadata?.parents?.[""] === position) await this.drop(thread, one.ns, one.id ?? one.position);
    }
    const early = await this.records.find({ thread, kind: "write", ns, position }, "key");
    early.push(...(await this.records.getMany(thread, [digest("checkpoint", ns, position)])));
    await this.records.delete(early.map(({ _id }) => _id));
    if (early.length) await this.deleteParts(thread, early);
    process.emitWarning(`the thread "${thread}" was deleted during this run, so the run is not saved`, "LockstepWarning");
  }

  private async wholeValues({ thread, ns, parent, checkpoint, newVersions, records }: Put): Promise<string[]> {
    const run = this.runs.get(digest(thread, ns));
    const copiesAll = run && run.puts++ === 0 && parent;
    const keys = await Promise.all(Object.entries(checkpoint.channel_values).map(async ([channel, value]) => {
      const key = digest(`value${run?.id ?? ""}`, ns, channel, checkpoint.channel_versions[channel] ?? checkpoint.id);
      if (!copiesAll && newVersions && !Object.hasOwn(newVersions, channel)) {
        if (await this.records.get(thread, key)) return [key];
        if (!parent) return []; // LangGraph's contract: a first checkpoint has only the channels of newVersions
      }
      records.push({ thread, kind: "value", key, channel, payload: await this.dump(thread, key, value) });
      return [key];
    }));
    return keys.flat();
  }

  /** An entry for each channel. They build on the entries and pieces of the parent. */
  private async channels(put: Put): Promise<Document[]> {
    const { thread, ns, parent, checkpoint, newVersions, records, large } = put;
    const parentKey = digest("checkpoint", ns, parent);
    const values = Object.entries(checkpoint.channel_values);
    const isNew = (name: string) => !newVersions || Object.hasOwn(newVersions, name);
    const [chosen, parentRecord, ...changed] = await Promise.all([
      put.layout,
      // With an expiry, an older record would expire before this checkpoint does.
      this.maintain().then(() => (this.hasExpiry ? null : this.records.get(thread, parentKey))),
      ...values.map(([name, value]) => (isNew(name) ? this.serde.dumpsTyped(value) : undefined)),
    ]);
    if (chosen === 2 && !this.layout && !this.hasExpiry) {
      const hasBase = (name: string) => parentRecord?.channels?.some((entry: Document) => entry.name === name && entry.piece);
      const whole = changed.flatMap((typed, at) => (typed && !hasBase(values[at][0]) ? [typed[1]] : []));
      if (await repeatsPieces(this.records, thread, whole)) put.layout = layoutOf(this.records, thread, ns, undefined, true);
    }
    const layout = await put.layout;
    const earlier = new Map<string, Document>(parentRecord?.[layout === 2 ? "channels" : "entries"]?.map((entry: Document) => [entry.name, entry]));
    const entries = await Promise.all(values.map(async ([name, value], at) => {
      const [entry, version] = [earlier.get(name), digest(checkpoint.channel_versions[name] ?? checkpoint.id).slice(0, 16)];
      if (!isNew(name) && entry?.version === version) return [entry];
      if (!isNew(name) && !parent) return []; // LangGraph's contract: a first checkpoint has only the channels of newVersions
      const [type, data] = changed[at] ?? (await this.serde.dumpsTyped(value));
      if (data.length <= Math.min(INLINE_VALUE_BYTES, INLINE_TOTAL_BYTES / values.length)) return [{ type, data, name, version }];
      if (layout === 3) {
        large.push({ type, data: Buffer.from(data), name, version });
        return large.slice(-1);
      }
      // Without its base, the value is stored whole.
      const base = entry?.piece && (await this.pieces.cached(thread, parentKey, entry).catch(ignoreUnreadable));
      const mark = base && !this.layout && repeatsBase(base.data, data) ? { repeats: true } : {};
      return [{ ...(await this.pieces.make(thread, [type, data], base, records)), ...mark, name, version }];
    }));
    return entries.flat();
  }

  /** Whether the caller has only read the checkpoint with this key, and that has delta channels. */
  private async isVisitor(config: Config, thread: string, key: string): Promise<boolean> {
    return isOfRun(config) ? config.configurable?.[VISITS] === key : Boolean((await this.records.get(thread, key))?.deltasFrom);
  }

  async putWrites(config: Config, writes: graph.PendingWrite[], task: string, path = ""): Promise<void> {
    const { thread, ns, id } = placeOf(config);
    const position = idOf("checkpoint_id", id);
    const byIndex = new Map(writes.map((write, at) => [Object.hasOwn(WRITES_IDX_MAP, write[0]) ? WRITES_IDX_MAP[write[0]] : at, write]));
    const after = digest("checkpoint", ns, position);
    const visiting = this.isVisitor(config, thread, after);
    const writing = Promise.all([...byIndex].map(async ([index, [channel, value]]) => {
      const [[type, data], visitor] = await Promise.all([this.serde.dumpsTyped(value), index >= 0 && visiting]);
      const key = digest(visitor ? "visitor's write" : "write", ns, position, task, index);
      const content = data.length > INLINE_WRITE_BYTES && (this.layout ?? (await layoutOf(this.records, thread, ns, data))) === 3
        ? { payload: refusal(3), channels: ANCHOR_CHANNELS, entries: [{ type, data: Buffer.from(data) }] }
        : { payload: await this.records.pack(thread, key, [type, data]), entries: null };
      return { thread, kind: "write", ns, position, key, task, path, index, count: byIndex.size, channel, ...content, ...(visitor && { visitor }) };
    }));
    const [records, answers] = await Promise.all([writing, this.newAnswers(config, task, byIndex), visiting]);
    const large = records.flatMap(({ entries }) => entries ?? []);
    if (large.length) await this.maintain();
    // Errors and interrupts have negative indexes and replace earlier ones. Of a task's results, the first stay.
    const ifAbsent = [...records.filter(({ index }) => index >= 0), ...answers];
    const begunAt = ns && config.configurable?.[BEGUN_AT];
    if (begunAt && (await this.records.wasDeletedWithThread(thread, begunAt))) return this.deleteParts(thread, records);
    const isWritten = await this.writeAfter(thread, after, large, records.filter(({ index }) => index < 0), ifAbsent);
    if (!isWritten || this.dropped.has(digest(thread, after))) return this.drop(thread, ns, position);
    for (const answer of answers) await this.heads.check(answer);
  }

  async getTuple(config: Config): Promise<graph.CheckpointTuple | undefined> {
    if (config.configurable?.thread_id === undefined) return undefined;
    const { thread, ns, id } = placeOf(config);
    const record = await this.heads.read(thread, ns, id, isOfRun(config));
    const isLatest = !id || this.heads.isAfterLatest(thread, ns, id, isOfRun(config));
    await this.beginRun(thread, ns); // every run begins with this call
    if (record) this.dropped.delete(digest(thread, record.key)); // a copy may have brought it back
    if (!ns && isOfRun(config) && (config as Document).durability === "exit") config.configurable[BEGUN_AT] = record?.key;
    if (!record) return undefined;
    if (this.resumable.size >= THREADS_MAX) this.resumable.clear();
    if (ns) this.resumable.add(digest(thread, ns, record.id ?? record.position));
    const tuple = await this.tupleOf(record).catch(ignorePruned);
    if (!tuple) return id ? undefined : (await this.list(configOf(thread, ns, "")).next()).value;
    // LangGraph would stop at the gap, and take the channel's newest items for all.
    if (record.parent && needsAncestors(tuple) && !(await this.records.get(thread, digest("checkpoint", ns, record.parent)))) throw incomplete(thread);
    demandSnapshot(tuple);
    if (isOfRun(config) && deltaChannelsOf(tuple).length) config.configurable[VISITS] = record.key;
    if (isLatest && tuple.metadata?.parents instanceof Object) this.readAsLatest.add(tuple.metadata.parents);
    return tuple;
  }

  /** LangGraph's walk from a checkpoint to its ancestors, with only those writes of each that went into its child. */
  override getDeltaChannelHistory({ config, channels }: { config: Config; channels: string[] }): Promise<Record<string, graph.DeltaChannelHistory>> {
    let child: Document | null = null;
    const getTuple = async ({ configurable }: Config) => {
      // With the run's whole config, these reads would count as the start of a time travel.
      const tuple = await this.getTuple({ configurable });
      if (!tuple) return undefined;
      const { thread, ns } = placeOf(tuple.config);
      if (child?.deltasFrom === "writer") tuple.pendingWrites = await this.writesOf(thread, ns, tuple.checkpoint.id, false);
      child = await this.records.get(thread, digest("checkpoint", ns, tuple.checkpoint.id));
      return tuple;
    };
    return super.getDeltaChannelHistory.call({ getTuple }, { config, channels });
  }

  async *list(config: Config, { before, filter = {}, limit = Infinity }: graph.CheckpointListOptions = {}): AsyncGenerator<graph.CheckpointTuple> {
    const given = config.configurable ?? {};
    const query: Document = {};
    if (given.thread_id !== undefined) query.thread = idOf("thread_id", given.thread_id);
    if (given.checkpoint_ns !== undefined) query.ns = idOf("checkpoint_ns", given.checkpoint_ns);
    const wanted = Object.entries(filter).filter(([, value]) => value !== undefined);
    if (limit <= 0) return;
    const count = wanted.length || limit === Infinity ? 0 : limit;
    // The keys are read at once, because the caller may take longer than a cursor lives.
    const found = await this.heads.history(query, given.checkpoint_id, before?.configurable?.checkpoint_id, count);
    if (before && limit === 1 && query.ns && "thread" in query) await this.heads.replays(query.thread, query.ns, found[0]?.id ?? null);
    const whole = new Set<string>();
    for (const { thread, key } of found) {
      const record = await this.records.get(thread, key);
      if (!record) continue;
      const metadata = wanted.length ? await this.load<Document>(record, record.entries ? "about" : "metadata") : {};
      if (!wanted.every(([name, value]) => isDeepStrictEqual(metadata[name], value))) continue;
      const tuple = await this.tupleOf(record).catch(ignorePruned);
      // The checkpoints of a turn expire one by one, and the later ones are of no use without the first.
      if (!tuple || (needsAncestors(tuple) && (await this.records.hasExpiry()) && !(await this.hasAncestors(record, whole)))) continue;
      yield tuple;
      if (--limit <= 0) return;
    }
  }

  /** Whether all checkpoints back to the last snapshot are there. `whole` collects the ids of the records for which that holds. */
  private async hasAncestors(last: Document, whole: Set<string>): Promise<boolean> {
    const line: string[] = [];
    for (let record: Document | null = last; !whole.has(record._id); ) {
      line.push(record._id);
      const tuple: graph.CheckpointTuple | undefined = await this.tupleOf(record).catch(ignoreUnreadable);
      if (tuple && !(record.parent && needsAncestors(tuple))) break;
      record = tuple ? await this.records.get(record.thread, digest("checkpoint", record.ns, record.parent)) : null;
      if (!record) return false;
    }
    for (const id of line) whole.add(id);
    return true;
  }

  async deleteThread(threadId: string): Promise<void> {
    const thread = idOf("thread_id", threadId);
    await this.releases.deleting(async () => {
      // Checkpoints go first, so that a crash leaves none without its values.
      const collection = await this.records.collection();
      await collection.deleteMany({ thread, kind: "checkpoint" });
      // A run may have added checkpoints since. One command takes them together with their writes.
      await collection.deleteMany({ thread, kind: { $nin: ["piece", "chunk"] } });
      const records = await this.records.find({ thread }, "key", "owner");
      const keys = new Set(records.map(({ key }) => key));
      await this.records.delete(records.filter(({ key, owner }) => !keys.has(owner ?? key)).map(({ _id }) => _id));
      await this.releaseAll(thread);
    });
  }

  /** Spares the values of a thread that has just begun anew. */
  private async releaseAll(thread: string): Promise<void> {
    this.blocks.forget(thread);
    const blocks = await this.blocks.sortOut(thread, new Set(await this.blocks.keys(thread)), new Set());
    await this.releases.release(BLOCKS, thread, blocks.unused);
    const pieces = await this.pieces.sortOut(thread, new Set((await this.pieces.bases(thread)).keys()), new Set());
    await this.releases.release(PIECES, thread, pieces.unused);
  }

  /**
   * The branches that lost because two runs continued the thread at once, the newest first. Pass one to graph.getState.
   * They include those of subgraphs, whose configs have a checkpoint_ns.
   * After them come the checkpoints at which an answer to interrupt() was lost. Their configs have `answers`.
   */
  async forks(config: Config): Promise<Config[]> {
    const { thread, ns } = placeOf(config);
    const outline = await this.heads.outline(thread, "");
    const forks = (await this.heads.forks(outline)).filter((fork) => !ns || `${fork.ns}|`.startsWith(`${ns}|`));
    const configs = new Map(forks.map((fork) => [digest(fork.ns, fork.id), configOf(thread, fork.ns, fork.id)]));
    for (const [id, lost] of ns ? [] : [...(await this.answers.lost(thread, outline))].sort(([a], [b]) => (a < b ? 1 : -1))) {
      configs.set(digest("", id), { configurable: { ...configOf(thread, "", id).configurable, answers: await this.answers.values(thread, lost) } });
    }
    return [...configs.values()];
  }

  /** Takes a result of `forks`. The branch is no longer reported. */
  async dismissFork(config: Config): Promise<void> {
    const { thread, ns, id } = placeOf(config);
    const [collection, outline] = [await this.records.collection(), await this.heads.outline(thread, ns)];
    const lost = !ns && id && (await this.answers.lost(thread, outline)).get(id);
    if (lost) {
      for (const { _id } of lost) await collection.updateOne({ _id }, { $set: { dismissed: true } }, { bookkeeping: true });
      if (!(await this.heads.forks(outline)).some((one) => one.id === id)) return;
    }
    const fork = outline.find((one) => one.ns === ns && one.id === id);
    if (!fork) throw new TypeError(`the thread "${thread}" has no checkpoint "${id}"; pass a config that forks returned`);
    await collection.updateOne({ _id: fork._id }, { $set: { dismissed: true, writer: writerOf(fork) } }, { bookkeeping: true });
  }

  private async maintain(): Promise<void> {
    if (performance.now() < this.maintainAt) return;
    this.hasExpiry = await this.records.hasExpiry();
    this.maintainAt = performance.now() + MAINTENANCE_MS;
    await this.releases.collect();
  }

  /** In layout 1 each run of a synced store keeps its own values, because another store may be deleting the earlier ones. */
  private async beginRun(thread: string, ns: string): Promise<void> {
    if (this.runs.size >= THREADS_MAX) this.runs.clear();
    if (this.layout === 1 && (await this.records.isSynced())) this.runs.set(digest(thread, ns), { id: randomUUID(), puts: 0 });
  }

  private async dump(thread: string, key: string, value: unknown): Promise<Document> {
    return this.records.pack(thread, key, await this.serde.dumpsTyped(value));
  }

  private async load<T>(record: Document, field = "payload"): Promise<T> {
    return this.serde.loadsTyped(...(await this.records.unpack(record.thread, record[field])));
  }

  private async channelValue({ thread, key }: Document, entry: Document): Promise<unknown> {
    if (entry.extents) return this.serde.loadsTyped(entry.type, await this.blocks.read({ thread, key }, entry));
    if (!entry.piece) return this.serde.loadsTyped(...(await this.records.unpack(thread, entry)));
    const { type, data } = await this.pieces.read(thread, key, entry);
    // A copy, because a serializer may hand the bytes on, and the cache keeps them.
    return this.serde.loadsTyped(type, new Uint8Array(data));
  }

  private async writesOf(thread: string, ns: string, position: string, withVisitors = true): Promise<graph.CheckpointPendingWrite[]> {
    const collection = await this.records.collection();
    const stored = await collection.find({ thread, kind: "write", ns, position }, { sort: { path: 1, task: 1, index: 1 } }).toArray();
    const [writes, counts] = [chosenWrites(stored), new Map()];
    for (const { task } of writes) counts.set(task, (counts.get(task) ?? 0) + 1);
    if (writes.some(({ task, count }) => counts.get(task) < count)) throw incomplete(thread);
    const valueOf = (write: Document) => (write.payload.type === refusal(3).type ? this.channelValue(write, write.entries[0]) : this.load(write));
    return Promise.all(writes.filter(({ visitor }) => withVisitors || !visitor).map(async (write) => [write.task, write.channel, await valueOf(write)]));
  }

  private async tupleOf(record: Document): Promise<graph.CheckpointTuple> {
    const { thread, ns, parent } = record;
    const position = record.id ?? record.position;
    const checkpoint = await this.load<graph.Checkpoint>(record, record.entries ? "body" : record.state ? "state" : "payload");
    checkpoint.channel_values = Object.fromEntries(await Promise.all([
      ...record.values.map(async (key: string) => {
        const value = await this.records.require(thread, key);
        return [value.channel, await this.load(value)];
      }),
      ...(record.entries ?? record.channels ?? []).map(async (entry: Document) => [entry.name, await this.channelValue(record, entry)]),
    ]));
    // Before format 4, the sends of a step were kept only as writes of the parent.
    if (checkpoint.v < 4 && parent) {
      const versions = Object.values(checkpoint.channel_versions);
      checkpoint.channel_versions[TASKS] = versions.length ? maxChannelVersion(...versions) : 1;
      checkpoint.channel_values[TASKS] = (await this.writesOf(thread, ns, parent)).flatMap(([, to, send]) => (to === TASKS ? [send] : []));
    }
    return {
      config: configOf(thread, ns, position),
      checkpoint,
      metadata: await this.load(record, record.entries ? "about" : "metadata"),
      pendingWrites: await this.writesOf(thread, ns, position),
      ...(parent && { parentConfig: configOf(thread, ns, parent) }),
    };
  }
}
