"""The names that the PostgreSQL guard checks, and the errors of drivers that it translates."""

from unittest.mock import Mock

from fake_node import NodeTest

import holdfast
from holdfast.postgres import guard


class Guard(NodeTest):
    def test_a_lock_of_a_namespace_is_selected_by_either_name(self):
        with self.client.namespace("staging-").lock("a") as lease:
            for name in ("a", "staging-a"):
                guard(cursor := Mock(), lease, name)
                self.assertEqual(cursor.execute.call_args.args[1][0], "staging-a")
            self.assertRaises(holdfast.BadRequest, guard, Mock(), lease, "b")

    def test_the_errors_of_pg8000_are_translated_also_when_wrapped(self):
        with self.client.lock("a") as lease:
            for state, wanted in (("HF001", holdfast.StaleToken), ("25P01", holdfast.BadRequest)):
                wrapped = RuntimeError("the statement failed")
                wrapped.__cause__ = RuntimeError({"S": "ERROR", "C": state})
                for error in (wrapped, wrapped.__cause__):
                    self.assertRaises(wanted, guard, Mock(execute=Mock(side_effect=error)), lease)

    def test_a_bad_limit_is_refused_before_anything_is_sent(self):
        with self.client.lock("a") as lease:
            for option in ("wait", "idle_timeout"):
                for bad in (0, -1, float("inf"), float("nan"), "10s", True):
                    with self.assertRaisesRegex(holdfast.BadRequest, option):
                        guard(cursor := Mock(), lease, **{option: bad})
                    cursor.execute.assert_not_called()
