#!/usr/bin/env python3
r"""Makes table.json, from which `plugin check` knows the fields of Kubernetes objects.

    make-table.py "$(go mod download -json k8s.io/kubernetes@v1.36.3 | sed -n 's/.*"Dir": "\(.*\)".*/\1/p')" > table.json

The argument is the source of Kubernetes: fields and types come from its public OpenAPI document, enumerations from the
document's own source, since the published one leaves them out. Both are under Apache-2.0. The format stands in ../schema.rs.
"""

import json
import pathlib
import re
import sys

# The kinds on the allow-list, in ../allow_list/objects.rs, and what shares nearly all of its definitions with them:
# a plugin may have any kind for which the user grants a permission.
KINDS = {
    "apps/v1": ["DaemonSet", "Deployment", "StatefulSet"],
    "batch/v1": ["CronJob", "Job"],
    "networking.k8s.io/v1": ["Ingress", "NetworkPolicy"],
    "policy/v1": ["PodDisruptionBudget"],
    "rbac.authorization.k8s.io/v1": ["ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"],
    "v1": ["ConfigMap", "PersistentVolumeClaim", "Pod", "Secret", "Service", "ServiceAccount"],
}
# What the swagger document calls a string or an object, and what is more or less than that.
SPECIAL = {
    "io.k8s.apimachinery.pkg.api.resource.Quantity": "quantity",
    "io.k8s.apimachinery.pkg.util.intstr.IntOrString": "int-or-string",
}
FORMATS = {"int32": "int32", "int64": "integer", "byte": "base64", "double": "number"}


def enumerations(source):
    """The values of each property that has few: (definition, property) -> list."""
    found = {}
    definition = field = None
    for line in source.splitlines():
        if start := re.match(r"func schema_(\w+)\(", line):
            definition = start[1].replace("k8sio_api_", "").replace("pkg_apis_", "")
        elif named := re.match(r'\t{5}"(.+)": \{$', line):
            field = named[1]
        elif values := re.match(r"\t+Enum: +\[\]interface\{\}\{(.*)\},$", line):
            found[definition, field] = re.findall(r'"([^"]*)"', values[1])
    return found


class Table:
    """Definitions that can be reached from some kinds, by short names."""

    def __init__(self, definitions, enums):
        self.definitions = definitions
        self.enums = enums
        self.names = {}
        self.done = {}

    def name(self, full):
        """The last part of a definition's name, which must be that of no other."""
        short = full.rsplit(".", 1)[1]
        if self.names.setdefault(short, full) != full:
            sys.exit(f"both {full} and {self.names[short]} are called {short}")
        return short

    def type(self, schema, values):
        """A type as text; see ../schema.rs."""
        if schema.get("x-kubernetes-preserve-unknown-fields"):
            return "any"
        if "$ref" in schema:
            full = schema["$ref"].rsplit("/", 1)[1]
            if full in SPECIAL:
                return SPECIAL[full]
            target = self.definitions[full]
            if "properties" not in target:
                return self.type(target, values)
            self.add(full)
            return self.name(full)
        kind = schema.get("type", "any")
        if kind == "array":
            return f"[{self.type(schema['items'], values)}]"
        if kind == "object":
            more = schema.get("additionalProperties")
            return f"{{{self.type(more, values)}}}" if isinstance(more, dict) else "{any}"
        if kind == "string" and values:
            return "=" + "|".join(values)
        return FORMATS.get(schema.get("format"), kind)

    def add(self, full):
        """Adds a definition and all that it refers to."""
        short = self.name(full)
        if short in self.done:
            return
        self.done[short] = {}
        definition = self.definitions[full]
        group, version, _ = full.rsplit(".", 3)[1:]
        required = definition.get("required", [])
        fields = {}
        for key, schema in sorted(definition["properties"].items()):
            if key == "status" and "x-kubernetes-group-version-kind" in definition:
                # Servers write it, and take it from nobody who creates an object.
                fields[key] = "any"
                continue
            text = self.type(schema, self.enums.get((f"{group}_{version}_{short}", key)))
            fields[key] = ("!" if key in required else "") + text
        self.done[short] = fields


def main():
    home = pathlib.Path(sys.argv[1])
    definitions = json.loads((home / "api/openapi-spec/swagger.json").read_text())["definitions"]
    enums = enumerations((home / "pkg/generated/openapi/zz_generated.openapi.go").read_text())
    table = Table(definitions, enums)
    kinds = {}
    for full, definition in definitions.items():
        for it in definition.get("x-kubernetes-group-version-kind", []):
            api = "/".join(filter(None, [it["group"], it["version"]]))
            if it["kind"] in KINDS.get(api, []):
                table.add(full)
                kinds[f"{api}/{it['kind']}"] = table.name(full)
    wanted = {f"{api}/{kind}" for api, all_kinds in KINDS.items() for kind in all_kinds}
    if wanted - kinds.keys():
        sys.exit(f"not there: {wanted - kinds.keys()}")

    def lines(entries):
        return ",\n".join(f"{json.dumps(key)}:{json.dumps(entries[key], separators=(',', ':'))}" for key in sorted(entries))

    version = home.name.partition("@")[2]
    source = f"Kubernetes {version}, api/openapi-spec; Copyright The Kubernetes Authors; Apache-2.0"
    print(f'{{"source":{json.dumps(source)},\n"kinds":{{\n{lines(kinds)}\n}},\n"definitions":{{\n{lines(table.done)}\n}}}}')


main()
