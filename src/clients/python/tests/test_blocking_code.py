"""Code of the program that blocks delays neither a renewal nor the news of a loss."""

import io
import logging
import tempfile
import threading
import time
from pathlib import Path
from unittest import mock

from fake_node import NodeTest, refusal, wait_for

import holdfast


class BlockingCode(NodeTest):
    def setUp(self):
        super().setUp()
        self.gate, self.blocked = threading.Event(), []

    def block(self, *_):
        self.blocked.append(None)
        self.gate.wait()
        return "new"

    def acquire(self, **options):
        self.client = self.enterContext(holdfast.Client(self.node.url, timeout=86_400, **options))
        self.addCleanup(self.gate.set)
        return self.client.acquire("a")

    def renew_and_lose(self, lease):
        for _ in range(3):
            self.node.scripts["/sessions/s1/renew"] = iter([refusal("NO_QUORUM"), {}]).__next__
            before = lease._hold.renewed_at
            with lease._hold.lock:
                self.skipped += 1300
                lease._hold.deadline += 1300  # The node's time stands still.
            wait_for(lambda before=before: lease._hold.renewed_at > before)
        self.node.scripts = {"/leases/a/renew": lambda: refusal("STALE_LEASE", cause="forced")}
        self.skipped += 1300
        wait_for(lease.lost.is_set)
        self.assertEqual(len(self.blocked), 1)

    def test_a_hook(self):
        self.renew_and_lose(self.acquire(on_activity=lambda a: a.name or self.block()))

    def test_a_log_handler(self):
        heard, log = [], logging.getLogger("holdfast")
        lease = self.acquire(on_activity=lambda activity: heard.append(activity.kind))
        self.addCleanup(log.setLevel, log.level)
        log.setLevel(logging.DEBUG)
        with mock.patch.object(log, "handle", self.block):
            self.renew_and_lose(lease)
            wait_for(lambda: "lost" in heard)

    def test_a_close_waits_for_queued_activities_and_log_messages(self):
        self.enterContext(mock.patch("holdfast._notices.FLUSH_S", 120, create=True))
        heard = []

        def hear(what):
            time.sleep(0.2)
            heard.append(what)

        lease = self.acquire(on_activity=lambda a: a.name or hear(a.kind))
        with mock.patch.object(logging.getLogger("holdfast"), "handle", lambda _: hear("log")):
            lease._hold.session._renew()
            self.client.close()
            self.assertEqual(set(heard), {"renewed", "log"})

    def test_a_close_gives_up_on_a_hook_that_blocks(self):
        lease = self.acquire(on_activity=lambda a: a.name or self.block())
        lease._hold.session._renew()
        self.client.close()

    def outlast_source(self, lease):
        with self.assertLogs("holdfast", "WARNING") as logs:
            self.renew_and_lose(lease)
            wait_for(lambda: "does not return" in "".join(logs.output))
        self.assertEqual(self.node.last_token, "Bearer old")
        self.gate.set()
        wait_for(lambda: self.client.get("a") and self.node.last_token == "Bearer new")

    def test_a_token_function(self):
        self.outlast_source(self.acquire(token=lambda: self.block() if self.skipped else "old"))

    def token_file(self):
        file = Path(self.enterContext(tempfile.TemporaryDirectory()), "token")
        file.write_text("old")
        return file

    def test_a_token_file(self):
        lease = self.acquire(token_file=(file := self.token_file()))
        file.write_text("changed")
        with mock.patch.object(Path, "open", lambda *_: io.BytesIO(self.block().encode())):
            self.outlast_source(lease)

    def test_a_missing_file_gives_one_warning(self):
        self.enterContext(mock.patch("holdfast._notices.REPEAT_S", 86_400))
        self.acquire(token_file=(file := self.token_file())).release()
        file.unlink()
        with self.assertLogs("holdfast", "WARNING") as logs:
            for _ in range(20):
                self.client.get("a")
            wait_for(lambda: logs.output)
        self.assertEqual(["No such file" in line for line in logs.output], [True])
