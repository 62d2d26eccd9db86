// State that the views share: the route, the session, and data that is loaded from the server.
import { createContext } from "preact";
import { useContext, useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Api, Session } from "./api";
import { type Bytes, escapeBytes, folderOf } from "./bytes";
import type { Cluster } from "./cluster";
import type { Health } from "./health";

export const AppContext = createContext<{
  api: Api;
  session: Session;
  params: URLSearchParams;
  cluster?: Cluster;
  health?: Health;
  /** Set while there is no leader: reads then use a member's local data. */
  serializable: boolean;
}>(undefined!);
export const useApp = () => useContext(AppContext);

export function currentRoute() {
  const [page, query] = location.hash.slice(2).split("?");
  return { page, params: new URLSearchParams(query) };
}

/** A URL within the current keyspace. */
export function link(page: string, params: Record<string, string> = {}): string {
  const all = Object.entries({ keyspace: currentRoute().params.get("keyspace") ?? "", ...params }).filter(([, value]) => value);
  return `#/${page}${all.length > 0 ? "?" : ""}${new URLSearchParams(all)}`;
}
export const keyLink = (key: Bytes, prefix = folderOf(key), at = "") =>
  link("keys", { prefix: escapeBytes(prefix), key: escapeBytes(key), at });
export const prefixLink = (prefix: Bytes, page = "keys") => link(page, { prefix: escapeBytes(prefix) });

export function useEvent<E extends Event>(name: string, handle: (event: E) => void) {
  useLayoutEffect(() => {
    addEventListener(name, handle as EventListener);
    return () => removeEventListener(name, handle as EventListener);
  });
}

export interface Loaded<T> {
  data?: T;
  error?: Error;
  reload(): void;
}

/** Loads when `inputs` change, and every `intervalMs` while the tab is visible. Loads never overlap, and failed ones are repeated. */
export function useLoad<T>(load: (previous?: T) => Promise<T>, inputs: unknown[], intervalMs = 0): Loaded<T> {
  const [, redraw] = useState({});
  const latest = useRef(load);
  latest.current = load;
  const state = useMemo<Loaded<T>>(() => ({ reload() {} }), inputs);
  useLayoutEffect(() => {
    let timer = 0,
      isRunning = false,
      isWanted = false,
      isOver = false;
    const schedule = (ms: number) => {
      timer = setTimeout(() => (document.hidden ? schedule(500) : run()), ms);
    };
    async function run() {
      isWanted = isRunning;
      if (isRunning || isOver) return;
      clearTimeout(timer);
      isRunning = true;
      Object.assign(
        state,
        await latest.current(state.data).then(
          (data) => ({ data, error: undefined }),
          (error) => ({ error }),
        ),
      );
      isRunning = false;
      if (isOver) return;
      redraw({});
      if (isWanted) schedule(0);
      else if (intervalMs || state.error) schedule(intervalMs || 3000);
    }
    state.reload = run;
    run();
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [state]);
  return { ...state, reload: () => state.reload() };
}

export function useDebounced<T>(value: T): T {
  const [settled, settle] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => settle(value), 150);
    return () => clearTimeout(timer);
  }, [value]);
  return settled;
}

/** Runs a change on the user's request, and keeps its error. */
export function useAction() {
  const [state, setState] = useState<{ busy?: boolean; error?: Error }>({});
  function run(action: () => Promise<unknown>) {
    if (state.busy) return;
    setState({ busy: true });
    action().then(
      () => setState({}),
      (error) => setState({ error }),
    );
  }
  return { ...state, run };
}
