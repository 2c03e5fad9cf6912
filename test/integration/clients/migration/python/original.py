"""The job on python-redis-lock. `jobs.ts` describes the arguments and the lines."""

import sys

from redis import Redis
from redis_lock import Lock, NotAcquired

endpoint, name, mode, ttl = *sys.argv[1:4], int(sys.argv[4])
redis = Redis.from_url(f"redis://{endpoint}", socket_timeout=None)

if mode == "try":
    print("free" if Lock(redis, name, expire=ttl).acquire(blocking=False) else "busy")
elif mode == "forget":
    Lock(redis, name, expire=ttl).acquire()
    print("holding")
    input()
else:
    try:
        with Lock(redis, name, expire=ttl, auto_renewal=True):
            print("holding")
            while input() == "step":
                print("wrote")
        print("released")
    except NotAcquired:
        print("failed")
