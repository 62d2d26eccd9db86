#!/usr/bin/env python3
"""Users, roles and tokens: what etcdctl says to three nodes of ours and three of etcd, and what restarts leave."""

import copy
import http.client
import json
import os

from compare_etcd import await_etcd, compare, replies
from large_results import call, must
from real_etcd import with_etcd
from support import Cluster, check, main, run, wait_until
from tls import authority, issue, secured

# One etcdctl command a line; what stands behind "<<" is its standard input. Where ours follows etcd's newer releases and not 3.4, the
# command is missing here: what needs a user, and which ranges may be granted (docs/operations/users.md).
SCRIPT = r"""
auth disable
user add root:rootpw
user add root:again
user add ''
user add plain --interactive=false << secret\n
user add nopass --no-password
user list
user list -w json
user get root
user get nobody
user get plain --detail
role add r
role add r
role add ''
role list
role list -w json
role get r
role get nothing
role get root
role grant-permission r read foo
role grant-permission r readwrite bar baz
role grant-permission r write pre/ --prefix
role grant-permission r read x --from-key
role grant-permission r readwrite foo
role grant-permission nothing read foo
role grant-permission r sometimes foo
role get r
role get r -w json
role revoke-permission r foo
role revoke-permission r foo
role revoke-permission nothing foo
role grant-permission r readwrite foo
user grant-role plain r
user grant-role plain r
user grant-role plain nothing
user grant-role nobody r
user revoke-role plain nothing
user get plain
user get plain -w json
user get plain --detail
put foo 1
put other 1
put pre/1 1
auth enable
auth enable --user root:rootpw
get foo
put foo 2
del foo
user list
role list
auth disable
txn << \n\nput foo x\n\n\n
get foo --user root:wrong
get foo --user nobody:x
get foo --user nopass:x
get foo --user plain:secret
get foo --user plain --password secret
put foo 3 --user plain:secret
put foo 3 --prev-kv --user plain:secret
get other --user plain:secret
get "" --prefix --user plain:secret
get bar baz --user plain:secret
get bar bazz --user plain:secret
get bar baz/ --user plain:secret
get x --from-key --user plain:secret
get w --from-key --user plain:secret
put x 1 --user plain:secret
get pre/1 --user plain:secret
put pre/1 2 --user plain:secret
put pre/1 2 --prev-kv --user plain:secret
del pre/ --prefix --user plain:secret
del pre/ --prefix --prev-kv --user plain:secret
del bar baz --user plain:secret
txn --user plain:secret << version("foo") = "1"\n\nget foo\n\nget foo\n\n
txn --user plain:secret << version("other") = "1"\n\nget foo\n\nget foo\n\n
txn --user plain:secret << version("foo") = "1"\n\nget foo\n\nget other\n\n
txn --user plain:secret << version("foo") > "0"\n\nput foo 9\n\nput other 9\n\n
user list --user plain:secret
user get plain --user plain:secret
user get root --user plain:secret
role get r --user plain:secret
role get root --user plain:secret
role list --user plain:secret
user add more:x --user plain:secret
role add more --user plain:secret
user grant-role plain root --user plain:secret
auth disable --user plain:secret
endpoint health --user plain:secret
endpoint health --user root:rootpw
endpoint status --user root:rootpw
member list --user root:rootpw
defrag --user root:rootpw
compaction 2 --user root:rootpw
get other --user root:rootpw
put other 2 --user root:rootpw -w json
user passwd plain --interactive=false --user root:rootpw << other\n
get foo --user plain:secret
get foo --user plain:other
user revoke-role plain r --user root:rootpw
get foo --user plain:other
user grant-role plain r --user root:rootpw
role revoke-permission r bar baz --user root:rootpw
get bar baz --user plain:other
role delete r --user root:rootpw
role delete r --user root:rootpw
user get plain --user root:rootpw
get foo --user plain:other
user delete root --user root:rootpw
user revoke-role root root --user root:rootpw
role delete root --user root:rootpw
user delete plain --user root:rootpw
user delete plain --user root:rootpw
get foo --user plain:other
alarm list --user root:rootpw
auth disable --user root:rootpw
get foo
get foo --user plain:other
auth enable
auth disable --user root:rootpw
user delete root
user list
auth enable
""".strip().split("\n")


