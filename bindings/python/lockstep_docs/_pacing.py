"""Slows re-embedding down while the model's service throttles or is briefly away."""

import random
import time

from .embedder import BATCH_TEXTS

# Not 500, with which some servers refuse a long text.
_TRANSIENT_STATUSES = (408, 429, 502, 503, 504)
_FAILURES_MAX = 12
_BACKOFF_MAX_SECONDS = 30
_WAIT_MAX_SECONDS = 120
_RETRY_AFTER_MAX_SECONDS = 3600


def _seconds(retry_after: str) -> float:
    from email.utils import parsedate_to_datetime  # slow to import, and seldom needed

    try:
        return float(retry_after) if retry_after[:1].isdigit() else parsedate_to_datetime(retry_after).timestamp() - time.time()
    except ValueError:
        return 0


def asked_pause(error: Exception) -> float | None:
    """None unless the error's cause is a transient HTTP status, as the exceptions of openai, httpx, requests and urllib carry it."""
    for source in getattr(error.__cause__, "response", None), error.__cause__:
        if any(getattr(source, name, None) in _TRANSIENT_STATUSES for name in ("status_code", "status")):
            headers = {name.lower(): value for name, value in (getattr(source, "headers", None) or {}).items()}
            return min(_seconds(str(headers.get("retry-after", ""))), _RETRY_AFTER_MAX_SECONDS)
    return None


class Pacing:
    def __init__(self) -> None:
        self.batch_size = BATCH_TEXTS
        self._failures = 0
        self._until = 0.0

    def seconds_left(self) -> float:
        return max(0, self._until - time.monotonic())

    def succeeded(self) -> None:
        if not self._failures:
            self.batch_size = min(2 * self.batch_size, BATCH_TEXTS)
        self._failures = 0

    def failed(self, error: Exception, batch_size: int) -> bool:
        """Returns whether to try again. A batch shrinks if waiting has not helped, because it may exceed a limit on tokens."""
        pause = asked_pause(error)
        if pause is None:
            return False
        if self._failures:
            self.batch_size = (batch_size + 1) // 2
        self._until = time.monotonic() + max(pause, min(0.1 * 2 ** self._failures, _BACKOFF_MAX_SECONDS) * random.uniform(0.5, 1))
        self._failures = min(self._failures + 1, _FAILURES_MAX)
        return self._failures < _FAILURES_MAX and pause <= _WAIT_MAX_SECONDS
