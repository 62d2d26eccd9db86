#!/usr/bin/python3
"""Helm installs and upgrades the packaged chart under Kubernetes' own controllers and scheduler. stateful_set.py runs its pods."""

import functools
import json
import shutil
import sys
import tempfile
from pathlib import Path

import yaml

from apiserver import HOST, api
from chart import EVERYTHING, HELM, S3, packaged_chart
from containers import SOURCE, fetch, output
from control_plane import ZONE, ControlPlane, is_serving
from namespaces import enter_namespace
from support import Failure, check, main, run

# From `SOURCE_DATE_EPOCH=0 packaging/chart.sh OUT` in that commit.
RELEASED = SOURCE / "tests/e2e/released/chart-32f8073c.tgz"
IMAGE = {"image": {"repository": "registry.example/lockstep"}}
WAVE = "argocd.argoproj.io/sync-wave"
WAIT = ["--wait", "--timeout=180s"]


def helm(*words, values=None, error=None):
    done = run([str(word) for word in (HELM, *words, "--namespace", PLANE.namespace, *["--values=-"] * bool(values))],
               json.dumps(values), 240)
    # Pod Security only warns.
    is_good = error in done.stderr and done.returncode != 0 if error else done.returncode == 0 and "violate" not in done.stderr
    check(is_good, f"{words}: exit {done.returncode}: {done.stderr}")
    return done.stdout


def kubectl(*words, **options):
    return output(KUBE / "kubectl", "--namespace", PLANE.namespace, "--warnings-as-errors", *words, **options)


def install(*words, chart=None, values=None):
    helm("install", "db", chart or packaged_chart(), *words, values={**IMAGE, **(values or {})})


def upgrade(changes, *words, error=None):
    return helm("upgrade", "db", packaged_chart(), "--reset-then-reuse-values", "--set", changes, *words, error=error)


def the_set():
    return PLANE.list("statefulsets")["db"]


def uids():
    return {name: pod["metadata"]["uid"] for name, pod in PLANE.list("pods").items() if "deletionTimestamp" not in pod["metadata"]}


def await_rollout():
    def is_done():
        live = the_set()
        status, count = live["status"], live["spec"]["replicas"]
        return status.get("observedGeneration") == live["metadata"]["generation"] and all(
            status.get(field, 0) == count for field in ("replicas", "updatedReplicas", "readyReplicas"))
    PLANE.wait("the rollout", is_done)


def set_unready(*names):
    """Also starts to count the serving pods."""
    PLANE.unready = set(names)
    PLANE.wait("the probes", lambda: {name for name, pod in PLANE.list("pods").items() if not is_serving(pod)} == set(names) and
               the_set()["status"].get("readyReplicas", 0) == 3 - len(names))
    with PLANE.turn:
        PLANE.fewest = 3


def await_policy(pod, reason):
    """The API server loads policies in the background."""
    PLANE.wait("the policy", lambda: reason.encode() in api(PLANE.directory, "DELETE", f"{PLANE.path('pods')}/{pod}?dryRun=All")[1])


def check_held(pod, reason, change):
    """After `change`, the controller tries to delete `pod`, and is refused."""
    log = Path(PLANE.directory, "controllers.log")
    start, before = log.stat().st_size, uids()[pod]
    change()
    PLANE.wait(f"the controller to reach {pod}", lambda: uids().get(pod) != before or any(
        f'"{pod}' in line and f"{PLANE.namespace}.lockstep" in line and reason in line
        for line in log.read_bytes()[start:].decode().splitlines()))
    check(uids().get(pod) == before, f"the rollout has stopped {pod}")


def finish_rollout():
    PLANE.unready, PLANE.stopping = set(), set()
    await_rollout()
    check(PLANE.fewest == 2, f"only {PLANE.fewest} of 3 members were left")


