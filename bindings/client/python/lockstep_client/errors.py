"""The client's exceptions."""


class LockstepError(Exception):
    """Unless this is an UnknownOutcome or an InDoubt, nothing was written and nothing will be."""


class Conflict(LockstepError):
    """Another transaction wrote or locked a key that this one uses."""


class TooOld(LockstepError):
    """The transaction took too long, or a timestamp is older than the history."""


class Unavailable(LockstepError):
    """No node could serve the request."""


class ResourceExhausted(LockstepError):
    """The cluster is overloaded, or its quota or disk is full."""


class InvalidArgument(LockstepError):
    """The request is malformed or exceeds a limit."""


class AlreadyExists(LockstepError):
    """The key of an insert exists."""


class FailedPrecondition(LockstepError):
    """For example: a counter is not a number."""


class Unauthenticated(LockstepError):
    """The user name, the password or the token is missing or wrong."""


class PermissionDenied(LockstepError):
    """The user may not do this."""


class NotFound(LockstepError):
    """A service's handler returned NOT_FOUND."""


class OutOfRange(LockstepError):
    """A service's handler returned OUT_OF_RANGE, for example for a cursor that has expired."""


class Unimplemented(LockstepError):
    """The endpoints do not have this service or method."""


class Internal(LockstepError):
    """A service's handler threw an exception, or returned INTERNAL, UNKNOWN or DATA_LOSS."""


class InDoubt(LockstepError):
    """A call of a service may or may not take effect. To find out, repeat it with this `idempotency_key`."""

    def __init__(self, reason: str, idempotency_key: str) -> None:
        super().__init__(reason, idempotency_key)
        self.idempotency_key = idempotency_key

    def __str__(self) -> str:
        return f"the call may or may not take effect; repeat it with the idempotency key {self.idempotency_key!r}: {self.args[0]}"


class UnknownOutcome(LockstepError):
    """The transaction may have committed. Pass `transaction_id` and `key` to Client.outcome before you repeat it."""

    def __init__(self, reason: str, transaction_id: bytes, key: bytes) -> None:
        super().__init__(reason, transaction_id, key)
        self.transaction_id = transaction_id
        self.key = key

    def __str__(self) -> str:
        return f"transaction {self.transaction_id.hex()} may have committed, so repeating it is not safe: {self.args[0]}"
