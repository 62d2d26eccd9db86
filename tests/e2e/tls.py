#!/usr/bin/env python3
"""TLS on both ports: who gets in, who does not, and certificates that are replaced while it runs."""

import http.client
import json
import os
import re
import shutil
import socket
import ssl
import time

from ports import free_ports
from support import Cluster, Node, check, main, run, wait_until


def authority(tools, directory, name="certs"):
    """A directory with an authority of its own."""
    certs = os.path.join(directory, name)
    os.mkdir(certs)
    made(run([tools.lockstep, "cert", "ca", "--out", certs]))
    return certs


def made(done):
    check(done.returncode == 0, done.stderr)


def issue(tools, certs, name, *extra):
    made(run([tools.lockstep, "cert", "issue", name, "--hosts", "127.0.0.1,localhost", "--out", certs, *extra]))
    return os.path.join(certs, name)


def secured(tools, certs, more=()):
    """The flags of a node, by its name; its certificate is issued on the way."""
    def flags(name):
        pair = issue(tools, certs, name)

        def files(prefix):
            return [prefix + "cert-file", pair + ".pem", prefix + "key-file", pair + "-key.pem",
                    prefix + "trusted-ca-file", os.path.join(certs, "ca.pem"), prefix + "client-cert-auth"]
        return files("--") + files("--peer-") + list(more)
    return flags


def use_certificate(tools, certs, name="client"):
    pair = issue(tools, certs, name)
    tools.client_flags = ["--cacert", os.path.join(certs, "ca.pem"), "--cert", pair + ".pem",
                          "--key", pair + "-key.pem"]


def clients_and_members_with_certificates_work_together(tools, directory):
    certs = authority(tools, directory)
    use_certificate(tools, certs)
    with Cluster(tools.serve, 3, directory, scheme="https", extra=secured(tools, certs)) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        for i, node in enumerate(cluster.nodes):
            check(tools.put(node, "k%d" % i, "v").returncode == 0, "put at " + node.name)
        if tools.etcdctl:
            done = run([tools.etcdctl, "--endpoints", ",".join("https://" + node.client for node in cluster.nodes)]
                       + tools.client_flags + ["get", "k", "--prefix", "--keys-only"])
            check(done.stdout.split() == ["k0", "k1", "k2"], done.stdout + done.stderr)
        leader = tools.leader(cluster.nodes)
        leader.kill()
        others = [node for node in cluster.nodes if node is not leader]
        wait_until("a write without the old leader",
                   lambda: tools.put(others[0], "after", "x", "1s").returncode == 0)


def strangers_are_refused_with_the_reason(tools, directory):
    certs = authority(tools, directory)
    with Cluster(tools.serve, 1, directory, scheme="https", extra=secured(tools, certs)) as cluster:
        node = cluster.nodes[0]
        use_certificate(tools, certs)
        node.start()
        tools.await_leader(cluster.nodes)

        def refused(flags, words, endpoint="https://" + node.client):
            done = run([tools.lockstep, "kv", "put", "k", "v", "--endpoints", endpoint, "--command-timeout", "2s"]
                       + flags)
            check(done.returncode != 0, "%s was let in" % flags)
            check(words in done.stderr, "'%s' is not in: %s" % (words, done.stderr))
        refused(["--cacert", os.path.join(certs, "ca.pem")], "")
        wait_until("a line about it", lambda: "did not return a certificate" in node.log())
        other = authority(tools, directory, "others")
        pair = issue(tools, other, "stranger")
        refused(["--cacert", os.path.join(other, "ca.pem")], "the certificate of the other side is refused")
        refused(["--cacert", os.path.join(certs, "ca.pem"), "--cert", pair + ".pem", "--key", pair + "-key.pem"], "")
        refused(tools.client_flags, "", "http://" + node.client)
        with socket.create_connection(node.client.split(":")) as silent:
            silent.sendall(b"\x16\x03\x01\x02\x00\x01")  # the beginning of a handshake, and no more
            check(tools.put(node, "k", "v").returncode == 0, "one client that stalls holds up the others")
        check(node.alive(), node.log()[-500:])


def an_authority_wants_to_see_certificates(tools, directory):
    """Whoever names one to etcd need not say --client-cert-auth."""
    certs = authority(tools, directory)

    def flags(name):
        return [flag for flag in secured(tools, certs)(name) if "client-cert-auth" not in flag]
    with Cluster(tools.serve, 1, directory, scheme="https", extra=flags) as cluster:
        cluster.start()
        use_certificate(tools, certs)
        tools.await_leader(cluster.nodes)
        node = cluster.nodes[0]
        check(tools.put(node, "k", "v").returncode == 0, "the right certificate is refused")
        tools.client_flags = tools.client_flags[:2]
        check(tools.put(node, "k", "v", "1s").returncode != 0, "somebody without a certificate was let in")


