// OpenAIResponsesCompactionSession wraps a session. It compacts by calling getItems, the model, getItems, clearSession and addItems.
// Its summary cannot cover a turn that arrived during these calls, so the session puts such a turn back.
// An application may replace a history with similar calls, and must get nothing back. So only the wrapper's exact calls count.
import type { Document } from "bson";

/** What a getItems without a receipt has returned. */
interface Read {
  keys: Set<string>;
  /** The lowest position that the limit let through. */
  from: string;
}

/** What a wrapper's summary would rest on, if one followed the clearSession. */
export interface Basis extends Read {
  /** The keys of the summaries in the last read. A caller who adds one of them again edits the history, and does not compact it. */
  summaries: string[];
}

/** Recognizes the two ways in which the wrapper comes to its clearSession: after a run, and in a runCompaction that reads first. */
export class WrapperView {
  private lastCallAdded = false;
  /** Right after it has added a run's items, the wrapper reads with a limit that is too high to cut. It summarizes that read. */
  private afterRun?: Read;
  /** The last two reads. A runCompaction that the application calls summarizes the first. */
  private previous?: Read;
  private last?: Basis;
  private readInThisTick = false;

  /** The wrapper clears right after its last read, which only serves a rollback. A model call would have let the event loop turn. */
  get hasJustRead(): boolean {
    return this.readInThisTick;
  }

  /** `records` are oldest first. */
  noteRead(records: Document[], summaries: string[], limit: number): void {
    const isCut = records.length === limit;
    const read = { keys: new Set<string>(records.map(({ key }) => key)), from: isCut ? records[0].position : "", summaries };
    if (this.lastCallAdded && limit !== Infinity && !isCut) this.afterRun = read;
    this.previous = this.last;
    this.last = read;
    this.lastCallAdded = false;
    this.readInThisTick = true;
    setImmediate(() => (this.readInThisTick = false));
  }

  /** An addItems without a receipt, as the wrapper makes it. */
  noteAdded(): void {
    this.forget();
    this.lastCallAdded = true;
  }

  /** A write that no wrapper makes. Only a read after a run is proof enough that the session is wrapped all the same. */
  noteUnwrapped(): void {
    if (!this.afterRun) this.forget();
  }

  basisOfClearing(): Basis | undefined {
    const read = this.afterRun ?? this.previous;
    return read && this.last && read !== this.last ? { ...read, summaries: this.last.summaries } : undefined;
  }

  forget(): void {
    this.afterRun = this.previous = this.last = undefined;
    this.lastCallAdded = false;
  }
}
