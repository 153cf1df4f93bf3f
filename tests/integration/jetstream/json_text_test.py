"""JSON whose texts Go accepts is accepted."""

import socket

TEXTS = {
    b"B\xfcro": "B\ufffdro",
    rb"cut \ud83d": "cut \ufffd",
    rb"\ude00\ud83d\ud83d\ude00": "\ufffd\ufffd\U0001f600",
    b"\xf0\x9f\x98 \xed\xa0\x80 \xc0\xaf": "\ufffd" * 3 + " " + "\ufffd" * 3 + " " + "\ufffd" * 2,
    b"\xc3\xbc \xf0\x9f\x98\x80 \\\\ud83d \xff": "\xfc \U0001f600 \\ud83d \ufffd",
    rb"a\u0000b": "a\ufffdb",
}


def test_a_description_is_stored_with_replacements(path):
    path.env.only_gannet()
    client = path.configure().client()
    prefix = "$JS.hub.API." if path.differs("other-domain") else "$JS.API."
    for i, (sent, kept) in enumerate(TEXTS.items()):
        body = b'{"name":"S%d","description":"%s"}' % (i, sent)
        assert client.request(f"{prefix}STREAM.CREATE.S{i}", body).json()["config"]["description"] == kept


def test_a_connection_may_have_such_a_name(env):
    node = env.server(jetstream=False)
    for sent in TEXTS:
        with socket.create_connection(("127.0.0.1", node.port), 20) as sock, sock.makefile("rb") as lines:
            lines.readline()
            sock.sendall(b'CONNECT {"verbose":false,"name":"%s"}\r\nPING\r\n' % sent)
            assert lines.readline() == b"PONG\r\n"
