// Stores a value of layout 2 as its difference from an earlier value. python/lockstep_docs/_pieces.py has the same layout.
// A piece is an immutable record with a random key. Its value is data[:split] + base[start:end] + data[split:], where base is the value of
// another piece. The pieces that go back to the same whole value are a chain, and have its key as their ns.
import { randomBytes } from "node:crypto";
import type { Document } from "bson";
import type { Records } from "./records";
import type { Shared, SortedOut } from "./releases";

const PROBE_BYTES = 512; // long enough to include a message's id, because the rest of its envelope repeats
const SHARED_BYTES_MIN = 128;
const PIECE_COST = 64; // in bytes: limits the length of a chain whose pieces are tiny
const CACHE_BYTES = 32 << 20;

interface Value {
  key: string;
  chain: string;
  depth: number;
  /** Of reading the chain up to this piece. */
  cost: number;
  /** Of the chain's pieces up to this depth, with those of other branches. */
  count: number;
  type: string;
  data: Buffer;
}

type Bases = Map<string, string | null>;

const newKey = () => randomBytes(12).toString("hex");

/** The widest range of `old` around `at` that `next` has `shift` bytes later. Bisects, so that native code compares the bytes. */
function grow(old: Buffer, next: Buffer, at: number, shift: number): { start: number; end: number; shift: number } {
  const same = (from: number, to: number) => old.compare(next, from + shift, to + shift, from, to) === 0;
  let [start, end] = [at, at];
  for (let lowest = Math.max(0, -shift); lowest < start; ) {
    const middle = (lowest + start) >>> 1;
    if (same(middle, start)) start = middle;
    else lowest = middle + 1;
  }
  for (let highest = Math.min(old.length, next.length - shift); end < highest; ) {
    const middle = (end + highest + 1) >>> 1;
    if (same(end, middle)) end = middle;
    else highest = middle - 1;
  }
  return { start, end, shift };
}

/** A long range of `old` that is also in `next`. It need not be the longest. */
export function commonRange(old: Buffer, next: Buffer): ReturnType<typeof grow> {
  let best = { start: 0, end: 0, shift: 0 };
  const size = Math.min(PROBE_BYTES, old.length >>> 2);
  for (const eighths of [4, 2, 6, 1, 7]) {
    const at = Math.floor(((old.length - size) * eighths) / 8);
    for (const search of ["indexOf", "lastIndexOf"] as const) {
      const found = next[search](old.subarray(at, at + size), at);
      const range = found < 0 ? best : grow(old, next, at, found - at);
      if (range.end - range.start > best.end - best.start) best = range;
      if (best.end - best.start > (old.length * 7) / 8) return best;
    }
  }
  return best;
}

/** These pieces and all that they are built from. */
function withBases(keys: string[], bases: Bases): Set<string> {
  const found = new Set<string>();
  for (const first of keys) for (let key: string | null | undefined = first; key && !found.has(key); key = bases.get(key)) found.add(key);
  return found;
}

export class Pieces implements Shared {
  /** The oldest first. */
  private readonly cache = new Map<string, Value>();
  private cachedBytes = 0;

  constructor(private readonly records: Records) {}

  private remember(value: Value, replaced = ""): Value {
    for (const key of [value.key, replaced]) this.forget(key);
    for (const key of this.cache.keys()) {
      if (this.cachedBytes + value.data.length <= CACHE_BYTES) break;
      this.forget(key);
    }
    this.cache.set(value.key, value);
    this.cachedBytes += value.data.length;
    return value;
  }

  private forget(key: string): void {
    this.cachedBytes -= this.cache.get(key)?.data.length ?? 0;
    this.cache.delete(key);
  }

  async cached(thread: string, checkpoint: string, entry: Document): Promise<Value> {
    return this.cache.get(entry.piece) ?? this.read(thread, checkpoint, entry);
  }

