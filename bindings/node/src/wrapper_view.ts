// OpenAIResponsesCompactionSession wraps a session. It compacts by calling getItems, the model, getItems, clearSession and addItems.
// Its summary cannot cover a turn that arrived during these calls, so the session puts such a turn back.
// An application may compact with the same calls, but then summarizes what it has just read, where the wrapper may use a cache.
import type { Document } from "bson";

/** What a clearSession has deleted, in case the next call turns it into a compaction. */
export interface Cleared {
  /** The items that a summary may not cover, oldest first, and their chunks. */
  uncovered: Document[];
  /** The keys of the uncovered items that are summaries. */
  rivals: Set<string>;
  /** Someone else has compacted or removed items meanwhile. All items then count as uncovered. */
  isOutdated: boolean;
  /** The keys of the summaries that it had. A caller who adds one of them again edits the history, and does not compact it. */
  summaries: Set<string>;
}

/** The reads since the caller's last write. */
interface Reads {
  keys: Set<string>;
  summaries: Set<string>;
  /** The lowest position that the limits let through. */
  from: string;
  /** The keys that a summary is taken to rest on: those of the first read, or of the first after an unwrapped run. */
  basis?: Set<string>;
  isBasisOld?: boolean;
}

/** Which records a wrapper has certainly summarized, judged by its calls. In doubt a record counts as uncovered. */
export class WrapperView {
  private covered = new Set<string>();
  /** What a run has read before it added. The wrapper's cache may still lack it. */
  private shown = new Set<string>();
  private hasCache = false;
  private hasRuns = false;
  private reads?: Reads;
  /** Calls noteUsed for the last read, when the event loop turns or a call other than clearSession follows. */
  private useLastRead?: () => void;

  /** Without a read there is no compaction. */
  get mayCompact(): boolean {
    return this.reads !== undefined;
  }

  get summaries(): Set<string> {
    return this.reads?.summaries ?? new Set();
  }

  /** `records` are oldest first. */
  noteRead(records: Document[], summaries: string[], limit: number): void {
    this.useLastRead?.();
    const [keys, isCut] = [new Set<string>(records.map(({ key }) => key)), records.length === limit];
    const from = isCut ? records[0].position : "";
    const reads: Reads = (this.reads ??= { keys: new Set(), summaries: new Set(), from });
    if (from < reads.from) reads.from = from;
    for (const key of summaries) reads.summaries.add(key);
    // The wrapper summarizes its cache, which begins with its first read. It may ignore what later reads return.
    for (const key of keys) (this.hasCache ? reads.keys : this.covered).add(key);
    this.hasCache ||= !isCut;
    // A read between the two calls of another compaction lacks records that come back later.
    if (!isCut) this.covered = this.covered.intersection(keys);
    // With maxRollbackItems, a wrapper without runs reads before the model call just to count.
    if (!this.hasRuns && !isCut && limit !== Infinity) return;
    this.useLastRead = () => this.noteUsed(reads, keys, isCut);
    setImmediate(() => this.useLastRead?.());
  }

  noteAdded(records: Document[], hasReply: boolean): void {
    this.hasRuns ||= hasReply && this.reads !== undefined;
    for (const key of this.reads?.keys ?? []) this.shown.add(key);
    for (const { key } of records) this.covered.add(key);
    this.reads = undefined;
  }

  /** A write through this session that no wrapper makes. */
  noteUnwrapped(): void {
    this.useLastRead?.();
    if (this.reads) this.reads.isBasisOld = true;
  }

  notePopped(key: string): void {
    this.useLastRead?.();
    this.reads?.basis?.delete(key);
  }

  /** The wrapper clears right after its last read, which only serves a rollback. A model call would have let the event loop turn. */
  noteClearing(): void {
    this.useLastRead = undefined;
  }

  noteCleared(): void {
    [this.covered, this.shown, this.hasCache, this.reads] = [new Set(), new Set(), true, undefined];
  }

  /** What a subclass's limit hides counts as covered. It would otherwise come back after the summary. */
  covers({ key, position }: Document): boolean {
    return this.covered.has(key) || position < (this.reads?.from ?? "");
  }

  /** Whether the summary may rest on an item that is no longer stored. */
  isOutdated(stored: Document[]): boolean {
    return this.reads?.basis?.isSubsetOf(new Set(stored.map(({ key }) => key))) === false;
  }

  /** The caller has had the time to give these records to a model. */
  private noteUsed(reads: Reads, keys: Set<string>, isCut: boolean): void {
    this.useLastRead = undefined;
    if (reads !== this.reads || (reads.basis && !reads.isBasisOld)) return;
    [reads.basis, reads.isBasisOld] = [keys, false];
    // After a run, the wrapper renews its cache and compacts only if the model has seen all items.
    const renewsCache = !isCut && keys.difference(this.covered).isSubsetOf(this.shown);
    // A wrapper that runs no turns has an outdated cache with any session, so a caller without runs summarizes what it has read.
    if (renewsCache || !this.hasRuns) this.covered = this.covered.union(keys);
    this.shown.clear();
  }
}
