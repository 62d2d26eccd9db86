// OpenAIResponsesCompactionSession wraps a session, and replaces its history with clearSession and addItems.
// These calls say neither who makes them nor what the summary covers. The call stack does: docs/decisions/0152 of Lockstep.
import { AsyncLocalStorage } from "node:async_hooks";
import { runInNewContext } from "node:vm";
import type { Document } from "bson";
import { type Entry, isResult, keysOf, replaceableOf, shownOf } from "./agent_items";

const RUNNER_REPLACES = ["persistRunItemsToSession", "saveStreamInputToSession", "reconcileLegacyCompactionSessionItems"];
const RUNNER_RESTORES = "restoreSessionItemsAfterFailedReplacement";
/** These can lie between a getItems and a function that replaces. */
const RUNNER_ONLY_READS = ["appendPreparedResumedSessionWrite", "replaceSessionItemsWithRecovery", "addSessionItems", "runCompactionOnSession"];

/** These read just before they add the results of approved calls. */
const RUNNER_RESUMES = ["appendPreparedResumedSessionWrite", "reconcilePendingSessionWriteBeforeRun"];

/** In the name of the wrapper's file, and in that of its class, which a bundler keeps. */
const WRAPPER = "ResponsesCompactionSession";

/** Enough for the SDK's frames below those of several subclasses. */
const FRAMES = 50;

let capture: (() => NodeJS.CallSite[]) | undefined;

/**
 * Uses the Error of another context, because the application may have frozen or instrumented its own.
 * util.getCallSites lacks the functions that wait in an `await`.
 */
function callSites(): NodeJS.CallSite[] {
  capture ??= runInNewContext(`Error.stackTraceLimit = ${FRAMES}; Error.prepareStackTrace = (_, sites) => sites; () => new Error().stack`);
  const sites = capture!();
  return Array.isArray(sites) ? sites : [];
}

/** Who calls the session. Construct it before the call's first `await`. */
export class Caller {
  /** The wrapper queues each operation as an anonymous function, at which the stack ends. */
  readonly queued?: { file: string; place: string };
  private readonly sites = callSites();

  constructor() {
    const last = this.sites.findLast((site) => site.getFileName()?.startsWith("node:") === false);
    if (last && !last.getFunctionName()) {
      this.queued = { file: last.getFileName()!, place: `${last.getEnclosingLineNumber()}:${last.getEnclosingColumnNumber()}` };
    }
  }

  /** The innermost of the functions with these names. */
  innermost(...names: string[]): NodeJS.CallSite | undefined {
    return this.sites.find((site) => names.includes(site.getFunctionName() ?? ""));
  }

  isIn(name: string): boolean {
    return Boolean(this.innermost(name));
  }

  /** Undefined unless a wrapper's method is on the stack. */
  get wrapperFile(): string | undefined {
    return this.sites.find((site) => `${site.getFileName()} ${site.getTypeName()}`.includes(WRAPPER))?.getFileName() ?? undefined;
  }

  /** Whether a subclass or another session, which may have set the limit, has passed this getItems on. */
  get isReadPassedOn(): boolean {
    return this.sites.filter((site) => site.getFunctionName() === "getItems").length > 1 && !this.wrapperFile;
  }

  /** The runner's function that has called getItems, also through a subclass's `await`. */
  get runnerStep(): NodeJS.CallSite | undefined {
    return this.innermost(...RUNNER_REPLACES, RUNNER_RESTORES, ...RUNNER_ONLY_READS);
  }
}

/** A getItems in progress. */
interface Reading {
  /** What a subclass's limit hides counts as read. It would otherwise come back after the summary. */
  needsAll?: boolean;
  /** Returns what the caller gets. Undefined if the runner is about to delete others' turns, and its clearSession would not be recognized. */
  finish: (history: Entry[]) => Entry[] | undefined;
}

const PLAIN_READING: Reading = { finish: (history) => history };

/** A clearSession that has written nothing, and the addItems that follows it. */
export interface Replacement {
  /** The keys of the records that the summary replaces. */
  covered: Set<string>;
  /** The summary is a run's, and not from the wrapper's own model call. */
  byRun: boolean;
  /** After a run, the wrapper checks that the model has seen all that it has read. */
  isChecked?: boolean;
  step: "read" | "cleared" | "stored";
  /** Where the wrapper's output is stored. A subclass may add it in several parts, which must stay together. */
  place?: { prefix: string; count: number };
}

/** What the items of an addItems say about the run that may have written them. */
export interface Batch {
  endsRun: boolean;
  /** The run may be waiting for an approval. */
  mayWait: boolean;
  /** The callIds of the calls without a result among the items, and of the results without a call. */
  asks: Set<string>;
  answers: Set<string>;
}

