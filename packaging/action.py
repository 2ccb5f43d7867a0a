#!/usr/bin/env python3
"""The steps of the GitHub Action. action.yml describes the inputs, and passes each as the variable INPUT_NAME."""

import hashlib
import io
import json
import os
import platform
import re
import secrets
import shlex
import subprocess
import sys
import tarfile
import tempfile
import urllib.request
from pathlib import Path

ARCHITECTURES = {"x86_64": "amd64", "amd64": "amd64", "aarch64": "arm64", "arm64": "arm64"}
# `connect` forwards ports while this program runs. The runner ends both processes after the job.
PRINT_VARIABLES_AND_WAIT = "import json, os, time; print(json.dumps(dict(os.environ)), flush=True); time.sleep(10**6)"


class ActionError(Exception):
    """A failure with a message for the job's log."""


def read_input(name: str) -> str:
    return os.environ.get(f"INPUT_{name}", "").strip()


def flag(name: str) -> list[str]:
    """Returns the flag for the input of that name. With `=`, the value cannot become another flag."""
    value = read_input(name.upper())
    return [f"--{name}={value}"] if value else []


def command(name: str, text: str) -> None:
    """Prints a workflow command for the runner."""
    escaped = text.replace("%", "%25").replace("\r", "%0D").replace("\n", "%0A")
    print(f"::{name}::{escaped}", flush=True)


def append(variable: str, text: str) -> None:
    with open(os.environ[variable], "a", encoding="utf-8") as file:
        file.write(f"{text}\n")


def export(variable: str, name: str, value: str) -> None:
    """Adds an entry to the file in GITHUB_ENV or GITHUB_OUTPUT. A value cannot contain the random delimiter."""
    delimiter = secrets.token_hex(16)
    append(variable, f"{name}<<{delimiter}\n{value}\n{delimiter}")


def download(url: str) -> bytes:
    try:
        with urllib.request.urlopen(url, timeout=120) as response:
            return response.read()
    except (OSError, ValueError) as error:
        raise ActionError(f"cannot download {url}: {error}; check the inputs `version` and `releases-url`") from error


def release_version() -> str:
    version = read_input("VERSION")
    if not version:
        manifest = (Path(__file__).parent.parent / "Cargo.toml").read_text(encoding="utf-8")
        version = re.findall(r'^version = "(.*)"$', manifest, re.MULTILINE)[0]
    if not re.fullmatch(r"v?\d+\.\d+\.\d+(-[0-9A-Za-z.-]+)?", version):
        raise ActionError(f"invalid version {version!r}: expected a version such as v0.6.0")
    return "v" + version.removeprefix("v")


def install(folder: Path) -> str:
    """Downloads and verifies the release, adds the program to the PATH of later steps, and returns its path."""
    version, system, machine = release_version(), platform.system().lower(), platform.machine().lower()
    name = f"kubectl-chain_{version}_{system}_{ARCHITECTURES.get(machine, machine)}.tar.gz"
    base = f"{read_input('RELEASES_URL').rstrip('/')}/{version}"
    lines = download(f"{base}/SHA256SUMS").decode(errors="replace").splitlines()
    expected = [line.split()[0] for line in lines if line.split()[1:] in ([name], [f"*{name}"])]
    if not expected:
        raise ActionError(f"SHA256SUMS of {version} does not list {name}")
    archive = download(f"{base}/{name}")
    if expected != [hashlib.sha256(archive).hexdigest()]:
        raise ActionError(f"the checksum of {name} does not match SHA256SUMS")
    program = folder / "bin" / ("kubectl-chain.exe" if system == "windows" else "kubectl-chain")
    program.parent.mkdir()
    with tarfile.open(fileobj=io.BytesIO(archive)) as files:
        content = files.extractfile(program.name) if program.name in files.getnames() else None
        if content is None:
            raise ActionError(f"{name} does not contain {program.name}")
        program.write_bytes(content.read())
    program.chmod(0o755)
    append("GITHUB_PATH", str(program.parent))
    return str(program)


