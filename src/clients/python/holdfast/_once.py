"""Runs a step once for all the calls that need it at the same time."""

import copy
import threading
from collections.abc import Callable
from contextlib import suppress

from . import _clock
from ._errors import HoldfastError, TLSError, Unavailable
from ._mutex import exclusive
from ._scope import Job, Scope
from ._threads import start_thread


class Once:
    def __init__(self, timeout: float) -> None:
        self.lock = threading.RLock()
        self._timeout = timeout
        self._jobs: dict[object, Job] = {}
        self._unstarted: set[Job] = set()

    async def run(self, scope: Scope, key: object, step: Callable[[float], object]) -> None:
        """`step` is given its time limit. A call that joins late still gets its whole timeout."""
        deadline = _clock.now() + self._timeout
        while True:
            scope.check()
            own = Job(lambda: step(max(0.05, deadline - _clock.now())))
            job = self._start(key, own)
            if job in self._unstarted:
                self._unstarted.discard(job)
                job()  # No thread can be started.
            await job.join(scope)
            if (error := job.error) is None:
                return
            may_pass = isinstance(error, Unavailable) and not isinstance(error, TLSError)
            if job is own or not isinstance(error, HoldfastError):
                raise error
            if not may_pass or _clock.now() >= deadline:
                raise copy.copy(error)

    @exclusive
    def _start(self, key: object, own: Job) -> Job:
        """Return the running job of the key. The next call completes an interrupted start."""
        self._jobs = {each: job for each, job in self._jobs.items() if not job.is_done}
        if key not in self._jobs:
            self._unstarted.add(own)
        if (job := self._jobs.setdefault(key, own)) in self._unstarted:
            with suppress(RuntimeError):
                start_thread(job)
                self._unstarted.discard(job)
        return job
