import type { Cluster, Committed } from "./cluster";
import { FailedPrecondition, InvalidArgument } from "./errors";
import { checkLimit, type Data, encode, type KeyRange, type RangeOptions, type Row, Span, toBytes, valuesOf } from "./keys";
import { operand, overlay, type Write } from "./writes";

const TRANSACTION_BYTES_MAX = 3 << 19;
const TRANSACTION_OPERATIONS_MAX = 10_000;

/** One attempt of Client.transact. A read sees the writes made before its call, which no node knows before the commit. */
export class Transaction {
  /** All reads are as of this timestamp. */
  readonly readStamp: bigint;
  readonly #cluster: Cluster;
  readonly #readKeys = new Set<string>();
  readonly #readSpans: Span[] = [];
  readonly #writes: Write[] = [];
  #pendingReads = 0;
  #isOpen = true;

  /** @internal */
  constructor(cluster: Cluster, readStamp: bigint) {
    this.#cluster = cluster;
    this.readStamp = readStamp;
  }

  /** Returns undefined if the key does not exist. */
  async get(key: Data): Promise<Buffer | undefined> {
    return (await this.getMany([key]))[0];
  }

  /** Returns a value or undefined for each key, with one request. */
  getMany(keys: readonly Data[]): Promise<(Buffer | undefined)[]> {
    return this.#read(async (writes) => {
      const wanted = keys.map(toBytes);
      const stored = await this.#cluster.read(wanted, this.readStamp);
      const names = new Set(wanted.map(encode));
      for (const name of names) this.#readKeys.add(name);
      return valuesOf(wanted, overlay(writes, stored, (key) => names.has(encode(key))));
    });
  }

  /** As Client.range. A key that another transaction inserts into the part that was read is a conflict too. */
  range(options: RangeOptions = {}): Promise<Row[]> {
    return this.#read(async (writes) => {
      const { limit, reverse = false } = options;
      checkLimit(limit);
      let span = Span.of(options, "limit", "reverse");
      let rows: Row[] = [];
      for await (const page of this.#cluster.pages(span, limit ?? 0, reverse, this.readStamp)) {
        const merged = overlay(writes, page.rows, (key) => page.covered.contains(key));
        rows = rows.concat(reverse ? merged.reverse() : merged);
        if (!limit || rows.length < limit) continue;
        // Keys after the last row do not affect the result, so they must not conflict.
        rows.length = limit;
        const last = toBytes(rows[limit - 1].key);
        span = reverse ? new Span(last, span.end) : new Span(span.begin, Buffer.concat([last, Buffer.of(0)]));
        break;
      }
      this.#readSpans.push(span);
      return rows;
    });
  }

  put(key: Data, value: Data): void {
    this.#append("PUT", key, value);
  }

  /** The transaction fails with AlreadyExists if the key exists. */
  insert(key: Data, value: Data): void {
    this.#append("PUT_IF_ABSENT", key, value);
  }

  delete(key: Data): void {
    this.#append("DELETE", key, "");
  }

  /** Needs an end or a prefix, so that an empty variable cannot delete everything. */
  deleteRange(range: KeyRange): void {
    const span = Span.of(range);
    if (!range.end?.length && !range.prefix?.length) throw new InvalidArgument("deleteRange needs an end or a prefix that is not empty");
    this.#append("DELETE_RANGE", span.begin, span.end);
  }

  /** Adds to a decimal number without reading it, so additions do not conflict. A missing key counts as 0. */
  add(key: Data, amount: number | bigint): void {
    this.#append("ADD", key, operand(amount));
  }

  /** Stores `number` unless the key has a larger one, without reading it. */
  max(key: Data, number: number | bigint): void {
    this.#append("MAX", key, operand(number));
  }

  /** @internal */
  async run<T>(body: (transaction: Transaction) => T | Promise<T>): Promise<[T, Committed]> {
    let result: T;
    try {
      result = await body(this);
    } finally {
      this.#isOpen = false;
    }
    // The writes that depend on such a read would be missing from the commit.
    if (this.#pendingReads > 0) throw new FailedPrecondition("the function given to transact returned during a read: await every read");
    return [result, await this.#commit()];
  }

  async #commit(): Promise<Committed> {
    if (this.#writes.length === 0) return { transactionId: Buffer.of(), stamp: this.readStamp, results: [] };
    this.#checkSize();
    const writes = this.#writes.map(({ op, key, value }) => ({ op, key: encode(key), value: encode(value) }));
    const request = { read_stamp: String(this.readStamp), read_keys: [...this.#readKeys], read_ranges: this.#readSpans, writes };
    return this.#cluster.commit(request, this.#writes[0].key, this.readStamp);
  }

  async #read<T>(read: (writes: Write[]) => Promise<T>): Promise<T> {
    this.#checkOpen();
    this.#pendingReads++;
    try {
      return await read([...this.#writes]);
    } finally {
      this.#pendingReads--;
    }
  }

  #append(op: Write["op"], key: Data, value: Data): void {
    this.#checkOpen();
    this.#writes.push({ op, key: toBytes(key), value: toBytes(value) });
  }

  #checkOpen(): void {
    if (!this.#isOpen) throw new FailedPrecondition("the transaction has ended: use it only inside the function given to transact");
  }

  // The node's HTTP layer would refuse a far larger request with an error that looks temporary.
  #checkSize(): void {
    const sizes = [
      ...this.#writes.map(({ key, value }) => key.length + value.length),
      ...this.#readSpans.map(({ begin, end }) => begin.length + end.length),
      ...Array.from(this.#readKeys, (key) => Buffer.byteLength(key, "base64")),
    ];
    const bytes = sizes.reduce((sum, size) => sum + size, 0);
    if (sizes.length <= TRANSACTION_OPERATIONS_MAX && bytes <= TRANSACTION_BYTES_MAX) return;
    throw new InvalidArgument(`the transaction has ${sizes.length} operations and ${bytes} bytes, and the limits are ` +
      `${TRANSACTION_OPERATIONS_MAX} and ${TRANSACTION_BYTES_MAX}: split it`);
  }
}
