#!/usr/bin/python3
"""A hub for many users, with real processes: JWTs, lists of tokens, quotas and erasure."""

import base64
import hashlib
import json
import pathlib
import re
import secrets
import shutil
import ssl
import subprocess
import time

from docs_sync import Hub
from hub_openapi import Api
from hub_users_support import Login, users_hub
from support import check, main, run, wait_until

import jwt  # after hub_users_support, which skips the test without it
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa


def same(found, expected):
    check(found == expected, "%.1000r is not %.1000r" % (found, expected))


def holders(word, *directories):
    """The files with this text. Random words do not compress, so they show in tables too."""
    found = []
    for file in (file for directory in directories for file in pathlib.Path(directory).rglob("*")):
        try:
            if file.is_file() and word.encode() in file.read_bytes():
                found.append(str(file))
        except FileNotFoundError:
            continue
    return found


def admin(hub, command, *flags):
    return run([hub.tools.lockstep, "docs", command, "--hub", hub.urls(), "--token-file", hub.admin, *hub.trust(), *flags])


class Device:
    def __init__(self, hub, directory, name, user, token):
        self.hub, self.user = hub, user
        self.path = str(pathlib.Path(directory, name))
        self.token_file = pathlib.Path(self.path + ".token")
        self.token_file.write_text(token)
        self.docs("init")

    def docs(self, command, *arguments):
        done = run([self.hub.tools.lockstep, "docs", command, self.path, *arguments])
        check(done.returncode == 0, done.stderr)
        return done.stdout

    def put(self, **document):
        self.docs("put", "notes", json.dumps(document))

    def ids(self):
        return [json.loads(line)["_id"] for line in self.docs("find", "notes", "{}").splitlines()]

    def tool(self, name, **arguments):
        """Calls a tool of the MCP server."""
        hello = {"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": {"name": "test", "version": "1"}}
        calls = [("initialize", hello), ("tools/call", {"name": name, "arguments": arguments})]
        lines = "".join(json.dumps({"jsonrpc": "2.0", "id": method, "method": method, "params": params}) + "\n" for method, params in calls)
        said = subprocess.check_output([self.hub.tools.lockstep, "docs", "mcp", self.path], input=lines, text=True, timeout=60)
        check(not json.loads(said.splitlines()[-1])["result"].get("isError"), said)

    def sync_command(self):
        return [self.hub.tools.lockstep, "docs", "sync", self.path, "--hub", self.hub.urls(), *self.hub.trust(),
                "--token-file", str(self.token_file), "--tenant", "acme", "--ns", self.user]

    def sync(self, code=None):
        """Waits for a leader. `code`: of the expected refusal."""
        done = wait_until("an answer", lambda: (one := run(self.sync_command())).returncode != 3 and one)
        check(done.returncode == (1 if code else 0) and (code or "") in done.stderr, "expected %s: %s" % (code, done.stderr))


def who(api, token):
    status, answer = api.call("/v1/whoami", token=token)
    return answer["ns"][0] if status == 200 else "%d %s: %s" % (status, answer["error"]["code"], answer["error"]["message"])


def claims_name_the_tenant_and_the_namespace(tools, directory):
    with users_hub(tools, 1, directory, "--jwt-tenant=", "--jwt-tenant-claim=org", "--jwt-namespace-claim=team") as (hub, login):
        api = Api(hub)
        _, answer = api.call("/v1/whoami", token=login.token("ann", org="shop", team="blue"))
        same((answer["tenant"], answer["ns"]), ("shop", ["blue"]))
        for claims, words in (({"org": "shop"}, "no user"), ({"team": "blue"}, "no tenant"), ({"org": "a/b", "team": "blue"}, "no tenant")):
            said = who(api, login.token("ann", **claims))
            check(said.startswith("401") and words in said, said)


def tokens_have_the_shapes_of_providers(tools, directory):
    """Each provider has its flags, the claims that open shop/ann, and changes to them that are refused."""
    url = "https://app.example/claims"
    providers = {
        "cognito": (["--jwt-audience-claim=client_id", "--jwt-audience=web, phone", "--jwt-tenant-claim=custom:tenant"],
                    {"client_id": "phone", "token_use": "access", "custom:tenant": "shop"},
                    [({"client_id": "other", "aud": "web"}, "another audience (client_id)"), ({"client_id": ""}, "another audience"),
                     ({"client_id": None, "aud": "web"}, "no audience (client_id)")]),
        "clerk": (["--jwt-audience-claim=azp", "--jwt-audience=https://app.example", "--jwt-tenant-claim=o.id"],
                  {"azp": "https://app.example", "v": 2, "sts": "active", "o": {"id": "shop", "rol": "admin"}},
                  [({"azp": "https://app.example.org"}, "another audience"), ({"azp": None}, "no audience"), ({"o": None}, "no tenant"),
                   ({"sts": "pending"}, "pending")]),
        "firebase": (["--jwt-audience=project", "--jwt-tenant-claim=firebase.tenant"],
                     {"aud": "project", "firebase": {"identities": {}, "tenant": "shop"}},
                     [({"firebase.tenant": "bank"}, "no tenant"), ({"firebase": "shop"}, "no tenant"),
                      ({"aud": None}, "--jwt-audience-claim")]),
        "supabase": (["--jwt-audience=authenticated", "--jwt-tenant-claim=app_metadata.org.id", "--jwt-namespace-claim=app_metadata.user"],
                     {"aud": "authenticated", "sub": "1", "app_metadata": {"org": {"id": "shop"}, "user": "ann"},
                      "user_metadata": {"user": "bob"}},
                     [({"aud": "anon"}, "another audience"), ({"app_metadata": {"user": ["ann"]}}, "no user")]),
        "auth0": (["--jwt-audience=cn=hub,o=shop", f"--jwt-tenant-claim={url}.org", f"--jwt-namespace-claim={url}/user"],
                  {"aud": ["cn=hub,o=shop", "https://login.example/userinfo"], "sub": "auth0|1",
                   url: {"org": "shop"}, url + "/user": "ann"},
                  [({url: None, "org": "shop"}, "no tenant"), ({"aud": "o=shop"}, "another audience")])}
    for name, (flags, good, changes) in providers.items():
        pathlib.Path(directory, name).mkdir()
        with users_hub(tools, 1, f"{directory}/{name}", "--jwt-tenant=", *flags) as (hub, login):
            api = Api(hub)

            def token(change):
                claims = {"iss": "https://login.example", "sub": "ann", "exp": time.time() + 600, **good, **change}
                present = {claim: value for claim, value in claims.items() if value is not None}
                return jwt.encode(present, login.key, "RS256", {"kid": login.key_id})
            api.ok("put", token({}), tenant="shop", ns="ann", coll="notes", doc={"_id": 1})
            for change, reason in changes:
                said = who(api, token(change))
                check(said.startswith("401 E_AUTH") and reason in said, "%s with %s: %s" % (name, change, said))


