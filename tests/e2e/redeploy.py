#!/usr/bin/env python3
"""A ledger gets a stricter check without a new version, and keeps its acknowledged transfers."""

import glob
import os
import pathlib
import re
import shutil
import signal
import threading
import time

import ledger
from any_service import joiner
from support import check, main, run, wait_until

DIFFERS = r"replay refused: the entry at index \d+ of group 1 \(command: 'ledger.Ledger/Transfer' of .*previous program"
# From protocol 9 on, members compare their outcomes first, and do not diverge.
UNCOMPARED = ["--max-protocol-version", "8"]


def transfer(node, times):
    ledger.open_accounts(node)
    for _ in range(times):
        ledger.must(node, "Transfer", source=1, to=2, amount=100)


def expect_transfers(nodes, times):
    for node in nodes:
        check(ledger.balance(node, 2) == 10000 + 100 * times, node.name + " has lost transfers")


def expect_refusal(node, variant, message):
    """Returns the token of --accept-replay."""
    before = len(node.log())
    ledger.start([node], variant, wait=False)
    wait_until(node.name + " ends", lambda: not node.alive(), 60)
    log = node.log()[before:]
    check(node.kill() == 1 and re.search(message, log), log)
    return re.search(r"--accept-replay ([\w:]+)", log).group(1)


def another_build(program, directory):
    """Returns a copy with another build id and another constant."""
    image = bytearray(pathlib.Path(program).read_bytes().replace(b"above the limit", b"beyond my limit"))
    note = image.find(b"\3\0\0\0GNU\0", 0, 4096)
    if note >= 0:
        image[note + 8] ^= 1
    copy = pathlib.Path(directory, "rebuilt")
    copy.write_bytes(image)
    copy.chmod(0o700)
    return str(copy)


def has_diverged(node):
    return "has diverged" in ledger.call(node, "Stats").get("message", "")


def wipe(node, *names):
    node.kill()
    for name in names:
        shutil.rmtree(os.path.join(node.data_dir, "shard-0", name))


def outvote(cluster, wrong):
    """Starts the cluster, and lets the `wrong` members replay a confirmed transfer differently."""
    ledger.start(cluster.nodes)
    transfer(cluster.nodes[0], 1)
    for node in wrong:
        wipe(node, "state", "outcomes")
        ledger.start([node], "limit", wait=False)
        wait_until(node.name + " stops serving", lambda: has_diverged(node), 60)
        wait_until("the first member knows", lambda: "a majority has confirmed" in cluster.nodes[0].log(), 60)


def a_diverged_member_is_copied_only_on_request(tools, directory):
    with ledger.cluster(tools, directory, extra=UNCOMPARED) as cluster:
        node, backup = cluster.nodes[2], os.path.join(directory, "backup")
        outvote(cluster, [node])
        for one in cluster.nodes:
            one.kill()
        create = [tools.lockstep, "backup", "create", backup, "--data-dir", node.data_dir]
        refused = run(create)
        check(refused.returncode == 1 and "has diverged" in refused.stderr and not os.path.exists(backup), refused.stderr)
        node.command.append("--force-new-cluster")
        accept = ["--accept-replay", expect_refusal(node, "limit", "has diverged")]
        check(run(create + accept).returncode == 0, "no backup")
        node.command += accept
        ledger.start([node], "limit")
        expect_transfers([node], 0)


def rolling_restarts_keep_the_history(tools, directory):
    with ledger.cluster(tools, directory) as cluster:
        ledger.start(cluster.nodes)
        transfer(cluster.nodes[0], 50)
        expect_transfers(cluster.nodes, 50)
        for node in cluster.nodes:
            node.kill()
            expect_refusal(node, "limit", DIFFERS)
            ledger.start([node])
            check(node.terminate() == 0, "the stop failed")
            ledger.start([node], "limit")
        expect_transfers(cluster.nodes, 50)
        # This member replays the whole log, which the others have applied with the earlier setting.
        node = cluster.nodes[0]
        wipe(node, "state", "outcomes")
        ledger.start([node], "limit")
        expect_transfers(cluster.nodes, 50)
        check("replica.state_given_up" in node.log(), "the member did not fetch the state")
        check(not any("diverged" in node.log() for node in cluster.nodes), "a member has diverged")


