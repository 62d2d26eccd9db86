// The change feed and its holds.
import type { Cluster } from "./cluster";
import { InvalidArgument } from "./errors";
import { decode, type KeyRange, Span } from "./keys";

const FOLLOW_WAIT_MS = 2000;

export interface Change {
  key: Buffer;
  /** Undefined if the key was deleted. */
  value: Buffer | undefined;
  stamp: bigint;
}

/** All changes up to `completeUpTo` have been yielded. At a checkpoint, no later ones have. */
export interface ChangePage {
  changes: Change[];
  completeUpTo: bigint;
  isCheckpoint: boolean;
  /** Differs between clusters, and changes with a restore. Save it with a checkpoint, and pass it with `after`. */
  history: bigint;
}

export type ChangeOptions = KeyRange & { after: bigint; until?: bigint; follow?: boolean; history?: bigint };

export interface Hold {
  name: string;
  stamp: bigint;
  expires: bigint;
}

interface ChangesResponse {
  changes?: { key: string; value?: string; stamp: string; deleted?: boolean }[];
  complete_up_to: string;
  resume?: string;
  history?: string;
}

export async function* changePages(cluster: Cluster, options: ChangeOptions): AsyncGenerator<ChangePage, void> {
  const { after, until = 0n, follow = false } = options;
  if (typeof after !== "bigint" || after <= 0n) throw new InvalidArgument("after must be a timestamp, such as now()");
  if (follow && until) throw new InvalidArgument("give either until or follow");
  const range = Span.of(options, "after", "until", "follow", "history");
  let history = options.history ?? 0n;
  const request = { range, after: `${after}`, until: `${until}`, resume: "", wait_ms: follow ? FOLLOW_WAIT_MS : 0 };
  do {
    const answer = await cluster.ask<ChangesResponse>("changes", history ? { ...request, history: `${history}` } : request);
    history = BigInt(answer.history ?? history);
    request.after = answer.complete_up_to;
    request.resume = answer.resume ?? "";
    const changes = (answer.changes ?? []).map(({ key, value, stamp, deleted }) => (
      { key: decode(key), value: deleted ? undefined : decode(value), stamp: BigInt(stamp) }));
    yield { changes, completeUpTo: BigInt(request.after), isCheckpoint: !request.resume, history };
  } while (request.resume || follow);
}

export async function callHold(cluster: Cluster, request: object): Promise<Hold[]> {
  const { holds = [] } = await cluster.ask<{ holds?: Record<keyof Hold, string>[] }>("hold", request);
  return holds.map(({ name, stamp, expires }) => ({ name, stamp: BigInt(stamp), expires: BigInt(expires) }));
}
