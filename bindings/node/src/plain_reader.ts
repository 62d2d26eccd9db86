// Decodes small replies that hold only the commonest values. The package bson takes half of the time of a `get`, so it gets only the rest.
import { Binary, ObjectId, UUID, type Document } from "bson";

export const enum Type {
  Double = 1, String = 2, Document = 3, Array = 4, Binary = 5, ObjectId = 7, Boolean = 8, Date = 9, Null = 10, Int32 = 16, Int64 = 18,
}
const DOLLAR = 0x24;
const UUID_BYTES = 16;
// Documents of a collection tend to have the same names in the same order, and V8 is faster with a string that it has used as a key.
const NAMES_MAX = 64;
const lastNames: string[] = [];

/** Its methods return undefined for what they leave to the package bson. */
class PlainReader {
  // One conversion for all ASCII texts, because each call into Node costs more than a short text.
  private readonly latin1: string;
  private names = 0;

  constructor(private readonly bytes: Buffer, size: number, private at: number) {
    this.latin1 = bytes.toString("latin1", 0, size);
  }

  document(): Document | undefined {
    const result: Document = {};
    for (this.at += 4; this.bytes[this.at] !== 0;) {
      const type = this.bytes[this.at];
      // bson makes a DBRef of some names with a dollar sign.
      if (this.bytes[this.at + 1] === DOLLAR) return undefined;
      const name = this.name();
      const value = this.value(type);
      if (value === undefined || name === "__proto__") return undefined;
      result[name] = value;
    }
    this.at++;
    return result;
  }

  private array(): unknown[] | undefined {
    const result = [];
    for (this.at += 4; this.bytes[this.at] !== 0;) {
      const type = this.bytes[this.at];
      this.skipName();
      const value = this.value(type);
      if (value === undefined) return undefined;
      result.push(value);
    }
    this.at++;
    return result;
  }

  private skipName(): void {
    while (this.bytes[this.at++] !== 0);
  }

  private name(): string {
    const start = this.at + 1;
    this.skipName();
    const end = this.at - 1;
    const place = this.names++ % NAMES_MAX;
    const last = lastNames[place];
    let isLast = last?.length === end - start;
    for (let at = start; isLast && at < end; at++) isLast = this.bytes[at] < 0x80 && this.bytes[at] === last.charCodeAt(at - start);
    return isLast ? last : (lastNames[place] = this.text(start, end));
  }

  private text(start: number, end: number): string {
    let bits = 0;
    for (let at = start; at < end; at++) bits |= this.bytes[at];
    return bits < 0x80 ? this.latin1.substring(start, end) : this.bytes.toString("utf8", start, end);
  }

  private take(count: number): number {
    return (this.at += count) - count;
  }

  private value(type: number): unknown {
    switch (type) {
      case Type.String: {
        const start = this.take(4 + this.bytes.readInt32LE(this.at));
        return this.text(start + 4, this.at - 1);
      }
      case Type.Int32: return this.bytes.readInt32LE(this.take(4));
      case Type.Int64: {
        const value = this.bytes.readUInt32LE(this.take(4)) + this.bytes.readInt32LE(this.take(4)) * 2 ** 32;
        return Number.isSafeInteger(value) ? value : undefined;
      }
      case Type.Binary:
        if (this.bytes.readInt32LE(this.take(4)) !== UUID_BYTES || this.bytes[this.take(1)] !== Binary.SUBTYPE_UUID) return undefined;
        return new UUID(Buffer.from(this.bytes.subarray(this.take(UUID_BYTES), this.at)));
      case Type.Double: return this.bytes.readDoubleLE(this.take(8));
      case Type.Boolean: return this.bytes[this.take(1)] === 1;
      case Type.Null: return null;
      case Type.Date: return new Date(Number(this.bytes.readBigInt64LE(this.take(8))));
      case Type.ObjectId: return ObjectId.createFromHexString(this.bytes.toString("hex", this.take(12), this.at));
      case Type.Document: return this.document();
      case Type.Array: return this.array();
      default: return undefined;
    }
  }
}

/**
 * The document at `start` of the first `size` bytes, which the library has validated. It shares no memory with them.
 * Undefined if it has a value that is not plain.
 */
export function decodePlain(bytes: Buffer, size: number, start: number): Document | undefined {
  return new PlainReader(bytes, size, start).document();
}
