"""Client: single operations, and the retry loop of transactions."""

import inspect
import itertools
import ssl
from typing import Callable, Iterable, Iterator, TypeVar

from ._cluster import Cluster, Committed
from ._feed import ChangePage, Hold, call_hold, change_pages
from ._keys import Data, Row, check_limit, key_list, span_of, to_bytes
from ._rotation import attempts, nodes_at
from .errors import Conflict, InvalidArgument, LockstepError, ResourceExhausted, TooOld, Unavailable, UnknownOutcome
from .transaction import Transaction

T = TypeVar("T")
CALL_TIMEOUT_MAX = 86_400


class Client:
    """A client of the partitioned keyspace. Threads may share it, and it survives a fork.

    `endpoints` are "HOST:PORT" or URLs, as a list or separated by commas. `call_timeout` bounds the wait for one node.
    After `timeout` seconds, no further retry begins. Strings are stored as UTF-8.
    """

    def __init__(self, endpoints: str | Iterable[str], *, user: str | None = None, password: str | None = None,
                 tls: ssl.SSLContext | None = None, timeout: float = 20, call_timeout: float = 5) -> None:
        if (user is None) != (password is None):
            raise InvalidArgument("give both user and password, or neither")
        if not (timeout >= 0 and 0.001 <= call_timeout <= CALL_TIMEOUT_MAX):
            raise InvalidArgument(f"timeout must not be negative, and call_timeout must be from 0.001 to {CALL_TIMEOUT_MAX} seconds")
        login = None if user is None else {"name": user, "password": password}
        self._cluster = Cluster(nodes_at(endpoints, tls, login, call_timeout), timeout)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the idle connections."""
        self._cluster.close()

    def transact(self, function: Callable[[Transaction], T]) -> T:
        """Runs `function` in a transaction, commits it, and returns the function's result.

        The function runs again after a conflict or a failure, so it should have no other effects. At most one run commits.
        If it raises an exception, nothing is written.
        """
        return self._run(function, self._cluster.now)[0]

    def outcome(self, transaction_id: bytes, key: Data) -> int | None:
        """Resolves an UnknownOutcome: the commit timestamp, or None if it can never commit. May raise UnknownOutcome again."""
        return self._cluster.outcome(transaction_id, to_bytes(key))

    def now(self) -> int:
        """Returns a timestamp for `at` that is later than all finished commits, in nanoseconds since 1970."""
        return self._cluster.now()

    def get(self, key: Data, *, at: int = 0) -> bytes | None:
        """Returns None if the key does not exist. `at` reads at a past timestamp."""
        return self.get_many([key], at=at)[0]

    def get_many(self, keys: Iterable[Data], *, at: int = 0) -> list[bytes | None]:
        """Returns a value or None for each key, all read at one timestamp."""
        wanted = key_list(keys)
        rows = self._cluster.read(wanted, at)
        return [rows[key].value if key in rows else None for key in wanted]

    def scan(self, begin: Data = b"", end: Data = b"", *, prefix: Data | None = None, limit: int | None = None, reverse: bool = False,
             at: int = 0) -> Iterator[Row]:
        """Yields the rows from `begin` up to, but without, `end`. Pages are fetched on demand, all at one timestamp."""
        check_limit(limit)
        pages = self._cluster.pages(span_of(begin, end, prefix), limit or 0, reverse, at)
        return itertools.islice((row for _, rows in pages for row in rows), limit)

    def range(self, begin: Data = b"", end: Data = b"", *, prefix: Data | None = None, limit: int | None = None, reverse: bool = False,
              at: int = 0) -> list[Row]:
        """As scan, in a list."""
        return list(self.scan(begin, end, prefix=prefix, limit=limit, reverse=reverse, at=at))

    def changes(self, begin: Data = b"", end: Data = b"", *, prefix: Data | None = None, after: int, until: int = 0,
                follow: bool = False, history: int = 0) -> Iterator[ChangePage]:
        """Yields the puts and deletions after a timestamp, those of each key in order. Raises TooOld if they have left the history.

        It ends at `until` or at the present, or never with `follow`. Pages may be empty.
        It also raises TooOld if a restore has lost the state at `after`, or if `history` is given and is not history().
        """
        if after <= 0:
            raise InvalidArgument("after must be a timestamp, such as now()")
        if follow and until:
            raise InvalidArgument("give either until or follow")
        return change_pages(self._cluster, span_of(begin, end, prefix), after, until, follow, history)

    def history(self, begin: Data = b"", end: Data = b"", *, prefix: Data | None = None) -> int:
        """Returns a number that differs between clusters and changes with a restore. Save it with a checkpoint of the feed.

        It is the same for all keys; name a range that you may read.
        """
        return int(self._cluster.ask("changes", {"range": span_of(begin, end, prefix).to_json()}).get("history", 0))

    def hold(self, name: str, *, at: int, ttl_seconds: int) -> None:
        """Keeps the history from `at` on. Calling it again moves and renews the hold."""
        call_hold(self._cluster, {"name": name, "stamp": str(at), "ttl_seconds": str(ttl_seconds)})

    def release_hold(self, name: str) -> None:
        """Succeeds also if there is no such hold."""
        call_hold(self._cluster, {"name": name, "release": True})

    def holds(self) -> list[Hold]:
        """Returns the holds that have not expired."""
        return call_hold(self._cluster, {})

    def put(self, key: Data, value: Data) -> int:
        """Returns the commit timestamp."""
        return self._write(lambda tx: tx.put(key, value)).stamp

    def insert(self, key: Data, value: Data) -> int:
        """As put, but raises AlreadyExists if the key exists."""
        return self._write(lambda tx: tx.insert(key, value)).stamp

    def delete(self, key: Data) -> int:
        """Returns the commit timestamp, also if the key did not exist."""
        return self._write(lambda tx: tx.delete(key)).stamp

    def delete_range(self, begin: Data = b"", end: Data = b"", *, prefix: Data | None = None) -> int:
        """As Transaction.delete_range. Returns the commit timestamp."""
        return self._write(lambda tx: tx.delete_range(begin, end, prefix=prefix)).stamp

    def add(self, key: Data, amount: int) -> int:
        """As Transaction.add. Returns the new value."""
        return self._number_after(self._write(lambda tx: tx.add(key, amount)), to_bytes(key))

    def max(self, key: Data, number: int) -> int:
        """As Transaction.max. Returns the new value."""
        return self._number_after(self._write(lambda tx: tx.max(key, number)), to_bytes(key))

    def _number_after(self, committed: Committed, key: bytes) -> int:
        if committed.results:
            return int(committed.results[0].value)
        try:
            return int(self._cluster.read([key], committed.stamp)[key].value)
        except LockstepError as error:
            # Any other error would invite the caller to add again.
            raise UnknownOutcome("its result could not be read", committed.transaction_id, key) from error

    def _write(self, function: Callable[[Transaction], None]) -> Committed:
        # Without reads, an older timestamp will do, which saves a request.
        try:
            return self._run(function, self._cluster.recent_stamp)[1]
        except InvalidArgument as error:
            if "handed out" not in str(error):
                raise
        # That timestamp came from before a restore, and nothing was written.
        return self._run(function, self._cluster.now)[1]

    def _run(self, function: Callable[[Transaction], T], begin: Callable[[], int]) -> tuple[T, Committed]:
        for _ in attempts(self._cluster.timeout):
            transaction = Transaction(self._cluster, begin())
            try:
                result = function(transaction)
                if inspect.isawaitable(result) or inspect.isgeneratorfunction(function):
                    raise TypeError("transact needs a plain function; from asyncio, call it through asyncio.to_thread")
                return result, transaction._commit()
            except (Conflict, TooOld, Unavailable, ResourceExhausted) as error:
                last = error
            finally:
                transaction._is_open = False
        raise last
