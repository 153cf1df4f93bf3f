"""What decides about logins from outside: a callout service, a token issuer on the loopback address, an operator."""

from __future__ import annotations

import base64
import binascii
import contextlib
import ctypes
import http.server
import json
import os
import ssl
import threading
import time
from collections.abc import Callable
from typing import Any

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa, utils

import certs
import natsraw
import nkeys
import runner
import servers
from configured import Operator, sign_claims

SUBJECT = "$SYS.REQ.USER.AUTH"
FULL = "{ type: full, allow_delete: true }"
JETSTREAM = "jetstream { store_dir: STORE }"
ALGORITHMS = [*(f"{family}{bits}" for family in ("RS", "PS", "ES") for bits in (256, 384, 512)), "EdDSA"]
CURVES = {"ES256": ec.SECP256R1(), "ES384": ec.SECP384R1(), "ES512": ec.SECP521R1()}
Json = dict[str, Any]


def unbase64(text: str) -> bytes:
    return base64.urlsafe_b64decode(text + "==")


def raw_key(public: str) -> bytes:
    """Returns the 32 bytes of an nkey, after a check of its checksum."""
    data = base64.b32decode(public)
    assert binascii.crc_hqx(data[:33], 0).to_bytes(2, "little") == data[33:]
    return data[1:33]


def verified_claims(jwt: str) -> Json:
    signed, signature = jwt.rsplit(".", 1)
    claims = json.loads(unbase64(signed.split(".")[1]))
    ed25519.Ed25519PublicKey.from_public_bytes(raw_key(claims["iss"])).verify(unbase64(signature), signed.encode())
    return claims


def outcome(connect: Callable[[], natsraw.Client]) -> str:
    """Returns "accepted", "refused" for an authorization error, or "closed" for an end without an error."""
    try:
        connect().close()
    except natsraw.Closed as error:
        return "refused" if "Authorization Violation" in str(error) else "closed"
    return "accepted"


class CurveKey:
    """An xkey, by libsodium."""

    def __init__(self) -> None:
        self.sodium = ctypes.CDLL("libsodium.so.23")
        public, self.secret = ctypes.create_string_buffer(32), ctypes.create_string_buffer(32)
        assert self.sodium.sodium_init() >= 0 and self.sodium.crypto_box_keypair(public, self.secret) == 0
        data = bytes([nkeys.PREFIXES["X"]]) + public.raw
        self.public = base64.b32encode(data + binascii.crc_hqx(data, 0).to_bytes(2, "little")).decode()

    def seal(self, plain: bytes, to: str) -> bytes:
        box, nonce = ctypes.create_string_buffer(len(plain) + 16), os.urandom(24)
        assert (
            self.sodium.crypto_box_easy(box, plain, ctypes.c_uint64(len(plain)), nonce, raw_key(to), self.secret) == 0
        )
        return b"xkv1" + nonce + box.raw

    def open(self, sealed: bytes, sender: str) -> bytes:
        assert sealed.startswith(b"xkv1")
        nonce, box = sealed[4:28], sealed[28:]
        plain, size = ctypes.create_string_buffer(len(box) - 16), ctypes.c_uint64(len(box))
        assert self.sodium.crypto_box_open_easy(plain, box, size, nonce, raw_key(sender), self.secret) == 0
        return plain.raw


class Call:
    """One request that a callout service has received."""

    def __init__(self, service: Service) -> None:
        self.service, self.msg = service, service.requests.next(10)
        data = self.msg.data
        if service.xkey:
            data = service.xkey.open(data, self.msg.header("Nats-Server-Xkey"))
        self.claims = verified_claims(data.decode())
        self.nats = self.claims["nats"]

    def user(self, signer: nkeys.Key | None = None, nats: Json | None = None, **claims: Any) -> str:
        """Returns a user JWT for this login."""
        body = {"type": "user", "version": 2, **(nats or {})}
        return sign_claims(signer or self.service.key, {"sub": self.nats["user_nkey"], "nats": body, **claims})

    def answer(self, nats: Json, signer: nkeys.Key | None = None, **claims: Any) -> bytes:
        body = {"type": "authorization_response", "version": 2, **nats}
        claims = {"sub": self.nats["user_nkey"], "aud": self.nats["server_id"]["id"], "nats": body, **claims}
        return sign_claims(signer or self.service.key, claims).encode()

    def accept(self, signer: nkeys.Key | None = None, nats: Json | None = None, **claims: Any) -> bytes:
        return self.answer({"jwt": self.user(signer, nats, **claims)})

    def reply(self, data: bytes) -> None:
        self.service.client.pub(self.msg.reply, data)
        self.service.client.flush()


