"""The package has no import cycle. Imports inside a function, or only for types, count too."""

import ast
import graphlib
import unittest
from importlib.util import resolve_name
from pathlib import Path

ROOT = Path(__file__).parents[1]


def imports_of(source, package, modules):
    """Yield the modules that a source imports. `from a import b` names `a.b` if that is one."""
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            yield from (each.name for each in node.names)
        elif isinstance(node, ast.ImportFrom):
            base = resolve_name("." * node.level + (node.module or ""), package)
            names = (f"{base}.{each.name}" for each in node.names)
            yield from (name if name in modules else base for name in names)


def order_of(sources):
    """Sort modules by their imports, or raise `CycleError`. The keys are paths of files."""
    modules = {".".join(p.with_suffix("").parts).removesuffix(".__init__"): p for p in sources}
    graph = {
        name: set(imports_of(sources[path], ".".join(path.parent.parts), modules)) & modules.keys()
        for name, path in modules.items()
    }
    return list(graphlib.TopologicalSorter(graph).static_order())


class Imports(unittest.TestCase):
    def test_the_package_has_no_cycle(self):
        files = (ROOT / "holdfast").rglob("*.py")
        order = order_of({each.relative_to(ROOT): each.read_text("utf-8") for each in files})
        self.assertLess(order.index("holdfast._core"), order.index("holdfast.testing"))

    def test_every_form_of_import_can_close_a_cycle(self):
        for source in (
            "import p.a",
            "from .. import a",
            "from p import name",
            "if TYPE_CHECKING:\n    from ..a import A",
            "def later():\n    from p.a import A",
        ):
            files = {"p/__init__.py": "from . import a", "p/a.py": "from .q import b"}
            sources = {Path(name): text for name, text in (files | {"p/q/b.py": source}).items()}
            with self.subTest(source=source):
                self.assertRaises(graphlib.CycleError, order_of, sources)