def split(name: str, text: str) -> list[str]:
    try:
        return shlex.split(text.replace("\\\n", " "))
    except ValueError as error:
        raise ActionError(f"invalid input `{name}`: {error}") from error


def run(arguments: list[str], *, capture: bool = False) -> bytes:
    """Runs the program. The runner ignores workflow commands meanwhile, because plugins influence the output."""
    token = secrets.token_hex(16)
    command("stop-commands", token)
    try:
        # One stream keeps the output between the two markers.
        output, errors = (subprocess.PIPE, sys.stdout) if capture else (None, subprocess.STDOUT)
        result = subprocess.run(arguments, stdin=subprocess.DEVNULL, stdout=output, stderr=errors, check=False)
    finally:
        print(flush=True)
        command(token, "")
    if result.returncode != 0:
        raise ActionError(f"`kubectl chain {arguments[1]}` failed; see its error above")
    return result.stdout


def identify(spec: str) -> list[str]:
    """Returns the arguments that select the chain in the output of `create -o spec`. A file can set the name and the namespace."""
    metadata = spec.partition("\nmetadata:\n")[2]
    name, namespace = (re.findall(rf"^  {key}: \W?([\w.-]+)", metadata, re.MULTILINE)[0] for key in ("name", "namespace"))
    return [name, f"--namespace={namespace}"]


def connect(program: str, chain: list[str], folder: Path) -> None:
    """Forwards the chain's ports for the rest of the job, and exports its variables."""
    arguments = [program, "connect", *chain, *flag("user"), f"--dir={folder / 'connect'}"]
    settings = json.loads(run([*arguments, "--output=json"], capture=True))
    hidden = [settings["variables"][name] for name in settings["privateVariables"]]
    hidden += [file["text"] for file in settings["files"] if file["private"]]
    # The runner masks single lines. Tools also print a key without its prefix.
    for line in {line.strip().removeprefix("0x") for text in hidden for line in text.splitlines()}:
        if len(line) > 4:
            command("add-mask", line)
    log = folder / "connect.log"
    with log.open("wb") as errors:
        forward = subprocess.Popen(
            [*arguments, "--", sys.executable, "-c", PRINT_VARIABLES_AND_WAIT],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=errors,
            start_new_session=True,
        )
    (folder / "connect.pid").write_text(str(forward.pid))
    # These values have the real ports, which differ from the defaults if those are in use.
    printed = forward.stdout.readline() if forward.stdout else b""
    if not printed:
        raise ActionError(f"cannot forward the chain's ports: {log.read_text(errors='replace')}")
    values = json.loads(printed)
    for name in settings["variables"]:
        export("GITHUB_ENV", name, values[name])
    export("GITHUB_OUTPUT", "name", settings["chain"])
    print("exported " + ", ".join(settings["variables"]))


def main() -> None:
    folder = Path(tempfile.mkdtemp(prefix="kubectl-chain-", dir=os.environ["RUNNER_TEMP"]))
    name, file, flags = read_input("NAME"), read_input("FILE"), split("flags", read_input("FLAGS"))
    given = {word.partition("=")[0] for word in flags}
    if given & {"-n", "--namespace", "--context", "--kubeconfig"}:
        raise ActionError("`flags` cannot select the namespace or the cluster; use the input `namespace` and the current context")
    if name.startswith("-"):
        raise ActionError(f"invalid name {name!r}: put flags into the input `flags`")
    program = install(folder)
    for line in read_input("PLUGINS").splitlines():
        if line.strip():
            run([program, "plugin", "install", *split("plugins", line)])
    if file or flags:
        chain = [*([name] if name else []), *flag("namespace")]
        waiting = [word for word in ["--wait", *flag("timeout")] if word.partition("=")[0] not in given]
        create = [program, "create", *chain, *([f"--filename={file}"] if file else []), *flags]
        run([*create, *waiting])
        connect(program, identify(run([*create, "--output=spec"], capture=True).decode()), folder)


if __name__ == "__main__":
    try:
        main()
    except ActionError as failure:
        command("error", str(failure))
        sys.exit(1)
