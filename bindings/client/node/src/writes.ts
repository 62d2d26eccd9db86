// Buffered writes, and their effect on a transaction's own reads.
import { AlreadyExists, FailedPrecondition, InvalidArgument } from "./errors";
import { encode, type Row, Span } from "./keys";

export interface Write {
  op: "PUT" | "DELETE" | "ADD" | "MAX" | "PUT_IF_ABSENT" | "DELETE_RANGE";
  key: Buffer;
  /** DELETE_RANGE: the end. */
  value: Buffer;
}

const isInt64 = (number: bigint): boolean => BigInt.asIntN(64, number) === number;

export function operand(number: number | bigint): Buffer {
  if (typeof number === "bigint" ? isInt64(number) : Number.isSafeInteger(number)) return Buffer.from(String(number));
  throw new InvalidArgument(`${number} is neither a safe integer nor a 64-bit bigint`);
}

function combine({ op, key, value }: Write, stored: Buffer): Buffer {
  if (/^-?0*\d{1,19}$/.test(stored.toString())) {
    const [old, number] = [BigInt(stored.toString()), BigInt(value.toString())];
    const larger = old > number ? old : number;
    const result = op === "ADD" ? old + number : larger;
    if (isInt64(old) && isInt64(result)) return operand(result);
  }
  throw new FailedPrecondition(`the value of "${key}" is not a 64-bit decimal integer, or the sum overflows`);
}

/** Applies the writes to `stored`, which are all rows that `covers` accepts, and sorts by key. Throws what the commit would throw. */
export function overlay(writes: Write[], stored: Row[], covers: (key: Buffer) => boolean): Row[] {
  const rows = new Map(stored.map((row) => [encode(row.key), row]));
  for (const write of writes) {
    const { op, key, value } = write;
    if (op === "DELETE_RANGE") {
      const deleted = new Span(key, value);
      for (const [name, row] of rows) if (deleted.contains(row.key)) rows.delete(name);
    } else if (op === "DELETE") {
      rows.delete(encode(key));
    } else if (covers(key)) {
      const old = rows.get(encode(key));
      if (old && op === "PUT_IF_ABSENT") throw new AlreadyExists(`the key "${key}" exists`);
      const result = old && (op === "ADD" || op === "MAX") ? combine(write, old.value) : value;
      // Copies, because the caller may change what it reads.
      rows.set(encode(key), { key: Buffer.from(key), value: Buffer.from(result), stamp: 0n });
    }
  }
  return [...rows.values()].sort((a, b) => a.key.compare(b.key));
}
