"""Runs each call of a function under a lock. The lock covers the body, whatever its kind."""

import functools
import inspect
import re
import string
import sys
from collections.abc import AsyncGenerator, Callable, Generator
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    AsyncExitStack,
    ExitStack,
)
from dataclasses import dataclass
from types import FunctionType
from typing import Any, TypeVar, cast

from ._arguments import Names
from ._errors import BadRequest, LeaseLost, LockBusy
from ._results import covered
from ._template import Template

F = TypeVar("F", bound=Callable[..., Any])
Function = Callable[..., Any]
Naming = str | Callable[..., Names]


def check_function(function: object) -> None:
    if isinstance(function, staticmethod | classmethod | property):
        raise BadRequest(f"put the lock's decorator below @{type(function).__name__}")
    if not callable(function):
        raise BadRequest("the decorator needs a name, as in @client.locked('orders/{order_id}')")


def name_maker(name: Naming, function: Function) -> Callable[..., Names]:
    """Return what makes a lock's name from the arguments of a call."""
    check_function(function)
    if callable(name):
        return name
    if not isinstance(name, str):
        raise BadRequest("give a template such as 'orders/{order_id}', or a function")
    signature = _outer_signature(function)
    try:
        fields = [field for _, field, _, _ in string.Formatter().parse(name) if field is not None]
    except ValueError as error:
        raise BadRequest(f"the name {name!r} is not a template: {error}") from None
    for field in fields:
        if re.split(r"[.\[]", field)[0] not in signature.parameters:
            problem = f"{{{field}}} in {name!r} is not a parameter of the function"
            raise BadRequest(f"{problem}; write a brace that is part of the name twice")

    def make(*args: Any, **kwargs: Any) -> str:
        bound = signature.bind(*args, **kwargs)
        bound.apply_defaults()
        return Template().vformat(name, (), bound.arguments)

    return make


def _signature(function: Function) -> inspect.Signature:
    """From Python 3.14 on, an annotation may name a class that is not defined yet."""
    if sys.version_info >= (3, 14):
        from annotationlib import Format

        return inspect.signature(function, annotation_format=Format.FORWARDREF)
    else:
        return inspect.signature(function)


def _takes_lease(function: Function) -> bool:
    parameter = _signature(function).parameters.get("lease")
    return parameter is not None and parameter.kind is parameter.KEYWORD_ONLY


def _outer_signature(function: Function) -> inspect.Signature:
    """Celery and web frameworks check a call against this, so it must lack the lease."""
    signature = _signature(function)
    given = "lease" if _takes_lease(function) else ""
    return signature.replace(
        parameters=[p for p in signature.parameters.values() if p.name != given]
    )


def is_async(function: Function) -> bool:
    kinds = (inspect.iscoroutinefunction, inspect.isasyncgenfunction)
    return any(is_kind(each) for is_kind in kinds for each in (function, type(function).__call__))


class _Outcome:
    """Encloses a lock's block, and gives its `result` to the error of a lease that was lost."""

    result: Any = None

    def __enter__(self) -> "_Outcome":
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if isinstance(error, LeaseLost) and error.work_returned:
            error.result = self.result

    def of(self, result: Any) -> Any:
        self.result = result
        return result


@dataclass
class Wrapping:
    function: Function
    names: Callable[..., Names]
    skips: bool = False
    passes_lease: bool = False

    def __post_init__(self) -> None:
        check_function(self.function)
        self.passes_lease = self.passes_lease and _takes_lease(self.function)

    def blocking(self, lock: Callable[[Names], AbstractContextManager[object]]) -> Function:
        new_stack, new_outcome, cover = ExitStack, _Outcome, covered

        def _enter(stack: ExitStack, args: Any, kwargs: Any) -> object:
            try:
                lease = stack.enter_context(lock(self.names(*args, **kwargs)))
            except LockBusy:
                if self.skips:
                    return None
                raise
            return lease

        def plain(*args: Any, **kwargs: Any) -> Any:
            try:
                with new_outcome() as outcome, new_stack() as stack:
                    result = self._call(lease := _enter(stack, args, kwargs), args, kwargs)
                    return outcome.of(cover(result, self.function, lease))
            finally:
                # If a signal handler has skipped the exit, the lock is freed when the stack is
                # collected. The open block refers to this frame, which must therefore let it go.
                stack = None  # type: ignore[assignment]

        def generator(*args: Any, **kwargs: Any) -> Generator[Any, Any, Any]:
            try:
                with new_outcome() as outcome, new_stack() as stack:
                    items = self._call(_enter(stack, args, kwargs), args, kwargs)
                    return None if items is None else outcome.of((yield from items))
            finally:
                stack = None  # type: ignore[assignment]

        return self._dressed(generator if self._is(inspect.isgeneratorfunction) else plain)

    def in_task(self, lock: Callable[[Names], AbstractAsyncContextManager[object]]) -> Function:
        if self._is(inspect.isgeneratorfunction):
            raise TypeError("a plain generator cannot await a lock; use holdfast.Client for it")
        new_stack, new_outcome, is_awaitable = AsyncExitStack, _Outcome, inspect.isawaitable
        cover = covered

        async def _enter(stack: AsyncExitStack, args: Any, kwargs: Any) -> object:
            try:
                lease = await stack.enter_async_context(lock(self.names(*args, **kwargs)))
            except LockBusy:
                if self.skips:
                    return None
                raise
            return lease

        async def coroutine(*args: Any, **kwargs: Any) -> Any:
            with new_outcome() as outcome:
                async with new_stack() as stack:
                    result = self._call(lease := await _enter(stack, args, kwargs), args, kwargs)
                    result = await result if is_awaitable(result) else result
                    return outcome.of(cover(result, self.function, lease))

        async def generator(*args: Any, **kwargs: Any) -> AsyncGenerator[Any, Any]:
            async with new_stack() as stack:
                items = self._call(await _enter(stack, args, kwargs), args, kwargs)
                if items is None:
                    return
                stack.push_async_callback(items.aclose)
                step = items.asend(None)
                while True:
                    try:
                        item = await step
                    except StopAsyncIteration:
                        return
                    try:
                        step = items.asend((yield item))
                    except GeneratorExit:
                        raise
                    except BaseException as error:
                        step = items.athrow(error)

        return self._dressed(generator if self._is(inspect.isasyncgenfunction) else coroutine)

    def _is(self, is_kind: Callable[[object], bool]) -> bool:
        return is_kind(self.function) or is_kind(type(self.function).__call__)

    def _call(self, lease: object, args: Any, kwargs: Any) -> Any:
        if lease is None:
            return None  # The call is skipped.
        if self.passes_lease:
            kwargs = kwargs | {"lease": lease}
        return self.function(*args, **kwargs)

    def _dressed(self, wrapper: Function) -> Function:
        """Make the wrapper look like the function. It must use no global of this module.

        It gets the function's globals, because that is where FastAPI 0.116 looks up the names in
        annotations that are strings.
        """
        if (names := getattr(inspect.unwrap(self.function), "__globals__", None)) is not None:
            wrapper = FunctionType(wrapper.__code__, names, closure=wrapper.__closure__)
        functools.update_wrapper(wrapper, self.function)
        if self.passes_lease:
            cast(Any, wrapper).__signature__ = _outer_signature(self.function)
        return wrapper
