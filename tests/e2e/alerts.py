#!/usr/bin/env python3
"""Debian's Prometheus and promtool: each alert fires for its trouble in its own job alone, and each kind of node has the series."""

import concurrent.futures
import contextlib
import http.client
import json
import os
import re
import signal
import subprocess
import sys
import urllib.error
import urllib.parse
import urllib.request

from docs_sync import Hub
from elastic_cluster import ElasticCluster, metric
from ledger_example import Ledger
from partition_repair import remove, start_with_two_partitions
from support import SKIPPED, Cluster, check, free_ports, main, run, wait_until
from tls import authority, issue

SOURCES = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
RULES = os.path.join(SOURCES, "docs", "operations", "alerts.yml")
DASHBOARD = os.path.join(SOURCES, "docs", "operations", "dashboard.json")
# In Prometheus's language, but no metrics.
WORDS = {"by", "on", "and", "or", "le", "sum", "max", "count", "rate", "increase", "histogram_quantile", "predict_linear",
         "instance", "job", "grpc_service", "grpc_method"}
# A hub or a typed service without TLS and backups lacks these.
OPTIONAL = ("lockstep_archive_", "lockstep_standby_", "etcd_mvcc_", "etcd_server_quota_", "etcd_debugging_", "lockstep_ranges_",
            "lockstep_backup_", "lockstep_certificate_", "lockstep_health_condition")


def all_slow(histogram):
    return {histogram + '_bucket{le="%s"}' % bound: "0+%dx60" % step for bound, step in ((2, 0), (4, 60), ("+Inf", 60))}


# What one member exports during an hour of the alert's trouble.
TROUBLES = {
    "HealthCritical": {'lockstep_health_condition{severity="critical",check="disk_full"}': "1+0x60"},
    "HealthWarning": {'lockstep_health_condition{severity="warning",check="link_down"}': "1+0x60"},
    "HealthUnknown": {'lockstep_health_status{status="unknown"}': "1+0x60"},
    "MemberDown": {"up": "0+0x60"},
    "CannotRestart": {"lockstep_restart_obstacles": "1+0x60"},
    "MemberUnreachable": {"etcd_network_peer_sent_failures_total": "0+60x60", "etcd_server_has_leader": "1+0x60"},
    "MajorityLost": {"up": "0+0x60"},
    "MetricsMissing": {"up": "1+0x60"},
    "NoLeader": {"etcd_server_has_leader": "0+0x60"},
    "PartitionWithoutLeader": {"lockstep_ranges_partitions_without_leader": "1+0x60"},
    "ManyElections": {"etcd_server_leader_changes_seen_total": "0+1x60"},
    "RequestsFail": {"lockstep_failed_requests_total": "0+2x60", "lockstep_requests_total": "0+100x60"},
    "ManyRequestsFail": {"lockstep_failed_requests_total": "0+6x60", "lockstep_requests_total": "0+100x60"},
    "RequestsSlow": {"lockstep_slow_requests_total": "0+3x60", "lockstep_requests_total": "0+100x60"},
    "PeersSlow": all_slow("etcd_network_peer_round_trip_time_seconds"),
    "ProposalsFail": {"etcd_server_proposals_failed_total": "0+600x60"},
    "DiskSlow": all_slow("etcd_disk_wal_fsync_duration_seconds"),
    "DiskVerySlow": all_slow("etcd_disk_wal_fsync_duration_seconds"),
    "StoreSlow": all_slow("etcd_disk_backend_commit_duration_seconds"),
    "QuotaNearlyReached": {"etcd_mvcc_db_total_size_in_bytes": "96+0x60", "etcd_server_quota_backend_bytes": "100+0x60"},
    "QuotaReachedSoon": {"etcd_mvcc_db_total_size_in_bytes": "0+1x60", "etcd_server_quota_backend_bytes": "100+0x60"},
    "CertificateExpiresSoon": {"lockstep_certificate_expiry_timestamp_seconds": "86400+0x60"},
    "StoreHalfEmpty": {"etcd_mvcc_db_total_size_in_use_in_bytes": "2e8+0x60", "etcd_mvcc_db_total_size_in_bytes": "5e8+0x60"},
    "BackupStale": {"lockstep_backup_last_success_timestamp_seconds": "0+0x60", "lockstep_backup_interval_seconds": "60+0x60"},
    "BackupsFail": {"lockstep_backup_failures_total": "0+1x60"},
    "ArchiveLags": {"lockstep_archive_lag_milliseconds": "0+60000x60"},
    "StandbyNotCurrent": {"lockstep_standby_current": "0+0x60"},
    "ArchiveUnusable": {"lockstep_archive_restorable_until_timestamp_seconds": "0+0x60"},
    "AlarmRaised": {"etcd_debugging_server_alarms": "1+0x60"},
    "ReplicasDiverged": {"lockstep_diverged_groups": "1+0x60"},
}


