"""Fills the template of a lock's name with the arguments of a call.

Invariant: a value is either refused, or gives the text that `str.format` gives. Old and new workers
share locks during a deployment, so no value may be printed in a new way.

A value is refused if its text has an address, or an order that equality ignores. For example,
`Job(ids={"a", "b"})` is `Job(ids={"b", "a"})` in another process, and both calls would run. Only
what is printed counts: the same job is accepted if its `__str__` shows just its number.
"""

import gc
import re
import string
import sys
from collections import deque
from collections.abc import Collection, Iterator, Mapping, MappingView, Set
from contextlib import suppress
from types import FrameType, FunctionType, ModuleType, SimpleNamespace
from typing import Any

from ._errors import BadRequest

PARTS_MAX = 4096
"""The search ends after this many objects, the nearest first. A name has at most 512 bytes."""
_LEAVES = (str, bytes, int, float, type(None), type, ModuleType, FunctionType, FrameType)


class Template(string.Formatter):
    def convert_field(self, value: Any, conversion: str | None) -> Any:
        converted = super().convert_field(value, conversion)
        if not isinstance(value, str):
            if isinstance(value, set | frozenset) or _has_address(str(converted)):
                raise _refusal(value, value)
            if conversion:
                _check_order(value, converted)
        return converted

    def format_field(self, value: Any, format_spec: str) -> str:
        text = format(value, format_spec)
        _check_order(value, text)
        return text


def _has_address(text: str) -> bool:
    return re.search(" at 0x[0-9a-fA-F]+>", text) is not None


def _refusal(value: object, part: object) -> BadRequest:
    within = "" if part is value else f" inside a {type(value).__name__}"
    problem = f"a {type(part).__name__}{within} does not print alike in every process"
    return BadRequest(f"{problem}; name one of its attributes, or give a function as the name")


def _check_order(value: object, text: str) -> None:
    # A set or mapping inside another value is printed with brackets.
    for part in _parts(value) if re.search(r"[({\[]", text) else [value]:
        may_be_printed = part is value or "{" in text or type(part).__name__ in text
        keys = _unordered_keys(part, may_be_printed)
        if keys is not None and _is_printed(part, keys, text):
            raise _refusal(value, part)


def _parts(value: object) -> Iterator[object]:
    """Yield the value and what it refers to. This runs none of its code, such as a lazy query."""
    found, unvisited = {id(value): value}, deque([value])
    while unvisited:
        yield (part := unvisited.popleft())
        inner = gc.get_referents(part)
        with suppress(AttributeError):
            inner.append(object.__getattribute__(part, "__dict__"))
        if len(inner) > PARTS_MAX // 4:
            continue  # It is too long to be printed in a name, and would use up the search.
        for each in inner:
            if len(found) >= PARTS_MAX:
                break
            if id(each) not in found and not issubclass(type(each), _LEAVES):
                found[id(each)] = each
                unvisited.append(each)


def _unordered_keys(part: Any, may_be_printed: bool) -> Collection[object] | None:
    """Return the items of a set, or the keys of a mapping that has several."""
    kind = type(part)
    keys: Collection[object] = ()
    if issubclass(kind, set | frozenset):
        # These print with braces or their name. Otherwise no `__repr__` of an item need run.
        is_hidden = kind in (set, frozenset) and not may_be_printed
        return None if is_hidden else list(part)
    if issubclass(kind, SimpleNamespace) or _is_parsed_arguments(kind):
        keys = vars(part)
    elif may_be_printed and issubclass(kind, Mapping | Set | MappingView):
        keys = part
    return keys if len(keys) > 1 else None


def _is_parsed_arguments(kind: type) -> bool:
    """Recognize `argparse.Namespace` without importing its module."""
    return issubclass(kind, getattr(sys.modules.get("argparse"), "Namespace", ()))


def _is_printed(part: object, keys: Collection[object], text: str) -> bool:
    def is_in(each: object) -> bool:
        return any(show(each) in text for show in (repr, ascii, str))

    return len(keys) <= len(text) and all(map(is_in, keys)) and is_in(part)
