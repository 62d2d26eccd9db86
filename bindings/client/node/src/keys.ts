// Keys, values and key ranges, and their JSON form.
import { InvalidArgument } from "./errors";

/** Strings are stored as UTF-8. */
export type Data = string | Uint8Array;

export interface Row {
  key: Buffer;
  value: Buffer;
  /** The commit timestamp of the value, or 0 for a transaction's own write. */
  stamp: bigint;
}

/** The keys with a prefix, or those from `begin` up to, but without, `end`. A missing bound is open. */
export type KeyRange = { prefix: Data; begin?: never; end?: never } | { prefix?: never; begin?: Data; end?: Data };
export type RangeOptions = KeyRange & { limit?: number; reverse?: boolean };

export type RowJson = { key?: string; value?: string; stamp?: string };

/** Copies, because the caller may change its array before the commit. */
export function toBytes(data: Data): Buffer {
  if (typeof data === "string" || data instanceof Uint8Array) return Buffer.from(data);
  throw new TypeError(`keys and values are strings or Uint8Arrays, not ${typeof data}`);
}

export const encode = (data: Buffer): string => data.toString("base64");
export const decode = (text = ""): Buffer => Buffer.from(text, "base64");

export function parseRows(rows: RowJson[] = []): Row[] {
  return rows.map((row) => ({ key: decode(row.key), value: decode(row.value), stamp: BigInt(row.stamp ?? 0) }));
}

export function valuesOf(keys: Buffer[], rows: Row[]): (Buffer | undefined)[] {
  const values = new Map(rows.map((row) => [encode(row.key), row.value]));
  return keys.map((key) => values.get(encode(key)));
}

export function checkLimit(limit: number | undefined): void {
  if (limit === undefined || (Number.isSafeInteger(limit) && limit > 0)) return;
  throw new InvalidArgument(`limit must be a positive integer, not ${limit}`);
}

/** An empty `end` means no end. */
export class Span {
  constructor(readonly begin: Buffer, readonly end: Buffer) {}

  /** Rejects fields other than the bounds and `options`, because a misspelled bound would be an open one. */
  static of(range: KeyRange, ...options: string[]): Span {
    if (typeof range !== "object" || range instanceof Uint8Array) throw new TypeError("a range is { prefix } or { begin, end }");
    const known = ["prefix", "begin", "end", ...options];
    const unknown = Object.keys(range).find((name) => !known.includes(name));
    if (unknown) throw new InvalidArgument(`unknown option ${unknown}: use ${known.join(", ")}`);
    if (range.prefix === undefined) return new Span(toBytes(range.begin ?? ""), toBytes(range.end ?? ""));
    if (range.begin !== undefined || range.end !== undefined) throw new InvalidArgument("give either prefix, or begin and end");
    let end = toBytes(range.prefix);
    while (end.at(-1) === 0xff) end = end.subarray(0, -1);
    if (end.length > 0) end[end.length - 1]++;
    return new Span(toBytes(range.prefix), end);
  }

  contains(key: Buffer): boolean {
    return key.compare(this.begin) >= 0 && (this.end.length === 0 || key.compare(this.end) < 0);
  }

  toJSON(): object {
    return { begin: encode(this.begin), end: encode(this.end) };
  }
}
