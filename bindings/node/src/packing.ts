// Turns values into extents of blocks, and adds blocks only for chunks that are new. python/lockstep_docs/_packing.py does the same.
import { randomBytes } from "node:crypto";
import { EXTENT_BYTES, KEY_BYTES, splitExtents, splitValue } from "./chunking";

const BLOCK_BYTES = 0xffff;
const ROOT_EXTENTS = 12;
const WASTED_BYTES = 512;

export interface Block {
  key: string;
  /** In Latin-1. */
  data: string;
  /** Of its chunks. */
  sizes: number[];
  /** Of its record. */
  id: string;
  /** The id of a record whose existence shows that the block has not been deleted. */
  witness: string;
}

interface Extent {
  block: Block;
  start: number;
  end: number;
}

export const sizeOf = (blocks: Iterable<Block>): number => [...blocks].reduce((sum, { data }) => sum + data.length, 0);

/** The stored blocks of one thread that this process knows. */
export class Pool {
  readonly blocks = new Map<string, Block>();
  size = 0;
  /** The most bytes that one call has used. */
  needed = 0;
  /** Whether it has the blocks of the thread's last steps. */
  hasRecent = false;
  private readonly indexed = new Map<string, Extent>();
  private unindexed: Block[] = [];
  private previous: Promise<unknown> = Promise.resolve();

  locked<R>(call: () => Promise<R>): Promise<R> {
    const result = this.previous.then(call);
    this.previous = result.then(() => undefined, () => undefined);
    return result;
  }

  clear(): void {
    this.blocks.clear();
    this.indexed.clear();
    [this.size, this.needed, this.hasRecent, this.unindexed] = [0, 0, false, []];
  }

  add(block: Block): void {
    if (this.blocks.has(block.key)) return;
    this.blocks.set(block.key, block);
    this.size += block.data.length;
    this.unindexed.push(block);
  }

  /** Where each chunk is. Of two copies, every process takes that in the smaller block. */
  places(): Map<string, Extent> {
    for (const block of this.unindexed.splice(0).sort((a, b) => a.data.length - b.data.length || (a.key < b.key ? -1 : 1))) {
      let start = 0;
      for (const size of block.sizes) {
        const chunk = block.data.slice(start, start + size);
        if (!this.indexed.has(chunk)) this.indexed.set(chunk, { block, start, end: start + size });
        start += size;
      }
    }
    return this.indexed;
  }
}

/** Packs the values of one write. The pool learns of the new blocks only when they are stored. */
export class Packer {
  readonly created: Block[] = [];
  readonly used = new Set<Block>();
  private readonly known: Map<string, Extent>;
  private readonly added = new Map<string, Extent>();
  /** By purpose, so that a block's chunks tend to fall out of use together. */
  private readonly open = new Map<string, Block>();

  constructor(private readonly pool: Pool) {
    this.known = pool.places();
  }

  private append(purpose: string, chunk: string): Extent {
    let block = this.open.get(purpose);
    if (!block || block.data.length + chunk.length > BLOCK_BYTES) {
      block = { key: randomBytes(KEY_BYTES).toString("hex"), data: "", sizes: [], id: "", witness: "" };
      this.open.set(purpose, block);
      this.created.push(block);
    }
    const extent = { block, start: block.data.length, end: block.data.length + chunk.length };
    block.data += chunk;
    block.sizes.push(chunk.length);
    this.added.set(chunk, extent);
    return extent;
  }

  private place(purpose: string, chunks: string[]): Extent[] {
    const extents: Extent[] = [];
    for (const chunk of chunks) {
      const [place, last] = [this.added.get(chunk) ?? this.known.get(chunk) ?? this.append(purpose, chunk), extents.at(-1)];
      if (last?.block === place.block && last.end === place.start) last.end = place.end;
      else extents.push({ ...place });
    }
    return extents;
  }

  /** Copies the chunks out of blocks of which little is used. Reads then skip the rest, and pruning frees it. */
  private placeValue(data: Buffer): Extent[] {
    this.open.delete("value");
    const chunks = splitValue(data);
    const reused = new Map<Block, Set<string>>();
    for (const chunk of chunks) {
      const block = this.added.has(chunk) ? undefined : this.known.get(chunk)?.block;
      if (block) reused.set(block, (reused.get(block) ?? new Set<string>()).add(chunk));
    }
    for (const [block, some] of reused) {
      const size = [...some].reduce((sum, chunk) => sum + chunk.length, 0);
      if (3 * size + WASTED_BYTES >= block.data.length || block.data.length > 2 * data.length) continue;
      for (const chunk of some) this.append("copies", chunk);
    }
    return this.place("value", chunks);
  }

  /** A long list of extents is packed like a value, `height` times. */
  pack(data: Buffer): { extents: Buffer; height: number } {
    for (let extents = this.placeValue(data), height = 0; ; height++) {
      const listed = Buffer.alloc(extents.length * EXTENT_BYTES);
      for (const [index, { block, start, end }] of extents.entries()) {
        this.used.add(block);
        listed.write(block.key, index * EXTENT_BYTES, "hex");
        listed.writeUInt16LE(start, index * EXTENT_BYTES + KEY_BYTES);
        listed.writeUInt16LE(end, index * EXTENT_BYTES + KEY_BYTES + 2);
      }
      if (extents.length <= ROOT_EXTENTS) return { extents: listed, height };
      extents = this.place("extents", splitExtents(listed));
    }
  }

  commit(): void {
    for (const [chunk, extent] of this.added) this.known.set(chunk, extent);
    for (const block of this.created) this.pool.add(block);
    this.pool.needed = Math.max(this.pool.needed, sizeOf(this.used));
  }
}
