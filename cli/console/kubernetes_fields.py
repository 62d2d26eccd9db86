#!/usr/bin/env python3
"""Writes web/kubernetes_fields.json: the names of the fields that Kubernetes' protobuf identifies by number.

    cli/console/kubernetes_fields.py API APIMACHINERY

Both are checkouts of the repositories of those names in github.com/kubernetes. Only stable API versions are included.
A message is a list of "NUMBER NAME TYPE". "*" marks a repeated type, "%" a map, and "?" a type whose zero value means "not set".
The name "-" stands for a message whose fields belong to its parent.
"""

import json
import pathlib
import re
import sys

# These are never stored.
SKIPPED_GROUPS = ("admission", "apidiscovery", "authentication", "authorization")
SCALARS = {"string": "string", "bytes": "bytes", "bool": "bool", "int32": "int", "int64": "int"}
# kubernetes_proto.ts decodes these itself.
SPECIAL = {"Time": "time", "MicroTime": "time", "Quantity": "quantity", "IntOrString": "intOrString", "RawExtension": "json",
           "FieldsV1": "json"}
FIELD = re.compile(r"^\s*(?:(optional|repeated) ([\w.]+)|map<\w+, ([\w.]+)>) (\w+) = (\d+);", re.M)
GO_FIELD = re.compile(r'^\t(\S+)(?: +(\S+))? +`(?=.*json:"([^"]*)").*protobuf:"\w+,(\d+),', re.M)

Field = tuple[str, str, str, str]  # number, name, markers, type


def read_package(folder: pathlib.Path, package: str) -> dict[str, list[Field]]:
    go = "".join(path.read_text() for path in sorted(folder.glob("*.go")) if not path.name.startswith(("zz_", "generated")))
    structs = dict(re.findall(r"^type (\w+) struct \{\n(.*?)^\}", go, re.M | re.S))
    messages = {}
    for message, body in re.findall(r"^message (\w+) \{\n(.*?)^\}", (folder / "generated.proto").read_text(), re.M | re.S):
        tags = {number: (go_type or first, tag) for first, go_type, tag, number in GO_FIELD.findall(structs.get(message, ""))}
        fields = []
        for label, plain, mapped, name, number in FIELD.findall(body):
            go_type, tag = tags.get(number, ("", name))
            parts = (plain or mapped).split(".")
            full = ".".join(parts[-3:]) if len(parts) > 1 else f"{package}.{parts[0]}"
            markers = "%" if mapped else "*" if label == "repeated" else "?" if "omit" in tag and not go_type.startswith("*") else ""
            fields.append((number, tag.split(",")[0] or "-", markers, (SCALARS | SPECIAL).get(parts[-1]) or full))
        messages[f"{package}.{message}"] = fields
    return messages


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    api, machinery = map(pathlib.Path, sys.argv[1:])
    messages = read_package(machinery / "pkg/apis/meta/v1", "meta.v1")
    kinds = {}
    for folder in sorted(path.parent for path in api.glob("*/v[0-9]/generated.proto") if path.parts[-3] not in SKIPPED_GROUPS):
        package = f"{folder.parent.name}.{folder.name}"
        messages.update(read_package(folder, package))
        group = re.findall(r'GroupName = "(.*)"', (folder / "register.go").read_text())[0]
        kinds[f"{group}/{folder.name}".lstrip("/")] = package
    wanted = [name for name, fields in messages.items() if any(field[3] == "meta.v1.ObjectMeta" for field in fields)]
    for name in wanted:
        wanted.extend({field[3] for field in messages[name] if field[3] in messages} - set(wanted))
    table = {name: ",".join(f"{number} {field} {markers}{kind}" for number, field, markers, kind in messages[name])
             for name in sorted(wanted)}
    output = pathlib.Path(__file__).parent / "web/kubernetes_fields.json"
    output.write_text(json.dumps({"packages": kinds, "messages": table}, indent=0) + "\n")


if __name__ == "__main__":
    main()
