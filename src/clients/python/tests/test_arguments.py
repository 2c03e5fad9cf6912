import math
import os
import pickle
from datetime import timedelta

from fake_node import NodeTest, refusal

import holdfast
from holdfast._arguments import acquire_body
from holdfast._config import Config


class Arguments(NodeTest):
    def test_a_bad_argument_sends_nothing(self):
        for name in (
            "",
            "a\n",
            "\x85",
            "\ud800",
            "é" * 257,
            b"a",
            None,
            7,
            [],
            ["a", "a"],
            [["a"]],
        ):
            with self.subTest(name=name), self.assertRaises(holdfast.BadRequest):
                self.client.acquire(name)
        for options in (
            *({"ttl": each} for each in (0, -1, "30", True, math.nan, math.inf, timedelta(2))),
            {"wait": -1},
            {"wait": True},
            {"shared": "no"},
            {"permits": 2},
            {"permits": 3, "capacity": 2},
            {"capacity": 2, "shared": True},
            {"min_hold": 2, "max_hold": 1},
            {"metadata": b"x"},
        ):
            with self.subTest(options), self.assertRaises(ValueError):
                self.client.acquire("a", **options)
        with self.assertRaisesRegex(TypeError, "ttl_ms"):
            self.client.acquire("a", ttl_ms=1000)
        self.assertEqual(self.node.requests, [])

    def test_times_are_seconds_or_timedelta(self):
        body = acquire_body(("a",), {"ttl": 1.5, "lock_delay": timedelta(minutes=1)})
        self.assertEqual((body["ttl_ms"], body["lock_delay_ms"]), (1500, 60_000))

    def test_the_variable_of_the_command_line_has_client_ports(self):
        os.environ["HOLDFAST_ENDPOINTS"] = "a:1, [::1]:2 http://b/locks/"
        found = " ".join(map(str, Config(None, {}).endpoints))
        self.assertEqual(found, "http://a:101 http://[::1]:102 http://b:80/locks")
        os.environ["HOLDFAST_HTTP_ENDPOINTS"] = "c:3"
        self.assertEqual(list(map(str, Config(None, {}).endpoints)), ["http://c:3"])

    def test_a_bad_configuration_is_named_without_its_secret(self):
        for endpoints, options, words in (
            (None, {}, "HOLDFAST_ENDPOINTS"),
            ("ftp://a", {}, "is not like"),
            ("a:99999", {}, "is not like"),
            ("http://me:secret@a", {}, "credentials"),
            ("http://a", {"token": "secret"}, "plain text"),
            ("https://a", {"token": "secret\r\nx: y"}, "printable"),
            ("https://a", {"token_file": "/absent"}, "/absent"),
            ("https://a", {"ca_file": __file__}, "test_arguments"),
            ("http://a", {"ca_file": __file__}, "must use https"),
        ):
            with self.subTest(words), self.assertRaisesRegex(holdfast.BadRequest, words) as raised:
                Config(endpoints, options)
            self.assertNotIn("secret", str(raised.exception))

    def test_an_error_survives_the_way_back_from_a_process_pool(self):
        self.node.scripts["acquire"] = lambda: refusal("WAIT_TIMEOUT")
        with self.assertRaises(TimeoutError) as raised:
            self.client.acquire("a")
        copy = pickle.loads(pickle.dumps(raised.exception))
        self.assertEqual((type(copy), copy.code), (holdfast.WaitTimeout, "WAIT_TIMEOUT"))

    def test_common_mistakes_come_with_advice(self):
        self.assertRaisesRegex(TypeError, "each process", pickle.dumps, self.client)
        self.assertRaisesRegex(TypeError, "wait", self.client.acquire, "a", timeout=3)
        self.node.scripts["/"] = lambda: refusal("UNAUTHENTICATED")
        self.assertRaisesRegex(holdfast.Unauthenticated, "no token", self.client.get, "a")

    def test_the_reason_decides_that_tls_is_required_whatever_the_message(self):
        self.node.scripts["/"] = lambda: refusal("FORBIDDEN", message="no", reason="tls_required")
        self.assertRaisesRegex(holdfast.TLSError, "HOLDFAST_TLS_CA", self.client.get, "a")
