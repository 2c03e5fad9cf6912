"""Reads one stream of server-sent events."""

import json
from collections.abc import Generator
from http.client import HTTPException, HTTPResponse
from typing import cast

from . import _clock
from ._connection import is_from_signal
from ._errors import HoldfastError, Json, Unavailable, error_of
from ._fast_http import ANSWER_BYTES_MAX
from ._http import Request
from ._peers import Attempt
from ._scope import Scope, block
from ._sockets import shut_down
from ._threads import listening
from ._transport import Transport

Message = tuple[str, Json]


def read_events(
    transport: Transport, scope: Scope, request: Request, silence: float, timeout: float = 0
) -> Generator[Message, None, None]:
    """Yield messages until an error, or until the stream has been silent for `silence` seconds."""
    reply = block(transport.call(scope, request, timeout))
    stream, attempt = cast(HTTPResponse, reply.stream), cast(Attempt, request.attempt)
    with reply.sock, stream, listening(lambda: shut_down(reply.sock), scope.signals):
        try:
            reply.sock.settimeout(silence)
            peer = attempt.peer.answering_peer(reply.headers)
            transport.peers.expect(attempt, peer, reply.sock, True)
            kind = ""
            while True:
                line = _read_line(scope, stream, silence)
                if line.startswith(b"event:"):
                    kind = line[6:].strip().decode(errors="replace")
                elif line.startswith(b"data:"):
                    attempt.peer.heard_at = _clock.now()
                    yield kind, _data_of(kind, line[5:])
        except HoldfastError:
            if not scope.is_cancelled:
                transport.routes[request.shard].on_failure(reply.endpoint)
            raise
        finally:
            transport.peers.forget(attempt)


def _read_line(scope: Scope, stream: HTTPResponse, silence: float) -> bytes:
    scope.check()
    began = _clock.now()
    try:
        line = stream.readline(ANSWER_BYTES_MAX)
    except (OSError, HTTPException, ValueError) as error:
        if is_from_signal(error, began, silence):
            raise
        line = b""
    if not line.endswith(b"\n"):
        scope.check()
        raise Unavailable("the stream of events has ended or is silent")
    return line


def _data_of(kind: str, text: bytes) -> Json:
    try:
        data: Json = json.loads(text)
    except (ValueError, RecursionError):
        raise Unavailable("the stream of events has a broken message") from None
    if kind != "error":
        return data
    if data["error"]["code"] == "UNAUTHENTICATED":
        raise Unavailable("the stream's credentials have ended; there may be newer ones")
    raise error_of(data["error"])
