"""The decorators leave a function's annotations to those who read them."""

import inspect
import sys
from unittest import mock

from fake_node import NodeTest

# Before Python 3.14, only quotes defer an annotation.
QUOTE = "" if sys.version_info >= (3, 14) else "'"
FORWARD = f"""
class Account:
    number = 7

    @client.locked("accounts/{{self.number}}")
    def transfer(self, to: {QUOTE}Account{QUOTE}, *, lease: {QUOTE}holdfast.Lease{QUOTE}):
        return lease.name

    @client.locked(lambda self: "all")
    def copy(self) -> {QUOTE}list[Account]{QUOTE}:
        return [self]
"""
POSTPONED = """
from __future__ import annotations

class Order:
    pass

def plain(order: Order, *, lease):
    pass

async def coroutine(order: Order):
    pass
"""


class Annotations(NodeTest):
    def test_an_annotation_may_name_what_is_not_defined_yet(self):
        exec(FORWARD, module := {"client": self.client})
        account = module["Account"]()
        self.assertEqual((account.transfer(account), account.copy()), ("accounts/7", [account]))
        self.assertEqual(list(inspect.signature(account.transfer).parameters), ["to"])

    def test_a_call_builds_no_signature(self):
        work = self.client.locked("{name}")(lambda name, *, lease: lease.name)
        with mock.patch("inspect.signature", side_effect=AssertionError):
            self.assertEqual(work("a"), "a")

    def test_an_annotation_that_is_a_string_can_be_looked_up_in_the_wrappers_globals(self):
        exec(POSTPONED, module := {})
        for name in ("plain", "coroutine"):
            for decorator in (self.client.locked("a"), self.client.lock("a")):
                wrapper = decorator(module[name])
                annotation = inspect.signature(wrapper).parameters["order"].annotation
                self.assertIs(eval(annotation, wrapper.__globals__), module["Order"])
