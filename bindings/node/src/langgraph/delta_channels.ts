// LangGraph stores no value of a delta channel, and rebuilds it from the writes of the ancestors since the last snapshot.
// python/lockstep_docs/_delta_channels.py does the same as this file, and says why.
import type { Document } from "bson";

const COUNTERS = "counters_since_delta_snapshot";
const BEYOND_ANY_FREQUENCY = 2 ** 30;

interface Saved {
  checkpoint: { channel_values: Document; channel_versions: Document };
  metadata?: Document;
}

export function needsAncestors({ checkpoint, metadata }: Saved): boolean {
  const names = Object.keys(metadata?.[COUNTERS] ?? {});
  return names.some((name) => Object.hasOwn(checkpoint.channel_versions, name) && !Object.hasOwn(checkpoint.channel_values, name));
}

export function deltaChannelsOf({ checkpoint, metadata }: Saved): string[] {
  const snapshots = Object.entries(checkpoint.channel_values).flatMap(([name, value]) => (value?.lg_name === "DeltaSnapshot" ? [name] : []));
  return [...Object.keys(metadata?.[COUNTERS] ?? {}), ...snapshots];
}

/** Makes whoever continues this checkpoint store the delta channels' values in the next one. */
export function demandSnapshot(saved: Saved): void {
  const names = deltaChannelsOf(saved);
  if (saved.metadata && names.length) saved.metadata[COUNTERS] = Object.fromEntries(names.map((name) => [name, [BEYOND_ANY_FREQUENCY, 0]]));
}

/** The write records of one checkpoint that count. A visitor's result stands in only for a task that the writer has not finished. */
export function chosenWrites(writes: Document[]): Document[] {
  const finished = new Set(writes.flatMap(({ task, index, visitor }) => (index >= 0 && !visitor ? [task] : [])));
  return writes.filter(({ task, visitor }) => !(visitor && finished.has(task)));
}
