import { Cluster, type Committed } from "./cluster";
import { Conflict, InvalidArgument, ResourceExhausted, TooOld, Unavailable, UnknownOutcome } from "./errors";
import { callHold, type ChangeOptions, type ChangePage, changePages, type Hold } from "./feed";
import { checkLimit, type Data, type KeyRange, type RangeOptions, type Row, Span, toBytes, valuesOf } from "./keys";
import type { TlsOptions } from "./node";
import { backoff, nodesAt } from "./rotation";
import { Transaction } from "./transaction";

const CALL_TIMEOUT_MAX_MS = 86_400_000;
const TRANSIENT_ERRORS = [Conflict, TooOld, Unavailable, ResourceExhausted];

export interface ClientOptions {
  user?: string;
  password?: string;
  tls?: TlsOptions;
  /** After this time, no further retry begins. Default: 20,000. */
  timeoutMs?: number;
  /** Bounds the wait for one node. Default: 5,000. */
  callTimeoutMs?: number;
}

export interface ReadOptions {
  /** Reads at a past timestamp. */
  at?: bigint;
}

/** A client of the partitioned keyspace. Its calls may run concurrently. */
export class Client {
  readonly #cluster: Cluster;

  /** `endpoints` are "HOST:PORT" or URLs, as an array or separated by commas. */
  constructor(endpoints: string | readonly string[], options: ClientOptions = {}) {
    const { user, password, tls, timeoutMs = 20_000, callTimeoutMs = 5000, ...unknown } = options;
    // A misplaced `ca` would otherwise send the password without TLS.
    if (Object.keys(unknown).length > 0) {
      throw new InvalidArgument(`unknown option ${Object.keys(unknown)}: use user, password, tls, timeoutMs or callTimeoutMs`);
    }
    if ((user === undefined) !== (password === undefined)) throw new InvalidArgument("give both user and password, or neither");
    if (!(timeoutMs >= 0 && callTimeoutMs >= 1 && callTimeoutMs <= CALL_TIMEOUT_MAX_MS)) {
      throw new InvalidArgument(`timeoutMs must not be negative, and callTimeoutMs must be from 1 to ${CALL_TIMEOUT_MAX_MS}`);
    }
    const login = user === undefined ? undefined : { name: user, password };
    this.#cluster = new Cluster(nodesAt(endpoints, tls, login, Math.round(callTimeoutMs)), timeoutMs);
  }

  /** Closes the connections. Idle ones do not keep the process alive. */
  close(): void {
    this.#cluster.close();
  }

