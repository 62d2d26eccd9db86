// Stores the values of layout 3 in blocks that a whole thread shares. python/lockstep_docs/_blocks.py does the same, and docs/formats.md has the layout.
// An entry stands for a value. It has the value's type, and either its data or the extents of blocks that make it up.
import type { Document } from "bson";
import { EXTENT_BYTES, KEY_BYTES } from "./chunking";
import { LockstepError } from "./errors";
import { type Block, Packer, Pool, sizeOf } from "./packing";
import { digest, ignoreUnreadable, type Records } from "./records";
import type { Shared, SortedOut } from "./releases";

// Release 0.5.0 takes all blocks for the chunks of this piece. So it keeps and copies them while any checkpoint names the piece.
const ANCHOR = "blocks";
export const ANCHOR_CHANNELS = [{ name: "", piece: ANCHOR }];

const CACHE_BYTES = 16 << 20;
const CACHE_THREADS = 256;
const SEARCH_BYTES = 2048; // a write that adds more looks for them in the thread's last steps
const RECENT_RECORDS = 24;
const BLOCKS_PER_COMMAND = 128;
const HEIGHT_MAX = 20; // each height has at most a third of the extents below it
const VALUE_BYTES_MAX = 2 ** 32;

const entriesOf = (records: Document[]): Document[] => records.flatMap(({ entries }) => entries ?? []).filter(({ extents }) => extents);
const anchorOf = (thread: string): Document => ({ thread, kind: "piece", ns: ANCHOR, position: 0, key: ANCHOR, base: null });

function damaged(thread: string): LockstepError {
  const message = `E_INCOMPLETE: a record of the thread "${thread}" is damaged`;
  return new LockstepError({ code: "E_INCOMPLETE", message, advice: "continue from an earlier checkpoint, or delete the thread" });
}

function extentsOf(thread: string, listed: Buffer): { key: string; start: number; end: number }[] {
  if (!listed.length || listed.length % EXTENT_BYTES) throw damaged(thread);
  const extents = Array.from({ length: listed.length / EXTENT_BYTES }, (_, index) => {
    const at = index * EXTENT_BYTES + KEY_BYTES;
    return { key: listed.toString("hex", at - KEY_BYTES, at), start: listed.readUInt16LE(at), end: listed.readUInt16LE(at + 2) };
  });
  if (extents.reduce((sum, { start, end }) => sum + end - start, 0) > VALUE_BYTES_MAX) throw damaged(thread);
  return extents;
}

function heightOf(thread: string, { height }: Document): number {
  if (!Number.isInteger(height) || height < 0 || height > HEIGHT_MAX) throw damaged(thread);
  return height;
}

function sliceOf(thread: string, { data }: Block, start: number, end: number): string {
  if (start >= end || end > data.length) throw damaged(thread);
  return data.slice(start, end);
}

function blockOf({ _id: id, key, data, sizes: packed }: Document): Block {
  const bytes = Buffer.from(packed.value());
  const sizes = Array.from({ length: bytes.length / 2 }, (_, index) => bytes.readUInt16LE(2 * index));
  // No new value builds on a damaged block.
  if (sizes.reduce((sum, size) => sum + size, 0) !== data.length()) sizes.length = 0;
  return { key, data: Buffer.from(data.value()).toString("latin1"), sizes, id, witness: id };
}

function recordOf(thread: string, block: Block): Document {
  const sizes = Buffer.alloc(2 * block.sizes.length);
  for (const [index, size] of block.sizes.entries()) sizes.writeUInt16LE(size, 2 * index);
  return { thread, kind: "chunk", ns: ANCHOR, key: block.key, owner: ANCHOR, data: Buffer.from(block.data, "latin1"), sizes };
}

export class Blocks implements Shared {
  /** By thread. The least recently used comes first. */
  private readonly pools = new Map<string, Pool>();

  constructor(private readonly records: Records) {}

  private withPool<R>(thread: string, call: (pool: Pool) => Promise<R>): Promise<R> {
    const pool = this.pools.get(thread) ?? new Pool();
    this.pools.delete(thread);
    let size = pool.size;
    for (const [count, [key, other]] of [...this.pools].reverse().entries()) {
      size += other.size;
      if (size > CACHE_BYTES || count >= CACHE_THREADS) this.pools.delete(key);
    }
    this.pools.set(thread, pool);
    return pool.locked(() => {
      if (pool.size > CACHE_BYTES + 2 * pool.needed) pool.clear();
      return call(pool);
    });
  }

  forget(thread: string): void {
    this.pools.delete(thread);
  }

  /** Adds these blocks to the pool, and resolves to those that the store lacks. */
  private async fetch(thread: string, pool: Pool, keys: Set<string>): Promise<string[]> {
    const wanted = [...keys].filter((key) => !pool.blocks.has(key));
    for (const record of await this.records.getMany(thread, wanted)) pool.add(blockOf(record));
    return wanted.filter((key) => !pool.blocks.has(key));
  }

