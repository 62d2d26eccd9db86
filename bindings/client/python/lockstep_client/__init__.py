"""Clients for Lockstep: for any typed service, and for the partitioned keyspace with strictly serializable transactions."""

from ._feed import Change, ChangePage, Hold
from ._keys import Data, Row
from .client import Client
from .errors import (AlreadyExists, Conflict, FailedPrecondition, InDoubt, Internal, InvalidArgument, LockstepError, NotFound, OutOfRange,
                     PermissionDenied, ResourceExhausted, TooOld, Unauthenticated, Unavailable, Unimplemented, UnknownOutcome)
from .service import ServiceClient
from .transaction import Transaction

__all__ = ["AlreadyExists", "Change", "ChangePage", "Client", "Conflict", "Data", "FailedPrecondition", "Hold", "InDoubt", "Internal",
           "InvalidArgument", "LockstepError", "NotFound", "OutOfRange", "PermissionDenied", "ResourceExhausted", "Row", "ServiceClient",
           "TooOld", "Transaction", "Unauthenticated", "Unavailable", "Unimplemented", "UnknownOutcome"]
