#!/usr/bin/env python3
"""--check-deploy with the files, disks and signals that it meets, and with data that has no samples of key functions."""

import os
import pathlib
import signal
import subprocess

from hub_api import same
from manifest import ALREADY_EXISTS, BoxOffice, call, code_of, expect_refusal, start
from support import check, main, run, wait_until


def program(tools, change=""):
    return ["env", "CHANGE=" + change, tools.build + "/tests/seats-server"]


def expect(tools, change, source, code, text, flags=()):
    done = run([*program(tools, change), "--check-deploy", str(source), *flags], timeout=300)
    check(done.returncode == code and text in done.stdout + done.stderr, (done.returncode, done.stdout, done.stderr))
    return done.stdout


def make_backup(tools, directory):
    with BoxOffice(tools, directory) as office:
        office.start()
        call(office.nodes[0], "Book", name="odd")
        office.ok("backup", "create", directory + "/backup")
    return directory + "/backup"


def a_manifest_may_come_from_an_editor_or_a_pipe(tools, directory):
    text = run([*program(tools), "--print-manifest"]).stdout
    path = pathlib.Path(directory, "seats.manifest")
    for saved in text.encode("utf-8-sig"), text.encode("utf-16"), text.replace("\n", "\r").encode():
        path.write_bytes(saved)
        expect(tools, "", path, 0, "safe to deploy")
        expect(tools, "key", path, 1, "the key function")
    same(run([*program(tools), "--check-deploy", "/dev/stdin"], stdin=text).returncode, 0)


def a_renamed_table_is_noticed_without_declarations(tools, directory):
    manifest = pathlib.Path(directory, "seats.manifest")
    manifest.write_text(run([*program(tools), "--print-manifest"]).stdout)
    for source in manifest, make_backup(tools, directory):
        expect(tools, "", source, 0, "the service declares no tables")
        expect(tools, "renamed", source, 1, "the table 'seats' seems to be renamed to 'chairs'")


def a_cursor_must_notice_a_restore(tools, directory):
    problem = "the stream 'rows' can fail after a restore, because its cursor has a part with little room"
    manifest = pathlib.Path(directory, "seats.manifest")
    manifest.write_text(run([*program(tools), "--print-manifest"]).stdout)
    for source in manifest, make_backup(tools, directory):
        same(expect(tools, "short-cursor", source, 1, problem).count(problem), 1)
        expect(tools, "ignored-cursor", source, 0, "safe to deploy")
        expect(tools, "short-cursor", source, 1, problem, flags=["--check-config"])
    with BoxOffice(tools, directory) as office:
        start(office.nodes[0], "short-cursor")
        call(office.nodes[0], "Book", name="even")
        same(office.nodes[0].log().count(problem), 1)


def a_check_names_its_slot_once_and_leaves_no_files(tools, directory):
    backup = make_backup(tools, directory)
    same(expect(tools, "failing-migration", backup, 1, "an odd seat").count("slot"), 1)
    expect(tools, "crashing-migration", backup, -signal.SIGABRT, "the table 'seats' to version 2, at the row 'odd' in slot")

    scratch = pathlib.Path(directory, "scratch")
    scratch.mkdir()
    variables = {"TMPDIR": str(scratch)}

    def interrupt(number):
        with subprocess.Popen([*program(tools, "endless-migration"), "--check-deploy", backup], env={**os.environ, **variables},
                              stdout=subprocess.PIPE, preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)) as process:
            same(process.stdout.readline(), b"migrating\n")
            process.send_signal(number)
            same(process.wait(60), -number)

    for number in signal.SIGINT, signal.SIGTERM:
        interrupt(number)
        same(os.listdir(scratch), [])
    interrupt(signal.SIGKILL)
    [abandoned] = scratch.iterdir()
    os.utime(abandoned, (0, 0))
    same(run([*program(tools), "--check-deploy", backup], env=variables).returncode, 0)
    same(os.listdir(scratch), [])

    for limit, place in ("0", scratch), ("unlimited", scratch / "missing"):
        done = run(["sh", "-c", f'trap "" XFSZ; ulimit -f {limit}; exec "$@"', "-", *program(tools), "--check-deploy", backup],
                   env={"TMPDIR": str(place)})
        check(done.returncode == 2 and "set TMPDIR" in done.stderr and "same flags" not in done.stderr, done.stderr)
        same(os.listdir(scratch), [])


def rows_reveal_a_changed_key_function(tools, directory):
    """A program that ignores all its methods stores no samples, as release 0.5.0 does."""
    with BoxOffice(tools, directory) as office:
        node = office.nodes[0]
        node.command += ["--max-protocol-version", "8"]
        start(node, "unsampled")
        names = [f"seat{number}" for number in range(40)]
        for name in names:
            same(call(node, "Book", name=name)["name"], name)
        office.ok("backup", "create", directory + "/backup")
        same(node.terminate(), 0)
        del node.command[-2:]
        expect(tools, "", directory + "/backup", 0, "has no samples of key functions")
        expect(tools, "key", directory + "/backup", 1, "placed by keys that no method returns now")
        expect_refusal(node, "key", "the key function of the method")
        restore = [word.replace(node.data_dir, directory + "/restored") for word in node.command]
        restored = run([*restore, "--restore-from", directory + "/backup"], timeout=300)
        check(restored.returncode == 1 and "placed by keys that no method returns now" in restored.stderr, restored.stderr)
        expect_refusal(node, "one-key", "'seats.Seats/Book' has changed for a command in the log")
        start(node)
        same({code_of(call(node, "Book", name=name)) for name in names}, {ALREADY_EXISTS})
        wait_until("the upgrade", lambda: office.call("upgrade", "finish").returncode == 0, 60)


if __name__ == "__main__":
    main([a_manifest_may_come_from_an_editor_or_a_pipe, a_renamed_table_is_noticed_without_declarations,
          a_check_names_its_slot_once_and_leaves_no_files, rows_reveal_a_changed_key_function, a_cursor_must_notice_a_restore])
