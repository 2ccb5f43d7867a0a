#!/usr/bin/env python3
"""Build the OCI image of kubectl-chain as an archive, without Docker or a registry.

Pass one Linux executable for each architecture. The image contains the executable, and this machine's C library and CA
certificates. It has no shell. The same inputs produce the same bytes. SOURCE_DATE_EPOCH sets the time of all files
(default: the time of the commit). Prints the digest of the image.
"""

import argparse
import datetime
import gzip
import hashlib
import io
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
from collections.abc import Mapping
from pathlib import Path
from typing import NoReturn

# The OCI architecture, the GNU triplet and the dynamic loader.
Machine = tuple[str, str, str]
# A file (bytes), a symbolic link (str) or a directory (None).
Entry = bytes | str | None
Document = dict[str, object]

ROOT = Path(__file__).resolve().parent.parent
MEDIA_TYPE = "application/vnd.oci.image"
# By ELF e_machine.
MACHINES: dict[int, Machine] = {
    62: ("amd64", "x86_64-linux-gnu", "ld-linux-x86-64.so.2"),
    183: ("arm64", "aarch64-linux-gnu", "ld-linux-aarch64.so.1"),
}
# Release executables are linked against glibc 2.28, in which threads and dlopen were separate libraries.
LIBRARIES = ["libc.so.6", "libm.so.6", "libgcc_s.so.1", "libpthread.so.0", "libdl.so.2", "librt.so.1", "libutil.so.1"]
# glibc before 2.34 loads these to resolve host names.
LIBRARIES += ["libresolv.so.2", "libnss_dns.so.2", "libnss_files.so.2"]
CA_BUNDLES = ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt"]
ENTRYPOINT = "/usr/local/bin/kubectl-chain"


def fail(message: str) -> NoReturn:
    sys.exit(f"image: {message}")


def output(*command: str | Path) -> str:
    return subprocess.run(command, check=False, capture_output=True, text=True).stdout


def machine_of(path: Path) -> Machine | None:
    """The entry of MACHINES for a 64-bit ELF file, or None."""
    if not path.is_file():
        return None
    with path.open("rb") as file:
        header = file.read(20)
    return MACHINES.get(int.from_bytes(header[18:], "little")) if header.startswith(b"\x7fELF\x02\x01") else None


def find_library(name: str, machine: Machine) -> Path:
    architecture, triplet, _ = machine
    for folder in [f"/lib/{triplet}", f"/usr/{triplet}/lib", "/usr/lib64", "/usr/lib"]:
        if machine_of(Path(folder, name)) == machine:
            return Path(folder, name)
    packages = f"libc6-{architecture}-cross libgcc-s1-{architecture}-cross"
    fail(f"{name} for {architecture} is missing; on Debian or Ubuntu, run: apt-get install {packages}")


def package_records(paths: list[Path]) -> dict[str, bytes]:
    """The dpkg records and licenses of the packages that own `paths`. Vulnerability scanners read the records."""
    if not shutil.which("dpkg-query"):
        return {}
    # dpkg knows a file under /lib or under /usr/lib, depending on the release.
    owners = output("dpkg-query", "--search", *paths, *(path.resolve() for path in paths))
    files = {"etc/os-release": Path("/etc/os-release").read_bytes()}
    for package in {"ca-certificates", *re.findall(r"^([a-z0-9][\w.+:-]*): /", owners, re.MULTILINE)}:
        name = package.split(":")[0]
        files[f"var/lib/dpkg/status.d/{name}"] = output("dpkg-query", "--status", package).encode()
        if (notice := Path("/usr/share/doc", name, "copyright")).is_file():
            files[f"usr/share/doc/{name}/copyright"] = notice.read_bytes()
    return files


def system_files(machine: Machine) -> dict[str, Entry]:
    libraries = [find_library(name, machine) for name in [machine[2], *LIBRARIES]]
    bundle = next((Path(path) for path in CA_BUNDLES if Path(path).is_file()), None)
    if bundle is None:
        fail("the CA certificates are missing; install the package ca-certificates")
    return {
        **{f"usr/lib/{path.name}": path.read_bytes() for path in libraries},
        **package_records(libraries),
        CA_BUNDLES[0][1:]: bundle.read_bytes(),
        "etc/nsswitch.conf": b"hosts: files dns\n",
        "etc/passwd": b"nonroot:x:65532:65532::/tmp:/sbin/nologin\n",
        "etc/group": b"nonroot:x:65532:\n",
        "lib": "usr/lib",
        "lib64": "usr/lib",
        "usr/lib64": "lib",
        "tmp": None,
    }


def tar(entries: Mapping[str, Entry], epoch: int) -> bytes:
    """A tar archive owned by root."""
    parents = {str(parent): None for name in entries for parent in Path(name).parents if parent.name}
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        for name, content in sorted({**parents, **entries}.items()):
            info = tarfile.TarInfo(name)
            info.mtime = epoch
            if content is None:
                info.type, info.mode = tarfile.DIRTYPE, 0o1777 if name == "tmp" else 0o755
                archive.addfile(info)
            elif isinstance(content, str):
                info.type, info.mode, info.linkname = tarfile.SYMTYPE, 0o777, content
                archive.addfile(info)
            else:
                info.size, info.mode = len(content), 0o755 if content.startswith(b"\x7fELF") else 0o644
                archive.addfile(info, io.BytesIO(content))
    return buffer.getvalue()


