// Slows re-embedding down while the model's service throttles or is briefly away.
import { BATCH_TEXTS } from "./embedder";

// Not 500, with which some servers refuse a long text.
const TRANSIENT_STATUSES = [408, 429, 502, 503, 504];
const FAILURES_MAX = 12;
const BACKOFF_MAX_MS = 30_000;
const WAIT_MAX_MS = 120_000;
const RETRY_AFTER_MAX_MS = 3_600_000;

interface HttpFailure {
  status?: number;
  statusCode?: number;
  headers?: { get?: (name: string) => string | null; "retry-after"?: string };
  response?: HttpFailure;
}

/** Undefined unless the error's cause, or its `response`, has a transient HTTP status. */
export function askedPauseMs(error: unknown): number | undefined {
  const { cause } = error as { cause?: HttpFailure };
  const source = [cause?.response, cause].find((one) => TRANSIENT_STATUSES.includes(one?.status ?? one?.statusCode ?? 0));
  if (!source) return undefined;
  const text = source.headers?.get?.("retry-after") ?? source.headers?.["retry-after"] ?? "";
  const milliseconds = /^\d/.test(text) ? Number(text) * 1000 : Date.parse(text) - Date.now();
  return Math.min(milliseconds || 0, RETRY_AFTER_MAX_MS);
}

export class Pacing {
  batchSize = BATCH_TEXTS;
  private failures = 0;
  private until = 0;

  millisecondsLeft(): number {
    return Math.max(0, this.until - performance.now());
  }

  succeeded(): void {
    if (!this.failures) this.batchSize = Math.min(2 * this.batchSize, BATCH_TEXTS);
    this.failures = 0;
  }

  /** Returns whether to try again. A batch shrinks if waiting has not helped, because it may exceed a limit on tokens. */
  failed(error: unknown, batchSize: number): boolean {
    const pause = askedPauseMs(error);
    if (pause === undefined) return false;
    if (this.failures) this.batchSize = Math.ceil(batchSize / 2);
    this.until = performance.now() + Math.max(pause, Math.min(100 * 2 ** this.failures, BACKOFF_MAX_MS) * (1 - Math.random() / 2));
    this.failures = Math.min(this.failures + 1, FAILURES_MAX);
    return this.failures < FAILURES_MAX && pause <= WAIT_MAX_MS;
  }
}
