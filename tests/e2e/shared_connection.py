#!/usr/bin/python3
"""Many calls on one gRPC connection, as kube-apiserver makes them: none starves another, and memory stays bounded."""

import collections
import contextlib
import http.client
import os
import re
import signal
import socket

import h2.connection
import h2.events
import h2.settings

from large_results import MIB, check_peak, encode, must
from support import Cluster, check, main, wait_until


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def message(*fields):
    """Encodes pairs of a protobuf field number and its value."""
    return b"".join(varint(number << 3) + varint(value) if isinstance(value, int) else varint(number << 3 | 2) + varint(len(value)) + value
                    for number, value in fields)


def create_or_get(key, value):
    is_absent = message((2, 2), (3, key), (6, 0))
    return message((1, is_absent), (2, message((2, message((1, key), (2, value))))), (3, message((1, message((1, key))))))


class Connection:
    """The node may send a call's response only after `allow`. Values consist of "~", so `received` counts their bytes."""

    def __init__(self, node):
        host, port = node.client.split(":")
        self.socket = socket.create_connection((host, int(port)), timeout=60)
        self.http2 = h2.connection.H2Connection()
        self.http2.initiate_connection()
        self.http2.update_settings({h2.settings.SettingCodes.INITIAL_WINDOW_SIZE: 0, h2.settings.SettingCodes.MAX_FRAME_SIZE: MIB})
        self.http2.increment_flow_control_window(2000 * MIB)
        self.received = collections.Counter()
        self.begun = set()
        self.trailers = {}
        self.run_until(lambda: self.http2.local_settings.initial_window_size == 0)

    def send(self, method, request, package="etcdserverpb"):
        call = self.http2.get_next_available_stream_id()
        body = b"\0" + len(request).to_bytes(4, "big") + request
        self.http2.send_headers(call, [(":method", "POST"), (":scheme", "http"), (":authority", "node"),
                                       (":path", f"/{package}.{method}"), ("content-type", "application/grpc")])
        self.run_until(lambda: self.http2.local_flow_control_window(call) >= len(body))
        self.http2.send_data(call, body, end_stream=method.startswith(("KV/", "Group/")))
        return call

    def allow(self, call):
        if call not in self.trailers:
            self.http2.increment_flow_control_window(1000 * MIB, call)
        return call

    def run_until(self, is_done):
        while not is_done():
            self.socket.sendall(self.http2.data_to_send())
            data = self.socket.recv(MIB)
            check(data, "the node closed the connection")
            for event in self.http2.receive_data(data):
                if isinstance(event, h2.events.DataReceived):
                    self.received[event.stream_id] += event.data.count(b"~")
                elif isinstance(event, (h2.events.ResponseReceived, h2.events.TrailersReceived)):
                    self.begun.add(event.stream_id)
                    if event.stream_ended:
                        self.trailers[event.stream_id] = dict(event.headers)

    def finish(self, calls, value_bytes=0):
        for call in calls:
            self.allow(call)
        for call in calls:
            self.run_until(lambda: call in self.trailers)
            check(self.trailers[call][b"grpc-status"] == b"0", "call %d failed: %s" % (call, self.trailers[call]))
            check(self.received[call] >= value_bytes, "call %d lacks its value" % call)

    def replay(self, key, value_bytes):
        watch = self.allow(self.send("Watch/Watch", message((1, message((1, key), (3, 1))))))
        self.run_until(lambda: self.received[watch] >= value_bytes)


@contextlib.contextmanager
def started(tools, directory, count, *flags):
    os.makedirs(directory, exist_ok=True)
    with Cluster(tools.serve, count, directory, extra=flags) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        yield cluster.nodes


def store(node, key, size):
    return int(must(node, "kv/put", key=encode(key), value=encode("~" * size))["header"]["revision"])


def pending_proposals(node):
    with contextlib.closing(http.client.HTTPConnection(node.client, timeout=20)) as page:
        page.request("GET", "/metrics")
        return int(re.search(rb"\netcd_server_proposals_pending (\d+)", page.getresponse().read())[1])


def updates_that_wait_for_their_commit_hold_nothing_back(tools, directory):
    with started(tools, directory, 3, "--election-timeout=3000") as nodes:
        leader = wait_until("a leader", lambda: tools.leader(nodes))
        store(leader, "large", 200_000)
        connection = Connection(leader)
        followers = [node.process for node in nodes if node is not leader]
        for follower in followers:
            follower.send_signal(signal.SIGSTOP)
        updates = [connection.send("KV/Txn", create_or_get(b"key%d" % i, b"value")) for i in range(100)]
        connection.replay(b"large", 200_000)
        connection.finish([connection.send("KV/Range", message((1, b"large"), (7, 1)))], 200_000)
        check(connection.begun.isdisjoint(updates), "the watch and the get waited until updates had timed out")
        wait_until("all updates are proposed", lambda: pending_proposals(leader) >= len(updates))
        for follower in followers:
            follower.send_signal(signal.SIGCONT)
        connection.finish(updates)


def check_others_pass(connection, flood):
    connection.run_until(lambda: not connection.begun.isdisjoint(flood))
    connection.finish([connection.send("KV/Put", message((1, b"small"), (2, b"~" * 100)))])
    connection.finish([connection.send("KV/Range", message((1, b"small"))), connection.send("KV/Txn", create_or_get(b"small", b""))], 100)
    connection.replay(b"large", MIB)


def unread_lists_delay_no_other_kind_of_call(tools, directory):
    for threads in (0, 2):
        with started(tools, "%s/%d" % (directory, threads), 1, "--client-threads=%d" % threads) as (node,):
            store(node, "large", MIB)
            connection = Connection(node)
            check_others_pass(connection, [connection.send("KV/Range", message((1, b"l"), (2, b"m"))) for _ in range(30)])


def unread_watches_delay_no_other_stream(tools, directory):
    with started(tools, directory, 1) as (node,):
        store(node, "large", MIB)
        connection = Connection(node)
        watches = []
        for _ in range(10):
            watches.append(connection.send("Watch/Watch", message((1, message((1, b"large"), (3, 1))))))
            connection.http2.increment_flow_control_window(1000, watches[-1])
            connection.run_until(lambda: connection.received[watches[-1]] > 100)
        check_others_pass(connection, watches)


def unread_conflicts_take_little_memory_and_keep_their_responses(tools, directory):
    with started(tools, directory, 1) as (node,):
        store(node, "large", MIB)
        connection = Connection(node)
        conflicts = [connection.send("KV/Txn", create_or_get(b"large", b"")) for _ in range(250)]
        check_others_pass(connection, conflicts)
        connection.finish(conflicts, MIB)
        check_peak(node, 200)


def writes_that_wait_for_memory_take_effect_once(tools, directory):
    with started(tools, directory, 1, "--client-threads=2") as (node,):
        keys = [b"key%d" % i for i in range(40)]
        before = max(store(node, key, MIB) for key in keys)
        connection = Connection(node)
        puts = [connection.send("KV/Put", message((1, key), (4, 1))) for key in keys[::2]]
        deletions = [connection.send("KV/DeleteRange", message((1, key), (3, 1))) for key in keys[1::2]]
        connection.finish(puts + deletions, MIB)
        check(store(node, "last", 1) == before + len(keys) + 1, "not one revision for each write")


if __name__ == "__main__":
    main([updates_that_wait_for_their_commit_hold_nothing_back, unread_lists_delay_no_other_kind_of_call,
          unread_watches_delay_no_other_stream,
          unread_conflicts_take_little_memory_and_keep_their_responses, writes_that_wait_for_memory_take_effect_once])
