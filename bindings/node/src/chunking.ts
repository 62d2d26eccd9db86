// Content-defined chunking: equal runs of bytes give equal chunks, wherever they are in a value. Readers do not depend on the cuts.
// A chunk is a Latin-1 string, so that it can be the key of a Map.
import { createHash } from "node:crypto";

/** An extent is a block's key, and a start and an end in it. */
export const [KEY_BYTES, EXTENT_BYTES] = [12, 16];

const [BYTES_MIN, BYTES_MAX] = [64, 1024];
const [EXTENTS_MIN, EXTENTS_MAX] = [3, 32];
const WINDOW = 32;
const GEAR = Int32Array.from({ length: 256 }, (_, byte) => createHash("sha256").update(Uint8Array.of(byte)).digest().readInt32LE());

function hashBefore(data: Buffer, end: number): number {
  let hash = 0;
  for (let at = end - WINDOW; at < end; at++) hash = ((hash << 1) + GEAR[data[at]]) | 0;
  return hash;
}

export function splitValue(data: Buffer): string[] {
  const chunks = [];
  for (let start = 0; start < data.length; ) {
    const limit = Math.min(start + BYTES_MAX, data.length);
    let end = Math.min(start + BYTES_MIN, limit);
    for (let hash = end < limit ? hashBefore(data, end) : 0; end < limit && hash >>> 25; end++) hash = ((hash << 1) + GEAR[data[end]]) | 0;
    chunks.push(data.toString("latin1", start, end));
    start = end;
  }
  return chunks;
}

/** Cuts only between extents. */
export function splitExtents(data: Buffer): string[] {
  const chunks = [];
  for (let start = 0, end = EXTENT_BYTES; end <= data.length; end += EXTENT_BYTES) {
    const count = (end - start) / EXTENT_BYTES;
    if (end === data.length || count === EXTENTS_MAX || (count >= EXTENTS_MIN && hashBefore(data, end) >>> 29 === 0)) {
      chunks.push(data.toString("latin1", start, end));
      start = end;
    }
  }
  return chunks;
}
