"""Answers that come in several steps: interim responses, and bytes that trickle in."""

import itertools
import time
from unittest import mock

from fake_node import Handler, NodeTest

import holdfast

HEAD = b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n"
HINTS = b"HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n"
ENDLESS = [
    (HEAD + b"Content-Length: 1000000000\r\n\r\n", b" "),
    (HEAD + b"Transfer-Encoding: chunked\r\n\r\n", b"1\r\n \r\n"),
    (HEAD + b"Via: ", b"a"),
    (HINTS, HINTS),
]


class SlowAnswers(NodeTest):
    def test_interim_responses_are_skipped(self):
        def answer(handler):
            handler.wfile.write(b"HTTP/1.1 102 Processing\r\n\r\n" + HINTS)
            Handler.answer(handler)

        self.enterContext(mock.patch.multiple(Handler, do_GET=answer, do_POST=answer))
        self.assertEqual(self.client.acquire("a").state, "held")
        self.assertEqual(len(self.node.saw("acquire")), 1)

    def test_an_answer_that_never_ends_fails_at_the_timeout(self):
        client = self.enterContext(holdfast.Client(self.node.url, timeout=0.15))
        client._core.cluster._is_checked = True
        for (first, piece), call in itertools.product(ENDLESS, (client.get, client.watch)):

            def trickle(handler, first=first, piece=piece):
                handler.connection.sendall(first)
                while True:
                    handler.connection.sendall(piece)
                    time.sleep(0.005)

            with (
                self.subTest(first=first, call=call),
                mock.patch.object(Handler, "do_GET", trickle),
            ):
                self.assertRaises(holdfast.Unavailable, call, "a")
