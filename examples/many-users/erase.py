"""Two users with two devices each sync through one hub with their application's JWTs. Then one user is erased.

  python3 erase.py LOCKSTEP CLIENT_PORT PEER_PORT
"""

import secrets
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

from lockstep_docs import LockstepError, Store, UserErasedError, namespace_of
from login import Login

if len(sys.argv) != 4:
    sys.exit(__doc__)
lockstep, hub, peer = sys.argv[1], f"http://127.0.0.1:{sys.argv[2]}", f"http://127.0.0.1:{sys.argv[3]}"
login = Login()
accounts = {"ann@example.com": "Ann is allergic to peanuts", "bob@example.com": "Bob plays the bassoon"}


def token_of(user: str) -> str:
    if user not in accounts:
        raise PermissionError("this account is closed")
    return login.token(user)


def sync(device: Store, user: str) -> None:
    device.sync(hub, lambda: token_of(user), tenant="acme", ns=namespace_of(user))


def show(name: str, user: str) -> None:
    with Store(name) as device:
        try:
            sync(device, user)
        except UserErasedError:
            print(f"{name} learns that its user was erased")
        print(f"{name} has {[memory['text'] for memory in device.memories.find()]}")


def holders(word: bytes) -> list[str]:
    return sorted({file.parts[0] for file in Path().glob("*/**/*") if file.is_file() and word in file.read_bytes()})


def await_hub() -> None:
    for _ in range(200):
        try:
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(hub + "/ready").close()
            return
        except OSError:
            time.sleep(0.1)
    sys.exit("the hub does not start: see hub.log")


def story() -> None:
    for user, fact in accounts.items():
        with Store(user[:3] + "-laptop") as laptop:
            laptop.memory(user=user).remember(fact)
            sync(laptop, user)
        show(user[:3] + "-phone", user)
    with Store("intruder") as intruder:
        try:
            intruder.sync(hub, token_of("ann@example.com"), tenant="acme", ns=namespace_of("bob@example.com"))
        except LockstepError as error:
            print(f"Ann's token gets {error.code} for Bob's namespace")
    with Store("bob-phone") as phone:
        phone.memory(user="bob@example.com").remember("Bob has sold the bassoon")  # offline, so it is only queued
    print(f"'bassoon' is in the files of {holders(b'bassoon')}", flush=True)

    del accounts["bob@example.com"]
    subprocess.run([lockstep, "docs", "erase-user", "--hub", hub, "--token-file", "admin.token", "--tenant", "acme",
                    "--subject", "bob@example.com"], check=True)
    for name in ("bob-phone", "bob-laptop", "ann-phone"):
        show(name, name[:3] + "@example.com")
    print(f"'bassoon' is in the files of {holders(b'bassoon')}")


Path("admin.token").write_text(secrets.token_urlsafe(32))
with open("hub.log", "w") as log, subprocess.Popen(
        [lockstep, "docs", "serve", "--name", "hub", "--data-dir", "hub", "--admin-token-file", "admin.token",
         "--listen-client-urls", hub, "--advertise-client-urls", hub, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
         "--namespace-space-limit", "10000000", *login.hub_flags()], stderr=log) as server:
    try:
        await_hub()
        story()
    finally:
        server.terminate()
