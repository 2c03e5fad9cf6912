"""The clock of all deadlines. It must count a suspend, because the cluster's time goes on."""

import sys
import time
from collections.abc import Callable
from functools import partial

MARGIN_SHARE = 0.025
"""This safety margin covers a clock rate error of 1 % at both ends."""
MARGIN_MIN_S = 0.005
_BOOTTIME: int = getattr(time, "CLOCK_BOOTTIME", 7)
"""Some builds of Python for Linux lack the constant, although the kernel has the clock."""

now: Callable[[], float]
"""Return seconds. `time.monotonic` would stand still during a suspend on Linux and macOS."""
if sys.platform == "linux":
    now = partial(time.clock_gettime, _BOOTTIME)
elif sys.platform == "win32":
    now = time.monotonic
else:
    now = partial(time.clock_gettime, time.CLOCK_MONOTONIC)


def safe_deadline(sent_at: float, period_ms: int) -> float:
    """Return the local time until which a period is safe, if it began at `sent_at` or later."""
    period = period_ms / 1000
    return sent_at + period - max(period * MARGIN_SHARE, MARGIN_MIN_S)
