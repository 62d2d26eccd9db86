"""An embedded, durable document store with memory for agents and sync. lockstep_docs.aio has the same for asyncio."""

from .collection import Collection, ReturnDocument
from .cursor import ChangeStream, CommandCursor, Cursor
from .embedder import Embedder, EmbeddingError
from .errors import (BulkWriteError, ConflictError, DocumentTooLarge, DuplicateKeyError, InvalidDocument, LockstepError, LockstepWarning,
                     UserErasedError)
from .memory import Memory
from .operations import DeleteMany, DeleteOne, IndexModel, InsertOne, ReplaceOne, UpdateMany, UpdateOne
from .results import BulkWriteResult, DeleteResult, InsertManyResult, InsertOneResult, UpdateResult, Versioned
from .store import Store
from .tokens import namespace_of
from .transaction import Transaction
from .values import Binary, ObjectId, RawValue, Regex, Vector

ASCENDING = 1
DESCENDING = -1
TEXT = "text"
HASHED = "hashed"

__all__ = [
    "Embedder", "EmbeddingError",
    "HASHED", "BulkWriteResult", "DeleteMany", "DeleteOne", "IndexModel", "InsertOne", "ReplaceOne", "UpdateMany", "UpdateOne",
    "ASCENDING", "DESCENDING", "TEXT", "Binary", "BulkWriteError", "ChangeStream", "Collection", "CommandCursor", "ConflictError", "Cursor",
    "DeleteResult", "DocumentTooLarge", "DuplicateKeyError", "InsertManyResult", "InsertOneResult", "InvalidDocument", "LockstepError",
    "Memory", "ObjectId", "RawValue", "Regex", "ReturnDocument", "LockstepWarning", "Store", "Transaction", "UpdateResult", "Vector",
    "UserErasedError", "Versioned", "namespace_of",
]
