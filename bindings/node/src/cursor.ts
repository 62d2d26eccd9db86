// Cursors over results and over changes.
import type { Document } from "bson";
import { keysOf } from "./commands";
import type { Connection } from "./connection";
import { hasCode } from "./errors";
import type { Change, Direction, Sort } from "./types";

// After close(), a change stream keeps the process alive for at most so long.
const WAIT_MS = 250;

/** The results of a command, which runs when the first one is needed. Leaving a `for await` closes the cursor. */
export class Cursor<T> implements AsyncIterable<T> {
  /** Undefined before the command has run, 0 after the last batch. */
  protected id?: unknown;
  /** In reverse order. */
  protected buffer: T[] = [];
  protected fetching?: Promise<void>;
  protected namespace = "";

  constructor(
    protected readonly connection: Connection,
    protected readonly command: Document,
  ) {}

  get closed(): boolean {
    return this.id === 0 && this.buffer.length === 0;
  }

  async hasNext(): Promise<boolean> {
    while (this.needsFetch()) await this.fetchOnce();
    return !this.closed;
  }

  /** Null after the last result. */
  async next(): Promise<T | null> {
    while (this.needsFetch()) await this.fetchOnce();
    return this.take();
  }

  async toArray(): Promise<T[]> {
    const results: T[] = [];
    for (let result; (result = await this.next()) !== null; ) results.push(result);
    return results;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<T, void> {
    try {
      for (let result; (result = await this.next()) !== null; ) yield result;
    } finally {
      await this.close();
    }
  }

  async close(): Promise<void> {
    const id = this.id;
    this.id = 0;
    this.buffer = [];
    await this.kill(id);
  }

  protected needsFetch(): boolean {
    return this.buffer.length === 0 && this.id !== 0;
  }

  protected take(): T | null {
    return this.buffer.pop() ?? null;
  }

  /** Concurrent readers share one request. */
  protected fetchOnce(request = () => this.request()): Promise<void> {
    return (this.fetching ??= request()
      .then(({ cursor }) => this.accept(cursor))
      .finally(() => (this.fetching = undefined)));
  }

  protected request(): Promise<Document> {
    return this.connection.run(this.id === undefined ? this.command : { getMore: this.id, batchSize: this.command.batchSize || 1000 });
  }

  private async accept(cursor: Document): Promise<void> {
    this.namespace = cursor.ns;
    if (this.id === 0) return this.kill(cursor.id);
    this.id = cursor.id;
    this.buffer = (cursor.firstBatch ?? cursor.nextBatch).reverse();
  }

  private async kill(id: unknown): Promise<void> {
    if (id && !this.connection.closed) await this.connection.run({ killCursors: this.namespace, cursors: [id] });
  }
}

/** The results of find. Its options can be changed until the first result is read. */
export class FindCursor<T> extends Cursor<T> {
  sort(sort: Sort, direction: Direction = 1): this {
    return this.set("sort", keysOf(typeof sort === "string" ? [[sort, direction]] : sort));
  }

  skip(count: number): this {
    return this.set("skip", count);
  }

  limit(count: number): this {
    return this.set("limit", count);
  }

  batchSize(count: number): this {
    return this.set("batchSize", count);
  }

  hint(indexName: string): this {
    return this.set("hint", indexName);
  }

  project<P = Document>(projection: Document): FindCursor<P> {
    return this.set("projection", projection) as unknown as FindCursor<P>;
  }

  /** Runs the query, and returns its plan and cost. */
  explain(): Promise<Document> {
    return this.connection.run({ explain: this.command });
  }

  private set(name: string, value: unknown): this {
    if (this.id !== undefined || this.fetching) throw new Error(`cannot set ${name} after the cursor was read or closed; call find again`);
    this.command[name] = value;
    return this;
  }
}

/** The changes since watch() was called. It ends when it or its store is closed. */
export class ChangeStream<T> extends Cursor<Change<T>> {
  /** Passed to watch as resumeAfter, it continues after the last change that was returned. */
  resumeToken: number;

  constructor(connection: Connection, command: Document) {
    super(connection, command);
    // Opened inline, so that it sees a write that starts right after watch() returns.
    const { cursor } = connection.runInline(command);
    this.id = cursor.id;
    this.namespace = cursor.ns;
    this.resumeToken = cursor.after;
  }

  /** The next change, or null if there is none now. */
  async tryNext(): Promise<Change<T> | null> {
    if (this.needsFetch()) await this.fetchOnce(() => this.request(0));
    return this.take();
  }

  protected override take(): Change<T> | null {
    const change = super.take();
    if (change) this.resumeToken = change.sequence;
    return change;
  }

  protected override async request(maxTimeMS = WAIT_MS): Promise<Document> {
    try {
      const reply = await this.connection.wait({ getMore: this.id, maxTimeMS });
      if (reply.cursor.nextBatch.length === 0) this.resumeToken = reply.cursor.after;
      return reply;
    } catch (error) {
      if (this.closed || this.connection.closed) return { cursor: { id: 0, nextBatch: [] } };
      // The cursor was idle for too long, or another process serves the store now.
      if (hasCode(error, "E_CURSOR", "E_HOST_CHANGED")) return this.connection.run({ ...this.command, after: this.resumeToken });
      throw error;
    }
  }
}
