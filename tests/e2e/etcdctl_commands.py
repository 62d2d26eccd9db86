#!/usr/bin/env python3
"""One script for etcdctl and for lockstep, which has the same commands: equal output.

  etcdctl_commands.py BUILD [--server lockstep] [TEST]...

etcdctl always talks to etcd. The commands of lockstep talk to etcd, too, or with `--server lockstep` to nodes of ours.
"""

import os
import re
import signal
import subprocess
import sys
import time

from ports import free_ports
from real_etcd import with_etcd
from support import Cluster, check, main, run, wait_until

OURS_SERVES = False  # --server lockstep

# One command a line; what stands behind "<<" is its standard input. {lease} is the lease that was granted last.
SCRIPT = r"""
put greeting hello
put greeting again --prev-kv
put greeting more --prev-kv -w json
put greeting more --prev-kv -w fields
put empty ''
put spaces -- "a value with spaces"
put piped << from a pipe\n
put piped <<
put
get greeting
get greeting -w json
get greeting -w fields
get greeting --hex
get "" --prefix --keys-only
get "" --prefix --limit=2 -w json
get greeting --print-value-only
get greeting --print-value-only -w json
get missing
get missing -w json
get missing -w fields
get greeting --rev=2
get greeting --rev=999
get greeting --consistency=s
get greeting --consistency=x
get greeting piped
get greeting --order=DESCEND --sort-by=MODIFY --prefix
get greeting --order=sideways
get greeting --prefix --from-key
get
put "quo\"te" 'tab	and é'
get "quo\"te" -w fields
get "quo\"te" -w json
put html '<b>&'
txn << value("greeting") = "more"\n\nput one 1\nget greeting\ndel spaces\n\n\n
txn << value("greeting") = "less"\n\nput one 1\n\nget one --print\n\n
txn << value("greeting") = "less"\n\nput one 1\n\nget one\nput two "2 2"\n\n
txn -w json << mod("one") > "0"\n\nput one '1 1'\nget one\ndel one --prev-kv\n\n\n
txn -w fields << create("one") = "0"\n\nput two 2\nget one\ndel one\n\n\n
txn -i << \n\n\n
txn << \n
txn << nonsense\n\n\n\n
del two
del greeting --prev-kv
del missing -w json
del "" --prefix -w fields
compaction 5
compaction 5
compaction 999
compaction x
compaction
get a --rev=2
lease grant 300
put leased/1 x --lease={lease}
get leased/1 -w json
get leased/1 -w fields
lease timetolive {lease}
lease timetolive {lease} --keys
lease timetolive {lease} --keys -w json
lease timetolive {lease} -w json
lease timetolive {lease} --keys -w fields
lease list
lease list -w json
lease list -w fields
lease keep-alive --once {lease}
lease keep-alive --once {lease} -w json
lease revoke {lease}
get leased --prefix
lease revoke {lease}
lease timetolive {lease}
lease timetolive {lease} -w json
lease keep-alive {lease}
lease keep-alive --once {lease}
lease grant 300 -w json
lease grant 300 -w fields
lease grant x
lease grant
lease revoke zz
put never x --lease=1234
put never x --lease=zz
user add alice:secret
user add bob --new-user-password=pw
user add carol --no-password
user add alice:secret
user add alice --interactive=false << pw\n
user add :x
user list
user list -w json
user get alice
user get nobody
user passwd alice --interactive=false << other\n
user passwd nobody --interactive=false << other\n
role add reader
role add reader
role grant-permission reader read config/ --prefix
role grant-permission reader readwrite a b
role grant-permission reader write z --from-key
role grant-permission reader write "odd	key"
role grant-permission reader read '' --prefix
role grant-permission reader rwx a
role grant-permission nobody read a
role get reader
role get reader -w json
role get reader -w fields
role get nobody
role list
role list -w json
role list -w fields
user grant-role alice reader
user grant-role alice reader -w json
user grant-role alice nobody
user get alice
user get alice -w json
user get alice --detail
user revoke-role alice reader
user revoke-role alice reader
role revoke-permission reader a b
role revoke-permission reader config/ --prefix
role revoke-permission reader z --from-key
role revoke-permission reader "odd	key"
role revoke-permission reader a
role delete reader
role delete reader -w json
user delete carol
user delete carol
auth enable
auth disable
user add root:top
auth enable
get greeting
get greeting --user root:top
get greeting --user root:wrong
get greeting --user root --password top
put greeting x --user bob:pw
user list --user root:top
role list --user root:top
endpoint health --user root:top -w json
auth disable --user root:top
get greeting --user root:top
alarm list
alarm list -w json
alarm disarm
endpoint health -w json
endpoint health -w fields
endpoint status
endpoint status -w json
endpoint status -w fields
endpoint hashkv
endpoint hashkv -w fields
endpoint status --cluster
defrag
defrag --cluster
member list
member list -w json
member list -w fields
member list -w table
member add n9 --peer-urls=http://127.0.0.1:1 --learner
member add n9 --peer-urls=http://127.0.0.1:1 --learner
member add n9
member remove zz
member remove 1234
move-leader 1234
move-leader zz
move-leader
elect e
elect e x -l
lock
watch
watch a --
watch a b --prefix
watch a --rev=2
nonsense
""".strip().split("\n")

