/** Unless this is an UnknownOutcome, nothing was written and nothing will be. */
export class LockstepError extends Error {
  override name = this.constructor.name;
}

/** Another transaction wrote or locked a key that this one uses. */
export class Conflict extends LockstepError {}
/** The transaction took too long, or a timestamp is older than the history. */
export class TooOld extends LockstepError {}
/** No node could serve the request. */
export class Unavailable extends LockstepError {}
/** The cluster is overloaded, or its quota or disk is full. */
export class ResourceExhausted extends LockstepError {}
/** The request is malformed or exceeds a limit. */
export class InvalidArgument extends LockstepError {}
/** The key of an insert exists. */
export class AlreadyExists extends LockstepError {}
/** For example: a counter is not a number. */
export class FailedPrecondition extends LockstepError {}
/** The user name or the password is missing or wrong. */
export class Unauthenticated extends LockstepError {}
/** The user may not do this. */
export class PermissionDenied extends LockstepError {}

/** The transaction may have committed. Pass `transactionId` and `key` to Client.outcome before you repeat it. */
export class UnknownOutcome extends LockstepError {
  constructor(reason: string, readonly transactionId: Buffer, readonly key: Buffer, cause?: unknown) {
    super(`transaction ${transactionId.toString("hex")} may have committed, so repeating it is not safe: ${reason}`, { cause });
  }
}
