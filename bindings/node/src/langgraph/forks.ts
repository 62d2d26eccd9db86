// Finds the branches of a thread that were written concurrently. python/lockstep_docs/_forks.py does the same.
import type { Document } from "bson";
import { digest } from "../records.js";

/** Ten digits of the node name the store. The field "writer" keeps the answer when a record is changed. */
export const writerOf = (checkpoint: Document): string => String(checkpoint.writer ?? checkpoint._source_node.slice(0, 10));

/** Whether all tasks that call this subgraph use one namespace, as with checkpointer: true. Otherwise it has the task's id. */
export const isShared = (ns: string): boolean => ns !== "" && !ns.includes(":");

export const callerOf = (outermostCheckpoint?: string, task?: string): string => `${digest(outermostCheckpoint).slice(0, 8)} ${digest(task).slice(0, 8)}`;

export function groupedBy(checkpoints: Document[], field: string): Map<string, Document[]> {
  const groups = new Map<string, Document[]>(checkpoints.map((one) => [one[field], []]));
  for (const one of checkpoints) groups.get(one[field])?.push(one);
  return groups;
}

const areParallel = (caller: string, other?: string) => caller !== other && caller.split(" ")[0] === other?.split(" ")[0];

/**
 * The last checkpoints of the forks, the newest first. `checkpoints` are all of one namespace, the newest first.
 * A branch is a fork unless a time travel names its last checkpoint in "left". In the outermost graph it is also one if another
 * store began it, because the caller may have passed an id that it took for the latest. Parallel tasks of one step make no fork.
 */
export function forksAmong(checkpoints: Document[]): Document[] {
  if (checkpoints.length < 2) return [];
  const byId = new Map(checkpoints.map((one) => [one.id, one]));
  const children = groupedBy(checkpoints, "parent");
  const left = new Set(checkpoints.map((one) => one.left));
  // Up to here "left" may be missing: an older package does not write it, and a deleted checkpoint may have had it.
  const unknownUntil = checkpoints.find((one) => !(one.afterLatest || one.left) || (one.parent && !byId.has(one.parent)))?.order ?? "";
  function ancestry(last: Document, until: Set<Document>): Set<Document> {
    const line = new Set<Document>();
    for (let one: Document | undefined = last; one && !until.has(one) && !line.has(one); one = byId.get(one.parent)) line.add(one);
    return line;
  }
  const current = ancestry(checkpoints[0], new Set());
  const successors = new Map([...current].map((one) => [one.parent, one]));
  return checkpoints.slice(1).filter((last) => {
    if (children.has(last.id) || last.dismissed || (last.ns && left.has(last.id))) return false;
    const line = [...ancestry(last, current)];
    const hasParallel = (one: Document) => children.get(one.parent)?.some((sibling) => areParallel(one.caller, sibling.caller));
    if (last.caller && line.some((one) => one.caller === last.caller && hasParallel(one))) return false;
    const first = line[line.length - 1];
    // Where the common checkpoint was deleted, the oldest ones that are left stand in.
    const rival = successors.get(first.parent) ?? [...current][current.size - 1];
    const raced = first.parent === rival.parent && first.afterLatest && rival.afterLatest;
    const isMissed = !left.has(last.id) && (raced || last.order > unknownUntil);
    return isMissed || writerOf(first) !== writerOf(rival);
  });
}
