"""Compares kinds.toml with the program's source, so that a new kind of flow or change cannot escape the histories."""
import re
import tomllib
from pathlib import Path

from laws import changes
from laws.followers import FOLLOWERS
from laws.pipeline import Traffic, creation
from support.harness import ROOT

LISTED = tomllib.loads(Path(__file__).with_name("kinds.toml").read_text())


def body_of(name, text):
    """What stands between the braces of a struct or an enum."""
    start = re.search(rf"\b(struct|enum class) {name}\b[^;{{]*\{{", text).end()
    depth = 1
    for brace in re.finditer("[{}]", text[start:]):
        depth += 1 if brace[0] == "{" else -1
        if depth == 0:
            return text[start:start + brace.start()]


def parts_of(type, source):
    """The alternatives of a variant, the values of an enum, or the data members of a struct."""
    text = re.sub("//.*", "", source)
    if variant := re.search(rf"using {type} =\s+std::variant<(.*?)>;", text, re.S):
        return set(re.findall(r"\w+", variant[1]))
    for name in type.split("::"):
        text = body_of(name, text)
    if ";" not in text:
        return set(re.findall(r"(\w+)[^,]*", text))
    while (flat := re.sub(r"\{[^{}]*\}", "@", text)) != text:
        text = flat
    text = re.sub(r"(struct|enum class) [^;@]*@;|[^;@]*\([^;@]*[;@]", "", text)  # nested types, and functions
    return set(re.findall(r"(\w+)\s*(?:=[^,;]*)?[,;]", re.sub("<[^;]*>", "", text)))


def generated_sql():
    kinds = changes.of_the_neighbour(Traffic(1)) | changes.interruptions()
    steps = [*creation(), *(step for steps in kinds.values() for step in steps)]
    return "\n".join([*map(str, steps), *(follower.definition() for follower in FOLLOWERS if follower.is_sink())])


def source_of(file):
    return Path(ROOT, "src/language/sql", file).read_text()


def gaps(read=source_of):
    """Returns a sentence for each difference between the program, the list and the histories."""
    found, sql = [], generated_sql()
    for type, entry in LISTED.items():
        parts = parts_of(type, read(entry["file"]))
        listed = {*entry.get("tested", ()), *entry.get("untested", ()), *entry.get("no_kind", "").split()}
        found += [f"{type}::{part} is new. Add it to laws/pipeline.py or laws/changes.py, and list it in "
                  "laws/kinds.toml" for part in sorted(parts - listed)]
        found += [f"{type}::{part} is gone. Delete it from laws/kinds.toml" for part in sorted(listed - parts)]
        found += [f"no statement of the histories has {type}::{part}, which laws/kinds.toml finds by {pattern!r}"
                  for part, pattern in entry.get("tested", {}).items() if not re.search(pattern, sql)]
    return found
