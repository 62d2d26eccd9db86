"""The faults of parity.py. A plan names members by their role, because the two clusters elect different leaders."""

import mmap
import random
import signal
import time
from pathlib import Path
from typing import NamedTuple

from support import Failure

ROLES = ("the leader", "follower 1", "follower 2")
STOPPAGES = ("kill", "pause", "isolate")
DAMAGES = ("flip a bit of", "zero the sector of", "truncate the log at")
SECTOR = 512
# Damage right after an fsync cannot be told from a torn write.
SECONDS_BEFORE_DAMAGE = 3
# A shorter outage is within the time that a leader needs to notice it.
OUTAGE_SECONDS = (4, 7, 12, 12)


class Fault(NamedTuple):
    actions: dict  # by role
    seconds: int

    def __str__(self):
        return ", ".join(f"{action} {role}" for role, action in self.actions.items()) + f" for {self.seconds} s"

    def is_outage(self):
        return len(self.actions) > 1

    def inject(self, members, links):
        for role, action in self.actions.items():
            node = members[role]
            {"kill": node.kill,
             "terminate": lambda: node.process.send_signal(signal.SIGTERM),
             "pause": lambda: node.process.send_signal(signal.SIGSTOP),
             "isolate": lambda: links.cut(node, links.nodes),
             "cut the leader from": lambda: links.cut(node, [members["the leader"]])}[action]()

    def repair(self, members, links):
        links.heal()
        for role, action in self.actions.items():
            node = members[role]
            if action == "pause":
                node.process.send_signal(signal.SIGCONT)
            elif action in ("kill", "terminate"):
                node.kill()
                node.start()


class Damage(NamedTuple):
    """Corrupts the log record of an acknowledged write on one member."""
    kind: str
    role: str
    later_writes: int
    is_exposed: bool  # follower 2 misses the write, and the only intact copy is paused while the other two start
    bit: int

    def __str__(self):
        write = "an older write" if self.later_writes else "the last write"
        return f"{self.kind} {write} on {self.role}" + (" while its only other copy is paused" if self.is_exposed else "")

    def corrupt(self, node, value):
        for path in sorted([*Path(node.data_dir).glob("shard-0/log/0*.log"), *Path(node.data_dir).glob("member/wal/*.wal")]):
            with open(path, "r+b") as file, mmap.mmap(file.fileno(), 0) as content:
                offset = content.find(value.encode())
                if offset < 0:
                    continue
                if self.kind == "flip a bit of":
                    content[offset] ^= 1 << self.bit
                elif self.kind == "zero the sector of":
                    offset -= offset % SECTOR
                    content[offset:offset + SECTOR] = bytes(min(SECTOR, len(content) - offset))
                else:
                    file.truncate(offset)
                return
        raise Failure(f"the log of {node.name} lacks a write that it has acknowledged")

    def inject(self, members, writers):
        damaged, lagging = members[self.role], members["follower 2"]
        intact, = set(members.values()) - {damaged, lagging}
        with writers.suspended():
            if self.is_exposed:
                lagging.kill()
            values = [writers.put_persistently(damaged).value for _ in range(2 + self.later_writes)]
            time.sleep(SECONDS_BEFORE_DAMAGE)
            damaged.kill()
            if self.is_exposed:
                intact.process.send_signal(signal.SIGSTOP)
                lagging.start()
            self.corrupt(damaged, values[1])
            damaged.start()
        if self.is_exposed:
            time.sleep(6)  # several election timeouts
            intact.process.send_signal(signal.SIGCONT)


class Plan(NamedTuple):
    round_trip_ms: int
    faults: list
    damage: Damage  # comes last, because the member may not start again


def minority_fault(rng):
    action = rng.choice([*STOPPAGES, "terminate", "cut the leader from"])
    role = "follower 1" if action == "cut the leader from" or rng.random() < 0.3 else "the leader"
    return Fault({role: action}, rng.randint(1, 6))


def outage(rng):
    common = rng.choice(STOPPAGES) if rng.random() < 0.4 else None
    return Fault({role: common or rng.choice(STOPPAGES) for role in rng.sample(ROLES, rng.choice((2, 2, 3)))}, rng.choice(OUTAGE_SECONDS))


def make_plan(seed):
    rng = random.Random(seed)
    faults = [minority_fault(rng), minority_fault(rng), outage(rng)]
    rng.shuffle(faults)
    damage = Damage(rng.choice(DAMAGES), rng.choice(ROLES[:2]), rng.choice((0, 0, 5)), rng.random() < 0.6, rng.randrange(8))
    return Plan(rng.choice((0, 0, 40)), faults, damage)
