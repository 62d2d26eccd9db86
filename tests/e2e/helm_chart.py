#!/usr/bin/python3
"""Helm installs and upgrades the packaged chart on a real kube-apiserver, and refuses bad values. stateful_set.py runs its pods."""

import json
import os
import subprocess
import sys
from pathlib import Path

import yaml

from any_service import start
from apiserver import HOST, api, apiserver
from chart import NAMESPACE, helm_command, render
from containers import SOURCE, fetch, output
from namespaces import enter_namespace
from support import Cluster, check, main, run, wait_until

S3 = {"url": "s3://backups/prod", "region": "eu-west-1", "credentials": "web-identity", "roleArn": "arn:aws:iam::1:role/backups"}
EVERYTHING = {
    "image": {"tag": "1.2.3", "pullSecrets": ["registry"]}, "replicas": 5, "storage": {"size": "1Ti", "className": "fast"},
    "resources": {"limits": {"cpu": 4, "memory": "8Gi"}}, "zones": {"spread": "required"}, "tls": {"secret": "tls"},
    "auth": {"rootSecret": "root"}, "encryption": {"secret": "keys", "key": "new", "previousKey": "old"},
    "backups": {"keySecret": "backup", "s3": S3}, "serviceAccount": {"annotations": {"a": "1"}},
    "proxy": {"https": "http://proxy:3128", "noProxy": "*.svc,10.0.0.0/8", "secret": "proxy"},
    "monitoring": {"serviceMonitor": True, "prometheusRule": True, "job": "shop/kv", "labels": {"release": "prometheus"}},
    "networkPolicy": {"clients": [{"namespaceSelector": {}}]}, "extraArgs": ["--cors=a: b", "--quota-backend-bytes=8000000000"],
    "env": {"ETCD_LOG_LEVEL": "warn"}, "extraPorts": [2479], "extraVolumes": [{"name": "ca", "configMap": {"name": "ca"}}],
    "extraVolumeMounts": [{"name": "ca", "mountPath": "/ca"}], "podAnnotations": {"a": "true"}, "nodeSelector": {"disk": "ssd"},
    "tolerations": [{"operator": "Exists"}], "priorityClassName": "system-cluster-critical"}
SET = f"/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/lockstep"


def helm(values, *words, error=None):
    done = run(helm_command(*words), json.dumps(values), 120)
    # Pod Security only warns.
    is_good = error in done.stderr and done.returncode != 0 if error else done.returncode == 0 and "violate" not in done.stderr
    check(is_good, f"{values}: exit {done.returncode}: {done.stderr}")


def bad_values_are_refused(tools, directory):
    for values, error in (({"replica": 3}, "replica"), ({"replicas": 0}, "replicas"), ({"storage": {"size": "10"}}, "size"),
                          ({"resources": {"limits": {"memory": "2000m"}}}, "memory"), ({"zones": {"spread": True}}, "spread"),
                          ({"proxy": {"https": "http://ann:secret@proxy"}}, "https"), ({"extraArgs": ["debug"]}, "extraArgs"),
                          ({"extraPorts": [2380]}, "extraPorts"), ({"tls": None}, "tls"),
                          ({"extraArgs": ["--force-new-cluster"]}, "a cluster of its own"),
                          ({"env": {"ETCD_FORCE_NEW_CLUSTER": "true"}}, "a cluster of its own"),
                          ({"extraArgs": ["--data-dir=/tmp"]}, "--data-dir conflicts"),
                          ({"encryption": {"key": "new"}}, "need encryption.secret"),
                          ({"backups": {"s3": S3}}, "clear text"), ({"encryption": {"secret": "keys"}}, "clear text"),
                          ({"backups": {"unencrypted": True, "s3": {**S3, "roleArn": ""}}}, "backups.s3.roleArn"),
                          ({"backups": {"unencrypted": True, "s3": {"url": "s3://a"}}}, "backups.s3.credentials"),
                          ({"backups": {"s3": {"schedules": ["daily"]}}}, "schedules"), ({"recovery": {"rescue": [0]}}, "paused=true")):
        helm(values, "template", error=error)


def the_alerts_are_those_of_the_manual(tools, directory):
    rules = render(EVERYTHING)["PrometheusRule", "lockstep"]["spec"]
    text = (SOURCE / "docs/operations/alerts.yml").read_text()
    own, _ = yaml.safe_load(text.replace('job="lockstep"', f'job="shop/kv",namespace="{NAMESPACE}"'))["groups"]
    check(rules == {"groups": [own]}, "the rules differ")


def call(directory, method, path, body=None):
    status, text = api(directory, method, path, body)
    check(status in (200, 201), text[:1000])
    return json.loads(text)


