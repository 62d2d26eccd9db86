// Finds the latest checkpoint of a thread, places new ones after it, and reports forks. python/lockstep_docs/_heads.py does the same.
import type { Document } from "bson";
import { digest, type Records } from "../records.js";
import type { Answers } from "./answers.js";
import { forksAmong, groupedBy, isShared } from "./forks.js";
import { newestFirst, orderAfter, orderOf } from "./order.js";

const REMEMBERED_MAX = 100_000;
const STALE = -Infinity; // a count that later puts cannot raise to a true one
const ORDER_FIELDS = { thread: 1, ns: 1, key: 1, id: 1, position: 1, order: 1, parent: 1 };

/** The head of the outermost graph also covers the subgraphs, in all but `id` and `top`. */
interface Head {
  id: string;
  order: string;
  /** While this count and the highest position, `top`, hold, no checkpoint has come or gone. */
  checkpoints: number;
  top: string;
  /** Counted like the checkpoints, in the outermost graph. */
  answers: number;
  /** If it is stored. A prune deletes it, while checkpoints that arrive may make up the count. */
  parent?: string;
  /** Not yet reported. */
  forks: string[];
  /** The newest checkpoint that was put into a subgraph since `order` was read. */
  nested?: { order: string; id: string };
}

const highest = (...orders: string[]) => orders.reduce((a, b) => (a > b ? a : b));
const scopeOf = (thread: string, ns: string): Document => ({ thread, kind: "checkpoint", ...(ns && { ns }) });

export class Heads {
  /** By thread and namespace. */
  private readonly heads = new Map<string, Head>();
  /**
   * By thread, namespace, id and `inRun`: the latest checkpoint when this one was read or put. To continue another one is time travel.
   * Runs have entries of their own, so that a look at an older checkpoint does not turn a running turn into time travel.
   */
  private latestThen = new Map<string, string | null>();

  constructor(
    private readonly records: Records,
    private readonly answers: Answers,
  ) {}

