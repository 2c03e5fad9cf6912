"""Threads for the blocking steps of asyncio tasks. No job waits for a thread."""

import queue
import sys
from collections import deque

from ._scope import Job
from ._threads import start_thread

IDLE_S = 1


class Workers:
    def __init__(self) -> None:
        self._jobs: queue.SimpleQueue[Job] = queue.SimpleQueue()
        self._idle: deque[None] = deque()
        """This has an item for each thread that waits, and to which no job was promised."""

    def submit(self, job: Job) -> None:
        if sys.is_finalizing() or not self._take_idle():
            start_thread(self._work)
        self._jobs.put(job)

    def _take_idle(self) -> bool:
        try:
            self._idle.pop()
        except IndexError:
            return False
        return True

    def _work(self) -> None:
        while True:
            try:
                job = self._jobs.get(timeout=IDLE_S)
            except queue.Empty:
                if self._take_idle():
                    return
            else:
                # The task may submit its next job as soon as it hears of this one's end.
                job(before_notice=lambda: self._idle.append(None))
                del job