def prometheus_folder(build):
    fetched = run([os.path.join(SOURCES, "ci", "fetch_prometheus.sh"), os.path.abspath(build)], timeout=300)
    if fetched.returncode != 0:
        print(fetched.stderr.strip())
        sys.exit(SKIPPED)
    return fetched.stdout.strip()


class Prometheus:
    """A server that scrapes every second, and ends with the `with`."""

    def __init__(self, folder, directory, targets, ca_file=None, other_jobs=None, copies=()):
        """`other_jobs`: their targets by name. `copies`: those of them that have rules."""
        self.port = free_ports(1)[0]
        config = os.path.join(directory, "prometheus.yml")
        tls = {"scheme": "https", "tls_config": {"ca_file": ca_file}} if ca_file else {}
        jobs = [{"job_name": job, "static_configs": [{"targets": its}], **tls}
                for job, its in {"lockstep": targets, **(other_jobs or {})}.items()]
        rule_files = [RULES]
        for job in copies:
            rule_files.append(os.path.join(directory, job + "-alerts.yml"))
            with open(RULES) as original, open(rule_files[-1], "w") as file:
                file.write(original.read().replace('job="lockstep"', 'job="%s"' % job))
        with open(config, "w") as file:
            json.dump({"global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": rule_files,
                       "scrape_configs": jobs}, file)
        self.command = [os.path.join(folder, "prometheus"), "--config.file=" + config,
                        "--storage.tsdb.path=" + os.path.join(directory, "series"),
                        "--web.listen-address=127.0.0.1:%d" % self.port]
        self.log = open(os.path.join(directory, "prometheus.log"), "wb")

    def __enter__(self):
        self.process = subprocess.Popen(self.command, stdout=self.log, stderr=self.log)
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait(20)
        self.log.close()

    def get(self, path):
        try:
            with urllib.request.urlopen("http://127.0.0.1:%d/api/v1/%s" % (self.port, path), timeout=5) as answer:
                return json.load(answer)["data"]
        except OSError:
            return None

    def query(self, expression):
        data = self.get("query?" + urllib.parse.urlencode({"query": expression}))
        return data["result"] if data else []

    def rules(self):
        data = self.get("rules")
        return next((one["rules"] for one in data["groups"] if one["name"] == "lockstep"), []) if data else []


def selectors(expression):
    """The series that an expression asks for: name{labels}."""
    found = re.findall(r'([a-z_]+(?:\{[^}]*\})?)', re.sub(r"\b(by|on) \([^)]*\)", "", expression))
    return [one for one in found if one.split("{")[0] not in WORDS and "_" in one or one.startswith("up")]


def labelled(series, job="lockstep", instance="n1"):
    """The series as promtool takes them."""
    target = '{job="%s",instance="%s"' % (job, instance)
    return [{"series": name.replace("{", target + ",") if "{" in name else name + target + "}", "values": values}
            for name, values in series.items()]