/** What the wrapper's queued operations have read and added. */
class Knowledge {
  /** The wrapper's cache, which a runCompaction of the application summarizes. */
  cache = new Set<string>();
  /** After a failed write the wrapper fills its cache again, but may summarize the responseId that it still has. */
  hasFailed = false;
  /** What the run that began last has read, and what was added since. */
  latest = new Set<string>();
  /** No call says which run it belongs to. So a run's summary covers only what all open runs had. */
  common = new Set<string>();
  /** What every run since the last replacement has read. */
  recent?: Set<string>;
  openRuns = 0;
  /** The callIds of the calls that were added without a result. */
  private waiting = new Set<string>();
  /** Undefined unless the last operation has added items. */
  justAdded?: Set<string>;
  replacement?: Replacement;

  beginRun(shown: Set<string>): void {
    this.recent = shown.intersection(this.recent ?? shown);
    this.common = this.openRuns++ ? this.common.intersection(shown) : shown;
  }

  restart({ byRun, covered }: Replacement): void {
    // The wrapper also compacts while a run waits for an approval. Other open runs may have failed, and must not hold back every later summary.
    const goesOn = byRun || (this.openRuns === 1 && covered.isSubsetOf(this.common));
    this.openRuns = goesOn ? 1 : 0;
    if (byRun || !goesOn) this.waiting.clear();
    // A run can end unnoticed after an approval. If each summary's run did, what one summary leaves would stay for ever.
    this.common = new Set(byRun ? this.recent : undefined);
    this.recent = undefined;
    this.cache = new Set();
  }

  /** `isByRunner`: the items are a summary or a resumed run's results. */
  add(records: Document[], { endsRun, mayWait, asks, answers }: Batch, isByRunner: boolean): void {
    // The run was restored, or has waited during another's summary. What it has read is unknown.
    const isUnknownRun = (isByRunner || mayWait) && !answers.isSubsetOf(this.waiting);
    if (isUnknownRun) this.beginRun(new Set());
    // Other items are the application's, or end a run.
    const goesOn = isByRunner || mayWait || answers.size > 0;
    this.waiting = this.waiting.difference(answers).union(asks);
    this.justAdded = keysOf(records);
    for (const key of this.justAdded) {
      this.cache.add(key);
      this.latest.add(key);
      if (this.openRuns === 1 && goesOn && !isUnknownRun) this.common.add(key);
    }
    if (endsRun && this.openRuns && !--this.openRuns) this.common = new Set();
  }
}

/**
 * Carries a replacement from the SDK's getItems to its next calls, so that operations on one session object cannot be confused.
 * It is lost if a subclass awaits something before it calls getItems.
 * A subclass's timers inherit it, so it holds only for the queued functions of `file`.
 */
const flow = new AsyncLocalStorage<{ view: WrapperView; file: string; place?: string; replacement: Replacement | "rollback" }>();

/** Follows the calls that come without a run's receipt. */
export class WrapperView {
  /** By the file of the queued function, because an application has anonymous functions too. */
  private readonly files = new Map<string | undefined, Knowledge>();
  /** The files whose queued functions have read this session. A subclass may also call sessions that the wrapper does not wrap. */
  private readonly readers = new Set<string | undefined>();
  /** From a resumed run's read until the next items that answer no call. */
  private isResuming = false;

  beginRead(caller: Caller, limit: number): Reading {
    if (caller.innermost(...RUNNER_RESUMES)) this.isResuming = true;
    const step = caller.runnerStep;
    if (step) return this.beginRunnerRead(caller, step);
    if (!caller.isIn("replaceUnderlyingSessionItems")) this.readers.add(caller.queued?.file);
    const fillsCache = caller.isIn("ensureCompactionCandidates");
    // Other reads during a compaction serve the rollback, or come from the application's callbacks.
    if (!caller.queued || limit <= 0 || (!fillsCache && caller.isIn("runCompactionOperation"))) return PLAIN_READING;
    const known = this.knowledge(caller);
    const replacement: Replacement = { covered: new Set(), byRun: false, isChecked: !fillsCache, step: "read" };
    if (fillsCache || limit !== Infinity) flow.enterWith({ view: this, ...caller.queued, replacement });
    const isSurelyWrapper = caller.queued.file.includes(WRAPPER);
    const finish = (all: Entry[]) => {
      // After a run the wrapper reads with a limit, and caches the result only if the run's model has seen all of it.
      const followsRun = limit !== Infinity && !fillsCache && Boolean(known.justAdded);
      // No model is shown an earlier summary or an abandoned call, so they would stop the automatic compaction permanently.
      const offered = followsRun && isSurelyWrapper && replaceableOf(all).union(known.justAdded!);
      const history = offered ? all.filter(({ key }) => offered.has(key)) : all;
      // The wrapper may cache what it gets, also where that is not certain.
      known.cache = known.cache.difference(keysOf(all).difference(keysOf(history)));
      const [keys, items] = [keysOf(history), history.map(({ item }) => item)];
      replacement.covered = fillsCache && known.hasFailed ? keys.intersection(known.cache) : keys;
      known.justAdded = undefined;
      // No model has seen the result at which a run has stopped.
      const areAllShown = shownOf(items).length === items.length && !isResult(items.at(-1) ?? {});
      if (fillsCache || (followsRun && areAllShown && keys.isSubsetOf(known.latest))) {
        known.cache = new Set(replacement.covered);
        known.hasFailed = false;
      } else if (!followsRun) {
        known.latest = new Set(keys);
        known.beginRun(replaceableOf(history));
      }
      return history;
    };
    return { needsAll: fillsCache || isSurelyWrapper || caller.isReadPassedOn, finish };
  }

