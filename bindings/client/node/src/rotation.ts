// The order in which a client tries its endpoints, and how it backs off.
import { setTimeout as sleep } from "node:timers/promises";
import { InvalidArgument } from "./errors";
import { Node, type TlsOptions } from "./node";

const SHORTEST_PAUSE_MS = 2;
const LONGEST_PAUSE_MS = 250;

/** Returns a function that pauses before a retry, longer each time. It returns false once the time is up. */
export function backoff(timeoutMs: number): () => Promise<boolean> {
  const deadline = performance.now() + timeoutMs;
  let pause = SHORTEST_PAUSE_MS;
  return async () => {
    if (performance.now() >= deadline) return false;
    await sleep(pause * (1 - Math.random() / 2));
    pause = Math.min(2 * pause, LONGEST_PAUSE_MS);
    return true;
  };
}

export function nodesAt(
  endpoints: string | readonly string[], tls: TlsOptions | undefined, login: object | undefined, timeoutMs: number,
): Node[] {
  const names = typeof endpoints === "string" ? endpoints.split(",") : endpoints;
  if (!names?.length) throw new InvalidArgument("give at least one endpoint");
  return names.map((name) => new Node(name.trim(), tls, login, timeoutMs));
}

/** A client stays with a node until that fails. */
export class Rotation {
  protected current = 0;

  constructor(readonly nodes: Node[]) {}

  /** The index of every node, beginning with the one in use. */
  round(): number[] {
    return this.nodes.map((_, step) => (this.current + step) % this.nodes.length);
  }

  leave(index: number): void {
    this.current = (index + 1) % this.nodes.length;
  }

  close(): void {
    for (const node of this.nodes) node.close();
  }
}