  /** The checkpoints of a subgraph, or for "" those of the whole thread. The newest comes first. */
  async outline(thread: string, ns: string): Promise<Document[]> {
    const projection = { ...ORDER_FIELDS, writer: 1, afterLatest: 1, left: 1, caller: 1, dismissed: 1, saw: 1, saver: 1 };
    return newestFirst(await (await this.records.collection()).find(scopeOf(thread, ns), { projection, withMeta: true }).toArray());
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

  private async hasWrites({ thread, ns, id }: Document): Promise<boolean> {
    return (await this.records.newest({ thread, kind: "write", ns, position: id }, 1, { _id: 1 })).length > 0;
  }

  /** The forks of all namespaces in the outline of a thread, the newest first. */
  async forks(outline: Document[]): Promise<Document[]> {
    const found = new Set<Document>();
    for (const [ns, own] of groupedBy(outline, "ns")) {
      const forks = forksAmong(own);
      for (const fork of forks) found.add(fork);
      if (!forks.length || !ns || isShared(ns) || !(await this.hasWrites(own[0]))) continue;
      // The newest branch waits for an answer or has failed. If another one ended, the calling graph went on with that.
      const outer = outline.find((one) => !one.ns || ns.startsWith(`${one.ns}|`))?.order ?? "";
      for (const fork of forks) {
        if (fork.order >= outer || (await this.hasWrites(fork))) continue;
        found.delete(fork);
        found.add(own[0]);
        break;
      }
    }
    return outline.filter((one) => found.has(one) && !one.dismissed);
  }

  private async top(thread: string, ns: string): Promise<string> {
    return (await this.records.newest({ thread, kind: "checkpoint", ns }, 1, { position: 1 }))[0]?.position ?? "";
  }

  /**
   * Only counting shows that a checkpoint has arrived in a subgraph, or with a lower position.
   * It takes longer in a long thread, so a read by id counts only during a step, when subgraphs may have gone on.
   */
  private async head(thread: string, ns: string, byId = false): Promise<Head | undefined> {
    const [collection, place, top] = [await this.records.collection(), digest(thread, ns), await this.top(thread, ns)];
    const [known, countAnswers] = [this.heads.get(place), () => (ns ? 0 : this.answers.count(thread))];
    const ids = [known?.id, known?.parent].flatMap((id) => (id ? [digest(thread, digest("checkpoint", ns, id))] : []));
    if (known?.top === top && (await this.records.hasAll(ids))) {
      const counts = !byId || (await this.hasWrites({ thread, ns, id: known.id }));
      if (!counts || (known.checkpoints === (await collection.countDocuments(scopeOf(thread, ns))) && known.answers === (await countAnswers()))) return known;
    }
    this.heads.delete(place);
    const outline = top ? await this.outline(thread, ns) : [];
    const latest = outline.find((one) => one.ns === ns);
    if (!latest) return undefined;
    const answers = await countAnswers();
    const forks = ns ? [] : [...new Set([...(await this.forks(outline)).map(({ id }) => id), ...(await this.answers.lost(thread, outline)).keys()])];
    const parent = outline.find((one) => one.ns === ns && one.id === latest.parent)?.id;
    return this.remember(place, { id: latest.id, parent, order: outline[0].order, checkpoints: outline.length, top, answers, forks });
  }

  private remember(place: string, head: Head): Head {
    if (this.heads.size >= REMEMBERED_MAX) this.heads.clear();
    this.heads.set(place, head);
    return head;
  }

  /** For a write to a subgraph that no read of the outermost graph precedes. `outermost` is that graph's checkpoint. */
  async refresh(thread: string, outermost?: string): Promise<void> {
    const head = await this.head(thread, "");
    if (head && outermost) this.take(thread, "", outermost, head.id);
  }

  private take(thread: string, ns: string, id: string | null, latest: string | null, affectsRuns = true): void {
    if (this.latestThen.size >= 2 * REMEMBERED_MAX) this.latestThen = new Map([...this.latestThen].slice(REMEMBERED_MAX));
    this.latestThen.set(digest(thread, ns, id, false), latest);
    if (affectsRuns) this.latestThen.set(digest(thread, ns, id, true), latest);
  }

  /** The checkpoint with this id, or else the latest. */
  async read(thread: string, ns: string, id: string | null, inRun: boolean): Promise<Document | null> {
    const head = await this.head(thread, ns, Boolean(id));
    const latest = head?.id ?? null;
    this.take(thread, ns, id ?? latest, latest, inRun || !id || id === latest);
    if (latest && !ns) await this.answers.read(thread, latest);
    if (!id && head?.forks.length) {
      const ids = head.forks.splice(0).join(", ");
      const message = `the thread "${thread}" has forked: its current state lacks turns or answers up to the checkpoint ${ids}; see LockstepSaver.forks`;
      process.emitWarning(message, "LockstepWarning");
    }
    const record = await this.records.get(thread, digest("checkpoint", ns, id ?? latest));
    return record || id || !head ? record : this.read(thread, ns, null, inRun); // it was pruned just now
  }

  /** A subgraph that is replayed finds its checkpoint by listing, and starts anew if there is none. */
  async replays(thread: string, ns: string, id: string | null): Promise<void> {
    this.take(thread, ns, id, (await this.head(thread, ns))?.id ?? null);
  }

  isAfterLatest(thread: string, ns: string, parent: string | null, inRun: boolean): boolean {
    return this.latestThen.get(digest(thread, ns, parent, inRun)) === parent;
  }

  /**
   * The latest checkpoint when a time travel to `parent` began. The run knows of no later one.
   * A copy gets the parent of the checkpoint that was read, so what is remembered for that parent is from an earlier run.
   */
  async leftBy(thread: string, ns: string, parent: string | null, isCopy: boolean, inRun: boolean): Promise<string | null> {
    const latest = this.latestThen.get(digest(thread, ns, parent, inRun));
    if (latest !== undefined && latest !== parent && !isCopy) return latest;
    return (this.heads.get(digest(thread, ns)) ?? (await this.head(thread, ns)))?.id ?? null;
  }

  /** Checkpoints that continue nothing here, as in an import, keep the order of their ids. */
  async nextOrder(thread: string, ns: string, id: string, continues: boolean): Promise<string> {
    let earlier = "";
    for (const space of continues ? new Set([ns, ""]) : []) {
      const [top, head] = [await this.top(thread, space), this.heads.get(digest(thread, space))];
      // Puts run in the background, so a subgraph's can overtake that of the checkpoint that started it. The ids tell.
      earlier = highest(earlier, top, head?.order ?? "", head?.nested && head.nested.id < id ? head.nested.order : "");
    }
    if (id > earlier && continues) return id;
    const stored = await this.records.get(thread, digest("checkpoint", ns, id));
    return stored ? orderOf(stored) : orderAfter(earlier, id);
  }

  /** Follows the write of an answer, and `wrote`. */
  async check(record: Document): Promise<void> {
    const isSuspect = await this.answers.mayBeLost(record);
    const root = this.heads.get(digest(record.thread, ""));
    if (root) root.answers = isSuspect ? STALE : root.answers + Number(record.kind === "answer");
  }

  wrote(record: Document, id: string): void {
    const { thread, ns, parent, position } = record;
    this.take(thread, ns, id, id);
    const [place, order] = [digest(thread, ns), orderOf(record)];
    const head = this.heads.get(place) ?? { id: "", order: "", checkpoints: 0, top: "", answers: 0, forks: [] };
    const isInLine = head.id === (parent ?? "");
    const counted = ({ checkpoints }: Head) => (isInLine ? checkpoints + 1 : STALE);
    const next = { ...head, id, parent: head.id, order: highest(head.order, order), checkpoints: counted(head), top: highest(head.top, position) };
    if (head.id || isInLine) this.remember(place, next);
    const root = ns && this.heads.get(digest(thread, ""));
    if (!root) return;
    root.checkpoints = counted(root);
    if (order > (root.nested?.order ?? "")) root.nested = { order, id };
  }
}
