// Finds the latest checkpoint of a thread, places new ones after it, and reports forks. python/lockstep_docs/_heads.py does the same.
import type { Document } from "bson";
import { digest, type Records } from "../records.js";
import { forksAmong } from "./forks.js";
import { newestFirst, orderAfter, orderOf } from "./order.js";

const REMEMBERED_MAX = 100_000;
const ORDER_FIELDS = { thread: 1, ns: 1, key: 1, id: 1, position: 1, order: 1, parent: 1 };

interface Head {
  id: string;
  order: string;
  /** While this count and the highest position, `top`, hold, no checkpoint has come or gone. */
  checkpoints: number;
  top: string;
  /** Not yet reported. */
  forks: string[];
}

const highest = (...orders: string[]) => orders.reduce((a, b) => (a > b ? a : b));

export class Heads {
  /** By thread and namespace. */
  private readonly heads = new Map<string, Head>();
  /** Thread and id of the checkpoints that a run may take for the latest. To continue another one is time travel. */
  private taken = new Set<string>();

  constructor(private readonly records: Records) {}

  async outline(thread: string, ns: string): Promise<Document[]> {
    const [collection, projection] = [await this.records.collection(), { ...ORDER_FIELDS, writer: 1, afterLatest: 1, dismissed: 1 }];
    return newestFirst(await collection.find({ thread, kind: "checkpoint", ns }, { projection, withMeta: true }).toArray());
  }

  /** Outlines of the checkpoints in `scope`, the newest first. More than `limit` may come back, and 0 means all. */
  async history(scope: Document, id?: string, before?: string, limit = 0): Promise<Document[]> {
    const query = { ...scope, kind: "checkpoint", ...(id && { $or: [{ position: { $eq: id } }, { id: { $eq: id } }] }) };
    const found = newestFirst(await this.records.newest(query, "thread" in scope || before ? 0 : limit, ORDER_FIELDS));
    if (!before) return found;
    // A subgraph that is replayed asks for what came before a checkpoint of its parent graph.
    const bound = found.find((one) => one.id === before) ?? (await this.history("thread" in scope ? { thread: scope.thread } : {}, before))[0];
    return found.filter((one) => (bound ? one.order < bound.order : one.id < before));
  }

  private async top(thread: string, ns: string): Promise<string> {
    return (await this.records.newest({ thread, kind: "checkpoint", ns }, 1, { position: 1 }))[0]?.position ?? "";
  }

  /** Only counting shows that a checkpoint with a lower position has arrived, but it takes longer in a long thread. */
  private async head(thread: string, ns: string, counts: boolean): Promise<Head | undefined> {
    const [collection, place, top] = [await this.records.collection(), digest(thread, ns), await this.top(thread, ns)];
    const known = this.heads.get(place);
    if (known?.top === top && (!counts || known.checkpoints === (await collection.countDocuments({ thread, kind: "checkpoint", ns })))) {
      if (await this.records.hasAll([digest(thread, digest("checkpoint", ns, known.id))])) return known;
    }
    this.heads.delete(place);
    const outline = top ? await this.outline(thread, ns) : [];
    if (!outline.length) return undefined;
    if (this.heads.size >= REMEMBERED_MAX) this.heads.clear();
    const head = { id: outline[0].id, order: outline[0].order, checkpoints: outline.length, top, forks: ns ? [] : forksAmong(outline).map(({ id }) => id) };
    this.heads.set(place, head);
    return head;
  }

  private take(thread: string, id: string | null): void {
    if (this.taken.size >= REMEMBERED_MAX) this.taken = new Set([...this.taken].slice(REMEMBERED_MAX / 2));
    this.taken.add(digest(thread, id));
  }

  /** The checkpoint with this id, or else the latest. */
  async read(thread: string, ns: string, id: string | null): Promise<Document | null> {
    const head = id && ns ? undefined : await this.head(thread, ns, !id);
    const latest = head?.id ?? null;
    if (!ns && id && id !== latest) this.taken.delete(digest(thread, id));
    else if (!ns) this.take(thread, latest);
    if (!id && head?.forks.length) {
      const ids = head.forks.splice(0).join(", ");
      const message = `the thread "${thread}" has forked: its current state lacks the turns up to the checkpoint ${ids}; see LockstepSaver.forks`;
      process.emitWarning(message, "LockstepWarning");
    }
    const record = await this.records.get(thread, digest("checkpoint", ns, id ?? latest));
    return record || id || !head ? record : this.read(thread, ns, null); // it was pruned just now
  }

  isAfterLatest(thread: string, parent: string | null): boolean {
    return this.taken.has(digest(thread, parent));
  }

  /** Checkpoints that continue nothing here, as in an import, keep the order of their ids. */
  async nextOrder(thread: string, ns: string, id: string, continues: boolean): Promise<string> {
    let earlier = "";
    for (const space of continues ? new Set([ns, ""]) : []) {
      earlier = highest(earlier, await this.top(thread, space), this.heads.get(digest(thread, space))?.order ?? "");
    }
    if (id > earlier && continues) return id;
    const stored = await this.records.get(thread, digest("checkpoint", ns, id));
    return stored ? orderOf(stored) : orderAfter(earlier, id);
  }

  wrote(record: Document, id: string): void {
    const { thread, ns, parent, position } = record;
    if (!ns) this.take(thread, id);
    const head = this.heads.get(digest(thread, ns));
    if (!head) return;
    const checkpoints = head.id === parent ? head.checkpoints + 1 : -1;
    this.heads.set(digest(thread, ns), { ...head, id, order: highest(head.order, orderOf(record)), checkpoints, top: highest(head.top, position) });
  }
}
