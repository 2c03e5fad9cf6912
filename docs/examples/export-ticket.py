"""A request takes a lock, and passes it to a Celery task as a ticket.

The rules are in docs/guide/patterns.md#passing-a-lock-on

- If the lock is taken or the work fails, Celery retries the task for about two hours. If you
  narrow `autoretry_for`, keep `holdfast.HoldfastError` in it.
- Celery drops a job whose worker dies, unless you set `acks_late` and `reject_on_worker_lost`.
  It also drops a job whose retry it cannot queue.
- `argsrepr` keeps the ticket, which is a secret, out of Celery's logs and events. A retry does
  not inherit it. RQ logs a job's arguments too, unless you give `enqueue` a `description`.
"""

from contextlib import suppress

from celery import Celery

import holdfast

app = Celery(broker="redis://localhost")
client = holdfast.Client(["http://127.0.0.1:7501"])
HIDE_ARGS = {"argsrepr": "(hidden)"}


def start_export(order_id):
    with client.lock(f"exports/{order_id}", wait=0, ttl=600, detachable=True) as lease:
        ticket = lease.detach()
    try:
        export.apply_async([order_id, ticket], **HIDE_ARGS)
    except BaseException:
        with suppress(holdfast.HoldfastError):
            client.resume(ticket).release()
        raise


@app.task(autoretry_for=[Exception], retry_backoff=True, max_retries=30, retry_kwargs={**HIDE_ARGS})
def export(order_id, ticket):
    try:
        lease = client.resume(ticket)
    except holdfast.StaleTicket:  # The job is late, retried or delivered twice.
        lease = client.acquire(f"exports/{order_id}", wait=0)
    with lease:
        if not is_exported(order_id):
            write_export(order_id, lease)


def is_exported(order_id):
    raise NotImplementedError("Read from your data whether the work is done.")


def write_export(order_id, lease):
    raise NotImplementedError("Do the work, and write through a guard.")
