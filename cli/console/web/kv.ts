// Reading, writing and watching keys.
import { useEffect, useRef, useState } from "preact/hooks";
import type { Api } from "./api";
import { type Bytes, fromBase64, prefixRange } from "./bytes";
import { useEvent } from "./hooks";
import { summaryOf } from "./values";

export interface KeyValue {
  key: string;
  value?: string;
  create_revision: string;
  mod_revision: string;
  version: string;
  lease?: string;
}
export interface TreePage<Entry> {
  revision: string;
  entries: (Entry & { key: string; folder?: boolean })[];
  next?: string;
}

const TIMES_PER_CALL = 128;

export const addRevisions = (revision: string, step: number) => String(BigInt(revision) + BigInt(step));

export function readTree<T>(api: Api, call: "keys" | "usage", prefix: Bytes, from: string | undefined, serializable: boolean): Promise<T> {
  return api.call(`${call}?depth=${prefix.length}`, { ...prefixRange(prefix), ...(from && { key: from }), serializable });
}

export async function readKey(api: Api, key: Bytes, serializable: boolean, revision = "0"): Promise<KeyValue | undefined> {
  return (await api.etcd<{ kvs?: KeyValue[] }>("KV/Range", { key: btoa(key), revision, serializable })).kvs?.[0];
}

/** When each revision was made, in milliseconds since 1970. Older members, and etcd, know none. */
export async function readTimes(api: Api, revisions: string[]): Promise<Map<string, number>> {
  const times = new Map<string, number>();
  for (let from = 0; from < revisions.length; from += TIMES_PER_CALL) {
    const some = revisions.slice(from, from + TIMES_PER_CALL);
    const answer = await api.call<{ times_ms?: string[] }>("lockstep.kv.Revisions/Times", { revisions: some }).catch(() => undefined);
    answer?.times_ms?.forEach((ms, i) => ms !== "0" && times.set(some[i], Number(ms)));
  }
  return times;
}

/** Puts a value or, without one, deletes. Returns false unless the key is still `base`, or still missing. The key keeps its lease. */
export async function writeIfUnchanged(api: Api, name: Bytes, base: KeyValue | undefined, value?: Bytes): Promise<boolean> {
  const key = btoa(name);
  const write = value === undefined ? { request_delete_range: { key } } : { request_put: { key, value: btoa(value), lease: base?.lease } };
  const compare = [{ key, target: "MOD", result: "EQUAL", mod_revision: base?.mod_revision ?? "0" }];
  return (await api.etcd<{ succeeded?: boolean }>("KV/Txn", { compare, success: [write] })).succeeded ?? false;
}

export interface Change {
  key: Bytes;
  revision: string;
  isDelete: boolean;
  preview: string;
}
interface WatchEvent {
  type?: "DELETE";
  kv: KeyValue;
}
interface WatchResponse {
  canceled?: boolean;
  compact_revision?: string;
  events?: WatchEvent[];
}
export type WatchState = "Connecting" | "Live" | "Paused" | "Paused: too many changes";

const CHANGES_SHOWN = 50;
const FLUSH_MS = 500;
const CHARS_PER_FLUSH_MAX = 4_000_000;

const toChange = ({ type, kv }: WatchEvent): Change => ({
  key: fromBase64(kv.key),
  revision: kv.mod_revision,
  isDelete: type === "DELETE",
  preview: summaryOf(kv),
});

/** Watches from `start` until aborted, and resumes after the last event when the stream breaks. */
async function follow(
  api: Api,
  prefix: Bytes,
  start: string,
  signal: AbortSignal,
  on: (state: WatchState, events?: WatchEvent[], chars?: number) => void,
) {
  while (!signal.aborted) {
    const attempt = new AbortController();
    try {
      const request = { create_request: { ...prefixRange(prefix), start_revision: start } };
      for await (const line of api.lines("watch", request, AbortSignal.any([signal, attempt.signal]))) {
        const { canceled, compact_revision, events = [] }: WatchResponse = JSON.parse(line);
        start = events.length > 0 ? addRevisions(events.at(-1)!.kv.mod_revision, 1) : (compact_revision ?? start);
        if (canceled || signal.aborted) break;
        on("Live", events, line.length);
      }
    } catch {
      // The page's other calls fail too, and show the cause.
    }
    attempt.abort();
    if (!signal.aborted) on("Connecting");
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
}

/** The latest changes below a prefix, from `revision` on. Hidden tabs do not watch, because a browser has six connections for all tabs. */
export function useWatch(api: Api, prefix: Bytes, revision: string | undefined, onChange: () => void) {
  const [changes, setChanges] = useState<Change[]>([]);
  const [state, setState] = useState<WatchState>("Connecting");
  const [isHidden, setHidden] = useState(document.hidden);
  const hasWatched = useRef(false);
  const notify = useRef(onChange);
  notify.current = onChange;
  useEvent("visibilitychange", () => setHidden(document.hidden));
  const isPaused = state.startsWith("Paused");
  useEffect(() => {
    if (isPaused || isHidden || !revision) return;
    const stop = new AbortController();
    let pending: WatchEvent[] = [],
      chars = 0,
      isDirty = false;
    // After a pause, the backlog could be endless.
    const start = hasWatched.current || revision === "0" ? "0" : addRevisions(revision, 1);
    hasWatched.current = true;
    follow(api, prefix, start, stop.signal, (next, events = [], length = 0) => {
      pending = pending.concat(events).slice(-CHANGES_SHOWN);
      chars += length;
      isDirty ||= next === "Live";
      setState((old) => (old.startsWith("Paused") ? old : chars > CHARS_PER_FLUSH_MAX ? "Paused: too many changes" : next));
    });
    const timer = setInterval(() => {
      if (!isDirty) return;
      const fresh = pending.map(toChange).reverse();
      [pending, chars, isDirty] = [[], 0, false];
      setChanges((old) => [...fresh, ...old].slice(0, CHANGES_SHOWN));
      notify.current();
    }, FLUSH_MS);
    return () => {
      stop.abort();
      clearInterval(timer);
    };
  }, [isPaused, isHidden, !revision]);
  return { changes, state, isPaused, toggle: () => setState(isPaused ? "Connecting" : "Paused") };
}
