"""A DNS server with A and SRV records, for a test in network and mount namespaces of its own."""

import socket
import struct
import subprocess
import tempfile
import threading

from namespaces import enter_namespace

A, SRV = 1, 33
SERVFAIL, NXDOMAIN = 2, 3


def encode_name(name):
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".") if label) + b"\0"


class DnsServer:
    """Restarts the script in such namespaces, with only loopback, and is the resolver there."""

    def __init__(self):
        enter_namespace("-nm", "ip link set lo up && mount --bind /dev/null /etc/resolv.conf")
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        self.config = tempfile.NamedTemporaryFile("w", buffering=1)
        self.config.write("nameserver 127.0.0.1\nsearch cluster.local\noptions ndots:5\n")
        subprocess.run(["chmod", "644", self.config.name], check=True)
        subprocess.run(["mount", "--bind", self.config.name, "/etc/resolv.conf"], check=True)
        self.addresses = {}  # name: [IP]
        self.services = {}  # name: [(host, port)]
        self.fails = False
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.1", 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            query, client = self.socket.recvfrom(512)
            self.socket.sendto(self.answer(query), client)

    def answer(self, query):
        labels, at = [], 12
        while query[at]:
            labels.append(query[at + 1:at + 1 + query[at]].decode())
            at += 1 + query[at]
        name, kind = ".".join(labels).lower(), int.from_bytes(query[at + 1:at + 3], "big")
        known = {A: [socket.inet_aton(ip) for ip in self.addresses.get(name, [])],
                 SRV: [struct.pack("!3H", 0, 0, port) + encode_name(host) for host, port in self.services.get(name, [])]}
        code = SERVFAIL if self.fails else 0 if any(known.values()) else NXDOMAIN
        records = [] if code else known.get(kind, [])
        return (query[:2] + struct.pack("!5H", 0x8580 | code, 1, len(records), 0, 0) + query[12:at + 5] +
                b"".join(struct.pack("!3HIH", 0xc00c, kind, 1, 0, len(data)) + data for data in records))
