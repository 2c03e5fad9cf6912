"""Prints FILE:LINE and the number of lines for each function in the given files."""

import ast
import sys
from pathlib import Path

for name in sys.argv[1:]:
    for node in ast.walk(ast.parse(Path(name).read_bytes(), name)):
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda):
            print(f"{name}:{node.lineno} {node.end_lineno - node.lineno + 1}")
