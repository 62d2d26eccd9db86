"""Renders the Helm chart, as packaging/chart.sh ships it."""

import functools
import json
import sys
import tempfile
from pathlib import Path

import yaml

from containers import SOURCE, fetch, output

NAMESPACE = "shop"
# An import comes before a test enters its network namespace, where nothing can be fetched.
HELM = fetch("fetch_helm.sh", sys.argv[1])
FOLDER = tempfile.TemporaryDirectory(prefix="lockstep-chart-")


@functools.cache
def packaged_chart():
    output(SOURCE / "packaging/chart.sh", FOLDER.name)
    return next(Path(FOLDER.name).glob("*.tgz"))


def helm_command(*words):
    """Takes the values as JSON on standard input."""
    return [str(word) for word in (HELM, *words, "lockstep", packaged_chart(), "--namespace", NAMESPACE, "--values=-",
                                   "--set=image.repository=registry.example/lockstep")]


def render(values):
    """The objects, by kind and name."""
    objects = yaml.safe_load_all(output(*helm_command("template"), stdin=json.dumps(values)))
    return {(one["kind"], one["metadata"]["name"]): one for one in objects if one}