def scenario(test):
    @functools.wraps(test)
    def in_own_namespace(tools, directory):
        global PLANE
        if PLANE is None:
            PLANE = ControlPlane(tools, KUBE, SHARED.name)
            PLANE.start()
        PLANE.enter(test.__name__.replace("_", "-"))
        try:
            test(directory)
        except Failure:
            print(kubectl("get", "pods,pvc"), kubectl("get", "events", "--field-selector=type=Warning")[-3000:], file=sys.stderr)
            raise
    return in_own_namespace


@scenario
def no_rollout_takes_the_quorum(directory):
    install(*WAIT)
    claims = PLANE.list("persistentvolumeclaims")
    check(len(claims) == 6 and all(one["status"]["phase"] == "Bound" for one in claims.values()), f"the claims are {list(claims)}")
    for change in (lambda: upgrade("env.ETCD_LOG_LEVEL=warn"), lambda: kubectl("rollout", "restart", "statefulset/db"),
                   lambda: helm("rollback", "db", "1")):
        set_unready("db-0")
        await_policy("db-2", "is not ready")
        check_held("db-2", "is not ready", change)
        finish_rollout()

    # A pod fails in the middle of a rollout.
    set_unready("db-2")
    before = uids()["db-2"]
    kubectl("rollout", "restart", "statefulset/db")
    PLANE.wait("a new db-2", lambda: uids().get("db-2", before) != before)
    set_unready("db-0", "db-2")
    check_held("db-1", "is not ready", lambda: set_unready("db-0"))
    # Only the new template repairs it.
    before = uids()["db-0"]
    kubectl("delete", "pod/db-0")
    PLANE.wait("a new db-0", lambda: uids().get("db-0", before) != before)
    check(PLANE.list("pods")["db-0"]["metadata"]["labels"]["controller-revision-hash"] == the_set()["status"]["updateRevision"],
          "db-0 is old")
    finish_rollout()

    # A drain has evicted a pod that still counts as ready.
    set_unready()
    PLANE.stopping = {"db-0"}
    PLANE.wait("the eviction", lambda: api(PLANE.directory, "POST", PLANE.path("pods") + "/db-0/eviction", {
        "apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "db-0"}})[0] == 201)
    await_policy("db-2", "is stopping")
    check_held("db-2", "is stopping", lambda: kubectl("rollout", "restart", "statefulset/db"))
    finish_rollout()


@scenario
def the_policies_hold_only_rollouts(directory):
    install(*WAIT)
    set_unready("db-0")
    await_policy("db-2", "is not ready")
    kubectl("delete", "pod/db-1", "--dry-run=server")
    upgrade("paused=true")
    PLANE.wait("the pause", lambda: not PLANE.list("pods"))
    upgrade("paused=false")
    PLANE.wait("the pods", lambda: len(uids()) == 3)
    set_unready("db-0")
    helm("uninstall", "db")
    PLANE.wait("the end of the pods", lambda: not PLANE.list("pods"))
    check(len(PLANE.list("persistentvolumeclaims")) == 6, "a volume went with the release")
    install()
    PLANE.wait("the pods", lambda: len(uids()) == 3)
    set_unready("db-0")
    check_held("db-2", "is not ready", lambda: upgrade("env.ETCD_LOG_LEVEL=warn"))
    finish_rollout()
    for rollouts, strategy in (("manual", "OnDelete"), ("guarded", "RollingUpdate")):
        upgrade("rollouts=" + rollouts)
        check(the_set()["spec"]["updateStrategy"]["type"] == strategy, the_set()["spec"]["updateStrategy"])


@scenario
def the_policies_lock_nobody_out(directory):
    install(*WAIT)
    # A bad image, first in one pod and then in all.
    for broken in (["db-2"], ["db-0", "db-1", "db-2"]):
        set_unready(*broken)
        for tag in ("bad", "good"):
            upgrade("image.tag=" + tag)
            PLANE.wait(f"the {tag} image", lambda: any(pod["spec"]["containers"][0]["image"].endswith(tag)
                                                       for name, pod in PLANE.list("pods").items() if name == "db-2"))
        PLANE.unready = set()
        await_rollout()
    set_unready("db-0")
    await_policy("db-2", "is not ready")
    upgrade("replicas=2,removedMember=db-2")
    PLANE.wait("the scaling", lambda: "db-2" not in PLANE.list("pods"))

    # Another program takes the name, and has a standby that is never ready.
    helm("uninstall", "db")
    PLANE.wait("the end of the pods", lambda: not PLANE.list("pods"))
    other = next(one for one in yaml.safe_load_all(helm("template", "db", packaged_chart(), values=IMAGE))
                 if one and one["kind"] == "StatefulSet")
    other["spec"]["template"]["spec"]["containers"][0]["name"] = "other"
    other["spec"]["template"]["spec"]["serviceAccountName"] = "default"
    kubectl("create", "-f-", stdin=json.dumps(other))
    PLANE.wait("the pods", lambda: len(uids()) == 3)
    set_unready("db-0")
    status, text = api(PLANE.directory, "DELETE", PLANE.path("pods") + "/db-2?dryRun=All")
    check(status == 200, f"the policy holds another program: {text}")
    kubectl("delete", "statefulset/db", "--cascade=foreground")

    install()
    PLANE.wait("the pods", lambda: len(uids()) == 3)
    set_unready("db-0")
    await_policy("db-2", "is not ready")
    PLANE.call("DELETE", "/api/v1/namespaces/" + PLANE.namespace)
    PLANE.wait("the end of the pods", lambda: not PLANE.list("pods"))


def install_released(*words, **volume):
    install(*words, chart=RELEASED, values={"backups": {"volume": {"schedule": "30 */6 * * *", "pruneImage": "busybox:1", **volume}}})
    await_rollout()


def run_cron_job():
    kubectl("create", "job", "first", "--from=cronjob/db-backup")
    kubectl("wait", "--for=condition=Complete", "--timeout=180s", "job/first")
    kubectl("delete", "job/first", "--cascade=foreground")
    # The CronJob's controller is off, because it would start Jobs by the clock.
    kubectl("patch", "cronjob/db-backup", "--subresource=status", "--type=merge",
            '--patch={"status": {"lastSuccessfulTime": "2020-01-01T00:00:00Z"}}')


def add_backup_volumes():
    """The guide's steps."""
    set_unready()
    kubectl("delete", "statefulset/db", "--cascade=orphan")
    upgrade("backups.volume.onDataVolume=false")
    for name, uid in sorted(uids().items()):
        kubectl("delete", "pod", name)
        PLANE.wait("a new " + name, lambda: uids().get(name, uid) != uid and is_serving(PLANE.list("pods")[name]))
    finish_rollout()


@scenario
def a_release_of_0_5_upgrades_in_place(directory):
    def data_claims():
        return {name: one["metadata"]["uid"] for name, one in PLANE.list("persistentvolumeclaims").items()}
    install_released()
    run_cron_job()
    before = the_set()["metadata"]["uid"], data_claims()
    helm("upgrade", "db", packaged_chart(), "--reuse-values", error="instead of 7 days")
    accept = ["upgrade", "db", packaged_chart(), "--reuse-values", "--set=backups.volume.onDataVolume=true"]
    set_unready("db-0")
    helm(*accept, error="while db-0 is not ready")
    set_unready()
    check("no volumes for backups" in helm(*accept, *WAIT), "the notes do not warn")
    finish_rollout()
    check((the_set()["metadata"]["uid"], data_claims()) == before and "db-backups" in before[1], "the set or its claims have changed")
    spec = the_set()["spec"]["template"]["spec"]
    check("--backup-schedule=on-volume:every=6h0m0s:offset=30m0s:keep=2:target=volume" in spec["containers"][0]["command"], spec)
    check(spec["securityContext"]["fsGroup"] == 65532 and not PLANE.list("cronjobs"), "the ids are lost, or the CronJob is left")

    set_unready("db-0")
    await_policy("db-2", "is not ready")
    check_held("db-2", "is not ready", lambda: helm("rollback", "db", "1"))
    finish_rollout()
    upgrade("podLabels.team=a,backups.volume.onDataVolume=true", *WAIT)
    add_backup_volumes()
    check(set(data_claims()) - set(before[1]) == {"backups-db-0", "backups-db-1", "backups-db-2"}, list(data_claims()))


@scenario
def a_release_of_0_5_keeps_its_retention(directory):
    install_released(keepDays=30)
    upgrade("podLabels.team=a", error="instead of 30 days")
    run_cron_job()
    add_backup_volumes()
    command = the_set()["spec"]["template"]["spec"]["containers"][0]["command"]
    check(any(":keep=120:" in word for word in command), command)
    check("deletionTimestamp" not in PLANE.list("persistentvolumeclaims")["db-backups"]["metadata"], "the old backups are deleted")


@scenario
def rendered_objects_of_0_5_upgrade_in_place(directory):
    def sync(chart, *words):
        """As GitOps does, it deletes the claims that are no longer rendered."""
        objects = helm("template", "db", chart, *words, values=IMAGE)
        kubectl("apply", "-f-", stdin=objects)
        check(any(one and one["metadata"]["name"] == "db-backups" for one in yaml.safe_load_all(objects)),
              "the old backups would be deleted")
        await_rollout()
    sync(RELEASED)
    # With the default values, Argo CD applies the earlier wave, and then prunes.
    objects = [one for one in yaml.safe_load_all(helm("template", "db", packaged_chart(), values=IMAGE)) if one]
    kubectl("apply", "-f-", stdin=yaml.safe_dump_all(one for one in objects if one["metadata"].get("annotations", {}).get(WAVE) == "-1"))
    claim = PLANE.path("persistentvolumeclaims") + "/db-backups?dryRun=All"
    PLANE.wait("the policy", lambda: b"may hold backups" in api(PLANE.directory, "DELETE", claim)[1])
    sync(packaged_chart(), "--set=backups.volume.onDataVolume=true")
    kubectl("annotate", "pvc/db-backups", "lockstep/delete=true")
    kubectl("delete", "pvc/db-backups", "--dry-run=server")
    kubectl("annotate", "pvc/db-backups", "lockstep/delete-")
    PLANE.call("DELETE", "/api/v1/namespaces/" + PLANE.namespace)
    PLANE.wait("the end of the claims", lambda: not PLANE.list("persistentvolumeclaims"))


@scenario
def a_tenant_rolls_out_by_hand(directory):
    kubectl("create", "rolebinding", "tenant", "--clusterrole=cluster-admin", "--user=tenant")
    tenant = "--kube-as-user=tenant"
    install_released(tenant)
    before = uids()
    upgrade("podLabels.team=a", tenant, error="set rollouts=manual")
    set_unready("db-0")
    upgrade("rollouts=unguarded", tenant, error="while db-0 is not ready")
    upgrade("rollouts=manual", tenant, *[] if helm("version", "--short").startswith("v3.") else ["--server-side=false"])
    kubectl("rollout", "restart", "statefulset/db")
    PLANE.wait("the controller", lambda: the_set()["status"]["observedGeneration"] == the_set()["metadata"]["generation"])
    check(uids() == before, "a pod has restarted")
    upgrade("podLabels.team=b", tenant)
    set_unready("db-2")
    upgrade("rollouts=unguarded", tenant)
    finish_rollout()


def parent_chart(directory, chart, *aliases):
    """Like a chart from `helm create`, it names a Service after the release."""
    parent = Path(tempfile.mkdtemp(dir=directory))
    for folder in ("charts", "templates"):
        (parent / folder).mkdir()
    shutil.unpack_archive(chart, parent / "charts")
    dependencies = [{"name": "lockstep", "version": "*", "condition": f"{alias}.enabled", "alias": alias} for alias in aliases]
    (parent / "Chart.yaml").write_text(json.dumps({"apiVersion": "v2", "name": "shop", "version": "1.0.0", "dependencies": dependencies}))
    if len(aliases) > 1:
        service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "db"}, "spec": {"ports": [{"port": 80}]}}
        (parent / "templates/service.yaml").write_text(yaml.safe_dump(service))
    return parent


@scenario
def it_works_as_a_subchart(directory):
    parent = parent_chart(directory, packaged_chart(), "carts", "userStore", "unused")
    values = {"global": {"region": "west"}, "unused": {"enabled": False},
              "carts": {**IMAGE, "enabled": True, "podLabels": {"team": "a"}, "podSecurityContext": {"runAsUser": 1000680000}},
              "userStore": {**IMAGE, "replicas": 1, "podSecurityContext": {"runAsUser": None, "runAsGroup": None, "fsGroup": None}}}
    helm("install", "db", parent, *WAIT, values=values)
    pods = PLANE.list("pods")
    check(set(pods) == {"db-carts-0", "db-carts-1", "db-carts-2", "db-userstore-0"}, list(pods))
    carts, users = pods["db-carts-0"], pods["db-userstore-0"]
    check(carts["metadata"]["labels"]["team"] == "a" and carts["spec"]["securityContext"]["runAsUser"] == 1000680000, carts)
    check(set(users["spec"]["securityContext"]) == {"runAsNonRoot", "seccompProfile"}, users["spec"]["securityContext"])
    helm("upgrade", "db", parent, values=values)
    helm("upgrade", "db", parent, "--set=carts.fullnameOverride=carts", values=values, error="set fullnameOverride=db-carts")


@scenario
def a_subchart_of_0_5_keeps_its_name(directory):
    helm("install", "db", parent_chart(directory, RELEASED, "store"), values={"store": IMAGE})
    await_rollout()
    helm("template", "db", parent_chart(directory, packaged_chart(), "store"), values={"store": IMAGE}, error="set fullnameOverride=db")
    for known in ({"fullnameOverride": "db"}, {"enabled": True}):
        helm("template", "db", parent_chart(directory, packaged_chart(), "store"), values={"store": {**IMAGE, **known}})
    helm("upgrade", "db", parent_chart(directory, packaged_chart(), "store", "second"), values={"store": IMAGE, "second": IMAGE},
         error="would both be called db")
    for _ in range(2):
        await_rollout()
        helm("upgrade", "db", parent_chart(directory, packaged_chart(), "store"), *WAIT, values={"store": IMAGE})
        check(list(PLANE.list("statefulsets")) == ["db"], "the cluster was replaced")
    await_rollout()


def add_prometheus_kinds():
    """Without their schemas."""
    for kind in ("ServiceMonitor", "PrometheusRule"):
        plural, schema = kind.lower() + "s", {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
        PLANE.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
            "metadata": {"name": plural + ".monitoring.coreos.com"},
            "spec": {"group": "monitoring.coreos.com", "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
                     "versions": [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}]}})
        PLANE.wait(kind, lambda: api(PLANE.directory, "GET", "/apis/monitoring.coreos.com/v1/" + plural)[0] == 200)


