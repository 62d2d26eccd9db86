// Encodes small commands that hold only the commonest values, to the same bytes as the package bson. Checking and copying a document for
// that package costs more than the library's whole insert.
import type { Document } from "bson";
import { Type } from "./plain_reader";

const BYTES_MAX = 16384;
const DEPTH_MAX = 16;
// Up to this length a loop is faster than a call into Node.
const SHORT_TEXT = 32;
// What an element needs besides its texts, and the ends of all open documents.
const RESERVE = 32 + DEPTH_MAX;
const space = Buffer.alloc(BYTES_MAX);
const numbers = new DataView(space.buffer, space.byteOffset);
const viewOfSize = new Map<number, Uint8Array>();
let isInUse = false;

// Each function returns the position behind what it wrote, or 0 for what it leaves to the package bson.

function writeText(text: string, at: number): number {
  if (at + 3 * text.length > BYTES_MAX - RESERVE) return 0;
  let ascii = 0;
  if (text.length <= SHORT_TEXT) {
    for (let code; ascii < text.length && (code = text.charCodeAt(ascii)) < 0x80; ascii++) space[at + ascii] = code;
  }
  const end = at + (ascii === text.length ? ascii : space.write(text, at));
  space[end] = 0;
  return end + 1;
}

function writeNumber(value: number, typeAt: number, at: number): number {
  const isInt32 = Object.is(value, value | 0);
  space[typeAt] = isInt32 ? Type.Int32 : Type.Double;
  if (isInt32) numbers.setInt32(at, value, true);
  else numbers.setFloat64(at, value, true);
  return at + (isInt32 ? 4 : 8);
}

function writeElement(name: string, value: unknown, typeAt: number, depth: number): number {
  const at = writeText(name, typeAt + 1);
  if (at === 0) return 0;
  if (typeof value === "number") return writeNumber(value, typeAt, at);
  if (typeof value === "string") {
    space[typeAt] = Type.String;
    const end = writeText(value, at + 4);
    numbers.setInt32(at, end - at - 4, true);
    return end;
  }
  if (typeof value === "boolean") {
    space[typeAt] = Type.Boolean;
    space[at] = Number(value);
    return at + 1;
  }
  if (value === null || value === undefined) {
    space[typeAt] = Type.Null;
    return at;
  }
  if (typeof value !== "object" || "toBSON" in value) return 0;
  if (value instanceof Date) {
    if (Number.isNaN(value.getTime())) return 0;
    space[typeAt] = Type.Date;
    numbers.setBigInt64(at, BigInt(value.getTime()), true);
    return at + 8;
  }
  space[typeAt] = Array.isArray(value) ? Type.Array : Type.Document;
  return depth < DEPTH_MAX ? writeDocument(value, at, depth + 1) : 0;
}

function writeDocument(document: Document, start: number, depth: number): number {
  let at = start + 4;
  if (Array.isArray(document)) {
    for (let index = 0; at !== 0 && index < document.length; index++) at = writeElement(`${index}`, document[index], at, depth);
  } else {
    if (Object.getPrototypeOf(document) !== Object.prototype) return 0;
    const names = Object.keys(document);
    for (let index = 0; at !== 0 && index < names.length; index++) {
      at = names[index].includes("\0") ? 0 : writeElement(names[index], document[names[index]], at, depth);
    }
  }
  if (at === 0) return 0;
  space[at] = 0;
  numbers.setInt32(start, at + 1 - start, true);
  return at + 1;
}

/** Undefined if the command is large, or has a value that is not plain. The next call overwrites the result. */
export function encodePlain(command: Document): Uint8Array | undefined {
  // A getter of the document may run a command of its own.
  if (isInUse || typeof command !== "object" || command === null || Array.isArray(command) || "toBSON" in command) return undefined;
  isInUse = true;
  try {
    const size = writeDocument(command, 0, 0);
    if (size !== 0 && !viewOfSize.has(size)) viewOfSize.set(size, space.subarray(0, size));
    return viewOfSize.get(size);
  } finally {
    isInUse = false;
  }
}
