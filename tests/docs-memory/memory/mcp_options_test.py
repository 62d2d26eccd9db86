"""mcp_options_test.py LOCKSTEP: maxChars, --language, --import, and embeddings from a mock endpoint on loopback."""

import contextlib
import http.server
import json
import os
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path

LOCKSTEP = sys.argv.pop(1)
KEY = "test-key-123"
TOPICS = [("dog", "pet"), ("tea", "drink")]


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.server.fault == "hang":
            self.rfile.read()
            return
        status, body = self.answer(request)
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        if status == 429:
            self.send_header("Retry-After", self.server.retry_after)
        self.end_headers()
        self.wfile.write(body.encode())

    def answer(self, request):
        if self.path != "/v1/embeddings" or self.headers["Authorization"] != "Bearer " + KEY:
            return 404, "wrong path or key"
        if isinstance(self.server.fault, tuple):
            return self.server.fault
        if callable(self.server.fault) and (refusal := self.server.fault(request["input"])):
            return refusal
        if any(len(text) > 1000 or "poison" in text for text in request["input"]):
            return 400, "refused input"
        padding = [0.01] * (len(request["model"]) + (self.server.fault == "longer"))
        vectors = [[float(any(word in text for word in topic)) for topic in TOPICS] + padding for text in request["input"]]
        return 200, json.dumps({"data": [{"index": i, "embedding": vector} for i, vector in enumerate(vectors)][::-1]})

    def log_message(self, *_):
        pass


