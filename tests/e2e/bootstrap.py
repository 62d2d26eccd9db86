#!/usr/bin/python3
"""--discovery-srv against a DNS server, and --initial-cluster-state auto with every kind of service."""

import contextlib
import shutil
from pathlib import Path

from containers import Process, output
from dns_server import DnsServer
from support import check, main, run, wait_until

SRV = "--discovery-srv=example.test"
AUTO = ["--initial-cluster-state=auto", "--join=http://all.example.test:7379",
        "--initial-cluster=" + ",".join(f"n{n}=http://127.0.2.{n}:7380" for n in (1, 2, 3))]


def flags(directory, n, scheme="http"):
    client, peer = f"http://127.0.2.{n}:7379", f"{scheme}://127.0.2.{n}:7380"
    return [f"--name=n{n}", f"--data-dir={directory}/n{n}", f"--listen-client-urls={client}", f"--advertise-client-urls={client}",
            f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}"]


def records(*numbers, port=7380):
    return [(f"Host{n}.example.test", port) for n in numbers]


class Members(contextlib.ExitStack):
    def __init__(self, tools, directory, command, scheme="http", client_flags=()):
        super().__init__()
        self.tools, self.directory, self.command, self.scheme, self.client_flags = tools, directory, command, scheme, client_flags

    def start(self, n, *more):
        return self.enter_context(Process(f"n{n}", self.directory, [*self.command, *flags(self.directory, n, self.scheme), *more]))

    def await_names(self, *numbers):
        """Waits until each of these members lists all of them."""
        def lists_all(at):
            listed = run([self.tools.lockstep, "member", "list", f"--endpoints=127.0.2.{at}:7379", *self.client_flags]).stdout
            return all(f" n{n}" in listed and f"127.0.2.{n}:7379" in listed for n in numbers)
        for at in numbers:
            wait_until(f"n{at} to list the members", lambda: lists_all(at), 60)


def srv_records_create_and_extend_a_cluster(tools, directory):
    DNS.services = {"_etcd-server._tcp.example.test": records(2, 3, 1, 1), "_etcd-client._tcp.example.test": records(2, port=7379)}
    with Members(tools, directory, tools.serve + [SRV]) as members:
        first = members.start(1)
        members.start(2, "--initial-advertise-peer-urls=http://host2.example.test:7380")
        members.start(3)
        members.await_names(1, 2, 3)
        output(tools.lockstep, "member", "add", "--peer-urls=http://127.0.2.4:7380", SRV)
        DNS.services["_etcd-server._tcp.example.test"] += records(4)
        members.start(4, "--initial-cluster-state=existing")
        members.await_names(1, 2, 3, 4)
        DNS.services = {}
        first.terminate()
        members.start(1)
        members.await_names(1, 2, 3, 4)


def srv_records_have_a_name_and_tls(tools, directory):
    DNS.services = {"_etcd-server-ssl-blue._tcp.example.test": records(1, 2), "_etcd-server-ssl._tcp.example.test": records(3)}
    command = [tools.build + "/tests/journal", SRV, "--discovery-srv-name=blue", "--peer-auto-tls"]
    with Members(tools, directory, command, "https") as members:
        members.start(1)
        members.start(2)
        members.await_names(1, 2)


def bad_records_and_flags_create_nothing(tools, directory):
    def refuses(more, code, text):
        done = run(tools.serve + flags(directory, 1) + more)
        check(done.returncode == code and text in done.stderr and not Path(directory, "n1").exists(), f"{text}: {done}")

    for plain, tls, text in (([], records(1), "no SRV record _etcd-server._tcp.example.test"), ([(".", 0)], [], "no SRV record"),
                             (records(2), [], "0 of the SRV records"), (records(1, port=1), [], "0 of the SRV records"),
                             (records(1) + [("all.example.test", 7380)], [], "2 of the SRV records"),
                             (records(1), records(2), "same scheme"), ([("a,b=c", 1)], [], "malformed")):
        DNS.services = {"_etcd-server._tcp.example.test": plain, "_etcd-server-ssl._tcp.example.test": tls}
        refuses([SRV], 1, text)
    DNS.fails = True
    try:
        refuses([SRV], 1, "the DNS lookup of")
    finally:
        DNS.fails = False
    for flag in AUTO:
        refuses([SRV, flag], 2, "leave one out")
    refuses(AUTO[:2], 2, "needs --initial-cluster")
    refuses(AUTO[::2], 2, "needs --join")


def replace_first_member(tools, directory, command):
    token = Path(directory, "token")
    token.write_text("a-token-of-sufficient-length\n")
    with Members(tools, directory, [*command, *AUTO, f"--admin-token-file={token}"], client_flags=[f"--token-file={token}"]) as members:
        nodes = [members.start(n, f"--listen-metrics-urls=http://127.0.2.{n}:7381") for n in (1, 2, 3)]
        for n in (1, 2, 3):
            wait_until("a voter", lambda: run(["curl", "-f", "--noproxy", "*", f"http://127.0.2.{n}:7381/readyz"]).returncode == 0, 60)
        # The flags of a running member on another machine must not replace that member.
        twin = members.start(4, "--name=n2", "--initial-advertise-peer-urls=http://127.0.2.2:7380")
        wait_until("the twin to wait", lambda: "a member with data runs at" in twin.log())
        check(twin.terminate() == 0, twin.log())
        nodes[0].kill()
        shutil.rmtree(nodes[0].data_dir)
        first = members.start(1)
        members.await_names(1, 2, 3)
        check(first.log().count("bootstrap.created") == 1 and "bootstrap.replacing" in first.log(), first.log())


def auto_replaces_a_member_of_any_service(tools, directory):
    replace_first_member(tools, directory, [tools.build + "/tests/journal"])


def auto_replaces_a_member_of_a_hub(tools, directory):
    replace_first_member(tools, directory, [tools.lockstep, "docs", "serve"])


def auto_needs_the_same_flags_on_all_members(tools, directory):
    with Members(tools, directory, tools.serve + AUTO) as members:
        for node in (members.start(2), members.start(3, "--initial-cluster-token=other")):
            wait_until("a waiting node", lambda: "only n1 may create" in node.log())
        first = members.start(1)
        wait_until("the refusal", lambda: "n3 at 127.0.2.3:7380 must confirm" in first.log())


DNS = DnsServer()
DNS.addresses = {f"host{n}.example.test": [f"127.0.2.{n}"] for n in (1, 2, 3, 4)}
DNS.addresses["all.example.test"] = [f"127.0.2.{n}" for n in (1, 2, 3)]
main([srv_records_create_and_extend_a_cluster,
      srv_records_have_a_name_and_tls,
      bad_records_and_flags_create_nothing,
      auto_replaces_a_member_of_any_service,
      auto_replaces_a_member_of_a_hub,
      auto_needs_the_same_flags_on_all_members])
