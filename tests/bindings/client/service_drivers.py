"""Installs the packages lockstep-client, and drives ServiceClient in either language, so that one test covers both.

A driver is a process that reads one order per line: {"client": SETTINGS, "kind": "call" or "stream", "method", "request", OPTIONS...},
with Python's names. It prints {"result"} for each message, {"end"} after a stream, and {"error", "message", "key"} for an exception.
Orders with equal settings share a client.
"""

import json
import queue
import shutil
import subprocess
import sys
import threading
from pathlib import Path

HERE = Path(__file__).resolve().parent
COMMANDS = {"python": [sys.executable, "service_driver.py"], "node": ["node", "service_driver.mjs"]}


def install(build, directory):
    def run(*command):
        return subprocess.run(command, cwd=directory, check=True, stdout=subprocess.PIPE, text=True, timeout=250).stdout

    wheel, tarball = run(HERE.parents[2] / "bindings/client/build-packages", Path(build).resolve(), directory).splitlines()
    # installed_clients.py tests pip and npm. Unpacking is faster.
    shutil.unpack_archive(wheel, directory, "zip")
    shutil.unpack_archive(tarball, Path(directory, "node_modules"))
    Path(directory, "node_modules/package").rename(Path(directory, "node_modules/lockstep-client"))
    for _, script in COMMANDS.values():
        shutil.copy(HERE / script, directory)


class Driver:
    def __init__(self, language, directory, **settings):
        self.settings = settings
        self._process = subprocess.Popen(COMMANDS[language], cwd=directory, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self._lines = queue.Queue()
        self._reader = threading.Thread(target=self._read)
        self._reader.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._process.kill()
        self._reader.join()
        self._process.communicate()

    def _read(self):
        for line in self._process.stdout:
            self._lines.put(json.loads(line))
        self._lines.put({"error": "the driver has ended"})

    def send(self, kind, method, request, **options):
        order = {"client": self.settings, "kind": kind, "method": method, "request": request, **options}
        print(json.dumps(order), file=self._process.stdin, flush=True)

    def receive(self):
        try:
            return self._lines.get(timeout=40)
        except queue.Empty:
            return {"error": "the driver is silent"}

    def call(self, method, request, **options):
        self.send("call", method, request, **options)
        return self.receive()

    def stream(self, method, request, **options):
        """Returns the messages, and the line that ended them."""
        self.send("stream", method, request, **options)
        messages = []
        while "result" in (line := self.receive()):
            messages.append(line["result"])
        return messages, line
