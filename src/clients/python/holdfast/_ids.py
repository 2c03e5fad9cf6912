"""Makes the ids of requests, also in a test that has patched `uuid` or seeded `random`."""

from os import urandom


def new_id() -> str:
    return urandom(16).hex()
