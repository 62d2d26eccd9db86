#!/usr/bin/env python3
"""HTTP on the client port: etcd's JSON gateway, compared with etcd's own, and the pages for monitors."""

import base64
import http.client
import json
import os
import re
import shutil
import socket

from ports import free_ports
from real_etcd import fetch_etcd
from support import Cluster, check, main, run, wait_until


def b64(text):
    return base64.b64encode(text.encode()).decode()


FOO, BAR, A, B, C, ROOT = map(b64, ("foo", "bar", "a", "b", "c", "root"))
PUT, RANGE, TXN, DELETE = "/v3/kv/put", "/v3/kv/range", "/v3/kv/txn", "/v3/kv/deleterange"

# Path, body and, where it matters, headers. What is no text is sent as JSON. A service that is not there yet is passed over; so
# revisions are compared of the first section alone.
KEYS = [
    (PUT, {"key": FOO, "value": BAR}),
    (PUT, {"key": FOO, "value": B, "prev_kv": True}),
    (RANGE, {"key": FOO}),
    (RANGE, {"key": B}),
    (RANGE, {"key": FOO, "revision": "99"}),
    (RANGE, {}),
    (RANGE, ""),
    (RANGE, "xx"),
    (RANGE, '{"key":"Zm9v"'),
    (RANGE, '{"key":"Zm9v"} behind it'),
    (RANGE, '{"key":"Zm9v","limit":"5","nobody":[{"knows":1}]}'),
    (RANGE, '{"key":"AA==","rangeEnd":"AA==","sortOrder":"DESCEND","keysOnly":true}'),
    (RANGE, '{"key":"AA==","range_end":"AA==","count_only":true}'),
    ("/v3beta/kv/range", {"key": FOO}),
    (TXN, {"compare": [{"key": FOO, "target": "VERSION", "version": "2"}],
           "success": [{"request_put": {"key": A, "value": B}}, {"request_range": {"key": FOO}},
                       {"request_delete_range": {"key": FOO, "prev_kv": True}}],
           "failure": [{"request_put": {"key": C}}]}),
    (TXN, {"success": [{"request_put": {"key": A}}, {"request_put": {"key": A}}]}),
    (TXN, {"success": [{"request_range": {"key": A}}]}),
    (TXN, {}),
    (TXN, {"success": [{}]}),
    (DELETE, {"key": A, "prev_kv": True}),
    (DELETE, {"key": A}),
    ("/v3/kv/compaction", {"revision": "2"}),
    ("/v3/kv/compaction", {"revision": "2"}),
    ("/v3/kv/compaction", {"revision": "77"}),
    (RANGE, {"key": FOO, "revision": "1"}),
    ("/v3/kv/nothing", {}),
    ("/v3/kv/range/", {}),
    ("/v3/", {}),
    ("/v3/cluster/member/list", {}),
    ("/v3/cluster/member/remove", {"ID": "5"}),
    ("/v3/cluster/member/update", {"ID": "5", "peerURLs": ["http://127.0.0.1:1"]}),
    ("/v3/cluster/member/promote", {"ID": "5"}),
    ("/v3/cluster/member/add", {"peerURLs": ["nonsense"]}),
    ("/v3/maintenance/alarm", {}),
    ("/v3/maintenance/alarm", {"action": "ACTIVATE", "memberID": "1", "alarm": "NOSPACE"}),
    (PUT, {"key": FOO, "value": BAR}),
    ("/v3/maintenance/alarm", {"action": "DEACTIVATE", "memberID": "1", "alarm": 1}),
    ("/v3/maintenance/defragment", {}),
    ("/v3/maintenance/transfer-leadership", {"targetID": "5"}),
]

