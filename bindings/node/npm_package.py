"""Makes the npm package.

  npm_package.py BUILD OUT_DIR   writes the tarball
  npm_package.py                 fills dist/ of this checkout; npm runs this when it installs from a git URL
"""

import json
import shutil
import sys
import tempfile
from pathlib import Path

from mcp_bundle import bundle_mcp
from native_bundle import ROOT, build_directory, bundle, native_module, project_version, run

HERE = Path(__file__).resolve().parent


def fill_dist(build: Path, modules: Path, dist: Path) -> None:
    """`modules`: a node_modules with the dependencies of package.json. Types are checked by ci/lint.sh, not here."""
    bundle(native_module(build, "lockstep_docs_node", "lockstep_docs.node"), dist)
    run(ROOT / "ci/tsc.sh", "bindings/node", modules, "--noCheck", "--outDir", dist)
    bundle_mcp(build, dist)
    # src/langgraph/index.ts says why it is built twice.
    esm = shutil.copytree(dist / "langgraph", dist / "langgraph-esm")
    (esm / "package.json").write_text('{"type": "module"}\n', encoding="utf-8")
    run(modules / ".bin/tsc", *HERE.glob("src/langgraph/*.ts"), "--ignoreConfig", "--noCheck", "--noResolve", "--lib", "es5",
        "--target", "es2025", "--module", "esnext", "--outDir", esm)


def make_tarball(build: Path, out: Path) -> Path:
    modules = Path(run(ROOT / "ci/npm_install.sh", ROOT / "package.json", build / "npm-binding").strip())
    manifest = json.loads((ROOT / "package.json").read_text(encoding="utf-8"))
    if manifest["version"] != project_version():
        sys.exit(f"package.json must have the version of CMakeLists.txt, {project_version()}")
    del manifest["scripts"], manifest["devDependencies"]
    manifest.update(bundleDependencies=["bson"], cpu=[run("node", "-p", "process.arch").strip()])
    out.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as stage:
        fill_dist(build, modules, Path(stage, "dist"))
        shutil.copytree(modules / "bson", Path(stage, "node_modules/bson"), ignore=shutil.ignore_patterns("*.map", "src"))
        shutil.copy(HERE / "README.md", stage)
        shutil.copy(ROOT / "LICENSE", stage)
        Path(stage, "package.json").write_text(json.dumps(manifest, indent=2) + "\n", encoding="utf-8")
        return out / run("npm", "pack", stage, "--pack-destination", out.resolve()).strip()


def is_prepared() -> bool:
    """Whether dist/ is newer than all sources."""
    built = ROOT / "dist/index.js"
    if not built.exists() or not (ROOT / ".git").exists():
        return False
    sources = [ROOT / name for name in run("git", "-C", ROOT, "ls-files", "-z").split("\0") if name]
    return all(source.exists() and source.stat().st_mtime < built.stat().st_mtime for source in sources)


def prepare() -> None:
    # npm runs this twice for a git URL: when it installs the clone's dependencies, and when it packs the clone.
    if is_prepared():
        return
    shutil.rmtree(ROOT / "dist", ignore_errors=True)
    with build_directory() as build:
        fill_dist(build, ROOT / "node_modules", ROOT / "dist")


if __name__ == "__main__":
    if len(sys.argv) == 1:
        prepare()
    else:
        print(make_tarball(Path(sys.argv[1]), Path(sys.argv[2])))