def members_have_to_be_on_the_list(tools, directory):
    certs = authority(tools, directory)
    use_certificate(tools, certs)
    more = ["--peer-cert-allowed-cn", "n1,n2"]
    with Cluster(tools.serve, 3, directory, scheme="https", extra=secured(tools, certs, more)) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes[:2])
        wait_until("n3 is refused", lambda: any(
            "the certificate of n3 has none of the allowed names" in node.log() for node in cluster.nodes[:2]))
        check(tools.put(cluster.nodes[0], "k", "v").returncode == 0, "two of three go on")


def certificates_are_replaced_without_a_restart(tools, directory):
    certs = authority(tools, directory)
    use_certificate(tools, certs)
    with Cluster(tools.serve, 1, directory, scheme="https", extra=secured(tools, certs)) as cluster:
        node = cluster.nodes[0]
        node.start()
        tools.await_leader(cluster.nodes)
        # A new authority signs everything anew; the old one counts no longer.
        fresh = authority(tools, directory, "fresh")
        pair = issue(tools, fresh, "n1", "--days", "3")
        use_certificate(tools, fresh)
        check(tools.put(node, "k", "v", "1s").returncode != 0, "the old certificate has the new authority's trust")
        for name in ("n1.pem", "n1-key.pem", "ca.pem"):
            shutil.copyfile(os.path.join(fresh, name), os.path.join(certs, name))
        del pair
        wait_until("the new certificate", lambda: tools.put(node, "k", "v", "1s").returncode == 0, 30)
        check("tls.reloaded" in node.log(), "nothing about it in the log")
        context = ssl.create_default_context(cafile=os.path.join(fresh, "ca.pem"))
        context.load_cert_chain(os.path.join(fresh, "client.pem"), os.path.join(fresh, "client-key.pem"))
        connection = http.client.HTTPSConnection(node.client, context=context)
        connection.request("GET", "/metrics")
        expiry = dict(re.findall(r'expiry_timestamp_seconds\{use="(.*)"\} (\d+)', connection.getresponse().read().decode()))
        check(sorted(expiry) == ["client", "client-ca", "peer", "peer-ca"] and int(expiry["client"]) < time.time() + 4 * 86400, expiry)
        with open(os.path.join(certs, "n1.pem"), "w") as file:
            file.write("nonsense")
        wait_until("a complaint", lambda: "tls.reload_failed" in node.log(), 30)
        check(tools.put(node, "k", "w").returncode == 0, "bad files ended what worked")


def issue_for_one_use(certs, name, usage, days=30):
    """`lockstep cert` issues certificates for both uses."""
    pair = os.path.join(certs, name)
    made(run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=" + name, "-days", str(days),
              "-CA", certs + "/ca.pem", "-CAkey", certs + "/ca-key.pem", "-out", pair + ".pem", "-keyout", pair + "-key.pem",
              "-addext", "extendedKeyUsage=" + usage, "-addext", "subjectAltName=IP:127.0.0.1",
              "-addext", "basicConstraints=CA:FALSE"]))
    return pair


def members_dial_with_a_certificate_of_their_own(tools, directory):
    certs = authority(tools, directory)
    use_certificate(tools, certs)
    serving, dialing = issue_for_one_use(certs, "serving", "serverAuth"), issue_for_one_use(certs, "dialing", "clientAuth")
    flags = []
    for port in ("--", "--peer-"):
        flags += [f"{port}trusted-ca-file={certs}/ca.pem", f"{port}cert-file={serving}.pem", f"{port}key-file={serving}-key.pem",
                  f"{port}client-cert-file={dialing}.pem", f"{port}client-key-file={dialing}-key.pem"]
    with Cluster(tools.serve, 1, directory, scheme="https", extra=flags) as cluster:
        first = cluster.nodes[0]
        for last, code, error in (("--peer-client-key-file=", 2, "--peer-client-key-file is missing"),
                                  (f"--peer-client-key-file={serving}-key.pem", 1, "outgoing peer")):
            done = run(first.command + [last])
            check(done.returncode == code and error in done.stderr, done.stderr)
        first.start()
        tools.await_leader([first])
        second = Node(tools.serve, "n2", directory, *free_ports(2), "", "e2e", flags + ["--join=https://" + first.client], "https")
        at = second.command.index("--initial-cluster")
        del second.command[at:at + 2]
        cluster.nodes.append(second)
        second.start()
        wait_until("a write at the member that has joined", lambda: tools.put(second, "k", "v", "1s").returncode == 0, 60)
        issue_for_one_use(certs, "dialing", "clientAuth", 3)

        def expiry():
            page = run(["curl", "-sS", "--noproxy", "*", *tools.client_flags, f"https://{first.client}/metrics"]).stdout
            return int(re.search(r'use="peer-client"\} (\d+)', page)[1])
        wait_until("the new certificate", lambda: expiry() < time.time() + 4 * 86400, 30)
        check("tls.refused" not in second.log(), second.log())


