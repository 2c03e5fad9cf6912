"""Tasks that sleep share timers, and each still wakes at its own time or signal."""

import asyncio
import unittest
from unittest import mock

from holdfast._loops import TaskSleeper


async def sleep(sleeper, seconds):
    try:
        await sleeper.sleep(seconds)
    finally:
        sleeper.end_sleep()


class Sleeps(unittest.IsolatedAsyncioTestCase):
    async def test_long_sleeps_share_a_timer_that_ends_with_the_last(self):
        loop, sleepers = asyncio.get_running_loop(), [TaskSleeper() for _ in range(100)]
        timers, call_at = [], loop.call_at

        def record(*arguments, **options):
            timers.append(call_at(*arguments, **options))
            return timers[-1]

        now = mock.patch.object(loop, "time", return_value=loop.time())
        with now, mock.patch.object(loop, "call_at", record):
            *others, last = [asyncio.create_task(sleep(each, 600)) for each in sleepers]
            await asyncio.sleep(0)
        for each in sleepers[:-1]:
            each.open()
        await asyncio.gather(*others)
        self.assertEqual(([each.cancelled() for each in timers], last.done()), ([False], False))
        last.cancel()
        await asyncio.wait([last])
        self.assertTrue(timers[0].cancelled())

    async def test_a_timer_wakes_all_its_tasks_and_no_other(self):
        later = asyncio.create_task(sleep(TaskSleeper(), 600))
        with mock.patch("holdfast._loops.FAR_S", 0):
            await asyncio.gather(*[sleep(TaskSleeper(), 0.01) for _ in range(10)])
        self.assertFalse(later.done())
        later.cancel()
