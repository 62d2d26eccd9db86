// What the OpenAI Agents SDK makes of the items of a history.
import type { Document } from "bson";

/** A record with its parsed item. */
export type Entry = Document & { item: Document };

export const isSummary = (item: Document) => item.type === "compaction";
export const isResult = (item: Document) => /_(result|output)$/.test(item.type ?? "");
export const keysOf = (records: Document[]) => new Set<string>(records.map(({ key }) => key));

/** The indexes of the items that the SDK gives to a model. It leaves out a call that waits for its result, and that call's reasoning. */
export function shownOf(items: Document[]): number[] {
  const [answered, shown] = [new Set<unknown>(), [] as number[]];
  let waits = false;
  for (let at = items.length - 1; at >= 0; at--) {
    const { type, callId } = items[at];
    if (isResult(items[at])) answered.add(callId);
    if (type !== "reasoning") waits = Boolean(callId) && !answered.has(callId);
    if (!waits) shown.push(at);
    if (isSummary(items[at])) break;
  }
  return shown;
}

/** The keys that a summary of the shown items replaces. The last summary stands for the items before it, but not for another summary. */
export function replaceableOf(history: Entry[]): Set<string> {
  const items = history.map(({ item }) => item);
  const [shown, lastSummary] = [new Set(shownOf(items)), items.findLastIndex(isSummary)];
  return keysOf(history.filter(({ item }, at) => shown.has(at) || (at < lastSummary && !isSummary(item))));
}
