"""Exchanges a request for a JSON answer directly on a socket.

With `http.client`, a call takes 1.52 times the client's CPU time. This module handles only what a
node usually sends. Anything else, such as a proxy's chunked answer, is left to `http.client`.
"""

import io
import math
import re
import socket
import time
from collections.abc import Mapping
from http.client import HTTPResponse, IncompleteRead
from typing import NamedTuple, cast

JSON = "application/json"
ANSWER_BYTES_MAX = 32 << 20
"""No node sends a longer answer or line."""
_READ_BYTES = 16_384
_TEXT = re.compile("[!-~]+")
_HEAD = re.compile(rb"HTTP/1\.1 (?!204|304)([2-5]\d\d) [ -~]*\r\n((?:[-\w]+:[ -~]*\r\n)+)\r\n")


class Answer(NamedTuple):
    status: int
    headers: Mapping[str, str]
    """The names are in lower case."""
    data: bytes
    """This is empty unless the answer is JSON."""
    ends_connection: bool


def media_type(headers: Mapping[str, str]) -> str:
    return headers.get("content-type", "").partition(";")[0]


def headers_of(response: HTTPResponse) -> dict[str, str]:
    return {name.lower(): response.getheader(name, "") for name in response.headers}


def encode(method: str, target: str, headers: Mapping[str, str], data: bytes) -> bytes | None:
    """Return None for text that `http.client` must encode or refuse, such as a line break."""
    values = "".join(headers.values())
    if not (_TEXT.fullmatch(target) and values.isascii() and values.isprintable()):
        return None
    lines = "".join([f"{name}: {value}\r\n" for name, value in headers.items()])
    length = "" if method == "GET" else f"Content-Length: {len(data)}\r\n"
    head = f"{method} {target} HTTP/1.1\r\n{lines}Accept-Encoding: identity\r\n{length}\r\n"
    return head.encode() + data


def receive(sock: socket.socket, seconds: float = math.inf) -> Answer:
    """Read one answer within this time, which is the socket's timeout. Raise as `http.client`."""
    until = time.monotonic() + seconds
    received = sock.recv(_READ_BYTES)
    if head := _HEAD.match(received):
        fields = [line.partition(":") for line in head[2].decode().splitlines()]
        headers = {name.lower(): value.strip() for name, _, value in fields}
        length = headers.get("content-length", "")
        is_usual = len(headers) == len(fields) and "transfer-encoding" not in headers
        if is_usual and length.isdigit() and media_type(headers) == JSON:
            data = _read_rest(sock, received[head.end() :], int(length), until)
            ends = "close" in headers.get("connection", "").lower() or len(data) > int(length)
            return Answer(int(head[1]), headers, data[: int(length)], ends)
    with _begin(_Replay(sock, received, until)) as response:
        return answer_of(response)


def receive_stream(sock: socket.socket, seconds: float, kind: str) -> HTTPResponse | Answer:
    """Do the same, but return a response of this media type as soon as its head has come."""
    replay = _Replay(sock, b"", time.monotonic() + seconds)
    response = _begin(replay)
    if media_type(headers_of(response)) == kind:
        replay.until = math.inf
        return response
    with response:
        return answer_of(response)


def _begin(replay: "_Replay") -> HTTPResponse:
    response = HTTPResponse(cast(socket.socket, replay))
    try:
        response.begin()
        # Of the interim responses, such as a proxy's 103, `begin` skips only 100.
        while 101 < response.status < 200:
            response.headers = None  # type: ignore[assignment]
            response.begin()
    except BaseException:
        response.close()
        raise
    return response


def _recv(sock: socket.socket, most: int, until: float) -> bytes:
    """A socket's timeout applies to each read, so alone it would let an answer trickle for ever."""
    if until < math.inf:
        if (left := until - time.monotonic()) <= 0:
            raise TimeoutError("timed out")
        sock.settimeout(left)
    return sock.recv(most)


def answer_of(response: HTTPResponse) -> Answer:
    headers = headers_of(response)
    is_json = media_type(headers) == JSON
    data = b""
    if is_json:
        _check_length(response.length or 0)
        # Without an argument, `read` notices an answer that is shorter than its stated length.
        data = response.read(ANSWER_BYTES_MAX + 1 if response.length is None else None)
        if (length := len(data)) > ANSWER_BYTES_MAX:
            del data  # The error of each attempt would keep it through its traceback.
            _check_length(length)
    return Answer(response.status, headers, data, response.will_close or not is_json)


def _check_length(length: int) -> None:
    if length > ANSWER_BYTES_MAX:
        raise ValueError(f"its answer is longer than {ANSWER_BYTES_MAX >> 20} MiB")


def _read_rest(sock: socket.socket, begun: bytes, length: int, until: float) -> bytes:
    _check_length(length)
    parts, left = [begun], length - len(begun)
    while left > 0:
        parts.append(_recv(sock, min(left, 16 * _READ_BYTES), until))
        if not parts[-1]:
            raise IncompleteRead(b"".join(parts), left)
        left -= len(parts[-1])
    return b"".join(parts)


class _Replay(io.RawIOBase):
    """Gives `HTTPResponse` the bytes that were received already, and then those of the socket."""

    def __init__(self, sock: socket.socket, received: bytes, until: float) -> None:
        self._sock, self._received, self.until = sock, received, until

    def makefile(self, _mode: str) -> io.BufferedReader:
        return io.BufferedReader(self)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: memoryview) -> int:  # type: ignore[override]
        data = self._received or _recv(self._sock, len(buffer), self.until)
        count = min(len(data), len(buffer))
        buffer[:count], self._received = data[:count], data[count:]
        return count
