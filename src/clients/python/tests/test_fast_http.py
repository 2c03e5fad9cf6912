"""The client's own HTTP reads every answer as `http.client` does."""

import io
import unittest
from http.client import HTTPException, HTTPResponse

from holdfast import _fast_http

JSON = b"Content-Type: application/json; charset=utf-8\r\n"
OK = b"HTTP/1.1 200 OK\r\n" + JSON
LONG = b'"' + b"x" * 70_000 + b'"'
ANSWERS = [
    OK + b"Content-Length: 2\r\nHoldfast-Node: 3\r\n\r\n{}",
    b"HTTP/1.1 409 Conflict\r\n" + JSON + b"content-length:2\r\nConnection: Close\r\n\r\n{}",
    OK + b"Content-Length: %d\r\n\r\n" % len(LONG) + LONG,
    OK + b"Transfer-Encoding: chunked\r\nContent-Length: 9\r\n\r\n1\r\n{\r\n1\r\n}\r\n0\r\n\r\n",
    OK + b"Holdfast-Node: 1\r\nHoldfast-Node: 2\r\nContent-Length: 2\r\n\r\n{}",
    OK + b"Via: caf\xe9\r\nX-Folded: a\r\n b\r\nContent-Length: 2\r\n\r\n{}",
    OK + b"\r\n{}",
    OK + b"Content-Length: -2\r\n\r\n{}",
    OK + b"Content-Length: 5\r\n\r\n{}",
    b"HTTP/1.1 100 Continue\r\n\r\n" + OK + b"Content-Length: 2\r\n\r\n{}",
    b"HTTP/1.0 200 OK\r\n" + JSON + b"Content-Length: 2\r\n\r\n{}",
    b"HTTP/1.1 204 No Content\r\n" + JSON + b"Content-Length: 2\r\n\r\n",
    b"HTTP/1.1 502 Bad Gateway\r\nContent-Type: text/html\r\nContent-Length: 3\r\n\r\n<p>",
    b"\x00\x00\x00\x07binary\n",
    b"",
]


class Socket(io.BytesIO):
    """Delivers its bytes in pieces of at most this size."""

    def __init__(self, data, piece):
        super().__init__(data)
        self.piece = piece

    def recv(self, most):
        return self.read(min(most, self.piece))

    def makefile(self, mode):
        return self


def outcome(read, sock):
    try:
        return read(sock)
    except HTTPException as error:
        return type(error)


def read_with_library(sock):
    response = HTTPResponse(sock)
    response.begin()
    return _fast_http.answer_of(response)


class FastHttp(unittest.TestCase):
    def test_an_answer_is_read_alike_in_pieces_of_any_size(self):
        for answer in ANSWERS:
            wanted = outcome(read_with_library, Socket(answer, 0))
            for piece in (1, 30, max(1, len(answer) - 1), 1 << 20):
                with self.subTest(answer=answer[:90], piece=piece):
                    self.assertEqual(outcome(_fast_http.receive, Socket(answer, piece)), wanted)

    def test_bytes_after_the_answer_end_the_connection(self):
        answer = _fast_http.receive(Socket(ANSWERS[0] * 2, 1 << 20))
        self.assertEqual((answer.data, answer.ends_connection), (b"{}", True))

    def test_text_that_could_end_a_line_is_not_sent(self):
        for text in ("a\r\nX: y", "a\n", "a\x00", "\x85", "é"):
            self.assertIsNone(_fast_http.encode("GET", "/", {"Authorization": text}, b""))
            self.assertIsNone(_fast_http.encode("GET", f"/{text}", {}, b""))
        self.assertIsNone(_fast_http.encode("GET", "/a b", {}, b""))
