// The Ranges service over several nodes: failover, paging, and commits that take effect at most once.
import { randomBytes } from "node:crypto";
import { Unavailable, UnknownOutcome } from "./errors";
import { decode, encode, parseRows, type Row, type RowJson, Span } from "./keys";
import { CallFailed, type Node } from "./node";
import { backoff, Rotation } from "./rotation";

// An id with an older timestamp would leave its transaction less of its lifetime.
const STAMP_REUSE_MS = 1000;

interface ReadResponse {
  read_stamp: string;
  rows?: RowJson[];
  ranges: { rows?: RowJson[]; rest?: { begin?: string; end?: string } }[];
}

export interface Committed {
  transactionId: Buffer;
  stamp: bigint;
  /** Of ADD and MAX; empty if the response was lost. */
  results: Row[];
}

export class Cluster extends Rotation {
  #recent = { stamp: 0n, arrived: -Infinity };

  constructor(nodes: Node[], readonly timeoutMs: number) {
    super(nodes);
  }

  async now(): Promise<bigint> {
    const stamp = BigInt((await this.ask<{ read_stamp: string }>("begin", {})).read_stamp);
    this.#recent = { stamp, arrived: performance.now() };
    return stamp;
  }

  async recentStamp(): Promise<bigint> {
    return performance.now() - this.#recent.arrived < STAMP_REUSE_MS ? this.#recent.stamp : this.now();
  }

  async read(keys: Buffer[], stamp: bigint): Promise<Row[]> {
    return parseRows((await this.ask<ReadResponse>("read", { keys: keys.map(encode), read_stamp: String(stamp) })).rows);
  }

  /** Yields the rows of each page with the range that it covers. All are read at one timestamp. */
  async *pages(span: Span, pageRows: number, reverse: boolean, stamp: bigint): AsyncGenerator<{ covered: Span; rows: Row[] }> {
    for (;;) {
      const wanted = { range: span, limit: String(pageRows), reverse };
      const answer = await this.ask<ReadResponse>("read", { ranges: [wanted], read_stamp: String(stamp) });
      const [page] = answer.ranges;
      const rows = parseRows(page.rows);
      if (!page.rest) return yield { covered: span, rows };
      const rest = new Span(decode(page.rest.begin), decode(page.rest.end));
      yield { covered: reverse ? new Span(rest.end, span.end) : new Span(span.begin, rest.begin), rows };
      stamp = BigInt(answer.read_stamp);
      span = rest;
    }
  }

  /** Sends the request once, under a new id. It writes `key`. Any error but UnknownOutcome means that it can never commit. */
  async commit(request: object, key: Buffer, begun: bigint): Promise<Committed> {
    const transactionId = randomBytes(16);
    transactionId.writeBigInt64BE(begun);
    let reason: string;
    try {
      const complete = { ...request, transaction_id: encode(transactionId), sent_once: true };
      const answer = await this.#call<{ stamp: string; results?: RowJson[] }>(this.current, "commit", complete);
      return { transactionId, stamp: BigInt(answer.stamp), results: parseRows(answer.results) };
    } catch (failure) {
      if (failure instanceof CallFailed && failure.nothingHappened) throw failure.error;
      reason = failure instanceof CallFailed ? failure.message : "the response is malformed";
    }
    const stamp = await this.outcome(transactionId, key);
    if (stamp === undefined) throw new Unavailable(`the transaction was aborted after its commit failed (${reason})`);
    return { transactionId, stamp, results: [] };
  }

  async outcome(transactionId: Buffer, key: Buffer): Promise<bigint | undefined> {
    const request = { transaction_id: encode(transactionId), key: encode(key) };
    const answer = await this.ask<{ outcome?: string; stamp: string }>("outcome", request).catch((error: Error) => {
      // The node's assurance is about this call, not about the commit.
      throw new UnknownOutcome(error.message.replaceAll("; nothing happened", ""), transactionId, key);
    });
    if (answer.outcome === "COMMITTED") return BigInt(answer.stamp);
    if (answer.outcome === "NEVER") return undefined;
    throw new UnknownOutcome("it is older than the history, so only its data can tell", transactionId, key);
  }

  async #call<T>(index: number, method: string, request: object): Promise<T> {
    try {
      return await this.nodes[index].call(method, request);
    } catch (failure) {
      if (failure instanceof CallFailed && !failure.isFinal) this.leave(index);
      throw failure;
    }
  }

  /** For calls that may be repeated: tries every node, until one gives a final answer. */
  async ask<T>(method: string, request: object): Promise<T> {
    const reasons: string[] = [];
    const mayRetry = backoff(this.timeoutMs);
    do {
      for (const index of this.round()) {
        try {
          return await this.#call(index, method, request);
        } catch (failure) {
          if (!(failure instanceof CallFailed)) throw failure;
          if (failure.isFinal) throw failure.error;
          reasons[index] = failure.message;
        }
      }
    } while (await mayRetry());
    throw new Unavailable([...new Set(reasons)].join("; "));
  }
}
