"""Does the work of the kubelet and of cluster DNS for the pods of the Helm chart.

Pods share one loopback device, so a pod's 0.0.0.0 is replaced with its own address. Every start gets a new address.
"""

import contextlib
import os
import re
import shutil
from pathlib import Path

from chart import NAMESPACE, render
from containers import Process, in_root, output, probe, unpacked_image
from support import check, wait_until


class Pods(contextlib.ExitStack):
    def __init__(self, tools, directory, dns, values=None):
        super().__init__()
        self.directory, self.dns = directory, dns
        self.root = unpacked_image(tools.build) / "bundle/rootfs"
        self.configure(values or {})
        self.variables = {"lockstep": self.objects["ConfigMap", "lockstep"]["data"]}  # by ConfigMap or Secret
        self.running, self.ips, self.starts = {}, {}, 0

    def configure(self, values):
        """For the pods that start from now on."""
        self.values, self.objects = values, render(values)
        self.set = self.objects["StatefulSet", "lockstep"]["spec"]
        self.spec = self.set["template"]["spec"]

    def volume(self, name):
        path = Path(self.directory, name)
        (path / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
        os.chown(path, 0, self.spec["securityContext"]["fsGroup"])
        path.chmod(0o2775)
        return path

    def mount(self, name, sub_path):
        """As the kubelet does, gives everything on the volume to fsGroup."""
        path = self.volume(name) / sub_path
        path.mkdir(exist_ok=True)
        for one in self.volume(name).rglob("*"):
            with contextlib.suppress(FileNotFoundError):  # a running pod may share it
                os.chown(one, -1, self.spec["securityContext"]["fsGroup"])
                one.chmod(one.stat().st_mode | (0o2770 if one.is_dir() else 0o660))
        return path

    def delete_volumes(self, *ordinals):
        for ordinal in ordinals:
            shutil.rmtree(self.volume(f"data-lockstep-{ordinal}"))

    def command(self, name, spec, container, ip=""):
        def expand(text):
            return re.sub(r"\$\((\w+)\)", lambda match: env[match[1]], text).replace("0.0.0.0", ip)

        env, fields = {}, {"metadata.name": name, "metadata.labels['topology.kubernetes.io/zone']": ""}
        for source in container.get("envFrom", []):
            reference, = source.values()
            if reference["name"] in self.variables or not reference.get("optional"):
                env.update(self.variables[reference["name"]])
        for one in container.get("env", []):
            env[one["name"]] = expand(one["value"]) if "value" in one else fields[one["valueFrom"]["fieldRef"]["fieldPath"]]
        volumes = {one["metadata"]["name"]: f"{one['metadata']['name']}-{name}" for one in self.set["volumeClaimTemplates"]}
        for one in spec.get("volumes", []):
            volumes[one["name"]] = one["secret"]["secretName"] if "secret" in one else one["persistentVolumeClaim"]["claimName"]
        mounts = {one["mountPath"]: self.mount(volumes[one["name"]], one.get("subPath", "")) for one in container["volumeMounts"]}
        words = [expand(word) for word in container["command"]]
        if container["image"].startswith("busybox:"):
            return ["busybox"] + [re.sub(r"^/\w+", lambda match: str(mounts[match[0]]), word) for word in words]
        return in_root(self.root, words, mounts, map("=".join, env.items()), spec["securityContext"]["runAsUser"],
                       group=spec["securityContext"]["fsGroup"])

    def run_job(self, name, job):
        spec = job["spec"]["template"]["spec"]
        for container in spec["containers"]:
            output(*self.command(name, spec, container))

    def recover(self, **recovery):
        """Runs the Jobs that these values of `recovery` make."""
        for (kind, name), job in render({**self.values, "paused": True, "recovery": recovery}).items():
            if kind == "Job":
                self.run_job(name, job)

    def execute(self, *words):
        """Runs `lockstep` with the environment of a pod, as `kubectl exec` does."""
        command = ["lockstep", *words, f"--endpoints=lockstep.{NAMESPACE}.svc:2379", "--command-timeout=30s"]
        return output(*self.command("client", self.spec, {**self.spec["containers"][0], "command": command}))

    def publish(self):
        domain = f"{NAMESPACE}.svc.cluster.local"
        peers = f"{self.set['serviceName']}.{domain}"
        self.dns.addresses = {f"lockstep.{domain}": list(self.ips.values()), peers: list(self.ips.values()),
                              **{f"lockstep-{ordinal}.{peers}": [ip] for ordinal, ip in self.ips.items()}}

    def start(self, *ordinals):
        for ordinal in ordinals:
            self.starts += 1
            name, ip = f"lockstep-{ordinal}", f"127.0.1.{self.starts}"
            command = self.command(name, self.spec, self.spec["containers"][0], ip)
            self.running[ordinal] = self.enter_context(Process(f"{name}.{self.starts}", self.directory, command))
            self.ips[ordinal] = ip
        self.publish()

    def stop(self, *ordinals, crash=False):
        for ordinal in ordinals:
            pod = self.running.pop(ordinal)
            del self.ips[ordinal]
            pod.kill() if crash else check(pod.terminate() == 0, pod.log()[-1000:])
        self.publish()

    def probe(self, ordinal, kind):
        check(self.running[ordinal].alive(), f"lockstep-{ordinal} has exited")
        return probe(self.spec["containers"][0], kind, self.ips[ordinal])

    def await_ready(self):
        for ordinal in self.running:
            for kind in ("startup", "liveness", "readiness"):
                wait_until(f"the {kind} probe of lockstep-{ordinal}", lambda: self.probe(ordinal, kind), 60)

    def await_log(self, ordinal, text):
        wait_until(f"'{text}' from lockstep-{ordinal}", lambda: text in self.running[ordinal].log(), 60)