def digest(content: bytes) -> str:
    return "sha256:" + hashlib.sha256(content).hexdigest()


def add_blob(layout: dict[str, bytes], kind: str, content: bytes | Document) -> Document:
    """Stores bytes or a JSON document in the image layout, and returns its descriptor."""
    if not isinstance(content, bytes):
        content = json.dumps(content, sort_keys=True).encode()
    name = digest(content)
    layout["blobs/" + name.replace(":", "/")] = content
    return {"mediaType": f"{MEDIA_TYPE}.{kind}", "digest": name, "size": len(content)}


def document(kind: str, **fields: object) -> Document:
    return {"schemaVersion": 2, "mediaType": f"{MEDIA_TYPE}.{kind}", **fields}


def add_image(
    layout: dict[str, bytes], program: Path, licenses: list[Path], machine: Machine, labels: dict[str, str], epoch: int
) -> Document:
    """Stores the image of one architecture, and returns the descriptor of its manifest."""
    own_files = {
        ENTRYPOINT[1:]: program.read_bytes(),
        **{f"usr/share/doc/kubectl-chain/{path.name}": path.read_bytes() for path in licenses},
    }
    layers = [tar(system_files(machine), epoch), tar(own_files, epoch)]
    platform = {"os": "linux", "architecture": machine[0]}
    config: Document = {
        **platform,
        "created": datetime.datetime.fromtimestamp(epoch, datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ"),
        "config": {
            # Numeric, so that the kubelet can verify runAsNonRoot.
            "User": "65532:65532",
            "Entrypoint": [ENTRYPOINT],
            "Env": ["PATH=/usr/local/bin", "HOME=/tmp"],
            "WorkingDir": "/tmp",
            "Labels": labels,
        },
        "rootfs": {"type": "layers", "diff_ids": [digest(layer) for layer in layers]},
    }
    manifest = document(
        "manifest.v1+json",
        config=add_blob(layout, "config.v1+json", config),
        layers=[add_blob(layout, "layer.v1.tar+gzip", gzip.compress(layer, 6, mtime=0)) for layer in layers],
    )
    return {**add_blob(layout, "manifest.v1+json", manifest), "platform": platform}


def main() -> None:
    version = output(ROOT / "packaging/version").strip()
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", metavar="PROGRAM", nargs="+", type=Path)
    parser.add_argument("--output", type=Path, default=Path("dist/kubectl-chain.oci.tar"), help="default: %(default)s")
    repository = os.environ.get("CHAIN_IMAGE") or "localhost/kubectl-chain"
    parser.add_argument("--name", default=f"{repository}:{version}", help="default: %(default)s")
    parser.add_argument("--license", type=Path, action="append", default=[ROOT / "LICENSE"], help="add a license file")
    args = parser.parse_args()

    if not re.fullmatch(r"[a-z0-9.-]+(:[0-9]+)?(/[a-z0-9._-]+)+:\w[\w.-]{0,127}", args.name, re.ASCII):
        fail("invalid image name: expected REGISTRY/REPOSITORY:TAG, with a lowercase registry and repository")
    epoch = os.environ.get("SOURCE_DATE_EPOCH") or output("git", "-C", ROOT, "log", "-1", "--format=%ct").strip()
    if not re.fullmatch(r"[0-7]?[0-9]{1,9}", epoch):
        fail("cannot determine the time of the files: set SOURCE_DATE_EPOCH to seconds since 1970")
    programs: dict[Machine, Path] = {}
    for program in args.programs:
        machine = machine_of(program)
        if machine is None:
            fail(f"{program} is missing or is not a Linux executable for amd64 or arm64")
        if machine in programs:
            fail(f"{programs[machine]} and {program} are both built for {machine[0]}")
        programs[machine] = program

    labels = {"title": "kubectl-chain", "version": version, "source": os.environ.get("CHAIN_REPOSITORY")}
    labels = {f"org.opencontainers.image.{key}": value for key, value in labels.items() if value}
    layout = {"oci-layout": b'{"imageLayoutVersion":"1.0.0"}'}
    manifests = [add_image(layout, programs[machine], args.license, machine, labels, int(epoch)) for machine in sorted(programs)]
    image = add_blob(layout, "index.v1+json", document("index.v1+json", manifests=manifests, annotations=labels))
    image["annotations"] = {
        "io.containerd.image.name": args.name,
        "org.opencontainers.image.ref.name": args.name.rsplit(":", 1)[1],
    }
    layout["index.json"] = json.dumps(document("index.v1+json", manifests=[image])).encode()
    args.output.parent.mkdir(parents=True, exist_ok=True)
    args.output.write_bytes(tar(layout, int(epoch)))
    print(f"wrote {args.name} to {args.output}", file=sys.stderr)
    print(image["digest"])


if __name__ == "__main__":
    main()
