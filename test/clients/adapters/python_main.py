"""Runs the Python adapter with threads, or with the green threads of `gevent` or `eventlet`.

It adds the operations that depend on the kind of process: `fork`, and aborts of green threads.
"""

import os
import sys

GREEN = sys.argv[1] if len(sys.argv) > 1 else ""
runs_fork_hooks = True


def register_mutable(register=os.register_at_fork, **hooks):
    """Let a fork skip every hook, as a fork from C does.

    A real call of C's fork() would also copy the GIL while another thread may be waiting for it,
    which deadlocks the interpreter now and then.
    """
    for when, hook in hooks.items():
        register(**{when: lambda hook=hook: runs_fork_hooks and hook()})


if GREEN == "gevent":
    __import__("gevent.monkey").monkey.patch_all()
elif GREEN == "eventlet":
    __import__("eventlet").monkey_patch()
else:
    os.register_at_fork = register_mutable

import socket  # noqa: E402

import python as plain  # noqa: E402


class Adapter(plain.Adapter):
    def hello(self, request):
        hello = super().hello(request)
        hello["features"] += ["fork"] if GREEN else ["fork", "fork_from_c", "tasks", "threads"]
        hello["features"] += [] if GREEN else ["thread_limit"]
        return hello

    def start(self, request):
        if request["op"] == "fork":
            self.fork(request)  # The child needs the thread that reads the input.
        else:
            super().start(request)

    def fork(self, request):
        global runs_fork_hooks
        with plain.writing:
            runs_fork_hooks = not request["from_c"]
            pid = os.fork()
            runs_fork_hooks = True
            if pid == 0:
                with socket.socket(socket.AF_UNIX) as suite:
                    suite.connect(request["socket"])
                    os.set_blocking(suite.fileno(), True)
                    os.dup2(suite.fileno(), 0)
                    os.dup2(suite.fileno(), 1)
                self.unread = b""
        if pid:
            plain.send(request, result={"pid": pid})


class GreenAdapter(Adapter):
    """Programs with green threads do not use asyncio. They abort a call by killing its greenlet."""

    def start(self, request):
        super().start(request | {"abortable": False})

    def acquire(self, request):
        import greenlet

        self.aborts[request["id"]] = greenlet.getcurrent()
        try:
            return super().acquire(request)
        except greenlet.GreenletExit:
            raise plain.Aborted from None
        finally:
            del self.aborts[request["id"]]

    def abort(self, request):
        if target := self.aborts.get(request["target"]):
            kill = sys.modules["gevent" if GREEN == "gevent" else "eventlet.greenthread"].kill
            kill(target)


(GreenAdapter if GREEN else Adapter)().run()