  async read(thread: string, checkpoint: string, entry: Document): Promise<Value> {
    const query = { thread, kind: "piece", ns: entry.chain, position: { $lte: entry.depth } };
    // Sync may have deleted pieces of a cached value. They must be restored while the history still has them.
    const value = this.cache.get(entry.piece);
    if (value && !(await this.records.isSynced())) return value;
    if (value && value.count === (await (await this.records.collection()).countDocuments(query))) return value;
    const found = await this.records.find(query, "key", "edit", "base", "payload");
    const chain = new Map(found.map((piece) => [piece.key, piece]));
    const deleted: Document[] = [];
    const [before, after]: Uint8Array[][] = [[], []];
    let [low, high, cost, type] = [0, entry.size as number, 0, ""];
    for (let key = entry.piece; key; ) {
      const { payload, edit, base } = chain.get(key) ?? (await this.records.recover(thread, key, deleted));
      const data: Uint8Array = payload.chunks ? (await this.records.unpack(thread, payload, deleted))[1] : payload.data.value();
      // Only the range from low to high of this piece's value is part of the result.
      const [split, start, end] = edit as number[];
      const copied = end - start;
      before.push(data.subarray(low, Math.min(high, split)));
      after.push(data.subarray(Math.max(low - copied, split), Math.max(high - copied, split)));
      [low, high] = [low, high].map((offset) => start + Math.min(Math.max(offset - split, 0), copied));
      [key, cost, type] = [base, cost + data.length + PIECE_COST, type || payload.type];
    }
    await this.records.restore(thread, checkpoint, deleted);
    const data = Buffer.concat(before.concat(after.reverse()));
    const count = deleted.length ? -1 : chain.size; // the next read checks that they were restored
    return this.remember({ key: entry.piece, chain: entry.chain, depth: entry.depth, cost, count, type, data });
  }

  /** Adds the value's piece to `records`, unless it equals `base`. Resolves to the fields that `read` needs. */
  async make(thread: string, [type, bytes]: [string, Uint8Array], base: Value | undefined, records: Document[]): Promise<Document> {
    const data = Buffer.from(bytes);
    let value = base;
    if (value?.type !== type || !value.data.equals(data)) {
      const key = newKey();
      const { start, end, shift } = base ? commonRange(base.data, data) : { start: 0, end: 0, shift: 0 };
      const cost = (base?.cost ?? 0) + data.length - (end - start) + PIECE_COST;
      let piece = { base: null as string | null, edit: [0, 0, 0], rest: data };
      value = { key, chain: key, depth: 0, cost: data.length + PIECE_COST, count: 1, type, data };
      // A list that only grows never reaches the limit. Other values start a new chain, and the old one can be pruned.
      if (base && end - start >= SHARED_BYTES_MIN && cost <= 2 * data.length) {
        const rest = Buffer.concat([data.subarray(0, start + shift), data.subarray(end + shift)]);
        piece = { base: base.key, edit: [start + shift, start, end], rest };
        value = { ...value, chain: base.chain, depth: base.depth + 1, cost, count: base.count + 1 };
      }
      const payload = await this.records.pack(thread, key, [type, piece.rest]);
      records.push({ thread, kind: "piece", ns: value.chain, position: value.depth, key, edit: piece.edit, base: piece.base, payload });
      this.remember(value, base?.key);
    }
    return { piece: value.key, chain: value.chain, depth: value.depth, size: data.length };
  }

  async bases(thread: string): Promise<Bases> {
    return new Map((await this.records.find({ thread, kind: "piece" }, "key", "base")).map(({ key, base }) => [key, base]));
  }

  async delete(thread: string, keys: Set<string>): Promise<void> {
    for (const kind of ["piece", "chunk"]) {
      const records = await this.records.find({ thread, kind }, "key", "owner");
      await this.records.delete(records.filter(({ key, owner }) => keys.has(owner ?? key)).map(({ _id }) => _id));
    }
  }

  /** Pieces that a checkpoint has come to use stay. Those that only other pieces still need are released again. */
  async sortOut(thread: string, keys: Set<string>, waiting: Set<string>): Promise<SortedOut> {
    const bases = await this.bases(thread);
    const entries = (await this.records.users(thread, "channels")).flatMap(({ channels }) => channels ?? []);
    const used = withBases(entries.map(({ piece }) => piece), bases);
    const kept = withBases([...bases.keys()].filter((key) => waiting.has(key) || !keys.has(key)), bases);
    const unused = [...keys].filter((key) => !used.has(key));
    return { unused: unused.filter((key) => !kept.has(key)), undecided: unused.filter((key) => kept.has(key) && !waiting.has(key)) };
  }
}
