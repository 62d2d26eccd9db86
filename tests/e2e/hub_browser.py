#!/usr/bin/env python3
"""fetch and EventSource in Chromium, against a hub that loses its leader. Skipped without chromium on PATH."""

import contextlib
import http.server
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import threading

from docs_sync import Hub
from hub_api import same
from hub_openapi import Api
from support import main, wait_until

CHROMIUM = shutil.which("chromium")


class Page(http.server.BaseHTTPRequestHandler):
    """Serves hub_browser.html, and collects what it reports."""

    settings = {}
    reports = {}
    leaderless = threading.Event()

    def do_GET(self):
        if self.path == "/leaderless":
            self.leaderless.wait()
        self.answer(pathlib.Path(__file__).with_suffix(".html").read_text() if self.path == "/" else json.dumps(self.settings))

    def do_POST(self):
        self.reports[self.path[1:]] = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.answer("")

    def answer(self, text):
        with contextlib.suppress(ConnectionError):
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.end_headers()
            self.wfile.write(text.encode())

    def log_message(self, *_):
        pass


def serve_page(page=Page):
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), page)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return "http://127.0.0.1:%d" % server.server_port


def reported(name):
    return wait_until("the page's report " + name, lambda: Page.reports.get(name), 90)


@contextlib.contextmanager
def browser(directory, url):
    flags = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
             "--disable-component-update", "--disable-sync", "--no-proxy-server",
             "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--user-data-dir=" + os.path.join(directory, "profile")]
    if os.geteuid() == 0:
        flags.append("--no-sandbox")
    process = subprocess.Popen([CHROMIUM, *flags, url], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True)
    try:
        yield
    finally:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def a_page_writes_and_listens_through_an_election(tools, directory):
    named, other = serve_page(), serve_page()
    with Hub(tools, 3, directory) as hub:
        for node in hub.nodes:
            node.command += ["--cors", named]
        hub.start()
        api = Api(hub)
        own = hub.nodes[0]
        Page.settings.update(hub="http://" + own.client, token=api.token, otherOrigin=other)
        with browser(directory, named):
            reported("seen-first")
            # The page's node comes back alone, so the page meets a broken connection and then a hub without a leader.
            for node in hub.nodes:
                node.kill()
            own.start()
            wait_until("the page's node", lambda: hub.get(own, "/health"))
            Page.leaderless.set()
            wait_until("a refusal", lambda: "E_NO_LEADER" in (hub.get(own, "/metrics") or (0, ""))[1], 60)
            hub.nodes[1].start()
            events = [{"_id": "first", "n": 1.5}, {"_id": "last", "n": 1}]
            same(reported("named"), [events, events, "E_PARSE"])
            same(reported("other"), ["TypeError", "closed"])
        same([document["_id"] for document in api.documents("c")], ["first", "last", "old"])


if __name__ == "__main__":
    if not CHROMIUM:
        print("chromium is not on PATH: skipped")
        sys.exit(77)
    main([a_page_writes_and_listens_through_an_election])
