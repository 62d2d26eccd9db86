#!/usr/bin/env python3
"""Installs a package from a git URL into an empty project. Then runs its tests, its manual, its example and a type check there.

  installed.py BUILD [python|node]

The install reuses the library of BUILD. The modules of tests/e2e must be on PYTHONPATH.
"""

import os
import re
import shutil
import subprocess
from pathlib import Path

from docs_sync import Hub
from support import check, main

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent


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
    output(ROOT, *git, "add", "bindings", "package.json", "pyproject.toml", "CMakeLists.txt", "LICENSE", ".gitignore")
    output(ROOT, *git, "commit", "--no-verify", "--no-gpg-sign", "-m", "The working tree")
    return "git+" + repository.as_uri()


def run_manual(interpreter, manual, language, program):
    """The code blocks are one program. A comment "prints X" gives a line of its output."""
    code = "".join(re.findall(rf"^```{language}\n(.*?)^```", manual.read_text(), re.M | re.S))
    program.write_text(code)
    expected = re.findall(r"(?:#|//) prints (.*)", code)
    printed = output(program.parent, interpreter, program, FORCE_COLOR="0").splitlines()
    check(expected and printed == expected, f"{manual} promises {expected}, but printed {printed}")


def run_example(tools, directory, interpreter, name):
    shutil.copy(ROOT / "examples/synced-memory" / name, directory)
    with Hub(tools, 1, directory) as hub:
        hub.start()
        settings = {"LOCKSTEP_HUB": hub.urls(), "LOCKSTEP_TOKEN": Path(hub.token("token")).read_text().splitlines()[0]}
        first = output(directory, interpreter, name, "Where does Ann live?", "Ann drinks tea", "Ann lives in Oslo", **settings)
        second = output(directory, interpreter, name, "What does Ann drink?", "Ann lives in Rome", **settings)
    check(re.match(r".* 0 memories.*\nThe phone recalls: Ann lives in Oslo\n  score .*live", first), first)
    check(re.match(r".* 2 memories.*\n.*contradicts 'Ann lives in Oslo'\nThe phone recalls: Ann drinks tea\n.*drink", second), second)


def python(tools, directory):
    """Debian's Python installs and tests; the Python on PATH runs the manual with the same files."""
    output(directory, "/usr/bin/python3", "-m", "venv", "--system-site-packages", "--without-pip", "venv")
    interpreter = Path(directory, "venv/bin/python")
    output(directory, interpreter, "-m", "pip", "install", "--no-index", "--no-cache-dir", git_url(directory),
           LOCKSTEP_BUILD_DIR=tools.build)
    output(directory, interpreter, HERE / "python_test.py")
    run_example(tools, directory, interpreter, "memory.py")
    output(directory, interpreter, ROOT / "tests/pymongo/compare.py")
    output(directory, interpreter, ROOT / "tests/pymongo/stores_test.py", tools.build)
    # Beside the program, the package is found by any Python, and mypy checks its source too.
    shutil.move(next(Path(directory).glob("venv/lib/*/site-packages/lockstep_docs")), directory)
    run_manual("python3", ROOT / "bindings/python/README.md", "python", Path(directory, "manual.py"))
    output(directory, "mypy", "--strict", "--cache-dir", Path(tools.build, "mypy-bindings"), "manual.py", HERE / "python_types.py")


def node(tools, directory):
    Path(directory, "package.json").write_text("{}")
    output(directory, "npm", "install", "--no-audit", "--no-fund", "--prefer-offline", git_url(directory), LOCKSTEP_BUILD_DIR=tools.build)
    output(directory, "node", shutil.copy(HERE / "node_test.mjs", directory))
    run_example(tools, directory, "node", "memory.mjs")
    run_manual("node", ROOT / "bindings/node/README.md", "js", Path(directory, "manual.mjs"))
    modules = output(ROOT, "ci/npm_install.sh", "package.json", Path(tools.build, "npm-binding")).strip()
    output(directory, modules + "/.bin/tsc", "--strict", "--noEmit", "--module", "node16", "--lib", "es2022", "--skipDefaultLibCheck",
           shutil.copy(HERE / "node_types.mts", directory))


if __name__ == "__main__":
    main([python, node])
