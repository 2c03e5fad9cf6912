"""Makes the ids of requests, also in a test that has patched `uuid` or seeded `random`."""

from os import urandom
from time import perf_counter_ns, time_ns


def new_id() -> str:
    """Copies of one snapshot may draw the same bytes, so both clocks are mixed into them."""
    clocks = (time_ns() << 64 ^ perf_counter_ns()) % 2**128
    return (int.from_bytes(urandom(16)) ^ clocks).to_bytes(16).hex()
