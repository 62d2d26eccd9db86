// One attempt to call a service's method at one member.
import * as errors from "./errors";
import { CallFailed, ERROR_OF_CODE, type Exchange, type Node, unlessMalformed } from "./node";

const SERVICE_ERROR_OF_CODE: typeof ERROR_OF_CODE = {
  ...ERROR_OF_CODE, 5: errors.NotFound, 11: errors.OutOfRange, 12: errors.Unimplemented,
  // Another member, or a later attempt, may do better.
  1: errors.Unavailable, 4: errors.Unavailable, 10: errors.Unavailable, 14: errors.Unavailable,
};
const ERROR_OF_STATUS: typeof ERROR_OF_CODE = {
  400: errors.InvalidArgument, 401: errors.Unauthenticated, 403: errors.PermissionDenied, 404: errors.Unimplemented,
  405: errors.Unimplemented, 413: errors.ResourceExhausted, 421: errors.PermissionDenied, 431: errors.InvalidArgument,
  501: errors.Unimplemented,
};
// These RESOURCE_EXHAUSTED are no refusals: the member dropped a slow subscriber, or the response to a call that it has carried out.
const DROPPED = /has not read for|too many large responses/;
// During an upgrade, another member may have the method.
const NO_HANDLER = "program has no handler";
const LINE_BREAK = 0x0a;

export type Json = Record<string, unknown>;

/** What all attempts of a call or a stream have in common. */
export interface Call {
  path: string;
  headers: Record<string, string>;
  bytesMax: number;
  signal?: AbortSignal;
}

/** An HTTP error without a gRPC code. The endpoint may be something else than a member, so the others are asked too. */
export class Rejected extends CallFailed {}

export function asObject(value: unknown): Json | undefined {
  return value && typeof value === "object" && !Array.isArray(value) ? (value as Json) : undefined;
}

const parseObject = (text: string) => asObject(unlessMalformed(() => JSON.parse(text)));
const inMilliseconds = (ms: number) => `${Math.max(1, Math.round(ms))}m`;

/** A member may hold a call for long, so silence alone is no failure. The attempt fails if the member also ignores a probe. */
export class Attempt {
  /** Whether the member has shown that it can serve the stream. */
  isServed = false;
  /** The stream was closed although its member is alive, because a probe cannot show that the stream's own connection is. */
  wasIdle = false;
  readonly #node: Node;
  readonly #call: Call;
  readonly #patienceMs: number;
  #silenceMaxMs = Infinity;

  constructor(node: Node, call: Call, patienceMs: number) {
    this.#node = node;
    this.#call = call;
    this.#patienceMs = patienceMs;
  }

  async call(body: string, deadline: number): Promise<Json> {
    const left = () => deadline - performance.now();
    const [exchange, close] = this.#open(body, () => ({ "Grpc-Timeout": inMilliseconds(left()) }), "call");
    // A timer may fire a little early, which would leave time for a pointless attempt.
    const timer = setTimeout(() => exchange.abandon("timed out"), Math.ceil(left()) + 1);
    try {
      const { statusCode = 0 } = await this.#watched(exchange, exchange.response);
      const text = await this.#firstLine(exchange);
      // Only the messages of a stream end with a line break.
      if (text.startsWith('{"result":') && text.endsWith("\n")) {
        throw new CallFailed(new errors.InvalidArgument(`${this.#method} is a stream: use stream()`), true);
      }
      const answer = parseObject(text);
      if (!answer || statusCode !== 200) throw this.#failure(statusCode, text);
      return answer;
    } finally {
      clearTimeout(timer);
      close();
    }
  }

  async *stream(body: string, silenceMaxMs: number): AsyncGenerator<Json, void> {
    this.#silenceMaxMs = silenceMaxMs;
    const [exchange, close] = this.#open(body, () => ({}), "stream");
    try {
      const { statusCode = 0, headers } = await this.#watched(exchange, exchange.response);
      if (statusCode !== 200) throw this.#failure(statusCode, await this.#firstLine(exchange));
      if (!headers["transfer-encoding"] && !headers["content-length"]) {
        throw this.#node.unavailable("the response has no length and no chunks, so a cut would look like its end");
      }
      let isFirst = true;
      for await (const line of this.#lines(exchange)) {
        const answer = parseObject(line);
        if (isFirst && answer && !line.endsWith("\n") && !line.startsWith('{"error":{"grpc_code"')) {
          throw new CallFailed(new errors.InvalidArgument(`${this.#method} is not a stream, but it has run: use call()`), false);
        }
        const message = asObject(answer?.result);
        if (!message) throw this.#failure(200, line);
        isFirst = false;
        this.isServed = true;
        yield message;
      }
      if (!isFirst && headers["lockstep-unframed"]) {
        throw this.#node.unavailable("the proxy speaks HTTP/1.0 to the member, so only an empty response shows the end");
      }
    } finally {
      close();
    }
  }

