"""What a client reports to `on_activity`, for metrics."""

from dataclasses import dataclass
from typing import Literal

Kind = Literal["acquired", "acquire_failed", "released", "lost", "renewed", "renewal_failed"]


@dataclass(frozen=True)
class Activity:
    """What `on_activity` gets: the `kind`, the lock's `name`, the `seconds` and any `error`."""

    kind: Kind
    name: str
    """The lock, or the first of a set. It is empty for a renewal, which covers a whole session."""
    seconds: float
    """How long the acquire or the renewal took, or for how long the lease was held."""
    error: BaseException | None = None
