#!/usr/bin/env python3
"""Installs a package from a git URL into an empty project. Then runs its tests, its manual, its example and a type check there.

  installed.py BUILD [python|node|python_langgraph]

The install reuses the library of BUILD. The modules of tests/e2e must be on PYTHONPATH.
"""

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from docs_sync import Hub
from support import check, main
from toy_model import write_model

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
FRAMEWORKS_MANUAL = ROOT / "docs/agent-frameworks.md"
# The frameworks send traces to their makers if the developer's environment says so.
os.environ.update({f"{maker}_TRACING{version}": "false" for maker in ("LANGSMITH", "LANGCHAIN") for version in ("", "_V2")},
                  OPENAI_AGENTS_DISABLE_TRACING="1")


def output(directory, *command, **environment):
    # Git's variables, which a hook has, would redirect the commits below.
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("GIT_")}
    done = subprocess.run(command, cwd=directory, env={**inherited, **environment}, capture_output=True, text=True, timeout=500)
    check(done.returncode == 0, f"{command} ended with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


def git_url(directory):
    """A repository with the files that the install reads, including changes that are not committed."""
    repository = Path(directory, "lockstep.git")
    output(directory, "git", "init", "--bare", repository)
    git = ["git", f"--git-dir={repository}", f"--work-tree={ROOT}", "-c", "user.name=test", "-c", "user.email=test@example.invalid"]
    output(ROOT, *git, "add", "bindings", "ci/tsc.sh", "package.json", "pyproject.toml", "CMakeLists.txt", "LICENSE", ".gitignore")
    output(ROOT, *git, "commit", "--no-verify", "--no-gpg-sign", "-m", "The working tree")
    return "git+" + repository.as_uri()


def run_manual(interpreter, manual, language, program):
    """The code blocks are one program. A comment "prints X" gives a line of its output."""
    code = "".join(re.findall(rf"^```{language}\n(.*?)^```", manual.read_text(), re.M | re.S))
    program.write_text(code)
    expected = re.findall(r"(?:#|//) prints (.*)", code)
    printed = output(program.parent, interpreter, program, FORCE_COLOR="0").splitlines()
    check(expected and printed == expected, f"{manual} promises {expected}, but printed {printed}")


@contextlib.contextmanager
def hub_settings(tools, directory, prefix="LOCKSTEP", flags=()):
    with Hub(tools, 1, directory, flags=flags) as hub:
        hub.start()
        yield {prefix + "_HUB": hub.urls(), prefix + "_TOKEN": Path(hub.token("token")).read_text().splitlines()[0]}


def run_mcp(directory, command):
    model = write_model(Path(directory, "mcp-model"))
    for tool, arguments in [("remember", {"text": "vet"}), ("recall", {"query": "job"})]:
        request = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": tool, "arguments": arguments}}
        done = subprocess.run([command, "mcp-store", "--user", "ann", "--embedder", model], cwd=directory, input=json.dumps(request),
                              capture_output=True, text=True, timeout=100)
    check(done.returncode == 0 and "cosine 0.60" in done.stdout, done)
    done = subprocess.run([command, "mcp-store", "--usr", "ann"], cwd=directory, input="", capture_output=True, text=True, timeout=100)
    check(done.returncode == 2 and "--usr" in done.stderr, done)


def run_langgraph(tools, directory, interpreter, example, tests):
    shutil.copy(ROOT / "examples/langgraph-resume" / example, directory)
    with hub_settings(tools, directory) as settings:
        printed = output(directory, interpreter, example, **settings)
        check(printed.endswith("to Bern?\nThe phone has booked the night train to Bern, window seat\n"), printed)
        small = Path(directory, "small-hub")
        small.mkdir()
        with hub_settings(tools, str(small), "SMALL", ["--namespace-space-limit", "200000"]) as limited:
            output(directory, interpreter, tests, **settings, **limited)


def run_node_frameworks(tools, project):
    """The frameworks come last, so that everything else has run without them."""
    modules = output(ROOT, "ci/npm_install.sh", HERE / "frameworks/package.json", Path(tools.build, "npm-frameworks")).strip()
    for scope in ("@langchain", "@openai"):
        shutil.rmtree(Path(project, "node_modules", scope), ignore_errors=True)
        Path(project, "node_modules", scope).symlink_to(Path(modules, scope))
    directory = shutil.copytree(HERE / "frameworks", project + "/frameworks")
    output(directory, modules + "/.bin/vitest", "run", "--globals", "--testTimeout=0", "--hookTimeout=0", "--reporter=dot",
           "--reporter=json", "--outputFile=report.json")
    report = json.loads(Path(directory, "report.json").read_text())
    check(f"all {report['numPassedTests']} tests" in FRAMEWORKS_MANUAL.read_text() and not report["numPendingTests"],
          f"{report['numPassedTests']} of {report['numTotalTests']} validation tests passed; the manual has another number")
    run_langgraph(tools, directory, "node", "resume.mjs", "node_agents_test.mjs")
    with hub_settings(tools, tempfile.mkdtemp(dir=directory)) as settings:
        output(directory, "node", "openai_runs_test.mjs", **settings)
    run_manual("node", FRAMEWORKS_MANUAL, "js", Path(directory, "manual.mjs"))


def run_example(tools, directory, interpreter, name):
    shutil.copy(ROOT / "examples/synced-memory" / name, directory)
    with hub_settings(tools, directory) as settings:
        first = output(directory, interpreter, name, "Where does Ann live?", "Ann drinks tea", "Ann lives in Oslo", **settings)
        second = output(directory, interpreter, name, "What does Ann drink?", "Ann lives in Rome", **settings)
    check(re.match(r".* 0 memories.*\nThe phone recalls: Ann lives in Oslo\n  score .*live", first), first)
    check(re.match(r".* 2 memories.*\n.*contradicts 'Ann lives in Oslo'\nThe phone recalls: Ann drinks tea\n.*drink", second), second)


def install_python(tools, directory, base):
    output(directory, base, "-m", "venv", "--system-site-packages", "--without-pip", "venv")
    interpreter = Path(directory, "venv/bin/python")
    output(directory, interpreter, "-m", "pip", "install", "--no-index", "--no-cache-dir", git_url(directory),
           LOCKSTEP_BUILD_DIR=tools.build)
    return interpreter


def python(tools, directory):
    """Debian's Python installs and tests; the Python on PATH runs the manual with the same files."""
    interpreter = install_python(tools, directory, "/usr/bin/python3")
    output(directory, interpreter, HERE / "python_test.py")
    run_example(tools, directory, interpreter, "memory.py")
    output(directory, interpreter, HERE / "python_programs_test.py")
    output(directory, interpreter, HERE / "python_agents_test.py")
    run_mcp(directory, "venv/bin/lockstep-docs-mcp")
    output(directory, interpreter, ROOT / "tests/pymongo/compare.py")
    output(directory, interpreter, ROOT / "tests/pymongo/stores_test.py", tools.build)
    # Beside the program, the package is found by any Python, and mypy checks its source too.
    shutil.move(next(Path(directory).glob("venv/lib/*/site-packages/lockstep_docs")), directory)
    run_manual("python3", ROOT / "bindings/python/README.md", "python", Path(directory, "manual.py"))
    output(directory, "mypy", "--strict", "--cache-dir", Path(tools.build, "mypy-bindings"), "manual.py", HERE / "python_types.py")


def node(tools, directory):
    Path(directory, "package.json").write_text("{}")
    output(directory, "npm", "install", "--no-audit", "--no-fund", "--prefer-offline", git_url(directory), LOCKSTEP_BUILD_DIR=tools.build)
    write_model(Path(directory, "model"))
    output(directory, "node", shutil.copy(HERE / "node_test.mjs", directory))
    run_example(tools, directory, "node", "memory.mjs")
    run_manual("node", ROOT / "bindings/node/README.md", "js", Path(directory, "manual.mjs"))
    modules = output(ROOT, "ci/npm_install.sh", "package.json", Path(tools.build, "npm-binding")).strip()
    output(directory, modules + "/.bin/tsc", "--strict", "--noEmit", "--module", "nodenext", "--lib", "es2025", "--skipDefaultLibCheck",
           shutil.copy(HERE / "node_types.mts", directory))
    run_mcp(directory, "node_modules/.bin/lockstep-docs-mcp")
    run_node_frameworks(tools, directory)


def python_langgraph(tools, directory):
    """That interpreter also has newer versions of pydantic, pymongo, NumPy and gunicorn than Debian."""
    chosen = os.environ.get("LOCKSTEP_LANGGRAPH_PYTHON")
    base = chosen or Path(tools.build, "langgraph/bin/python")
    if not chosen and not base.exists():
        print("skipped: LangGraph is not installed; run ./dev test --all, or set LOCKSTEP_LANGGRAPH_PYTHON")
        if sys.argv[2:] == ["python_langgraph"]:
            sys.exit(77)
        return
    interpreter = install_python(tools, directory, base)
    run_langgraph(tools, directory, interpreter, "resume.py", HERE / "python_langgraph_test.py")
    run_manual(interpreter, FRAMEWORKS_MANUAL, "python", Path(directory, "manual.py"))
    output(directory, interpreter, HERE / "python_programs_test.py")


if __name__ == "__main__":
    main([python, node, python_langgraph])