def alerts_fire_for_their_own_cluster(tools, directory):
    def scenario(name, series, expected, among=".+", minute=50):
        firing = 'group by (alertname) (ALERTS{alertstate="firing",alertname=~"%s"})' % among
        samples = [{"labels": '{alertname="%s"}' % one, "value": 1} for one in expected]
        return {"name": name, "interval": "1m", "input_series": series,
                "promql_expr_test": [{"expr": firing, "eval_time": "%dm" % minute, "exp_samples": samples}]}

    def members(values, names=("n1", "n2", "n3")):
        return [one for name in names for one in labelled({"up": values, "etcd_server_has_leader": values}, instance=name)]

    with open(RULES) as file:
        check(set(re.findall(r"alert: (\w+)", file.read())) == {*TROUBLES, "ClusterWithoutAlerts"}, "TROUBLES needs a row for each alert")
    healthy, gone = members("1+0x60"), members("1+0x10 stale")
    refusals = {'grpc_server_handled_total{grpc_code="%s"}' % code: "0+50x60" for code in ("OK", "FailedPrecondition", "ResourceExhausted")}
    refusals.update(lockstep_requests_total="0+150x60", lockstep_failed_requests_total="0+0x60")
    rarities = {"lockstep_requests_total": "0+4x60", "lockstep_slow_requests_total": "0+1x60",
                "lockstep_failed_requests_total": "0+0x44 1+0x15"}
    older = {"up": "1+0x60", "lockstep_up": "1+0x60"}
    tests = [scenario("healthy", healthy, []),
             scenario("all pods are gone", gone, ["MajorityLost"], minute=15),
             scenario("they are gone beside another job", gone + labelled({"up": "1+0x60"}, "shop"), ["MajorityLost"]),
             scenario("no pod has ever run", labelled({"up": "1+0x60"}, "shop"), ["MajorityLost"]),
             scenario("pods come and go, and none answers", labelled({"up": "0 stale " * 30}), ["MajorityLost"]),
             scenario("all pods are replaced in two minutes", members("1+0x10 stale _ 1+0x10"), [], minute=13),
             scenario("the application refuses", healthy + labelled(refusals), []),
             scenario("a quiet member", healthy + labelled(rarities), []),
             scenario("a hub or a service of 0.5.0", labelled({**older, "lockstep_has_leader": "1+0x60"}), []),
             scenario("it has no leader", labelled({**older, "lockstep_has_leader": "0+0x60"}), ["NoLeader"]),
             scenario("a second cluster has no copy of the rules", healthy + labelled(older, "orders"), ["ClusterWithoutAlerts"])]
    for alert, series in TROUBLES.items():
        # Neither does another job's healthy series hide the trouble.
        tests.append(scenario(alert, labelled(series) + labelled({"etcd_server_has_leader": "1+0x60"}, "etcd"), [alert], among=alert))
        tests.append(scenario(alert + " of another job", healthy + labelled(series, "etcd"), []))
    path = os.path.join(directory, "tests.yml")
    with open(path, "w") as file:
        json.dump({"rule_files": [RULES], "tests": tests}, file)
    done = run([os.path.join(prometheus_folder(tools.build), "promtool"), "test", "rules", path], timeout=200)
    check(done.returncode == 0, "promtool: " + done.stdout + done.stderr)


def await_series(prometheus, targets, except_for):
    """Every target has each series of the alerts. Returns their expressions by name."""
    rules = wait_until("all rules are evaluated", lambda: [
        rule for rule in prometheus.rules() if all(one["health"] == "ok" for one in prometheus.rules())], 60)
    for rule in rules:
        wanted = selectors(rule["query"])
        check(wanted, "no series in " + rule["query"])
        for one in wanted:
            check('job="lockstep"' in one, "%s selects other programs' series: %s" % (rule["name"], one))
            if not one.startswith(except_for):
                wait_until("%s: all nodes have %s" % (rule["name"], one),
                           lambda one=one: len(prometheus.query("count by (instance) (%s)" % one)) == targets, 30)
    return {rule["name"]: rule["query"] for rule in rules}


def every_alert_finds_its_series(tools, directory):
    folder = prometheus_folder(tools.build)
    checked = run([os.path.join(folder, "promtool"), "check", "rules", RULES])
    check(checked.returncode == 0, "promtool: " + checked.stdout + checked.stderr)
    ports = dict(zip(("n1", "n2", "n3"), free_ports(3)))
    flags = ["--quota-backend-bytes", "3000000", "--metrics", "extensive"]
    flags += ["--backup-target", directory + "/unmounted", "--backup-unencrypted", "--backup-schedule", "hourly:every=1h"]
    certs = authority(tools, directory)
    pair = issue(tools, certs, "metrics", "--days", "3")
    flags += ["--cert-file", pair + ".pem", "--key-file", pair + "-key.pem"]
    with Cluster(tools.serve, 3, directory,
                 extra=lambda name: ["--listen-metrics-urls", "https://127.0.0.1:%d" % ports[name]] + flags) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        check(tools.put(cluster.nodes[0], "k", "v").returncode == 0, "a put failed")
        with Prometheus(folder, directory, ["127.0.0.1:%d" % port for port in ports.values()], certs + "/ca.pem") as prometheus:
            wait_until("three nodes are scraped", lambda: len(prometheus.query('up{job="lockstep"} == 1')) == 3, 60)
            done = run([tools.lockstep, "admin", "partitions", "create", "--count=1", "--command-timeout=30s",
                        "--endpoints", cluster.endpoints()])
            check(done.returncode == 0, done.stderr)
            only_on_some = ("etcd_debugging_server_alarms", "lockstep_archive_", "lockstep_standby_",
                            'lockstep_health_condition{job="lockstep",severity="critical"')
            rules = await_series(prometheus, 3, only_on_some)
            stale = rules["BackupStale"]
            wait_until("a missing backup shows", lambda: prometheus.query(stale), 30)
            critical = 'ALERTS{alertname="HealthCritical",check="backup_stale"}'
            wait_until("the health model's alert", lambda: prometheus.query(critical), 60)
            os.mkdir(directory + "/unmounted")
            wait_until("a backup ends the alert", lambda: not prometheus.query(stale), 120)
            wait_until("it ends the health model's too", lambda: not prometheus.query(critical), 60)
            wait_until("the certificate's alert", lambda: prometheus.query('ALERTS{alertname="CertificateExpiresSoon"}'), 60)
            every_panel_has_data(tools, cluster, prometheus)
            a_full_quota_shows(tools, cluster, prometheus)
            a_lost_peer_shows(cluster, prometheus)


