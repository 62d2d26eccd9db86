// Calls to the console's server. As in proto3's JSON, 64-bit numbers are strings, bytes are base64, and zero values are left out.

export class ApiError extends Error {
  /** `status` is 0 if the console itself did not respond. */
  constructor(
    message: string,
    readonly status: number,
  ) {
    super(message);
  }
}

export const hasStatus = (error: unknown, ...statuses: number[]) => error instanceof ApiError && statuses.includes(error.status);

/** For `catch`: the result is undefined if the call is forbidden or the service lacks it. */
export function ifUnsupported(error: unknown): undefined {
  if (!hasStatus(error, 403, 501)) throw error;
}

export interface Session {
  user: string;
  cluster: boolean;
  store: boolean;
  read_only: boolean;
}

export const savedToken = () => localStorage.getItem("session") ?? "";

async function post(path: string, body: object, token: string, signal?: AbortSignal): Promise<Response> {
  const request = { method: "POST", headers: { Authorization: `Bearer ${token}` }, body: JSON.stringify(body), signal };
  const response = await fetch(`api/${path}`, request).catch(() => {
    throw new ApiError("Check that lockstep ui is still running.", 0);
  });
  if (response.ok) return response;
  const { message } = await response.json().catch(() => ({ message: response.statusText }));
  throw new ApiError(message, response.status);
}

export async function logIn(credentials: { link: string } | { name: string; password: string }): Promise<void> {
  const response = await ("link" in credentials ? post("link", {}, encodeURIComponent(credentials.link)) : post("login", credentials, ""));
  localStorage.setItem("session", (await response.json()).token);
}

/** Bound to one keyspace, so that a late call cannot reach another. */
export class Api {
  constructor(readonly keyspace = "") {}

  private async send(path: string, body: object, signal?: AbortSignal): Promise<Response> {
    const token = savedToken();
    const query = this.keyspace && (path.includes("?") ? "&" : "?") + new URLSearchParams({ keyspace: this.keyspace });
    try {
      return await post(path + query, body, token, signal);
    } catch (error) {
      if (hasStatus(error, 401) && token && token === savedToken()) dispatchEvent(new CustomEvent("unauthenticated", { detail: error }));
      throw error;
    }
  }

  async call<T>(path: string, body: object = {}): Promise<T> {
    return (await this.send(path, body)).json();
  }

  etcd<T>(method: string, body: object = {}): Promise<T> {
    return this.call(`etcdserverpb.${method}`, body);
  }

  async *lines(path: string, body: object, signal: AbortSignal): AsyncGenerator<string> {
    const reader = (await this.send(path, body, signal)).body!.pipeThrough(new TextDecoderStream()).getReader();
    let partial = "";
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      const lines = chunk.value.split("\n");
      lines[0] = partial + lines[0];
      partial = lines.pop()!;
      yield* lines;
    }
  }
}

export const mainApi = new Api();
