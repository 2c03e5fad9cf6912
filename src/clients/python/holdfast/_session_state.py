"""What the renewals, waits and cleanup of a session share: its leases, acquires and requests."""

import threading

from . import _clock
from ._errors import BadRequest, ClientClosed, Json, LeaseLost
from ._hold import Hold
from ._http import Reply, Request
from ._mutex import Gate, exclusive
from ._pending import Pending
from ._scope import BackgroundScope, Scope
from ._transport import Transport

_CLOSED = "the client was closed", {"code": "SHUTTING_DOWN"}


class SessionState:
    def __init__(self, transport: Transport, parent: Scope, shard: str, opened: Json) -> None:
        self.shard = shard
        self.id: str = opened["session_id"]
        self.lock = threading.RLock()
        self.scope: Scope = BackgroundScope(parent)
        self.fault = "no renewal was answered"
        self.transport = transport
        self._secret: str = opened["secret"]
        self.holds: dict[str, Hold] = {}
        self.pending: dict[str, Pending] = {}
        self.kept: set[Hold] = set()
        """The leases that a close has ended under their work. Only their release frees them."""
        self.expiring: dict[Hold, float] = {}
        """The lost leases that nothing may free before the given time. See _cancelling.py."""
        self.lost_owners: dict[str, str] = {}
        """By lease id, the owners of the lost leases that the cluster may still have."""
        self.unannounced: set[Hold] = set()
        """The leases whose loss is being announced, or was until a signal handler raised."""
        self.is_told = False
        """True once a close has ended all its leases here. That close frees those not kept."""
        self.wake = Gate()
        self.ending: tuple[str, Json | None] | None = None
        """Why the session has ended, unless it was idle."""
        self.has_thread = False
        """Without its thread a session is not renewed, so its leases last for one TTL."""
        self.is_own = False
        """True if it serves one detachable lease."""
        self.is_let_go = False
        """True once no call will use such a session, which is then closed as soon as it is idle."""
        self.is_detached = False
        """True once it belongs to the holder of its ticket, so that nothing here may close it."""
        self.resend_before = 0.0
        """The stream may lack the result of an acquire that was last sent before this time."""

    def has_ended(self) -> bool:
        return self.scope.is_cancelled

    def request(
        self, method: str, path: str, expects: str, body: Json | None = None, **query: object
    ) -> Request:
        request = Request(method, path, expects, body, query, self.shard, self._secret)
        # What keeps or frees a lease goes before new acquires.
        request.lane = "ordinary" if expects == "held" else "urgent"
        return request

    @exclusive
    def acquires(self) -> list[Json]:
        """Return the acquires that have not been adopted. None is halfway through its adoption."""
        return [each.asked for each in list(self.pending.values())]

    def resend(self) -> None:
        self.resend_before = _clock.now()
        for pending in list(self.pending.values()):
            pending.signal.notify()

    def end(self, reason: str, details: Json | None = None) -> None:
        if not self.scope.process.is_inherited():
            self._end(reason, details)

    @exclusive
    def _end(self, reason: str, details: Json | None) -> None:
        self.ending = reason, details
        self.scope.cancel()
        self.resend()
        for hold in list(self.holds.values()):
            hold.lose(reason, details)
            hold.announce_loss()
        self.wake.open()

    @exclusive
    def tell(self, hold: Hold) -> None:
        """End a lease in this process for a close. No block can join it afterwards."""
        if hold.state() == "held" and (hold.is_plain or hold.work()):
            self.kept.add(hold)
        hold.lose(*_CLOSED)

    @exclusive
    def tell_all(self) -> None:
        self.is_told = True
        for hold in list(self.holds.values()):
            self.tell(hold)

    @exclusive
    def let_expire(self, hold: Hold) -> None:
        """The session's renewals prolong a lost lease too, so it needs a release after its TTL."""
        assert hold.state() == "lost", "a lease is left to expire while its holder relies on it"
        self.expiring[hold] = _clock.now() + hold.grant["ttl_ms"] / 1000
        self.kept.discard(hold)

    @exclusive
    def stop_keeping_plain(self) -> None:
        """The program has said that no work runs outside its blocks."""
        assert self.is_told, "only a close frees the leases that are no longer kept"
        self.kept -= {hold for hold in self.kept.copy() if hold.is_plain and not hold.work()}

    @exclusive
    def end_for_close(self) -> set[Hold]:
        """Return the kept leases. If there are any, the last of their works closes the session."""
        self.tell_all()
        self._end(*_CLOSED)
        return self.kept.copy()

    @exclusive
    def stop_keeping(self, hold: Hold) -> bool:
        """Return True if the caller must now close the session."""
        assert not hold.work(), "a kept lease is freed under its work"
        self.kept.discard(hold)
        return self.has_ended() and not self.kept

    @exclusive
    def detach(self, hold: Hold, lease: object) -> str:
        """End the only lease in this process, and return its ticket. See _tickets.py."""
        assert self.is_own and len(self.holds) <= 1, "a ticket passes on exactly one lease"
        if hold.state() != "held":
            raise hold.error()
        if any(each.lease is not lease for each in hold.work()):
            raise BadRequest(f"a reentrant block shares the lease on {hold.name!r}")
        self.scope.check()
        # If a signal handler raises between these steps, the lease expires or is released.
        self.is_detached = True
        self.scope.cancel()
        hold.stop()
        self.wake.open()
        return f"hft1.{self.id}.{self._secret}"

    async def renew_lease(self, scope: Scope, lease_id: str, body: Json) -> Reply:
        request = self.request("POST", f"/v1/leases/{lease_id}/renew", "fencing_token", body)
        if scope is self.scope:
            request.lane = None  # The search for lost leases waits behind no caller.
        return await self.transport.call(scope, request)

    async def verify(self, scope: Scope, hold: Hold, body: Json) -> None:
        """Renew one lease, and mark it as lost if the cluster has ended it."""
        try:
            await self.renew_lease(scope, hold.id, body)
        except (LeaseLost, ClientClosed) as error:
            hold.lose(str(error), error.details)
            raise hold.error() from None