def every_panel_has_data(tools, cluster, prometheus):
    with open(DASHBOARD) as file:
        text = file.read().replace("$job", "lockstep").replace("$instance", ".*").replace("$__rate_interval", "1m")
    dashboard = json.loads(text)
    for variable in dashboard["templating"]["list"][1:]:
        series, label = re.fullmatch(r"label_values\((.*), (\w+)\)", variable["query"]).groups()
        check(any(label in one["metric"] for one in prometheus.query(series)), variable)
    check(tools.put(cluster.nodes[0], "k", "v").returncode == 0, "a put failed")
    for panel in dashboard["panels"]:
        for target in [] if panel["type"] == "row" else panel["targets"]:
            found = wait_until(panel["title"], lambda: [one for one in prometheus.query(target["expr"]) if one["value"][1] != "NaN"], 60)
            for label in re.findall(r"\{\{(\w+)\}\}", target.get("legendFormat", "")):
                check(label in found[0]["metric"], "%s has no label %s" % (panel["title"], label))


def health(node, query=""):
    """Status and content of a node's /health."""
    try:
        with urllib.request.urlopen("http://%s/health%s" % (node.client, query), timeout=10) as answer:
            return answer.status, json.load(answer)
    except urllib.error.HTTPError as refusal:
        return refusal.code, json.load(refusal)


def a_full_quota_shows(tools, cluster, prometheus):
    def is_refused():
        return "database space exceeded" in tools.put(cluster.nodes[0], "large", "x" * 100000).stderr
    wait_until("the quota is reached", is_refused, 60)
    wait_until("the alarm is a metric", lambda: prometheus.query('ALERTS{alertname="AlarmRaised"}'), 60)
    check('"event":"kv.quota_reached"' in cluster.nodes[0].log(), "the log does not tell of the quota")
    found = health(cluster.nodes[1])
    check(found == (503, {"health": "false", "reason": "ALARM NOSPACE"}), found)


def a_lost_peer_shows(cluster, prometheus):
    lost = cluster.nodes[2]
    check(health(cluster.nodes[0], "?exclude=NOSPACE&verbose")[1]["warnings"] == [], "a warning without a reason")
    lost.end(9)
    for alert in ("MemberDown", "MemberUnreachable"):
        wait_until(alert + " is seen", lambda alert=alert: prometheus.query('ALERTS{alertname="%s"}' % alert), 120)
    for node in cluster.nodes[:2]:
        wait_until(node.name + " logs it", lambda node=node: '"event":"peer.lost"' in node.log(), 30)
        status, told = health(node, "?exclude=NOSPACE&verbose")
        check(status == 200 and any("is not connected" in one for one in told["warnings"]), told)


def status_of(address, path):
    try:
        with urllib.request.urlopen("http://" + address + path, timeout=30) as answer:
            return answer.status
    except urllib.error.HTTPError as refusal:
        return refusal.code


