#!/usr/bin/env python3
"""EventSource in Chromium, on the streams of a typed service that crashes and is restored. Skipped without chromium on PATH."""

import json
import pathlib
import shutil
import sys

from hub_api import same
from hub_browser import CHROMIUM, Page, browser, reported, serve_page
from proxied_streams import EVENTS, SECRET, feeds, nginx, post, proxy, send
from support import SKIPPED, check, main, run


class FeedPage(Page):
    def do_GET(self):
        port = self.path.partition("?")[2]
        self.answer(json.dumps(self.settings[port]) if port else pathlib.Path(__file__).with_suffix(".html").read_text())


def show(origin, streams, next_origin=None):
    Page.settings[origin.rpartition(":")[2]] = {"streams": streams, "token": "secret", "next": next_origin}


def url(address, method):
    return f"http://{address}/feeds.Feeds/{method}"


def a_page_resumes_with_any_cursor(tools, directory):
    named, other = serve_page(FeedPage), serve_page(FeedPage)
    # A double holds none of the large numbers, and a header none of the texts.
    items = [(1, " a\r\nid: 9\n\n"), (2 ** 53 + 1, "b \"ä€\" 100% * "), (2 ** 53 + 2, "c\0"), (2 ** 64 - 1, "~end")]
    with feeds(tools, directory, "--cors", named) as cluster, proxy(nginx, tools, directory, cluster.nodes[0]) as proxied:
        node = cluster.nodes[0]
        node.start()
        post(node, 0, "")
        show(named, [["numbers", url(node.client, "ByNumber"), {}], ["texts", url(node.client, "ByText"), {"cursor": " "}],
                     ["proxied", url(proxied, "ByNumber"), {}]], other)
        show(other, [["other", url(node.client, "ByNumber"), {}]])
        with browser(directory, named):
            for name in ("numbers", "texts", "proxied"):
                reported(name + "-open")
            for count, item in enumerate(items, 1):
                post(node, *item)
                reported(f"numbers-{count}")
                reported(f"texts-{count}")
                if count == 1:
                    reported("proxied-1")
                if count < len(items):
                    node.kill()
                    node.start()
            same(reported("numbers")["seen"], [{"cursor": str(cursor), "text": text} for cursor, text in items] + ["end"])
            same(reported("texts")["seen"], [{"cursor": text} for _, text in items] + ["end"])
            # The browser gives up if it meets the proxy's 502.
            through_proxy = reported("proxied")["seen"]
            same(through_proxy, reported("numbers")["seen"][:len(through_proxy)])
            same(reported("other")["seen"], [])


def a_page_notices_a_restore_and_resumes_with_marked_cursors(tools, directory):
    before, after = serve_page(FeedPage), serve_page(FeedPage)
    with feeds(tools, directory, "--cors", f"{before},{after}") as cluster:
        node = cluster.nodes[0]
        node.start()
        post(node, 1, "a")
        done = run([tools.lockstep, "backup", "create", directory + "/backup", "--endpoints", node.client])
        check(done.returncode == 0, done.stderr)
        post(node, 2, "lost")
        show(before, [["before", url(node.client, "ByNumber"), {}]], after)
        show(after, [["marked-numbers", url(node.client, "ByNumber"), {}], ["marked-texts", url(node.client, "ByText"), {}]])
        with browser(directory, before):
            reported("before-2")
            node.kill()
            shutil.rmtree(node.data_dir)
            done = run([*node.command, "--restore-from", directory + "/backup"], timeout=200)
            check(done.returncode == 0, done.stderr)
            node.start()
            post(node, 2, "b")
            same([item["text"] for item in reported("before")["seen"]], ["a", "lost"])
            reported("marked-numbers-2")
            reported("marked-texts-2")
            node.kill()
            node.start()
            post(node, 3, "~end")
            *numbers, _ = reported("marked-numbers")["seen"]
            same([(item["text"], int(item["cursor"]) > 2 ** 53) for item in numbers], [("a", True), ("b", True), ("~end", True)])
            *texts, _ = reported("marked-texts")["seen"]
            same([line["cursor"].partition("@")[:2] for line in texts], [("a", "@"), ("b", "@"), ("~end", "@")])


def no_page_reads_events_by_default(tools, directory):
    with feeds(tools, directory) as cluster:
        node = cluster.nodes[0]
        node.start()
        post(node, 1, "a")

        def status(method="ByNumber", **headers):
            with send(node.client, "/feeds.Feeds/" + method, None, {**SECRET, **EVENTS, **headers}) as response:
                return response.status

        same([status(), status(Host="feeds:2379")], [200, 200])
        same([status(Origin="http://page.example"), status(Host="rebound.example")], [403, 403])
        same([status("Post"), status(Accept="*/*"), status(Authorization="Bearer wrong")], [405, 405, 401])


if __name__ == "__main__":
    if not CHROMIUM:
        print("skipped: chromium is not on PATH")
        sys.exit(SKIPPED)
    main([a_page_resumes_with_any_cursor, a_page_notices_a_restore_and_resumes_with_marked_cursors, no_page_reads_events_by_default])
