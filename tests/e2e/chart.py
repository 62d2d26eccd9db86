"""Renders the Helm chart, as packaging/chart.sh ships it."""

import functools
import json
import sys
import tempfile
from pathlib import Path

import yaml

from containers import SOURCE, fetch, output

NAMESPACE = "shop"
# An import comes before a test enters its network namespace, where nothing can be fetched.
HELM = fetch("fetch_helm.sh", sys.argv[1])
FOLDER = tempfile.TemporaryDirectory(prefix="lockstep-chart-")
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
    "podLabels": {"a": "true"}, "podSecurityContext": {"runAsUser": 1000680000, "supplementalGroups": [5]},
    "tolerations": [{"operator": "Exists"}], "priorityClassName": "system-cluster-critical"}


@functools.cache
def packaged_chart():
    output(SOURCE / "packaging/chart.sh", FOLDER.name)
    return next(Path(FOLDER.name).glob("*.tgz"))


def helm_command(*words):
    """Takes the values as JSON on standard input."""
    return [str(word) for word in (HELM, *words, "lockstep", packaged_chart(), "--namespace", NAMESPACE, "--values=-",
                                   "--set=image.repository=registry.example/lockstep")]


def render(values, *words):
    """The objects, by kind and name."""
    objects = yaml.safe_load_all(output(*helm_command("template", *words), stdin=json.dumps(values)))
    return {(one["kind"], one["metadata"]["name"]): one for one in objects if one}
