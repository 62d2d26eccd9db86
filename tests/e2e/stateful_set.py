#!/usr/bin/python3
"""The pods of the Helm chart run as processes in the image's root, through the procedures of docs/operations/kubernetes.md."""

import base64
import contextlib
import http.client
import itertools
import json
import os
import re
import threading
from pathlib import Path

from containers import output, require_root
from dns_server import DnsServer
from pods import NAMESPACE, Pods
from support import check, main, wait_until


class Writer(threading.Thread):
    """Puts new keys through all pods in turn, ready or not, and remembers which cluster acknowledged each."""

    def __init__(self, pods):
        super().__init__(daemon=True)
        self.pods, self.acknowledged, self.done = pods, {}, threading.Event()
        pods.callback(self.done.set)
        self.start()

    def run(self):
        keys = (f"k{number}" for number in itertools.count())
        while not self.done.wait(0.1):
            for ip in list(self.pods.ips.values()):
                with contextlib.suppress(OSError, http.client.HTTPException):
                    self.put(ip, next(keys))

    def put(self, ip, key):
        with contextlib.closing(http.client.HTTPConnection(ip, 2379, 2)) as connection:
            connection.request("POST", "/v3/kv/put", json.dumps({"key": base64.b64encode(key.encode()).decode()}))
            response = connection.getresponse()
            if response.status == 200:
                self.acknowledged[key] = json.load(response)["header"]["cluster_id"]

    def verify(self):
        await_members(self.pods)
        enough = len(self.acknowledged) + 2 * len(self.pods.running)
        wait_until("more writes", lambda: len(self.acknowledged) >= enough, 60)
        acknowledged = dict(self.acknowledged)
        check(len(set(acknowledged.values())) == 1, "a second cluster acknowledged writes")
        lost = set(acknowledged) - set(self.pods.execute("get", "--prefix", "k", "--keys-only").split())
        check(not lost, f"lost writes: {lost}")


def members(pods):
    listed = json.loads(pods.execute("etcdctl", "member", "list", "-w", "json"))["members"]
    return {one.get("name"): f"{one['ID']:x}" for one in listed}


def await_members(pods):
    pods.await_ready()
    wait_until("one member for each pod", lambda: set(members(pods)) == {f"lockstep-{ordinal}" for ordinal in pods.running})


def lose_volumes(pods, *ordinals):
    pods.stop(*ordinals, crash=True)
    pods.delete_volumes(*ordinals)
    pods.start(*ordinals)


def check_one_cluster(pods, expected=1):
    created = sum(log.read_text().count("bootstrap.created") for log in Path(pods.directory).glob("*.log"))
    check(created == expected, f"{created} clusters were created")


def restarts_and_lost_volumes_lose_no_write(tools, directory):
    with Pods(tools, directory, DNS) as pods:
        writer = Writer(pods)
        pods.start(*range(pods.set["replicas"]))
        writer.verify()
        # The first pod loses its volume while no other pod can tell it about the cluster.
        pods.stop(0, 1, 2, crash=True)
        pods.delete_volumes(0)
        pods.start(0)
        pods.await_log(0, "bootstrap.waiting")
        pods.start(1, 2)
        writer.verify()
        before = members(pods)
        for ordinal in (2, 1, 0):
            pods.stop(ordinal)
            pods.start(ordinal)
            writer.verify()
        check(members(pods) == before, "a restart changed the members")
        for ordinal in (0, 1, 2):
            lose_volumes(pods, ordinal)
            writer.verify()
        check(not set(members(pods).values()) & set(before.values()), "a member without data kept its id")
        check_one_cluster(pods)


def scaling_loses_no_write(tools, directory):
    with Pods(tools, directory, DNS) as pods:
        writer = Writer(pods)
        for ordinals in ((0, 1, 2), (3, 4)):
            pods.start(*ordinals)
            writer.verify()
        pods.stop(4, 3, 2, 1, 0)  # scaled to zero and back
        pods.start(0, 1, 2, 3, 4)
        writer.verify()
        lose_volumes(pods, 0, 3)
        writer.verify()
        for ordinal in (4, 3):
            pods.execute("member", "remove", members(pods)[f"lockstep-{ordinal}"])
            for is_restarted in (True, False):  # the kubelet restarts it until the set is scaled
                wait_until("the removed member to exit", lambda: not pods.running[ordinal].alive(), 60)
                pods.stop(ordinal)
                pods.start(ordinal) if is_restarted else pods.delete_volumes(ordinal)
            writer.verify()
        pods.start(3)
        writer.verify()
        # Only a pod that is not in --initial-cluster still has data.
        lose_volumes(pods, 0, 1, 2)
        pods.await_log(0, "the cluster exists")
        check_one_cluster(pods)


def backups(pods, prefix):
    """The verified ones, as CLAIM/FILE."""
    return sorted(str(path.relative_to(pods.directory).with_suffix("")) for path in Path(pods.directory).glob(prefix + "*.verified"))


def restore(pods, backup, clusters=1):
    pods.delete_volumes(0, 1, 2)
    pods.recover(restore=[backup])
    pods.start(0, 1, 2)
    await_members(pods)
    check_one_cluster(pods, clusters)


