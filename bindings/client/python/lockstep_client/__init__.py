"""A client for Lockstep's partitioned keyspace, with strictly serializable transactions."""

from ._feed import Change, ChangePage, Hold
from ._keys import Data, Row
from .client import Client
from .errors import (AlreadyExists, Conflict, FailedPrecondition, InvalidArgument, LockstepError, PermissionDenied, ResourceExhausted,
                     TooOld, Unauthenticated, Unavailable, UnknownOutcome)
from .transaction import Transaction

__all__ = ["AlreadyExists", "Change", "ChangePage", "Client", "Conflict", "Data", "FailedPrecondition", "Hold", "InvalidArgument",
           "LockstepError", "PermissionDenied", "ResourceExhausted", "Row", "TooOld", "Transaction", "Unauthenticated", "Unavailable",
           "UnknownOutcome"]