LEASES = [
    ("/v3/lease/grant", {"ID": "7", "TTL": "100"}),
    ("/v3/lease/grant", {"ID": "7", "TTL": "100"}),
    ("/v3/lease/grant", {"ID": "8", "TTL": "9000000001"}),
    (PUT, {"key": B, "value": B, "lease": "7"}),
    ("/v3/lease/timetolive", {"ID": "7", "keys": True}),
    ("/v3/kv/lease/timetolive", {"ID": "6"}),
    ("/v3/lease/leases", {}),
    ("/v3/lease/keepalive", '{"ID":"7"}{"ID":"9"}\n{"ID":"7"}'),
    ("/v3/lease/keepalive", ""),
    ("/v3/lease/keepalive", "x"),
    ("/v3/lease/revoke", {"ID": "6"}),
    ("/v3/kv/lease/revoke", {"ID": "7"}),
    (RANGE, {"key": B}),
]

LOCKS = [("/v3/lock/unlock", {"key": b64("l/none")})]
ELECTIONS = [("/v3/election/leader", {"name": b64("e")})]

USERS = [
    ("/v3/auth/enable", {}),
    ("/v3/auth/disable", {}),
    ("/v3/auth/user/add", {"name": "root", "password": "p"}),
    ("/v3/auth/user/add", {"name": "root", "password": "p"}),
    ("/v3/auth/user/add", {"name": "", "password": "p"}),
    ("/v3/auth/enable", {}),
    ("/v3/auth/user/get", {"name": "nobody"}),
    ("/v3/auth/user/grant", {"user": "root", "role": "none"}),
    ("/v3/auth/role/add", {"name": "root"}),
    ("/v3/auth/role/add", {"name": "reader"}),
    ("/v3/auth/role/grant", {"name": "reader", "perm": {"permType": "READ", "key": FOO}}),
    ("/v3/auth/role/get", {"role": "reader"}),
    ("/v3/auth/role/get", {"role": "none"}),
    ("/v3/auth/role/list", {}),
    ("/v3/auth/user/grant", {"user": "root", "role": "root"}),
    ("/v3/auth/user/list", {}),
    ("/v3/auth/enable", {}),
    (RANGE, {"key": FOO}),
    (RANGE, {"key": FOO}, {"Authorization": "nonsense"}),
    ("/v3/auth/authenticate", {"name": "root", "password": "wrong"}),
    ("/v3/auth/authenticate", {"name": "root", "password": "p"}),
    (RANGE, {"key": FOO}, {"Authorization": "TOKEN"}),
    ("/v3/auth/user/delete", {"name": "root"}, {"Authorization": "TOKEN"}),
    ("/v3/auth/disable", {}, {"Authorization": "TOKEN"}),
]

# Streams without an end.
WATCHES = [
    ("/v3/watch", '{"create_request":{"key":"%s","start_revision":"3"}}' % FOO),
    ("/v3/watch", '{"create_request":{"key":"%s"}}{"create_request":{"key":"%s"}}' % (A, B)),
    ("/v3/watch", '{"create_request":{"key":"%s","start_revision":"1"}}' % FOO),
]


def ask(address, method, path, body="", headers=None, timeout=20):
    """Status, body and headers."""
    connection = http.client.HTTPConnection(address, timeout=timeout)
    connection.request(method, path, body if isinstance(body, (str, bytes)) else json.dumps(body), headers or {})
    answer = connection.getresponse()
    return answer.status, answer.read().decode(), answer.headers


def normalise(text, hides_revisions):
    """What may differ: ids, terms, ports, tokens, and how much of a lease has passed."""
    text = re.sub(r'"(cluster_id|member_id|raft_term|token)":"[^"]*"', r'"\1":N', text)
    text = re.sub(r'"ID":"\d{9,}"', '"ID":N', text)
    text = text.replace('"TTL":"99"', '"TTL":"100"')
    if hides_revisions:
        text = re.sub(r'"revision":"\d+"', '"revision":N', text)
    return re.sub(r"127\.0\.0\.1:\d{4,}", "HOST", text)


def is_there(address, path):
    """Whether somebody serves the method. (The body makes no sense, so nothing happens.)"""
    return "unknown service" not in ask(address, "POST", path, "x")[1]


