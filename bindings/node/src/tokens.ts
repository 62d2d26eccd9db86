// Syncs with the JWTs of an application. python/lockstep_docs/tokens.py does the same.
import { createHash } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { Document } from "bson";
import type { Connection } from "./connection";
import { hasCode } from "./errors";

export type TokenSource = () => string | Promise<string>;

const CHECK_MS = 500;
const RETRY_MS = 5000;
const NO_TOKEN = "none";

/** The namespace that a hub gives to the JWTs of this subject. */
export function namespaceOf(subject: string): string {
  if (/^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$/.test(subject) && !subject.startsWith("sha256-")) return subject;
  return "sha256-" + createHash("sha256").update(subject).digest("hex").slice(0, 40);
}

/** When two thirds of a JWT's remaining life have passed, by performance.now. */
function renewalTime(token: string): number {
  if (token === NO_TOKEN) return performance.now();
  let left: number;
  try {
    left = JSON.parse(Buffer.from(token.split(".")[1] ?? "", "base64url").toString()).exp * 1000 - Date.now();
  } catch {
    return Infinity;
  }
  if (Number.isNaN(left)) return Infinity;
  return performance.now() + (left > 0 ? (left * 2) / 3 : RETRY_MS);
}

async function ask(getToken: TokenSource): Promise<string> {
  const token = await getToken();
  if (!token) throw new TypeError(`the token function returned ${JSON.stringify(token)}`);
  return token;
}

export async function firstToken(connection: Connection, command: Document, getToken: TokenSource): Promise<string> {
  try {
    return await ask(getToken);
  } catch (error) {
    // An erased user gets no token any more, but the hub recognizes the device without one.
    const answer = await connection.wait({ ...command, token: NO_TOKEN, live: false }).catch((refusal: unknown) => refusal);
    if (hasCode(answer, "E_ERASED")) throw answer;
    if (!command.live) throw error;
    // An offline device cannot reach its login server either.
    process.emitWarning(`a live sync starts without a token, and keeps asking for one: ${error}`, "LockstepWarning");
    return NO_TOKEN;
  }
}

/** Restarts a live sync with a new token before the last one expires, and after the hub has refused it. */
export class TokenRenewal {
  private isStopped = false;
  private restart: Promise<unknown> = Promise.resolve();
  private first?: Document;

  constructor(
    private readonly connection: Connection,
    private command: Document,
    private readonly getToken: TokenSource,
  ) {
    void this.run();
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    await this.restart.catch(() => undefined);
  }

  private async run(): Promise<void> {
    let due = renewalTime(this.command.token);
    let asked = -Infinity;
    await this.readStatus().catch(() => undefined);
    for (;;) {
      await setTimeout(CHECK_MS, undefined, { ref: false });
      if (this.isStopped) return;
      const failure = await this.readStatus().then(
        (status) => status.lastFailure?.code,
        (error) => error.code,
      );
      if (failure === "E_ERASED" || failure === "E_CLOSED") return;
      if (performance.now() < due && !(failure === "E_AUTH" && performance.now() >= asked + RETRY_MS)) continue;
      asked = performance.now();
      due = await this.renew();
    }
  }

  /** Once the store has taken a new scope, a renewal must not send the old one again. */
  private async readStatus(): Promise<Document> {
    const status = await this.connection.run({ syncStatus: 1 });
    this.first ??= status;
    if (!isDeepStrictEqual(status.scope, this.first.scope)) {
      this.command = Object.fromEntries(Object.entries(this.command).filter(([name]) => name !== "collections" && name !== "filter"));
    }
    return status;
  }

  /** Returns when to do it again. */
  private async renew(): Promise<number> {
    try {
      const token = await ask(this.getToken);
      await this.readStatus();
      if (!this.isStopped) await (this.restart = this.connection.wait({ ...this.command, token }));
      return renewalTime(token);
    } catch (error) {
      process.emitWarning(`the token of a live sync was not renewed: ${error}`, "LockstepWarning");
      return performance.now() + RETRY_MS;
    }
  }
}
