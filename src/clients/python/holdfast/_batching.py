"""Allows for a proxy that refuses or drops batches, or large bodies."""

from typing import NamedTuple

from . import _clock
from ._config import Endpoint

BYTES_MOST = 48 << 10
"""A batch is full at this size. With its last item, it stays below a node's limit of 64 KiB."""
BYTES_LEAST = 1 << 10
PAUSE_LEAST_S = 1
PAUSE_MOST_S = 60


class _Pause(NamedTuple):
    seconds: float = 0
    until: float = 0
    failed_bytes: int = 0
    """The size of the batch that failed. The success of a smaller one proves nothing."""
    room: int = BYTES_MOST


_NONE = _Pause()


class Batching:
    def __init__(self) -> None:
        self._pauses: dict[Endpoint, _Pause] = {}

    def room(self, endpoint: Endpoint) -> int:
        """Return the size at which a batch is full, or 0 while the endpoint gets none."""
        if not self._pauses:
            return BYTES_MOST
        pause = self._pauses.get(endpoint, _NONE)
        return pause.room if _clock.now() >= pause.until else 0

    def pause(self, endpoint: Endpoint, size: int, is_refused: bool) -> None:
        """The pause doubles with each failure. After a refusal, later batches are smaller."""
        pause, now = self._pauses.get(endpoint, _NONE), _clock.now()
        if now >= pause.until:
            seconds = min(max(PAUSE_LEAST_S, 2 * pause.seconds), PAUSE_MOST_S)
            pause = _Pause(seconds, now + seconds, size, pause.room)
        if is_refused:
            pause = pause._replace(room=max(BYTES_LEAST, min(pause.room, size // 2)))
        self._pauses[endpoint] = pause

    def on_served(self, endpoint: Endpoint, size: int) -> None:
        pause = self._pauses.get(endpoint)
        if pause and (size >= pause.failed_bytes or _clock.now() >= pause.until + PAUSE_MOST_S):
            self._pauses.pop(endpoint, None)