  /** Whether the SDK calls to undo a replacement. A replacement is atomic, so there is nothing to undo. */
  isRollback(caller: Caller): boolean {
    return this.isWrapperIn(caller, "restoreUnderlyingSessionItems") || this.carried(caller) === "rollback";
  }

  /** Returns true if this clearSession begins a replacement or its rollback. */
  beginReplacement(caller: Caller): boolean {
    const [carried, known] = [this.carried(caller), this.knowledge(caller)];
    if (this.isRollback(caller)) {
      if (known.replacement?.step === "cleared") known.cache = known.replacement.covered;
      this.noteFailed(caller);
      return true;
    }
    let replacement = carried !== "rollback" && carried?.step === "read" ? carried : undefined;
    if (this.isWrapperIn(caller, "replaceUnderlyingSessionItems")) replacement ??= { covered: known.cache, byRun: false, step: "read" };
    else if (replacement?.byRun) replacement.covered = known.common;
    else return false;
    replacement.step = "cleared";
    known.replacement = replacement;
    // If the model's output is empty, no addItems follows.
    known.cache = new Set();
    return true;
  }

  /** The replacement that this addItems finishes, if any. */
  replacementOf(caller: Caller): Replacement | undefined {
    const carried = this.carried(caller);
    if (carried === "rollback") return undefined;
    const byWrapper = caller.isIn("replaceUnderlyingSessionItems");
    const replacement = carried ?? (byWrapper ? this.knowledge(caller).replacement : undefined);
    return (replacement?.step === "cleared" || replacement?.place) && replacement.byRun !== byWrapper ? replacement : undefined;
  }

  /** `records` is undefined if the summary was dropped. The wrapper caches it all the same, so its next one is outdated too. */
  noteReplaced(caller: Caller, replacement: Replacement, records: Document[] | undefined, batch: Batch): void {
    const known = this.knowledge(caller);
    if (!records) {
      known.cache = replacement.covered;
      return;
    }
    if (replacement.step !== "stored") known.restart(replacement);
    replacement.step = "stored";
    known.add(records, { ...batch, endsRun: replacement.byRun && !batch.mayWait, answers: new Set() }, true);
    known.justAdded = undefined;
  }

  noteAdded(caller: Caller, records: Document[], batch: Batch): void {
    const isCallback = caller.isIn("runCompactionOperation") && !caller.isIn("replaceUnderlyingSessionItems");
    this.isResuming &&= batch.answers.size > 0;
    if (caller.queued && !isCallback) this.knowledge(caller).add(records, batch, this.isResuming);
  }

  noteFailed(caller: Caller): void {
    this.knowledge(caller).hasFailed = true;
  }

  /** After a clearSession of the application. If it has bypassed the wrapper, the wrapper's cache is now outdated. */
  noteCleared(caller: Caller): void {
    this.files.delete(caller.queued?.file);
  }

  /** The runner reads just before it replaces. Its clearSession then passes the wrapper's queue, where the stack ends. */
  private beginRunnerRead(caller: Caller, step: NodeJS.CallSite): Reading {
    const name = step.getFunctionName()!;
    const replaces = RUNNER_REPLACES.includes(name);
    const file = caller.wrapperFile;
    if (!step.isAsync() && file && (replaces || name === RUNNER_RESTORES)) {
      flow.enterWith({ view: this, file, replacement: replaces ? { covered: new Set(), byRun: true, step: "read" } : "rollback" });
    }
    if (!replaces || !step.isAsync()) return PLAIN_READING;
    const [, known] = [...this.files].find(([path]) => path?.includes(WRAPPER)) ?? [];
    return { finish: (history) => (!known?.openRuns || keysOf(history).isSubsetOf(known.latest) ? history : undefined) };
  }

  private isWrapperIn(caller: Caller, method: string): boolean {
    return caller.isIn(method) && this.readers.has(caller.queued?.file);
  }

  private carried({ queued }: Caller): Replacement | "rollback" | undefined {
    const carried = flow.getStore();
    if (carried?.view !== this || carried.file !== queued?.file) return undefined;
    return (carried.place ?? queued.place) === queued.place ? carried.replacement : undefined;
  }

  private knowledge({ queued }: Caller): Knowledge {
    return this.files.getOrInsertComputed(queued?.file, () => new Knowledge());
  }
}
