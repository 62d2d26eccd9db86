#!/usr/bin/env python3
"""A zone is lost, a disk fills up and a link is cut. An operator who does only what `lockstep doctor` says heals the cluster."""

import json
import os
import re
import shutil
import subprocess

from doctor import repair
from elastic_cluster import ElasticCluster
from full_disk import SmallDisk
from namespaces import enter_namespace
from partition_repair import place
from support import Node, Tools, check, main, wait_until

ZONES = dict(n1="a", n2="b", n3="c", n4="a", n5="b")


class Machines:
    """What an operator knows and can do without Lockstep."""

    def __init__(self, cluster: ElasticCluster, disk: SmallDisk) -> None:
        self.cluster, self.disk = cluster, disk
        self.lost: set[str] = set()
        self.removed: set[str] = set()
        self.seen: set[str] = set()

    def node(self, name: str) -> Node:
        return next(node for node in self.cluster.nodes if node.name == name)

    def lose(self, name: str) -> None:
        self.node(name).kill()
        shutil.rmtree(self.node(name).data_dir)
        self.lost.add(name)

    def cut(self, *names: str) -> None:
        """A node's packets have its group id."""
        ports = [self.node(name).peer.split(":")[1] for name in names]
        rules = "".join(f"meta skgid {5000 + int(name[1:])} tcp dport {port} drop;" for name, port in zip(names, reversed(ports)))
        subprocess.run(["nft", "table ip cut { chain out { type filter hook output priority 0;" + rules + "}; }"], check=True)

    def join(self, name: str) -> None:
        node = self.node(name)
        for flag in ("--initial-cluster", "--initial-cluster-state", "--join"):
            if flag in node.command:
                del node.command[node.command.index(flag):node.command.index(flag) + 2]
        node.command += ["--join", "http://" + next(one.client for one in self.cluster.nodes if one.alive())]
        node.start()

    def take_step(self, finding: dict, step: dict) -> None:
        text, names = step["text"], {finding["member"], *re.findall(r"\bn\d\b", step["text"])}
        if "is lost permanently" in text and names & self.lost:
            repair(self.cluster.tools, self.cluster.directory, [step])
            self.removed |= names & self.lost
            self.lost -= names
        if re.search("start (a )?new member", text):
            while self.removed:
                self.join(self.removed.pop())
        if "grow this file system" in text:
            self.disk.grow(1024)
        if "firewall" in text:
            subprocess.run(["nft", "flush ruleset"], check=True)
        if "are lost permanently" in text:
            repair(self.cluster.tools, self.cluster.directory, [step])

    def follow_doctor(self) -> None:
        def is_healed() -> bool:
            done = self.cluster.call("doctor", "-w", "json")
            report = json.loads(done.stdout)
            for finding in report["findings"]:
                print("  %(severity)s [%(check)s] %(member)s %(problem)s" % finding)
                self.seen.add(finding["check"])
                for step in finding["repair"]:
                    self.take_step(finding, step)
            return done.returncode == 0 and report["examined"] == len(ZONES)
        wait_until("a healthy cluster", is_healed, 180)


def drill(tools: Tools, directory: str) -> None:
    disk = SmallDisk(os.path.join(directory, "small"), 1024)

    def flags(name: str) -> list[str]:
        return ["--zone", ZONES[name], "--disk-reserve-bytes", str(300 << 20)]
    try:
        with ElasticCluster(tools, directory, flags) as cluster:
            cluster.nodes[2].command[cluster.nodes[2].command.index("--data-dir") + 1] = disk.directory + "/n3"
            cluster.start()
            cluster.configure(rebalance=0)
            cluster.ok("ranges", "batch", "put", "a", "1", "put", "z", "1")
            cluster.ok("put", "k", "v")
            cluster.grow(5)
            machines = Machines(cluster, disk)
            for node in cluster.nodes:
                machines.follow_doctor()
                node.terminate()
                node.command[:0] = ["setpriv", "--clear-groups", "--regid", str(5000 + int(node.name[1:]))]
                node.start()
            cluster.ok("admin", "partitions", "split", "m")
            place(cluster, 0, {"n1", "n2", "n3"})
            machines.follow_doctor()
            check("It can lose zone a or b or c." in cluster.ok("doctor"), "the doctor doubts a zone")
            machines.seen.clear()

            machines.lose("n1")
            machines.lose("n4")
            disk.grow(290)
            wait_until("writes without zone a", lambda: cluster.call("ranges", "batch", "put", "a", "2", "put", "z", "2", at=[
                machines.node("n2")]).returncode == 0, 40)
            machines.follow_doctor()
            machines.cut("n2", "n5")
            # Members need seconds to give up a silent connection. Other findings come and go before that, while replicas move.
            wait_until("a finding about the link", lambda: re.search(
                '"(link_down|member_isolated)"', cluster.call("doctor", "-w", "json").stdout), 60)
            machines.follow_doctor()
            check({"member_down", "disk_full"} <= machines.seen and machines.seen & {"link_down", "member_isolated"}, machines.seen)
            for node in cluster.nodes:
                check(cluster.ok("ranges", "scan", at=[node]) == "a\n2\nz\n2\n" and tools.get(node, "k") == "v", "keys are lost")
    finally:
        disk.unmount()


if __name__ == "__main__":
    enter_namespace("-mn", "nft list ruleset && setpriv --clear-groups --regid 5001 true")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    main([drill])
