"""An acquire or a release as an item of a batch, and the answer that it gets there.

Invariant: from the moment that an item can be sent, its request is in doubt. Only a node's answer
or a successful `withdraw` ends that. For example, a signal handler raises in a caller whose item is
still queued. The item may yet be granted, so the session cancels the acquire.
"""

import math
from typing import Literal

from ._config import Endpoint
from ._errors import HoldfastError, Json, error_of
from ._http import QUEUED, Reply, Request, answers, encode_json
from ._peers import Attempt
from ._threads import Signal

Outcome = Literal["", "served", "failed", "alone"]
"""With "alone", the caller sends the request itself, and the endpoint has not failed."""


class Item:
    outcome: Outcome = ""
    """The sender sets this last, so a caller that sees it can read the fields below."""
    reply: Reply
    fault: HoldfastError
    endpoint: Endpoint
    attempt: Attempt
    text = b""
    token: str | None = None
    """What the token function has given its caller. Otherwise the sender asks for the token."""
    away: "set[Item] | None" = None
    """The items of this item's batch whose callers have not resumed yet."""
    is_left = False
    """True once its caller no longer waits. It is then not sent, unless that has begun."""

    def __init__(self, request: Request, until: float, deadline: float) -> None:
        self.request, self.signal = request, Signal()
        self.until, self.deadline = until, deadline
        """No batch takes the item after `until`, and its caller stops waiting at `deadline`."""
        self._was_in_doubt, request.is_in_doubt = request.is_in_doubt, True
        self._unclaimed = [True]

    def is_done(self) -> bool:
        return self.outcome != ""

    def claim(self) -> bool:
        """Return True to only one of the caller and the sender. A pop is atomic."""
        try:
            return self._unclaimed.pop()
        except IndexError:
            return False

    def withdraw(self) -> bool:
        """Return True if the item will never be sent."""
        if is_own := self.claim():
            self.request.is_in_doubt = self._was_in_doubt
        return is_own

    def leave(self) -> None:
        self.is_left = True
        self.withdraw()

    def give_fault(self) -> HoldfastError:
        """Return the fault and forget it, or its traceback and this item would form a cycle."""
        fault = self.fault
        del self.fault
        return fault

    def encode(self, batch_secret: str) -> None:
        """Set `text`, unless that fails. Its caller then goes alone, and meets the same error."""
        try:
            self.text = self._encoded(batch_secret)
        except Exception:
            self.text = b""

    def _encoded(self, batch_secret: str) -> bytes:
        request = self.request
        if request.before_send:
            request.before_send()
        if request.body is None:
            # Encoding a string takes much less time than encoding an object.
            flags = b"".join([b",%b:true" % encode_json(each) for each in request.query])
            return b'{"release":{"lease_id":%b%b}}' % (encode_json(request.subject), flags)
        item: Json = {"acquire": {"name": request.subject, **request.body}}
        if request.secret != batch_secret:
            item["session_secret"] = request.secret
        return encode_json(item)

    def end(self, outcome: Outcome, is_in_doubt: bool) -> None:
        self.request.is_in_doubt = is_in_doubt or self._was_in_doubt
        if is_in_doubt or outcome != "alone":  # Later attempts must have the same wait.
            self.request.before_send, self.request.start_by = None, math.inf
        self.outcome = outcome
        self.signal.notify()

    def read(self, batch: Reply, status: object, body: Json) -> bool:
        """Take the item's result. Return False if later items would hold up their batches."""
        expects = "queued" if status == QUEUED else self.request.expects
        if not answers(body, self.request, expects):
            self.end("alone", True)
        elif "error" not in body:
            self.reply = Reply(body, batch.sent_at, batch.endpoint, batch.headers, None, batch.sock)
            self.end("served", True)
        else:
            self.fault = error_of(error := body["error"])
            holds_up = error.get("field") == "requests"
            self.end("alone" if holds_up else "failed", error["outcome"] != "none")
            return not holds_up
        return True