# `lockstep member` answers in its own way, as it did before it had the other commands.
OURS = ("member ", "nonsense")
# Etcd's own words for what is the same: who refuses says it.
REFUSAL = re.compile(r"etcdserver: [^)\"\n]*[^)\"\s]")


def normalise(text):
    """Hides what differs from one run to the next: ids, times, sizes, ports."""
    text = re.sub(r'"(cluster_id|member_id|ID|id|leader|raft_term|raftTerm|raftIndex|raftAppliedIndex|dbSize|dbSizeInUse|hash|lease)":\d+',
                  r'"\1":N', text)
    text = re.sub(r'"(ClusterID|MemberID|RaftTerm|ID|Lease|DBSize|Leader|RaftIndex|RaftAppliedIndex|Hash)" : \d+', r'"\1" : N', text)
    text = re.sub(r'"(version|storageVersion)":"[\d.]+"', r'"\1":"V"', text)
    text = re.sub(r'"(Version|StorageVersion)" : "[\d.]+"', r'"\1" : "V"', text)
    text = re.sub(r',"(storageVersion|downgradeInfo)":("V"|{})', "", text)
    text = re.sub(r',"dbSizeQuota":\d+', "", text)
    text = re.sub(r'remaining\(\d+s\)|took = [\d.µmnu]+s|"took":"[\d.µmnu]+s"|"Took" : [\d.µmnu]+s', "T", text)
    text = re.sub(r'"(ttl|TTL)":(29\d|300)\b', r'"\1":T', text)
    text = re.sub(r'"TTL" : (29\d|300)\b', '"TTL" : T', text)
    text = re.sub(r"[ ]*\|[ ]*", "|", text)
    text = re.sub(r"-{3,}", "---", text)
    text = re.sub(r"127\.0\.0\.1:\d{2,}", "HOST", text)
    text = re.sub(r"\b[0-9a-f]{14,16}\b", "ID", text)
    text = re.sub(r"ID, \d+\.\d+\.\d+, [\d.]+ [kMG]?B, (true|false), false, \d+, \d+, \d+,",
                  r"ID, VERSION, SIZE, \1, false, TERM, INDEX, APPLIED,", text)
    # Members are in the order of their ids.
    text = re.sub(r'ETCD_INITIAL_CLUSTER="([^"]*)"', lambda found: "CLUSTER %s" % sorted(found.group(1).split(",")), text)
    return re.sub(r"HOST, \d+\n", "HOST, HASH\n", re.sub(r" +ID", " ID", text))


def replies(program, node):
    """(standard output, whether it failed, what a server said) of every line of the script."""
    answers, lease = [], "1"
    for line in SCRIPT:
        command, _, stdin = line.replace("{lease}", lease).partition(" <<")
        if command.startswith("member add"):
            # etcd makes a member's id of its URLs and the current second, and refuses an equal id before it looks at the URLs.
            time.sleep(1)
        # sh, because the script quotes as people do.
        done = run(["sh", "-c", 'exec "$@" --endpoints "$ENDPOINTS" ' + command, "sh"] + program,
                   stdin=stdin.lstrip(" ").replace(r"\n", "\n"), env={"ENDPOINTS": node.client})
        granted = re.match(r"lease ([0-9a-f]+) granted with TTL\(300s\)\n$", done.stdout)
        lease = granted.group(1) if granted else lease
        refusals = sorted(set(REFUSAL.findall(done.stderr))) if done.returncode != 0 else []
        answers.append((normalise(done.stdout), done.returncode != 0, refusals, done.stderr))
    return answers


