#!/usr/bin/env python3
"""docs/your-own-service.md from the installed package; then its job queue is upgraded under load, backed up and recovered."""

import concurrent.futures
import http.client
import http.server
import json
import random
import threading
import uuid

from guide_steps import run_guide
from support import Cluster, check, main, run, wait_until


def post(node, method, request, key):
    connection = http.client.HTTPConnection(node.client, timeout=60)
    try:
        connection.request("POST", "/jobs.Queue/" + method, json.dumps(request), {"Idempotency-Key": key})
        answer = connection.getresponse()
        body = answer.read()
        return None if answer.status in (409, 429, 503, 504) else json.loads(body)
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()


def call(nodes, method, key=None, **request):
    """A client in another language: it repeats the request with the same key until a node answers."""
    key = key or str(uuid.uuid4())
    return wait_until(method, lambda: post(random.choice(nodes), method, request, key), 120)


class Webhook(http.server.BaseHTTPRequestHandler):
    """Fails the first attempt of each message."""
    seen, completed = set(), set()

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        is_repeat = self.headers["Idempotency-Key"] in self.seen
        self.seen.add(self.headers["Idempotency-Key"])
        if is_repeat:
            self.completed.add(body["completed"])
        self.send_response(204 if is_repeat else 503)
        self.end_headers()

    def log_message(self, *_):
        pass


def work(nodes, completed, stop):
    while not stop.wait(0.02):
        call(nodes, "Enqueue", payload="load")
        job = call(nodes, "Dequeue", visibility_ms=3600_000)
        completed.append(int(call(nodes, "Complete", id=job["id"], attempt=job["attempt"])["id"]))


def admin(tools, nodes, *words):
    command = [tools.lockstep, *words, "--endpoints", ",".join(node.client for node in nodes)]
    wait_until(" ".join(words), lambda: run(command).returncode == 0, 60)


def upgrade_under_load(tools, nodes, program):
    completed, stop = [], threading.Event()

    def progress():
        goal = len(completed) + 10
        wait_until("the workers go on", lambda: len(completed) >= goal or any(worker.done() for worker in workers), 120)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        workers = [pool.submit(work, nodes, completed, stop) for _ in range(3)]
        try:
            for node in nodes:
                progress()
                node.kill()
                node.command[0] = program
                node.start()
                tools.await_leader(nodes)
                check("upgrade finish" in call([node], "Extend")["message"], "Extend before the upgrade is finished")
            admin(tools, nodes, "upgrade", "finish")
            progress()
        finally:
            stop.set()
    for worker in workers:
        worker.result()
    total = len(completed)
    check(sorted(completed) == list(range(1, total + 1)), "jobs were lost or duplicated: %s" % completed)
    for node in nodes:
        check(call([node], "Stats") == {"enqueued": str(total), "completed": str(total)}, "the counts of " + node.name)
        check(not tools.status(node).get("diverged_index"), "the replicas differ")
    wait_until("the webhook hears of every job", lambda: Webhook.completed == set(completed), 120)


def back_up_and_recover(tools, nodes, directory):
    """A lease's timer, an idempotency key and the version survive both ways of recovery."""
    job = call(nodes, "Enqueue", key="last", payload="last")
    check(call(nodes, "Dequeue", visibility_ms=3600_000)["id"] == job["id"], "the last job")
    survivor = nodes[0]
    check(call([survivor], "Extend", id=job["id"], attempt=1, visibility_ms=3000)["id"] == job["id"], "Extend in version 2")
    admin(tools, [survivor], "backup", "create", directory + "/backup")
    for node in nodes:
        node.kill()
    restored = run([tools.lockstep, "backup", "restore", directory + "/backup", "--data-dir", directory + "/restored",
                    "--name", survivor.name, "--initial-advertise-peer-urls", "http://" + survivor.peer])
    check(restored.returncode == 0, restored.stderr)
    usual = survivor.command
    for flags in (["--force-new-cluster"], ["--data-dir", directory + "/restored"]):
        survivor.command = usual + flags
        survivor.start()
        tools.await_leader([survivor])
        check(call([survivor], "Enqueue", key="last", payload="last") == job, "the key after %s" % flags)
        check(call([survivor], "Dequeue", wait_ms=50_000) == dict(job, attempt=2), "the timer after %s" % flags)
        check(tools.status(survivor)["machine_version"] == 2, "the version after %s" % flags)
        check(survivor.terminate() == 0, "the exit code")


def operate_the_queue(tools, directory, programs):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Webhook) as hooks:
        threading.Thread(target=hooks.serve_forever, daemon=True).start()
        with Cluster([programs + "/job-queue-v1", "--webhook-url=http://127.0.0.1:%d/" % hooks.server_port], 3, directory) as cluster:
            cluster.start()
            tools.await_leader(cluster.nodes)
            upgrade_under_load(tools, cluster.nodes, programs + "/job-queue-v2")
            back_up_and_recover(tools, cluster.nodes, directory)
        hooks.shutdown()


def the_examples_work_from_the_installed_package(tools, directory):
    check(run_guide("your-own-service.md", tools, directory).count("100% tests passed") == 2, "the simulations did not run")
    operate_the_queue(tools, directory, directory + "/job-queue/build")


if __name__ == "__main__":
    main([the_examples_work_from_the_installed_package])
