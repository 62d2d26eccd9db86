#!/usr/bin/env python3
"""Neither a changed type, a failing handler nor an odd request harms a typed service."""

import ledger
from support import check, main, run, wait_until


def admin(tools, cluster, *words):
    done = run([tools.lockstep, *words, "--endpoints", cluster.endpoints()])
    return done.returncode, done.stdout + done.stderr


def refused(answer, code, text):
    check(answer.get("code") == code and text in answer["message"], "expected %r: %s" % (text, answer))


def redeploy(nodes, variant):
    for node in nodes:
        node.terminate()
    ledger.start(nodes, variant)


def a_changed_type_is_refused(tools, directory):
    with ledger.cluster(tools, directory, 1) as cluster:
        node, = cluster.nodes
        ledger.start([node])
        ledger.open_accounts(node)
        ledger.must(node, "Schedule", source=1, to=2, amount=1, delay_ms=3600000)
        for variant, text in (("declared,unsigned", "its value was int64_t and is uint64_t"),
                              ("no-timer", "the timer 'scheduled' has pending work")):
            node.terminate()
            ledger.start([node], variant, wait=False)
            wait_until("the program is refused", lambda: not node.alive())
            check(node.process.returncode != 0 and text in node.log(), node.log()[-1000:])
        redeploy([node], "unsigned")
        refused(ledger.call(node, "Get", id=1), 13, "its value was int64_t and is uint64_t")
        code, text = admin(tools, cluster, "doctor")
        check(code != 0 and "balances" in text, text)
        redeploy([node], "declared")
        check(ledger.balance(node, 1) == 10000, "the refused programs changed the data")


def a_bad_command_fails_alone(tools, directory):
    with ledger.cluster(tools, directory) as cluster:
        node = cluster.nodes[0]
        ledger.start(cluster.nodes, "cut-memo,token")
        wait_until("the protocol is agreed", lambda: admin(tools, cluster, "upgrade", "finish")[0] == 0)
        ledger.open_accounts(node)
        refused(ledger.call(node, "Transfer", source=1, to=3, amount=1), 13, "threw")
        wait_until("the leader logs the exception", lambda: any("bad_optional_access" in one.log() for one in cluster.nodes))
        details, extra = {}, {"memo": "x" * 1000000}
        for _ in range(33):
            details = {"a": details}
            extra = {"extra": {**extra, "@type": "type.googleapis.com/ledger.Move"}}
        for fields, code, text in (({"memo": "no value"}, 13, "without a value"), ({"memo": "x" * 15 + "é"}, 13, "UTF-8"),
                                   ({"details": details}, 3, "nested too deeply"), (extra, 3, "nested too deeply"),
                                   ({**extra, "token": "wrong"}, 16, "needs a token")):
            refused(ledger.call(node, "Transfer", source=1, to=2, amount=1, **fields), code, text)
        for one in cluster.nodes:
            check(one.alive(), one.name + " ended")
            one.kill()
        ledger.start(cluster.nodes, "cut-memo,token")
        check([ledger.balance(one, 1) for one in cluster.nodes] == [10000] * 3, "a failed command had an effect")

        redeploy([node], "no-memory")
        wait_until("a transfer", lambda: ledger.call(cluster.nodes[1], "Transfer", source=1, to=2, amount=1) and not node.alive())
        check("bad_alloc" in node.log(), node.log()[-1000:])
        wait_until("the others apply it", lambda: int(ledger.call(cluster.nodes[1], "Get", id=2).get("balance", 0)) > 10000)


def a_failed_migration_leaves_the_old_version(tools, directory):
    with ledger.cluster(tools, directory) as cluster:
        node = cluster.nodes[0]
        ledger.start(cluster.nodes)
        ledger.open_accounts(node)
        ledger.must(node, "Transfer", source=1, to=2, amount=1, memo="text")
        redeploy(cluster.nodes, "v2,bad-migration")
        wait_until("the migration fails", lambda: "stoull" in admin(tools, cluster, "upgrade", "finish")[1])
        check([ledger.must(one, "Stats")["version"] for one in cluster.nodes] == [1] * 3, "the version changed")
        redeploy(cluster.nodes, "")
        check(ledger.must(node, "Last")["memo"] == "text", "the failed migration had an effect")
        redeploy(cluster.nodes, "v2")
        wait_until("the corrected migration", lambda: admin(tools, cluster, "upgrade", "finish")[0] == 0)
        check(ledger.must(node, "Last")["memo"] == "old: text", "the migration did not run once")


if __name__ == "__main__":
    main([a_changed_type_is_refused, a_bad_command_fails_alone, a_failed_migration_leaves_the_old_version])
