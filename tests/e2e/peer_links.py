"""Cuts the link between any two members, in both directions.

Cutting one Proxy is not the same fault for every server: Lockstep sends on the connections that it dials, and etcd receives on them.
So these proxies ask the kernel which process has dialed.
"""

import contextlib
import os
import socket
import struct
import threading
from pathlib import Path

from peer_proxy import Proxy

NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST = 4, 20, 1
INODE_OFFSET = 84  # of idiag_inode, including the netlink header


def other_end(connection):
    """The name in /proc/PID/fd of a local connection's other socket, or None. See sock_diag(7); /proc/net/tcp is too slow to scan."""
    (source, source_port), (target, target_port) = connection.getpeername(), connection.getsockname()
    request = struct.pack("!BBxxiHH16s16sIq", socket.AF_INET, socket.IPPROTO_TCP, -1, source_port, target_port,
                          socket.inet_aton(source), socket.inet_aton(target), 0, -1)
    with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, NETLINK_SOCK_DIAG) as kernel:
        kernel.send(struct.pack("=IHHII", 16 + len(request), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, 0, 0) + request)
        reply = kernel.recv(4096)
    _, kind = struct.unpack_from("=IH", reply)
    return "socket:[%d]" % struct.unpack_from("=I", reply, INODE_OFFSET) if kind == SOCK_DIAG_BY_FAMILY else None


def can_find_dialers():
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()):
        with listener.accept()[0] as accepted, contextlib.suppress(OSError):
            return other_end(accepted) is not None
    return False


def open_files(process):
    with contextlib.suppress(OSError):
        for path in Path(f"/proc/{process.pid}/fd").iterdir() if process else ():
            with contextlib.suppress(OSError):
                yield os.readlink(path)


class LinkProxy(Proxy):
    poll_seconds = 5

    def __init__(self, links, node, port, delay):
        super().__init__(port, ("127.0.0.1", int(node.peer.rpartition(":")[2])), 0, delay)
        self.links, self.node = links, node
        self.connection = threading.local()

    def await_link(self, near):
        if not self.links.cuts:
            return
        if not hasattr(self.connection, "dialer"):
            name = other_end(near)
            self.connection.dialer = next((node for node in self.links.nodes if name in open_files(node.process)), None)
        if {self.node, self.connection.dialer} in self.links.cuts:
            self.links.healed.wait()


class Links:
    """The proxies of a cluster that was made with `is_proxied`. A context manager."""

    def __init__(self, cluster, round_trip_ms):
        self.nodes = cluster.nodes
        self.cuts = []
        self.healed = threading.Event()
        self.proxies = [LinkProxy(self, node, port, round_trip_ms / 2000) for node, port in zip(cluster.nodes, cluster.advertised)]

    def __enter__(self):
        for proxy in self.proxies:
            proxy.start()
        return self

    def __exit__(self, *_):
        for proxy in self.proxies:
            proxy.over.set()
        self.heal()

    def cut(self, node, others):
        self.healed.clear()
        self.cuts += [{node, other} for other in others if other is not node]

    def heal(self):
        self.cuts = []
        self.healed.set()