  get #method(): string {
    return this.#call.path.slice(1);
  }

  #open(body: string, more: () => Record<string, string>, kind: "call" | "stream"): [Exchange, () => void] {
    const { path, headers, signal } = this.#call;
    const quorum = { "Grpc-Metadata-Quorum-Timeout": inMilliseconds(this.#patienceMs) };
    const exchange = this.#node.post(path, body, () => ({ ...headers, ...quorum, ...more() }), kind);
    const close = () => {
      signal?.removeEventListener("abort", close);
      exchange.abandon("the caller has left");
    };
    signal?.addEventListener("abort", close);
    return [exchange, close];
  }

  /** Probes the member while `next` is pending. Time that the caller spends between two messages is not silence. */
  async #watched<T>(exchange: Exchange, next: Promise<T>): Promise<T> {
    const began = performance.now();
    let isPending = true;
    const check = async () => {
      const silenceMs = performance.now() - began;
      const isAlive = await this.#node.isAlive(this.#patienceMs, this.#patienceMs / 4);
      if (!isPending) return;
      if (!isAlive) return exchange.abandon("the member does not respond");
      // Without a quorum, the member would have said so by now.
      this.isServed ||= silenceMs > 2 * this.#patienceMs;
      this.wasIdle = silenceMs > this.#silenceMaxMs;
      if (this.wasIdle) exchange.abandon("the stream is idle");
      else timer.refresh();
    };
    const timer = setTimeout(check, this.#patienceMs / 2);
    try {
      return await next;
    } finally {
      isPending = false;
      clearTimeout(timer);
    }
  }

  async #firstLine(exchange: Exchange): Promise<string> {
    return (await this.#lines(exchange).next()).value ?? "";
  }

  /** Yields lines with their line breaks. The rest after the last one is yielded only if the body is complete. */
  async *#lines(exchange: Exchange): AsyncGenerator<string, void> {
    const pieces = exchange.pieces();
    let parts: Buffer[] = [];
    let bytes = 0;
    for (;;) {
      const { value: piece } = await this.#watched(exchange, pieces.next());
      if (!piece) break;
      for (let start = 0, end; start < piece.length; start = end) {
        end = piece.indexOf(LINE_BREAK, start) + 1 || piece.length;
        parts.push(piece.subarray(start, end));
        bytes += end - start;
        if (bytes > this.#call.bytesMax) {
          throw new CallFailed(new errors.ResourceExhausted(`a response is larger than maxResponseBytes (${this.#call.bytesMax})`), false);
        }
        if (piece[end - 1] !== LINE_BREAK) continue;
        yield Buffer.concat(parts).toString();
        parts = [];
        bytes = 0;
      }
    }
    if (bytes > 0) yield Buffer.concat(parts).toString();
  }

  #failure(status: number, text: string): CallFailed {
    const answer = parseObject(text);
    // A stream's error is nested, even if it comes before the first message.
    const nested = asObject(answer?.error);
    const code = nested ? nested.grpc_code : answer?.code;
    const message = String((nested ?? answer)?.message);
    if (typeof code === "number" && code >= 1 && code <= 16) {
      const kind = SERVICE_ERROR_OF_CODE[code] ?? errors.Internal;
      if (kind === errors.Unimplemented && message.includes(NO_HANDLER))
        return new Rejected(new kind(`${this.#node.address}: no method ${this.#method}`), true);
      const isTransient = kind === errors.Unavailable || (kind === errors.ResourceExhausted && DROPPED.test(message));
      return isTransient ? this.#node.unavailable(message) : new CallFailed(new kind(message), true);
    }
    let reason = `HTTP status ${status}: ${JSON.stringify(text.slice(0, 200).trim())}`;
    const kind = ERROR_OF_STATUS[status];
    if (!kind) return this.#node.unavailable(`not an answer of a Lockstep service (${reason})`);
    if (kind === errors.Unimplemented) reason = `no method ${this.#method} (${reason})`;
    return new Rejected(new kind(`${this.#node.address}: ${reason}`), true);
  }
}