def no_subject_opens_a_shared_namespace(tools, directory):
    hashed = "sha256-" + hashlib.sha256(b"All staff").hexdigest()[:40]
    with users_hub(tools, 1, directory, "--jwt-shared-namespaces=wiki,team-*,!team-lead,s*," + hashed) as (hub, login):
        api = Api(hub)
        backend = api.new_token(ns=["*"])
        shared, long = ["default", "wiki", "team-a"], "a" * 64
        for name in shared + ["ann", long]:
            api.ok("put", backend, ns=name, coll="notes", doc={"_id": name})
        for name in shared + ["All staff"]:
            check("--jwt-shared-namespaces" in api.refused("401 E_AUTH", "find", login.token(name), coll="notes", filter={}), "no remedy")
            api.refused("403 E_FORBIDDEN", "users/erase", api.admin, tenant="acme", subject=name)
        similar = ["team-lead", "wikis", "Default", "default ", "default\n", "default\0", "%64efault", "./default", "d\u0435fault",
                   "team-*", "Ann", "ann.", "ann\0", "ann\0x", "ann,bob", "\u00e4nn", "a\u0308nn", long + "a", long + "b"]
        for subject in similar:
            same(api.documents("notes", login.token(subject)), [])
            check(api.call("/v1/users/erase", {"tenant": "acme", "subject": subject}, api.admin)[0] in (400, 404), subject)
        same(len({who(api, login.token(subject)) for subject in similar}), len(similar))
        for broken in ("ann\ud800", "ann\udc00"):
            check(who(api, login.token(broken)).startswith("401"), "half a surrogate pair passes")
        # An earlier release has let this user store documents there.
        hub.nodes[0].terminate()
        hub.nodes[0].command.append("--jwt-shared-namespaces=!default")
        hub.start()
        same(api.documents("notes", login.token("default")), [{"_id": "default"}])


def an_unverified_address_names_nobody(tools, directory):
    with users_hub(tools, 1, directory, "--jwt-namespace-claim=email") as (hub, login):
        api = Api(hub)

        def named(**claims):
            return who(api, login.token("1", email="ann@example.com", **claims))
        own = named(email_verified=True)
        same([own[:7], named(), named(email_verified="true")], ["sha256-", own, own])
        for said in (named(email_verified=value) for value in (False, "false", "False", 0, None)):
            check(said.startswith("401") and "not verified" in said, said)
        hub.nodes[0].terminate()
        hub.nodes[0].command.append("--jwt-allow-unverified")
        hub.start()
        same(named(email_verified=False), own)


def a_copy_of_an_unverified_address_names_nobody(tools, directory):
    for number, (claim, more) in enumerate((("https://app.example/email", {}), ("upn", {"email": "ann@example.com"}))):
        pathlib.Path(own := f"{directory}/{number}").mkdir()
        with users_hub(tools, 1, own, "--jwt-namespace-claim=" + claim) as (hub, login):
            claims = {claim: "ann@example.com", **more}
            good, bad = (who(Api(hub), login.token("1", email_verified=said, **claims)) for said in (True, False))
            check(good.startswith("sha256-") and "not verified" in bad, (good, bad))


def a_jwt_opens_its_own_namespace_only(tools, directory):
    # With peer certificates, because the node's own network would speak TLS to the key server.
    certs = str(pathlib.Path(directory, "certs"))
    same(run([tools.lockstep, "cert", "ca", "--out", certs]).returncode, 0)
    with users_hub(tools, 1, directory, certs=certs) as (hub, login):
        api = Api(hub)
        same(who(api, login.token("ann", aud=["other", "lockstep-hub"])), "ann")
        hashed = who(api, login.token("auth0|1"))
        same(hashed, "sha256-" + hashlib.sha256(b"auth0|1").hexdigest()[:40])
        check(len({hashed, who(api, login.token(hashed)), who(api, login.token("*")), "*"}) == 4, "a subject reaches others")
        claims = jwt.decode(login.token("ann"), options={"verify_signature": False})
        forged = rsa.generate_private_key(65537, 2048)
        for token, reason in (
                (login.token("ann", -1), "expired"), (login.token("ann", iss="https://other.example"), "another issuer"),
                (login.token("ann", aud="other"), "another audience"), (login.token("ann", nbf=time.time() + 300), "not valid yet"),
                (login.token("ann", exp="soon"), "well-formed"), (login.token(""), "names no user"), ("a.b.c", "well-formed"),
                (jwt.encode({name: claims[name] for name in ("iss", "aud", "sub")}, login.key, "RS256"), "no expiry"),
                (jwt.encode(claims, forged, "RS256", {"kid": login.key_id}), "wrong signature"),
                (jwt.encode(claims, forged, "RS256", {"kid": "unknown"}), "current key"),
                (jwt.encode(claims, None, "none", {"kid": login.key_id}), "wrong signature"),
                (jwt.encode(claims, login.published[0]["n"], "HS256", {"kid": login.key_id}), "wrong signature")):
            answer = who(api, token)
            check(answer.startswith("401 E_AUTH") and reason in answer, "%s: %s" % (reason, answer))
        check(not re.search(r'stage="wait"} 0$', hub.get(hub.nodes[0], "/metrics")[1], re.M), "an unknown key makes the hub look slow")
        for name, key, kind in (("ES256", ec.generate_private_key(ec.SECP256R1()), "EC"), ("PS256", forged, "RSA"),
                                ("ES384", ec.generate_private_key(ec.SECP384R1()), "EC"),
                                ("EdDSA", ed25519.Ed25519PrivateKey.generate(), "OKP")):
            login.published.append({**public_jwk(kind, key), "kid": name})
            same(who(api, jwt.encode(claims, key, name, {"kid": name})), "ann")
        api.ok("put", login.token("ann"), coll="notes", doc={"_id": 1})
        same(api.documents("notes", login.token("bob")), [])
        api.refused("403 E_FORBIDDEN", "find", login.token("bob"), ns="ann", coll="notes", filter={})
        api.refused("403 E_FORBIDDEN", "users/erase", login.token("ann"), tenant="acme", ns="ann")
        api.refused("401 E_AUTH", "tokens/list", login.token("ann"))


