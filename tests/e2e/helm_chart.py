#!/usr/bin/python3
"""Helm renders the packaged chart, and refuses bad values. chart_controllers.py installs it."""

import json

import yaml

from chart import EVERYTHING, NAMESPACE, S3, helm_command, render
from containers import SOURCE
from support import check, main, run


def check_refused(values, error):
    done = run(helm_command("template"), json.dumps(values), 120)
    check(error in done.stderr and done.returncode != 0, f"{values}: exit {done.returncode}: {done.stderr}")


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
                          ({"backups": {"s3": {"schedules": ["daily"]}}}, "schedules"), ({"recovery": {"rescue": [0]}}, "paused=true"),
                          ({"podLabels": {"app.kubernetes.io/name": "a"}}, "remove it from podLabels"),
                          ({"podSecurityContext": {"runAsUser": "ann"}}, "runAsUser"), ({"fullnameOverride": "a.b"}, "host names"),
                          ({"backups": {"volume": {"schedule": "61 * * * *"}}}, "not a cron schedule"),
                          ({"backups": {"volume": {"schedule": "daily"}}}, "not a cron schedule"),
                          ({"backups": {"keySecret": "a"}, "extraArgs": ["--backup-unencrypted"]}, "one key for all backups"),
                          ({"env": {"ETCD_BACKUP_TARGET": "/nas"}}, "pass it in extraArgs")):
        check_refused(values, error)


def the_alerts_are_those_of_the_manual(tools, directory):
    rules = render(EVERYTHING)["PrometheusRule", "lockstep"]["spec"]
    text = (SOURCE / "docs/operations/alerts.yml").read_text()
    own, _ = yaml.safe_load(text.replace('job="lockstep"', f'job="shop/kv",namespace="{NAMESPACE}"'))["groups"]
    check(rules == {"groups": [own]}, "the rules differ")


def backup_flags(values):
    command = render(values)["StatefulSet", "lockstep"]["spec"]["template"]["spec"]["containers"][0]["command"]
    return [word.removeprefix("--backup-") for word in command if word.startswith("--backup-")]


def cron_schedules_become_intervals(tools, directory):
    for cron, interval in {"17 3 * * *": "24h0m0s:offset=3h17m0s:keep=7", "*/15 * * * *": "15m0s:offset=0s:keep=672",
                           "08 1,13 * * ?": "12h0m0s:offset=1h8m0s:keep=14", "30 2 * * SUN": "168h0m0s:offset=74h30m0s:keep=1",
                           "0 2 * * mon-fri": "24h0m0s:offset=2h0m0s:keep=7", "@monthly": "720h0m0s:offset=0s:keep=1",
                           "@every 90m": "1h30m0s:offset=0s:keep=112", "* * * * *": "1m0s:offset=0s:keep=10000"}.items():
        flags = backup_flags({"backups": {"volume": {"schedule": cron}}})
        check(f"schedule=on-volume:every={interval}:target=volume" in flags, f"{cron}: {flags}")


def a_member_gets_one_backup_key(tools, directory):
    for values, key in (({}, "unencrypted"), (EVERYTHING, "key-file=/backup-key/key"),
                        ({"extraArgs": ["--backup-target=/nas", "--backup-key-file=/own"]}, "key-file=/own")):
        flags = backup_flags(values)
        check([flag for flag in flags if flag.startswith(("key", "unencrypted"))] == [key], flags)


def rollouts_are_manual_without_admission_policies(tools, directory):
    objects = render({}, "--kube-version=1.29.3-eks-1")
    check(objects["StatefulSet", "lockstep"]["spec"]["updateStrategy"] == {"type": "OnDelete"}, "the rollout is unguarded")
    check(not any("Admission" in kind for kind, _ in objects), "Kubernetes 1.29 would refuse the chart")


main([bad_values_are_refused, the_alerts_are_those_of_the_manual, cron_schedules_become_intervals, a_member_gets_one_backup_key,
      rollouts_are_manual_without_admission_policies])
