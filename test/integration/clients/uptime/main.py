"""Prints the tokens of three leases, and those that a watch and a read show. It takes a URL."""

import sys

import holdfast

FORTY_DAYS = 40 * 86_400


def main() -> None:
    with holdfast.Client(sys.argv[1]) as client:
        names = ["job/a", "job/b", "job/c"]
        leases = [client.acquire(name, wait=None, max_hold=FORTY_DAYS) for name in names]
        for lease in leases:
            print(lease.token)
        with client.watch_prefix("job/", revision=leases[0].token) as watch:
            for lease, event in zip(leases, watch, strict=False):
                print(event.token)
                lease.check()
        print(client.get("job/c").holders[0].token)


main()
