"""Calls gRPC methods with bytes. Curl cannot: it also offers HTTP/1.1, and so gets PD's pages."""
from __future__ import annotations

import socket
import ssl
from typing import Mapping

DATA, HEADERS, SETTINGS, PING, WINDOW_UPDATE = 0, 1, 4, 6, 8


def _frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload


class Connection:
    def __init__(self, port: int, variables: Mapping[str, str] | None = None) -> None:
        """`variables` name the files for TLS. None: the server has no TLS."""
        self._socket = socket.create_connection(("127.0.0.1", port), 60)
        if variables is not None:
            context = ssl.create_default_context(cafile=variables["FLOTILLA_CA"])
            context.load_cert_chain(variables["FLOTILLA_CERT"], variables["FLOTILLA_KEY"])
            context.set_alpn_protocols(["h2"])
            self._socket = context.wrap_socket(self._socket, server_hostname="127.0.0.1")
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._answers = self._socket.makefile("rb")
        self._stream = -1
        self._socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + _frame(SETTINGS, 0, 0) +
                             _frame(WINDOW_UPDATE, 0, 0, (1 << 30).to_bytes(4, "big")))

    def __enter__(self) -> Connection:
        return self

    def __exit__(self, *_: object) -> None:
        self._answers.close()
        self._socket.close()

    def call(self, method: str, request: bytes) -> bytes:
        """Returns the encoded trailers, in which gRPC leaves the status message as it is."""
        fields = {":method": "POST", ":scheme": "https", ":path": "/" + method, ":authority": "127.0.0.1", "te": "trailers",
                  "content-type": "application/grpc"}
        block = "".join(f"\0{len(name):c}{name}{len(value):c}{value}" for name, value in fields.items()).encode()
        self._stream += 2
        self._socket.sendall(_frame(HEADERS, 4, self._stream, block) +
                             _frame(DATA, 1, self._stream, len(request).to_bytes(5, "big") + request))
        while True:
            head = self._answers.read(9)
            payload, kind, ends = self._answers.read(int.from_bytes(head[:3], "big")), head[3], head[4] & 1
            if kind in (SETTINGS, PING) and not ends:
                self._socket.sendall(_frame(kind, 1, 0, payload * (kind == PING)))
            if kind == HEADERS and ends:
                return payload
