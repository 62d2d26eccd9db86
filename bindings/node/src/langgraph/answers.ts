// Finds answers to interrupt() that a concurrent turn has displaced. python/lockstep_docs/_answers.py does the same.
// An answer may add no checkpoint to the outermost graph, so no branch shows its loss. It therefore gets a record of the kind "answer" at
// that graph's checkpoint, and so does a subgraph that is resumed. The first checkpoint of a run names those that the run saw.
import { createHash, randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { Document } from "bson";
import { digest, type Records } from "../records.js";
import { groupedBy } from "./forks.js";

const REMEMBERED_MAX = 100_000;
const VALUE_BYTES_MAX = 16 << 10; // a larger answer may repeat the history, and these records share nothing
const FIELDS = { key: 1, position: 1, graph: 1, at: 1, question: 1, saver: 1, lost: 1, dismissed: 1 };

const short = (answer: Document): string => answer.key.slice(0, 12);

/** A run that finishes the step also has its own answers, which may be written after its checkpoint. */
const knows = (successor: Document, answer: Document): boolean => !successor.saw || successor.saw.includes(short(answer)) || successor.saver === answer.saver;

export class Answers {
  private readonly saver = randomBytes(4).toString("hex");
  /** By thread and checkpoint, at the last read. */
  private seen = new Map<string, string[]>();
  /** The checkpoints whose step a run of this process gave up. */
  private readonly left = new Set<string>();

  constructor(
    private readonly records: Records,
    private readonly load: (record: Document) => Promise<unknown>,
    private readonly dump: (value: unknown) => Promise<[string, Uint8Array]>,
  ) {}

  record(thread: string, outermost: string, ns: string, id: string, ...identity: unknown[]): Document {
    return { thread, kind: "answer", ns: "", position: outermost, graph: ns, at: id, saver: this.saver, key: digest("answer", ns, id, ...identity) };
  }

  wasRead(thread: string, outermost: string | null): boolean {
    return this.seen.has(digest(thread, outermost));
  }

  seenAt(thread: string, outermost: string): string[] {
    return this.seen.get(digest(thread, outermost)) ?? [];
  }

  /** The namespaces in which this saver has recorded an answer since its last read. */
  async graphsAnswered(thread: string, outermost: string): Promise<string[]> {
    const seen = this.seenAt(thread, outermost);
    return (await this.find(thread, outermost)).filter((one) => one.saver === this.saver && !seen.includes(short(one))).map(({ graph }) => graph);
  }

  /** The record to write, unless the answer has one. Answers compete if they have the same `asked`. */
  async create(thread: string, outermost: string, ns: string, id: string, asked: unknown[], value: unknown): Promise<Document[]> {
    const [question, seen] = [digest(ns, id, asked), this.seenAt(thread, outermost)];
    let [type, data] = await this.dump(value);
    const hash = createHash("sha256").update(data).digest("hex");
    const record = this.record(thread, outermost, ns, id, question, type, hash);
    if (await this.records.get(thread, record.key)) return [];
    if (data.length > VALUE_BYTES_MAX) {
      // A run writes the answers that it read again, and with a serde that encrypts, their hashes differ.
      if ((await this.find(thread, outermost)).some((one) => one.question === question && seen.includes(short(one)))) return [];
      [type, data] = await this.dump(`<${data.length} bytes with the SHA-256 ${hash}>`);
    }
    return [{ ...record, question, payload: { type, data } }];
  }

  async count(thread: string): Promise<number> {
    return (await this.records.collection()).countDocuments({ thread, kind: "answer" });
  }

  async find(thread: string, id?: string): Promise<Document[]> {
    const query = { thread, kind: "answer", ...(id && { ns: "", position: id }) };
    const found = await (await this.records.collection()).find(query, { projection: FIELDS }).toArray();
    return found.sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  async read(thread: string, latest: string): Promise<void> {
    if (this.seen.size >= REMEMBERED_MAX) {
      this.seen = new Map([...this.seen].slice(REMEMBERED_MAX / 2));
      this.left.clear();
    }
    const seen = (await this.find(thread, latest)).map(short);
    this.seen.set(digest(thread, latest), seen);
  }

  /** For a checkpoint of the outermost graph, before it is written. */
  stamp(record: Document, finishesStep: boolean): void {
    const place = digest(record.thread, record.left ?? record.parent);
    if (!this.seen.has(place)) return;
    record.saw = this.seen.get(place);
    if (finishesStep && !record.left) record.saver = this.saver;
    else this.left.add(place);
  }

  /** Whether the checkpoint or answer that was just written calls for `lost`, which reads the whole thread. */
  async mayBeLost(record: Document): Promise<boolean> {
    const { thread, position, question } = record;
    if (record.kind === "answer") {
      const rivals = (await this.find(thread, position)).filter((one) => question && one.question === question);
      return rivals.length > 1 || this.left.has(digest(thread, position));
    }
    return Boolean(record.saw) && !(await this.find(thread, record.left ?? record.parent)).every((one) => knows(record, one));
  }

  /** Without repetitions: equal values may be stored as different bytes. */
  async values(thread: string, answers: Document[]): Promise<unknown[]> {
    const values: unknown[] = [];
    for (const { key, question } of answers) {
      const record = question && (await this.records.get(thread, key));
      if (!record) continue;
      const value = await this.load(record);
      if (!values.some((other) => isDeepStrictEqual(value, other))) values.push(value);
    }
    return values;
  }

  /** By checkpoint of the outermost graph: the answers that its successors missed, and all that compete for one question. */
  async lost(thread: string, outline: Document[]): Promise<Map<string, Document[]>> {
    const answers = await this.find(thread);
    if (!answers.length) return new Map();
    const children = groupedBy(outline.map(({ ns, parent }) => ({ place: `${ns} ${parent}` })), "place");
    const childrenAt = ({ graph, at }: Document) => children.get(`${graph} ${at}`)?.length ?? 0;
    const outermost = outline.filter(({ ns }) => !ns);
    const ids = new Set(outermost.map(({ id }) => id));
    const successors = groupedBy(outermost.map((one) => ({ ...one, follows: one.left ?? one.parent })), "follows");
    // Where checkpoints branch, they show the loss themselves.
    const branched = new Set(answers.filter((one) => one.graph && childrenAt(one) > 1).map(({ position, graph }) => `${position} ${graph}`));
    const isMissed = async (answer: Document) => {
      const { position, graph } = answer;
      if (branched.has(`${position} ${graph}`)) return false;
      const later = successors.get(position);
      if (later) return !later.some((one) => knows(one, answer));
      // It still waits, unless a store that lacked the answer has pruned it.
      if (ids.has(position)) return false;
      const history = await (await this.records.collection()).history(digest(thread, digest("checkpoint", "", position)));
      return history.some((version) => version.op === "delete");
    };
    const found: Document[] = [];
    for (const rivals of groupedBy(answers.map((one) => ({ ...one, group: one.question ?? one.key })), "group").values()) {
      const compete = rivals.length > 1 && (await this.values(thread, rivals)).length > Math.max(1, childrenAt(rivals[0]));
      for (const one of rivals) if (!one.dismissed && (compete || one.lost || (await isMissed(one)))) found.push(one);
    }
    return groupedBy(found, "position");
  }
}
