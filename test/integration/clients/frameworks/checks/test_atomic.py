"""The client refuses a lock inside Django's `atomic`, but not inside a test's own transaction."""

import asyncio

import django
from django.conf import settings
from django.db import connections, transaction
from django.http import HttpResponse
from django.test import TestCase, TransactionTestCase
from django.urls import path

import holdfast
from holdfast.testing import FakeNode

with FakeNode() as early:
    early.client().acquire("before Django has settings").release()

SQLITE = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
settings.configure(
    DATABASES={"default": SQLITE | {"ATOMIC_REQUESTS": True}, "other": dict(SQLITE)},
    ROOT_URLCONF=__name__,
    ALLOWED_HOSTS=["testserver"],
    SECRET_KEY="of a test",
)
django.setup()


def view(request, locks):
    with locks[0].lock("a"):
        return HttpResponse()


clients = []
urlpatterns = [
    path("atomic", view, {"locks": clients}),
    path("plain", transaction.non_atomic_requests(lambda request: view(request, clients))),
]


class Cases:
    databases = {"default", "other"}

    def setUp(self):
        self.node = self.enterContext(FakeNode())
        self.locks = self.node.client()
        clients[:] = [self.locks]

    def test_every_acquire_is_refused_on_every_database(self):
        ticket = self.locks.acquire("passed", detachable=True).detach()
        for alias in self.databases:
            for call in (
                lambda: self.locks.acquire("a"),
                lambda: self.locks.try_acquire("a"),
                lambda: self.locks.elect("a", "me"),
                lambda: self.locks.lead("a", "me", print),
                lambda: self.locks.resume(ticket),
                self.locks.locked("a", skip_if_busy=True)(lambda: None),
                self.locks.lock("a", reentrant=True)(lambda: None),
            ):
                with transaction.atomic(alias):
                    self.assertRaisesRegex(holdfast.BadRequest, "within_transaction=True", call)
                    self.assertFalse(transaction.get_rollback(alias))
        with transaction.atomic():
            self.locks.resume(ticket, within_transaction=True).release()

    def test_a_lock_around_the_transaction_its_reentry_and_the_option_pass(self):
        with self.locks.lock("a"), transaction.atomic():
            with (
                self.locks.lock("a", reentrant=True),
                self.locks.lock("b", within_transaction=True),
            ):
                self.node.hold("c")

    def test_the_check_sends_no_query(self):
        with self.assertNumQueries(0), self.locks.lock("a"):
            pass

    def test_atomic_requests_is_a_transaction(self):
        with self.assertLogs("django.request"):
            self.assertRaises(holdfast.BadRequest, self.client.get, "/atomic")
        self.assertEqual(self.client.get("/plain").status_code, 200)

    def test_a_task_can_lock(self):
        async def main():
            connections["default"]
            async with self.node.async_client().lock("a"):
                pass

        asyncio.run(main())


class InTestCase(Cases, TestCase):
    def test_a_failed_transaction_of_the_test_stays_failed(self):
        transaction.set_rollback(True)
        self.locks.acquire("a").release()
        self.assertTrue(transaction.get_rollback())


class WithoutTransaction(Cases, TransactionTestCase):
    pass
