"""Keeps a forked child away from what its parent does in the cluster.

Green threads survive a fork, and a fork from C runs none of Python's hooks. So the code that sends
or waits asks at each step whether it is still in the process in which it began.
"""

import os
import socket
import weakref
from contextlib import suppress


class Process:
    """The process in which this object was created, and the sockets that it has opened."""

    def __init__(self) -> None:
        self._pid = os.getpid()
        self._is_inherited = False
        self._inodes: dict[int, int] = {}
        _processes.add(self)

    def is_inherited(self) -> bool:
        if not self._is_inherited and os.getpid() != self._pid:
            self.disown()
        return self._is_inherited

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
