// ServiceClient: calls and streams of any typed service, as JSON.
import { randomUUID } from "node:crypto";
import { asObject, Attempt, type Call, type Json, Rejected } from "./attempt";
import {
  InDoubt, Internal, InvalidArgument, PermissionDenied, ResourceExhausted, Unauthenticated, Unavailable, Unimplemented,
} from "./errors";
import { CallFailed, type TlsOptions } from "./node";
import { backoff, nodesAt, Rotation } from "./rotation";

const METHOD_NAME = /^[A-Za-z_]\w*$/;
const SERVICE_NAME = /^[A-Za-z_]\w*(\.[A-Za-z_]\w*)*$/;
const HEADER_VALUE = /^[!-~]([ -~]*[!-~])?$/;
const KEY_LENGTH_MAX = 256;
const DURATION_MAX_MS = 86_400_000;
const FAILOVER_MAX_MS = 3_600_000;
// Multiples of `failoverAfterMs`. A stream must stay open for twice the patience to count as served.
const PATIENCE_FACTOR_MAX = 8;
const IDLE_FACTOR = 20;
// A member can give these without looking up the key, so they say nothing about an earlier attempt.
const REFUSALS = [Unauthenticated, PermissionDenied, Unimplemented, Internal];

/** A message in proto3's JSON form. Responses omit zero values and have 64-bit integers as strings. */
export type Message = Record<string, unknown>;

export interface ServiceOptions {
  /** Sent as a bearer token. */
  token?: string;
  tls?: TlsOptions;
  /** The default for calls and streams. Default: 10,000. */
  timeoutMs?: number;
  /** A member that is frozen or without a quorum is left after about this time. Default: 1,000. */
  failoverAfterMs?: number;
  /** Bounds the JSON of a response, or of one message of a stream. Default: 64 MiB. */
  maxResponseBytes?: number;
}

export interface StreamOptions {
  /** A call's deadline. A stream fails if no member serves it for this long; an idle stream does not time out. */
  timeoutMs?: number;
  /** Throws the signal's reason and closes the connection. An aborted command may still take effect. */
  signal?: AbortSignal;
}

export interface CallOptions extends StreamOptions {
  /** Default: a random one. */
  idempotencyKey?: string;
  /** A query's answer may be this old. */
  maxStalenessMs?: number;
}

const matches = (pattern: RegExp, text: unknown) => typeof text === "string" && pattern.test(text);

function checkedMs(name: string, ms: number, longest = DURATION_MAX_MS): number {
  if (!(typeof ms === "number" && ms >= 1 && ms <= longest)) throw new InvalidArgument(`${name} must be from 1 to ${longest}`);
  return Math.round(ms);
}

/** A misspelled `idempotencyKey` would otherwise run a command twice, and a misplaced `ca` send the token without TLS. */
function refuseUnknown(options: object, known: string): void {
  if (Object.keys(options).length > 0) throw new InvalidArgument(`unknown option ${Object.keys(options)}: use ${known}`);
}

/** Refuses what JSON.stringify would silently drop or turn into something else. */
function toJsonValue(this: Json, name: string, value: unknown): unknown {
  if (typeof value === "bigint") return String(value);
  if (ArrayBuffer.isView(this[name]) || value instanceof ArrayBuffer) throw new Error(`give the bytes of "${name}" as base64`);
  if (typeof value === "number" && !Number.isFinite(value)) throw new Error(`"${name}" is ${value}; give it as a string if you mean it`);
  if (["function", "symbol"].includes(typeof value) || value instanceof Map || value instanceof Set || value instanceof Promise) {
    throw new Error(`"${name}" is a ${Object(value).constructor.name}`);
  }
  return value;
}

function serialize(request: object): string {
  if (!asObject(request)) throw new InvalidArgument("a request is an object with the message's fields");
  try {
    return JSON.stringify(request, toJsonValue);
  } catch (error) {
    throw new InvalidArgument(`the request is not JSON-serializable: ${(error as Error).message}`);
  }
}

