/** Unless this is an UnknownOutcome or an InDoubt, nothing was written and nothing will be. */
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
/** The user name, the password or the token is missing or wrong. */
export class Unauthenticated extends LockstepError {}
/** The user may not do this. */
export class PermissionDenied extends LockstepError {}
/** A service's handler returned NOT_FOUND. */
export class NotFound extends LockstepError {}
/** A service's handler returned OUT_OF_RANGE, for example for a cursor that has expired. */
export class OutOfRange extends LockstepError {}
/** The endpoints do not have this service or method. */
export class Unimplemented extends LockstepError {}
/** A service's handler threw an exception, or returned INTERNAL, UNKNOWN or DATA_LOSS. */
export class Internal extends LockstepError {}

/** A call of a service may or may not take effect. To find out, repeat it with this `idempotencyKey`. */
export class InDoubt extends LockstepError {
  constructor(cause: LockstepError, readonly idempotencyKey: string) {
    super(`the call may or may not take effect; repeat it with the idempotency key "${idempotencyKey}": ${cause.message}`, { cause });
  }
}

/** The transaction may have committed. Pass `transactionId` and `key` to Client.outcome before you repeat it. */
export class UnknownOutcome extends LockstepError {
  constructor(reason: string, readonly transactionId: Buffer, readonly key: Buffer, cause?: unknown) {
    super(`transaction ${transactionId.toString("hex")} may have committed, so repeating it is not safe: ${reason}`, { cause });
  }
}
