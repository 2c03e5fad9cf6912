"""Closes a client without handing a lock over in the middle of its work.

Work is a `with` block of a lease, or whatever the program does under a plain lease until it
releases that. A close has four steps, each of which can be repeated:
1. Refuse new acquires, end the waits, and tell the work of `lead`, which never ends by itself.
2. Drain: wait for the leases to be released, without telling their holders.
3. Tell the remaining holders, and wait for their work. Its leases are still renewed.
4. Stop renewing, and free every lease that is not in its session's `kept` or `expiring`.

Invariant: work that has started before step 3 is in `kept`, and no work starts after it. Only
`release_all` takes a lease out of `kept` before its release, and never one that has a block.

For example, a SIGTERM handler closes the client on top of a block that has read a balance. The
block cannot go on meanwhile, so the close does not wait for it. It leaves the lock and the session
alone, because a rival would read the same balance. The block's end frees both, or they expire.
"""

import logging
import math
import sys
import threading
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field

from . import _clock
from ._block_index import Index, entries
from ._blocks import Block, begun
from ._cleanup import closing_scope
from ._hold import Hold
from ._mutex import Gate, exclusive
from ._scope import Scope
from ._session import SessionHold
from ._sessions import Sessions
from ._transport import Transport

STOP_S = 2
"""A close waits this long for work to return after it was told."""
POLL_S = 0.01
"""A close polls, so that a release pays nothing for it."""
NAMES_MAX = 20
"""The warning names at most this many of the kept locks."""


@dataclass(eq=False)
class Closer:
    """One call of `close`."""

    task: object = None
    """The task that awaits the close, or None if the close blocks its whole thread."""
    releases_all: bool = False
    """True if the program says that all work under its plain leases has stopped."""
    thread: int = field(default_factory=lambda: threading.get_ident())
    blocks: Index[Block] = field(default_factory=begun)
    """The blocks of the caller's context, which a task inherits from the one that starts it."""
    is_in_work: bool = False

    def holds_up(self, block: Block) -> bool:
        """Return True if the block cannot end before this call does."""
        return block.thread == self.thread and (not self.task or block.task in (self.task, None))


class Closing:
    def __init__(self, transport: Transport, calls: Scope) -> None:
        self.acquiring = Scope(transport.process)
        """The scope of acquires, which ends in step 1. That of other calls ends in step 3."""
        self._renewing = Scope(transport.process)
        self.sessions = Sessions(transport, self.acquiring, self._renewing)
        self.lock = threading.RLock()
        self.has_begun = False
        self._transport, self._calls = transport, calls
        self._closers: set[Closer] = set()
        self._drain_until = self._stop_until = math.inf
        self._has_cancelled = self._has_warned = False

    def mark_leader(self, hold: SessionHold) -> None:
        """Exempt a lease of `lead` from the drain, also if the close has just begun."""
        hold.is_of_lead = True
        if self.has_begun and not self._calls.process.is_inherited():
            hold.session.tell(hold)

    def close(self, closer: Closer) -> None:
        if closer.thread == threading.get_ident():
            closer.task = None  # No thread could be started, so the close blocks the event loop.
        self.has_begun = True
        self.acquiring.cancel()
        held_up = [each for hold in self._holds() for each in hold.work() if closer.holds_up(each)]
        closer.is_in_work = bool(held_up)
        for block in [*held_up, *(each for _, each in entries(closer.blocks))]:
            block.has_closed = True
        try:
            self._closers.add(closer)
            self._drain(closer)
            self._tell(closer)
            self._wait(closer, self._kept, self._stop_until)
        except BaseException:
            self._tell(closer)
            self._renewing.cancel()  # Unless the close is repeated, the leases expire.
            raise
        finally:
            self._closers.discard(closer)
        # A close from outside still waits for this caller's work, and must go on renewing for it.
        is_awaited = closer.is_in_work and any(not e.is_in_work for e in self._closers.copy())
        if not is_awaited and not self._calls.process.is_inherited():
            self._finish()

    def _holds(self) -> Iterable[Hold]:
        return (hold for each in self.sessions.all() for hold in list(each.holds.values()))

    def _held(self) -> Iterable[Hold]:
        return (hold for hold in self._holds() if hold.state() == "held")

    def _kept(self) -> Iterable[Hold]:
        return (hold for each in self.sessions.all() for hold in each.kept.copy())

    def _drain(self, closer: Closer) -> None:
        if seconds := self._transport.config.drain_timeout:
            self._drain_until = min(self._drain_until, _clock.now() + seconds)
            for session in self.sessions.all():
                for hold in [each for each in list(session.holds.values()) if each.is_of_lead]:
                    session.tell(hold)
            self._wait(closer, lambda: [*self._held(), *self._kept()], self._drain_until)

    def _tell(self, closer: Closer) -> None:
        if not self._calls.process.is_inherited():
            for session in self.sessions.all():
                session.tell_all()
                if closer.releases_all:
                    session.stop_keeping_plain()
            self._calls.cancel()
            self._stop_until = min(self._stop_until, _clock.now() + STOP_S)

    def _wait(self, closer: Closer, holds: Callable[[], Iterable[Hold]], until: float) -> None:
        # At the interpreter's exit, the other threads have stopped.
        while _clock.now() < until and not sys.is_finalizing():
            # Two works that both close the client must not wait for each other.
            closers = self._closers.copy() if closer.is_in_work else set()
            if self._calls.process.is_inherited() or all(_is_stuck(e, closers) for e in holds()):
                return
            self._cancel_waits()
            Gate().wait(POLL_S)

    def _cancel_waits(self) -> None:
        """The sessions stay open for now, so their waits could still be granted."""
        if not self._has_cancelled:
            self._has_cancelled, scope = True, closing_scope(self._calls)
            for session in self.sessions.all():
                session.cleanup.cancel_waits(scope)

    @exclusive
    def _finish(self) -> None:
        sessions = [each for each in self.sessions.all() if not each.cleanup.is_finished]
        kept = [each.end_for_close() for each in sessions]
        self._renewing.cancel()
        if any(kept):
            self._cancel_waits()
            self._warn(sorted(hold.name for holds in kept for hold in holds))
        for session, holds in zip(sessions, kept, strict=True):
            session.cleanup.free_all_but(holds) if holds else session.cleanup.close()
        self._transport.close()

    def _warn(self, names: list[str]) -> None:
        if not self._has_warned:
            self._has_warned, more = True, len(names) - NAMES_MAX
            shown = ", ".join(map(repr, names[:NAMES_MAX])) + (f" and {more} more" * (more > 0))
            text = (
                "the client was closed under work that may still run, which keeps %s until it "
                "releases or the lease expires; release before you close, or call "
                "close(release_all=True) once all work has stopped"
            )
            self._transport.log.write(logging.WARNING, text, shown)


def _is_stuck(hold: Hold, closers: set[Closer]) -> bool:
    """Return True if the lease has work, none of which can end while the close waits."""
    work = hold.work()
    return bool(work) and all(
        block.is_stranded() or any(each.holds_up(block) for each in closers) for block in work
    )