def a_service_is_monitored(prometheus, nodes, addresses, refuse, write):
    """`addresses` are the scraped ports of nodes[0]. `refuse` and `write` send that node one request each."""
    await_series(prometheus, len(addresses), OPTIONAL)
    for address in addresses:
        for path in ("/health", "/livez", "/readyz", "/readyz/linearizable_read"):
            wait_until(address + path, lambda address=address, path=path: status_of(address, path) == 200, 60)

    def refusals_are_no_failures():
        # On a loaded machine, an election may fail one of them.
        before = metric(nodes[0], "lockstep_failed_requests_total")
        return all([refuse() for _ in range(10)]) and metric(nodes[0], "lockstep_failed_requests_total") == before

    def writes_fail():
        # Each takes until its timeout, and a hub counts the scrapes as requests too.
        with concurrent.futures.ThreadPoolExecutor(10) as pool:
            list(pool.map(lambda _: write(), range(10)))
        return prometheus.query('ALERTS{alertname="ManyRequestsFail"}')

    wait_until("refusals that count as no failure", refusals_are_no_failures, 60)
    for node in nodes[1:]:
        node.kill()
    wait_until("NoLeader", lambda: len(prometheus.query('ALERTS{alertname="NoLeader"}')) == len(addresses), 60)
    check((status_of(addresses[0], "/livez"), status_of(addresses[0], "/readyz")) == (200, 503), "the probes without a quorum")
    wait_until("ManyRequestsFail", writes_fail, 120)


def a_hub_is_monitored_on_both_ports(tools, directory):
    with Hub(tools, 3, directory) as hub:
        first = hub.nodes[0]
        addresses = [first.client, "127.0.0.1:%d" % free_ports(1)[0]]
        first.command += ["--listen-metrics-urls", "http://" + addresses[1]]
        hub.start()
        with open(hub.token("writer.token", "--perms", "push,pull,read")) as file:
            headers = {"Authorization": "Bearer " + file.read().strip(), "Content-Type": "application/json"}

        def put(**fields):
            answer = hub.get(first, "/v1/put", headers, "POST", json.dumps({"coll": "c", "doc": {"_id": 1}, **fields}))
            return answer and answer[0]

        wait_until("a put", lambda: put() == 200, 60)
        with Prometheus(prometheus_folder(tools.build), directory, addresses) as prometheus:
            wait_until("the hub's own series", lambda: prometheus.query("docs_hub_sequence"), 60)
            a_service_is_monitored(prometheus, hub.nodes, addresses, lambda: put(expect_rev=None) == 409, put)


def clusters_share_a_prometheus(tools, directory):
    def jobs_with(alert):
        return {one["metric"]["job"] for one in prometheus.query('ALERTS{alertname="%s"}' % alert)}

    with contextlib.ExitStack() as stack:
        nodes = {}
        for job in ("lockstep", "orders", "forgotten"):
            os.mkdir(os.path.join(directory, job))
            cluster = stack.enter_context(Cluster(tools.serve, 1, os.path.join(directory, job)))
            cluster.start()
            nodes[job] = cluster.nodes[0]
        others = {job: [node.client] for job, node in nodes.items()}
        prometheus = stack.enter_context(
            Prometheus(prometheus_folder(tools.build), directory, others.pop("lockstep"), other_jobs=others, copies=["orders"]))
        wait_until("all are scraped", lambda: len(prometheus.query("lockstep_up")) == 3, 60)
        wait_until("a warning of the cluster without rules", lambda: jobs_with("ClusterWithoutAlerts") == {"forgotten"}, 60)
        nodes["orders"].kill()
        wait_until("the alert of the lost cluster alone", lambda: jobs_with("MajorityLost") == {"orders"}, 60)


def strangers_raise_no_alert_on_a_hub(tools, directory):
    with Hub(tools, 1, directory) as hub:
        hub.start()
        node = hub.nodes[0]

        def refuse(_):
            headers = {"Authorization": "Bearer revoked", "Content-Type": "application/json"}
            answer = hub.get(node, "/v1/put", headers, "POST", json.dumps({"coll": "c", "doc": {"_id": 1}}))
            return answer and answer[0]

        def is_delayed():
            with concurrent.futures.ThreadPoolExecutor(50) as pool:
                list(pool.map(refuse, range(100)))
            return metric(node, 'lockstep_request_stage_seconds_total{stage="wait"}') >= 1

        wait_until("a refusal", lambda: refuse(0) == 401, 60)
        wait_until("delays that count neither as slow nor as failed", is_delayed, 60)


