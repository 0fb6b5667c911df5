"""Compares the private members of Applier that its nested classes touch with applier_members.txt."""
import collections
import glob
import os
import re
from collections.abc import Callable

HERE = os.path.dirname(os.path.abspath(__file__))
ROOM = os.path.join(os.path.dirname(os.path.dirname(HERE)), "src", "engine", "apply")
LIST = "tests/tidy/applier_members.txt"
# A line that begins a nested class or one of its methods, or a use of the applier in the class that came last.
OWNER_OR_USE = re.compile(r"^class Applier::(\w+)|^(?=\S).*?\b(?:Applier::(\w+)|(PastShard))::~?\w+\("
                          r"|\b(?:self_\.|applier_\.|applier_->)(\w+)", re.M)


def read(path: str) -> str:
    with open(path, encoding="utf-8") as file:
        return re.sub(r"//.*", "", file.read())


def touched_members() -> dict[str, set[str]]:
    public = set(re.findall(r"\b(\w+)\(", read(os.path.join(ROOM, "applier.h")).split("  private:")[0]))
    touched: dict[str, set[str]] = collections.defaultdict(set)
    for path in glob.glob(os.path.join(ROOM, "**", "*.[ch]*"), recursive=True):
        owner = os.path.relpath(path, ROOM)
        for *owners, member in OWNER_OR_USE.findall(read(path)):
            owner = "".join(owners) or owner
            if member and member not in public:
                touched[owner].add(member)
    return touched


def check_applier_members(fail: Callable[[str, str], None]) -> None:
    with open(os.path.join(HERE, os.path.basename(LIST)), encoding="utf-8") as file:
        paragraphs = re.findall(r"^(\w+):(.*(?:\n  .*)*)", file.read(), re.M)
    allowed = {owner: set(members.split()) for owner, members in paragraphs}
    touched = touched_members()
    for owner in sorted(allowed.keys() | touched.keys()):
        for member in sorted(touched[owner] - allowed.get(owner, set())):
            fail(LIST, f"does not let {owner} touch Applier::{member}: pass it as an argument")
        for member in sorted(allowed.get(owner, set()) - touched[owner]):
            fail(LIST, f"{owner} no longer touches {member}: remove it")
