// HTTP calls to one node: connections, TLS and login.
import * as http from "node:http";
import * as https from "node:https";
import type { ConnectionOptions, SecureContextOptions } from "node:tls";
import * as errors from "./errors";

/** As for node:tls; usually `ca`, and `cert` and `key` for a client certificate. */
export type TlsOptions = SecureContextOptions & Pick<ConnectionOptions, "servername" | "checkServerIdentity">;

export const ERROR_OF_CODE: Record<number, typeof errors.LockstepError | undefined> = {
  3: errors.InvalidArgument, 6: errors.AlreadyExists, 7: errors.PermissionDenied, 8: errors.ResourceExhausted,
  9: errors.FailedPrecondition, 10: errors.Conflict, 11: errors.TooOld, 12: errors.FailedPrecondition, 16: errors.Unauthenticated,
};
// etcd's API gives these the code INVALID_ARGUMENT or UNKNOWN.
const LOGIN_ERROR = /^(etcdserver|auth): (user name is empty|authentication failed)/;
const AUTH_IS_OFF = "etcdserver: authentication is not enabled";
const NO_ROUTES = "; the node needs a newer Lockstep, and --enable-grpc-gateway must not be false";
// Further calls wait for a connection, so that a large Promise.all does not use up the file descriptors.
const CONNECTIONS_MAX = 256;

export class CallFailed extends Error {
  /** `nothingHappened`: the request was never sent, or the node has ruled out a commit. */
  constructor(readonly error: errors.LockstepError, readonly nothingHappened: boolean) {
    super(error.message);
  }

  /** Whether other nodes would refuse the request too. */
  get isFinal(): boolean {
    return !(this.error instanceof errors.Unavailable || this.error instanceof errors.ResourceExhausted);
  }
}

export function unlessMalformed<T>(parse: () => T): T | undefined {
  try {
    return parse();
  } catch {
    return undefined;
  }
}

function parseEndpoint(endpoint: string, hasTls: boolean): URL {
  const url = unlessMalformed(() => new URL(endpoint.includes("://") ? endpoint : `${hasTls ? "https" : "http"}://${endpoint}`));
  if (!url || !["http:", "https:"].includes(url.protocol) || url.pathname !== "/" || url.username || url.port === "0") {
    throw new errors.InvalidArgument(`the endpoint "${endpoint}" is not HOST:PORT, http://HOST:PORT or https://HOST:PORT`);
  }
  if (hasTls && url.protocol === "http:") {
    throw new errors.InvalidArgument(`the endpoint "${endpoint}" would ignore the TLS settings: use https://`);
  }
  return url;
}

/** One request to a node. Its promises reject with CallFailed. */
export class Exchange {
  readonly response: Promise<http.IncomingMessage>;
  readonly #failed: (error: NodeJS.ErrnoException) => CallFailed;
  #reason?: Error;
  #reject?: (failure: CallFailed) => void;

