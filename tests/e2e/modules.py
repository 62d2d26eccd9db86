#!/usr/bin/env python3
"""A user's modules (tests/server/guestbook_main.cc) serve, guard, report and take part in backups."""

import contextlib
import http.client
import os
import signal
import time
import types

from any_service import admin, admin_command, expect, page, restart, start
from large_results import check_peak
from shared_connection import Connection
from support import Cluster, check, free_ports, main, run, wait_until
from transports import Http2


def guestbooks(tools, directory, count):
    return Cluster([os.path.join(tools.build, "tests", "guestbook")], count, directory)


def sign(node, text, *headers, method="Sign"):
    metadata = [("content-type", "application/grpc")] + [(name, "1") for name in headers]
    with Http2(node.client) as connection:
        said, data = connection.post("/guest.Book/" + method, metadata, len(text).to_bytes(5, "big") + text.encode(), lambda _: False)
    return data[5:].decode() if said["grpc-status"] == "0" else "code %(grpc-status)s: %(grpc-message)s" % said


def get(node, path, *headers):
    with contextlib.closing(http.client.HTTPConnection(node.client, timeout=60)) as connection:
        connection.request("GET", path, headers=dict.fromkeys(headers, "1"))
        answer = connection.getresponse()
        return answer.status, answer.read().decode()


def a_module_serves_two_groups_on_every_node(tools, directory):
    with guestbooks(tools, directory, 3) as cluster:
        start(tools, cluster)
        check([sign(node, "x") for node in cluster.nodes] == ["x", "xx", "xxx"], "the method")
        for node in cluster.nodes:
            check(page(node, "/book") == "xxx", "the page")
            check("\nbook_signatures_total 1\n" in page(node, "/metrics"), "the metric")
        wait_until("the background work of all nodes", lambda: get(cluster.nodes[0], "/starts") == (200, "sss"), 60)


def guards_apply_whichever_module_came_first(tools, directory):
    with guestbooks(tools, directory, 1) as cluster:
        node = start(tools, cluster)
        check(get(node, "/", "greeting") == (200, "greeting"), "the route")
        for headers in (["early"], ["late"], ["early", "late"]):
            check(sign(node, "x", *headers) == "code 7: " + headers[0], headers)
            check(get(node, "/", "greeting", *headers) == get(node, "/book", *headers) == (403, headers[0]), headers)
        check(page(node, "/book") == "", "a refused call had an effect")


def a_module_has_a_say_in_health_and_backups(tools, directory):
    with guestbooks(tools, directory, 1) as cluster:
        node, backup = start(tools, cluster), directory + "/backup"
        check(sign(node, "!") == "!", "closing the book")
        for path, words in (("/readyz", "[-]open failed: the book is closed"), ("/health", "ALARM CLOSED")):
            status, body = get(node, path)
            check(status == 503 and words in body, body)
        found = run(admin_command(tools, [node], "doctor"))
        check(found.returncode == 1 and "[book_closed] n1: the book is closed" in found.stdout, found.stdout)
        expect(admin_command(tools, [node], "backup", "create", backup), 1, "the book is closed")
        check(sign(node, "x") == "!x" and get(node, "/readyz/open")[0] == get(node, "/health")[0] == 200, "opening the book")
        admin(tools, [node], "backup", "create", backup)
        expect(node.command + ["--restore-from", backup, "--data-dir", directory + "/restored"])
        restart(tools, node, "--data-dir", directory + "/restored")
        check(page(node, "/book") == "restored", "the restore hook did not run")


def an_exception_fails_only_its_request(tools, directory):
    with guestbooks(tools, directory, 1) as cluster:
        monitor = types.SimpleNamespace(client="127.0.0.1:%d" % free_ports(1)[0])
        cluster.nodes[0].command.append("--listen-metrics-urls=http://" + monitor.client)
        node = start(tools, cluster)
        check(get(node, "/page")[0] == get(monitor, "/page")[0] == 500, "the page")
        check(sign(node, "x", method="Page").startswith("code 13") and sign(node, "7", method="Page") == "7", "the method")
        check("handler.failed" in node.log() and "std::invalid_argument" in node.log(), node.log())


def doctor_reports_a_handler_that_blocks_its_thread(tools, directory):
    with guestbooks(tools, directory, 1) as cluster:
        node = start(tools, cluster)
        node.process.send_signal(signal.SIGSTOP)
        time.sleep(1.5)
        node.process.send_signal(signal.SIGCONT)
        check("long_turn" not in run(admin_command(tools, [node], "doctor")).stdout, "time without a CPU counts")
        page(node, "/compute")
        check("[long_turn] n1" in run(admin_command(tools, [node], "doctor")).stdout, "no finding")


def large_results_of_many_commands_take_little_memory(tools, directory):
    with guestbooks(tools, directory, 1) as cluster:
        cluster.nodes[0].command.append("--memory-limit=256MiB")
        node = start(tools, cluster)
        connection = Connection(node)
        for _ in range(25):
            connection.finish([connection.send("Group/Propose", b"~" * 10_000, "lockstep")])
        connection.finish([connection.send("Group/Propose", b"x", "lockstep") for _ in range(300)], 250_000)
        check_peak(node, 150)
        # A new process has seen no result yet.
        node.kill()
        connection = Connection(start(tools, cluster))
        connection.finish([connection.send("Group/Propose", b"x", "lockstep") for _ in range(300)], 250_000)
        check_peak(node, 150)


if __name__ == "__main__":
    main([a_module_serves_two_groups_on_every_node, guards_apply_whichever_module_came_first, a_module_has_a_say_in_health_and_backups,
          an_exception_fails_only_its_request, doctor_reports_a_handler_that_blocks_its_thread,
          large_results_of_many_commands_take_little_memory])
