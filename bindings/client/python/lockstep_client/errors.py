"""The client's exceptions."""


class LockstepError(Exception):
    """Unless this is an UnknownOutcome, nothing was written and nothing will be."""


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
    """The user name or the password is missing or wrong."""


class PermissionDenied(LockstepError):
    """The user may not do this."""


class UnknownOutcome(LockstepError):
    """The transaction may have committed. Pass `transaction_id` and `key` to Client.outcome before you repeat it."""

    def __init__(self, reason: str, transaction_id: bytes, key: bytes) -> None:
        super().__init__(reason, transaction_id, key)
        self.transaction_id = transaction_id
        self.key = key

    def __str__(self) -> str:
        return f"transaction {self.transaction_id.hex()} may have committed, so repeating it is not safe: {self.args[0]}"
