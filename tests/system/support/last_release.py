"""Builds the last release from the git history. tests/last-release.txt names its commit."""
import subprocess
from pathlib import Path

from support import harness

ROOT = Path(harness.ROOT)


def build_last_release() -> str:
    """Returns the path of its program, which is built once, into build/released/."""
    commit = (ROOT / "tests" / "last-release.txt").read_text().strip()
    folder = ROOT / "build" / "released" / commit
    program = folder / "build" / "release" / "weir"
    if not program.exists():
        source = subprocess.run(["git", "archive", commit], cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout
        folder.mkdir(parents=True, exist_ok=True)
        subprocess.run(["tar", "-x"], input=source, cwd=folder, check=True)
        subprocess.run(["cmake", "--preset", "release", "-DWEIR_TESTS=OFF"], cwd=folder, check=True)
        subprocess.run(["cmake", "--build", "build/release", "--target", "weir"], cwd=folder, check=True)
    return str(program)