def certificates_without_https_protect_nobody_and_say_so(tools, directory):
    certs = authority(tools, directory)
    tools.client_flags = []
    with Cluster(tools.serve, 1, directory, extra=secured(tools, certs, ["--log-level", "error"])) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        node = cluster.nodes[0]
        check(tools.put(node, "k", "v").returncode == 0, "etcd's scripts start a node here, too")
        lines = [json.loads(line) for line in node.log().splitlines() if "serve.port_is_open" in line]
        check([line["port"] for line in lines] == ["client", "peer"], node.log())
        check("--client-cert-auth" in lines[0]["without_effect"], lines[0])
        check("everybody may connect" in lines[0]["effect"] and "https://" in lines[0]["advice"], lines[0])
        done = run(node.command + ["--check-config"])
        check(done.returncode == 0 and "everybody may connect" in done.stderr, done.stderr)


def bad_files_are_named_at_the_start(tools, directory):
    certs = authority(tools, directory)
    flags = secured(tools, certs)("n1")
    key = flags[flags.index("--key-file") + 1]
    os.remove(key)
    with Cluster(tools.serve, 1, directory, scheme="https", extra=flags) as cluster:
        node = cluster.nodes[0]
        node.start()
        code = node.process.wait(10)
        check(code == 1 and key in node.log(), "exit code %d: %s" % (code, node.log()[-300:]))
    done = run([tools.lockstep, "cert", "ca", "--out", certs])
    check(done.returncode == 1 and "there already" in done.stderr, "an authority's key was overwritten: " + done.stderr)


def nodes_make_certificates_for_themselves(tools, directory):
    def own(name):
        return os.path.join(directory, name, "fixtures", "client", "cert.pem")
    with Cluster(tools.serve, 3, directory, scheme="https", extra=["--auto-tls", "--peer-auto-tls"]) as cluster:
        cluster.start()
        wait_until("certificates", lambda: all(os.path.exists(own(node.name)) for node in cluster.nodes))
        first = cluster.nodes[0]
        tools.client_flags = ["--cacert", own(first.name)]
        wait_until("a write", lambda: tools.put(first, "k", "v", "1s").returncode == 0)
        if tools.etcdctl:
            done = run([tools.etcdctl, "--endpoints", "https://" + first.client, "--cacert", own(first.name), "get", "k"])
            check(done.stdout == "k\nv\n", done.stdout + done.stderr)
        check(tools.put(cluster.nodes[1], "k", "v", "1s").returncode != 0, "n2 is believed, who has another certificate")
        with open(own(first.name)) as file:
            before = file.read()
        check(first.terminate() == 0, "n1 did not end in good order")
        first.start()
        wait_until("a write after a restart", lambda: tools.put(first, "k", "w", "1s").returncode == 0)
        with open(own(first.name)) as file:
            check(file.read() == before, "another certificate than clients were given")
        key = os.stat(own(first.name).replace("cert.pem", "key.pem"))
        check(key.st_mode & 0o077 == 0, "others may read the key")


def a_client_without_a_ca_file_reads_ssl_cert_file(tools, directory):
    certs = authority(tools, directory)
    use_certificate(tools, certs)
    pair = issue(tools, certs, "reader")
    with Cluster(tools.serve, 1, directory, extra=secured(tools, certs), scheme="https") as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        get = [tools.lockstep, "kv", "get", "k", "--endpoints", "https://" + cluster.endpoints(),
               "--cert", pair + ".pem", "--key", pair + "-key.pem"]
        made(run(get, env={"SSL_CERT_FILE": certs + "/ca.pem"}))
        check(run(get, env={"SSL_CERT_FILE": ""}).returncode != 0, "the system trusts the test's CA")
        absent = {"SSL_CERT_FILE": certs + "/absent.pem"}
        check("absent.pem" in run(get, env=absent).stderr, "the missing file is not named")
        made(run([*get, "--cacert", certs + "/ca.pem"], env=absent))


if __name__ == "__main__":
    main([clients_and_members_with_certificates_work_together, strangers_are_refused_with_the_reason,
          an_authority_wants_to_see_certificates, a_client_without_a_ca_file_reads_ssl_cert_file,
          members_have_to_be_on_the_list, certificates_are_replaced_without_a_restart,
          certificates_without_https_protect_nobody_and_say_so, bad_files_are_named_at_the_start,
          nodes_make_certificates_for_themselves, members_dial_with_a_certificate_of_their_own])
