"""An attribute that is made when it is first read."""

from collections.abc import Callable
from typing import Any, Generic, TypeVar, cast

T = TypeVar("T")


class lazy(Generic[T]):
    """Unlike `cached_property` in Python 3.11, it has no mutex that a signal could leave taken."""

    def __init__(self, make: Callable[[Any], T]) -> None:
        self._make, self.__doc__ = make, make.__doc__

    def __get__(self, owner: object, kind: object = None) -> T:
        if owner is None:
            return cast(T, self)
        return cast(T, vars(owner).setdefault(self._make.__name__, self._make(owner)))
