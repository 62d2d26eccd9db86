"""Calls a hub, and checks each exchange against the OpenAPI file that the hub serves."""

import json
import re

from support import check

TYPES = {"object": dict, "array": list, "string": str, "integer": int, "boolean": bool, "null": type(None)}
RULES = {
    "type": lambda value, rule: type(value) in [TYPES[name] for name in ([rule] if isinstance(rule, str) else rule)],
    "enum": lambda value, rule: value in rule,
    "pattern": lambda value, rule: re.search(rule, value),
    "required": lambda value, rule: set(rule) <= set(value),
    "minimum": lambda value, rule: value >= rule,
    "maximum": lambda value, rule: value <= rule,
    "minItems": lambda value, rule: len(value) >= rule,
    "maxItems": lambda value, rule: len(value) <= rule,
    "minLength": lambda value, rule: len(value) >= rule,
    "maxLength": lambda value, rule: len(value) <= rule,
}


def read_token(path):
    with open(path) as file:
        return file.readline().strip()


class Api:
    def __init__(self, hub):
        self.hub = hub
        self.spec = json.loads(hub.get(hub.nodes[0], "/v1/openapi.json")[1])
        self.succeeded = set()  # (path, method) as the file spells them
        self.admin = read_token(hub.admin)
        self.token = self.new_token()

    def new_token(self, **claims):
        claims = {"tenant": "acme", "ns": ["default"], "perms": ["push", "pull", "read", "admin", "audit"], **claims}
        return self.ok("tokens", self.admin, **claims)["token"]

    def resolve(self, part):
        if "$ref" not in part:
            return part
        _, _, kind, name = part["$ref"].split("/")
        return self.spec["components"][kind][name]

    def validate(self, value, schema, where):
        """Every object with listed properties is closed. An unknown keyword raises KeyError."""
        for keyword, rule in self.resolve(schema).items():
            if keyword == "properties":
                for name, inner in value.items():
                    check(name in rule, "%s.%s is not described" % (where, name))
                    self.validate(inner, rule[name], where + "." + name)
            elif keyword == "items":
                for inner in value:
                    self.validate(inner, rule, where + "[]")
            elif keyword not in ("description", "default", "additionalProperties") and not RULES[keyword](value, rule):
                check(False, "%s: %.200r breaks %s %s" % (where, value, keyword, rule))

    def call(self, target, body=None, token=None, node=0):
        """Status and parsed answer; (0, {}) if the node does not answer. Sends only the headers that the file asks for."""
        method = "get" if body is None else "post"
        path = next(path for path in self.spec["paths"] if re.fullmatch(re.sub("{.*?}", "[^/]+", path), target.split("?")[0]))
        operation = self.spec["paths"][path][method]
        headers = {"Authorization": "Bearer " + (token or self.token)} if operation.get("security", True) else {}
        if any(self.resolve(parameter)["name"] == "X-Docs-Protocol" for parameter in operation.get("parameters", [])):
            headers["X-Docs-Protocol"] = "1"
        exchanged = self.hub.get(self.hub.nodes[node], target, headers, method.upper(), None if body is None else json.dumps(body))
        if not exchanged:
            return 0, {}
        status, text = exchanged
        content = self.resolve(operation["responses"].get(str(status), operation["responses"]["default"]))["content"]
        answer = json.loads(text) if "application/json" in content else text
        self.validate(answer, next(iter(content.values()))["schema"], "answer of " + path)
        if status == 200:
            self.succeeded.add((path, method))
            if "requestBody" in operation:
                self.validate(body, operation["requestBody"]["content"]["application/json"]["schema"], "request of " + path)
        return status, answer

    def ok(self, name, token=None, /, **body):
        status, answer = self.call("/v1/" + name, body, token)
        check(status == 200, "%s %.200s: %s %.500s" % (name, body, status, answer))
        return answer

    def refused(self, expected, name, token=None, /, **body):
        """`expected` is like "409 E_REV_MISMATCH". Returns the message."""
        status, answer = self.call("/v1/" + name, body, token)
        check("%d %s" % (status, answer.get("error", {}).get("code")) == expected, "%s %.200s: %s %.500s" % (name, body, status, answer))
        return answer["error"]["message"]

    def documents(self, coll, token=None):
        return [entry["doc"] for entry in self.ok("find", token, coll=coll, filter={})["documents"]]
