"""Run by guides.test.ts, which replaces the two addresses."""

import asyncio
import unittest

import psycopg
import psycopg2

import holdfast
from holdfast.postgres import guard, guard_async

DATABASE = "postgres://localhost/app"
SHOW_IDLE = "SHOW idle_in_transaction_session_timeout"
raises = unittest.TestCase().assertRaisesRegex


async def check_async(stale, lease):
    async with await psycopg.AsyncConnection.connect(DATABASE) as db:
        with raises(holdfast.BadRequest, "guard_async"):
            guard(db.cursor(), lease)
        with psycopg.connect(DATABASE) as other, raises(holdfast.BadRequest, "not asynchronous"):
            await guard_async(other.cursor(), lease)
        await guard_async(db.cursor(), lease)
        assert await (await db.execute(SHOW_IDLE)).fetchone() == ("10s",)
        with raises(holdfast.StaleToken, "newer token"):
            await guard_async(db.cursor(), stale)


with holdfast.Client("http://127.0.0.1:7501") as client:
    stale = client.acquire("it's 100%s")
    stale.release()
    lease = client.acquire(["first", stale.name])
    for driver in (psycopg, psycopg2):
        db = driver.connect(DATABASE)
        guard(cursor := db.cursor(), lease)
        cursor.execute(SHOW_IDLE)
        assert cursor.fetchone() == ("10s",)
        db.commit()
        with raises(holdfast.StaleToken, "newer token"):
            guard(db.cursor(), stale)
        db.rollback()
        with raises(holdfast.BadRequest, "semaphore"):
            guard(db.cursor(), client.acquire("pool", capacity=2))
        with raises(holdfast.BadRequest, "not on"):
            guard(db.cursor(), lease, "another")
        db.autocommit = True
        with raises(holdfast.BadRequest, "needs a transaction"):
            guard(db.cursor(), lease)
    asyncio.run(check_async(stale, lease))
print("checked")