def told(address, section):
    token, all_answers = "", []
    for path, body, *headers in section:
        given = {name: value.replace("TOKEN", token) for name, value in (headers[0] if headers else {}).items()}
        if "/cluster/member/" in path:
            # etcd 3.4 answers a change of members before its Raft counts it as applied, and drops a second one that comes in between.
            # Listing alarms goes through the log, so it returns after that.
            ask(address, "POST", "/v3/maintenance/alarm", {}, given)
        status, text, _ = ask(address, "POST", path, body, given)
        if path.endswith("/alarm"):  # etcd has a header here from 3.5 on
            text = re.sub(r'"header":{[^}]*},?', "", text)
        found = re.search(r'"token":"([^"]*)"', text)
        token = found.group(1) if found else token
        all_answers.append("%d %s" % (status, normalise(text, section is not KEYS)))
    return all_answers


def first_lines(address, path, body):
    """What comes until there is silence."""
    connection = http.client.HTTPConnection(address, timeout=2)
    connection.request("POST", path, body)
    answer = connection.getresponse()
    lines = []
    try:
        while line := answer.readline().decode():
            lines.append(normalise(line, False))
    except TimeoutError:
        pass
    answer.close()
    connection.close()
    return "%d %s" % (answer.status, "".join(lines))


def is_healthy(address):
    try:
        return ask(address, "GET", "/health")[0] == 200
    except OSError:
        return False


def serving(command, directory, name, extra=()):
    """A cluster of one node that is healthy."""
    os.mkdir(os.path.join(directory, name))
    cluster = Cluster(command, 1, os.path.join(directory, name), token=name, extra=extra)
    cluster.start()
    wait_until("a node that is healthy", lambda: is_healthy(cluster.nodes[0].client), 30)
    return cluster


def every_answer_is_etcds(tools, directory):
    with serving([tools.etcd], directory, "theirs") as theirs, serving(tools.serve, directory, "ours") as ours:
        addresses = [cluster.nodes[0].client for cluster in (theirs, ours)]
        missing, differing, compared = [], [], 0
        for section in (KEYS, WATCHES, LEASES, LOCKS, ELECTIONS, USERS):
            if not is_there(addresses[1], section[0][-2]):
                missing.append(section[0][-2])
                continue
            if section is WATCHES:
                want, have = ([first_lines(address, *one) for one in section] for address in addresses)
            else:
                want, have = (told(address, section) for address in addresses)
            compared += len(section)
            differing += ["%s\n--- etcd\n%s\n--- lockstep\n%s" % differs
                          for differs in zip(map(str, section), want, have) if differs[1] != differs[2]]
        check(not differing, "%d of %d answers differ:\n%s" % (len(differing), compared, "\n".join(differing)))
        print("      %d requests%s" % (compared, "; not there yet: " + ", ".join(missing) if missing else ""))


def pages_tell_monitors_what_they_want_to_know(tools, directory):
    port = free_ports(1)[0]
    with serving(tools.serve, directory, "n", ["--listen-metrics-urls", "http://127.0.0.1:%d" % port]) as cluster:
        client = cluster.nodes[0].client
        for address in (client, "127.0.0.1:%d" % port):
            def get(path):
                return ask(address, "GET", path)[:2]
            check(get("/health") == (200, '{"health":"true","reason":""}'), get("/health"))
            check(get("/health?serializable=true")[0] == 200, "not healthy by itself")
            check(get("/livez") == get("/readyz") == get("/readyz/linearizable_read") == (200, "ok\n"), get("/readyz"))
            verbose = "[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\n[+]non_learner ok\nok\n"
            check(get("/readyz?verbose") == (200, verbose), get("/readyz?verbose"))
            check(get("/livez?verbose") == (200, "[+]serializable_read ok\nok\n"), get("/livez?verbose"))
            check(list(json.loads(get("/version")[1])) == ["etcdserver", "etcdcluster", "storage"], get("/version"))
            check("\nlockstep_has_leader 1\n" in get("/metrics")[1], get("/metrics")[1][:500])
            check("/v3/" in get("/")[1] and get("/nothing")[0] == 404, get("/"))
            check(ask(address, "POST", "/health")[:2] == (405, "Method Not Allowed\n"), "POST /health")
        for alarm in ("NOSPACE", "CORRUPT"):
            raised = {"action": "ACTIVATE", "memberID": "1", "alarm": alarm}
            check(ask(client, "POST", "/v3/maintenance/alarm", raised)[0] == 200, "no alarm")
        excluded = "/health?exclude=NOSPACE"
        check(ask(client, "GET", excluded)[:2] == (503, '{"health":"false","reason":"ALARM CORRUPT"}'), ask(client, "GET", excluded))
        check(ask(client, "GET", excluded + "&exclude=CORRUPT")[0] == 200, "an alarm that was excluded counts")
        failed = "[-]data_corruption failed: alarm activated: CORRUPT\n\n"
        check(ask(client, "GET", "/readyz/data_corruption")[:2] == (503, failed), ask(client, "GET", "/readyz/data_corruption"))


