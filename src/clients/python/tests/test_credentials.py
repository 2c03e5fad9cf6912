"""Credentials that change, and the caller's own sources of them."""

import os
import queue
import ssl
import tempfile
import threading
from pathlib import Path
from unittest import mock

from fake_node import NodeTest, refusal, wait_for

import holdfast
from holdfast._config import Config


class Credentials(NodeTest):
    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch("holdfast._sources.SLOW_S", 120))
        self.file = Path(self.enterContext(tempfile.TemporaryDirectory()), "token")
        self.file.write_text("old")

    def test_a_refused_token_has_the_timeout_to_be_replaced(self):
        client = self.enterContext(
            holdfast.Client(self.node.url, token_file=self.file, timeout=600)
        )
        client.shards()

        def replace_late():
            if self.node.last_token == "Bearer new":
                return None
            self.skipped += 100
            if self.skipped == 400:
                self.file.write_text("new")
            return refusal("UNAUTHENTICATED")

        self.node.scripts["acquire"] = replace_late
        client.acquire("a", wait=None).release()
        self.file.write_text("revoked")
        self.assertRaises(holdfast.Unauthenticated, client.acquire, "a", wait=None)
        self.assertLess(self.skipped, 1300)

    def test_a_file_is_read_again_after_a_failed_read(self):
        config = Config(self.node.url, {"token_file": self.file})
        self.file.write_text("newer")
        with mock.patch.object(Path, "open", side_effect=OSError("too many open files")):
            self.assertEqual(config.token.get(), "old")
        self.assertEqual(config.token.get(), "newer")

    def test_a_file_in_utf_16_is_refused_by_name(self):
        wide, good = self.file.with_name("wide"), self.file
        good.write_bytes("\ufeffab\r\n".encode())
        self.assertEqual(Config(self.node.url, {"token_file": good}).token.get(), "ab")
        for encoding in ("utf-16", "utf-16-le", "utf-16-be"):
            wide.write_text("ab", encoding)
            for options in (
                {"token_file": wide},
                {"ca_file": wide},
                {"cert_file": wide, "key_file": good},
                {"cert_file": good, "key_file": wide},
            ):
                with self.assertRaisesRegex(holdfast.BadRequest, "wide is UTF-16"):
                    Config("127.0.0.1:1", options)

    def test_a_zero_byte_after_a_ca_is_left_for_openssl(self):
        self.file.write_bytes(b"the bundle\n\0")
        with mock.patch("ssl.create_default_context") as create:
            Config("127.0.0.1:1", {"ca_file": self.file})
        create.assert_called_once_with(cafile=str(self.file))

    def test_a_ca_in_a_pipe_is_left_for_openssl(self):
        source, sink = os.pipe()
        self.addCleanup(os.close, source)
        os.write(sink, b"the bundle")
        os.close(sink)
        with mock.patch("ssl.create_default_context"):
            Config("127.0.0.1:1", {"ca_file": f"/dev/fd/{source}"})
        self.assertEqual(os.read(source, 99), b"the bundle")

    def test_a_function_gives_the_token_of_each_request(self):
        tokens = iter(["bad token", "first", "second"])
        client = self.enterContext(holdfast.Client(self.node.url, token=lambda: next(tokens)))
        with self.assertRaisesRegex(holdfast.Unauthenticated, "token function failed"):
            client.shards()
        client.shards()
        with self.assertLogs("holdfast", "WARNING") as logs:
            client.shards()
            wait_for(lambda: logs.output)
        self.assertEqual(self.node.last_token, "Bearer second")

    def test_a_caller_gets_its_token_in_its_own_thread(self):
        client = holdfast.Client(
            self.node.url, token=lambda: str(threading.get_ident()), timeout=600
        )
        self.enterContext(client).get("a")
        self.assertEqual(self.node.last_token, f"Bearer {threading.get_ident()}")

    def test_no_thread_waits_on_a_queue_from_before_a_patch_by_gevent(self):
        native = mock.Mock(wraps=queue.SimpleQueue())
        with mock.patch("queue.SimpleQueue", lambda: native):
            client = holdfast.Client(self.node.url, token_file=self.file, timeout=600)
        with client:
            lease = client.acquire("a")
            lease._hold.session._renew()
        native.get.assert_not_called()

    def test_a_context_takes_the_place_of_the_files_and_variables(self):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        with mock.patch.dict("os.environ", HOLDFAST_TLS_CA="/absent", HOLDFAST_AUTH_TOKEN="t"):
            config = Config("a:1", {"ssl_context": context})
            self.assertEqual((config.tls.get(), config.token.get()), (context, ""))
            self.assertFalse(Config("a:1", {"ignore_environment": True}).has_token)
        self.assertEqual(config.endpoints[0].scheme, "https")
        for options in ({"ssl_context": context, "ca_file": "ca"}, {"ssl_context": True}):
            self.assertRaises(holdfast.BadRequest, Config, "a:1", options)
        self.assertRaises(holdfast.BadRequest, Config, "http://a", {"token": lambda: "t"})
