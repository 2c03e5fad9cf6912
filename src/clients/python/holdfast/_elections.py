"""When a candidate stands again."""

from ._config import log
from ._errors import HoldfastError, LeaseLost, TLSError, Unavailable
from ._lease import BaseLease


def stands_again(name: str, error: HoldfastError, leadership: BaseLease | None) -> bool:
    """`leadership` is None if the error came from the election itself, and not from the work."""
    if leadership is None:
        is_passing = isinstance(error, LeaseLost | Unavailable) and not isinstance(error, TLSError)
    else:
        is_lost = leadership.state == "lost" or leadership._hold.was_taken
        is_passing = isinstance(error, LeaseLost) and is_lost
    if is_passing:
        log.info("standing again in the election %r: %s", name, error)
    return is_passing
