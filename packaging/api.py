#!/usr/bin/env python3
"""Prints the functions, types and constants that users of the libraries can reach, without hidden items.

    packaging/api.py FOLDER    the folder has the rustdoc JSON of each library
"""

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Item = dict[str, Any]


def is_visible(item: Item) -> bool:
    return "doc(hidden)" not in json.dumps(item["attrs"])


def members(index: dict[str, Item], ids: list[int], any_visibility: bool = False) -> Iterator[Item]:
    items = (index[str(key)] for key in ids if str(key) in index)
    return (item for item in items if is_visible(item) and (any_visibility or item["visibility"] == "public"))


def paths(index: dict[str, Item], item: Item, path: str) -> Iterator[str]:
    """Yields the path of an item, and the paths of its members. A module yields only its members."""
    ((kind, inner),) = item["inner"].items()
    if kind == "use":
        # The target is missing if another crate defines it.
        target = index.get(str(inner["id"]))
        parent = path.rpartition("::")[0]
        if target is None:
            yield f"{parent}::{'* from ' if inner['is_glob'] else ''}{inner['name']}"
        elif is_visible(target):
            yield from paths(index, target, parent if inner["is_glob"] else f"{parent}::{inner['name']}")
        return
    if kind != "module":
        yield path
    children: list[Item] = []
    if kind in ("module", "trait"):
        children.extend(members(index, inner["items"], kind == "trait"))
    elif kind in ("struct", "enum"):
        blocks = (block["inner"]["impl"] for block in members(index, inner["impls"], True))
        children.extend(child for block in blocks if not block["trait"] for child in members(index, block["items"]))
    for child in children:
        yield from paths(index, child, f"{path}::{child['name']}")


def main() -> None:
    found: set[str] = set()
    for file in Path(sys.argv[1]).glob("*.json"):
        crate = json.loads(file.read_text())
        root = crate["index"][str(crate["root"])]
        found.update(paths(crate["index"], root, root["name"]))
    print("\n".join(sorted(found)))


if __name__ == "__main__":
    main()