class Options(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.command = [LOCKSTEP, "docs", "mcp", str(self.folder / "store")]

    def endpoint(self, tls=None):
        self.mock = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        self.mock.fault = None
        if tls:
            self.mock.socket = tls.wrap_socket(self.mock.socket, server_side=True)
        threading.Thread(target=self.mock.serve_forever, args=(0.01,)).start()
        self.addCleanup(self.mock.shutdown)
        return ["--embedding-url", f"http{'s' if tls else ''}://127.0.0.1:{self.mock.server_port}/v1", "--embedding-model"]

    @contextlib.contextmanager
    def serve(self, *flags):
        with subprocess.Popen([*self.command, *flags], stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8",
                              env={**os.environ, "LOCKSTEP_EMBEDDING_KEY": KEY}) as self.server:
            yield
        self.assertEqual(self.server.returncode, 0)

    def call(self, name, **arguments):
        message = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": name, "arguments": arguments}}
        print(json.dumps(message), file=self.server.stdin, flush=True)
        result = json.loads(self.server.stdout.readline())["result"]
        self.assertNotIn("isError", result)
        self.assertLessEqual(len(result["content"][0]["text"]), arguments.get("maxChars", 8000))
        return result["structuredContent"]

    def texts(self, name, **arguments):
        return [one["text"] for one in self.call(name, **arguments)["results"]]

    def await_embedded(self, left=0):
        while self.call("summary")["embedding"]["pending"] > left:
            time.sleep(0.02)

    def run_import(self, *records, flags=()):
        file = self.folder / "memory.jsonl"
        file.write_text("\n".join(map(json.dumps, records)))
        return subprocess.run([*self.command, "--import", file, *flags], capture_output=True, text=True)

    def test_max_chars_bounds_the_whole_answer(self):
        with self.serve():
            for i in range(10):
                self.call("remember", text=f"tea {chr(97 + i) * 5}", source="s" * 2000)
            shown = self.texts("recall", query="tea", maxChars=200)
            self.assertTrue(shown)
            used = [one["text"] for one in self.call("search", maxChars=99999)["results"] if one["uses"]]
            self.assertCountEqual(used, shown)
            self.assertEqual(len(self.texts("recall", query="tea")), 10)
            self.assertTrue(self.call("search", maxChars=200)["more"])
            long = self.call("remember", text="long " + '"\n😀' * 3000)["id"]
            for budget in range(60, 900, 37):
                self.call("search", query="tea", maxChars=budget)
                self.call("history", id=long, maxChars=budget)
                self.assertTrue(self.texts("recall", query="long", maxChars=budget) or budget < 150)

    def test_days_are_those_of_the_time_zone(self):
        with self.serve("--time-zone", "America/St_Johns"):
            for at in "2024-01-05T20:30-03:30", "2024-01-06":  # the first is midnight UTC
                self.call("remember", text="It snowed", at=at)
            found = [self.call("recall", query=f"Did it snow on {day} January 2024?")["results"][0]["at"] for day in (5, 6)]
        self.assertEqual(found, ["2024-01-05T20:30:00-03:30", "2024-01-06T00:00:00-03:30"])

    def test_a_day_begins_at_the_first_of_two_midnights(self):
        with self.serve("--time-zone", "America/Havana"):
            self.call("remember", text="It rained", at="2024-11-03", validUntil="2024-11-03T12:00")
            found = self.call("search")["results"][0]
        self.assertEqual([found["at"], found["validUntil"]], ["2024-11-03T00:00:00-04:00", "2024-11-03T12:00:00-05:00"])

    def test_a_bare_day_begins_in_the_named_zone(self):
        with self.serve():
            id = self.call("remember", text="Ann is awy", at="2024-01-06", validUntil="2024-01-07")["id"]
        with self.serve("--time-zone", "America/St_Johns"):
            found = self.call("search")["results"][0]
            warning = self.call("update", id=id, text="Ann is away")["warning"]
        self.assertEqual([found["at"], found["validUntil"]], ["2024-01-06T00:00:00-03:30", "2024-01-07T00:00:00-03:30"])
        self.assertIn("2024-01-06T03:30:00Z", warning)

    def test_midnight_utc_is_an_instant_in_a_named_zone(self):
        with self.serve("--time-zone", "America/St_Johns"):
            for day in 6, 7:
                self.call("remember", text="It snowed", at=f"2024-01-0{day}T00:00Z")
            best = self.call("recall", query="Did it snow on 6 January 2024?")["results"][0]
        self.assertEqual(best["at"], "2024-01-06T20:30:00-03:30")

    def test_periods_from_the_command_line_survive_export_and_import(self):
        def docs(*arguments):
            return subprocess.run([LOCKSTEP, "docs", *arguments], capture_output=True, text=True)

        first, second, file = self.folder / "first", self.folder / "second", self.folder / "memories.jsonl"
        for city, *flags in [("Rome", "--at", "2190-01-01"), ("Bern",), ("Oslo", "--at", "2001-01-01", "--valid-until", "2003-01-01")]:
            docs("remember", first, "Ann lives in " + city, "--key", "city", *flags).check_returncode()
        file.write_text(docs("export", first, "memories").stdout)
        docs("init", second).check_returncode()
        docs("import", second, "memories", file).check_returncode()
        for store in first, second:
            answers = [docs("recall", store, "Ann", *flags).stdout.partition("\n")[0][-4:]
                       for flags in [[], *(["--as-of", f"{year}-01-01"] for year in (2002, 2003, 2190))]]
            self.assertEqual(answers, ["Bern", "Oslo", "", "Rome"])
        self.assertRegex(docs("recall", first, "--as-of", "soon").stderr, "asOf.*must be a time")

    def test_the_store_keeps_its_language(self):
        with self.serve():
            self.call("remember", text="Anna hat zwei Häuser")
            self.assertFalse(self.texts("search", query="Haus"))
        for flags in ["--language", "german"], []:
            with self.serve(*flags):
                self.assertTrue(self.texts("search", query="Haus"))
                self.assertTrue(self.texts("recall", query="Haus"))

    def test_import_can_be_repeated_and_checks_the_file_first(self):
        ann = {"type": "entity", "name": "Ann", "entityType": "person", "observations": ["Likes tea"]}
        works = {"type": "relation", "from": "Ann", "to": "Acme", "relationType": "works_at"}
        for bad in {"type": "relation"}, {**ann, "observations": [1]}, {**ann, "name": "x" * 70000}, {}, 5:
            self.assertIn("line 2", self.run_import(ann, bad).stderr)
        self.assertIn("imported 2 ", self.run_import(ann, flags=["--language", "english"]).stdout)
        self.assertIn("imported 1 ", self.run_import(ann, works).stdout)
        self.assertIn("imported 3 ", self.run_import(ann, works, flags=["--user", "u"]).stdout)
        with self.serve("--user", "u"):
            self.assertCountEqual(self.texts("search", tags=["Ann"]), ["Ann (person)", "Ann: Likes tea", "Ann works at Acme"])

    def test_a_new_model_embeds_all_memories_again(self):
        flags = self.endpoint()
        plain = ["put", self.command[-1], "memories", '{"_id": 5, "text": "green tea"}']
        with self.serve():
            for text in ["poison", "long " * 900, "Rex is a dog"] + [f"note n{i}" for i in range(110)]:
                self.call("remember", text=text, expiresInSeconds=9999)
            subprocess.run([LOCKSTEP, "docs", *plain], check=True, capture_output=True)
            before = self.call("search", query="dog tea")["results"]
        for model in "small", "the-large":
            with self.serve(*flags, model):
                self.await_embedded(left=1)
                self.assertEqual(self.call("summary")["vectorLengths"], [len(TOPICS) + len(model)])
                self.assertEqual(self.texts("recall", query="pet")[0], "Rex is a dog")
                self.assertEqual(self.texts("recall", query="drink")[0], "green tea")
                after = self.call("search", query="dog tea")["results"]
                self.assertEqual(*([(one["at"], one.get("expiresAt")) for one in found] for found in (before, after)))

    def test_a_failing_model_loses_nothing_and_says_why(self):
        faults = {(401, "bad key " + KEY): "HTTP 401: bad key ***", (200, "<html>"): "not a JSON", (200, '{"data": []}'): "one item",
                  (200, '{"data": [{"embedding": [1e99]}]}'): "finite", "longer": "4 numbers"}
        with self.serve(*self.endpoint(), "m"):
            self.assertNotIn("warning", self.call("remember", text="tea"))
            for i, (self.mock.fault, why) in enumerate(faults.items()):
                self.assertIn(why, self.call("remember", text=f"fact f{i}")["warning"])
                recalled = self.call("recall", query=f"f{i}")
                self.assertIn(why, recalled["warning"])
                self.assertEqual(recalled["results"][0]["text"], f"fact f{i}")
            self.mock.fault = None
            self.await_embedded()
            self.assertEqual(self.call("summary")["vectorLengths"], [3])

    def test_only_a_refusal_cuts_a_text_and_that_is_reported(self):
        def answer(texts):
            if texts == ["probe"]:
                return None
            if len(texts) > 2 or next(failures, False):
                return status, "not now"
            embedded.extend(texts)
            return None

        flags, notes = self.endpoint(), [f"note{i} " * 100 + "end" for i in range(4)]
        self.mock.fault, self.mock.retry_after = answer, "0"
        with self.serve():
            for text in notes:
                self.call("remember", text=text)
        for status in 429, 500, 503, 403:
            embedded, failures = [], iter([True, True, False, True])
            with self.serve(*flags, f"m{status}"):
                self.await_embedded()
            self.assertCountEqual(embedded, notes)
        self.mock.fault = lambda texts: max(map(len, texts)) > 400 and (500, "input is too large to process")
        with self.serve(*flags, "small"):
            self.await_embedded()
            self.assertIn("only the first 301 bytes", self.call("summary")["embedding"]["lastError"])

    def test_nothing_is_sent_within_retry_after(self):
        flags, requests = self.endpoint(), []
        self.mock.fault, self.mock.retry_after = lambda texts: requests.append(texts) or (429, "wait"), "3000"
        with self.serve(*flags, "m"):
            self.assertIn("HTTP 429", self.call("remember", text="tea")["warning"])
            self.assertEqual(self.texts("recall", query="tea"), ["tea"])
        self.assertEqual(len(requests), 1)

    def test_a_hung_model_delays_neither_memory_nor_exit(self):
        flags = [*self.endpoint(), "m", "--embedding-timeout-ms"]
        self.mock.fault = "hang"
        with self.serve(*flags, "50"):
            self.assertIn("within 50 ms", self.call("remember", text="tea")["warning"])
        with self.serve(*flags, "600000"):
            self.assertEqual(self.texts("search"), ["tea"])

    def test_https_verifies_the_server(self):
        cert, key = self.folder / "cert", self.folder / "key"
        request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=mock -addext subjectAltName=IP:127.0.0.1"
        subprocess.run([*request.split(), "-out", cert, "-keyout", key], check=True, capture_output=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(cert, key)
        flags = [*self.endpoint(tls), "m"]
        with self.serve(*flags):
            self.assertIn("certificate", self.call("remember", text="tea")["warning"])
        with self.serve(*flags, "--embedding-ca-file", cert):
            self.assertNotIn("warning", self.call("remember", text="dog"))


if __name__ == "__main__":
    unittest.main()
