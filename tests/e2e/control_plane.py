"""Kubernetes' own API server, controllers and scheduler, in a network namespace of the test's own.

Three nodes in three zones have volumes that bind at their first use. Only the kubelet is played: it reports on pods and runs none.
"""

import contextlib
import json
import os
import threading
import time
from pathlib import Path

from any_service import start
from apiserver import api, apiserver
from containers import Process
from support import Cluster, check, wait_until

ZONE = "topology.kubernetes.io/zone"
CONTROLLERS = "statefulset,disruption,job,persistentvolume-binder,pvc-protection,garbagecollector,serviceaccount,namespace"


def is_serving(pod):
    is_ready = any(one["type"] == "Ready" and one["status"] == "True" for one in pod["status"].get("conditions", []))
    return is_ready and "deletionTimestamp" not in pod["metadata"]


class ControlPlane(contextlib.ExitStack):
    def __init__(self, tools, programs, directory):
        super().__init__()
        self.tools, self.programs, self.directory = tools, programs, directory
        self.namespace = "default"
        self.unready = set()  # pods whose probe fails
        self.stopping = set()  # pods that do not end when they are deleted
        self.fewest = 0  # the lowest number of serving pods since a test has set it
        self.turn = threading.Lock()
        self.volumes = 0

    def start(self):
        store = start(self.tools, self.enter_context(Cluster(self.tools.serve, 1, self.directory)))
        self.enter_context(apiserver(self.programs, "apiserver", self.directory, ["http://" + store.client],
                                     "--authorization-mode=RBAC", "--feature-gates=PodTopologyLabelsAdmission=true"))
        common = [f"--kubeconfig={self.write_kubeconfig()}", "--leader-elect=false", "--secure-port=0"]
        self.enter_context(Process("scheduler", self.directory, [self.programs / "kube-scheduler", *common]))
        self.enter_context(Process("controllers", self.directory, [
            self.programs / "kube-controller-manager", *common, "--controllers=" + CONTROLLERS, "--use-service-account-credentials",
            "--pvclaimbinder-sync-period=2s", f"--flex-volume-plugin-dir={self.directory}/plugins"]))
        self.call("POST", "/apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
            "provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer"})
        for zone in "abc":
            node = self.call("POST", "/api/v1/nodes", {
                "metadata": {"name": zone, "labels": {ZONE: zone, "kubernetes.io/hostname": zone, "disk": "ssd"}},
                "status": {"allocatable": {"cpu": "1000", "memory": "1Ti", "pods": "1000"}}})
            self.call("PUT", "/api/v1/nodes/" + zone, {**node, "spec": {}})  # without the taint of a new node
        done, kubelet = threading.Event(), threading.Thread(target=lambda: self.play_kubelet(done), daemon=True)
        self.callback(kubelet.join)
        self.callback(done.set)
        kubelet.start()

    def write_kubeconfig(self):
        cluster = {"server": "https://127.0.0.1:6443", "certificate-authority": self.directory + "/certs/apiserver.crt"}
        config = Path(self.directory, "kubeconfig")
        config.touch(0o600)
        config.write_text(json.dumps({"apiVersion": "v1", "kind": "Config", "current-context": "a",
                                      "clusters": [{"name": "a", "cluster": cluster}],
                                      "users": [{"name": "a", "user": {"token": "test"}}],
                                      "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}]}))
        os.environ.update(KUBECONFIG=str(config), KUBECACHEDIR=self.directory + "/cache", HOME=self.directory)
        return config

    def call(self, method, path, body=None):
        status, text = api(self.directory, method, path, body)
        check(status in (200, 201), text[:1000])
        return json.loads(text)

    def path(self, kind):
        group = {"statefulsets": "apis/apps", "jobs": "apis/batch", "cronjobs": "apis/batch"}.get(kind, "api")
        return f"/{group}/v1/namespaces/{self.namespace}/{kind}"

    def list(self, kind):
        return {one["metadata"]["name"]: one for one in self.call("GET", self.path(kind))["items"]}

    def wait(self, what, probe):
        return wait_until(what, lambda: probe() or time.sleep(0.3), 180)

    def enter(self, namespace):
        """Goes on in a new restricted namespace, with new volumes."""
        labels = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("warn", "enforce")}
        self.call("POST", "/api/v1/namespaces", {"metadata": {"name": namespace, "labels": labels}})
        for zone in "abc" * 6:
            self.volumes += 1
            affinity = {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": ZONE, "operator": "In", "values": [zone]}]}]}}
            self.call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": f"v{self.volumes}"}, "spec": {
                "storageClassName": "local", "capacity": {"storage": "1Ti"}, "accessModes": ["ReadWriteOnce"],
                "local": {"path": f"/volumes/{self.volumes}"}, "nodeAffinity": affinity}})
        with self.turn:
            self.namespace, self.unready, self.stopping, self.fewest = namespace, set(), set(), 0

    def play_kubelet(self, done):
        while not done.wait(0.3):
            with self.turn:
                pods = self.list("pods")
                # A deleted pod stays until this loop removes it, so the count misses none.
                self.fewest = min(self.fewest, sum(map(is_serving, pods.values())))
                for name, pod in pods.items():
                    if "nodeName" in pod["spec"]:
                        self.report(name, pod)

    def report(self, name, pod):
        """A call that loses a race is repeated in the next turn."""
        path = f"{self.path('pods')}/{name}"
        is_job, is_deleted = pod["spec"]["restartPolicy"] == "Never", "deletionTimestamp" in pod["metadata"]
        if is_deleted and name in self.stopping:
            return
        phase = "Succeeded" if is_job or is_deleted else "Running"
        is_ready = phase == "Running" and name not in self.unready
        if (pod["status"]["phase"], is_serving(pod)) != (phase, is_ready):
            # The date spares the tests minReadySeconds.
            ready = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": "2020-01-01T00:00:00Z"}
            api(self.directory, "PUT", path + "/status", {**pod, "status": {**pod["status"], "phase": phase, "conditions": [ready]}})
        elif is_deleted:
            api(self.directory, "DELETE", path, {"gracePeriodSeconds": 0, "preconditions": {"uid": pod["metadata"]["uid"]}})
