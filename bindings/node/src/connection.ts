// Loads the native module, and runs commands on an open store.
import type { Document } from "bson";
import { decode, decodeFound, decodeFoundPlain, encode } from "./codec";
import { LockstepError } from "./errors";
import { decodePlain } from "./plain_reader";
import { encodePlain } from "./plain_writer";

/** Undefined if the library ran out of memory. */
type Reply = Buffer | undefined;

interface Native {
  /** The handle, or the reply of a failure. */
  open(directory: Buffer, options: Uint8Array): Promise<number | Reply>;
  run(handle: number, command: Uint8Array): Promise<Reply>;
  /** Blocks. Returns the size of the reply if it fitted into `space`. */
  runInline(handle: number, command: Uint8Array, space: Buffer): number | Reply;
  close(handle: number): Promise<Reply>;
}

// eslint-disable-next-line @typescript-eslint/no-require-imports -- an addon cannot be imported
const native: Native = require("./lockstep_docs.node");
const replySpace = Buffer.alloc(4096);
const THREADS_MAX = 32;
// A loop that awaits only inline calls would never let timers and I/O run.
const INLINE_CALLS_PER_TURN = 256;

function accept(bytes: Reply): Document {
  if (!bytes) throw new RangeError("lockstep-docs ran out of memory");
  const reply = decode(bytes);
  if (!reply.ok) throw new LockstepError(reply);
  if (reply.warning) process.emitWarning(reply.warning.message ?? reply.warning, "LockstepWarning", reply.warning.code);
  return reply;
}

/** The result of runInline, copied out of replySpace if it is there. */
function ownedReply(result: number | Reply): Reply {
  if (typeof result !== "number") return result;
  const reply = Buffer.allocUnsafe(result);
  replySpace.copy(reply, 0, 0, result);
  return reply;
}

/** As accept, and faster for a short reply, such as that of a write. */
function acceptShort(result: number | Reply): Document {
  const reply = typeof result === "number" ? decodePlain(replySpace, result, 0) : result && decodePlain(result, result.length, 0);
  return reply?.ok && !reply.warning ? reply : accept(ownedReply(result));
}

export class Connection {
  private running = 0;
  // A queue as two stacks, because shift() is slow on long arrays.
  private arrived: (() => void)[] = [];
  private due: (() => void)[] = [];
  private onIdle?: () => void;
  private closing?: Promise<void>;
  private inlineCalls = 0;

  private constructor(
    private readonly handle: number,
    private readonly inlineReads: boolean,
    private readonly inlineWrites: boolean,
  ) {}

  static async open(directory: string, options: Document, inlineReads?: boolean, inlineWrites = false): Promise<Connection> {
    const opened = await native.open(Buffer.from(directory), encode(options));
    if (typeof opened !== "number") accept(opened);
    const handle = opened as number;
    // A guest's read waits for another process, which may be stopped.
    const status = await native.run(handle, encode({ status: 1 }));
    return new Connection(handle, inlineReads ?? Boolean(status && decode(status).host !== false), inlineWrites);
  }

  get closed(): boolean {
    return this.closing !== undefined;
  }

  /** Runs a command on another thread. */
  run(command: Document): Promise<Document> {
    return this.runOnThread(command, accept);
  }

  private async runOnThread(command: Document, read: (reply: Reply) => Document): Promise<Document> {
    let bytes = this.encode(command);
    if (this.running < THREADS_MAX) {
      this.running++;
    } else {
      bytes = Buffer.from(bytes);
      await new Promise<void>((resolve) => this.arrived.push(resolve));
    }
    try {
      return read(await native.run(this.handle, bytes));
    } finally {
      this.passThreadOn();
    }
  }

  /** Runs a write of one statement, on this thread if the program has asked for that. */
  write(command: Document): Document | Promise<Document> {
    if (!this.inlineWrites) return this.runOnThread(command, acceptShort);
    return this.fairly(acceptShort(native.runInline(this.handle, this.encode(command), replySpace)));
  }

  /** Runs a command that waits for others. It delays neither them nor close(). */
  async wait(command: Document): Promise<Document> {
    return accept(await native.run(this.handle, this.encode(command)));
  }

  /** Runs a command on this thread. */
  runInline(command: Document): Document {
    return accept(ownedReply(native.runInline(this.handle, this.encode(command), replySpace)));
  }

  /** The reply of `get`. On this thread, the read takes a fraction of the time of a switch of threads. */
  get(collection: string, id: unknown): Document | Promise<Document> {
    const command = { get: collection, id };
    return this.inlineReads ? this.fairly(this.runInline(command)) : this.run(command);
  }

  /** The same, but decodes only the document. */
  getDocument(collection: string, id: unknown): Document | null | Promise<Document | null> {
    if (!this.inlineReads || this.closed) return this.run({ get: collection, id }).then((reply) => reply.document);
    const result = native.runInline(this.handle, this.encode({ get: collection, id }), replySpace);
    const plain = typeof result === "number" && decodeFoundPlain(replySpace, result);
    if (plain) return this.fairly(plain);
    const reply = ownedReply(result);
    return this.fairly((reply && decodeFound(reply)) ?? accept(reply).document);
  }

  close(): Promise<void> {
    return (this.closing ??= this.closeWhenIdle());
  }

  private fairly<R>(result: R): R | Promise<R> {
    return ++this.inlineCalls % INLINE_CALLS_PER_TURN ? result : new Promise((resolve) => setImmediate(resolve, result));
  }

  private async closeWhenIdle(): Promise<void> {
    if (this.running > 0) await new Promise<void>((resolve) => (this.onIdle = resolve));
    accept(await native.close(this.handle));
  }

  /** The next call may overwrite the result. */
  private encode(command: Document): Uint8Array {
    if (this.closed) throw new LockstepError({ code: "E_CLOSED", message: "E_CLOSED: the store was closed", advice: "open it again" });
    return encodePlain(command) ?? encode(command);
  }

  private passThreadOn(): void {
    if (this.due.length === 0) [this.due, this.arrived] = [this.arrived.reverse(), this.due];
    const next = this.due.pop();
    if (next) next();
    else if (--this.running === 0) this.onIdle?.();
  }
}
