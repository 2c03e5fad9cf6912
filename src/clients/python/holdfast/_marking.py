"""Ties a lease to the task that has called for it, although another task may run that call.

`gather`, and `wait_for` in Python 3.11, run an acquire in a child task. The work under the lease
then belongs to the caller, of which the body of an `async def` knows nothing.
"""

from collections.abc import Callable, Coroutine
from functools import update_wrapper, wraps
from types import FunctionType, MethodType
from typing import Any, TypeVar, cast

from . import _offload
from ._lease import BaseLease

M = TypeVar("M", bound=Callable[..., Coroutine[Any, Any, BaseLease | None]])
_ATTRIBUTES = ("__code__", "__defaults__", "__kwdefaults__", "__annotations__", "__globals__")


class _Marking:
    """It has the attributes of its method, so that `inspect` takes it for a coroutine function."""

    __class__: Any = FunctionType
    """`mock` leaves `self` out of a method's signature only if it is an instance of this."""

    def __init__(self, method: Any) -> None:
        @wraps(method)
        async def run(called: _offload.Mark, arguments: Any, options: Any) -> object:
            lease: BaseLease | None = await method(*arguments, **options)
            if lease and called.line and called.line is not lease._mark.line:
                lease._other_marks.append(lease._mark)
                lease._mark = called
            return lease

        update_wrapper(self, method)
        self._method, self._run = method, run
        for name in _ATTRIBUTES:
            setattr(self, name, getattr(method, name))

    def __get__(self, client: object, kind: object = None) -> object:
        return self._method if client is None else MethodType(self, client)

    def __call__(self, /, *arguments: object, **options: object) -> object:
        return self._run(_offload.watch(), arguments, options)


def marks_its_caller(method: M) -> M:
    return cast(M, _Marking(method))
