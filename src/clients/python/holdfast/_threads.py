"""Starts the client's threads, and lets one wake others."""

import _thread
import os
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from ._mutex import Gate

Callback = Callable[[], object]

START_S = 1
"""The main thread waits this long to hear whether a thread has started."""

_parked: list[threading.Event] = []


def start_thread(target: Callback) -> None:
    """Raise `RuntimeError` if no thread can be started. Every caller must do without one then."""
    if sys.is_finalizing():
        raise RuntimeError("a thread that is started at the interpreter's exit never runs")

    def run() -> None:
        try:
            target()
        finally:
            # A green thread that a child has inherited would end with an error of `threading`.
            if os.getpid() != pid and thread not in threading.enumerate():
                _parked.append(never := threading.Event())
                never.wait()

    pid, thread = os.getpid(), threading.Thread(target=run, name="holdfast", daemon=True)
    if threading.get_ident() == threading.main_thread().ident:
        _start_from_helper(thread)
    else:
        thread.start()


def blocks_new_threads() -> bool:
    """Return True at the interpreter's exit, and in a handler that has interrupted `threading`."""
    mutex = vars(threading)["_active_limbo_lock"]  # That of gevent has no owner.
    return sys.is_finalizing() or getattr(mutex, "_is_owned", bool)()


def start_or_run(target: Callback) -> None:
    try:
        start_thread(target)
    except RuntimeError:
        target()


def _start_from_helper(thread: threading.Thread) -> None:
    """Keep `Thread.start` out of the thread that runs signal handlers.

    An exception inside it can leave a mutex of `threading` taken, after which no thread starts.
    """
    gate, errors = Gate(), list[Exception]()

    def start() -> None:
        try:
            thread.start()
        except Exception as error:
            errors.append(error)
        gate.open()

    _thread.start_new_thread(start, ())
    gate.wait(START_S)
    if errors:
        raise errors.pop()


class Signal(dict[Callback, None]):
    """Tells waiting calls to look at their condition again. It never blocks.

    Its keys are its listeners. A lock needs six signals, and a `dict` is made without Python code.
    """

    def has_listeners(self) -> bool:
        return bool(self)

    def notify(self) -> None:
        for callback in self.copy():
            callback()


def listen(callback: Callback, signals: Sequence[Signal]) -> None:
    for signal in signals:
        signal[callback] = None


def forget(callback: Callback, signals: Sequence[Signal]) -> None:
    for signal in signals:
        signal.pop(callback, None)


@contextmanager
def listening(callback: Callback, signals: Sequence[Signal]) -> Iterator[None]:
    try:
        try:
            listen(callback, signals)
            yield
        finally:
            forget(callback, signals)
    except BaseException:
        forget(callback, signals)  # A signal handler may have raised inside the `finally`.
        raise
