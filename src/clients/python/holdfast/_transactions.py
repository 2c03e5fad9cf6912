"""Refuses a lock that would be released before the commit of the transaction around it."""

import sys

from ._errors import BadRequest


def refuse_in_transaction(name: str) -> None:
    """Raise inside Django's `atomic`, but not for the blocks that a `TestCase` puts around a test.

    A durable block makes just that distinction. Without a savepoint, it sends no query.
    """
    transaction = sys.modules.get("django.db.transaction")
    if not hasattr(transaction, "atomic") or not sys.modules["django.conf"].settings.configured:
        return
    assert transaction is not None
    options = {"initialized_only": True} if sys.modules["django"].VERSION >= (4, 1) else {}
    for connection in transaction.connections.all(**options):
        if connection.in_atomic_block:
            try:
                with transaction.atomic(connection.alias, savepoint=False, durable=True):
                    pass
            except RuntimeError:
                raise BadRequest(
                    f"{name} would be released before Django commits the transaction on "
                    f"{connection.alias!r}, which loses updates; take the lock outside atomic() "
                    "and ATOMIC_REQUESTS, or give within_transaction=True if the lock does not "
                    "protect that transaction's data"
                ) from None