def a_changed_setting_is_refused_on_the_first_member(tools, directory):
    with ledger.cluster(tools, directory) as cluster:
        ledger.start(cluster.nodes)
        first, _, node = cluster.nodes
        transfer(first, 1)
        # Otherwise the member may meet that transfer only after its restart.
        expect_transfers(cluster.nodes, 1)
        check(node.terminate() == 0, "the stop failed")
        ledger.start([node], "limit")
        ledger.must(first, "Transfer", source=1, to=2, amount=100)
        wait_until("the refusal", lambda: not node.alive(), 60)
        check(node.kill() == 1 and "start it with their flags, environment and libraries" in node.log(), node.log()[-2000:])
        ledger.start([node])
        expect_transfers(cluster.nodes, 2)
        check(not any("replica.diverged" in one.log() for one in cluster.nodes), "a member has diverged")


def a_member_that_joins_at_once_is_no_founder(tools, directory):
    with ledger.cluster(tools, directory) as cluster:
        ledger.start(cluster.nodes)
        first = cluster.nodes[0]
        ledger.open_accounts(first)
        cluster.nodes.append(new := joiner(first.command[:4], directory, "n4", first))
        ledger.start([new], "limit")
        for amount in [1] * 50 + [100]:
            ledger.must(first, "Transfer", source=1, to=2, amount=amount)
        wait_until("a reaction", lambda: re.search("replay refused|state_given_up|diverged", new.log()), 60)
        check(not any("replica.diverged" in one.log() for one in cluster.nodes), "a member has diverged")


def doctor_names_an_awaited_member_and_the_way_out(tools, directory):
    with ledger.cluster(tools, directory) as cluster:
        ledger.start(cluster.nodes)
        leader = wait_until("a leader", lambda: tools.leader(cluster.nodes))
        transfer(leader, 1)
        expect_transfers(cluster.nodes, 1)
        stopped, lost = (node for node in cluster.nodes if node is not leader)
        check(stopped.terminate() == 0, "the stop failed")
        # The leader cannot know whether the frozen member gets this transfer.
        lost.process.send_signal(signal.SIGSTOP)
        threading.Thread(target=ledger.call, args=(leader, "Transfer"), kwargs={"source": 1, "to": 2, "amount": 100}, daemon=True).start()
        wait_until("the leader steps down", lambda: "raft.role" in leader.log().rpartition('"role_name":"leader"')[2], 60)
        lost.kill()
        leader.terminate()
        present = [leader, stopped]
        program = another_build(leader.command[2], directory)
        for node in present:
            node.command[2] = program
        ledger.start(present, wait=False)

        def find_advice():
            text = run([tools.lockstep, "doctor", "--endpoints", cluster.endpoints()]).stdout
            return "the group waits for member" in text and re.search(r"--accept-replay\s+(build:\w+)", text)
        accept = ["--accept-replay", wait_until("doctor's finding", find_advice, 90).group(1)]
        for node in present:
            node.terminate()
            node.command += accept
        ledger.start(present)
        ledger.start([lost])
        expect_transfers(cluster.nodes, 2)
        check(not any("replica.diverged" in one.log() for one in cluster.nodes), "a member has diverged")