def curl_is_answered_however_it_asks(tools, directory):
    if shutil.which("curl") is None:
        return print("      no curl here: left out")
    certs = os.path.join(directory, "certs")
    os.mkdir(certs)
    for words in (["ca"], ["issue", "n", "--hosts", "127.0.0.1"]):
        check(run([tools.lockstep, "cert"] + words + ["--out", certs]).returncode == 0, "no certificate")
    pair = os.path.join(certs, "n")
    files = {"cert-file": pair + ".pem", "key-file": pair + "-key.pem"}
    flags = ["--%s%s=%s" % (port, name, path) for port in ("", "peer-") for name, path in files.items()]
    flags.append("--peer-trusted-ca-file=" + os.path.join(certs, "ca.pem"))
    with Cluster(tools.serve, 1, directory) as plain, Cluster(tools.serve, 1, certs, scheme="https", extra=flags) as secured:
        for cluster, scheme in ((plain, "http"), (secured, "https")):
            cluster.start()
            url = "%s://%s" % (scheme, cluster.nodes[0].client)

            def curl(*words, body=""):
                done = run(["curl", "-sS", "--max-time", "10", "--cacert", os.path.join(certs, "ca.pem"), *words], stdin=body)
                return done.stdout + done.stderr
            for version in ("--http1.0", "--http1.1", "--http2", "--http2-prior-knowledge"):
                wait_until("health over " + version, lambda: curl(version, url + "/health") == '{"health":"true","reason":""}', 20)
                said = curl(version, url + PUT, "-d", "@-", body=json.dumps({"key": FOO, "value": "A" * 400000}))
                check('"revision"' in said, "%s %s" % (version, said))
                said = curl(version, url + RANGE, "-d", '{"key":"%s"}' % FOO)
                check(json.loads(said)["kvs"][0]["value"] == "A" * 400000, "%s %s" % (version, said[:200]))


def flags_say_who_may_ask(tools, directory):
    def refusal(name, extra, path="/health", headers=None, method="GET"):
        with serving(tools.serve, directory, name, extra) as cluster:
            return ask(cluster.nodes[0].client, method, path, "{}", headers)
    status, text, _ = refusal("hosts", ["--host-whitelist", "127.0.0.1"], headers={"Host": "evil.example:80"})
    check(status == 421 and '--host-whitelist "evil.example"' in text, text)
    _, _, headers = refusal("origins", ["--cors", "http://a:1"], headers={"Origin": "http://a:1"})
    check(headers["Access-Control-Allow-Origin"] == "http://a:1", headers)
    status, _, headers = refusal("open", [], method="OPTIONS", path=RANGE)
    check(status == 200 and headers["Access-Control-Allow-Origin"] == "*", headers)
    check(refusal("no-gateway", ["--enable-grpc-gateway=false"], RANGE, method="POST")[0] in (404, 405), "there is a gateway")
    done = run(tools.serve + ["--cors", "nobody", "--data-dir", os.path.join(directory, "never")])
    check(done.returncode == 2 and "--cors: 'nobody' is no origin" in done.stderr, done.stderr)


def raw(address, bytes_sent):
    """All that is answered until the end of the connection."""
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), timeout=20) as connection:
        try:
            connection.sendall(bytes_sent)
        except OSError:
            pass  # who is refused need not be listened to
        answer = b""
        try:
            while piece := connection.recv(65536):
                answer += piece
        except OSError:
            pass
        return answer.decode(errors="replace")