  /**
   * Runs `body` in a transaction, commits it, and returns the body's result.
   *
   * The body runs again after a conflict or a failure, so it should have no other effects. At most one run commits.
   * If it throws, nothing is written.
   */
  async transact<T>(body: (transaction: Transaction) => T | Promise<T>): Promise<T> {
    return (await this.#run(body, () => this.#cluster.now()))[0];
  }

  /** Resolves an UnknownOutcome: the commit timestamp, or undefined if it can never commit. May throw UnknownOutcome again. */
  async outcome(transactionId: Uint8Array, key: Data): Promise<bigint | undefined> {
    return this.#cluster.outcome(toBytes(transactionId), toBytes(key));
  }

  /** Returns a timestamp for `at` that is later than all finished commits, in nanoseconds since 1970. */
  now(): Promise<bigint> {
    return this.#cluster.now();
  }

  /** Returns undefined if the key does not exist. */
  async get(key: Data, options?: ReadOptions): Promise<Buffer | undefined> {
    return (await this.getMany([key], options))[0];
  }

  /** Returns a value or undefined for each key, all read at one timestamp. */
  async getMany(keys: readonly Data[], { at = 0n }: ReadOptions = {}): Promise<(Buffer | undefined)[]> {
    const wanted = keys.map(toBytes);
    return valuesOf(wanted, await this.#cluster.read(wanted, at));
  }

  /** Yields the rows of a range. Pages are fetched on demand, all at one timestamp. */
  async *scan(options: RangeOptions & ReadOptions = {}): AsyncGenerator<Row, void> {
    const { limit, reverse = false, at = 0n } = options;
    checkLimit(limit);
    let left = limit ?? Infinity;
    for await (const { rows } of this.#cluster.pages(Span.of(options, "limit", "reverse", "at"), limit ?? 0, reverse, at)) {
      yield* rows.slice(0, left);
      left -= rows.length;
      if (left <= 0) return;
    }
  }

  /** As scan, in an array. */
  async range(options?: RangeOptions & ReadOptions): Promise<Row[]> {
    const rows = [];
    for await (const row of this.scan(options)) rows.push(row);
    return rows;
  }

  /**
   * Yields the puts and deletions after a timestamp, those of each key in order. Throws TooOld if they have left the history.
   *
   * It ends at `until` or at the present, or never with `follow`. Pages may be empty.
   */
  changes(options: ChangeOptions): AsyncGenerator<ChangePage, void> {
    return changePages(this.#cluster, options);
  }

  /** Keeps the history from `at` on. Calling it again moves and renews the hold. */
  async hold(name: string, { at, ttlSeconds }: { at: bigint; ttlSeconds: number }): Promise<void> {
    await callHold(this.#cluster, { name, stamp: `${at}`, ttl_seconds: `${ttlSeconds}` });
  }

  /** Succeeds also if there is no such hold. */
  async releaseHold(name: string): Promise<void> {
    await callHold(this.#cluster, { name, release: true });
  }

  /** Returns the holds that have not expired. */
  holds(): Promise<Hold[]> {
    return callHold(this.#cluster, {});
  }

  /** Returns the commit timestamp. */
  async put(key: Data, value: Data): Promise<bigint> {
    return (await this.#write((tx) => tx.put(key, value))).stamp;
  }

  /** As put, but throws AlreadyExists if the key exists. */
  async insert(key: Data, value: Data): Promise<bigint> {
    return (await this.#write((tx) => tx.insert(key, value))).stamp;
  }

  /** Returns the commit timestamp, also if the key did not exist. */
  async delete(key: Data): Promise<bigint> {
    return (await this.#write((tx) => tx.delete(key))).stamp;
  }

  /** As Transaction.deleteRange. Returns the commit timestamp. */
  async deleteRange(range: KeyRange): Promise<bigint> {
    return (await this.#write((tx) => tx.deleteRange(range))).stamp;
  }

  /** As Transaction.add. Returns the new value. */
  async add(key: Data, amount: number | bigint): Promise<bigint> {
    return this.#numberAfter(await this.#write((tx) => tx.add(key, amount)), toBytes(key));
  }

  /** As Transaction.max. Returns the new value. */
  async max(key: Data, number: number | bigint): Promise<bigint> {
    return this.#numberAfter(await this.#write((tx) => tx.max(key, number)), toBytes(key));
  }

  async #numberAfter({ transactionId, stamp, results }: Committed, key: Buffer): Promise<bigint> {
    try {
      const [row] = results.length > 0 ? results : await this.#cluster.read([key], stamp);
      return BigInt(row.value.toString());
    } catch (error) {
      // Any other error would invite the caller to add again.
      throw new UnknownOutcome("its result could not be read", transactionId, key, error);
    }
  }

  async #write(body: (transaction: Transaction) => void): Promise<Committed> {
    // Without reads, an older timestamp will do, which saves a request.
    try {
      return (await this.#run(body, () => this.#cluster.recentStamp()))[1];
    } catch (error) {
      if (!(error instanceof InvalidArgument && error.message.includes("handed out"))) throw error;
    }
    // That timestamp came from before a restore, and nothing was written.
    return (await this.#run(body, () => this.#cluster.now()))[1];
  }

  async #run<T>(body: (transaction: Transaction) => T | Promise<T>, begin: () => Promise<bigint>): Promise<[T, Committed]> {
    const mayRetry = backoff(this.#cluster.timeoutMs);
    for (;;) {
      const transaction = new Transaction(this.#cluster, await begin());
      try {
        return await transaction.run(body);
      } catch (error) {
        if (!TRANSIENT_ERRORS.some((kind) => error instanceof kind) || !(await mayRetry())) throw error;
      }
    }
  }
}