def server_of(tools):
    return tools.serve if OURS_SERVES else [tools.etcd]


def await_health(tools, cluster):
    words = [tools.etcdctl, "--endpoints", cluster.endpoints(), "endpoint", "health"]
    wait_until("a healthy cluster", lambda: run(words).returncode == 0, 30)


def replies_on_a_new_server(tools, directory, server, program):
    with Cluster(server, 1, directory) as cluster:
        cluster.start()
        await_health(tools, cluster)
        return replies(program, cluster.nodes[0])


def lockstep_answers_as_etcdctl(tools, directory):
    """By its own name, and called etcdctl."""
    link = os.path.join(directory, "etcdctl")
    os.symlink(tools.lockstep, link)
    answers = []
    for name, server, program in (("theirs", [tools.etcd], tools.etcdctl), ("ours", server_of(tools), tools.lockstep),
                                  ("link", server_of(tools), link)):
        os.mkdir(os.path.join(directory, name))
        answers.append(replies_on_a_new_server(tools, os.path.join(directory, name), server, [program]))
    compare(answers[0], answers[1], skipped=OURS)
    compare(answers[0], answers[2])


def compare(theirs, ours, skipped=()):
    differing = []
    for line, want, have in zip(SCRIPT, theirs, ours):
        if want[:3] != have[:3] and not line.startswith(tuple(skipped)):
            differing.append("%s\n--- etcdctl: failed %s, %s\n%s%s\n--- lockstep: failed %s, %s\n%s%s" %
                             (line, want[1], want[2], want[0], want[3], have[1], have[2], have[0], have[3]))
    check(not differing, "%d of %d answers differ:\n%s" % (len(differing), len(SCRIPT), "\n".join(differing)))
    print("      %d commands" % len(SCRIPT))


