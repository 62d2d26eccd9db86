"""What the tests of the log archive and of standbys share."""

import datetime
import time

from backup_schedules import await_schedule

SCHEDULE = ["--backup-schedule", "daily:every=300d:archive=on"]


def instant():
    """A time between two writes, as --at takes it."""
    time.sleep(0.05)
    now = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="milliseconds")
    time.sleep(0.05)
    return now.replace("+00:00", "Z")


def archiving(target):
    return ["--backup-target", str(target), "--backup-unencrypted", *SCHEDULE]


def await_archived(tools, nodes, until=""):
    """Returns the health of the archive once it can restore that time, or any."""
    return await_schedule(tools, nodes, "the archive", lambda one: one["archive"].get("until", "") > until)["archive"]


def await_all_writes(tools, nodes):
    """Returns the health of the archive once it has every write so far."""
    began = asked = time.monotonic()

    def has_all(schedule):
        nonlocal asked
        waited, asked = asked - began, time.monotonic()
        return schedule["archive"].get("lag_ms", float("inf")) < 1000 * waited

    return await_schedule(tools, nodes, "all writes", has_all)["archive"]