def every_answer_is_etcds(tools, directory):
    answers = []
    for command, token in (([tools.etcd], "theirs"), (tools.serve, "ours")):
        below = os.path.join(directory, token)
        os.mkdir(below)
        with Cluster(command, 3, below, token=token) as cluster:
            cluster.start()
            await_etcd(tools, cluster)
            wait_until("all members' client URLs", lambda cluster=cluster: run(
                [tools.etcdctl, "--endpoints", cluster.nodes[0].client, "member", "list"]).stdout.count("http://") == 6)
            answers.append(replies(tools, cluster, SCRIPT))
    compare(SCRIPT, *answers)


def certificates_name_their_users(tools, directory):
    """With --client-cert-auth, whoever shows no password is whom the certificate names."""
    tools = copy.copy(tools)  # its flags are for this cluster alone
    certs = authority(tools, directory)
    with Cluster(tools.serve, 1, directory, scheme="https", extra=secured(tools, certs)) as cluster:
        node = cluster.nodes[0]

        def etcdctl(certificate, *words):
            flags = ["--cacert", os.path.join(certs, "ca.pem"), "--cert", certificate + ".pem", "--key", certificate + "-key.pem"]
            done = run([tools.etcdctl, "--endpoints", "https://" + node.client] + flags + list(words))
            return done.stdout + done.stderr
        root, ann, stranger = (issue(tools, certs, name) for name in ("root", "ann", "stranger"))
        tools.client_flags = ["--cacert", os.path.join(certs, "ca.pem"), "--cert", root + ".pem", "--key", root + "-key.pem"]
        node.start()
        tools.await_leader(cluster.nodes)
        for words in (["user", "add", "root", "--no-password"], ["user", "grant-role", "root", "root"],
                      ["user", "add", "ann", "--no-password"], ["role", "add", "r"], ["user", "grant-role", "ann", "r"],
                      ["role", "grant-permission", "r", "readwrite", "hers"], ["auth", "enable"]):
            said = etcdctl(stranger, *words)
            check("Error" not in said, "%s: %s" % (words, said))
        check("OK" in etcdctl(ann, "put", "hers", "1"), "ann may not write what is hers")
        check("permission denied" in etcdctl(ann, "put", "other", "1"), "ann may write what is not")
        check("permission denied" in etcdctl(stranger, "put", "hers", "1"), "who is no user may write")
        check("OK" in etcdctl(root, "put", "other", "1"), "root may not write")
        check("permission denied" in etcdctl(ann, "auth", "disable"), "ann may open everything")
        check("Authentication Disabled" in etcdctl(root, "auth", "disable"), "root may not")


def json_web_tokens_and_restarts(tools, directory):
    """Members that share a key pair; users and rights are there again after all have been down."""
    pair = issue(tools, authority(tools, directory), "tokens")
    jwt = "jwt,sign-method=ES256,pub-key=%s.pem,priv-key=%s-key.pem,ttl=3s" % (pair, pair)
    with Cluster(tools.serve, 3, directory, extra=["--auth-token", jwt]) as cluster:
        def etcdctl(*words):
            done = run([tools.etcdctl, "--endpoints", cluster.endpoints()] + list(words))
            return done.stdout + done.stderr
        cluster.start()
        tools.await_leader(cluster.nodes)
        for words in ("user add root:r", "user grant-role root root", "user add ann:a", "auth enable"):
            said = etcdctl(*words.split())
            check("Error" not in said, "%s: %s" % (words, said))
        for node in cluster.nodes:
            node.kill()
        cluster.start()
        wait_until("a member that answers", lambda: "OK" in etcdctl("--user", "root:r", "put", "k", "1"))
        check("permission denied" in etcdctl("--user", "ann:a", "get", "k"), "ann may read")
        check("user name is empty" in etcdctl("get", "k"), "nobody may read")
        secrets = [secret for secret in ("$2a$", "eyJ") for node in cluster.nodes if secret in node.log()]
        check(not secrets, "%s is in a log" % secrets)


