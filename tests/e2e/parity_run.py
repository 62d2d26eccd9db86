"""Runs one plan of parity.py on one server."""

import collections
import contextlib
import math
import time
from typing import NamedTuple

from parity_clients import LOCK, PAUSE, Clients, Sessions, Transactions, Watchers, Writers, attempt
from parity_faults import ROLES, make_plan
from peer_links import Links
from support import Cluster, Failure

CALM_SECONDS = 1.5
SELF_REPAIR_SECONDS = 15
LATE_WAKEUP_SECONDS = 0.25


class Server(NamedTuple):
    name: str
    command: list
    liveness_seconds: int  # the longest wait for something that must happen


class Outcome(NamedTuple):
    violations: dict  # descriptions, by kind
    waits: dict  # seconds, by measure and fault
    losses: dict  # counts of what a slow machine can cause too, by measure and fault
    writes: int
    is_overloaded: bool


def longest_gap(times, start, end):
    points = [start, *sorted(one for one in times if start < one < end), end]
    return max(later - earlier for earlier, later in zip(points, points[1:]))


class Run:
    def __init__(self, cluster, links, clients):
        self.cluster, self.links, self.clients = cluster, links, clients
        self.waits, self.losses = {}, collections.Counter()
        self.outages = []  # start and end
        self.writers = self.watchers = None

    def members_by_role(self):
        def agreed_leader():
            statuses = {node: attempt(self.clients.gateway(node, 10), "maintenance/status") for node in self.cluster.nodes}
            leaders = {status.get("leader") for status in statuses.values()}
            return next((node for node, status in statuses.items() if status and leaders == {status["header"]["member_id"]}), None)
        leader = self.clients.until("a leader that all members know", agreed_leader)
        return dict(zip(ROLES, sorted(self.cluster.nodes, key=lambda node: node is not leader)))

    def await_service(self, nodes):
        start = time.monotonic()
        for node in nodes:
            self.writers.put_persistently(node)
        self.clients.check_members()
        return time.monotonic() - start

    def run_fault(self, label, fault, members):
        fault.inject(members, self.links)
        start = time.monotonic()
        time.sleep(fault.seconds)
        if fault.is_outage():
            self.outages.append((start, time.monotonic()))
            start = time.monotonic()
        fault.repair(members, self.links)
        self.waits["all members serve after a repair", label] = self.await_service(self.cluster.nodes)
        time.sleep(CALM_SECONDS)
        end = time.monotonic()
        when = "after an outage" if fault.is_outage() else "while a majority is up"
        self.waits[f"no write {when}", label] = longest_gap((write.acknowledged for write in self.writers.writes), start, end)
        self.waits[f"no read {when}", label] = longest_gap(self.writers.read_times, start, end)
        lags = [self.watchers.lag(write, end) for write in self.writers.writes if write.acknowledged > start + 0.1]
        self.waits["watch lag", label] = max([0, *lags])

    def run_faults(self, faults):
        sessions = Sessions(self.clients, self.watchers)
        abandoned = {}
        for number, fault in enumerate(faults, 1):
            label = f"fault {number}, {fault}"
            members = self.members_by_role()
            abandoned[label] = sessions.grant("parity/abandoned", 2, is_held=False)
            sessions.is_backing_off = fault.is_outage()
            self.run_fault(label, fault, members)
            sessions.is_backing_off = False
            time.sleep(PAUSE)  # for a renewal before the next fault
        sessions.verify(self.outages)
        starts = [lease.renewed for lease in abandoned.values()]
        for (label, lease), end in zip(abandoned.items(), starts[1:] + [math.inf]):
            # No server can tell this lease from one whose holder waits for the outage to end, so an early expiry is no advantage.
            seconds = lease.service_seconds(self.outages, detection=0)
            self.losses["abandoned leases cut short by an outage", label] += seconds < lease.ttl
            if seconds >= lease.ttl:
                self.waits["an abandoned lease of 2 s expires, not counting outages", label] = seconds
            for held in sessions.leases:
                if held.is_held:
                    measure = f"{'locks' if held.key.startswith(LOCK) else 'leases'} lost, with a TTL of {held.ttl} s"
                    self.losses[measure, label] += lease.renewed <= held.ended < end

    def run_damage(self, damage):
        """Returns the members that serve afterwards."""
        members = self.members_by_role()
        damaged = members[damage.role]
        intact = self.clients.required = [node for node in self.cluster.nodes if node is not damaged]
        damage.inject(members, self.writers)
        self.waits["intact members serve after disk damage", str(damage)] = self.await_service(intact)
        is_serving = False
        with contextlib.suppress(Failure):
            self.clients.until("the damaged member", lambda: not damaged.alive() or self.writers.put(damaged, 5), SELF_REPAIR_SECONDS)
            is_serving = damaged.alive()
        self.losses["damaged members that stay out of service", str(damage)] += not is_serving
        return self.cluster.nodes if is_serving else intact

    def run(self, tools, directory, seed):
        plan = make_plan(seed)
        self.cluster.start()
        self.clients.required = self.cluster.nodes
        self.writers, self.watchers = Writers(self.clients), Watchers(self.clients)
        self.await_service(self.cluster.nodes)
        transactions = Transactions(tools, self.cluster, directory, seed)
        try:
            self.run_faults(plan.faults)
        finally:
            transactions.finish()
        try:
            transactions.judge()
        except Failure as failure:
            self.clients.violations["transactions not serializable"] = str(failure)
        serving = self.run_damage(plan.damage)
        for node in serving:
            self.writers.verify(node)
        self.watchers.verify(serving, list(self.writers.writes))
        self.clients.check_members()


def wakes_late(is_over):
    """Whether the machine is too busy to measure waits."""
    start = time.monotonic()
    while not is_over.wait(PAUSE):
        if time.monotonic() - start > PAUSE + LATE_WAKEUP_SECONDS:
            return True
        start = time.monotonic()
    return False


def run_seed(tools, server, directory, seed):
    cluster = Cluster(server.command, len(ROLES), directory, token=f"parity-{seed}", is_proxied=True)
    with Links(cluster, make_plan(seed).round_trip_ms) as links, Clients(cluster.nodes, server.liveness_seconds) as clients, cluster:
        run = Run(cluster, links, clients)
        overload = clients.spawn(wakes_late, clients.is_over)
        try:
            run.run(tools, directory, seed)
        except Failure as failure:
            clients.violations["no recovery"] = str(failure)
    return Outcome(clients.violations, run.waits, run.losses, len(run.writers.writes) if run.writers else 0, overload.result())
