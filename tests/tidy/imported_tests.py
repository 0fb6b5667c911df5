"""No file imports a test file. Otherwise a test cannot be changed, moved or deleted alone."""
import ast
import re
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

ADVICE = "move what it needs to a shared module, such as one of tests/system/support/"
# A page's test, a unit test, and Python that stands in a string of another language.
IN_OTHER_LANGUAGES = re.compile(
    r'''\b(?:from|import)[ (]*["'][^"']*\.test\.mjs["']|#include "[^"]*_test\.cc"|\bfrom [\w.]*\btest_\w+ import\b''')


def python_imports(text: str) -> Iterator[tuple[int, str]]:
    """The line and the dotted name of everything that the text imports."""
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.Import):
            yield from ((node.lineno, name.name) for name in node.names)
        elif isinstance(node, ast.ImportFrom):
            yield from ((node.lineno, f"{node.module or ''}.{name.name}") for name in node.names)
        elif isinstance(node, ast.Call) and ast.unparse(node.func).endswith(("import_module", "__import__")):
            yield from ((node.lineno, str(name.value)) for name in node.args[:1] if isinstance(name, ast.Constant))


def check_imported_tests(root: str, walk: Callable[[str], Iterable[tuple[str, list[str], list[str]]]],
                         fail: Callable[[str, str], None]) -> None:
    paths = sorted(Path(where, name) for top in ("tests", "web-ui/test", "examples", "packaging")
                   for where, _, names in walk(f"{root}/{top}") for name in names)
    topics = {path.stem for path in paths if path.match("test_*.py")}
    for path in paths:
        if path.suffix not in (".py", ".mjs", ".sh", ".cc", ".h"):
            continue
        text, shown = path.read_text(encoding="utf-8"), path.relative_to(root)
        if path.suffix != ".py":
            for match in IN_OTHER_LANGUAGES.finditer(text):
                fail(f"{shown}:{text.count(chr(10), 0, match.start()) + 1}", f"imports a test file: {ADVICE}")
        elif topics.intersection(re.findall(r"\btest_\w+", text)):  # Most files need no parsing.
            for line in sorted({line for line, name in python_imports(text) if topics.intersection(name.split("."))}):
                fail(f"{shown}:{line}", f"imports a test file: {ADVICE}")
