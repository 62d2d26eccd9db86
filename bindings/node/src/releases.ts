// Deletes shared records late, because an offline store may be building on them. python/lockstep_docs/_releases.py does the same.
// docs/decisions/0123-checkpoints-share-values.md explains the stages.
import { randomBytes } from "node:crypto";
import type { Records } from "./records";

/** The ns of a release says what it lists. Release 0.5.0 sees only those of pieces. */
export const [PIECES, BLOCKS] = ["", "blocks"];

const KEYS_PER_RECORD = 1000;
const RELEASES_PER_CALL = 100;
// The stages of a release. It moves on only when this store has no unsynced change, so the hub has confirmed each stage.
const [WRITTEN, DUE] = [0, 2];

export interface SortedOut {
  unused: string[];
  /** They must be released again. */
  undecided: string[];
}

export interface Shared {
  /** Leaves out the keys that are in use, or `waiting` in another release. */
  sortOut(thread: string, keys: Set<string>, waiting: Set<string>): Promise<SortedOut>;
  delete(thread: string, keys: Set<string>): Promise<void>;
}

const releasesIn = (ns: string) => ({ thread: null, kind: "release", ns });

export class Releases {
  private readonly shared: Record<string, Shared>;

  constructor(
    private readonly records: Records,
    private readonly graceSeconds: number,
    pieces: Shared,
    blocks: Shared,
  ) {
    this.shared = { [PIECES]: pieces, [BLOCKS]: blocks };
  }

  private async write(ns: string, thread: string, keys: string[], grace: number): Promise<void> {
    for (let start = 0; start < keys.length; start += KEYS_PER_RECORD) {
      const [key, pieces] = [randomBytes(12).toString("hex"), keys.slice(start, start + KEYS_PER_RECORD)];
      await this.records.write([{ ...releasesIn(ns), position: 0, key, of: thread, stage: WRITTEN, grace, pieces }]);
    }
  }

  async release(ns: string, thread: string, keys: string[]): Promise<void> {
    if (this.graceSeconds && (await this.records.isSynced())) await this.write(ns, thread, keys, this.graceSeconds);
    else await this.shared[ns].delete(thread, new Set(keys));
  }

  /** Moves each release on whose time has come. Its position is that time. */
  async collect(): Promise<void> {
    const [collection, now] = [await this.records.collection(), Date.now() / 1000];
    const dueIn = (ns: string) => collection.find({ ...releasesIn(ns), position: { $lte: now } }, { limit: RELEASES_PER_CALL }).toArray();
    const due = [...(await dueIn(PIECES)), ...(await dueIn(BLOCKS))];
    if (!due.length || (await this.records.hasUnsynced())) return;
    for (const ns of [PIECES, BLOCKS]) {
      for (const thread of new Set(due.filter((one) => one.ns === ns && one.stage === DUE).map(({ of }) => of))) await this.finish(ns, thread);
    }
    for (const { _id, stage, grace } of due.filter(({ stage }) => stage !== DUE)) {
      await collection.updateOne({ _id }, { $set: { stage: stage + 1, position: stage === WRITTEN ? now + grace : now } }, { bookkeeping: true });
    }
  }

  /** Surrounds a deletion. A user at the hub's quota deletes to make room, so that ends every grace. */
  async deleting(deletion: () => Promise<void>): Promise<void> {
    const [collection, needsRoom] = [await this.records.collection(), await this.records.isOverQuota()];
    await this.collect();
    await deletion();
    for (const ns of needsRoom ? [PIECES, BLOCKS] : []) {
      for (const thread of await collection.distinct<string>("of", releasesIn(ns))) await this.finish(ns, thread, WRITTEN);
    }
  }

  private async finish(ns: string, thread: string, fromStage = DUE): Promise<void> {
    const releases = await this.records.find({ ...releasesIn(ns), of: thread }, "stage", "pieces", "grace");
    const due = releases.filter(({ stage }) => stage >= fromStage);
    const waiting = new Set<string>(releases.filter(({ stage }) => stage < fromStage).flatMap(({ pieces }) => pieces));
    const { unused, undecided } = await this.shared[ns].sortOut(thread, new Set(due.flatMap(({ pieces }) => pieces)), waiting);
    await this.shared[ns].delete(thread, new Set(unused));
    await this.write(ns, thread, undecided, Math.max(0, ...due.map(({ grace }) => grace ?? 0)));
    await this.records.delete(due.map(({ _id }) => _id));
  }
}
