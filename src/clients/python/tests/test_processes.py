import signal
import subprocess
import sys
from pathlib import Path

from fake_node import NodeTest, wait_for

PRELUDE = """
import holdfast, os, signal, sys
holdfast._transport.ATTEMPT_S = holdfast._cleanup.CLOSE_S = 120
client = holdfast.Client(sys.argv[1], timeout=600)
"""
FORK = """
lease = client.acquire("parent")
if os.fork() == 0:
    try:
        lease.release()
    except holdfast.LeaseLost:
        print(lease.state, client.acquire("child").state, flush=True)
    client.close(release_all=True)
    sys.exit()
os.wait()
print(lease.state, client.acquire("later").state)
"""
WITHOUT_HOOKS = "import os, threading, logging, random; os.register_at_fork = lambda **_: None"
INTERRUPTED = """
signal.signal(signal.SIGINT, signal.default_int_handler)
# Python misses a signal that comes just before a blocking call, until that call is interrupted.
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.1, 0.1)
try:
    client.acquire("a", wait=None)
except KeyboardInterrupt:
    signal.setitimer(signal.ITIMER_REAL, 0)
    print(input())
"""
FIRST_IN_FINALIZER = """
import os
class Job:
    def __del__(self, client=client, write=os.write):
        with client.lock("a") as lease:
            write(1, lease.state.encode())
job = Job()
"""
FINALIZER = """
class Service:
    def __init__(self):
        self.client, self.lease = client, client.acquire("a")
        self.lease.on_lost(print)

    def __del__(self):
        self.client.close(release_all=True)

service = Service()
"""
DOUBLE_IN_FINALIZER = """
from holdfast.testing import FakeNode

class Fixture:
    def __init__(self):
        self.node = FakeNode()
        self.lease = self.node.client().acquire("a")

    def __del__(self):
        self.node.close()
        os.write(1, b"closed")

fixture = Fixture()
"""


class Processes(NodeTest):
    def start(self, program, before=""):
        words = [sys.executable, "-B", "-c", before + PRELUDE + program, self.node.url]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        child = subprocess.Popen(words, cwd=Path(__file__).parents[1], text=True, **pipes)
        self.addCleanup(child.kill)
        return child

    def test_a_held_lease_does_not_keep_the_interpreter_alive(self):
        child = self.start("print(client.acquire('a').state)")
        self.assertEqual((child.communicate()[0], child.returncode), ("held\n", 0))

    def test_a_close_in_a_finalizer_at_the_exit_frees_the_locks(self):
        child = self.start(FINALIZER)
        child.communicate(timeout=120)
        self.assertEqual(
            (child.returncode, self.node.saw("DELETE")), (0, ["DELETE /v1/sessions/s1"])
        )

    def test_without_release_all_that_close_leaves_them_to_expire(self):
        child = self.start(FINALIZER.replace("release_all=True", ""))
        child.communicate(timeout=120)
        self.assertEqual((child.returncode, self.node.saw("DELETE")), (0, []))

    def test_the_first_call_may_come_from_a_finalizer_at_the_exit(self):
        self.assertEqual(self.start(FIRST_IN_FINALIZER).communicate(timeout=120)[0], "held")

    def test_the_test_double_can_be_closed_there_too(self):
        self.assertEqual(self.start(DOUBLE_IN_FINALIZER).communicate(timeout=120)[0], "closed")

    def test_a_build_of_python_may_lack_the_name_of_the_clock(self):
        without = "import time; vars(time).pop('CLOCK_BOOTTIME', None)"
        child = self.start("print(client.acquire('a').state)", before=without)
        self.assertEqual(child.communicate()[0], "held\n")

    def test_a_child_has_its_own_session_and_leaves_that_of_its_parent_alone(self):
        self.assertEqual(self.start(FORK).communicate()[0], "lost held\nheld held\n")
        self.assertEqual(self.node.saw("DELETE"), ["DELETE /v1/sessions/s3"])

    def test_the_same_holds_after_a_fork_that_runs_no_hooks(self):
        child = self.start(FORK, before=WITHOUT_HOOKS)
        self.assertEqual(child.communicate()[0], "lost held\nheld held\n")
        self.assertEqual(self.node.saw("DELETE"), ["DELETE /v1/sessions/s3"])

    def test_an_interrupted_wait_is_cancelled(self):
        self.hold_back("acquire")
        child = self.start(INTERRUPTED)
        wait_for(lambda: self.node.saw("acquire"))
        child.send_signal(signal.SIGINT)
        wait_for(lambda: self.node.saw("DELETE /v1/requests/"))
        self.assertEqual(child.communicate("went on\n")[0], "went on\n")