@scenario
def all_values_give_valid_objects(directory):
    add_prometheus_kinds()
    for values in ({}, EVERYTHING, {**EVERYTHING, "paused": True, "recovery": {"rescue": [1]}}, {"rollouts": "manual"},
                   {"paused": True, "recovery": {"restore": ["a", "backups-db-1/b"]}},
                   {"paused": True, "recovery": {"rescue": [0]}, "backups": {"volume": {"onDataVolume": True}}},
                   {"replicas": 1, "zones": {"spread": "none"}, "networkPolicy": {"enabled": False},
                    "backups": {"unencrypted": True, "volume": {"enabled": False},
                                "s3": {**S3, "credentials": "secret", "secret": "aws", "roleArn": ""}}}):
        objects = helm("template", "db", packaged_chart(), "--set=image.repository=a", values=values)
        kubectl("apply", "--validate=strict", "--dry-run=server", "-f-", stdin=objects)


@scenario
def bad_changes_are_refused(directory):
    def spec_after(changes, error=None):
        upgrade(changes, error=error)
        return the_set()["spec"]
    install(*WAIT, values={"replicas": 5, "zones": {"spread": "required"}, "tls": {"secret": "tls"}})
    for pod in PLANE.list("pods").values():
        source, = (one["valueFrom"]["fieldRef"]["fieldPath"] for one in pod["spec"]["containers"][0]["env"] if one["name"] == "ETCD_ZONE")
        check(source.split("'")[1] == ZONE and pod["metadata"]["labels"].get(ZONE) == pod["spec"]["nodeName"], "a pod lacks its zone")
    template = spec_after("replicas=3,removedMember=db-4", "member remove` for db-4")["template"]
    upgrade("tls.secret=", error="would lose their quorum")
    upgrade("fullnameOverride=other", error="with an empty one")
    upgrade("paused=true,recovery.rescue={0}", error="the pods are running")
    check(spec_after("replicas=4,removedMember=db-4")["template"] == template, "scaling restarts the pods")
    await_rollout()
    upgrade("replicas=5", error="left from scaling down")
    check(spec_after("replicas=5,removedMember=,env.ETCD_LOG_LEVEL=info")["template"] != template, "the pods keep an old variable")
    check(len(spec_after("backups.volume.enabled=false,paused=true")["volumeClaimTemplates"]) == 2, "the claims have changed")
    upgrade("paused=false,replicas=1", error="member remove")


