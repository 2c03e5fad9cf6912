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

from ._arguments import DAY_S, Duration, check_keywords, flag, seconds
from ._errors import BadRequest

log = logging.getLogger("holdfast")
T = TypeVar("T")
FileName = str | os.PathLike[str]
Endpoints = str | Iterable[str] | None

HTTP_PORT_OFFSET = 100
"""By default, a node's HTTP port is this far above its client port."""


class ClientOptions(TypedDict, total=False):
    """The keyword arguments of a client. Files are read again when they change."""

    timeout: Duration
    """How long a call tries to reach the cluster, besides its wait. The default is 10 seconds."""
    token: str | None
    token_file: FileName | None
    ca_file: FileName | None
    cert_file: FileName | None
    key_file: FileName | None
    allow_plaintext_token: bool
    """Send the token without TLS even beyond loopback."""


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
        try:
            self._current = (self._version(), load())
        except (OSError, ValueError) as error:
            raise BadRequest(f"cannot use {self._files}: {error}") from error

    def _version(self) -> object:
        return [(each.st_ino, each.st_ctime_ns, each.st_size) for each in map(os.stat, self._files)]

    def get(self) -> T:
        try:
            if (version := self._version()) != self._current[0]:
                self._current = (version, self._current[1])
                self._current = (version, self._load())
        except (OSError, ValueError) as error:
            log.info("cannot reload %s, so the former content stays: %s", self._files, error)
        return self._current[1]


def _token(given: object) -> str:
    if isinstance(given, str) and re.fullmatch("[!-~]+", given.strip()):
        return given.strip()
    raise BadRequest("the token must be one word of printable ASCII")


def _file(what: str, given: object) -> str | None:
    if given is None:
        return None
    if not given or not isinstance(given, str | os.PathLike):
        raise BadRequest(f"{what} must be the path of a file")
    if "-----BEGIN" in str(given):
        raise BadRequest(f"{what} must be the path of a file, and not its content")
    return os.path.abspath(given)


def _tls_context(ca: str | None, cert: str | None, key: str | None) -> ssl.SSLContext:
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


def _variable(name: str) -> str | None:
    return os.environ.get(name) or None


class Config:
    def __init__(self, endpoints: Endpoints, options: ClientOptions) -> None:
        check_keywords(options, ClientOptions.__annotations__)
        self.timeout = seconds("timeout", options.get("timeout", 10), 0.001, DAY_S)
        token = options.get("token")
        token_file, ca, cert, key = (
            _file(name, options.get(name))
            for name in ("token_file", "ca_file", "cert_file", "key_file")
        )
        ca = ca or _file("HOLDFAST_TLS_CA", _variable("HOLDFAST_TLS_CA"))
        # Credentials come from one source, so that a variable cannot change the principal.
        if token is None and not (token_file or cert or key):
            token = _variable("HOLDFAST_AUTH_TOKEN")
            cert, key = (_file(n, _variable(n)) for n in ("HOLDFAST_TLS_CERT", "HOLDFAST_TLS_KEY"))
        if token is not None and token_file:
            raise BadRequest("give either token or token_file")
        if bool(cert) != bool(key):
            raise BadRequest("a client certificate needs both cert_file and key_file")
        fixed = "" if token is None else _token(token)
        self.token = Reloaded(
            [token_file],
            lambda: _token(Path(token_file).read_text("utf-8-sig")) if token_file else fixed,
        )
        self._needs_tls = bool(ca or cert)
        self._allows_plain = flag("allow_plaintext_token", options.get("allow_plaintext_token"))
        self.endpoints = self._endpoints(endpoints)
        has_tls = any(each.scheme == "https" for each in self.endpoints)
        self.tls = Reloaded(
            [ca, cert, key], lambda: _tls_context(ca, cert, key) if has_tls else None
        )

    def _endpoints(self, given: Endpoints) -> list[Endpoint]:
        offset = 0
        if given is None and (given := _variable("HOLDFAST_HTTP_ENDPOINTS")) is None:
            given, offset = _variable("HOLDFAST_ENDPOINTS"), HTTP_PORT_OFFSET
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
        if is_exposed and self.token.get() and not self._allows_plain:
            advice = "use https, or set allow_plaintext_token"
            raise BadRequest(f"the token would go to {endpoint} in plain text; {advice}")
        return endpoint
