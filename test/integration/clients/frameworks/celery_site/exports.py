"""The work that the guide's example of tickets leaves to its reader. The test decides its end."""

import redis
from celery import current_app


def _store():
    return redis.Redis.from_url(current_app.conf.broker_url, socket_timeout=None)


def is_exported(order_id):
    with _store() as store:
        return store.exists(f"exported/{order_id}")


def write_export(order_id, lease):
    with _store() as store:
        store.rpush(f"tokens/{order_id}", lease.token)
        if store.blpop(f"outcomes/{order_id}")[1] == b"fail":
            raise OSError("the disk is full")
        store.incr(f"exported/{order_id}")