class Service:
    """A callout service that answers only when the test tells it to."""

    def __init__(self, client: natsraw.Client, key: nkeys.Key, xkey: CurveKey | None = None) -> None:
        self.client, self.key, self.xkey = client, key, xkey
        self.requests = client.sub(SUBJECT)
        client.flush()

    def begin(self, client: natsraw.Client, **options: Any) -> Call:
        """Sends the client's CONNECT, and returns the request that it causes."""
        client.send(f"CONNECT {json.dumps({'verbose': False, 'headers': True, **options})}\r\n".encode())
        return Call(self)

    def login(self, client: natsraw.Client, answer: Callable[[Call], bytes], **options: Any) -> natsraw.Client:
        call = self.begin(client, **options)
        call.reply(answer(call))
        client.flush()
        return client


class SigningKey:
    """An issuer's key for one of ALGORITHMS."""

    def __init__(self, algorithm: str = "ES256", kid: str = "one", bits: int = 2048) -> None:
        self.algorithm, self.kid = algorithm, kid
        if algorithm == "EdDSA":
            self.private = ed25519.Ed25519PrivateKey.generate()
        elif algorithm in CURVES:
            self.private = ec.generate_private_key(CURVES[algorithm])
        else:
            self.private = rsa.generate_private_key(65537, bits)

    def jwk(self) -> Json:
        public = self.private.public_key()
        if self.algorithm == "EdDSA":
            raw = public.public_bytes(serialization.Encoding.Raw, serialization.PublicFormat.Raw)
            return {"kid": self.kid, "kty": "OKP", "crv": "Ed25519", "x": nkeys.url64(raw)}
        numbers, size = public.public_numbers(), (public.key_size + 7) // 8
        if self.algorithm in CURVES:
            x, y = (nkeys.url64(n.to_bytes(size, "big")) for n in (numbers.x, numbers.y))
            return {"kid": self.kid, "kty": "EC", "crv": f"P-{public.key_size}", "x": x, "y": y}
        modulus = nkeys.url64(numbers.n.to_bytes(size, "big"))
        return {"kid": self.kid, "kty": "RSA", "use": "sig", "n": modulus, "e": "AQAB"}

    def sign(self, message: bytes) -> bytes:
        if self.algorithm == "EdDSA":
            return self.private.sign(message)
        digest = getattr(hashes, f"SHA{self.algorithm[2:]}")()
        if self.algorithm in CURVES:
            pair = utils.decode_dss_signature(self.private.sign(message, ec.ECDSA(digest)))
            return b"".join(n.to_bytes((self.private.key_size + 7) // 8, "big") for n in pair)
        pss = padding.PSS(padding.MGF1(digest), digest.digest_size)
        return self.private.sign(message, pss if self.algorithm[0] == "P" else padding.PKCS1v15(), digest)

    def token(
        self, iss: str, header: Json | None = None, sign: Callable[[bytes], bytes] | None = None, **claims: Any
    ) -> str:
        """Returns a token for the audience "nats". A member that is None is left out."""
        claims = {"iss": iss, "aud": "nats", "sub": "ann", "exp": int(time.time()) + 600, **claims}
        parts = ({"alg": self.algorithm, "kid": self.kid, **(header or {})}, claims)
        signed = ".".join(
            nkeys.url64(json.dumps({k: v for k, v in p.items() if v is not None}).encode()) for p in parts
        )
        return f"{signed}.{nkeys.url64((sign or self.sign)(signed.encode()))}"


def key_set(*keys: SigningKey) -> str:
    return json.dumps({"keys": [key.jwk() for key in keys]})


class Issuer(contextlib.AbstractContextManager):
    """Serves discovery and keys over HTTPS on the loopback address."""

    def __init__(self, folder: str, *keys: SigningKey, names: str = "IP:127.0.0.1") -> None:
        issuer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                issuer.requests.append((self.path, self.headers["Authorization"]))
                issuer.answers.wait(30)
                time.sleep(issuer.delay_s)
                body = issuer.pages.get(self.path)
                if self.path in issuer.redirects:
                    self.send_response(302)
                    self.send_header("Location", issuer.redirects[self.path])
                    self.end_headers()
                    return
                if issuer.behind_proxy:
                    self.answer_as_a_proxy(body.encode())
                    return
                self.send_response(404 if body is None else 200)
                self.end_headers()
                self.wfile.write((body or "").encode())

            def answer_as_a_proxy(self, body: bytes) -> None:
                if self.request_version != "HTTP/1.1":
                    self.wfile.write(b"HTTP/1.1 426 Upgrade Required\r\nContent-Length: 0\r\n\r\n")
                    return
                chunks = b"".join(b"%x\r\n%s\r\n" % (len(part), part) for part in (body[:9], body[9:], b""))
                self.wfile.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + chunks)

            def log_message(self, *_: Any) -> None:
                pass

        self.redirects: dict[str, str] = {}
        self.delay_s = 0.0  # The time that each answer takes.
        self.behind_proxy = False  # Whether it refuses HTTP/1.0 and answers in chunks.
        self.authority = certs.Authority(folder)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*self.authority.make("issuer", names))
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        self.url = f"https://127.0.0.1:{self.server.server_port}"
        self.requests: list[tuple[str, str | None]] = []
        self.answers = threading.Event()  # While it is clear, requests hang.
        self.answers.set()
        document = json.dumps({"issuer": self.url, "jwks_uri": self.url + "/keys"})
        self.pages = {"/.well-known/openid-configuration": document, "/keys": key_set(*keys)}
        threading.Thread(target=self.server.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.answers.set()
        self.server.shutdown()
        self.server.server_close()


class Tenants(Operator):
    """An operator whose config has only the system account. The accounts `a` and `b` are to be pushed."""

    def __init__(self) -> None:
        self.system = nkeys.Key("A")
        super().__init__(system_account=self.system.public)
        self.accounts = {}
        self.account(self.system)
        self.bearers: dict[str, str] = {}

    def configure(self, nodes: list[servers.Node], resolver: str = FULL, more: str = JETSTREAM) -> None:
        routes = json.dumps([f"nats://127.0.0.1:{node.route_port}" for node in nodes])
        for node in nodes:
            cluster = f"cluster {{ name: c, listen: 127.0.0.1:{node.route_port}, routes: {routes} }}"
            text = f"{more}\n{cluster if len(nodes) > 1 else ''}"
            node.configure(self.config(text).replace("resolver: MEMORY", f"resolver: {resolver}"))

    def start(self, env: runner.Env, size: int, resolver: str = FULL) -> servers.Cluster:
        nodes = servers.Cluster(env.server(name=f"n{i + 1}", start=False) for i in range(size))
        self.configure(nodes, resolver)
        return nodes.start()

    def bearer(self, account: nkeys.Key) -> str:
        """Returns the JWT of the account's one user."""
        if account.public not in self.bearers:
            self.bearers[account.public] = nkeys.user(account, nkeys.Key("U"), bearer_token=True, issued=1000)
        return self.bearers[account.public]

    def login(self, node: servers.Node, account: nkeys.Key) -> natsraw.Client:
        return node.client(jwt=self.bearer(account))

    def ask(self, node: servers.Node, subject: str, body: str = "") -> natsraw.Msg:
        with self.login(node, self.system) as client:
            return client.request(f"$SYS.REQ.{subject}", body.encode(), timeout=20)

    def change(self, node: servers.Node, subject: str, body: str) -> str:
        """Returns the message of the first answer, or its error. Tries again while no quorum confirms it."""

        def once() -> str | None:
            answer = self.ask(node, subject, body).json()
            text = answer["data"]["message"] if "data" in answer else answer["error"]["description"]
            return None if "no quorum" in text else text

        return servers.eventually(once, 60, "an answer of the resolver")

    def push(self, node: servers.Node, account: nkeys.Key, **claims: Any) -> str:
        claims["limits"] = {"mem_storage": -1, "disk_storage": -1, **claims.get("limits", {})}
        return self.change(node, "CLAIMS.UPDATE", nkeys.account(self.key, account, **claims))

    def delete(self, node: servers.Node, *accounts: nkeys.Key, **claims: Any) -> str:
        order = {"sub": self.key.public, "iat": int(time.time()), "nats": {"accounts": [a.public for a in accounts]}}
        return self.change(node, "CLAIMS.DELETE", sign_claims(self.key, {**order, **claims}))
