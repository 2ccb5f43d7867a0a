#!/usr/bin/env python3
"""Print the license notices of the dependencies of kubectl-chain and its built-in plugins, for all platforms."""

import html
import json
import re
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
NOTICE = re.compile(r"(^|/)((un)?licen[cs]e|copying|copyright|notice)", re.IGNORECASE)


def output(*command: str) -> str:
    return subprocess.check_output(command, cwd=ROOT, encoding="utf-8").strip()


def dependencies() -> list[dict]:
    """The third-party packages, except those that only tests and build scripts use."""
    metadata = json.loads(output("cargo", "metadata", "--locked", "--format-version=1"))
    packages = {package["id"]: package for package in metadata["packages"]}
    edges = {node["id"]: node["deps"] for node in metadata["resolve"]["nodes"]}
    pending = [key for key, package in packages.items() if ROOT / "plugins" in Path(package["manifest_path"]).parents]
    pending.append(metadata["resolve"]["root"])
    reached = set()
    while pending:
        key = pending.pop()
        if key not in reached:
            reached.add(key)
            pending += [edge["pkg"] for edge in edges[key] if any(use["kind"] is None for use in edge["dep_kinds"])]
    return [packages[key] for key in sorted(reached) if packages[key]["source"]]


def notices(package: dict) -> list[str]:
    """The package's license files, including those of bundled C libraries in subfolders."""
    folder = Path(package["manifest_path"]).parent
    paths = [path for path in folder.rglob("*") if path.suffix != ".rs" and NOTICE.search(path.relative_to(folder).as_posix())]
    if texts := {path.read_text("utf-8", "replace").strip() for path in paths if path.is_file()}:
        return sorted(texts)
    authors = ", ".join(package["authors"]) or f"the contributors to {package['repository'] or package['name']}"
    return [f"Authors: {authors}\nThe package has no license file. The standard text of its license applies."]


def main() -> None:
    users = defaultdict(list)
    for package in dependencies():
        for text in notices(package):
            users[text].append(f"{package['name']} {package['version']} ({package['license']})")
    # rustup installs this file. The Rust of a Linux distribution may not.
    library = Path(output("rustc", "--print", "sysroot"), "share/doc/rust/COPYRIGHT-library.html")
    text = "See https://github.com/rust-lang/rust/blob/HEAD/COPYRIGHT"
    if library.is_file():
        text = re.sub(r"\n\s*\n", "\n\n", html.unescape(re.sub(r"<[^>]+>", "", library.read_text("utf-8")))).strip()
    users[text].append("The Rust standard library (MIT OR Apache-2.0)")
    lines = ["kubectl-chain and its plugins use these packages. Some packages apply only to other platforms."]
    for text, names in users.items():
        lines += ["", "=" * 80, *names, "-" * 80, text]
    sys.stdout.buffer.write("\n".join([*lines, ""]).encode())


if __name__ == "__main__":
    main()
