"""Configures Django for the example, which the test writes to example.py."""

from urllib.parse import urlsplit

import django
from django.conf import settings
from django.db import close_old_connections


class Router:
    def db_for_read(self, model, **hints):
        return "replica"


def prepare(url, replica=None):
    """A `replica` is a schema with a copy of the table, which never catches up."""
    address = urlsplit(url)
    database = {
        "ENGINE": "django.db.backends.postgresql",
        "HOST": address.hostname,
        "PORT": address.port,
        "USER": address.username,
        "NAME": "postgres",
    }
    databases = {
        "default": database,
        "replica": database | {"OPTIONS": {"options": f"-c search_path={replica}"}},
    }
    routers = [Router()] if replica else []
    settings.configure(DATABASES=databases, DATABASE_ROUTERS=routers, INSTALLED_APPS=[__name__])
    django.setup()
    from .example import debit

    def request(account_id):
        close_old_connections()
        debit(account_id)

    return request
