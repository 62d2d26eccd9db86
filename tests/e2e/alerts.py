#!/usr/bin/env python3
"""Debian's Prometheus scrapes three nodes: every alert finds what it is about. A full quota, a lost member and a slow disk show."""

import json
import os
import re
import subprocess
import sys
import urllib.error
import urllib.parse
import urllib.request

from support import SKIPPED, Cluster, check, free_ports, main, run, wait_until
from tls import authority, issue

SOURCES = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
RULES = os.path.join(SOURCES, "docs", "operations", "alerts.yml")
DASHBOARD = os.path.join(SOURCES, "docs", "operations", "dashboard.json")
# In Prometheus's language, but no metrics.
WORDS = {"by", "on", "and", "or", "le", "sum", "max", "count", "rate", "increase", "histogram_quantile", "predict_linear",
         "instance", "job", "grpc_service", "grpc_method"}


def prometheus_folder(build):
    fetched = run([os.path.join(SOURCES, "ci", "fetch_prometheus.sh"), os.path.abspath(build)], timeout=300)
    if fetched.returncode != 0:
        print(fetched.stderr.strip())
        sys.exit(SKIPPED)
    return fetched.stdout.strip()


class Prometheus:
    """A server that scrapes every second, and ends with the `with`."""

    def __init__(self, folder, directory, targets, ca_file=None):
        self.port = free_ports(1)[0]
        config = os.path.join(directory, "prometheus.yml")
        tls = {"scheme": "https", "tls_config": {"ca_file": ca_file}} if ca_file else {}
        with open(config, "w") as file:
            json.dump({"global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": [RULES],
                       "scrape_configs": [{"job_name": "lockstep", "static_configs": [{"targets": targets}], **tls}]}, file)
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
        return data["groups"][0]["rules"] if data and data["groups"] else []


def selectors(expression):
    """The series that an expression asks for: name{labels}."""
    found = re.findall(r'([a-z_]+(?:\{[^}]*\})?)', re.sub(r"\b(by|on) \([^)]*\)", "", expression))
    return [one for one in found if one.split("{")[0] not in WORDS and "_" in one or one.startswith("up")]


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
            rules = wait_until("all rules are evaluated", lambda: [
                rule for rule in prometheus.rules() if all(one["health"] == "ok" for one in prometheus.rules())], 60)
            for rule in rules:
                wanted = selectors(rule["query"])
                check(wanted, "no series in " + rule["query"])
                for one in wanted:
                    if one.startswith(("etcd_debugging_server_alarms", 'lockstep_health_condition{severity="critical"')):
                        continue  # not all nodes have one
                    wait_until("%s: all nodes have %s" % (rule["name"], one),
                               lambda one=one: len(prometheus.query(one)) >= 3, 30)
            stale = next(rule["query"] for rule in rules if rule["name"] == "BackupStale")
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
    main([every_alert_finds_its_series, a_slow_disk_shows])