def a_lost_quorum_waits_for_the_operator(tools, directory):
    with Pods(tools, directory, DNS) as pods:
        pods.start(0, 1, 2)
        await_members(pods)
        pods.execute("put", "greeting", "hello")
        pods.await_ready()  # a linearizable read on each member, so all have the write
        pods.stop(2, crash=True)
        lose_volumes(pods, 0, 1)
        pods.await_log(0, "lockstep-2 at")
        pods.start(2)
        pods.await_log(0, "the cluster exists")
        check(pods.probe(2, "liveness") and not any(pods.probe(ordinal, "readiness") for ordinal in range(3)), "wrong probe results")
        pods.stop(0, 1, 2)
        pods.recover(rescue=[2])
        restore(pods, "rescue-2-r1")
        check("hello" in pods.execute("get", "greeting"), "the survivor's data is lost")


def start_with_a_fast_schedule(pods):
    """Cron has no seconds."""
    command = pods.spec["containers"][0]["command"]
    command[:] = [re.sub(r"every=.*:keep=\d+", "every=2s:keep=1", word) for word in command]
    pods.start(0, 1, 2)
    await_members(pods)


def await_new_backups(pods, prefix):
    """The second one has begun after this call, and after the first one's retention."""
    for _ in range(2):
        known = set(backups(pods, prefix))
        wait_until("a backup", lambda: set(backups(pods, prefix)) - known, 60)


def newest(names):
    return max(map(Path, names), key=lambda path: path.name)


def an_empty_cluster_keeps_the_last_good_backup(tools, directory):
    prefix = "backups-lockstep-?/"
    with Pods(tools, directory, DNS) as pods:
        start_with_a_fast_schedule(pods)
        pods.execute("put", "greeting", "hello")
        await_new_backups(pods, prefix)
        check("on-volume" in pods.execute("backup", "schedule", "list"), "the cluster does not know the schedule")
        pods.stop(0, 1, 2)
        good = str(newest(backups(pods, prefix)))
        os.utime(Path(directory, good), (0, 0))
        pods.delete_volumes(0, 1, 2)
        start_with_a_fast_schedule(pods)
        await_new_backups(pods, prefix)
        pods.stop(0, 1, 2)
        restore(pods, good, clusters=2)
        check("hello" in pods.execute("get", "greeting"), "the backup lacks data")


def backups_on_data_volumes_survive_a_new_user_and_a_restore(tools, directory):
    values, prefix = {"backups": {"volume": {"onDataVolume": True}}}, "data-lockstep-?/backups/"
    with Pods(tools, directory, DNS, values) as pods:
        start_with_a_fast_schedule(pods)
        pods.execute("put", "greeting", "hello")
        pods.stop(0, 1, 2)
        pods.configure({**values, "podSecurityContext": {"runAsUser": 1000680000}})
        start_with_a_fast_schedule(pods)
        await_new_backups(pods, prefix)
        pods.stop(0, 1, 2)
        backup = newest(backups(pods, prefix)).name
        pods.recover(rescue=[0, 1, 2])
        restore(pods, backup)
        check("hello" in pods.execute("get", "greeting"), "the backup lacks data")


def a_full_cluster_replaces_a_member(tools, directory):
    with Pods(tools, directory, DNS, {"env": {"ETCD_QUOTA_BACKEND_BYTES": "1000"}}) as pods:
        pods.start(0, 1, 2)
        await_members(pods)
        Writer(pods)
        wait_until("the alarm", lambda: "NOSPACE" in pods.execute("alarm", "list"), 60)
        lose_volumes(pods, 1)
        await_members(pods)


def issue_certificate(tools, secret):
    hosts = [f"{name}.{NAMESPACE}.svc" for name in ("lockstep", "lockstep-peers", "*.lockstep-peers")]
    output(tools.lockstep, "cert", "ca", "--out", secret)
    output(tools.lockstep, "cert", "issue", "lockstep", "--hosts", ",".join(hosts + ["127.0.0.1"]), "--out", secret)
    for old, new in (("ca.pem", "ca.crt"), ("lockstep.pem", "tls.crt"), ("lockstep-key.pem", "tls.key")):
        (secret / old).rename(secret / new).chmod(0o644)


def tls_users_partitions_and_backups_work_together(tools, directory):
    with Pods(tools, directory, DNS, {"tls": {"secret": "lockstep-tls"}, "backups": {"keySecret": "backup-key"}}) as pods:
        (pods.volume("backup-key") / "key").write_text(os.urandom(32).hex())
        issue_certificate(tools, pods.volume("lockstep-tls"))
        pods.start(0, 1, 2)
        await_members(pods)
        for line in ("admin partitions create --split-at m", "ranges batch add a 41 add z 42", "put greeting hello",
                     "user add root:secret", "user grant-role root root", "auth enable"):
            pods.execute(*line.split())
        lose_volumes(pods, 0)
        pods.await_log(0, "--join-user")
        pods.stop(0, crash=True)
        pods.variables["lockstep-root"] = {"ETCD_JOIN_USER": "root:secret", "ETCDCTL_USER": "root:secret"}
        pods.start(0)
        await_members(pods)
        pods.execute("backup", "schedule", "set", "extra", "--every=1d", "--target=volume")
        backup = wait_until("a backup", lambda: backups(pods, "backups-lockstep-?/extra"), 60)[0]
        pods.stop(0, 1, 2)
        restore(pods, backup)
        check("hello" in pods.execute("get", "greeting") and "42" in pods.execute("ranges", "get", "z"), "the backup lacks data")


require_root()
DNS = DnsServer()
main([restarts_and_lost_volumes_lose_no_write,
      scaling_loses_no_write,
      a_lost_quorum_waits_for_the_operator,
      an_empty_cluster_keeps_the_last_good_backup,
      backups_on_data_volumes_survive_a_new_user_and_a_restore,
      a_full_cluster_replaces_a_member,
      tls_users_partitions_and_backups_work_together])
