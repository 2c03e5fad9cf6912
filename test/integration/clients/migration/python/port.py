"""The job of original.py, ported by the migration guide."""

import sys

import holdfast

endpoint, name, mode, ttl = *sys.argv[1:4], int(sys.argv[4])
client = holdfast.Client([endpoint])

if mode == "try":
    print("free" if client.try_acquire(name, max_hold=ttl) else "busy")
elif mode == "forget":
    client.acquire(name, max_hold=ttl, wait=None)
    print("holding")
    input()
else:
    try:
        with client.lock(name, ttl=ttl, wait=None) as lease:
            print("holding")
            while input() == "step":
                try:
                    lease.check()
                except holdfast.LeaseLost:
                    print("stopped")
                    break
                print("wrote")
        print("released")
    except holdfast.LeaseLost:
        print("failed")
