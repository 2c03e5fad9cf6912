"""Runs the example in the given package, with the protocol of example-holder.ts."""

import importlib
import sys

import holdfast

debit = importlib.import_module(sys.argv[1]).prepare(*sys.argv[2:])
print("holder ready", flush=True)
for account_id in map(int, sys.stdin):
    try:
        debit(account_id)
        result = "ok"
    except holdfast.StaleToken:
        result = "stale"
    except Exception as error:
        result = f"failed: {error!r}"
    print("result", account_id, result, flush=True)