def post(body, *headers):
    return ("POST %s HTTP/1.1\r\nHost: x\r\n%s\r\n" % (RANGE, "".join(header + "\r\n" for header in headers))).encode() + body


def bad_bodies_are_refused_and_hurt_nobody(tools, directory):
    with serving(tools.serve, directory, "n") as cluster:
        node = cluster.nodes[0]
        before = node.resident_bytes()
        good = b'{"key":"Zm9v"}'
        length = "Content-Length: %d"
        for what, sent, words in (
                ("deeply nested", post(b"[" * 4000000, length % 4000000, "Connection: close"), ["400 Bad Request", "exceeded max depth"]),
                ("wrong base64", post(b'{"key":"*"}', length % 11, "Connection: close"),
                 ["400 Bad", "illegal base64 data at input byte 0"]),
                ("100 MB", post(b"x" * 100000000, length % 100000000), ["413 "]),
                ("chunked, without an end", post((b"100000\r\n" + b"x" * 0x100000 + b"\r\n") * 20, "Transfer-Encoding: chunked"), ["413 "]),
                ("no length", post(b"", "Connection: close"), ["400 Bad", "key is not provided"]),
                ("chunked", post(b"e\r\n" + good + b"\r\n0\r\n\r\n", "Transfer-Encoding: chunked", "Connection: close"),
                 ["200 OK", '"header"']),
                ("told to go on", post(good, length % 14, "Expect: 100-continue", "Connection: close"), ["200 OK", '"header"']),
                ("pipelined", post(good, length % 14) * 20 + post(good, length % 14, "Connection: close"), ["200 OK"] * 21)):
            answer = raw(node.client, sent)
            for word in set(words):
                check(answer.count(word) >= words.count(word), "%s: '%s' is not in: %s" % (what, word, answer[:500]))
        check(node.alive() and tools.put(node, "k", "1").returncode == 0, node.log()[-500:])
        check(node.resident_bytes() - before < 100 << 20, "the node has grown by %d MB" % ((node.resident_bytes() - before) >> 20))


def a_large_answer_is_whole(tools, directory):
    with serving(tools.serve, directory, "n") as cluster:
        address = cluster.nodes[0].client
        values = [base64.b64encode(os.urandom(1000 if i % 2 else 1000000)).decode() for i in range(20)]
        for i, value in enumerate(values):
            check(ask(address, "POST", PUT, {"key": b64("big%02d" % i), "value": value})[0] == 200, "no put")
        status, text, _ = ask(address, "POST", RANGE, {"key": b64("big"), "range_end": b64("bih")})
        check(status == 200 and [kv["value"] for kv in json.loads(text)["kvs"]] == values, "something else came back")


def each_message_of_a_stream_is_one_chunk(tools, directory):
    """etcd3gw parses each chunk as one message."""
    with serving(tools.serve, directory, "lockstep") as cluster:
        address = cluster.nodes[0].client
        ask(address, "POST", "/v3/kv/put", {"key": b64("k"), "value": b64("v")})
        watches = json.dumps({"create_request": {"key": b64("k"), "start_revision": 1}}) * 20
        with socket.create_connection(address.split(":"), timeout=20) as connection, connection.makefile("rb") as response:
            connection.sendall(f"POST /v3/watch HTTP/1.1\r\nHost: {address}\r\nContent-Length: {len(watches)}\r\n\r\n{watches}".encode())
            while response.readline().strip():
                pass
            for _ in range(40):
                chunk = response.read(int(response.readline(), 16) + 2)
                check(chunk.count(b'"result"') == 1 and "result" in json.loads(chunk), chunk)


if __name__ == "__main__":
    def answers_of_etcd_and_ours_are_equal(tools, directory):
        tools.etcd, why = fetch_etcd(tools.build)
        if tools.etcd is None:
            return print("      left out: " + why)
        return every_answer_is_etcds(tools, directory)
    main([answers_of_etcd_and_ours_are_equal, pages_tell_monitors_what_they_want_to_know, curl_is_answered_however_it_asks,
          flags_say_who_may_ask, bad_bodies_are_refused_and_hurt_nobody, a_large_answer_is_whole, each_message_of_a_stream_is_one_chunk])
