// Chooses the layout of a thread's checkpoints. python/lockstep_docs/_layouts.py does the same, and says why.
import { ANCHOR_CHANNELS } from "../blocks.js";
import { commonRange } from "../pieces.js";
import { ignoreUnreadable, type Records } from "../records.js";

const COMPARED_BYTES_MIN = 4096;
const WHOLE_BYTES_MIN = 16384;
const RECENT_WRITES = 32;
const RECENT_PIECES = 32;
const SAMPLES = 8;
const SAMPLE_BYTES = 64;

function hasHalf(earlier: Buffer, data: Uint8Array): boolean {
  const starts = Array.from({ length: SAMPLES }, (_, n) => Math.floor((data.length * (2 * n + 1)) / (2 * SAMPLES)));
  return 2 * starts.filter((start) => earlier.indexOf(data.subarray(start, start + SAMPLE_BYTES)) >= 0).length >= SAMPLES;
}

/** Whether a piece stores much of its base again, as after an edit in the middle. */
export function repeatsBase(base: Buffer, data: Uint8Array): boolean {
  if (base.length < COMPARED_BYTES_MIN) return false;
  const { start, end, shift } = commonRange(base, Buffer.from(data.buffer, data.byteOffset, data.length));
  const left = Buffer.concat([base.subarray(0, start), base.subarray(end)]);
  const added = Buffer.concat([data.subarray(0, start + shift), data.subarray(end + shift)]);
  return Math.min(left.length, added.length) >= COMPARED_BYTES_MIN && hasHalf(left, added);
}

/** Whether values that have no base repeat two recent ones that had none either, as in each run of a subgraph, a Send or a snapshot. */
export async function repeatsPieces(records: Records, thread: string, values: Uint8Array[]): Promise<boolean> {
  const large = values.filter((data) => data.length >= WHOLE_BYTES_MIN).map((data) => Buffer.from(data));
  if (!large.length) return false;
  const whole = await (await records.collection()).find({ thread, kind: "piece", position: 0 }, { projection: { key: 1 }, withMeta: true }).toArray();
  const recent = whole.sort((a, b) => (a._rev < b._rev ? 1 : -1)).slice(0, RECENT_PIECES);
  let copies = 0;
  for (const { payload } of await records.getMany(thread, recent.map(({ key }) => key))) {
    const earlier = await records.unpack(thread, payload).then(([, bytes]) => bytes, ignoreUnreadable);
    if (earlier && earlier.length >= COMPARED_BYTES_MIN && large.some((data) => hasHalf(data, earlier))) copies++;
  }
  return copies >= 2;
}

/** Whether two recent writes each have half of the data. */
async function repeatsWrites(records: Records, thread: string, ns: string, data: Uint8Array): Promise<boolean> {
  let copies = 0;
  for (const { payload } of await records.newest({ thread, kind: "write", ...(ns ? {} : { ns }) }, RECENT_WRITES, { payload: 1 })) {
    const earlier = await records.unpack(thread, payload).then(([, bytes]) => Buffer.from(bytes), ignoreUnreadable);
    if (earlier && hasHalf(earlier, data)) copies++;
  }
  return copies >= 2;
}

async function hasOlderWriter(records: Records, thread: string): Promise<boolean> {
  const filter = { thread, kind: "checkpoint", reads: { $exists: false } };
  return (await records.isSynced()) && (await (await records.collection()).findOne(filter, { projection: { _id: 1 } })) !== null;
}

export async function layoutOf(records: Records, thread: string, ns: string, write?: Uint8Array, repeats = false): Promise<number> {
  if (await records.get(thread, ANCHOR_CHANNELS[0].piece)) {
    const [latest] = await records.newest({ thread, kind: "checkpoint", ns: "" }, 1, { "body.type": 1 });
    return latest?.body || !(await hasOlderWriter(records, thread)) ? 3 : 2;
  }
  const gains = repeats || (write && write.length >= COMPARED_BYTES_MIN && (await repeatsWrites(records, thread, ns, write)));
  return gains && !(await hasOlderWriter(records, thread)) ? 3 : 2;
}