/** The attempts of one call, or of one stream until a member serves it. */
class Retries {
  readonly deadline: number;
  readonly #failures = new Map<number, CallFailed>();
  #firstFailure?: number;

  constructor(readonly rotation: Rotation, timeoutMs: number, readonly failoverAfterMs: number) {
    this.deadline = performance.now() + timeoutMs;
  }

  async *attempts(call: Call): AsyncGenerator<[number, Attempt], void> {
    const mayRetry = backoff(this.deadline - performance.now());
    do {
      for (const index of this.rotation.round()) {
        yield [index, new Attempt(this.rotation.nodes[index], call, this.#patienceMs())];
      }
    } while (await mayRetry());
  }

  /** Returns whether another attempt may do better. */
  note(index: number, failure: CallFailed): boolean {
    // An attempt that the deadline cut short says less than the one before.
    if (!this.#failures.has(index) || performance.now() < this.deadline) this.#failures.set(index, failure);
    this.#firstFailure ??= performance.now();
    if (failure instanceof Rejected || !failure.isFinal) this.rotation.leave(index);
    if (!(failure instanceof Rejected)) return failure.error instanceof Unavailable;
    return [...this.#failures.values()].filter((one) => one instanceof Rejected).length < this.rotation.nodes.length;
  }

  timedOut(): Unavailable {
    return new Unavailable(["no answer in time", ...[...this.#failures.values()].map((failure) => failure.message)].join("; "));
  }

  /** Grows during an outage, because a cluster that is merely slow would otherwise never get to answer. */
  #patienceMs(): number {
    const outageMs = this.#firstFailure === undefined ? 0 : performance.now() - this.#firstFailure;
    return Math.min(Math.max(this.failoverAfterMs, outageMs / this.rotation.nodes.length), PATIENCE_FACTOR_MAX * this.failoverAfterMs);
  }
}

/** A client of one typed service, such as "jobs.Queue". Its calls and streams may run concurrently. */
export class ServiceClient {
  readonly #rotation: Rotation;
  readonly #service: string;
  readonly #credentials: Record<string, string>;
  readonly #timeoutMs: number;
  readonly #failoverAfterMs: number;
  readonly #bytesMax: number;

  /** `endpoints` are "HOST:PORT" or URLs, as an array or separated by commas. */
  constructor(endpoints: string | readonly string[], service: string, options: ServiceOptions = {}) {
    const { token, tls, timeoutMs = 10_000, failoverAfterMs = 1000, maxResponseBytes = 64 << 20, ...unknown } = options;
    refuseUnknown(unknown, "token, tls, timeoutMs, failoverAfterMs or maxResponseBytes");
    if (!matches(SERVICE_NAME, service)) throw new InvalidArgument(`${JSON.stringify(service)} is not a service name such as "jobs.Queue"`);
    if (token !== undefined && !matches(HEADER_VALUE, token)) {
      throw new InvalidArgument("a token must have printable ASCII characters only, with no line break and no space at its ends");
    }
    if (!(Number.isInteger(maxResponseBytes) && maxResponseBytes > 0)) {
      throw new InvalidArgument("maxResponseBytes must be a positive integer");
    }
    this.#service = service;
    this.#credentials = token === undefined ? {} : { Authorization: `Bearer ${token}` };
    this.#timeoutMs = checkedMs("timeoutMs", timeoutMs);
    this.#failoverAfterMs = checkedMs("failoverAfterMs", failoverAfterMs, FAILOVER_MAX_MS);
    this.#bytesMax = maxResponseBytes;
    this.#rotation = new Rotation(nodesAt(endpoints, tls, undefined, this.#failoverAfterMs));
  }

  /** Closes the connections. Idle ones do not keep the process alive. Running calls and streams reconnect: end them with `signal`. */
  close(): void {
    this.#rotation.close();
  }

  /**
   * Returns the response. All attempts carry one key, so a command takes effect at most once.
   * After InDoubt, repeat the call with the error's `idempotencyKey`. Nothing checks that the response is a `T`.
   */
  async call<T = Message>(method: string, request: object = {}, options: CallOptions = {}): Promise<T> {
    const { idempotencyKey: key = randomUUID(), maxStalenessMs, ...others } = options;
    const [call, timeoutMs] = this.#prepare(method, key, others);
    if (maxStalenessMs) call.headers["Grpc-Metadata-Max-Staleness-Ms"] = String(checkedMs("maxStalenessMs", maxStalenessMs));
    const body = serialize(request);
    const retries = new Retries(this.#rotation, timeoutMs, this.#failoverAfterMs);
    let isInDoubt = false;
    for await (const [index, attempt] of retries.attempts(call)) {
      if (performance.now() >= retries.deadline) break;
      try {
        call.signal?.throwIfAborted();
        return (await attempt.call(body, retries.deadline)) as T;
      } catch (failure) {
        call.signal?.throwIfAborted();
        if (!(failure instanceof CallFailed)) throw failure;
        const { error, nothingHappened } = failure;
        isInDoubt ||= !nothingHappened;
        if (retries.note(index, failure)) continue;
        if (!isInDoubt) throw error;
        const isAnswer = nothingHappened && !(failure instanceof Rejected) && !REFUSALS.some((kind) => error instanceof kind);
        if (!isAnswer) throw new InDoubt(error, key);
        // An overloaded member refuses before it looks up the key, but may not do so for long.
        if (!(error instanceof ResourceExhausted)) throw error;
      }
    }
    throw isInDoubt ? new InDoubt(retries.timedOut(), key) : retries.timedOut();
  }

  /** Yields each message once and in order. After a failure, it resumes at any member with the last message's `cursor`. */
  stream<T = Message>(method: string, request: object = {}, options: StreamOptions = {}): AsyncGenerator<T, void> {
    // The key protects a command that is passed here by mistake.
    const [call, timeoutMs] = this.#prepare(method, randomUUID(), options);
    return this.#follow(call, JSON.parse(serialize(request)), timeoutMs) as AsyncGenerator<T, void>;
  }

  async *#follow(call: Call, request: Json, timeoutMs: number): AsyncGenerator<Json, void> {
    resume: for (;;) {
      const retries = new Retries(this.#rotation, timeoutMs, this.#failoverAfterMs);
      for await (const [index, attempt] of retries.attempts(call)) {
        try {
          call.signal?.throwIfAborted();
          for await (const message of attempt.stream(JSON.stringify(request), IDLE_FACTOR * this.#failoverAfterMs)) {
            request.cursor = message.cursor;
            yield message;
            call.signal?.throwIfAborted();
          }
          return;
        } catch (failure) {
          call.signal?.throwIfAborted();
          if (!(failure instanceof CallFailed)) throw failure;
          if (!attempt.wasIdle && !retries.note(index, failure)) throw failure.error;
          if (attempt.isServed) continue resume;
        }
      }
      throw retries.timedOut();
    }
  }

  #prepare(method: string, key: string, options: StreamOptions): [Call, number] {
    const { timeoutMs = this.#timeoutMs, signal, ...unknown } = options;
    refuseUnknown(unknown, "timeoutMs and signal, and in a call also idempotencyKey and maxStalenessMs");
    if (!matches(METHOD_NAME, method)) throw new InvalidArgument(`${JSON.stringify(method)} is not a method name such as "Enqueue"`);
    if (!matches(HEADER_VALUE, key) || key.length > KEY_LENGTH_MAX) {
      throw new InvalidArgument(`an idempotency key must have 1 to ${KEY_LENGTH_MAX} printable ASCII characters and no space at its ends`);
    }
    const headers = { ...this.#credentials, "Idempotency-Key": key };
    return [{ path: `/${this.#service}/${method}`, headers, bytesMax: this.#bytesMax, signal }, checkedMs("timeoutMs", timeoutMs)];
  }
}
