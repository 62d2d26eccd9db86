// An application's runCompaction may summarize an old response or an old cache, and does not tell the session which.
// But the output of /responses/compact repeats user messages before its summary, which shows the turns that the model was given.
import type { Document } from "bson";
import { type Entry, isSummary } from "./agent_items";

/** Undefined unless it is a user message with text. Images and files are ignored, because the API gives them another form. */
function textOf({ role, content }: Document): string | undefined {
  return (role === "user" && (Array.isArray(content) ? content.map(({ text }) => text ?? "").join("") : content)) || undefined;
}

/**
 * `repeats` says for each item of the output whether it repeats a user's message. Store it with the item's record.
 * `missed` has the turns from the first repeated message on whose message is missing. The API need not repeat the older ones.
 */
export function compareRetained(output: Document[], history: Entry[]): { repeats: boolean[]; missed: Entry[] } {
  const [newSummary, oldSummary] = [output.findIndex(isSummary), history.findLastIndex(({ item }) => isSummary(item))];
  // A mock or gateway may invent a message, which is then in the history when it does so again.
  const texts = history.map((entry, at) => (at > oldSummary || entry.repeats ? textOf(entry.item) : undefined));
  const known = texts.filter((text) => text !== undefined);
  const repeats = output.map((item, at) => at < newSummary && known.includes(textOf(item)!));
  const retained = output.filter((_, at) => repeats[at]).map(textOf);
  // Users repeat themselves, so these messages may also match earlier turns.
  if (known.slice(-retained.length).every((text, at) => text === retained[at])) return { repeats, missed: [] };
  let [next, isMissed] = [0, false];
  const missed = new Set(history.filter((_, at) => {
    if (texts[at] !== undefined) {
      isMissed = next > 0 && texts[at] !== retained[next];
      if (texts[at] === retained[next]) next++;
    }
    return isMissed;
  }));
  // The API refuses a result without its call.
  const calls = new Set(missed.values().flatMap(({ item }) => (item.callId ? [item.callId] : [])));
  return { repeats, missed: history.filter((entry) => missed.has(entry) || calls.has(entry.item.callId)) };
}
