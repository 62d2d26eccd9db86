// Converts between objects and BSON. The package bson does the work, but it silently drops or changes some values: a Set becomes {},
// an invalid Date 1970, and a large bigint wraps around. So values are checked first.
import { types } from "node:util";
import { Binary, BSONRegExp, calculateObjectSize, deserialize, serialize, setInternalBufferSize, type Document } from "bson";
import { LockstepError } from "./errors";
import { decodePlain } from "./plain_reader";

// Both are above the limits of the library, which reports the exact ones.
const DEPTH_MAX = 200;
const BYTES_MAX = 64 << 20;
// An undefined in a filter must not vanish: deleteMany({user: undefined}) would delete everything.
const WRITE_OPTIONS = { ignoreUndefined: false };
// The library validates UTF-8. Not every pattern of RE2 is a valid RegExp.
const READ_OPTIONS = { validation: { utf8: false }, bsonRegExp: true };
const FOUND_HEADER = Buffer.from("\x03document\0");
const FOUND_OPTIONS = { ...READ_OPTIONS, index: 4 + FOUND_HEADER.length, allowObjectSmallerThanBufferSize: true };

/** Makes a copy that bson writes faithfully, and an upper bound of its size. */
class Checker {
  bytes = 0;
  private readonly path: (string | number)[] = [];

  value(value: unknown): unknown {
    this.count(24);
    switch (typeof value) {
      case "string":
        this.count(value.length < 64 ? 3 * value.length : Buffer.byteLength(value));
        return value;
      case "bigint":
        return BigInt.asIntN(64, value) === value ? value : this.refuse("the bigint needs more than 64 bits; use Decimal128 or a string");
      case "function":
      case "symbol":
        return this.refuse(`cannot store a ${typeof value}; remove the field`);
      case "object":
        return value === null ? null : this.object(value);
      default:
        return value;
    }
  }

  private object(value: Document): unknown {
    if (this.path.length > DEPTH_MAX) this.refuse("the document is nested too deeply or contains itself", "E_DOC_TOO_DEEP");
    if (Array.isArray(value)) return Array.from(value, (item, index) => this.child(index, item));
    if (typeof value.toBSON === "function") return this.child("toBSON()", value.toBSON());
    if (Object.getPrototypeOf(value) === Object.prototype) return this.fields(Object.entries(value));
    if (types.isDate(value)) return Number.isNaN(value.getTime()) ? this.refuse("the Date is invalid") : value;
    if (value._bsontype || types.isUint8Array(value)) return this.sized(value);
    if (types.isFloat32Array(value)) return this.sized(Binary.fromFloat32Array(value));
    if (types.isRegExp(value)) return this.sized(new BSONRegExp(value.source, value.flags.replace(/[^ims]/g, "")));
    if (types.isTypedArray(value)) return this.object([...value]);
    if (types.isMap(value)) return this.fields(value as Map<unknown, unknown>);
    const kind = Object.prototype.toString.call(value).slice("[object ".length, -1);
    if (kind === "Object") return this.fields(Object.entries(value));
    return this.refuse(`cannot store a value of type ${kind}; convert it to an object, array, string or Buffer`);
  }

  // In a Map, names such as __proto__ and _bsontype have no special meaning.
  private fields(entries: Iterable<[unknown, unknown]>): Map<string, unknown> {
    const copy = new Map<string, unknown>();
    for (const [name, value] of entries) {
      if (typeof name !== "string" || name.includes("\0")) this.refuse("field names must be strings without the character U+0000");
      this.count(3 * name.length);
      copy.set(name, this.child(name, value));
    }
    return copy;
  }

  private child(name: string | number, value: unknown): unknown {
    this.path.push(name);
    const copy = this.value(value);
    this.path.pop();
    return copy;
  }

  private sized(value: object): object {
    this.count(calculateObjectSize({ value }));
    return value;
  }

  private count(bytes: number): void {
    this.bytes += bytes;
    if (this.bytes > BYTES_MAX) this.refuse("a document has at most 16 MiB, and a command 48 MB", "E_DOC_TOO_LARGE");
  }

  private refuse(reason: string, code = "E_BSON"): never {
    const field = this.path.join(".").slice(0, 200);
    throw new LockstepError({ code, field, message: `${code}: field ${JSON.stringify(field)}: ${reason}` });
  }
}

/** Throws if a value cannot be stored. Later changes of the document's objects and arrays do not affect the copy. */
export function checked(document: Document): { copy: Document; bytes: number } {
  const checker = new Checker();
  return { copy: checker.value(document) as Document, bytes: checker.bytes };
}

export function encode(document: Document): Uint8Array {
  const { copy, bytes } = checked(document);
  setInternalBufferSize(bytes);
  return serialize(copy, WRITE_OPTIONS);
}

/** Binary values of the result share memory with `bytes`. */
export function decode(bytes: Uint8Array): Document {
  return deserialize(bytes, READ_OPTIONS);
}

function beginsWithDocument(reply: Uint8Array): boolean {
  for (let at = 0; at < FOUND_HEADER.length; at++) if (reply[4 + at] !== FOUND_HEADER[at]) return false;
  return true;
}

/** As decodeFound, for the first `size` bytes of a buffer that is used again. Also undefined if the document is not plain. */
export function decodeFoundPlain(space: Buffer, size: number): Document | undefined {
  return beginsWithDocument(space) ? decodePlain(space, size, FOUND_OPTIONS.index) : undefined;
}

/** The document in a reply of `get`, without the other fields. Undefined if the reply does not begin with one. */
export function decodeFound(reply: Uint8Array): Document | undefined {
  if (!beginsWithDocument(reply)) return undefined;
  return deserialize(reply, FOUND_OPTIONS);
}
