"""Celery, with a broker in the working directory. As a program, it sends that many tasks."""

import sys

from celery import Celery

app = Celery(broker="filesystem://")
folders = {"data_folder_in": "queue", "data_folder_out": "sent"}
app.conf.broker_transport_options = folders | {"polling_interval": 0.05}
# With this broker, a worker that has used up its prefetch asks again only after two seconds.
app.conf.worker_prefetch_multiplier = 0

if __name__ == "__main__":
    for _ in range(int(sys.argv[1])):
        app.send_task("increment")
else:
    import counter

    app.task(name="increment")(counter.increment)
