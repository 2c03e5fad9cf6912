"""Equal arguments give `locked` the same name, or are refused."""

import argparse
import collections
import dataclasses
import datetime
import decimal
import enum
import pathlib
import types
import unittest
import uuid

import holdfast
from holdfast._decorate import name_maker

TWO = {"shop": 1, "day": 2}
Pair = collections.namedtuple("Pair", "left right")


@dataclasses.dataclass
class Job:
    ids: object
    hidden: object = dataclasses.field(default=None, repr=False)


@dataclasses.dataclass(slots=True)
class Slotted:
    ids: object


class Numbered(Job):
    def __str__(self):
        return f"job({len(self.ids)})"


class Sorted(Job):
    def __repr__(self):
        return f"Sorted({sorted(self.ids)})"


class Handwritten:
    def __init__(self, tags):
        self._tags = tags

    def __repr__(self):
        return f"<tags {self._tags}>"


class Row(dict):
    def __repr__(self):
        return f"Row({self['shop']})"


class Lazy:
    def __repr__(self):
        raise AssertionError("a value that is not printed was evaluated")


class Plan(enum.Enum):
    BASIC = frozenset("ab")


def name_of(value, template="{value}"):
    return name_maker(template, lambda value: None)(value)


class Templates(unittest.TestCase):
    def test_a_set_or_a_mapping_with_several_keys_is_refused_wherever_it_is_printed(self):
        unordered = [
            *({0, 8}, frozenset("é"), set(), TWO, TWO.keys(), TWO.items(), TWO.values()),
            *(collections.Counter("ab"), collections.defaultdict(int, TWO)),
            *(collections.OrderedDict(TWO), collections.UserDict(TWO), collections.ChainMap(TWO)),
            *(types.MappingProxyType(TWO), types.SimpleNamespace(**TWO), argparse.Namespace(**TWO)),
        ]
        wrappers = [
            *(lambda v: v, lambda v: [1, (v,)], lambda v: {"ids": v}, lambda v: Pair(1, v)),
            *(lambda v: collections.deque([v]), lambda v: types.SimpleNamespace(ids=v)),
            *(Job, Slotted, Handwritten, lambda v: [Job(Slotted([v]))]),
        ]
        for value in [wrap(each) for each in unordered for wrap in wrappers]:
            for template in ("{value}", "{value!r}", "{value!s:>9}", "{value!a}"):
                with self.subTest(value=value, template=template):
                    with self.assertRaisesRegex(holdfast.BadRequest, "every process"):
                        name_of(value, template)

    def test_every_other_value_keeps_its_name(self):
        (cycle := [1]).append(cycle)
        values = [
            *(1, 1.0, None, "{'a', 'b'}", b"{}", (1, "a"), [[2, 1]], {}, {"a": [1]}, cycle),
            *(uuid.UUID(int=7), decimal.Decimal("1.0"), [datetime.date.min], [pathlib.Path("a")]),
            *(Job(1, TWO), Job({"a": 1}, {"b": Lazy(), "c": Lazy()}), Job([0, 8], {0, 8})),
            *(Numbered({0, 8}), [Sorted({0, 8})], Row(TWO), [Row(TWO)], Plan.BASIC, Pair(1, 2)),
            types.SimpleNamespace(shop=1),
        ]
        for value in values:
            with self.subTest(value=value):
                self.assertEqual(name_of(value), format(value))

    def test_what_is_not_printed_is_neither_evaluated_nor_hides_a_printed_set(self):
        self.assertEqual(name_of(Numbered({Lazy()})), "job(1)")
        with self.assertRaises(holdfast.BadRequest):
            name_of(Job([[{0, 8}]], hidden=[[row] for row in range(5000)]))

    def test_only_the_field_that_the_template_names_counts(self):
        self.assertEqual(name_of(TWO, "{value[shop]}-{value[day]}"), "1-2")
        self.assertRaises(holdfast.BadRequest, name_of, Job(TWO), "{value.ids}")
        self.assertRaises(holdfast.BadRequest, name_of, Numbered({0, 8}), "{value!r}")
