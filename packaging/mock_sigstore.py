#!/usr/bin/env python3
"""A mock of Fulcio and Rekor v1 on loopback, so that the real cosign can sign without a network.

Usage: packaging/mock_sigstore.py DIRECTORY

Writes ca.pem, ct.pub, rekor.pub and an OIDC token to DIRECTORY, and then the server's URL to DIRECTORY/url.
The mock authenticates nobody: every certificate is for the same identity. It needs the `cryptography` package.
"""

import base64
import datetime
import hashlib
import http.server
import json
import pathlib
import struct
import sys

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

IDENTITY = "ann@acme.example"
ISSUER = "https://accounts.example"
# A fixed signing time, so that every run checks certificates that have expired since.
NOW = datetime.datetime(2025, 1, 1, tzinfo=datetime.timezone.utc)
CA_NAME = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "mock-sigstore")])
CA_KEY, CT_KEY, REKOR_KEY = (ec.generate_private_key(ec.SECP256R1()) for _ in range(3))


def b64(data):
    return base64.b64encode(data).decode()


def sha256(data):
    return hashlib.sha256(data).digest()


def canonical_json(value):
    return json.dumps(value, sort_keys=True, separators=(",", ":")).encode()


def sign(key, data):
    return key.sign(data, ec.ECDSA(hashes.SHA256()))


def public_key(key, encoding):
    return key.public_key().public_bytes(encoding, PublicFormat.SubjectPublicKeyInfo)


def key_id(key):
    return sha256(public_key(key, Encoding.DER))


def with_length(data):
    return struct.pack(">H", len(data)) + data


def extension(oid, value):
    return x509.UnrecognizedExtension(x509.ObjectIdentifier(oid), value)


def certificate_builder(subject, key, lifetime, is_ca):
    start = NOW - datetime.timedelta(minutes=1)
    builder = x509.CertificateBuilder(CA_NAME, subject, key, x509.random_serial_number())
    usage = x509.KeyUsage(not is_ca, False, False, False, False, is_ca, is_ca, False, False)
    return builder.not_valid_before(start).not_valid_after(start + lifetime).add_extension(usage, True)


CA_PEM = (
    certificate_builder(CA_NAME, CA_KEY.public_key(), datetime.timedelta(days=1), True)
    .add_extension(x509.BasicConstraints(True, None), True)
    .sign(CA_KEY, hashes.SHA256())
    .public_bytes(Encoding.PEM)
    .decode()
)


def issue_certificate(key):
    """Returns a code signing certificate in PEM, with an embedded SCT (RFC 6962)."""
    builder = (
        certificate_builder(x509.Name([]), key, datetime.timedelta(minutes=10), False)
        .add_extension(x509.ExtendedKeyUsage([x509.ExtendedKeyUsageOID.CODE_SIGNING]), False)
        .add_extension(x509.SubjectAlternativeName([x509.RFC822Name(IDENTITY)]), True)
        .add_extension(extension("1.3.6.1.4.1.57264.1.1", ISSUER.encode()), False)
        .add_extension(extension("1.3.6.1.4.1.57264.1.8", bytes([0x0C, len(ISSUER)]) + ISSUER.encode()), False)
    )
    tbs = builder.sign(CA_KEY, hashes.SHA256()).tbs_certificate_bytes
    now = struct.pack(">Q", int(NOW.timestamp() * 1000))
    signature = sign(CT_KEY, b"\0\0" + now + b"\0\1" + key_id(CA_KEY) + b"\0" + with_length(tbs) + b"\0\0")
    scts = with_length(with_length(b"\0" + key_id(CT_KEY) + now + b"\0\0\4\3" + with_length(signature)))
    builder = builder.add_extension(extension("1.3.6.1.4.1.11129.2.4.2", bytes([4, len(scts)]) + scts), False)
    return builder.sign(CA_KEY, hashes.SHA256()).public_bytes(Encoding.PEM).decode()


