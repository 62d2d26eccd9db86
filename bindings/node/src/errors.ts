import type { Document } from "bson";

/** An operation failed. docs/documents.md of Lockstep explains every code. */
export class LockstepError extends Error {
  override readonly name = "LockstepError";
  /** Stable, for example "E_UNIQUE". */
  readonly code: string;
  readonly field?: string;
  readonly advice?: string;

  /** @param details The whole reply. After insertMany it has `writeErrors`, and the `ids` that were inserted. */
  constructor(readonly details: Document) {
    super(details.advice ? `${details.message} (${details.advice})` : details.message);
    this.code = details.code;
    this.field = details.field;
    this.advice = details.advice;
  }
}

export function hasCode(error: unknown, ...codes: string[]): boolean {
  return error instanceof LockstepError && codes.includes(error.code);
}