def prepare(directory):
    """Makes a restricted namespace, a node, the Prometheus Operator's two kinds without their schemas, and a kubeconfig."""
    labels = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("warn", "enforce")}
    call(directory, "POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE, "labels": labels}})
    call(directory, "POST", "/api/v1/nodes", {"metadata": {"name": "n1", "labels": {"topology.kubernetes.io/zone": "west-b"}}})
    for kind in ("ServiceMonitor", "PrometheusRule"):
        plural, schema = kind.lower() + "s", {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
        call(directory, "POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
            "metadata": {"name": plural + ".monitoring.coreos.com"},
            "spec": {"group": "monitoring.coreos.com", "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
                     "versions": [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}]}})
        wait_until(kind, lambda: api(directory, "GET", "/apis/monitoring.coreos.com/v1/" + plural)[0] == 200)
    cluster = {"server": "https://127.0.0.1:6443", "certificate-authority": directory + "/certs/apiserver.crt"}
    config = Path(directory, "kubeconfig")
    config.touch(0o600)
    config.write_text(json.dumps({"apiVersion": "v1", "kind": "Config", "current-context": "a",
                                  "clusters": [{"name": "a", "cluster": cluster}],
                                  "users": [{"name": "a", "user": {"token": "test"}}],
                                  "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a", "namespace": NAMESPACE}}]}))
    os.environ.update(KUBECONFIG=str(config), KUBECACHEDIR=directory + "/cache", HOME=directory)


def a_scheduled_pod_has_its_zone(directory):
    """Does the work of the controller and of the scheduler."""
    pod = call(directory, "GET", SET)["spec"]["template"]
    pod["metadata"]["name"] = "lockstep-0"
    pod["spec"]["volumes"].append({"name": "data", "persistentVolumeClaim": {"claimName": "data-lockstep-0"}})
    pods = f"/api/v1/namespaces/{NAMESPACE}/pods"
    call(directory, "POST", pods, pod)
    call(directory, "POST", pods + "/lockstep-0/binding", {"metadata": {"name": "lockstep-0"}, "target": {"kind": "Node", "name": "n1"}})
    source, = (one["valueFrom"]["fieldRef"]["fieldPath"] for one in pod["spec"]["containers"][0]["env"] if one["name"] == "ETCD_ZONE")
    labels = call(directory, "GET", pods + "/lockstep-0")["metadata"]["labels"]
    check(labels.get(source.split("'")[1]) == "west-b", labels)


def upgrades_cannot_lose_the_quorum(directory):
    def upgrade(changes, error=None):
        helm({}, "upgrade", "--reset-then-reuse-values", "--set", changes, error=error)
        return call(directory, "GET", SET)["spec"]
    template = upgrade("replicas=3,removedMember=lockstep-4", "member remove` for lockstep-4")["template"]
    upgrade("tls.secret=", "would lose their quorum")
    upgrade("paused=true,recovery.rescue={0}", "the pods are running")
    check(upgrade("replicas=4,removedMember=lockstep-4")["template"] == template, "scaling restarts the pods")
    upgrade("replicas=5", "left from scaling down")
    check(upgrade("replicas=5,removedMember=,env.ETCD_LOG_LEVEL=info")["template"] != template, "the pods keep an old variable")
    check(upgrade("paused=true")["replicas"] == 0, "the pods go on")
    upgrade("paused=false,replicas=1", "member remove")
    upgrade("recovery.rescue={0,2}")
    upgrade("recovery.rescue=null,recovery.restore={a,b}")
    check(upgrade("paused=false,recovery.restore=null")["replicas"] == 5, "the pods stay away")


def the_apiserver_accepts_the_chart(tools, directory):
    kubectl = [KUBE / "kubectl", "--warnings-as-errors"]
    with Cluster(tools.serve, 1, directory) as cluster:
        store = "http://" + start(tools, cluster).client
        with apiserver(KUBE, "apiserver", directory, [store], "--feature-gates=PodTopologyLabelsAdmission=true"):
            prepare(directory)
            for values in ({}, EVERYTHING, {**EVERYTHING, "paused": True, "recovery": {"rescue": [1]}},
                           {"paused": True, "recovery": {"restore": ["a"]}},
                           {"replicas": 1, "zones": {"spread": "none"}, "networkPolicy": {"enabled": False},
                            "backups": {"unencrypted": True, "volume": {"enabled": False},
                                        "s3": {**S3, "credentials": "secret", "secret": "aws", "roleArn": ""}}}):
                output(*kubectl, "apply", "--validate=strict", "--dry-run=server", "-f-", stdin=yaml.safe_dump_all(render(values).values()))
            helm(EVERYTHING, "install")
            a_scheduled_pod_has_its_zone(directory)
            upgrades_cannot_lose_the_quorum(directory)
            output(helm_command()[0], "uninstall", "lockstep")
            claims = call(directory, "GET", f"/api/v1/namespaces/{NAMESPACE}/persistentvolumeclaims")["items"]
            kept = [one["metadata"]["name"] for one in claims if "deletionTimestamp" not in one["metadata"]]
            check(kept == ["data-lockstep-0", "lockstep-backups"], f"only {kept} outlive the release")


KUBE = fetch("fetch_kubernetes.sh", sys.argv[1])
enter_namespace("--net", "ip link set lo up")
subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
output("ip", "address", "add", HOST + "/32", "dev", "lo")
main([bad_values_are_refused, the_alerts_are_those_of_the_manual, the_apiserver_accepts_the_chart])
