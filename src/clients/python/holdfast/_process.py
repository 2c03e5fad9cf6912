"""Keeps a forked child away from what its parent does in the cluster.

Green threads survive a fork, and a fork from C runs none of Python's hooks. So the code that sends
or waits asks at each step whether it is still in the process in which it began. Waiting calls do
not poll: one thread looks for a fork or a suspend, and wakes them.
"""

import os
import socket
import threading
import time
import weakref
from contextlib import suppress

from . import _clock
from ._mutex import Gate
from ._threads import Callback, Signal, start_thread

LOOK_S = 0.25


def _suspended_s() -> float:
    """Return how far the clock is ahead of the timers. A pause in between would distort it."""
    while True:
        before, now, after = time.monotonic(), _clock.now(), time.monotonic()
        if after - before < LOOK_S / 10:
            return now - before


class Process:
    """The process in which this object was created, and the sockets that it has opened."""

    def __init__(self, on_look: Callback) -> None:
        self.surprise = Signal()
        """This is notified after a fork, and after a suspend, in which timers stand still."""
        self.chores = {on_look}
        """These run a few times a second while any call waits."""
        self._watching = threading.Lock()
        self._suspended_s = _suspended_s()
        self._pid = os.getpid()
        self._is_inherited = False
        self._inodes: dict[int, int] = {}
        _processes.add(self)

    def is_inherited(self) -> bool:
        if not self._is_inherited and os.getpid() != self._pid:
            self.disown()
        return self._is_inherited

    def watch(self) -> bool:
        """Look out for as long as a call listens to `surprise`. Return False without a thread."""
        if not self._watching.locked():
            try:
                start_thread(self._look)
            except RuntimeError:
                return False
        return True

    def _look(self) -> None:
        if not self._watching.acquire(blocking=False):
            return
        while not self.is_inherited():
            Gate().wait(LOOK_S)  # A test may have patched `time.sleep`.
            if abs((suspended_s := _suspended_s()) - self._suspended_s) > LOOK_S / 5:
                self._suspended_s = suspended_s
                self.surprise.notify()
            for chore in self.chores.copy():
                if not self.is_inherited():
                    chore()
            if not self.surprise.has_listeners():
                self._watching.release()
                if not self.surprise.has_listeners() or not self._watching.acquire(blocking=False):
                    return
        self.surprise.notify()

    def note(self, sock: socket.socket) -> None:
        if hasattr(os, "fork"):
            self._inodes[sock.fileno()] = os.fstat(sock.fileno()).st_ino

    def disown(self) -> None:
        """Point this process's descriptors of the sockets at a dead one.

        An inherited reader then cannot take the parent's replies. A shutdown would end the parent's
        connections too, and after a close the reader might get a descriptor that was reused.
        """
        self._is_inherited = True
        inodes, self._inodes = self._inodes, {}
        with suppress(OSError):
            dead, other_end = socket.socketpair()
            other_end.close()
            with dead:
                for descriptor, inode in inodes.items():
                    with suppress(OSError):
                        if os.fstat(descriptor).st_ino == inode:
                            os.dup2(dead.fileno(), descriptor, inheritable=False)


_processes: weakref.WeakSet[Process] = weakref.WeakSet()


def _after_fork() -> None:
    for process in list(_processes):
        process.disown()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
