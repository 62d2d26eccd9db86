"""client_packages.py BUILD OUT_DIR: makes the packages lockstep-client, which have no native code and no dependencies."""

import json
import shutil
import sys
import tempfile
from pathlib import Path

from native_bundle import ROOT, project_version, run
from wheel_backend import write_wheel

HERE = Path(__file__).resolve().parent
MANUAL = b"\n".join((ROOT / "docs" / page).read_bytes() for page in ("service-clients-python-node.md", "partition-clients.md"))
MANIFEST = {**json.loads((HERE / "node/package.json").read_text(encoding="utf-8")), "version": project_version()}


def make_wheel(out: Path) -> Path:
    name = f"lockstep_client-{project_version()}"
    package = HERE / "python/lockstep_client"
    files = {f"{package.name}/{path.name}": path.read_bytes() for path in [*sorted(package.glob("*.py")), package / "py.typed"]}
    metadata = (f"Metadata-Version: 2.1\nName: lockstep-client\nVersion: {project_version()}\nSummary: {MANIFEST['description']}\n"
                "License: Apache-2.0\nClassifier: Typing :: Typed\nRequires-Python: >=3.10\nDescription-Content-Type: text/markdown\n\n")
    files[f"{name}.dist-info/METADATA"] = metadata.encode() + MANUAL
    files[f"{name}.dist-info/LICENSE"] = (ROOT / "LICENSE").read_bytes()
    files[f"{name}.dist-info/WHEEL"] = b"Wheel-Version: 1.0\nGenerator: lockstep\nRoot-Is-Purelib: true\nTag: py3-none-any\n"
    wheel = out / f"{name}-py3-none-any.whl"
    write_wheel(wheel, name, files)
    return wheel


def make_tarball(build: Path, out: Path) -> Path:
    """Types are checked by ci/lint.sh, not here."""
    modules = Path(run(ROOT / "ci/npm_install.sh", ROOT / "package.json", build / "npm-binding").strip())
    with tempfile.TemporaryDirectory() as stage:
        run(ROOT / "ci/tsc.sh", "bindings/client/node", modules, "--noCheck", "--outDir", Path(stage, "dist"))
        Path(stage, "README.md").write_bytes(MANUAL)
        shutil.copy(ROOT / "LICENSE", stage)
        Path(stage, "package.json").write_text(json.dumps(MANIFEST, indent=2) + "\n", encoding="utf-8")
        return out / run("npm", "pack", stage, "--offline", "--pack-destination", out.resolve()).strip()


def main(build: Path, out: Path) -> None:
    out.mkdir(parents=True, exist_ok=True)
    print(make_wheel(out))
    print(make_tarball(build, out))


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]))
