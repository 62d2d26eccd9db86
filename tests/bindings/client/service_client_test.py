#!/usr/bin/env python3
"""ServiceClient of both packages lockstep-client, against scripted members.

  service_client_test.py BUILD [Python|Node][.TEST]...
"""

import concurrent.futures
import importlib
import json
import pickle
import shutil
import ssl
import subprocess
import sys
import tempfile
import time
import unittest

from mock_members import Member, after, answer, chunks, cut_after, freeze, hold, lines, raw, refuse, stream_error
from service_drivers import HERE, Driver, install

DOWN = []
OK = answer({"id": "7"})
DONE = {"result": {"id": "7"}}
END = {"end": True}


def entries(*cursors):
    return [{"cursor": cursor} for cursor in cursors]


class Base(unittest.TestCase):
    def start(self, *scripts, tls=None):
        self.members = [Member(script, tls) for script in scripts]
        for member in self.members:
            self.addCleanup(member.close)
        return ",".join(member.endpoint for member in self.members)


class BothLanguages:
    @classmethod
    def setUpClass(cls):
        cls.driver = Driver(cls.__name__.lower(), DIRECTORY)
        cls.addClassCleanup(cls.driver.__exit__)

    def client(self, *scripts, tls=None, **settings):
        # The token keeps a later test, whose members may get the same ports, from sharing this client.
        self.driver.settings = {"endpoints": self.start(*scripts, tls=tls), "service": "a.B", "token": self.id(), "failover_after": 0.3,
                                **settings}
        return self.driver

    def seen(self):
        return [request for member in self.members for request in member.seen]

    def keys(self):
        return {request.headers["Idempotency-Key"] for request in self.seen()}

    def assert_error(self, line, kind, text=""):
        self.assertEqual(line.get("error"), kind, line)
        self.assertIn(text, line["message"])

    def test_call_sends_the_request_and_its_headers(self):
        client = self.client([OK], token="secret")
        self.assertEqual(client.call("Do", {"a": "é"}, idempotency_key="k 1", timeout=30, max_staleness=1.5), DONE)
        path, headers, body, _ = self.seen()[0]
        self.assertEqual((path, body), ("/a.B/Do", {"a": "é"}))
        self.assertLessEqual({"Authorization": "Bearer secret", "Idempotency-Key": "k 1", "Grpc-Metadata-Quorum-Timeout": "300m",
                              "Grpc-Metadata-Max-Staleness-Ms": "1500"}.items(), headers.items())
        self.assertRegex(headers["Grpc-Timeout"], r"^(2\d{4}|30000)m$")

    def test_calls_share_a_connection_but_not_a_key(self):
        client = self.client([OK, refuse(5), chunks('{"id"', ': "7"}'), OK])
        self.assertEqual([client.call("Do", {}) == DONE for _ in range(4)], [True, False, True, True])
        self.assertEqual((len(self.keys()), len({request.port for request in self.seen()})), (4, 1))

    def test_failover_keeps_the_key_and_stays_with_the_new_member(self):
        faults = [refuse(1), refuse(4), refuse(10), refuse(14), cut_after(), freeze, raw(502, "<html>"), raw(200, "[]"), raw(404, "no"),
                  cut_after(b"HTTP/1.1 200 X\r\nContent-Length: 9\r\n\r\n{}"), chunks("{}", then=cut_after()), cut_after(b"\0garbage\r\n"),
                  refuse(8, "too many large responses are being sent")]
        client = self.client(DOWN, *([fault] for fault in faults), [OK])
        self.assertEqual(client.call("Do", {}), DONE)
        self.assertEqual(len(self.keys()), 1)
        self.assertEqual(client.call("Do", {}), DONE)
        self.assertEqual([len(member.seen) for member in self.members], [0] + [1] * len(faults) + [2])

    def test_long_poll_stays_with_a_live_member(self):
        self.assertEqual(self.client([after(1.2, OK)], [OK]).call("Do", {}), DONE)
        self.assertEqual(len(self.seen()), 1)

    def test_member_that_freezes_during_a_long_poll_is_left(self):
        self.assertEqual(self.client([after(0.6, freeze)], [OK]).call("Do", {}), DONE)
        self.assertTrue(self.members[0].was_left.wait(5))

    def test_patience_grows_for_a_slow_cluster(self):
        def slow(handler):
            handler.server.is_frozen = True
            after(0.4, OK)(handler)
        self.assertEqual(self.client([slow], failover_after=0.1).call("Do", {}), DONE)

    def test_handler_errors_are_final(self):
        kinds = {2: "Internal", 3: "InvalidArgument", 5: "NotFound", 6: "AlreadyExists", 7: "PermissionDenied", 8: "ResourceExhausted",
                 9: "FailedPrecondition", 11: "OutOfRange", 12: "Unimplemented", 13: "Internal", 16: "Unauthenticated"}
        client = self.client([refuse(code, "why") for code in kinds])
        for kind in kinds.values():
            self.assert_error(client.call("Do", {}), kind, "why")
        self.assertEqual(len(self.seen()), len(kinds))

    def test_timeout_is_in_doubt_only_if_a_request_was_sent(self):
        self.assert_error(self.client(DOWN, DOWN).call("Do", {}, timeout=0.2), "Unavailable", self.members[1].endpoint)
        for action in (refuse(14), hold):
            began = time.monotonic()
            line = self.client([action], DOWN).call("Do", {}, timeout=0.5)
            self.assert_error(line, "InDoubt", "may or may not take effect")
            self.assertEqual({line["key"]}, self.keys())
            self.assertLess(time.monotonic() - began, 3)

    def test_only_the_handlers_answer_ends_the_doubt(self):
        self.assert_error(self.client([cut_after(), refuse(16, "revoked")]).call("Do", {}), "InDoubt", "revoked")
        self.assert_error(self.client([cut_after(), raw(404, "")]).call("Do", {}), "InDoubt", "no method")
        self.assert_error(self.client([cut_after(), refuse(9)]).call("Do", {}), "FailedPrecondition")
        self.assertEqual(self.client([cut_after(), refuse(8), OK]).call("Do", {}), DONE)

    def test_wrong_method_or_endpoint(self):
        client = self.client([raw(404, "Not Found\n")], [raw(405, "")])
        self.assert_error(client.call("Typo", {}), "Unimplemented", "no method a.B/Typo")
        self.assert_error(client.stream("Typo", {})[1], "Unimplemented", "no method a.B/Typo")
        self.assertEqual(len(self.seen()), 4)
        client = self.client([raw(200, "<html>")], timeout=0.3)
        self.assert_error(client.call("Do", {}), "InDoubt", "not an answer of a Lockstep service")
        self.assert_error(client.stream("Feed", {})[1], "Unavailable", "not an answer of a Lockstep service")

    def test_call_and_stream_mixed_up(self):
        self.assert_error(self.client([chunks(lines(1), then=hold)]).call("Feed", {}), "InvalidArgument", "use stream()")
        self.assertTrue(self.members[0].was_left.wait(5))
        for response in ({}, {"result": {"a": 1}}, {"error": "a field"}):
            self.assert_error(self.client([answer(response)]).stream("Do", {})[1], "InvalidArgument", "use call()")

    def test_bad_input_is_not_sent(self):
        for settings in ({"token": "secret\n"}, {"token": "secret\r\nX: y"}, {"token": ""}, {"service": "a/b"}, {"endpoints": []},
                         {"timeout": 0}, {"failover_after": -1}, {"max_response_bytes": 0}):
            line = self.client([OK], **settings).call("Do", {})
            self.assert_error(line, "InvalidArgument")
            self.assertNotIn("secret", line["message"])
        client = self.client([OK])
        for key in ("", " a", "a ", "a\n", "é", "k" * 257, 7):
            self.assert_error(client.call("Do", {}, idempotency_key=key), "InvalidArgument", "idempotency key")
        for method in ("", "a.B/Do", "Do?x", "Do\n"):
            self.assert_error(client.call(method, {}), "InvalidArgument", "method name")
        for request in ([], "{}", 0):
            self.assert_error(client.stream("Feed", request)[1], "InvalidArgument", "a request is")
        self.assert_error(client.call("Do", {}, max_staleness=-1), "InvalidArgument")
        self.assertEqual(self.seen(), [])

    def test_stream_resumes_after_the_last_complete_line(self):
        client = self.client([chunks(lines("1", "2"), lines("3")[:-1], then=cut_after())], DOWN, [chunks(lines("3"), then=freeze)],
                             [chunks(stream_error(14), status=503)], [chunks(lines("4"), stream_error(8, "it has not read for 30 s"))],
                             [chunks(lines("5"), "garbage\n", lines("9"))], [cut_after(b"HTTP/1.0 200 X\r\n\r\n")],
                             [cut_after(b"HTTP/1.1 200 X\r\nContent-Length: 99\r\n\r\n")], [chunks(lines("6"))])
        self.assertEqual(client.stream("Feed", {"account": "a"}), (entries(*"123456"), END))
        self.assertEqual([request.body for request in self.seen()], [{"account": "a"}] + [{"account": "a", "cursor": c} for c in "2334555"])

    def test_only_an_empty_response_ends_an_unframed_stream(self):
        def unframed(text):
            return cut_after(f"HTTP/1.1 200 X\r\nLockstep-Unframed: true\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())

        client = self.client([unframed(lines("1")), unframed(lines("2")), unframed("")])
        self.assertEqual(client.stream("Feed", {}), (entries("1", "2"), END))

    def test_omitted_cursor_is_zero(self):
        client = self.client([chunks('{"result":{}}\n', then=cut_after()), raw(200, "")])
        self.assertEqual(client.stream("Feed", {"cursor": -1}), ([{}], END))
        self.assertEqual([request.body for request in self.seen()], [{"cursor": -1}, {}])

    def test_lines_may_be_split_anywhere(self):
        data = json.dumps({"result": {"cursor": "é€"}}, ensure_ascii=False).encode() + b"\n"
        self.assertEqual(self.client([chunks(*(bytes([byte]) for byte in data * 2))]).stream("Feed", {}), (entries("é€", "é€"), END))

    def test_handler_errors_end_a_stream(self):
        for action, count, kind in [(chunks(lines(1), stream_error(11)), 1, "OutOfRange"), (refuse(16), 0, "Unauthenticated"),
                                    (chunks(stream_error(5), status=404), 0, "NotFound"),
                                    (chunks(stream_error(8)), 0, "ResourceExhausted")]:
            messages, end = self.client([action]).stream("Feed", {})
            self.assert_error(end, kind)
            self.assertEqual((len(messages), len(self.seen())), (count, 1))

    def test_idle_stream_reconnects_and_does_not_time_out(self):
        client = self.client([chunks(lines(1), then=hold), after(0.8, refuse(14)), chunks(lines(2))], failover_after=0.1, timeout=0.3)
        self.assertEqual(client.stream("Feed", {}), (entries(1, 2), END))
        self.assertEqual(self.seen()[-1].body, {"cursor": 1})

    def test_stream_fails_if_no_member_serves_it(self):
        messages, end = self.client([chunks(lines(1), then=cut_after()), refuse(14, "no quorum")], [freeze]).stream("Feed", {}, timeout=0.5)
        self.assertEqual(messages, entries(1))
        self.assert_error(end, "Unavailable", "no quorum")

    def test_leaving_the_loop_closes_the_connection(self):
        self.assertEqual(self.client([chunks(lines(1, 2), then=hold)]).stream("Feed", {}, take=1), (entries(1), END))
        self.assertTrue(self.members[0].was_left.wait(5))

    def test_responses_are_bounded(self):
        client = self.client([chunks(lines(*range(100)), "x" * 101, then=hold), raw(200, "x" * 101)], max_response_bytes=100)
        messages, end = client.stream("Feed", {})
        self.assertEqual(messages, entries(*range(100)))
        self.assert_error(end, "ResourceExhausted", "larger than")
        self.assert_error(client.call("Do", {}), "InDoubt", "larger than")

    def test_tls_survives_silence(self):
        subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out ca.pem -subj /CN=mock "
                       "-addext subjectAltName=IP:127.0.0.1".split(), cwd=DIRECTORY, check=True, capture_output=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(DIRECTORY + "/ca.pem", DIRECTORY + "/key.pem")
        client = self.client([after(0.6, OK), after(0.6, chunks(lines(1)))], tls=tls, ca="ca.pem", failover_after=0.5)
        self.assertEqual((client.call("Do", {}), client.stream("Feed", {})), (DONE, (entries(1), END)))
        client.settings.update(ca=None, endpoints="https://" + self.members[0].endpoint)
        self.assert_error(client.call("Do", {}, timeout=0.5), "Unavailable", "certificate")


class Python(BothLanguages, Base):
    def test_what_only_python_has(self):
        lockstep = importlib.import_module("lockstep_client")
        cycle = {}
        cycle["a"] = cycle
        with lockstep.ServiceClient(self.start([OK]), "a.B") as client:
            for request in ({"a": b""}, {"a": float("nan")}, {"a": {1}}, {"a": "\ud800"}, cycle):
                self.assertRaisesRegex(lockstep.InvalidArgument, "not JSON-serializable", client.call, "Do", request)
                self.assertRaisesRegex(lockstep.InvalidArgument, "not JSON-serializable", client.stream, "Feed", request)
            with concurrent.futures.ThreadPoolExecutor(8) as pool:
                self.assertEqual(list(pool.map(client.call, ["Do"] * 50)), [DONE["result"]] * 50)
        self.assertEqual(pickle.loads(pickle.dumps(lockstep.InDoubt("why", "k"))).idempotency_key, "k")

    def test_caller_may_change_the_request_and_the_messages(self):
        lockstep = importlib.import_module("lockstep_client")
        request = {"account": "a"}
        with lockstep.ServiceClient(self.start([chunks(lines(1), then=cut_after()), raw(200, "")]), "a.B") as client:
            for message in client.stream("Feed", request):
                self.assertEqual(request.pop("account"), "a")
                message.clear()
        self.assertEqual((request, self.seen()[-1].body), ({}, {"account": "a", "cursor": 1}))


class Node(BothLanguages, Base):
    def test_what_only_node_has(self):
        done = subprocess.run(["node", shutil.copy(HERE / "node_service_test.mjs", DIRECTORY)], capture_output=True, text=True, timeout=60)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory(prefix="lockstep-client-") as DIRECTORY:
        install(sys.argv.pop(1), DIRECTORY)
        sys.path.insert(0, DIRECTORY)
        unittest.main()