def leases_belong_to_whoever_may_write_their_keys(tools, directory):
    with Cluster(tools.serve, 3, directory) as cluster:
        def etcdctl(who, *words):
            node = cluster.nodes[len(words) % 3]
            done = run([tools.etcdctl, "--endpoints", node.client] + (["--user", who] if who else []) + list(words))
            return done.stdout + done.stderr
        cluster.start()
        tools.await_leader(cluster.nodes)
        lease = etcdctl("", "lease", "grant", "600").split()[1]
        for words in ("user add root:r", "user grant-role root root", "user add ann:a", "role add r", "user grant-role ann r",
                      "role grant-permission r readwrite hers", "put hers 1 --lease=" + lease, "auth enable"):
            said = etcdctl("", *words.split())
            check("Error" not in said, "%s: %s" % (words, said))
        for words in (["keep-alive", "--once", lease], ["timetolive", lease, "--keys"], ["list"]):
            check(lease in etcdctl("ann:a", "lease", *words), "ann may not %s" % words)
        check("OK" in etcdctl("root:r", "put", "other", "1", "--lease=" + lease), "root may not put")
        for words in (["keep-alive", "--once", lease], ["timetolive", lease, "--keys"], ["list"], ["revoke", lease]):
            said = etcdctl("ann:a", "lease", *words)
            check("permission denied" in said, "ann may %s: %s" % (words, said))
        check(lease in etcdctl("ann:a", "lease", "timetolive", lease), "ann may not ask how long it lasts")

        def last_index():
            return json.loads(etcdctl("root:r", "endpoint", "status", "-w", "json"))[0]["Status"]["raftIndex"]
        check(lease in etcdctl("root:r", "lease", "keep-alive", "--once", lease), "root may not renew it")
        before = last_index()
        done = run([os.path.join(os.path.dirname(tools.lockstep), "lockstep-bench"), "keep-alive", "--endpoints", cluster.nodes[0].client,
                    *"--leases 1 --clients 1 --connections 1 --count 200 --warm-up 0 --user root:r".split()])
        entries = last_index() - before  # with the ticks of the leases' clock
        check(done.returncode == 0 and 200 <= entries < 400, "200 renewals took %d log entries. %s" % (entries, done.stderr))
        check("revoked" in etcdctl("root:r", "lease", "revoke", lease), "root may not revoke it")


def members_are_found_before_the_login(tools, directory):
    with Cluster(tools.serve, 1, directory) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        node = cluster.nodes[0]
        wait_until("the client URLs", lambda: "clientURLs" in must(node, "cluster/member/list")["members"][0])
        for words in ("user add root:r", "user grant-role root root", "auth enable", "--user root:r endpoint status --cluster",
                      "--user root:r endpoint health --cluster", "--user root:r member list"):
            done = run([tools.etcdctl, "--endpoints", node.client, *words.split()])
            check(done.returncode == 0, "%s: %s" % (words, done.stderr))
        check(node.peer in done.stdout, "root sees no peer URL: " + done.stdout)
        member, = must(node, "cluster/member/list")["members"]
        check(member == {"name": node.name, "clientURLs": ["http://" + node.client]}, member)
        check("user name is empty" in call(node, "maintenance/status").get("message", ""), "the status needs no login")
        done = run([tools.lockstep, "member", "list", "--endpoints", node.client])
        check("user name is empty" in done.stderr, "lockstep shows a partial list: " + done.stdout)


def changes_are_noted_and_users_are_slowed_down(tools, directory):
    """--audit-log and --user-rate-limit: what was changed by whom, also after a crash; nobody alters it unnoticed."""
    with Cluster(tools.serve, 1, directory, extra=["--audit-log", "--user-rate-limit", "5"]) as cluster:
        node = cluster.nodes[0]
        path = os.path.join(node.data_dir, "audit.log")

        def etcdctl(who, *words):
            done = run([tools.etcdctl, "--endpoints", node.client] + (["--user", who] if who else []) + list(words))
            return done.stdout + done.stderr

        def verify(*flags):
            return run([tools.lockstep, "audit", "verify", path] + list(flags))
        cluster.start()
        tools.await_leader(cluster.nodes)
        for words in ("user add root:secret", "user grant-role root root", "user add ann:hidden", "put a private", "auth enable"):
            said = etcdctl("", *words.split())
            check("Error" not in said, "%s: %s" % (words, said))
        wait_until("ann to be refused", lambda: "permission denied" in etcdctl("ann:hidden", "get", "a"))
        etcdctl("root:secret", "get", "a")
        done = verify()
        check(done.returncode == 0, "a log that nobody touched: " + done.stderr)
        known = done.stdout.split("hash is ")[1].split()[0]
        node.kill()
        with open(path, "a") as file:
            file.write('{"ts":"half a li')  # as a crash leaves it
        node.start()
        wait_until("a put by root", lambda: "OK" in etcdctl("root:secret", "put", "b", "private"))
        done = verify("--known", known)
        check(done.returncode == 0, "after a crash: " + done.stdout + done.stderr)
        with open(path) as file:
            lines = file.read().splitlines()
        noted = [(line["user"], line["method"].split("/")[-1], line["code"]) for line in map(json.loads, lines)
                 if line["code"] in (0, 7)]  # (Some came while there was no leader.)
        expected = [("", "UserAdd", 0), ("", "UserGrantRole", 0), ("", "UserAdd", 0), ("", "Put", 0), ("", "AuthEnable", 0),
                    ("ann", "Range", 7), ("root", "Put", 0)]
        check([one for one in noted if one[1] != "Authenticate"] == expected, "noted: %s" % noted)
        text = "\n".join(lines)
        check(not [word for word in ("secret", "hidden", "private", "cHJpdmF0") if word in text], "secrets: " + text)

        def post(path, body, **headers):
            connection.request("POST", "/v3" + path, json.dumps(body), headers)
            answer = connection.getresponse()
            return answer.status, json.loads(answer.read())
        connection = http.client.HTTPConnection(node.client)
        tokens = [post("/auth/authenticate", {"name": name, "password": password})[1]["token"]
                  for name, password in (("root", "secret"), ("ann", "hidden"))]
        statuses = [post("/kv/range", {"key": "YQ=="}, Authorization=tokens[0])[0] for _ in range(200)]
        check(statuses[0] == 200 and statuses.count(429) > 20, "200 requests at once: %d were refused" % statuses.count(429))
        check(post("/kv/range", {"key": "YQ=="}, Authorization=tokens[1])[0] == 403, "ann pays for root")
        with open(path, "w") as file:
            file.write(text.replace('"ann"', '"bob"') + "\n")
        done = verify()
        check(done.returncode == 1 and "line " in done.stderr, "a name that was changed: " + done.stdout)
        with open(path, "w") as file:
            file.write("\n".join(lines[:2]) + "\n")
        check(verify().returncode == 0 and verify("--known", known).returncode == 1, "lines that were cut off")


