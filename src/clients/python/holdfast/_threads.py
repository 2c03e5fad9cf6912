"""Starts the client's threads, and lets one wake others."""

import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

Callback = Callable[[], object]

_parked: list[threading.Event] = []


def start_thread(target: Callback) -> None:
    def run() -> None:
        try:
            target()
        finally:
            # A green thread that a child has inherited would end with an error of `threading`.
            if os.getpid() != pid and thread not in threading.enumerate():
                _parked.append(never := threading.Event())
                never.wait()

    pid, thread = os.getpid(), threading.Thread(target=run, name="holdfast", daemon=True)
    thread.start()


class Signal:
    """Tells waiting calls to look at their condition again. It never blocks."""

    def __init__(self) -> None:
        self._callbacks: dict[Callback, None] = {}

    def has_listeners(self) -> bool:
        return bool(self._callbacks)

    def notify(self) -> None:
        for callback in self._callbacks.copy():
            callback()


@contextmanager
def listening(callback: Callback, signals: list[Signal]) -> Iterator[None]:
    try:
        for signal in signals:
            signal._callbacks[callback] = None
        yield
    finally:
        for signal in signals:
            signal._callbacks.pop(callback, None)