  /** `send` is called once the request has a socket, which may take long if all connections are in use. */
  constructor(node: Node, readonly request: http.ClientRequest, send: () => void) {
    let mayBeSent = false;
    this.#failed = (error) => node.unavailable(this.#reason?.message ?? (error.message || String(error.code)), !mayBeSent);
    this.response = new Promise((resolve, reject) => {
      request.on("error", (error) => reject(this.#failed(error)));
      request.on("response", resolve);
      this.#reject = reject;
    });
    request.on("socket", (socket) => {
      if (socket.connecting) socket.prependOnceListener("encrypted" in socket ? "secureConnect" : "connect", () => (mayBeSent = true));
      else mayBeSent = true;
      send();
    });
  }

  /** The body, as it arrives. */
  async *pieces(): AsyncGenerator<Buffer, void> {
    const response = await this.response;
    try {
      yield* response;
    } catch (error) {
      throw this.#failed(error as Error);
    }
  }

  /** Abandons the request if it takes longer than this from when it gets a socket. */
  limit(timeoutMs: number): void {
    this.request.on("socket", () => {
      const timer = setTimeout(() => this.abandon("timed out"), timeoutMs);
      this.request.on("close", () => clearTimeout(timer));
    });
  }

  /** Closes the connection, unless the response was read to its end. */
  abandon(reason: string): void {
    this.#reason ??= new Error(reason);
    // Given an error, a socket whose response has fully arrived would emit it without a listener, which ends the process.
    this.request.destroy();
    // A request that waits for a connection reports nothing until it gets one.
    this.#reject?.(this.#failed(this.#reason));
  }
}

export class Node {
  readonly #url: URL;
  readonly #protocol: typeof http | typeof https;
  readonly #agent: http.Agent;
  // For streams and probes, which must neither wait for a call's connection nor keep a call from getting one.
  readonly #unlimitedAgent: http.Agent;
  readonly #login?: object;
  readonly #timeoutMs: number;
  // Concurrent calls share one login, because checking a password is slow.
  #token?: Promise<string>;
  #probe?: Promise<boolean>;
  #probed = -Infinity;

  constructor(endpoint: string, tls: TlsOptions | undefined, login: object | undefined, timeoutMs: number) {
    this.#url = parseEndpoint(endpoint, tls !== undefined);
    this.#protocol = this.#url.protocol === "https:" ? https : http;
    this.#agent = new this.#protocol.Agent({ ...tls, keepAlive: true, maxSockets: CONNECTIONS_MAX });
    this.#unlimitedAgent = new this.#protocol.Agent({ ...tls, keepAlive: true });
    this.#login = login;
    this.#timeoutMs = timeoutMs;
  }

  /** Throws CallFailed. The request is repeated only if the node rejected its token. */
  async call<T>(method: string, request: object): Promise<T> {
    const path = `/v3/ranges/${method}`;
    const login = (this.#token ??= this.#logIn());
    const token = await login;
    try {
      return await this.#post(path, request, token);
    } catch (failure) {
      if (!(this.#login && failure instanceof CallFailed && failure.error instanceof errors.Unauthenticated)) throw failure;
    }
    if (this.#token === login) this.#token = undefined;
    return this.#post(path, request, await (this.#token ??= this.#logIn()));
  }

  get address(): string {
    return this.#url.host;
  }

  /** POSTs the body. `headers` is called when the request leaves. A stream does not count towards the limit of connections. */
  post(path: string, body: string, headers: () => Record<string, string>, kind: "call" | "stream"): Exchange {
    const agent = kind === "call" ? this.#agent : this.#unlimitedAgent;
    const request = this.#protocol.request(new URL(path, this.#url), { method: "POST", agent });
    return new Exchange(this, request, () => {
      for (const [name, value] of Object.entries({ "Content-Type": "application/json", ...headers() })) request.setHeader(name, value);
      request.end(body);
    });
  }

  /** Asks on another connection, unless the node has answered such a probe in the last `maxAgeMs`. Concurrent callers share one. */
  async isAlive(timeoutMs: number, maxAgeMs: number): Promise<boolean> {
    if (performance.now() - this.#probed < maxAgeMs) return true;
    return (this.#probe ??= this.#sendProbe(timeoutMs).finally(() => (this.#probe = undefined)));
  }

  unavailable(reason: string, nothingHappened = false): CallFailed {
    return new CallFailed(new errors.Unavailable(`${this.address}: ${reason}`), nothingHappened);
  }

  close(): void {
    this.#agent.destroy();
    this.#unlimitedAgent.destroy();
  }

  async #logIn(): Promise<string> {
    if (!this.#login) return "";
    try {
      return (await this.#post<{ token: string }>("/v3/auth/authenticate", this.#login, "")).token;
    } catch (failure) {
      if (failure instanceof CallFailed && failure.message === AUTH_IS_OFF) return "";
      this.#token = undefined;
      throw failure instanceof CallFailed ? new CallFailed(failure.error, true) : failure;
    }
  }

  async #post<T>(path: string, request: object, token: string): Promise<T> {
    const { status, body } = await this.#exchange(path, JSON.stringify(request), token);
    const answer = unlessMalformed(() => JSON.parse(body));
    if (status === 200 && answer && typeof answer === "object") return answer;
    if (typeof answer?.code !== "number") {
      throw this.unavailable(`HTTP status ${status}: ${JSON.stringify(body.slice(0, 200))}${status === 404 ? NO_ROUTES : ""}`);
    }
    const kind = LOGIN_ERROR.test(answer.message) ? errors.Unauthenticated : ERROR_OF_CODE[answer.code] ?? errors.Unavailable;
    throw new CallFailed(new kind(answer.message), answer.nothing_happened === true);
  }

  async #exchange(path: string, body: string, token: string): Promise<{ status?: number; body: string }> {
    const headers = { "Grpc-Timeout": `${this.#timeoutMs}m`, ...(token && { Authorization: token }) };
    const exchange = this.post(path, body, () => headers, "call");
    exchange.limit(this.#timeoutMs);
    const chunks: Buffer[] = [];
    for await (const chunk of exchange.pieces()) chunks.push(chunk);
    return { status: (await exchange.response).statusCode, body: Buffer.concat(chunks).toString() };
  }

  async #sendProbe(timeoutMs: number): Promise<boolean> {
    const request = this.#protocol.request(new URL("/livez", this.#url), { agent: this.#unlimitedAgent });
    const exchange = new Exchange(this, request, () => request.end());
    exchange.limit(timeoutMs);
    const response = await exchange.response.catch(() => undefined);
    // A proxy answers 502 to 504 for a node that is down.
    if ((response?.resume().statusCode ?? 500) >= 500) return false;
    this.#probed = performance.now();
    return true;
  }
}
