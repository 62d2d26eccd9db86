// Orders checkpoints by cause, although their ids come from clocks. python/lockstep_docs/_order.py does the same.
// An order is a hybrid logical clock, compared as text: the id, or "HIGHEST~COUNTER~ID" while the clock is behind the highest id so far.
import type { Document } from "bson";

export const orderOf = (checkpoint: Document): string => checkpoint.order ?? checkpoint.position;

/** The counter rises only when the clock steps back, so that the graphs and subgraphs of one run keep the order of their ids. */
export function orderAfter(earlier: string, id: string): string {
  const [, highest = earlier, counter = "0"] = /^(.*?)~(\d{10})~/s.exec(earlier) ?? [];
  const behind = (step: number) => `${highest}~${String(Number(counter) + step).padStart(10, "0")}~${id}`;
  return [id, behind(0)].find((order) => order > earlier) ?? behind(1);
}

/** Sets `id` and `order` in each. A checkpoint is newer than its parent, also if an older package wrote it. */
export function newestFirst(checkpoints: Document[]): Document[] {
  const placeOf = ({ thread, ns }: Document, id: string | null) => JSON.stringify([thread, ns, id]);
  for (const one of checkpoints) [one.id, one.order] = [one.id ?? one.position, orderOf(one)];
  const byId = new Map(checkpoints.map((one) => [placeOf(one, one.id), one]));
  const seen = new Set<Document>();
  for (const last of checkpoints) {
    const line = [];
    let earlier: Document | undefined = last;
    for (; earlier && !seen.has(earlier); earlier = byId.get(placeOf(earlier, earlier.parent))) {
      seen.add(earlier);
      line.push(earlier);
    }
    for (const one of line.reverse()) {
      if (earlier && one.order <= earlier.order) one.order = orderAfter(earlier.order, one.id);
      earlier = one;
    }
  }
  return checkpoints.sort((a, b) => Number(a.order < b.order) - Number(a.order > b.order));
}
