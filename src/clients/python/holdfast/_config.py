"""A client's endpoints and credentials, from its arguments and the environment."""

import ipaddress
import logging
import os
import re
import ssl
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Generic, NamedTuple, TypedDict, TypeVar
from urllib.parse import urlsplit

from . import _clock
from ._activity import Activity
from ._arguments import DAY_S, Duration, check_keywords, flag, plain_function, seconds
from ._errors import BadRequest, Unauthenticated

log = logging.getLogger("holdfast")
T = TypeVar("T")
FileName = str | os.PathLike[str]
Endpoints = str | Iterable[str] | None

HTTP_PORT_OFFSET = 100
"""By default, a node's HTTP port is this far above its client port."""
RELOAD_S = 1
"""Files that stay unusable are read again this often."""
_FILE_BYTES_MAX = 4 << 20


class ClientOptions(TypedDict, total=False):
    """The keyword arguments of a client. Files are read again when they change.

    Times are seconds or a `timedelta`. These are the defaults:
    - `timeout`: 10 s for each request, besides its wait.
    - `drain_timeout`: 0. It is at most 24 h.
    - `token` (a string or a function), or `token_file`: HOLDFAST_AUTH_TOKEN.
    - `ca_file`: HOLDFAST_TLS_CA, or else the system's CAs.
    - `cert_file`, `key_file`: HOLDFAST_TLS_CERT and HOLDFAST_TLS_KEY.
    - `ssl_context` (in place of those three files), `on_activity`: none.
    - `allow_plaintext_token`, `ignore_environment`: false.
    """

    timeout: Duration
    """How long a call tries to reach the cluster, besides its wait. The default is 10 seconds."""
    drain_timeout: Duration
    """How long `close` lets holders finish before it tells them. The default is 0."""
    token: str | Callable[[], str] | None
    """A function is called for each request, from any thread, so it should cache its token."""
    token_file: FileName | None
    ca_file: FileName | None
    cert_file: FileName | None
    key_file: FileName | None
    allow_plaintext_token: bool
    """Send the token without TLS even beyond loopback."""
    ssl_context: ssl.SSLContext | None
    """Your own TLS settings, in place of the three files."""
    on_activity: Callable[[Activity], object] | None
    """Hears of acquires, releases, renewals and losses, from any thread. It must not block."""
    ignore_environment: bool
    """Read no HOLDFAST_ variable."""


class Endpoint(NamedTuple):
    scheme: str
    host: str
    port: int
    prefix: str

    def __str__(self) -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{self.scheme}://{host}:{self.port}{self.prefix}"

    def is_loopback(self) -> bool:
        try:
            return ipaddress.ip_address(self.host).is_loopback
        except ValueError:
            return self.host == "localhost"


class Reloaded(Generic[T]):
    """A value that is made from files. While they are half replaced, the last good one stays."""

    def __init__(self, files: Iterable[FileName | None], load: Callable[[], T]) -> None:
        self._files = [file for file in files if file]
        self._load = load
        self.is_fixed, self.fault = not self._files, ""
        self._failures, self._retry_at = 0, 0.0
        try:
            self._current = (self._version(), load())
        except (OSError, ValueError) as error:
            raise BadRequest(f"cannot use {self._files}: {error}") from error

    def _version(self) -> object:
        return [(each.st_ino, each.st_ctime_ns, each.st_size) for each in map(os.stat, self._files)]

    @property
    def last(self) -> T:
        return self._current[1]

    def has_last(self) -> bool:
        return self._current[0] is not None

    def get(self) -> T:
        try:
            version = self._version()
            if version != self._current[0] or (self._failures and _clock.now() >= self._retry_at):
                self._current = (version, self._current[1])
                self._current = (version, self._load())
                self._failures, self.fault = 0, ""
        except (OSError, ValueError) as error:
            # A read can fail although the file is sound, for example when descriptors run out.
            self._retry_at = _clock.now() + (RELOAD_S if self._failures else 0)
            self._failures += 1
            self.fault = f"cannot reload {self._files}: {error}"
        return self._current[1]

    def forget(self) -> None:
        """Make the value again at its next use."""
        self._current = (None, self._current[1])


class TokenFunction:
    """The caller's own source of tokens. While it fails, its last token stays in use."""

    def __init__(self, function: Callable[[], object]) -> None:
        plain_function("a token that is not text", function)
        self._function, self.last = function, ""
        self.is_fixed, self.fault = False, ""

    def has_last(self) -> bool:
        return bool(self.last)

    def get(self) -> str:
        try:
            token = _token(self._function())
        except Exception as error:
            self.fault = message = f"the token function failed: {error!r}"
            if not self.last:
                raise Unauthenticated(message, {"code": Unauthenticated.code}) from error
            return self.last
        self.last, self.fault = token, ""
        return token


def _token(given: object) -> str:
    if isinstance(given, str) and re.fullmatch("[!-~]+", given.strip()):
        return given.strip()
    raise BadRequest("the token must be one word of printable ASCII")


def _stored_token(given: object, file: str | None) -> Reloaded[str]:
    fixed = "" if given is None else _token(given)
    return Reloaded([file], lambda: _token(_read_text(file)) if file else fixed)


def _read_text(file: str) -> str:
    """Read a bounded amount, because the path may be that of a dump."""
    with Path(file).open("rb") as source:
        data = source.read(_FILE_BYTES_MAX + 1)
    if len(data) > _FILE_BYTES_MAX:
        raise BadRequest(f"{file} is larger than {_FILE_BYTES_MAX >> 20} MiB")
    if re.search(rb"\0[\t-~]\0", data):  # ASCII in UTF-16, with or without a mark.
        raise BadRequest(f"{file} is UTF-16; save it as UTF-8")
    return data.decode("utf-8-sig", "replace")