class Background:
    """A command that runs while others do; its output as it grows."""

    def __init__(self, directory, words, stdin=subprocess.DEVNULL):
        self.path = os.path.join(directory, "out-%d" % time.monotonic_ns())
        with open(self.path, "wb") as out:
            self.process = subprocess.Popen(words, stdin=stdin, stdout=out, stderr=subprocess.STDOUT, start_new_session=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait()

    def output(self):
        with open(self.path, errors="replace") as file:
            return file.read()

    def await_output(self, text, timeout=20.0):
        wait_until("'%s' in: %s" % (text, self.output()), lambda: text in self.output(), timeout)

    def end(self, number=signal.SIGTERM):
        self.process.send_signal(number)
        return self.process.wait(20)


def a_watch_outlives_members(tools, directory):
    """Each event once and in order, while the member that it is connected to dies, again and again."""
    with Cluster(server_of(tools), 3, directory) as cluster:
        cluster.start()
        await_health(tools, cluster)
        ctl = [tools.lockstep, "--endpoints", cluster.endpoints()]
        with Background(directory, ctl + ["watch", "n/", "--prefix", "--rev=1"]) as watch:
            written = 0
            for victim in cluster.nodes * 2:
                for _ in range(20):
                    wait_until("a put", lambda: run(ctl + ["put", "n/%d" % written, str(written)]).returncode == 0)
                    written += 1
                watch.await_output("n/%d\n%d\n" % (written - 1, written - 1))
                victim.kill()
                for _ in range(20):
                    wait_until("a put", lambda: run(ctl + ["put", "n/%d" % written, str(written)]).returncode == 0)
                    written += 1
                victim.start()
                watch.await_output("n/%d\n%d\n" % (written - 1, written - 1))
                wait_until("the member is back", lambda: run([tools.lockstep, "--endpoints", victim.client, "get", "n/0"]).returncode == 0)
            seen = [line for line in watch.output().split("\n") if line.startswith("n/")]
            # (A put whose answer was lost is made twice, and is two events then.)
            distinct = [key for i, key in enumerate(seen) if i == 0 or key != seen[i - 1]]
            check(distinct == ["n/%d" % i for i in range(written)], "not each once and in order: %s" % seen)


def a_lock_has_one_holder(tools, directory):
    with Cluster(server_of(tools), 1, directory) as cluster:
        cluster.start()
        await_health(tools, cluster)
        ctl = [tools.lockstep, "--endpoints", cluster.nodes[0].client]
        log = os.path.join(directory, "log")
        body = 'echo "in $ETCD_LOCK_REV" >> %s; sleep 0.05; echo out >> %s' % (log, log)
        runs = [subprocess.Popen(ctl + ["lock", "one", "--", "sh", "-c", body]) for _ in range(6)]
        check([one.wait(60) for one in runs] == [0] * 6, "a lock failed")
        lines = open(log).read().split()
        check(lines[0::3] == ["in"] * 6 and lines[2::3] == ["out"] * 6, "two held it at once: %s" % lines)
        revisions = [int(number) for number in lines[1::3]]
        check(revisions == sorted(set(revisions)), "the fencing token does not grow: %s" % revisions)
        check(run(ctl + ["lease", "list"]).stdout == "found 0 leases\n", "leases are left")
        # etcdctl and lockstep exclude each other.
        with Background(directory, [tools.etcdctl, "--endpoints", cluster.nodes[0].client, "lock", "two"]) as theirs:
            theirs.await_output("two/")
            with Background(directory, ctl + ["lock", "two", "--", "echo", "mine"]) as ours:
                wait_until("the second key", lambda: run(ctl + ["get", "two/", "--prefix", "--count-only"]).stdout == "2\n")
                check("mine" not in ours.output(), "the lock of etcdctl was not respected")
                theirs.end(signal.SIGINT)
                ours.await_output("mine")


def what_a_lock_runs_ends_before_its_lease(tools, directory):
    with Cluster(server_of(tools), 1, directory) as cluster:
        cluster.start()
        await_health(tools, cluster)
        ctl = [tools.lockstep, "--endpoints", cluster.nodes[0].client]
        stubborn = "trap 'echo asked' TERM; echo began; while :; do sleep 0.1; done"
        with Background(directory, ctl + ["lock", "one", "--ttl=3", "--", "sh", "-c", stubborn]) as lock:
            lock.await_output("began")
            cluster.nodes[0].kill()
            lost = time.monotonic()
            code = lock.process.wait(20)
            check(code == 1, "exit code %d" % code)
            check("asked" in lock.output(), lock.output())
            check(time.monotonic() - lost < 3 + 5.5, "it went on for too long")  # (--command-timeout is for the farewell)


def a_mirror_follows_and_checks_spare_other_keys(tools, directory):
    with Cluster(server_of(tools), 1, directory) as cluster:
        cluster.start()
        await_health(tools, cluster)
        ctl = [tools.lockstep, "--endpoints", cluster.nodes[0].client]

        def rows():
            return run(ctl + ["get", "", "--prefix"]).stdout.split()

        run(ctl + ["put", "a/1", "old"])
        with Background(directory, ctl + ["make-mirror", "--prefix=a/", "--dest-prefix=b/", cluster.nodes[0].client]):
            wait_until("the copy", lambda: rows() == ["a/1", "old", "b/1", "old"])
            run(ctl + ["put", "a/2", "new"])
            run(ctl + ["del", "a/1"])
            wait_until("the changes", lambda: rows() == ["a/2", "new", "b/2", "new"])
        for name in ("perf", "datascale"):
            done = run(ctl + ["check", name, "--prefix=a/"])
            check(done.returncode != 0 and "a/" in done.stderr and len(rows()) == 4, "%s uses a prefix with keys: %s" % (name, done.stderr))


def nobody_there_is_said_soon(tools, directory):
    nobody = "127.0.0.1:%d" % free_ports(1)[0]
    for words in (["get", "a"], ["watch", "a"], ["lock", "a"], ["elect", "a", "x"], ["elect", "a", "-l"], ["lease", "keep-alive", "1"],
                  ["endpoint", "status"], ["move-leader", "1"], ["leader", "transfer", "1"], ["upgrade", "finish"]):
        done = run([tools.lockstep, "--endpoints", nobody, "--command-timeout", "300ms"] + words)
        check(done.returncode == 3 and done.stderr, "%s: %d %s" % (words, done.returncode, done.stderr))


if __name__ == "__main__":
    if "--server" in sys.argv:
        at = sys.argv.index("--server")
        OURS_SERVES = sys.argv[at + 1] == "lockstep"
        del sys.argv[at:at + 2]
    main([with_etcd(test) for test in (
        lockstep_answers_as_etcdctl, a_watch_outlives_members, a_lock_has_one_holder,
        what_a_lock_runs_ends_before_its_lease, a_mirror_follows_and_checks_spare_other_keys, nobody_there_is_said_soon)])