@scenario
def recovery_finds_its_volumes_in_any_zone(directory):
    install(*WAIT, values={"zones": {"spread": "required"}})
    upgrade("paused=true")
    PLANE.wait("the pause", lambda: not PLANE.list("pods"))
    check("rescue-2-r3 to backups-db-2" in upgrade("recovery.rescue={1,2}", *WAIT, "--wait-for-jobs"), "the notes lack the backup")
    upgrade("recovery.rescue=null,recovery.restore={rescue-2-r3}", error="delete the claim data-db-2")
    kubectl("delete", "pvc/data-db-0", "pvc/data-db-2", "--wait=false")
    kubectl("delete", "jobs", "--all")
    PLANE.wait("the end of the claims", lambda: len(PLANE.list("persistentvolumeclaims")) == 4)
    upgrade("recovery.rescue=null,recovery.restore={monday}", error="backups-db-N/FILE")
    check("except data-db-2" in upgrade("recovery.rescue=null,recovery.restore={rescue-2-r3}", *WAIT, "--wait-for-jobs"), "wrong notes")
    restored = PLANE.list("persistentvolumeclaims")["data-db-2"]["metadata"]["uid"]
    upgrade("paused=false,recovery.restore=null", *WAIT)
    check(PLANE.list("persistentvolumeclaims")["data-db-2"]["metadata"]["uid"] == restored, "the restored volume is gone")


KUBE = fetch("fetch_kubernetes.sh", sys.argv[1])
enter_namespace("--net", "ip link set lo up")
output("ip", "link", "set", "lo", "up")
output("ip", "address", "add", HOST + "/32", "dev", "lo")
# The scenarios share one control plane, because it starts slowly.
PLANE, SHARED = None, tempfile.TemporaryDirectory(prefix="lockstep-e2e-")
try:
    main([no_rollout_takes_the_quorum, the_policies_hold_only_rollouts, the_policies_lock_nobody_out, a_release_of_0_5_upgrades_in_place,
          a_release_of_0_5_keeps_its_retention, rendered_objects_of_0_5_upgrade_in_place, a_tenant_rolls_out_by_hand,
          it_works_as_a_subchart, a_subchart_of_0_5_keeps_its_name, all_values_give_valid_objects, bad_changes_are_refused,
          recovery_finds_its_volumes_in_any_zone])
finally:
    if PLANE is not None:
        PLANE.close()
