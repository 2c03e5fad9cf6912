"""Looks for work in what a function returns from under its lock.

Work that has not begun is refused, because its reader may never come, or may need the lock itself.
A future has begun, so it keeps the lock until it ends.
"""

import gc
import inspect
import sys
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from concurrent.futures import Future
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from itertools import dropwhile, filterfalse, starmap, takewhile
from types import AsyncGeneratorType, CoroutineType, GeneratorType
from typing import Any, TypeVar

from ._lease import BaseLease

T = TypeVar("T")

_CALLING = (map, filter, starmap, filterfalse, takewhile, dropwhile)
"""These iterators call a function of the program for each item."""
_READERS: dict[type, Callable[[Any], Iterable[Any]]] = {
    tuple: tuple.__iter__,
    list: list.__iter__,
    set: set.__iter__,
    frozenset: frozenset.__iter__,
    dict: lambda each: [*dict.keys(each), *dict.values(each)],
}
"""The methods of a subclass are not used, because they may load or consume items."""
_SCALARS = {type(None), bool, int, float, str, bytes}
DEPTH_MAX = 6
"""An iterator's source is looked for through this many references."""


def _of_kind(kinds: tuple[type, ...], items: Iterable[Any]) -> list[Any]:
    """This asks each class once, and so is fast for a long list and wakes no lazy proxy."""
    items = list(items)
    found = {each for each in set(map(type, items)) if issubclass(each, kinds)}
    return [each for each in items if type(each) in found] if found else []


def _is_deferred(values: list[Any]) -> bool:
    for _ in range(DEPTH_MAX):
        frames = [each.gi_frame for each in _of_kind((GeneratorType,), values)]
        frames += [each.ag_frame for each in _of_kind((AsyncGeneratorType,), values)]
        frames += [each.cr_frame for each in _of_kind((CoroutineType,), values)]
        if any(frames) or _of_kind(_CALLING, values):
            return True
        values = gc.get_referents(*_of_kind((Iterator, AsyncIterator, tuple, dict), values))
    return False


def covered(result: T, function: Callable[..., object], lease: object) -> T:
    """Return the result of `function` once the lease covers all work in it, or raise TypeError."""
    if type(result) in _SCALARS or not isinstance(lease, BaseLease):
        return result
    values: Any = [result]
    for base, read in _READERS.items():
        if issubclass(type(result), base):
            values = list(read(result))
    kinds = (Future, getattr(sys.modules.get("asyncio"), "Future", Future))
    if futures := [each for each in _of_kind(kinds, values) if not each.done()]:
        lease._leave_behind(None, futures)
    body = inspect.unwrap(function)
    is_lazy = inspect.isgeneratorfunction(body) or inspect.isasyncgenfunction(body)
    is_block = is_lazy and isinstance(result, AbstractContextManager | AbstractAsyncContextManager)
    runners = _of_kind((Iterator, AsyncIterator, CoroutineType), values)
    if not is_block and not (runners and _is_deferred(runners)):
        return result
    for coroutine in _of_kind((CoroutineType,), runners):
        coroutine.close()
    name = getattr(body, "__qualname__", "the function")
    advice = (
        "finish it in the function, as with list(), `yield from` or `await`; if another decorator "
        "defers the body, put the lock's decorator below it, but keep it above any that commits a "
        "transaction"
    )
    raise TypeError(f"what {name} returns would run after its lock is released; {advice}")