  async read({ thread, key: user }: Document, entry: Document): Promise<Uint8Array> {
    const deleted: Document[] = [];
    const isSynced = await this.records.isSynced();
    let data = Buffer.from(entry.extents.value());
    await this.withPool(thread, async (pool) => {
      for (let height = heightOf(thread, entry); height >= 0; height--) {
        const extents = extentsOf(thread, data);
        const keys = new Set(extents.map(({ key }) => key));
        // Sync may have deleted cached blocks. They must be restored while the history still has them.
        if (isSynced && !(await this.records.hasAll([...keys].flatMap((key) => pool.blocks.get(key)?.id ?? [])))) pool.clear();
        for (const key of await this.fetch(thread, pool, keys)) pool.add(blockOf(await this.records.recover(thread, key, deleted)));
        data = Buffer.from(extents.map(({ key, start, end }) => sliceOf(thread, pool.blocks.get(key) as Block, start, end)).join(""), "latin1");
      }
      pool.needed = Math.max(pool.needed, data.length);
    });
    if (deleted.length) await this.records.restore(thread, user, [{ _id: digest(thread, ANCHOR), ...anchorOf(thread) }, ...deleted]);
    return new Uint8Array(data);
  }

  private async pack(thread: string, pool: Pool, entries: Document[]): Promise<Packer> {
    for (;;) {
      const [packer, size] = [new Packer(pool), pool.size];
      for (const entry of entries) Object.assign(entry, packer.pack(entry.data));
      if (!pool.hasRecent && sizeOf(packer.created) > SEARCH_BYTES) {
        pool.hasRecent = true;
        await this.fetchRecent(thread, pool);
        if (pool.size > size) continue;
      }
      if (await this.records.hasAll([...new Set([...packer.used].map(({ witness }) => witness))].filter(Boolean))) return packer;
      pool.clear();
    }
  }

  private async fetchRecent(thread: string, pool: Pool): Promise<void> {
    for (const kind of ["checkpoint", "write"]) {
      for (const record of await this.records.newest({ thread, kind, "entries.height": { $gte: 0 } }, RECENT_RECORDS, { entries: 1 })) {
        if (pool.size < CACHE_BYTES) await this.fetch(thread, pool, (await this.reach(thread, pool, entriesOf([record]))).keys);
      }
    }
  }

  /** Moves the data of these entries into blocks, and then writes their records as Records.write does. */
  async write(thread: string, entries: Document[], replacing: Document[], ifAbsent: Document[], shares: boolean, after?: string): Promise<void> {
    if (!entries.length) return this.records.write(replacing, ifAbsent, [], after);
    await this.withPool(thread, async (pool) => {
      if (!shares) {
        pool.clear();
        pool.hasRecent = true;
      }
      const packer = await this.pack(thread, pool, entries);
      for (const entry of entries) delete entry.data;
      const blocks = packer.created.map((block) => recordOf(thread, block));
      const anchor = blocks.length ? [anchorOf(thread)] : [];
      while (blocks.length > BLOCKS_PER_COMMAND) await this.records.write(blocks.splice(-BLOCKS_PER_COMMAND), anchor);
      await this.records.write([...blocks, ...replacing], [...anchor, ...ifAbsent], [], after);
      for (const block of packer.created) block.id = block.witness = digest(thread, block.key);
      for (const witness of replacing.filter(({ kind }) => kind === "checkpoint").map(({ key }) => digest(thread, key))) {
        for (const block of packer.used) block.witness = witness;
      }
      packer.commit();
    });
  }

  /** The blocks that these entries use, and whether those are all: sync may not have delivered every list of extents yet. */
  private async reach(thread: string, pool: Pool, entries: Document[]): Promise<{ keys: Set<string>; isComplete: boolean }> {
    return this.follow(thread, pool, entries).catch((error) => {
      // Any thread's run may finish this one's releases, and must not fail for its damage.
      if (!(error instanceof LockstepError && error.code === "E_INCOMPLETE")) throw error;
      return { keys: new Set<string>(), isComplete: false };
    });
  }

  private async follow(thread: string, pool: Pool, entries: Document[]): Promise<{ keys: Set<string>; isComplete: boolean }> {
    const reached = { keys: new Set<string>(), isComplete: true };
    let lists: Buffer[] = [];
    for (let height = entries.reduce((most: number, entry) => Math.max(most, heightOf(thread, entry)), 0); height >= 0; height--) {
      const roots = entries.filter((entry) => entry.height === height).map(({ extents }) => Buffer.from(extents.value()));
      const all = lists.concat(roots).flatMap((listed) => extentsOf(thread, listed));
      const extents = [...new Map(all.map((one) => [`${one.key} ${one.start} ${one.end}`, one])).values()];
      for (const { key } of extents) reached.keys.add(key);
      if (!height) break;
      const recovered = new Map<string, Block>();
      for (const key of await this.fetch(thread, pool, new Set(extents.map(({ key }) => key)))) {
        const record = await this.records.recover(thread, key, []).catch(ignoreUnreadable);
        if (record) recovered.set(key, blockOf(record));
        else reached.isComplete = false;
      }
      lists = extents.flatMap(({ key, start, end }) => {
        const block = pool.blocks.get(key) ?? recovered.get(key);
        return block ? [Buffer.from(sliceOf(thread, block, start, end), "latin1")] : [];
      });
    }
    return reached;
  }

  async keys(thread: string): Promise<string[]> {
    return (await this.records.find({ thread, kind: "chunk", ns: ANCHOR }, "key")).map(({ key }) => key);
  }

  async sortOut(thread: string, keys: Set<string>, waiting: Set<string>): Promise<SortedOut> {
    const used = await this.reach(thread, new Pool(), entriesOf(await this.records.users(thread, "entries")));
    const unused = [...keys].filter((key) => !used.keys.has(key) && !waiting.has(key));
    return used.isComplete ? { unused, undecided: [] } : { unused: [], undecided: unused };
  }

  async delete(thread: string, keys: Set<string>): Promise<void> {
    await this.records.delete([...keys].map((key) => digest(thread, key)));
  }
}
