"""Makes the wheel. It is also pip's build backend (PEP 517), and needs nothing from a package index."""

import base64
import hashlib
import platform
import shutil
import sys
import sysconfig
import tempfile
import zipfile
from pathlib import Path

from mcp_bundle import PROGRAM, bundle_mcp
from native_bundle import ROOT, build_directory, bundle, native_module, project_version, run
from symbol_versions import BASELINE, beyond_baseline

HERE = Path(__file__).resolve().parent
NAME = f"lockstep_docs-{project_version()}"


def metadata() -> str:
    return (f"Metadata-Version: 2.1\nName: lockstep-docs\nVersion: {project_version()}\n"
            "Summary: An embedded, durable document store with memory for agents and sync\n"
            'Provides-Extra: langgraph\nRequires-Dist: langgraph>=1.0; extra == "langgraph"\n'
            "License: Apache-2.0\nClassifier: Typing :: Typed\nRequires-Python: >=3.10\nDescription-Content-Type: text/markdown\n\n"
            + (HERE / "README.md").read_text(encoding="utf-8"))


def write_wheel(path: Path, distribution: str, files: dict[str, bytes]) -> None:
    record_name = f"{distribution}.dist-info/RECORD"
    record = ""
    for name, content in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
        record += f"{name},sha256={digest},{len(content)}\n"
    with zipfile.ZipFile(path, "w") as wheel:
        for name, content in {**files, record_name: f"{record}{record_name},,\n".encode()}.items():
            entry = zipfile.ZipInfo(name)
            entry.external_attr = (0o100755 if name.endswith(PROGRAM) else 0o100644) << 16
            wheel.writestr(entry, content, zipfile.ZIP_DEFLATED)


def oldest_glibc(package: Path) -> str:
    """The spare libstdc++ does not count: the package managers of older systems need that library themselves."""
    if any(beyond_baseline(binary) for binary in (package / PROGRAM, *package.glob("*.so"), *package.glob("lib/*"))):
        return platform.libc_ver()[1].replace(".", "_")
    return "_".join(map(str, BASELINE["GLIBC"]))


def make_wheel(build: Path, out: Path) -> Path:
    with tempfile.TemporaryDirectory() as stage:
        package = Path(stage, "lockstep_docs")
        shutil.copytree(HERE / "lockstep_docs", package, ignore=shutil.ignore_patterns("__pycache__"))
        bundle(native_module(build, "lockstep_docs_python", "_native.abi3.so"), package, spare=("libstdc++.so.6",))
        bundle_mcp(build, package)
        files = {str(path.relative_to(stage)): path.read_bytes() for path in sorted(package.rglob("*")) if path.is_file()}
        tag = f"cp310-abi3-manylinux_{oldest_glibc(package)}_{platform.machine()}"
    files[f"{NAME}.dist-info/METADATA"] = metadata().encode()
    files[f"{NAME}.dist-info/WHEEL"] = f"Wheel-Version: 1.0\nGenerator: lockstep\nRoot-Is-Purelib: false\nTag: {tag}\n".encode()
    files[f"{NAME}.dist-info/entry_points.txt"] = f"[console_scripts]\n{PROGRAM} = lockstep_docs.mcp:main\n".encode()
    out.mkdir(parents=True, exist_ok=True)
    wheel = out / f"{NAME}-{tag}.whl"
    write_wheel(wheel, NAME, files)
    return wheel


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: object = None) -> str:
    with build_directory("-DLOCKSTEP_PYTHON_HEADERS=" + sysconfig.get_path("include")) as build:
        return make_wheel(build, Path(wheel_directory)).name


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    archive = Path(sdist_directory, NAME + ".tar.gz").resolve()
    run("git", "-C", ROOT, "archive", f"--prefix={NAME}/", f"--add-virtual-file={NAME}/PKG-INFO:{metadata()}", "-o", archive, "HEAD")
    return archive.name


if __name__ == "__main__":
    print(make_wheel(Path(sys.argv[1]), Path(sys.argv[2])))