def _file(what: str, given: object) -> str | None:
    if given is None:
        return None
    if not given or not isinstance(given, str | os.PathLike):
        raise BadRequest(f"{what} must be the path of a file")
    if "-----BEGIN" in str(given):
        raise BadRequest(f"{what} must be the path of a file, and not its content")
    return os.path.abspath(given)


def _tls_context(ca: str | None, cert: str | None, key: str | None) -> ssl.SSLContext:
    for file in (ca, cert, key):
        if file and Path(file).is_file():  # A pipe can be read only once.
            _read_text(file)  # OpenSSL's error would name neither the file nor its encoding.
    try:
        context = ssl.create_default_context(cafile=ca)
    except ssl.SSLError as error:
        raise BadRequest("the CA file has no certificate in PEM format") from error
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    if cert:
        # Without a password, OpenSSL would ask for that of an encrypted key at the terminal.
        try:
            context.load_cert_chain(cert, key, password="")
        except ssl.SSLError as error:
            raise BadRequest("the certificate and key are no unencrypted pair in PEM") from error
    return context


class Config:
    def __init__(self, endpoints: Endpoints, options: ClientOptions) -> None:
        check_keywords(options, ClientOptions.__annotations__)
        self.timeout = seconds("timeout", options.get("timeout", 10), 0.001, DAY_S)
        self.drain_timeout = seconds("drain_timeout", options.get("drain_timeout", 0), 0, DAY_S)
        self._ignores_variables = flag("ignore_environment", options.get("ignore_environment"))
        self._allows_plain = flag("allow_plaintext_token", options.get("allow_plaintext_token"))
        self.on_activity = options.get("on_activity")
        if self.on_activity is not None:
            plain_function("on_activity", self.on_activity)
        token, context = options.get("token"), options.get("ssl_context")
        token_file, ca, cert, key = (
            _file(name, options.get(name))
            for name in ("token_file", "ca_file", "cert_file", "key_file")
        )
        if context is None:
            ca = ca or _file("HOLDFAST_TLS_CA", self._variable("HOLDFAST_TLS_CA"))
        elif not hasattr(context, "wrap_socket"):
            raise BadRequest("ssl_context must be an ssl.SSLContext")
        elif ca or cert or key:
            raise BadRequest("give either ssl_context or ca_file, cert_file and key_file")
        # Credentials come from one source, so that a variable cannot change the principal.
        if token is None and not (token_file or cert or key or context):
            token = self._variable("HOLDFAST_AUTH_TOKEN")
            names = ("HOLDFAST_TLS_CERT", "HOLDFAST_TLS_KEY")
            cert, key = (_file(name, self._variable(name)) for name in names)
        if token is not None and token_file:
            raise BadRequest("give either token or token_file")
        if bool(cert) != bool(key):
            raise BadRequest("a client certificate needs both cert_file and key_file")
        self.token = TokenFunction(token) if callable(token) else _stored_token(token, token_file)
        self.has_token = token is not None or bool(token_file)
        self.can_change = callable(token) or bool(token_file or cert)
        """True if a credential that the cluster refuses may be replaced."""
        self._needs_tls = bool(ca or cert or context)
        self.endpoints = self._endpoints(endpoints)
        has_tls = any(each.scheme == "https" for each in self.endpoints)
        self.tls = Reloaded(
            [ca, cert, key], lambda: context or (_tls_context(ca, cert, key) if has_tls else None)
        )

    def _variable(self, name: str) -> str | None:
        return None if self._ignores_variables else os.environ.get(name) or None

    def report(self, activity: Activity) -> None:
        try:
            if self.on_activity:
                self.on_activity(activity)
        except Exception:
            log.exception("on_activity failed")

    def _endpoints(self, given: Endpoints) -> list[Endpoint]:
        offset = 0
        if given is None and (given := self._variable("HOLDFAST_HTTP_ENDPOINTS")) is None:
            given, offset = self._variable("HOLDFAST_ENDPOINTS"), HTTP_PORT_OFFSET
        if isinstance(given, str):
            given = given.replace(",", " ").split()
        if not isinstance(given, Iterable) or not (given := list(given)):
            raise BadRequest("give the nodes' HTTP endpoints, or set HOLDFAST_ENDPOINTS")
        scheme = "https" if self._needs_tls else "http"
        return list(dict.fromkeys(self.endpoint(each, scheme, offset) for each in given))

    def endpoint(self, given: str, scheme: str, port_offset: int = 0) -> Endpoint:
        """Parse a URL, or else a HOST:PORT, to which the other two arguments apply."""
        if "@" in str(given):
            raise BadRequest("an endpoint must not contain credentials; give a token instead")
        invalid = BadRequest(f"the endpoint {given!r} is not like http://10.0.0.1:7501")
        if not isinstance(given, str) or re.search("[^!-~]|[?#,]", given):
            raise invalid
        try:
            url = urlsplit(given if "://" in given else f"{scheme}://{given}")
            port = {"http": 80, "https": 443}[url.scheme] if "://" in given else 0
            if url.port is not None:
                port = url.port + (0 if "://" in given else port_offset)
        except (KeyError, ValueError):
            raise invalid from None
        if not url.hostname or not 0 < port < 65536:
            raise invalid
        endpoint = Endpoint(url.scheme, url.hostname, port, url.path.rstrip("/"))
        if url.scheme == "http" and self._needs_tls:
            raise BadRequest(f"a CA or certificate is configured, so {endpoint} must use https")
        is_exposed = url.scheme == "http" and not endpoint.is_loopback()
        if is_exposed and self.has_token and not self._allows_plain:
            advice = "use https, or set allow_plaintext_token"
            raise BadRequest(f"the token would go to {endpoint} in plain text; {advice}")
        return endpoint