def load_key(data):
    is_pem = data.startswith(b"-----")
    return (serialization.load_pem_public_key if is_pem else serialization.load_der_public_key)(data)


def log_entry(entry):
    """Returns Rekor's response for a proposed entry, as the second leaf of a tree of two."""
    if entry["kind"] == "dsse":
        proposed = entry["spec"]["proposedContent"]
        envelope = json.loads(proposed["envelope"])
        entry["spec"] = {
            "envelopeHash": {"algorithm": "sha256", "value": sha256(proposed["envelope"].encode()).hex()},
            "payloadHash": {"algorithm": "sha256", "value": sha256(base64.b64decode(envelope["payload"])).hex()},
            "signatures": [{"signature": envelope["signatures"][0]["sig"], "verifier": proposed["verifiers"][0]}],
        }
    body = canonical_json(entry)
    sibling, leaf = sha256(b"\0first"), sha256(b"\0" + body)
    root = sha256(b"\1" + sibling + leaf)
    note = f"127.0.0.1 - 1\n2\n{b64(root)}\n"
    checkpoint = f"{note}\n\u2014 127.0.0.1 {b64(key_id(REKOR_KEY)[:4] + sign(REKOR_KEY, note.encode()))}\n"
    logged = {"body": b64(body), "integratedTime": int(NOW.timestamp()), "logID": key_id(REKOR_KEY).hex(), "logIndex": 1}
    proof = {"checkpoint": checkpoint, "hashes": [sibling.hex()], "logIndex": 1, "rootHash": root.hex(), "treeSize": 2}
    promise = b64(sign(REKOR_KEY, canonical_json(logged)))
    return {leaf.hex(): {**logged, "verification": {"inclusionProof": proof, "signedEntryTimestamp": promise}}}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        if self.headers["Transfer-Encoding"] == "chunked":
            body = b""
            while size := int(self.rfile.readline(), 16):
                body += self.rfile.read(size + 2)[:size]
            self.rfile.readline()
        else:
            body = self.rfile.read(int(self.headers["Content-Length"]))
        request = json.loads(body)
        if self.path == "/api/v1/signingCert":
            key = load_key(base64.b64decode(request["publicKey"]["content"]))
            self.reply(issue_certificate(key) + CA_PEM, "application/pem-certificate-chain")
        elif self.path == "/api/v2/signingCert":
            key = load_key(request["publicKeyRequest"]["publicKey"]["content"].encode())
            chain = {"certificates": [issue_certificate(key), CA_PEM]}
            self.reply(json.dumps({"signedCertificateEmbeddedSct": {"chain": chain}}), status=200)
        elif self.path == "/api/v1/log/entries":
            entries = log_entry(request)
            self.reply(json.dumps(entries), etag=next(iter(entries)))
        else:
            self.send_error(404)

    def do_GET(self):
        self.send_error(404)

    def reply(self, text, content_type="application/json", status=201, etag=None):
        self.send_response(status)
        if etag:
            self.send_header("ETag", etag)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(text.encode())))
        self.end_headers()
        self.wfile.write(text.encode())


def main():
    directory = pathlib.Path(sys.argv[1])
    (directory / "ca.pem").write_text(CA_PEM)
    (directory / "ct.pub").write_bytes(public_key(CT_KEY, Encoding.PEM))
    (directory / "rekor.pub").write_bytes(public_key(REKOR_KEY, Encoding.PEM))
    claims = {"iss": ISSUER, "sub": IDENTITY, "email": IDENTITY, "email_verified": True}
    parts = [canonical_json({"alg": "RS256"}), canonical_json(claims), b"unsigned"]
    (directory / "token").write_bytes(b".".join(base64.urlsafe_b64encode(part).rstrip(b"=") for part in parts))
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    (directory / "url").write_text(f"http://127.0.0.1:{server.server_port}")
    server.serve_forever()


main()
