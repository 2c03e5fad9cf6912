"""Threads for the blocking steps of asyncio tasks. No job waits for a thread."""

import queue
import threading

from ._scope import Job
from ._threads import start_thread

IDLE_S = 1


class Workers:
    def __init__(self) -> None:
        self._jobs: queue.SimpleQueue[Job] = queue.SimpleQueue()
        self._idle = threading.Semaphore(0)

    def submit(self, job: Job) -> None:
        if not self._idle.acquire(blocking=False):
            start_thread(self._work)
        self._jobs.put(job)

    def _work(self) -> None:
        while True:
            try:
                job = self._jobs.get(timeout=IDLE_S)
            except queue.Empty:
                if self._idle.acquire(blocking=False):
                    return
            else:
                # The task may submit its next job as soon as it hears of this one's end.
                job(before_notice=self._idle.release)
                del job
