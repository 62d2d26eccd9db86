// HTTP calls to one node: connections, TLS and login.
import * as http from "node:http";
import * as https from "node:https";
import type { ConnectionOptions, SecureContextOptions } from "node:tls";
import * as errors from "./errors";

/** As for node:tls; usually `ca`, and `cert` and `key` for a client certificate. */
export type TlsOptions = SecureContextOptions & Pick<ConnectionOptions, "servername" | "checkServerIdentity">;

const ERROR_OF_CODE: Record<number, typeof errors.LockstepError | undefined> = {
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

function unlessMalformed<T>(parse: () => T): T | undefined {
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

export class Node {
  readonly #url: URL;
  readonly #protocol: typeof http | typeof https;
  readonly #agent: http.Agent;
  readonly #login?: object;
  readonly #timeoutMs: number;
  // Concurrent calls share one login, because checking a password is slow.
  #token?: Promise<string>;

  constructor(endpoint: string, tls: TlsOptions | undefined, login: object | undefined, timeoutMs: number) {
    this.#url = parseEndpoint(endpoint, tls !== undefined);
    this.#protocol = this.#url.protocol === "https:" ? https : http;
    this.#agent = new this.#protocol.Agent({ ...tls, keepAlive: true, maxSockets: CONNECTIONS_MAX });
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

  close(): void {
    this.#agent.destroy();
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
      throw this.#unavailable(`HTTP status ${status}: ${JSON.stringify(body.slice(0, 200))}${status === 404 ? NO_ROUTES : ""}`, false);
    }
    const kind = LOGIN_ERROR.test(answer.message) ? errors.Unauthenticated : ERROR_OF_CODE[answer.code] ?? errors.Unavailable;
    throw new CallFailed(new kind(answer.message), answer.nothing_happened === true);
  }

  #exchange(path: string, body: string, token: string): Promise<{ status?: number; body: string }> {
    const headers = { "Content-Type": "application/json", "Grpc-Timeout": `${this.#timeoutMs}m`, ...(token && { Authorization: token }) };
    return new Promise((resolve, reject) => {
      const request = this.#protocol.request(new URL(path, this.#url), { method: "POST", agent: this.#agent, headers });
      let mayBeSent = false;
      const fail = (error: NodeJS.ErrnoException) => reject(this.#unavailable(error.message || String(error.code), !mayBeSent));
      request.on("error", fail);
      request.on("socket", (socket) => {
        if (socket.connecting) socket.prependOnceListener("connect", () => (mayBeSent = true));
        else mayBeSent = true;
        const timer = setTimeout(() => request.destroy(new Error("timed out")), this.#timeoutMs);
        request.on("close", () => clearTimeout(timer));
      });
      request.on("response", (response) => {
        const chunks: Buffer[] = [];
        response.on("error", fail);
        response.on("data", (chunk) => chunks.push(chunk));
        response.on("end", () => resolve({ status: response.statusCode, body: Buffer.concat(chunks).toString() }));
      });
      request.end(body);
    });
  }

  #unavailable(reason: string, nothingHappened: boolean): CallFailed {
    return new CallFailed(new errors.Unavailable(`${this.#url.host}: ${reason}`), nothingHappened);
  }
}