def users_have_so_much_space_and_no_more(tools, directory):
    """--user-space-limit: by three members and a restart, until something is deleted."""
    with Cluster(tools.serve, 3, directory, extra=["--user-space-limit", "10000"]) as cluster:
        def etcdctl(who, *words, stdin=""):
            node = cluster.nodes[len(words[-1]) % 3]
            done = run([tools.etcdctl, "--endpoints", node.client] + (["--user", who] if who else []) + list(words), stdin)
            return done.stdout + done.stderr
        cluster.start()
        tools.await_leader(cluster.nodes)
        for words in ("user add root:r", "user grant-role root root", "user add ann:a", "role add hers", "user grant-role ann hers",
                      "role grant-permission hers readwrite a/ --prefix", "put a/old " + "v" * 4000, "auth enable"):
            said = etcdctl("", *words.split())
            check("Error" not in said, "%s: %s" % (words, said))
        refused = "etcdserver: mvcc: database space exceeded: "
        check("OK" in etcdctl("ann:a", "put", "a/1", "v" * 5000), "ann may not put what fits in")
        for size in (2000, 2001, 2002):
            said = etcdctl("ann:a", "put", "a/2", "v" * size)
            check(refused in said and "--user-space-limit" in said and "delete" in said, "a put of too much: " + said)
        said = etcdctl("ann:a", "txn", stdin='version("a/1") = "0"\n\nget a/1\n\nput a/2 %s\n\n' % ("v" * 2000))
        check(refused in said, "a transaction that puts too much: " + said)
        check("OK" in etcdctl("ann:a", "put", "a/1", "w" * 5000), "ann may not put as much as there is")
        check("permission denied" in etcdctl("ann:a", "put", "b", "1"), "ann may write what is not hers")
        check("OK" in etcdctl("root:r", "put", "b", "v" * 20000), "root has a limit")
        for node in cluster.nodes:
            node.kill()
        cluster.start()
        wait_until("a member that answers", lambda: "OK" in etcdctl("root:r", "put", "b", "1"))
        for size in (2000, 2001, 2002):
            wait_until("a refusal after the restart", lambda size=size: refused in etcdctl("ann:a", "put", "a/2", "v" * size))
        check("1" in etcdctl("ann:a", "del", "a/old"), "ann may not delete")
        for size in (2000, 2001, 2002):
            said = etcdctl("ann:a", "put", "a/2", "v" * size)
            check("OK" in said, "after something was deleted: " + said)


if __name__ == "__main__":
    main([with_etcd(every_answer_is_etcds), certificates_name_their_users, json_web_tokens_and_restarts,
          leases_belong_to_whoever_may_write_their_keys, changes_are_noted_and_users_are_slowed_down,
          users_have_so_much_space_and_no_more, members_are_found_before_the_login])