def a_hub_hides_its_members_addresses(tools, directory):
    with Hub(tools, 3, directory) as hub:
        forced, *majority = hub.nodes
        private = "127.0.0.1:%d" % free_ports(1)[0]
        majority[0].command += ["--listen-metrics-urls", "http://" + private]
        hub.start()
        hub.token("writer.token", "--perms", "push")
        wait_until("all have the token", lambda: all(status_of(node.client, "/readyz") == 200 for node in hub.nodes), 60)
        for node in hub.nodes:
            node.kill()
        forced.command += ["--force-new-cluster"]
        forced.start()
        wait_until("the forced member", lambda: hub.get(forced, "/readyz") == (200, "ok\n"), 60)
        for node in majority:
            node.start()
        failed = (503, "[-]single_cluster failed: run lockstep doctor\n")
        wait_until("a check without its reason", lambda: hub.get(majority[0], "/readyz/single_cluster") == failed, 60)
        check("127.0.0.1" not in hub.get(majority[0], "/metrics")[1], "the metrics name an address")
        with contextlib.closing(http.client.HTTPConnection(private, timeout=30)) as connection:
            connection.request("GET", "/readyz/single_cluster")
            check(forced.client.encode() in connection.getresponse().read(), "the metrics port lacks the reason")


def a_typed_service_is_monitored(tools, directory):
    with Ledger(tools, directory, 2) as ledger:
        ledger.open()
        ledger.must("Open", id="ann", history=[1])
        first = ledger.nodes[0]

        def overdraw():
            with ledger.post(first, "Payout", {"account": "ann", "amount": 60}) as answer:
                return b"insufficient funds" in answer.read()

        with Prometheus(prometheus_folder(tools.build), directory, [first.client]) as prometheus:
            a_service_is_monitored(prometheus, ledger.nodes, [first.client], overdraw, overdraw)


def a_lost_partition_shows(tools, directory):
    def await_gauges(what, nodes, is_lost):
        wait_until(what, lambda: all((metric(node, "lockstep_ranges_partitions_without_leader") > 0) == is_lost for node in nodes), 60)

    with ElasticCluster(tools, directory) as cluster:
        start_with_two_partitions(cluster, 1, {"n1"}, {"n4"})
        others, holder = cluster.nodes[:3], cluster.nodes[3]
        await_gauges("all partitions have leaders", cluster.nodes, False)
        holder.process.send_signal(signal.SIGSTOP)
        await_gauges("nodes without a replica report one that hangs", others, True)

        def open_work():
            return [metric(others[0], "lockstep_ranges_" + name) for name in ("open_locks", "unfinished_votes")]

        def a_transaction_stays_open():
            cluster.call("ranges", "batch", "put", "a", "2", "put", "y", "2", "--command-timeout", "2s", at=others[:1])
            return all(open_work())

        wait_until("a lock and a vote that wait for it", a_transaction_stays_open, 60)
        holder.process.send_signal(signal.SIGCONT)
        await_gauges("the partition is back", cluster.nodes, False)
        wait_until("the transaction's end", lambda: not any(open_work()), 60)
        holder.kill()
        remove(cluster, [holder])
        await_gauges("the loss outlasts the member's removal", others, True)


def a_slow_disk_shows(tools, directory):
    library = os.path.join(tools.build, "tests", "libfailing_files.so")
    if not os.path.exists(library):
        sys.exit(SKIPPED)
    rules = os.path.join(directory, "rules")
    with open(rules, "w") as file:
        file.write("sync */log/* SLOW\n")
    slow = ["env", "LD_PRELOAD=" + library, "FAILING_FILES=" + rules]
    with Cluster(slow + tools.serve, 1, directory) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        tools.await_leader(cluster.nodes, 60)
        # On this disk, the entries that found the cluster would use up the put's time on the server.
        wait_until("the first read", lambda: health(node)[0] == 200, 60)
        check(tools.put(node, "k", "v", "20s").returncode == 0, "a put failed")
        check('"event":"log.slow_sync"' in node.log(), "the log does not tell of the disk")
        status, told = health(node, "?verbose")
        check(status == 200 and any("the disk is slow" in one for one in told["warnings"]), told)
        with urllib.request.urlopen("http://%s/metrics" % node.client, timeout=10) as answer:
            metrics = answer.read().decode()
        count = r'^etcd_disk_wal_fsync_duration_seconds_bucket\{le="%s"\} (\d+)$'
        fast, every = (int(re.search(count % bound, metrics, re.M).group(1)) for bound in (r"1\.024", r"\+Inf"))
        check(every > fast, "the histogram has no slow sync")


if __name__ == "__main__":
    main([alerts_fire_for_their_own_cluster, every_alert_finds_its_series, clusters_share_a_prometheus, a_hub_is_monitored_on_both_ports,
          strangers_raise_no_alert_on_a_hub, a_hub_hides_its_members_addresses, a_typed_service_is_monitored,
          a_lost_partition_shows, a_slow_disk_shows])
