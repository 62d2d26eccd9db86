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

/** Makes whoever continues this checkpoint store the delta channels' values in the next one. */
export function demandSnapshot({ checkpoint, metadata }: Saved): void {
  const snapshots = Object.entries(checkpoint.channel_values).flatMap(([name, value]) => (value?.lg_name === "DeltaSnapshot" ? [name] : []));
  const names = [...Object.keys(metadata?.[COUNTERS] ?? {}), ...snapshots];
  if (metadata && names.length) metadata[COUNTERS] = Object.fromEntries(names.map((name) => [name, [BEYOND_ANY_FREQUENCY, 0]]));
}