def public_jwk(kind, key):
    if kind != "EC":
        return json.loads({"RSA": jwt.algorithms.RSAAlgorithm, "OKP": jwt.algorithms.OKPAlgorithm}[kind].to_jwk(key.public_key()))
    # Older PyJWT drops leading zeros, which RFC 7518 forbids.
    point, size = key.public_key().public_numbers(), key.key_size
    x, y = (jwt.utils.base64url_encode(number.to_bytes(size // 8, "big")).decode() for number in (point.x, point.y))
    return {"kty": "EC", "crv": "P-%d" % size, "x": x, "y": y}


def keys_rotate_and_their_server_goes_away(tools, directory):
    with users_hub(tools, 1, directory, "--jwt-keys-refresh", "1s") as (hub, login):
        api = Api(hub)

        def doctor():
            return run([tools.lockstep, "doctor", "--endpoints", hub.endpoints(), "--token-file", hub.admin]).stdout
        old = login.token("ann")
        same(who(api, old), "ann")
        login.rotate()
        current = login.token("ann")
        same([who(api, current), who(api, old)], ["ann", "ann"])
        del login.published[0]
        wait_until("the end of the withdrawn key", lambda: who(api, old).startswith("401"))
        login.is_up = False
        wait_until("a finding", lambda: "the last keys stay in use" in doctor())
        login.rotate()
        same(who(api, current), "ann")
        check(who(api, login.token("ann")).startswith("503 E_KEY_SERVER"), "a new key is taken for a foreign one")
        hub.nodes[0].terminate()
        hub.start()
        check(who(api, current).startswith("503 E_KEY_SERVER"), "a token passes without keys")
        same(who(api, api.token), "default")
        login.is_up = True
        wait_until("the new key", lambda: who(api, login.token("ann")) == "ann")
        check("cannot get keys" not in doctor(), "the finding stays")


def keys_come_over_https_once_the_upgrade_is_finished(tools, directory):
    certs, login = pathlib.Path(directory, "certs"), Login()
    for command in (["ca"], ["issue", "login", "--hosts", "127.0.0.1"]):
        same(run([tools.lockstep, "cert", *command, "--out", str(certs)]).returncode, 0)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certs / "login.pem", certs / "login-key.pem")
    login.server.socket = tls.wrap_socket(login.server.socket, server_side=True)
    with Hub(tools, 1, directory) as hub:
        node = hub.nodes[0]
        node.command += [flag.replace("http://", "https://") for flag in login.hub_flags()] + ["--max-protocol-version", "6"]
        hub.start()
        api = Api(hub)
        check(who(api, login.token("ann")).startswith("503 E_KEY_SERVER"), "an unknown CA is trusted")
        api.refused("409 E_UPGRADE", "users/erase", api.admin, tenant="acme", ns="ann")
        node.terminate()
        node.command[-2:] = ["--jwt-ca-file", str(certs / "ca.pem")]
        hub.start()
        same(run([tools.lockstep, "upgrade", "finish", "--endpoints", hub.endpoints(), "--token-file", hub.admin]).returncode, 0)
        same(who(api, login.token("ann")), "ann")
    login.server.shutdown()


def wrong_flags_are_refused(tools, directory):
    serve = [tools.lockstep, "docs", "serve", "--data-dir", directory + "/hub", "--listen-client-urls", "http://127.0.0.1:1",
             "--advertise-client-urls", "http://127.0.0.1:1", "--listen-peer-urls", "http://127.0.0.1:2"]
    login = Login()
    flags = login.hub_flags()
    login.server.shutdown()
    for wrong, reason in ((flags[2:], "need --jwt-keys-url"), (flags[:4] + flags[6:], "--jwt-audience"), (flags[:6], "--jwt-tenant"),
                          (["--jwt-keys-url", "keys.json"] + flags[2:], "URL"), (flags + ["--jwt-audience-claim="], "always checked"),
                          (flags + ["--jwt-namespace-claim", "user_metadata.name"], "users can edit"),
                          (flags + ["--jwt-shared-namespaces", "wiki, team"], "PREFIX*"),
                          (["--jwt-shared-namespaces", "wiki"], "need --jwt-keys-url")):
        done = run(serve + wrong)
        check(done.returncode == 2 and reason in done.stderr, done.stderr)


def a_live_sync_follows_its_token_file(tools, directory):
    with users_hub(tools, 1, directory) as (hub, login):
        api = Api(hub)
        device = Device(hub, directory, "phone", "ann", login.token("ann", -1))
        device.put(_id=1)
        device.sync("the JWT has expired")
        with subprocess.Popen(device.sync_command() + ["--live"], stderr=subprocess.PIPE, text=True) as live:
            try:
                next(line for line in live.stderr if "expired" in line)
                device.token_file.write_text(login.token("ann"))
                wait_until("a push", lambda: api.documents("notes", login.token("ann")))
            finally:
                live.terminate()


def tokens_are_listed_and_revoked_by_id(tools, directory):
    with users_hub(tools, 1, directory) as (hub, _):
        api = Api(hub)
        made = [api.ok("tokens", api.admin, tenant="t", ns=[name], perms=["read"]) for name in "aabbb"]
        ids, after = [], ""
        while after is not None:
            page = api.ok("tokens/list", api.admin, tenant="t", limit=2, after=after)
            ids, after = ids + [token["id"] for token in page["tokens"]], page["next"]
        same(ids, sorted(token["id"] for token in made))

        def listed():
            return admin(hub, "token", "--list", "--tenant", "t", "--ns", "a").stdout.splitlines()
        same(listed(), sorted(token["id"] + "  tenant=t ns=a perms=read expires=never" for token in made[:2]))
        same(admin(hub, "token", "--revoke-id", made[0]["id"]).returncode, 0)
        same([who(api, token["token"])[:3] for token in made[:2]] + [len(listed())], ["401", "a", 1])
        api.refused("404 E_NOT_FOUND", "tokens/revoke", api.admin, id=made[0]["id"])
        for wrong in ("", made[1]["id"][:4], "z" * 12):
            api.refused("400 E_PARSE", "tokens/revoke", api.admin, id=wrong)


def a_full_namespace_stops_only_its_user(tools, directory):
    with users_hub(tools, 1, directory, "--namespace-space-limit", "20000") as (hub, login):
        api = Api(hub)
        note = {"coll": "notes", "doc": {"text": "x" * 1000}}
        statuses = [api.call("/v1/put", note, login.token("ann"))[0] for _ in range(30)]
        check(15 <= statuses.count(200) <= 22 and statuses[-1] == 507, statuses)
        check("--namespace-space-limit" in api.refused("507 E_QUOTA", "put", login.token("ann"), **note), "no remedy")
        api.ok("put", login.token("anna"), **note)
        api.ok("delete", login.token("ann"), coll="notes", filter={}, all=True)
        api.ok("put", login.token("ann"), **note)


def deletions_behind_a_long_queue_free_a_quota(tools, directory):
    with users_hub(tools, 1, directory, "--namespace-space-limit", "200000") as (hub, login):
        laptop, phone = (Device(hub, directory, name, "ann", login.token("ann")) for name in ("laptop", "phone"))
        file = pathlib.Path(directory, "notes.jsonl")
        for notes, refusal in ([{"_id": "big", "text": "x" * 210_000}], None), ([{"_id": number} for number in range(1100)], "E_QUOTA"):
            file.write_text("\n".join(map(json.dumps, notes)))
            laptop.docs("import", "notes", str(file))
            laptop.sync(refusal)
        laptop.docs("delete", "notes", '{"_id": 1099}')
        laptop.sync("E_QUOTA")
        laptop.docs("delete", "notes", '{"_id": "big"}')
        laptop.sync()
        phone.sync()
        same(phone.docs("count", "notes", "{}").strip(), "1099")

        tablet = Device(hub, directory, "tablet", "bob", login.token("bob"))
        big = pathlib.Path(directory, "big.jsonl")
        big.write_text(json.dumps({"_id": "big", "text": "big", "x": "x" * 210_000}))
        for collection, source, refusal in ("memories", big, None), ("notes", file, "E_QUOTA"):
            tablet.docs("import", collection, str(source))
            tablet.sync(refusal)
        tablet.tool("forget", id="big", purge=True)
        tablet.sync()


def fill(hub, api, directory, login, user, secret):
    """Puts the secret into every kind of row of the hub, and into history, conflicts and dead letters of devices."""
    scope, owner = {"tenant": "acme", "ns": user}, api.new_token(ns=[user])
    laptop = Device(hub, directory, user + "-laptop", user, login.token(user))
    phone = Device(hub, directory, user + "-phone", user, owner)
    api.ok("filters", owner, **scope, filter={"text": secret})
    api.ok("schemas", owner, **scope, coll="notes", schema={"required": ["text"], "description": secret})
    for device in (laptop, phone):
        device.put(_id="both", text=secret + device.path)
        device.put(_id="gone", text=secret)
        device.put(_id="refused", other=secret)
        device.sync()
    laptop.docs("delete", "notes", '{"_id": "gone"}')
    laptop.docs("index", "notes", '{"text": 1}')
    laptop.put(_id="id" + secret[::-1], text="short")
    laptop.sync()
    api.ok("update", owner, coll="notes", filter={"_id": "api"}, update={"$set": {"text": secret}}, upsert=True, return_docs=True,
           request_id=secret, expires_at=int(time.time() + 3600) * 1000)
    # Several steps of the erasure, and recycled segments of the log.
    for _ in range(8):
        api.ok("put", owner, coll="bulk", docs=[{"text": secret + secrets.token_hex(1500)} for _ in range(900)])
    phone.put(_id="offline", text=secret)
    return laptop, phone


def erasure_reaches_all_files_and_devices(tools, directory):
    user, secret, kept = "u" + secrets.token_hex(8), secrets.token_urlsafe(12), secrets.token_urlsafe(12)
    with users_hub(tools, 3, directory) as (hub, login):
        api = Api(hub)
        data = [node.data_dir for node in hub.nodes]
        api.ok("put", login.token(user + "x"), coll="notes", doc={"_id": 1, "text": kept})
        shared = api.new_token(ns=[user, "other"])
        laptop, phone = fill(hub, api, directory, login, user, secret)
        # A clean stop flushes the store, so tables hold the text too.
        for node in hub.nodes:
            node.terminate()
        check(all(any(file.endswith(".sst") for file in holders(secret, one)) for one in data), "the search finds nothing")
        hub.start()
        away = wait_until("a leader", hub.leader)
        away.kill()

        def erase(*flags):
            return admin(hub, "erase-user", "--tenant", "acme", "--ns", user, "-w", "json", *flags)
        wait_until("the others' purges", lambda: json.loads(erase("--wait", "1").stdout or "{}").get("waiting_for") == [away.name], 60)
        same(holders(secret, *(one for one in data if one != away.data_dir)), [])
        # The others have cut their logs, so it needs a snapshot.
        away.start()
        done = erase()
        check(done.returncode == 0 and "Backups that were begun before 2" in json.loads(done.stdout)["backups"], done.stdout + done.stderr)

        laptop.token_file.write_text(login.token(user, -1))
        stranger = Device(hub, directory, "stranger", user, api.new_token(ns=["*"]))
        stranger.put(_id="own", text="mistyped namespace")
        for device in (laptop, phone, stranger, phone):
            device.sync("E_ERASED")
        same([laptop.ids(), phone.ids(), stranger.ids()], [[], [], ["own"]])
        same(holders(secret, laptop.path, phone.path), [])
        api.refused("403 E_ERASED", "put", login.token(user), coll="notes", doc={"text": secret})
        api.refused("401 E_AUTH", "pull", "unknown", tenant="acme", ns=user, node="1" * 16)
        same(who(api, shared), "other")
        for _ in range(2):
            for word in (secret, secret[::-1], user + "\0"):
                same(holders(word, *data), [])
            same(wait_until("a read", lambda: api.call("/v1/find", {"coll": "notes", "filter": {}}, login.token(user + "x"))[1]
                            .get("documents"))[0]["doc"]["text"], kept)
            for node in hub.nodes:
                node.kill()
            hub.start()
        actions = {one["act"]["action"] for one in api.call("/v1/audit?tenant=acme&limit=1000")[1]["records"]}
        same(actions, {"token", "put", "redacted", "erase-user"})


def a_restored_backup_is_erased_again(tools, directory):
    secret = secrets.token_urlsafe(12)
    with users_hub(tools, 1, directory, shards=2) as (hub, login):
        node = hub.nodes[0]
        laptop, phone = (Device(hub, directory, name, "bob", login.token("bob")) for name in ("laptop", "phone"))
        laptop.put(_id=1, text=secret)
        laptop.sync()
        phone.sync()
        backup = hub.back_up(node)
        phone.put(_id=2, text=secret)
        phone.sync()

        def erase():
            same(admin(hub, "erase-user", "--tenant", "acme", "--subject", "bob").returncode, 0)
        for tenant, subject in ("acmee", "bob"), ("acme", "Bob"):
            mistyped = admin(hub, "erase-user", "--tenant", tenant, "--subject", subject)
            check(mistyped.returncode == 1 and "nothing was erased" in mistyped.stderr, mistyped.stdout + mistyped.stderr)
        for names in [], ["--ns", "bob", "--subject", "bob"]:
            same(admin(hub, "erase-user", "--tenant", "acme", *names).returncode, 2)
        newcomer = Device(hub, directory, "newcomer", "Bob", login.token("Bob"))
        newcomer.sync()
        same(admin(hub, "erase-user", "--tenant", "acme", "--subject", "later", "--force").returncode, 0)
        Device(hub, directory, "later", "later", login.token("later")).sync("E_ERASED")
        erase()
        laptop.sync("E_ERASED")
        late = run([tools.lockstep, "docs", "put", laptop.path, "notes", "{}"])
        check(late.returncode == 1 and "E_ERASED" in late.stderr, late.stderr)
        hub.restore(node, backup)
        laptop.sync("E_ERASED")
        same(laptop.ids(), [])
        erase()
        # It has what the restored hub lacks, and would upload that.
        phone.sync("E_ERASED")
        same(holders(secret, node.data_dir, laptop.path, phone.path), [])


def a_restore_suspends_jwts_and_an_erasure_reaches_later_devices(tools, directory):
    with users_hub(tools, 1, directory) as (hub, login):
        node, api, backup = hub.nodes[0], Api(hub), directory + "/backup"
        operator = ["--endpoints", hub.endpoints(), "--token-file", hub.admin]
        api.ok("put", login.token("bob"), coll="notes", doc={"_id": 1})
        same(run([tools.lockstep, "backup", "create", backup, *operator]).returncode, 0)
        phone = Device(hub, directory, "phone", "bob", login.token("bob"))
        tablet = Device(hub, directory, "tablet", "bob", api.new_token(ns=["bob"]))
        for device in (phone, tablet):
            device.sync()
            device.put(_id="queued")
        node.terminate()
        shutil.rmtree(node.data_dir)
        place = [word for flag in ("--name", "--data-dir", "--initial-cluster", "--initial-advertise-peer-urls")
                 for word in (flag, node.command[node.command.index(flag) + 1])]
        restored = run([tools.lockstep, "backup", "restore", backup, *place])
        check(restored.returncode == 0, restored.stderr)
        hub.start()
        phone.sync("--reinstate-all")
        api.refused("401 E_AUTH", "find", login.token("bob"), coll="notes", filter={})
        check("all JWTs are refused" in run([tools.lockstep, "doctor", *operator]).stdout, "the doctor is silent")
        same(admin(hub, "erase-user", "--tenant", "acme", "--subject", "bob").returncode, 0)
        api.refused("401 E_AUTH", "pull", login.token("ann", -1), tenant="acme", ns="bob")
        api.refused("403 E_ERASED", "pull", login.token("bob", -1), tenant="acme", ns="bob")
        phone.token_file.write_text(login.token("bob", -1))
        for device in (phone, tablet):
            device.sync("E_ERASED")
            same(device.ids(), [])
        same(admin(hub, "token", "--reinstate-all").returncode, 0)
        same(who(api, login.token("ann")), "ann")


def what_a_user_leaves_behind_is_trimmed(tools, directory):
    with users_hub(tools, 1, directory, "--namespace-space-limit", "50000", "--quota-backend-bytes", "400000") as (hub, login):
        api, bob = Api(hub), login.token("bob")
        phone = Device(hub, directory, "phone", "bob", bob)
        phone.put(_id="deleted")
        phone.sync()
        phone.put(_id="offline")
        for version in range(2):
            api.ok("put", login.token("ann"), coll="notes", doc={"_id": 1, "version": version})
        for _ in range(40):
            api.ok("put", bob, coll="notes", docs=[{"text": secrets.token_hex(500)} for _ in range(20)])
            api.ok("delete", bob, coll="notes", filter={}, all=True)
        api.ok("put", login.token("ann"), coll="notes", doc={"_id": 2})
        same(len(api.call("/v1/history/notes/1?tenant=acme&ns=ann", token=login.token("ann"))[1]["versions"]), 2)
        spaces = [one["act"].get("ns") for one in api.call("/v1/audit?tenant=acme&limit=1000")[1]["records"]]
        check(spaces.count("ann") == 3 and spaces.count("bob") >= 80, spaces)
        phone.sync()
        same(phone.ids(), ["offline"])


def push_out_tombstones(api, token):
    for _ in range(5):
        api.ok("put", token, coll="scraps", docs=[{}] * 50)
        api.ok("delete", token, coll="scraps", filter={}, all=True)


def push_out_history(api, token):
    for _ in range(4):
        api.ok("put", token, coll="drafts", doc={"_id": 1, "text": secrets.token_hex(7000)})


def trimming_spares_the_edits_of_a_restored_device(tools, directory):
    with users_hub(tools, 1, directory, "--namespace-space-limit", "50000") as (hub, login):
        api, bob = Api(hub), login.token("bob")
        phone = Device(hub, directory, "phone", "bob", bob)
        phone.put(_id=1)
        phone.sync()
        copy = shutil.copytree(phone.path, phone.path + "-copy")
        phone.put(_id=2)
        phone.sync()
        phone.path = copy
        phone.docs("update", "notes", '{"_id": 1}', '{"$set": {"text": "edited"}}')
        push_out_history(api, bob)
        phone.sync()
        check("edited" in phone.docs("find", "notes", "{}"), "the edit is lost")


def a_restored_device_keeps_new_inserts_and_revives_none(tools, directory):
    with users_hub(tools, 1, directory, "--namespace-space-limit", "50000") as (hub, login):
        api, bob = Api(hub), login.token("bob")
        phone = Device(hub, directory, "phone", "bob", bob)
        phone.sync()
        phone.put(_id="queued in both")
        copy = shutil.copytree(phone.path, phone.path + "-copy")
        phone.sync()
        phone.docs("delete", "notes", '{"_id": "queued in both"}')
        phone.sync()
        phone.path = copy
        phone.put(_id="offline")
        push_out_tombstones(api, bob)
        run(phone.sync_command())  # may report the repeated insert
        phone.sync()
        same([phone.ids(), len(api.documents("notes", bob))], [["offline"], 1])


def a_purge_needs_no_tombstone(tools, directory):
    secret = secrets.token_hex(12)
    with users_hub(tools, 1, directory, "--namespace-space-limit", "50000") as (hub, login):
        api, bob = Api(hub), login.token("bob")
        phone = Device(hub, directory, "phone", "bob", bob)
        phone.docs("put", "memories", json.dumps({"_id": "code", "text": secret}))
        phone.sync()
        api.ok("delete", bob, coll="memories", filter={}, all=True)
        push_out_tombstones(api, bob)
        phone.sync()
        phone.tool("forget", id="code", purge=True)
        same(holders(secret, phone.path), [])
        phone.sync()
        phone.docs("doctor")
        wait_until("the hub's rewrite", lambda: not holders(secret, hub.nodes[0].data_dir), 60)


def a_purged_id_merges_again_without_its_history(tools, directory):
    with users_hub(tools, 1, directory, "--namespace-space-limit", "50000") as (hub, login):
        api, bob = Api(hub), login.token("bob")
        phone = Device(hub, directory, "phone", "bob", bob)
        phone.tool("remember", text="This makes it a collection of memories")
        phone.docs("put", "memories", '{"_id": "code", "text": "first"}')
        phone.sync()
        phone.tool("forget", id="code", purge=True)
        phone.docs("put", "memories", '{"_id": "code", "text": "second"}')
        phone.sync()
        phone.docs("update", "memories", '{"_id": "code"}', '{"$set": {"text": "corrected"}}')
        api.ok("put", bob, coll="memories", doc={"_id": "code", "text": "second", "tags": ["door"]})
        push_out_history(api, bob)
        phone.sync()
        merged = json.loads(phone.docs("find", "memories", '{"_id": "code"}'))
        same((merged["text"], merged["tags"]), ("corrected", ["door"]))


def receipts_count_for_their_user(tools, directory):
    with users_hub(tools, 1, directory, "--namespace-space-limit", "500000") as (hub, login):
        api, bob = Api(hub), login.token("bob")
        phone = Device(hub, directory, "phone", "bob", bob)
        phone.sync()
        write = {"coll": "notes", "docs": [{"_id": "%0200d" % number} for number in range(300)]}
        statuses = [api.call("/v1/put", {**write, "request_id": str(number)}, bob)[0] for number in range(20)]
        check(statuses[10] == 200 and statuses[-1] == 507, statuses)
        check(api.ok("put", bob, **write, request_id="0")["replayed"], "a receipt is lost")
        api.ok("put", login.token("ann"), **write, request_id="0")
        phone.put(_id=1)
        phone.sync()


def a_purged_memory_leaves_the_hub_and_all_devices(tools, directory):
    secret = secrets.token_hex(12)
    with users_hub(tools, 1, directory) as (hub, login):
        node = hub.nodes[0]
        laptop, phone = (Device(hub, directory, name, "ann", login.token("ann")) for name in ("laptop", "phone"))
        laptop.docs("put", "memories", json.dumps({"_id": "code", "text": secret}))
        for device in (laptop, phone):
            device.sync()
            device.docs("update", "memories", '{"_id": "code"}', '{"$set": {"tags": ["door"]}}')
        backup = hub.back_up(node)
        check(all(holders(secret, path) for path in (laptop.path, phone.path, node.data_dir)), "the search finds nothing")
        laptop.tool("forget", id="code", purge=True)
        same(holders(secret, laptop.path), [])

        def spreads():
            for device in (laptop, phone):
                device.sync()
                device.docs("doctor")
                wait_until("the hub's rewrite", lambda: not holders(secret, node.data_dir), 60)
            same(holders(secret, laptop.path, phone.path), [])
        spreads()
        hub.restore(node, backup)
        spreads()
        laptop.docs("put", "memories", json.dumps({"_id": "code", "text": "another life"}))
        spreads()
        check("another life" in phone.docs("find", "memories", "{}"), "the id cannot be used again")


def a_repeated_purge_spares_a_later_write(tools, directory):
    with users_hub(tools, 1, directory) as (hub, login):
        node, ann = hub.nodes[0], login.token("ann")
        laptop = Device(hub, directory, "laptop", "ann", ann)
        for name in "synced", "queued":
            laptop.docs("put", "memories", json.dumps({"_id": name, "text": "secret"}))
        laptop.sync()
        backup = hub.back_up(node)
        laptop.tool("forget", id="synced", purge=True)
        laptop.sync()
        laptop.tool("forget", id="queued", purge=True)
        hub.restore(node, backup)
        Api(hub).ok("put", ann, coll="memories", docs=[{"_id": name, "text": "later"} for name in ("synced", "queued")])
        run(laptop.sync_command())  # reports the dead letters
        same(laptop.docs("rejected").count("purge it again"), 2)
        same(laptop.docs("find", "memories", "{}").count("later"), 2)
        for name in "synced", "queued":
            laptop.tool("forget", id=name, purge=True)
        laptop.sync()
        same(len(Api(hub).documents("memories", ann)), 0)


def a_purge_overtakes_what_the_quota_refuses(tools, directory):
    secret = secrets.token_hex(12)
    with users_hub(tools, 1, directory, "--namespace-space-limit", "50000") as (hub, login):
        laptop, phone = (Device(hub, directory, name, "ann", login.token("ann")) for name in ("laptop", "phone"))
        laptop.docs("put", "memories", json.dumps({"_id": "code", "text": secret}))
        laptop.sync()
        phone.sync()
        file = pathlib.Path(directory, "notes.jsonl")
        file.write_text("\n".join(json.dumps({"_id": number, "text": "x" * 1000}) for number in range(600)))
        laptop.docs("import", "notes", str(file))
        laptop.sync("E_QUOTA")
        phone.sync()
        pushed = phone.ids()
        laptop.tool("forget", id="code", purge=True)
        laptop.sync("E_QUOTA")
        phone.sync()
        same(holders(secret, laptop.path, phone.path), [])
        wait_until("the hub's rewrite", lambda: not holders(secret, hub.nodes[0].data_dir), 60)
        same([phone.ids(), len(laptop.ids()), laptop.docs("rejected")], [pushed, 600, ""])
        laptop.docs("doctor")


def filtered_device(hub, directory, name, user):
    api, own = Api(hub), {"user": user}
    registered = api.ok("filters", tenant="acme", ns="default", filter=own)["id"]
    device = Device(hub, directory, name, "default", api.new_token(perms=["push", "pull"], filters=[registered]))
    same(run(device.sync_command() + ["--filter", json.dumps(own)]).returncode, 0)
    return device


def a_restored_store_hears_that_its_purge_only_deleted(tools, directory):
    with users_hub(tools, 1, directory) as (hub, _):
        for user in "ann", "bob":
            Api(hub).ok("put", coll="memories", doc={"_id": "moved", "text": "handed over", "user": user})
        phone = filtered_device(hub, directory, "phone", "bob")
        phone.tool("forget", id="moved", purge=True)
        shutil.copytree(phone.path, phone.path + ".backup")
        for _ in range(2):
            phone.sync()
        shutil.rmtree(phone.path)
        shutil.move(phone.path + ".backup", phone.path)
        phone.sync()
        same(phone.docs("rejected").count("but not purged it"), 1)


def a_filtered_purge_spares_the_document_that_a_restore_lost(tools, directory):
    secret = secrets.token_hex(12)
    with users_hub(tools, 1, directory) as (hub, _):
        ann, anns_phone, bob, bobs_phone = (filtered_device(hub, directory, name, name[:3]) for name in ("ann", "ann2", "bob", "bob2"))
        backup = hub.back_up(hub.nodes[0])

        def put(user, text, *devices):
            devices[0].docs("put", "memories", json.dumps({"_id": "code", "text": text, "user": user}))
            for device in devices:
                device.sync()
        put("ann", "her work", ann, anns_phone)
        hub.restore(hub.nodes[0], backup)
        put("bob", secret, bob, bobs_phone)
        bob.tool("forget", id="code", purge=True)
        bob.sync()
        ann.sync("E_SYNCED")
        same(run(ann.sync_command() + ["--missing", "upload"]).returncode, 0)
        anns_phone.sync()
        same([device.docs("find", "memories", "{}").count("her work") for device in (ann, anns_phone)], [1, 1])
        # A device that has the purged document itself is asked nothing.
        headers = {"Authorization": "Bearer " + Api(hub).admin, "X-Docs-Protocol": "1"}
        same(hub.get(hub.nodes[0], "/v1/epoch", headers, "POST", "{}")[0], 200)
        bobs_phone.sync()
        same(bobs_phone.docs("find", "memories", "{}"), "")


def a_purge_leaves_the_files_of_a_store_whose_token_was_narrowed(tools, directory):
    secret = secrets.token_hex(12)
    with users_hub(tools, 1, directory) as (hub, _):
        ann, bob = (filtered_device(hub, directory, name, name) for name in ("ann", "bob"))
        ann.docs("put", "memories", json.dumps({"_id": "code", "text": secret, "user": "ann"}))
        ann.sync()
        wide = Api(hub).new_token(perms=["push", "pull"])
        whole, trimmed = (Device(hub, directory, name, "default", wide) for name in ("whole", "trimmed"))
        for device in whole, trimmed:
            device.sync()
            shutil.copy(bob.token_file, device.token_file)
            same(run(device.sync_command() + ["--filter", '{"user": "bob"}']).returncode, 0)
        # An open store trims in the background. The text then stays only in its files.
        trimmed.docs("policy", "memories", "--history", "200ms")
        with subprocess.Popen([tools.lockstep, "docs", "mcp", trimmed.path], stdin=subprocess.PIPE):
            time.sleep(3)
        check(holders(secret, whole.path), "the store has never had the text")
        ann.tool("forget", id="code", purge=True)
        for device in ann, whole, trimmed:
            device.sync()
            same(holders(secret, device.path), [])


def a_purge_takes_the_loser_of_a_conflict_from_a_store_whose_token_was_narrowed(tools, directory):
    # Small blocks of a table are compressed, which could hide the word.
    secret, padding = secrets.token_hex(12), {"$binary": {"base64": base64.b64encode(secrets.token_bytes(20000)).decode(), "subType": "00"}}
    with users_hub(tools, 1, directory) as (hub, _):
        ann, anns_phone, bob = (filtered_device(hub, directory, name, name[:3]) for name in ("ann", "ann2", "bob"))
        ann.docs("put", "memories", json.dumps({"_id": "code", "user": "ann", "text": "draft"}))
        for device in ann, anns_phone:
            device.sync()
        ann.docs("put", "memories", json.dumps({"_id": "code", "user": "ann", "text": secret, "padding": padding}))
        anns_phone.docs("delete", "memories", '{"_id": "code"}')
        for device in ann, anns_phone:
            device.sync()
        passed = Device(hub, directory, "passed", "default", Api(hub).new_token(perms=["push", "pull"]))
        same(run(passed.sync_command() + ["--filter", '{"user": "bob"}']).returncode, 0)
        check(holders(secret, passed.path), "the store has never had the text")
        shutil.copy(bob.token_file, passed.token_file)
        ann.tool("forget", id="code", purge=True)
        for device in ann, passed:
            device.sync()
        same(holders(secret, passed.path), [])


def a_purge_waits_for_the_upgrade(tools, directory):
    secret = secrets.token_hex(12)
    with users_hub(tools, 1, directory, "--max-protocol-version", "6") as (hub, _):
        node = hub.nodes[0]
        laptop, phone = (Device(hub, directory, name, "default", Api(hub).token) for name in ("laptop", "phone"))
        laptop.docs("put", "memories", json.dumps({"_id": "code", "text": secret}))
        laptop.sync()
        phone.sync()
        laptop.tool("forget", id="code", purge=True)
        laptop.sync("E_UPGRADE")
        laptop.sync()
        phone.sync()
        same(phone.docs("find", "memories", "{}"), "")
        node.terminate()
        del node.command[-2:]
        hub.start()
        same(run([tools.lockstep, "upgrade", "finish", "--endpoints", hub.endpoints(), "--token-file", hub.admin]).returncode, 0)
        phone.sync()
        wait_until("the rewrites", lambda: not holders(secret, node.data_dir, laptop.path, phone.path), 60)


if __name__ == "__main__":
    main([a_jwt_opens_its_own_namespace_only, keys_rotate_and_their_server_goes_away, wrong_flags_are_refused,
          keys_come_over_https_once_the_upgrade_is_finished, claims_name_the_tenant_and_the_namespace,
          tokens_have_the_shapes_of_providers, no_subject_opens_a_shared_namespace, an_unverified_address_names_nobody,
          a_copy_of_an_unverified_address_names_nobody,
          a_live_sync_follows_its_token_file, tokens_are_listed_and_revoked_by_id, a_full_namespace_stops_only_its_user,
          deletions_behind_a_long_queue_free_a_quota, erasure_reaches_all_files_and_devices, a_restored_backup_is_erased_again,
          a_restore_suspends_jwts_and_an_erasure_reaches_later_devices, what_a_user_leaves_behind_is_trimmed,
          trimming_spares_the_edits_of_a_restored_device, a_restored_device_keeps_new_inserts_and_revives_none,
          a_purge_needs_no_tombstone, a_repeated_purge_spares_a_later_write,
          a_purged_id_merges_again_without_its_history, a_purge_overtakes_what_the_quota_refuses,
          a_restored_store_hears_that_its_purge_only_deleted, a_filtered_purge_spares_the_document_that_a_restore_lost,
          a_purge_leaves_the_files_of_a_store_whose_token_was_narrowed,
          a_purge_takes_the_loser_of_a_conflict_from_a_store_whose_token_was_narrowed,
          receipts_count_for_their_user, a_purged_memory_leaves_the_hub_and_all_devices, a_purge_waits_for_the_upgrade])
