// Embeds the documents that have no vector of the current model.
import type { Document } from "bson";
import type { Collection } from "./collection";
import { BATCH_TEXTS, type Embedder } from "./embedder";
import { hasCode } from "./errors";
import { askedPauseMs, Pacing } from "./pacing";

const CATCH_UP_MS = 1000;
const RECHECK_MS = 60_000;
const SCOPES_MAX = 10_000;
// For each owner and scope, the model that it was last checked for, and when. A check reads the whole scope.
const checksByOwner = new WeakMap<object, Map<string, { model: string; at: number; done: Promise<void> }>>();
const pacings = new WeakMap<Embedder, Pacing>();

/** Emits a warning and returns its text. */
export function warn(effect: string, cause?: unknown): string {
  const message = cause instanceof Error ? `${effect}: ${cause.message}` : effect;
  process.emitWarning(message, "LockstepWarning", "E_EMBEDDING");
  return message;
}

/** For a caller that may have stored documents without vectors. */
export function recheckSoon(owner: object): void {
  checksByOwner.delete(owner);
}

export class Reembedding {
  /** `source` is the field with a text or an array of texts. `fieldsOf` makes the fields to set from their vectors. */
  constructor(
    private readonly collection: Collection,
    private readonly scope: Document,
    private readonly embedder: Embedder,
    private readonly source: string,
    private readonly fieldsOf: (vectors: Float32Array[]) => Document,
    private length?: number,
  ) {}

  /** Each batch is kept if a later one fails. */
  async run(milliseconds = Infinity): Promise<{ count: number; finished: boolean }> {
    const stale = { ...this.scope, [this.source]: { $type: "string", $ne: "" }, vectorModel: { $ne: this.embedder.model } };
    const deadline = performance.now() + milliseconds;
    const batch: Document[] = [];
    let count = 0;
    const pacing = pacings.get(this.embedder) ?? new Pacing();
    pacings.set(this.embedder, pacing);
    // False: a search would have to wait.
    const drain = async () => {
      while (batch.length) {
        const pause = pacing.millisecondsLeft();
        if (pause && milliseconds < Infinity) return false;
        if (pause) await new Promise((resolve) => setTimeout(resolve, pause));
        const some = batch.slice(0, pacing.batchSize);
        try {
          count += await this.embedWhatWorks(some);
          pacing.succeeded();
          batch.splice(0, some.length);
        } catch (error) {
          if (!pacing.failed(error, some.length)) throw error;
        }
      }
      return true;
    };
    for await (const document of this.collection.find(stale, { projection: { [this.source]: 1 }, batchSize: BATCH_TEXTS })) {
      if (count && performance.now() > deadline) return { count, finished: false };
      if (batch.push(document) === BATCH_TEXTS && !(await drain())) return { count, finished: false };
    }
    const finished = await drain();
    return { count, finished };
  }

  /** Does a bounded part of the work before a search. Failures become warnings. Concurrent searches of an owner share the work. */
  async catchUp(owner: object, collectionName = ""): Promise<void> {
    const { model, autoReembed } = this.embedder;
    if (!autoReembed) return;
    const checks = checksByOwner.get(owner) ?? new Map();
    checksByOwner.set(owner, checks);
    const key = JSON.stringify([collectionName, this.scope]);
    const last = checks.get(key);
    if (last?.model === model && performance.now() < last.at + RECHECK_MS) return last.done;
    if (checks.size >= SCOPES_MAX) checks.clear();
    const unfinished = (cause?: unknown) => {
      checks.delete(key);
      warn(`some texts have no vector of "${model}" yet; later searches go on with them, or call reembed()`, cause);
    };
    const done = this.run(CATCH_UP_MS).then(({ finished }) => (finished ? undefined : unfinished()), unfinished);
    checks.set(key, { model, at: performance.now(), done });
    return done;
  }

  /** A text that the model refuses, perhaps for its size, must not hold up the others. */
  private async embedWhatWorks(batch: Document[]): Promise<number> {
    try {
      return await this.embed(batch);
    } catch (error) {
      if (!hasCode(error, "E_EMBEDDING") || askedPauseMs(error) !== undefined) throw error;
      await this.embedder.documents(["test"], this.length); // throws if the fault is not in the texts
      let count = 0;
      if (batch.length === 1) warn(`the document ${batch[0]._id} was not embedded`, error);
      else for (const document of batch) count += await this.embedWhatWorks([document]);
      return count;
    }
  }

  private async embed(batch: Document[]): Promise<number> {
    const vectorModel = this.embedder.model;
    this.length ??= (await this.collection.findOne({ vectorModel }))?.vectorLength;
    const texts: string[][] = batch.map((document) => [document[this.source]].flat());
    const vectors = await this.embedder.documents(texts.flat(), this.length);
    // The filter skips a document whose text has changed meanwhile.
    const updates = batch.map((document, at) =>
      this.collection.updateOne(document, { $set: { ...this.fieldsOf(vectors.splice(0, texts[at].length)), vectorModel } }, { bookkeeping: true }));
    return (await Promise.all(updates)).filter((result) => result.matchedCount).length;
  }
}
