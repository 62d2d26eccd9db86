// Calls a program's embedding function, with a timeout and checks of what it returns.
import { LockstepError } from "./errors";

type Numbers = ArrayLike<number>;
// AbortSignal, in a form that also compiles in a project without the types of Node or the DOM.
type Signal = typeof globalThis extends { AbortSignal: { prototype: infer S } } ? S : unknown;
type Call<Input, Output> = (input: Input, options: { signal: Signal }) => Output | PromiseLike<Output>;

export interface EmbedderOptions {
  /** Is stored with each vector. Only vectors of the same name are compared. */
  model: string;
  /** Returns one vector for each text. The signal aborts at the timeout. */
  embed: Call<string[], readonly Numbers[]>;
  /** For models that embed questions differently. */
  embedQuery?: Call<string, Numbers>;
  /** 10,000 by default. */
  timeoutMs?: number;
  /** If false, only reembed() replaces the vectors of other models. */
  autoReembed?: boolean;
}

export const BATCH_TEXTS = 32;
const PAUSE_AFTER_TIMEOUT_MS = 30_000;
const NUMBERS_MAX = 65_536;
const TIMED_OUT = Symbol();

/** An embedding model. Create one for the program, and pass it to store.memory(). Its methods fail with E_EMBEDDING. */
export class Embedder {
  readonly model: string;
  readonly autoReembed: boolean;
  private readonly timeoutMs: number;
  private pausedUntil = 0;

  constructor(private readonly options: EmbedderOptions) {
    const { model, embed, timeoutMs = 10_000, autoReembed = true } = options;
    if (typeof embed !== "function") throw new TypeError("embed must be a function from an array of texts to an array of vectors");
    if (typeof model !== "string" || !model || Buffer.byteLength(model) > 256) throw new TypeError("model must be a name of 1 to 256 bytes");
    if (!(timeoutMs > 0 && timeoutMs <= 86_400_000)) throw new RangeError("timeoutMs must be above 0 and at most 86400000");
    this.model = model;
    this.autoReembed = autoReembed;
    this.timeoutMs = timeoutMs;
  }

  /** One vector for each text, of `length` numbers if that is given. */
  async documents(texts: readonly string[], length?: number): Promise<Float32Array[]> {
    const vectors: Float32Array[] = [];
    for (let start = 0; start < texts.length; start += BATCH_TEXTS) {
      const batch = texts.slice(start, start + BATCH_TEXTS);
      const rows = await this.call(this.options.embed, [...batch]);
      if (!Array.isArray(rows) || rows.length !== batch.length) this.fail("must return an array with one vector for each text");
      for (const row of rows) vectors.push(this.vector(row, length ?? vectors[0]?.length));
    }
    return vectors;
  }

  async query(text: string, length?: number): Promise<Float32Array> {
    const { embedQuery } = this.options;
    return embedQuery ? this.vector(await this.call(embedQuery, text), length) : (await this.documents([text], length))[0];
  }

  private async call<Input, Output>(embed: Call<Input, Output>, input: Input): Promise<Output> {
    if (performance.now() < this.pausedUntil) this.fail("has not returned from an earlier call that timed out");
    const abort = new AbortController();
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<typeof TIMED_OUT>((resolve) => (timer = setTimeout(resolve, this.timeoutMs, TIMED_OUT)));
    const work = (async () => embed.call(this.options, input, { signal: abort.signal }))().finally(() => (this.pausedUntil = 0));
    const result = await Promise.race([work, timeout])
      .catch((error) => this.fail(`failed with ${error}`, error))
      .finally(() => clearTimeout(timer));
    if (result !== TIMED_OUT) return result;
    // Calls of a function that hangs and ignores the signal must not pile up.
    this.pausedUntil = performance.now() + PAUSE_AFTER_TIMEOUT_MS;
    abort.abort();
    return this.fail(`timed out after ${this.timeoutMs} ms`);
  }

  private vector(row: Numbers, length?: number): Float32Array {
    const vector = Float32Array.from(row ?? [], (number) => (typeof number === "number" ? number : NaN));
    if (vector.length > NUMBERS_MAX || !vector.some(Boolean) || !vector.every(Number.isFinite)) {
      this.fail(`returned a vector that is empty, all zeros, not finite or longer than ${NUMBERS_MAX} numbers`);
    }
    if (length && vector.length !== length) {
      this.fail(`returned ${vector.length} numbers instead of ${length}; if the model has changed, give it a new name`);
    }
    return vector;
  }

  private fail(reason: string, cause?: unknown): never {
    const message = `E_EMBEDDING: the embedding function of "${this.model}" ${reason}`;
    throw Object.assign(new LockstepError({ code: "E_EMBEDDING", message }), { cause });
  }
}
