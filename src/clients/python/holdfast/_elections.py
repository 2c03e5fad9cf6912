"""When a candidate stands again."""

from ._config import log
from ._errors import HoldfastError, LeaseLost, TLSError, Unavailable, is_paced
from ._lease import BaseLease


def stands_again(name: str, error: HoldfastError, leadership: BaseLease | None) -> bool:
    """`leadership` is None if the error came from the election itself, and not from the work."""
    is_outage = isinstance(error, Unavailable) and not isinstance(error, TLSError)
    if leadership is None:
        is_passing = is_outage or is_paced(error) or isinstance(error, LeaseLost)
    else:
        hold = leadership._hold
        is_passing = (
            leadership.state == "lost" or hold.was_taken or (is_outage and hold.was_cut_off)
        )
    if is_passing:
        log.info("standing again in the election %r: %s", name, error)
    return is_passing
