// OpenAIResponsesCompactionSession wraps a session. It compacts by calling getItems, the model, getItems, clearSession and addItems.
// Its summary cannot cover a turn that arrived during these calls, so the session puts such a turn back.
import type { Document } from "bson";

/** What a clearSession has deleted, in case the next call turns it into a compaction. */
export interface Cleared {
  /** The items that a summary may not cover, and their chunks. */
  uncovered: Document[];
  /** The keys of the summaries that it had. A caller who adds one of them again edits the history, and does not compact it. */
  summaries: Set<string>;
}

/** Which records a wrapper has certainly summarized, judged by its calls. In doubt a record counts as uncovered. */
export class WrapperView {
  private covered = new Set<string>();
  private hasCache = false;
  /** Since the last write. `from` is the lowest position that the limits let through. */
  private reads?: { keys: Set<string>; summaries: Set<string>; from: string };

  /** Without a read there is no compaction. */
  get mayCompact(): boolean {
    return this.reads !== undefined;
  }

  get summaries(): Set<string> {
    return this.reads?.summaries ?? new Set();
  }

  /** `records` are oldest first. `isCut` says that a limit may have hidden older ones. */
  noteRead(records: Document[], summaries: string[], isCut: boolean): void {
    const from = isCut ? records[0].position : "";
    const reads = (this.reads ??= { keys: new Set(), summaries: new Set(), from });
    if (from < reads.from) reads.from = from;
    for (const key of summaries) reads.summaries.add(key);
    // The wrapper summarizes its cache, which begins with its first read. It may ignore what later reads return.
    for (const { key } of records) (this.hasCache ? reads.keys : this.covered).add(key);
    this.hasCache ||= !isCut;
  }

  /** A run reads before it adds, and the wrapper compacts after a run only if the model has seen all items. */
  noteAdded(records: Document[]): void {
    for (const key of this.reads?.keys ?? []) this.covered.add(key);
    for (const { key } of records) this.covered.add(key);
    this.reads = undefined;
  }

  noteCleared(): void {
    [this.covered, this.hasCache, this.reads] = [new Set(), true, undefined];
  }

  /** What a subclass's limit hides counts as covered. It would otherwise come back after the summary. */
  covers({ key, position }: Document): boolean {
    return this.covered.has(key) || position < (this.reads?.from ?? "");
  }
}
