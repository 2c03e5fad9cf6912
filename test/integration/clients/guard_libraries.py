"""The guard with SQLAlchemy 1.4 or 2, and asyncpg. It takes the addresses of node and database."""

import asyncio
import sys
import unittest
from unittest import mock

import asyncpg
import sqlalchemy
from sqlalchemy import create_engine, text
from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session, create_async_engine
from sqlalchemy.orm import Session, declarative_base, scoped_session

import holdfast
from holdfast.postgres import guard, guard_async

URL, ADDRESS = sys.argv.pop(1), sys.argv.pop(1)
STALE = holdfast.StaleToken, "newer token"
NO_TRANSACTION = holdfast.BadRequest, "needs a transaction"
SHOW_IDLE = "SHOW idle_in_transaction_session_timeout"
LOCK_MARK = "SELECT 1 FROM holdfast.marks WHERE lock_name = :name FOR UPDATE NOWAIT"


class Account(declarative_base()):
    __tablename__ = "accounts"
    id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)


class Guards(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        client = self.enterContext(holdfast.Client(URL))
        self.name = f"it's 100%s :name $1 {self.id()}"
        self.stale = client.acquire(self.name)
        self.stale.release()
        self.lease = client.acquire([f"first {self.id()}", self.name])
        # After a restore, tokens need more than 32 bits.
        self.enterContext(mock.patch.object(self.lease, "token", self.lease.token + 2**50))
        self.engine = create_engine(f"postgresql+psycopg2://{ADDRESS}")
        self.addCleanup(self.engine.dispose)

    def async_engine(self, **options):
        engine = create_async_engine(f"postgresql+asyncpg://{ADDRESS}", **options)
        self.addAsyncCleanup(engine.dispose)
        return engine

    def assert_later_holders_wait(self):
        with self.engine.connect() as other, self.assertRaisesRegex(Exception, "obtain lock"):
            other.execute(text(LOCK_MARK), {"name": self.name})

    def check(self, db):
        with db.begin():
            guard(db, self.lease)
        with db.begin():
            guard(db, self.lease, self.name)
            self.assert_later_holders_wait()
        with self.assertRaisesRegex(*STALE), db.begin():
            guard(db, self.stale)

    async def check_async(self, db, begin):
        with self.assertRaisesRegex(holdfast.BadRequest, "guard_async"):
            guard(db, self.lease)
        async with begin():
            await guard_async(db, self.lease)
            if hasattr(db, "fetchval"):
                self.assertEqual(await db.fetchval(SHOW_IDLE), "10s")
            else:
                self.assertEqual(await db.scalar(text(SHOW_IDLE)), "10s")
        async with begin():
            await guard_async(db, self.lease, self.name)
            self.assert_later_holders_wait()
        with self.assertRaisesRegex(*STALE):
            async with begin():
                await guard_async(db, self.stale)

    def test_limits_last_only_as_long_as_needed_and_keep_those_of_the_user(self):
        idle = "idle_in_transaction_session_timeout"
        show = text(f"SELECT current_setting('lock_timeout'), current_setting('{idle}')")
        with self.engine.connect() as db:
            for own, option, wanted in (
                ("0", None, "10s"),
                ("1h", None, "10s"),
                ("9s", None, "9s"),
                ("9500ms", None, "9500ms"),
                ("0", 600, "10min"),
                ("9s", 600, "10min"),
            ):
                with db.begin():
                    db.execute(
                        text(f"SET LOCAL lock_timeout = '{own}'; SET LOCAL {idle} = '{own}'")
                    )
                    guard(db, self.lease, wait=300, idle_timeout=option)
                    self.assertEqual(tuple(db.execute(show).one()), (own, wanted))
            self.assertEqual(tuple(db.execute(show).one()), ("0", "0"))

    def test_the_wait_for_a_mark_is_bounded(self):
        with self.engine.begin() as first:
            guard(first, self.lease, idle_timeout=600)
            for own, wait in (("0", 0.001), ("1ms", None), ("0", None)):
                with self.assertRaisesRegex(Exception, "lock timeout"), self.engine.begin() as db:
                    db.execute(text(f"SET LOCAL lock_timeout = '{own}'"))
                    guard(db, self.lease, wait=wait)

    def test_a_paused_holder_does_not_block_the_next(self):
        with self.assertRaisesRegex(Exception, "idle-in-transaction|closed the connection"):
            with self.engine.begin() as paused:
                guard(paused, self.lease)
                with self.engine.begin() as db:
                    guard(db, self.lease, wait=120)

    def test_connection(self):
        with self.engine.connect() as connection:
            self.check(connection)

    def test_session(self):
        with Session(self.engine) as session:
            self.check(session)

    def test_scoped_session(self):
        self.check(scoped_session(lambda: Session(self.engine)))

    def test_a_session_begins_by_itself_and_flushes_nothing_ahead_of_the_guard(self):
        with Session(binds={Account: self.engine}, bind=self.engine) as session:
            session.add(Account(id=8))
            guard(session, self.lease)
            guard(session.connection(bind_arguments={"mapper": Account}), self.lease)
            self.assertEqual(len(session.new), 1)

    def test_sqlalchemy_outside_a_transaction(self):
        autocommit = self.engine.execution_options(isolation_level="AUTOCOMMIT")
        with autocommit.begin() as connection, Session(autocommit) as session:
            for db in (self.engine, connection, session):
                with self.subTest(db), self.assertRaisesRegex(*NO_TRANSACTION):
                    guard(db, self.lease)

    def test_a_connection_without_begin(self):
        with self.engine.connect() as connection:
            if sqlalchemy.__version__.startswith("1."):
                self.assertRaisesRegex(*NO_TRANSACTION, guard, connection, self.lease)
            else:
                guard(connection, self.lease)
                self.assertTrue(connection.in_transaction())

    async def test_async_connection(self):
        async with self.async_engine().connect() as connection:
            await self.check_async(connection, connection.begin)

    async def test_async_session(self):
        async with AsyncSession(self.async_engine()) as session:
            await self.check_async(session, session.begin)

    async def test_async_scoped_session(self):
        engine = self.async_engine()
        session = async_scoped_session(lambda: AsyncSession(engine), asyncio.current_task)
        await self.check_async(session, session.begin)

    async def test_async_sqlalchemy_outside_a_transaction(self):
        engine = self.async_engine(isolation_level="AUTOCOMMIT")
        async with engine.begin() as connection, AsyncSession(engine) as session:
            for db in (engine, connection, session):
                with self.subTest(db), self.assertRaisesRegex(*NO_TRANSACTION):
                    await guard_async(db, self.lease)

    async def test_a_blocking_session_is_not_awaited(self):
        with Session(self.engine) as session:
            with self.assertRaisesRegex(holdfast.BadRequest, "not asynchronous"):
                await guard_async(session, self.lease)

    async def test_asyncpg(self):
        db = await asyncpg.connect(f"postgresql://{ADDRESS}")
        self.addAsyncCleanup(db.close)
        await self.check_async(db, db.transaction)
        with self.assertRaisesRegex(*NO_TRANSACTION):
            await guard_async(db, self.lease)

    async def test_asyncpg_pool(self):
        async with asyncpg.create_pool(f"postgresql://{ADDRESS}", min_size=1) as pool:
            async with pool.acquire() as db:
                await self.check_async(db, db.transaction)
                async with db.transaction():
                    with self.assertRaisesRegex(*NO_TRANSACTION):
                        await guard_async(pool, self.lease)


unittest.main(testRunner=unittest.TextTestRunner(sys.stdout))
