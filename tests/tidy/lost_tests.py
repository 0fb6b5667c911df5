"""Each test of the last release is still there, in any file, unless a commit message since then names it.

A merge or a move can drop a test without anybody noticing, because the remaining tests still pass.
"""
import collections
import io
import re
import shutil
import subprocess
import tarfile
from collections.abc import Callable, Iterable
from pathlib import Path, PurePath

LITERAL = r'"(?:[^"\\\n]|\\.)*"'
# By a file's ending: what declares a test. The group is its name, or the string literals that make up its name.
DECLARATIONS = {
    ".py": re.compile(r"^def (test_\w+)", re.M),
    ".cc": re.compile(rf"^TEST_CASE\(\s*((?:{LITERAL}\s*)+)", re.M),
    ".mjs": re.compile(rf"^\s*test\(\s*({LITERAL}|`[^`]*`)", re.M),
}
FILES = ("tests/*.py", "tests/*.cc", "tests/*.mjs", "web-ui/test/*.mjs")  # For git, * also matches folders.


def git(root: str, *words: str) -> bytes | None:
    """What git prints, or None if it fails."""
    done = subprocess.run(["git", *words], cwd=root, capture_output=True)
    return done.stdout if done.returncode == 0 else None


def why_no_history(root: str) -> str | None:
    if shutil.which("git") is None:
        return "git is not installed"
    if git(root, "rev-parse", "--show-prefix") != b"\n":
        return "this folder is not a git repository"
    if git(root, "rev-parse", "--is-shallow-repository") != b"false\n":
        return "this clone is shallow; `git fetch --unshallow` gets its history"
    return None


def plain_name(declared: str) -> str:
    """Without quotes and escapes, and with single spaces, so that it does not matter where a line was broken."""
    if declared.startswith('"'):
        declared = re.sub(r'\\(["\\])', r"\1", "".join(part[1:-1] for part in re.findall(LITERAL, declared)))
    return " ".join(declared.strip("`").split())


def places_of_tests(files: Iterable[tuple[str, bytes]]) -> dict[str, list[str]]:
    """For each name, the file of each test that has it."""
    places = collections.defaultdict(list)
    for path, content in files:
        for declared in DECLARATIONS[PurePath(path).suffix].findall(content.decode()):
            places[plain_name(declared)].append(path)
    return places


def released_files(archive: bytes) -> Iterable[tuple[str, bytes]]:
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        for member in tar:
            if file := tar.extractfile(member):
                yield member.name, file.read()


def check_lost_tests(root: str, fail: Callable[[str, str], None]) -> int:
    """Returns 1 if it was skipped."""
    if why := why_no_history(root):
        print(f"SKIPPED tests of the last release: {why}")
        return 1
    release = Path(root, "tests", "last-release.txt").read_text().strip()
    archive = git(root, "archive", release, "--", *FILES)
    log = git(root, "log", "--format=%B", f"{release}..HEAD")
    listed = git(root, "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", *FILES)
    if archive is None or log is None or listed is None:
        fail("tests/last-release.txt", f"git cannot read the commit '{release}': write the hash of the last release")
        return 0
    paths = [path for path in set(listed.decode().split("\0")) if Path(root, path).is_file()]
    present = places_of_tests((path, Path(root, path).read_bytes()) for path in paths)
    messages = " ".join(log.decode(errors="replace").split())
    for name, places in sorted(places_of_tests(released_files(archive)).items()):
        if len(present[name]) < len(places) and not re.search(rf"(?<!\w){re.escape(name)}(?!\w)", messages):
            fail(" or ".join(places), f"the last release had the test '{name}' here, and it is gone: "
                 "restore it, or name it in a commit message that says why")
    return 0