def a_claim_binds_a_member_that_returns_with_the_previous_build(tools, directory):
    with ledger.cluster(tools, directory) as cluster:
        ledger.start(cluster.nodes)
        leader = wait_until("a leader", lambda: tools.leader(cluster.nodes))
        transfer(leader, 1)
        expect_transfers(cluster.nodes, 1)
        absent, other = (node for node in cluster.nodes if node is not leader)
        present = [leader, other]
        check(absent.terminate() == 0, "the stop failed")
        # The others note the absence in their next round. Before that, they would wait for this member.
        time.sleep(3)
        ledger.must(leader, "Transfer", source=1, to=2, amount=100)
        # The next transfer stays in the leader's log until the new build commits it, and refuses it.
        other.process.send_signal(signal.SIGSTOP)
        threading.Thread(target=ledger.call, args=(leader, "Transfer"), kwargs={"source": 1, "to": 2, "amount": 100}, daemon=True).start()
        wait_until("the leader steps down", lambda: "raft.role" in leader.log().rpartition('"role_name":"leader"')[2], 60)
        leader.terminate()
        other.process.send_signal(signal.SIGCONT)
        other.terminate()
        program = another_build(leader.command[2], directory)
        for node in present:
            node.command[2] = program
        ledger.start(present, "limit")
        decider = wait_until("a leader", lambda: tools.leader(present))
        check(any('"is_claim":1' in node.log() for node in present), "no leader has claimed the entries")
        decider.kill()
        ledger.start([absent])
        expect_transfers([node for node in cluster.nodes if node is not decider], 2)
        ledger.start([decider], "limit")
        expect_transfers(cluster.nodes, 2)
        check(not any("replica.diverged" in one.log() for one in cluster.nodes), "a member has diverged")


def a_kill_right_after_the_answer_is_covered_in_backups_too(tools, directory):
    with ledger.cluster(tools, directory, 1) as cluster:
        node, backup = cluster.nodes[0], os.path.join(directory, "backup")
        ledger.start([node])
        transfer(node, 1)
        node.kill()
        expect_refusal(node, "limit", DIFFERS)
        check(run([tools.lockstep, "backup", "create", backup, "--data-dir", node.data_dir]).returncode == 0, "no backup")
        shutil.rmtree(node.data_dir)
        refused = run(node.command + ["--restore-from", backup])
        check(refused.returncode == 1 and re.search(DIFFERS, refused.stderr), refused.stderr)
        # This program lacks the state machine, and leaves the entries to the first start.
        restored = run([tools.lockstep, "backup", "restore", backup, "--data-dir", node.data_dir, "--name", node.name,
                        "--initial-cluster", cluster.initial, "--initial-advertise-peer-urls", "http://" + node.peer])
        check(restored.returncode == 0, restored.stderr)
        expect_refusal(node, "limit", DIFFERS)
        ledger.start([node])
        expect_transfers([node], 1)


def another_build_asks_before_it_replays_unrecorded_entries(tools, directory):
    with ledger.cluster(tools, directory, 1) as cluster:
        node = cluster.nodes[0]
        ledger.start([node])
        journal, = glob.glob(os.path.join(node.data_dir, "shard-0", "outcomes", "*"))
        size = os.path.getsize(journal)
        transfer(node, 3)
        node.kill()
        os.truncate(journal, size)  # as a power loss may
        node.command[2] = another_build(node.command[2], directory)
        node.command += ["--accept-replay", expect_refusal(node, "", "the program has changed since an unclean stop")]
        ledger.start([node])
        expect_transfers([node], 3)
        node.kill()
        expect_refusal(node, "limit", DIFFERS)


def a_broken_journal_stops_nothing_and_is_reported(tools, directory):
    with ledger.cluster(tools, directory, 1) as cluster:
        node = cluster.nodes[0]

        def is_reported():
            return "outcome journal" in run([tools.lockstep, "doctor", "--endpoints", node.client]).stdout

        ledger.start([node])
        transfer(node, 1)
        node.kill()
        journal = pathlib.Path(node.data_dir, "shard-0", "outcomes")
        shutil.rmtree(journal)
        journal.touch()
        ledger.start([node])
        check("replay.unverified" in node.log(), "the replay was silent")
        wait_until("doctor reports it", is_reported, 60)
        journal.unlink()
        wait_until("it recovers", lambda: not is_reported(), 60)
        node.kill()
        expect_refusal(node, "limit", DIFFERS)


if __name__ == "__main__":
    main([rolling_restarts_keep_the_history, a_kill_right_after_the_answer_is_covered_in_backups_too,
          another_build_asks_before_it_replays_unrecorded_entries, a_broken_journal_stops_nothing_and_is_reported,
          a_diverged_member_is_copied_only_on_request, a_changed_setting_is_refused_on_the_first_member,
          a_member_that_joins_at_once_is_no_founder,
          doctor_names_an_awaited_member_and_the_way_out, a_claim_binds_a_member_that_returns_with_the_previous_build])
