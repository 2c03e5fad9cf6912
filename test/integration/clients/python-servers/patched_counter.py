"""The same application, with gevent's patches applied in the master already."""

from gevent import monkey

monkey.patch_all()

from counter import application  # noqa: E402, F401
