"""A wrong endpoint or file is not read whole."""

import io
import tempfile
import tracemalloc
import unittest
from unittest import mock

from test_fast_http import OK, Socket

import holdfast
from holdfast import _fast_http, _stream

LONG = b" " * (40 << 20)


class Sizes(unittest.TestCase):
    def test_a_long_answer_is_refused(self):
        for head in (OK + b"Content-Length: %d\r\n\r\n" % len(LONG), OK + b"\r\n"):
            with self.subTest(head):
                sock = Socket(head + LONG, 1 << 20)
                with self.assertRaisesRegex(ValueError, "longer than 32 MiB"):
                    _fast_http.receive(sock)
                self.assertLess(sock.tell(), len(LONG))

    def test_the_error_does_not_keep_the_answer(self):
        sock = Socket(OK + b"\r\n" + LONG, 1 << 20)
        tracemalloc.start()
        self.addCleanup(tracemalloc.stop)
        try:
            _fast_http.receive(sock)
        except ValueError:
            self.assertLess(tracemalloc.get_traced_memory()[0], 8 << 20)
        else:
            self.fail("it was accepted")

    def test_a_long_line_ends_a_stream(self):
        stream = io.BytesIO(LONG)
        with self.assertRaises(holdfast.Unavailable):
            _stream._read_line(mock.Mock(), stream, 3600)
        self.assertLess(stream.tell(), len(LONG))

    def test_deeply_nested_json_is_a_broken_message(self):
        with self.assertRaises(holdfast.Unavailable):
            _stream._data_of("event", b"[" * 1_000_000)

    def test_a_large_token_file_is_refused(self):
        with tempfile.NamedTemporaryFile() as dump:
            dump.truncate(5 << 20)
            with self.assertRaisesRegex(holdfast.BadRequest, "larger than 4 MiB"):
                holdfast.Client("127.0.0.1:1", token_file=dump.name)
