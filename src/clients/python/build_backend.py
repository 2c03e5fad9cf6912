"""A PEP 517 build backend on the standard library, so that pip needs no package index.

`python3 build_backend.py DIRECTORY` writes the wheel and the source package, and prints their
names. The archives hold no file times, so the same sources give the same bytes.
"""

import base64
import calendar
import gzip
import hashlib
import io
import re
import stat
import sys
import tarfile
import tomllib
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
# In the name of a file, a hyphen ends the project's name (PEP 427 and PEP 625).
STEM = f"{re.sub(r'[-_.]+', '_', PROJECT['name'])}-{PROJECT['version']}"
TAG = "py3-none-any"
WHEEL = f"Wheel-Version: 1.0\nGenerator: holdfast\nRoot-Is-Purelib: true\nTag: {TAG}\n"
PACKAGE = ("holdfast/**/*.py", "holdfast/py.typed")
FILE_TIME = (2020, 1, 1, 0, 0, 0)


def _read(*patterns: str) -> dict[str, bytes]:
    paths = sorted(path for pattern in patterns for path in ROOT.glob(pattern))
    return {path.relative_to(ROOT).as_posix(): path.read_bytes() for path in paths}


def _licence() -> bytes:
    """A source package has its own copy. A clone has one at its root."""
    own = ROOT / "LICENSE"
    return (own if own.exists() else ROOT / "../../../LICENSE").read_bytes()


def _metadata() -> bytes:
    fields = [
        ("Metadata-Version", "2.4"),
        ("Name", PROJECT["name"]),
        ("Version", PROJECT["version"]),
        ("Summary", PROJECT["description"]),
        ("License-Expression", PROJECT["license"]),
        ("License-File", "LICENSE"),
        ("Requires-Python", PROJECT["requires-python"]),
        *(("Classifier", classifier) for classifier in PROJECT["classifiers"]),
        *(("Project-URL", f"{label}, {url}") for label, url in PROJECT.get("urls", {}).items()),
        ("Description-Content-Type", "text/markdown"),
    ]
    head = "".join(f"{name}: {value}\n" for name, value in fields)
    return f"{head}\n".encode() + Path(ROOT, PROJECT["readme"]).read_bytes()


def _record_line(name: str, data: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
    return f"{name},sha256={digest},{len(data)}\n"


def _write_wheel(directory: str, contents: dict[str, bytes]) -> str:
    info = f"{STEM}.dist-info"
    files = {
        **contents,
        f"{info}/licenses/LICENSE": _licence(),
        f"{info}/METADATA": _metadata(),
        f"{info}/WHEEL": WHEEL.encode(),
    }
    record = "".join(_record_line(name, data) for name, data in files.items())
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()
    target = Path(directory, f"{STEM}-{TAG}.whl")
    with zipfile.ZipFile(target, "w") as archive:
        for name, data in files.items():
            entry = zipfile.ZipInfo(name, FILE_TIME)
            entry.external_attr = (stat.S_IFREG | 0o644) << 16
            archive.writestr(entry, data, zipfile.ZIP_DEFLATED)
    return target.name


def build_wheel(
    wheel_directory: str, config_settings: object = None, metadata_directory: str | None = None
) -> str:
    return _write_wheel(wheel_directory, _read(*PACKAGE))


def build_editable(
    wheel_directory: str, config_settings: object = None, metadata_directory: str | None = None
) -> str:
    """Serves `pip install -e` (PEP 660)."""
    return _write_wheel(wheel_directory, {"holdfast.pth": bytes(ROOT) + b"\n"})


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    files = _read(
        *PACKAGE, "tests/**/*.py", "build_backend.py", "pyproject.toml", PROJECT["readme"]
    )
    files |= {"LICENSE": _licence(), "PKG-INFO": _metadata()}
    target = Path(sdist_directory, f"{STEM}.tar.gz")
    with gzip.GzipFile(target, "wb", mtime=0) as output, tarfile.open(None, "w", output) as archive:
        for name, data in files.items():
            entry = tarfile.TarInfo(f"{STEM}/{name}")
            entry.size = len(data)
            entry.mtime = calendar.timegm(FILE_TIME)
            archive.addfile(entry, io.BytesIO(data))
    return target.name


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: python3 build_backend.py DIRECTORY")
    Path(sys.argv[1]).mkdir(parents=True, exist_ok=True)
    print(build_wheel(sys.argv[1]))
    print(build_sdist(sys.argv[1]))
