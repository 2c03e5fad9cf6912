"""An immutable index of `with` blocks by lock name, as a hash trie.

A change copies one path. So contexts share an index without seeing each other's later blocks, and
neither another thread nor a signal handler can find one half changed.
"""

from collections.abc import Iterator
from typing import Protocol, TypeAlias, TypeVar

LEAF_MAX = 8
DIGIT_BITS = 4
DEPTH_MAX = 6
"""A leaf at this depth is not split, because its blocks most likely have the same name."""


class Closable(Protocol):
    def is_open(self) -> bool: ...


B = TypeVar("B", bound=Closable)
Index: TypeAlias = tuple[tuple[str, B], ...] | dict[int, "Index[B]"]
"""A leaf has names with their blocks, the oldest first. A branch has no empty child."""


def _digit(name: str, depth: int) -> int:
    return (hash(name) >> depth * DIGIT_BITS) % (1 << DIGIT_BITS)


def added(index: Index[B], name: str, block: B, depth: int = 0) -> Index[B]:
    """Return the index with one more block, and without the ended ones of that leaf."""
    if isinstance(index, dict):
        digit = _digit(name, depth)
        return index | {digit: added(index.get(digit, ()), name, block, depth + 1)}
    leaf = (*(each for each in index if each[1].is_open()), (name, block))
    if len(leaf) <= LEAF_MAX or depth == DEPTH_MAX:
        return leaf
    digits = {_digit(each[0], depth) for each in leaf}
    return {d: tuple(each for each in leaf if _digit(each[0], depth) == d) for d in digits}


def swept(index: Index[B]) -> Index[B]:
    """Return the index without the ended blocks of one leaf. The leaves take turns."""
    if not isinstance(index, dict):
        return tuple(each for each in index if each[1].is_open())
    rest = index.copy()
    digit = next(iter(rest))
    if child := swept(rest.pop(digit)):
        rest[digit] = child
    return rest or ()


def named(index: Index[B], name: str) -> list[B]:
    depth = 0
    while isinstance(index, dict):
        index, depth = index.get(_digit(name, depth), ()), depth + 1
    return [block for each, block in index if each == name]


def entries(index: Index[B]) -> Iterator[tuple[str, B]]:
    if isinstance(index, dict):
        for child in index.values():
            yield from entries(child)
    else:
        yield from index
