#!/usr/bin/env python3
"""Style as a test: what a tool can check of src/STYLE.md and of the house. Prints each breach with its place."""
import ast
import collections
import functools
import glob
import os
import re
import subprocess
import sys

from applier_members import check_applier_members
from imported_tests import check_imported_tests
from lost_tests import check_lost_tests

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
SRC = os.path.join(ROOT, "src")
# A home folder, or this checkout. One directly below the root, as in a container, has too common a name to look for.
CHECKOUT = [re.escape(ROOT)] if ROOT.count("/") > 1 else []
MACHINE_PATH = re.compile(r"(?<![\w.}])(" + "|".join([r"/(home|Users)/\w{2,}", "/root", *CHECKOUT]) + r")/[\w.]")

# From the bottom up. A room uses only rooms of its own group and of the groups before it.
GROUPS = ["platform", "formats", "language", "storage", "engine", "replication", "service", "protocol", "app"]

# Which rooms a third-party header belongs to, and that it stays out of other rooms and out of every room header.
THIRD_PARTY = {
    r"uv\.h": {"net"},
    r"sqlite3\.h|mpfr\.h|md5\.h|sha2\.h": {"store"},
    r"gmp\.h": {"record"},
    r"re2/.*": {"record", "store", "schemas"},
    r"google/protobuf/.*": {"schemas"},
    r"lmdb\.h": {"stream"},
    r"simdjson\.h|unicode/\w+\.h": {"record"},
    r"utf8proc\.h": {"base"},
    r"zstd\.h|lz4\w*\.h|zlib\.h|snappy[-\w]*\.h": {"record", "parquet", "cli"},
    r"expat\.h": {"xlsx", "adapters"},
    r"minizip/\w+\.h": {"xlsx"},
    r"xxhash\.h": {"record", "stream"},
    r"curl/.*": {"connection"},
    r"boost/.*": {"http"},
    r"libpq-fe\.h|mysql\.h|mongoc/.*|hiredis/.*|librdkafka/.*|mosquitto\.h|mqtt_protocol\.h": {"adapters"},
    r"nlohmann/.*": {"base", "adapters", "connect", "alert", "definitions", "planner", "intake", "http", "server", "cli"},
    r"prometheus/.*": {"obs"},
    r"CLI/.*": {"cli"},
    r"toml\+\+/.*": {"server"},
    r"openssl/.*": {"os", "tls"},
    r"histedit\.h": {"cli"},
    r"raft\.h": {"consensus"},
}

# pattern, rooms that may, what to do instead
BANS = [
    (r'#include "\.\./', set(), "include by room: \"room/file.h\""),
    (r"\bsleep_for\b|\busleep\s*\(|\bnanosleep\s*\(", set(), "wait on an inbox or a condition, with a deadline"),
    (r"\bstd::(rand|srand|random_device|mt19937)\b|\brand\s*\(\)", set(), "weir::Prng, seeded by os"),
    (r"\b(system_clock|steady_clock|high_resolution_clock)::now\b|\bgettimeofday\b|\bclock_gettime\b|\bstd::time\s*\(|\btime\s*\(\s*(NULL|nullptr|0)\s*\)",
     {"os", "obs"}, "weir::Clock"),
    (r"\bstd::(mutex|recursive_mutex|shared_mutex|condition_variable)\b", {"os", "obs", "query"}, "os::Inbox, os::Snapshot or os::Progress"),
    (r"\bstd::(thread|async)\b(?!::)", {"os"}, "os::start_thread"),
    (r"\bthrow\b(?!\s*\()", set(), "Result<T>"),
    (r"\bTODO\b(?!\()|\bFIXME\b|\bXXX\b|\bHACK\b", set(), "TODO(issue), or do it"),
    (r"\b(dynamic_cast|typeid)\b", set(), "no RTTI"),
    (r"\bfork\s*\(\)", {"cli"}, "os::Child (os/process.h); only commands with one thread fork: bench, demo"),
    (r"\bassert\s*\(", set(), "CHECK or DCHECK"),
    (r"\bstd::(cout|cerr)\b", set(), "obs::log, or stdio in cli"),
]

failures = []


def fail(where, what):
    failures.append(f"{where}: {what}")


def walk(top):
    """Like os.walk, without what npm has installed."""
    for where, folders, names in os.walk(top):
        folders[:] = [folder for folder in folders if folder != "node_modules"]
        yield where, folders, names


def read(path):
    with open(path, encoding="utf-8") as f:
        return f.read()


def strip_comments_and_strings(text):
    def blank(match):
        token = match.group(0)
        if token.startswith("/"):
            return re.sub(r"[^\n]", " ", token)
        return '""' + "\n" * token.count("\n")

    return re.sub(r'//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"', blank, text, flags=re.S)


@functools.cache
def rooms():
    """name -> folder, such as src/storage/log"""
    folders = sorted(glob.glob(os.path.join(SRC, "*", "*", "")))
    return {os.path.basename(folder[:-1]): os.path.relpath(folder, ROOT) for folder in folders}


def group_of(room):
    return rooms()[room].split(os.sep)[1]


def fuzzed_sources():
    """room -> the sources whose headers the fuzz targets include. Of base and os they use tools, such as the simulated disk."""
    found = collections.defaultdict(set)
    for path in glob.glob(os.path.join(ROOT, "tests", "fuzz", "*.cc")):
        for room, name in re.findall(r'^#include "(\w+)/(?:\w+/)?(\w+)\.h"', read(path), re.M):
            if room not in ("base", "os"):
                found[room].add(f"{name}.cc")
    return found


def cmake_rooms():
    """name -> (level, uses, sources) from the room() calls."""
    found = {}
    fuzzed = fuzzed_sources()
    for room, folder in rooms().items():
        path = os.path.join(ROOT, folder, "CMakeLists.txt")
        if not os.path.exists(path):
            fail(folder, "has no CMakeLists.txt")
            continue
        text = read(path)
        variables = {m.group(1): m.group(2) for m in re.finditer(r"set\((\w+)\s+([^)]*)\)", text)}
        text = re.sub(r"\$\{(\w+)\}", lambda m: variables.get(m.group(1), ""), text)
        call = re.search(r"\broom\(\s*(\w+)\s+LEVEL\s+(\d+)(.*?)\)", text, re.S)
        if not call or call.group(1) != room:
            fail(f"{folder}/CMakeLists.txt", "has no room() call of its own name")
            continue
        words = call.group(3).split()
        groups = {"SOURCES": [], "DECODERS": [], "USES": [], "LIBS": []}
        current = None
        for word in words:
            if word in groups:
                current = word
            elif current:
                groups[current].append(word)
        for name in set(groups["DECODERS"]) - set(groups["SOURCES"]):
            fail(f"{folder}/CMakeLists.txt", f"DECODERS names {name}, SOURCES does not")
        for name in {s for s in groups["SOURCES"] if os.path.basename(s) in fuzzed[room]} - set(groups["DECODERS"]):
            fail(f"{folder}/CMakeLists.txt", f"DECODERS lacks {name}, which a fuzz target feeds")
        found[room] = (int(call.group(2)), groups["USES"], groups["SOURCES"])
    return found


def check_sources(cmake):
    for room, (_, uses, sources) in cmake.items():
        folder = rooms()[room]
        present = set()
        for where, _, names in os.walk(os.path.join(ROOT, folder)):
            for name in names:
                if name.endswith((".cc", ".c")):
                    present.add(os.path.relpath(os.path.join(where, name), os.path.join(ROOT, folder)))
        for name in sorted(present - set(sources) - {"main.cc"}):
            fail(f"{folder}/{name}", "is not listed in its room's CMakeLists.txt")
        for name in sorted(set(sources) - present):
            fail(f"{folder}/CMakeLists.txt", f"lists {name}, which is not there")
        for used in uses:
            if used in cmake and cmake[used][0] >= cmake[room][0]:
                fail(f"{folder}/CMakeLists.txt", f"uses {used}, which is not of a lower level")
            if used in cmake and GROUPS.index(group_of(used)) > GROUPS.index(group_of(room)):
                fail(f"{folder}/CMakeLists.txt", f"uses {used}, which is in a higher group")


def check_files(cmake):
    for where, _, names in os.walk(SRC):
        for name in sorted(names):
            if not name.endswith((".h", ".cc", ".c")):
                continue
            path = os.path.join(where, name)
            shown = os.path.relpath(path, ROOT)
            room = os.path.relpath(path, SRC).split(os.sep)[1]
            text = read(path)
            if name.endswith(".h") and "#pragma once" not in text and "#ifndef" not in text:
                fail(shown, "no #pragma once")
            if name.endswith(".h") and re.search(r"^namespace \{", text, re.M):
                fail(shown, "an unnamed namespace in a header: each file would have its own")
            public_header = name.endswith(".h") and os.path.dirname(shown) == rooms()[room]
            if public_header and not text.startswith(("// ", "/* ")):
                fail(shown, "does not begin with a sentence on what it is for")
            for number, line in enumerate(text.split("\n"), 1):
                if len(line) > 140:
                    fail(f"{shown}:{number}", f"{len(line)} columns")
                if MACHINE_PATH.search(line):
                    fail(f"{shown}:{number}", "a path of some machine")
                if re.search(r"NOLINT(?!END)", line) and not re.search(r"NOLINT\w*(\([\w.,-]+\))?: \w", line):
                    fail(f"{shown}:{number}", "a NOLINT without its reason: 'NOLINT(check): why'")
                include = re.match(r'#include [<"]([^>"]+)[>"]', line)
                if not include:
                    continue
                target = include.group(1)
                for pattern, owners in THIRD_PARTY.items():
                    if line.startswith("#include <") and re.fullmatch(pattern, target):
                        if room not in owners:
                            fail(f"{shown}:{number}", f"<{target}> belongs to {sorted(owners)}")
                        elif public_header and not str(shown).endswith("base/json.h"):  # the wrapper that rooms share
                            fail(f"{shown}:{number}", f"<{target}> in a room's header: its types must not leave the room")
                used = target.split("/")[0]
                if line.startswith('#include "') and used in cmake and used != room and used not in cmake[room][1]:
                    fail(f"{shown}:{number}", f"includes {target}, but {room} does not name {used} in USES")
                if line.startswith('#include "') and used in cmake and used != room and target.count("/") > 1:
                    fail(f"{shown}:{number}", f"includes {target}, which is private to {used}")
            code = strip_comments_and_strings(text)
            for match in re.finditer(r"^using (?:\w+::)+(\w+);", code, re.M) if name.endswith(".cc") else []:
                if len(re.findall(rf"\b{match.group(1)}\b", code)) == 1:
                    fail(f"{shown}:{code.count(chr(10), 0, match.start()) + 1}", f"{match.group(0)} serves nothing here")
            for pattern, allowed, instead in BANS:
                if room in allowed:
                    continue
                source = text if "include" in pattern or "TODO" in pattern else code
                for match in re.finditer(pattern, source):
                    line = source.count("\n", 0, match.start()) + 1
                    fail(f"{shown}:{line}", f"'{match.group(0).strip()}' is banned: {instead}")


# The files below src/ that may cut SQL into tokens, and why a tree does not serve them.
TOKENIZERS = {
    "language/syntax/tokens.cc": "is the tokenizer",
    "language/syntax/parser.cc": "parses queries and expressions",
    "language/syntax/stale_clause.cc": "finds the last two words of a query that may not parse",
    "language/sql/parse/parse.cc": "parses statements",
    "language/sql/parse/parse_index.cc": "parses statements whose expressions may have operators that we lack",
    "language/sql/script.cc": "cuts scripts into statements",
    "language/sql/refresh.cc": "parses a refused view again, as one with REFRESH EVERY",
    "language/sql/parse/parse_flow.cc": "parses WINDOW, whose text takes the place of its name",
    "engine/query/explain.cc": "parses EXPLAIN and DESCRIBE",
    "engine/query/short_reads.cc": "parses pages of views, without the cost of a tree",
    "language/pgsql/detail/lexer.cc": "is the tokenizer of PostgreSQL's dialect",
    "language/pgsql/detail/views.cc": "shortens the names in a translation, which has no tree",
    "language/sql/origin.cc": "parses the note of a translated definition",
    "language/syntax/semantics_clause.cc": "skips EXPLAIN and DESCRIBE in front of a query",
    "service/statement/stored_sql.cc": "must find what waits for a format in text that may not parse",
    "protocol/postgres/command.cc": "parses the commands of a session",
    "app/cli/test/test_file.cc": "parses the statements of `weir test`, and the comments between them",
    "language/sql/definition_text.cc": "lays out stored definitions",
    "service/statement/warnings/name_doubts.cc": "parses a change for the binder, because a statement keeps no tree",
    "service/statement/reading/plain_views.cc": "puts views in front of a query that may not parse",
    "language/syntax/advice.cc": "explains statements that have failed",
    "app/cli/shell/sql_completion.cc": "completes half a statement",
    "language/sql/stream_scope.cc": "filters recorded statements, which may be cut off",
    "language/sql/alter_columns.cc": "must find a column in text that may not parse",
    "engine/query/tables.cc": "must find a table in text that may not parse",
    "engine/query/where.cc": "guards the parentheses around a condition",
    "protocol/http/routes/resend_route.cc": "guards the parentheses around a condition",
    "storage/store/expression.cc": "guards what SQLite compiles",
    "storage/store/reader.cc": "guards what SQLite compiles",
}


def check_tokenizers():
    """Whatever reads tokens has its own idea of the grammar, so all other files read the tree."""
    callers = set()
    for path in glob.glob(os.path.join(SRC, "**", "*.[ch]*"), recursive=True):
        name = os.path.relpath(path, SRC)
        if not name.endswith((".h", ".cc")) or name in ("language/syntax/tokens.h", "language/binder/tokens.h"):
            continue
        text = read(path)
        code = strip_comments_and_strings(text) if "tokenize" in text or "next_token" in text else ""
        for match in re.finditer(r"\b(tokenize|next_token)\b", code):
            callers.add(name)
            if name not in TOKENIZERS:
                fail(f"src/{name}:{code.count(chr(10), 0, match.start()) + 1}",
                     f"calls {match.group(1)}(): read the tree (syntax/parser.h), or let the parser record it")
    for name in sorted(TOKENIZERS.keys() - callers):
        fail("tests/tidy/tidy.py", f"TOKENIZERS lists {name}, which calls no tokenizer: remove it")


# A numbered version in code: its pattern, the files below src/ that may have it, and what other code does instead.
SEMANTICS_VALUE = r"\w*semantics_?(?:\(\))?"
NUMBERED_RULES = [
    (r"\bFormat::v\d+|\b(?:has|is|in|needs|before)_format_?\d+",
     {"platform/base/format.h", "platform/base/format_rules.h", "platform/base/semantics_rules.h"},
     "name the rule in base/format_rules.h"),
    (rf"\b{SEMANTICS_VALUE}\s*(?:[<>]=?|[=!]?=|,)\s*[1-9]\d*\b"
     rf"|\b[1-9]\d*\s*(?:[<>]=?|[=!]=)\s*[\w.>-]*{SEMANTICS_VALUE}"
     r"|\bsemantics\([1-9]\d*\)",
     {"platform/base/semantics_rules.h"}, "name the rule in base/semantics_rules.h"),
    (r"\bFlows::since_\d+", {"language/types/functions.h", "language/types/function_rows.cc"},
     "ask types::is_allowed()"),
    (r"(?:[<>]=?|[=!]=)\s*(?:record::)?ReaderVersion::\w+", {"formats/record/reader_version.h"},
     "ask a function of record/reader_version.h"),
]


def check_named_rules():
    """A number does not say what differs, and the same number means another rule on each scale."""
    for path in glob.glob(os.path.join(SRC, "**", "*.[ch]*"), recursive=True):
        name = os.path.relpath(path, SRC)
        text = read(path) if name.endswith((".h", ".cc")) else ""
        if not re.search(r"Format::v|_format_?\d|semantics|Flows::|ReaderVersion", text):
            continue
        code = strip_comments_and_strings(text)
        for pattern, owners, instead in NUMBERED_RULES:
            for match in re.finditer(pattern, code) if name not in owners else []:
                fail(f"src/{name}:{code.count(chr(10), 0, match.start()) + 1}",
                     f"'{match.group(0)}' has a number: {instead}")


# The files that may search the text of an error, and whose text it is. SQLite's messages go into the table of
# store/sqlite_reasons.cc.
ERROR_TEXT_READERS = {
    "service/statement/refreshing/refreshed_views.cc": "the last character of a refusal, to add a sentence",
    "app/cli/test/test_verdict.cc": "any error, for the part that a test file expects",
    "engine/query/explain.cc": "the column `detail` of SQLite's query plans",
    "engine/query/view_joins.cc": "the column `detail` of SQLite's query plans",
    "service/adapters/sinks/mongo.cc": "MongoDB's messages",
    "service/connect/detail/copies.cc": "any stored error, for the values that a DELETE erases",
    "service/connect/worker/job.cc": "stored refusals, whose format marks a warning only by its first word",
}


def error_text_searches(code):
    """The matches in `code`, which has no comments and only empty strings, that search or compare an error's text."""
    names = r"\b(?:detail|error|failure|fault|why|refusal|problem(?:\.|->)message)"
    text = rf"(?:{names}\b(?!::)|\b\w*error\w*(?:\(\))?(?:\.|->)message\b)"
    search = r"(?:r?find|starts_with|ends_with|contains|compare)"
    aliases = re.findall(r"\b(?:string|string_view|auto)&? (\w+) ?[=({] ?[\w.()>-]*(?:\.|->)detail\)?;", code)
    patterns = [
        rf"{text}\)?(?:\.substr\([^;]*?\))?\.{search}\((?!\s*'\\n')",  # the first line of an error may be cut off
        r'\b(?:detail|failure|problem(?:\.|->)message)\s*[=!]=\s*(?:""|concat\()|""\s*[=!]=\s*[\w.()>-]*\bdetail\b',
        r'\bmessage\.find\(""\)\s*[=!]=\s*[\w:.]*npos',
        r"\b(?:same_\w+|starts_with\w*|ends_with\w*|contains\w*|has_word|search|regex_\w+|strstr|\w+Match)"
        r"\([^;(){}]*(?:\(\)[^;(){}]*)*(?:\.|->)detail\b",
    ] + [rf"\b{alias}\.{search}\(" for alias in aliases]
    return re.finditer("|".join(patterns), code)


def check_error_text():
    """Code tells errors apart by their reason, because their text may quote the user and may be reworded."""
    for example in ('e.error().detail.find("")', 'error.detail == ""', 'same_word(r.error().detail, x)',
                    'std::string_view(e.detail).ends_with(x)', 'problem.message.starts_with("")',
                    'const std::string& s = e.detail; s.find("")'):
        if not any(error_text_searches(example)):
            fail("tests/tidy/tidy.py", f"does not see the search in {example}")
    searching = set()
    for path in sorted(glob.glob(os.path.join(SRC, "**", "*.[ch]*"), recursive=True)):
        name = os.path.relpath(path, SRC)
        code = strip_comments_and_strings(read(path)) if name.endswith((".h", ".cc")) else ""
        for match in error_text_searches(code):
            searching.add(name)
            if name not in ERROR_TEXT_READERS:
                fail(f"src/{name}:{code.count(chr(10), 0, match.start()) + 1}",
                     "searches the text of an error: give the error a Reason (base/reason.h), and compare that")
    for name in sorted(ERROR_TEXT_READERS.keys() - searching):
        fail(f"src/{name}", "searches no error's text any more: remove it from ERROR_TEXT_READERS")


def includes_reached(first):
    """header -> the file that includes it, for all headers of ours that `first` includes, also through others."""
    reached, waiting = {}, [first]
    while waiting:
        path = waiting.pop()
        for room, name in re.findall(r'^#include "(\w+)/([^"]+)"', read(os.path.join(ROOT, path)), re.M):
            header = os.path.join(rooms().get(room, room), name)
            if header not in reached and os.path.exists(os.path.join(ROOT, header)):
                reached[header] = path
                waiting.append(header)
    return reached


def check_neutral_mirrors():
    """All databases share the files directly in this folder. Each has its own code in a folder below it."""
    folder = os.path.join(rooms()["connect"], "worker", "mirrors")
    database = re.compile(r"postgres|mysql|mariadb", re.I)
    paths = sorted(glob.glob(os.path.join(glob.escape(ROOT), folder, "*.[ch]*")))
    if not paths:
        fail("tests/tidy/tidy.py", f"finds no file in {folder}")
    for shown in (os.path.relpath(path, ROOT) for path in paths):
        for number, line in enumerate(read(os.path.join(ROOT, shown)).split("\n"), 1):
            if database.search(line):
                fail(f"{shown}:{number}", "names a database: ask Database (database.h), or use database_name()")
        for header, includer in includes_reached(shown).items():
            if database.search(header) and not database.search(includer):
                fail(shown, f"includes {header}, which belongs to one database, through {includer}")


def check_map(cmake):
    for group in GROUPS:
        page = f"src/{group}/README.md"
        rows = re.findall(r"^\| *(\d+) *\| *`(\w+)/` *\|", read(os.path.join(ROOT, page)), re.M)
        listed = {room: int(level) for level, room in rows}
        present = {room: level for room, (level, _, _) in cmake.items() if group_of(room) == group}
        for room in sorted(listed.keys() | present.keys()):
            if listed.get(room) != present.get(room):
                fail(page, f"has room {room} on level {listed.get(room)}, CMake on level {present.get(room)}")
    style = os.path.join(SRC, "STYLE.md")
    if read(style).count("\n") > 120:
        fail("src/STYLE.md", "is longer than 120 lines")


def check_tests_mirror(cmake):
    for room in cmake:
        if not os.path.isdir(os.path.join(ROOT, "tests", "unit", room)):
            fail(f"tests/unit/{room}", "a room without tests")
    for where, _, names in walk(os.path.join(ROOT, "tests")):
        for name in names:
            if not name.endswith((".cc", ".py", ".sh")):
                continue
            path = os.path.join(where, name)
            shown = os.path.relpath(path, ROOT)
            if name.endswith("_test.cc") and name not in read(os.path.join(where, "CMakeLists.txt")).split():
                fail(shown, "no program is built of it: its folder's CMakeLists.txt does not name it")
            for number, line in enumerate(read(path).split("\n"), 1):
                if MACHINE_PATH.search(line):
                    fail(f"{shown}:{number}", "a path of some machine")
                if name.endswith(".cc") and re.search(r"\b(REQUIRE|CHECK)\((true|1)\)|sleep_for|usleep\(", line):
                    fail(f"{shown}:{number}", "asserts nothing, or sleeps")


def rule_tests():
    """(file:line, folder of tests/, full name, tags) of every test whose name begins with 'rule:'."""
    found = []
    literal = r'"(?:[^"\\\n]|\\.)*"'
    for where, _, names in walk(os.path.join(ROOT, "tests")):
        folder = os.path.relpath(where, os.path.join(ROOT, "tests"))
        if folder.startswith("system/"):  # The tables of rules do not tell its subfolders apart.
            folder = "system"
        for name in sorted(names):
            path = os.path.join(where, name)
            shown = os.path.relpath(path, ROOT)
            if name.endswith(".cc"):
                text = read(path)
                for match in re.finditer(rf"\bTEST_CASE\(\s*({literal}(?:\s*{literal})*)\s*(?:,\s*({literal})\s*)?\)", text):
                    title = "".join(part[1:-1] for part in re.findall(literal, match.group(1)))
                    line = text.count("\n", 0, match.start()) + 1
                    found.append((f"{shown}:{line}", folder, title, match.group(2) or ""))
            elif name.endswith(".py"):
                for node in ast.walk(ast.parse(read(path))):
                    if isinstance(node, ast.FunctionDef):
                        title = (ast.get_docstring(node) or "").split("\n")[0]
                        is_slow = "pytest.mark.slow" in map(ast.unparse, node.decorator_list)
                        found.append((f"{shown}:{node.lineno}", folder, title, "[rule][slow]" if is_slow else "[rule]"))
    return [test for test in found if re.match(r"rule\s*:", test[2], re.I)]


def check_rules():
    """The groups' tables of rules and the tests named after them name the same rules, in the same folders."""
    pages = "".join(read(os.path.join(SRC, group, "README.md")) for group in GROUPS)
    sections = re.findall(r"^## Rules and their tests\n(.*?)(?=^#|\Z)", pages, re.M | re.S)
    rows = re.findall(r"^\| *([^|`]+?) *\|[^|]*\|([^|]*)\|$", "".join(sections), re.M)
    table = {name: set(re.findall(r"`([\w/]+)`", folders)) for name, folders in rows if name not in ("rule", "---")}
    if not table:
        fail("src/*/README.md", "has no table 'Rules and their tests'")
    shown = {name: set() for name in table}
    in_every_run = set()
    for place, folder, title, tags in rule_tests():
        match = re.match(r"rule: ([^:]+): \S", title)
        if not match:
            fail(place, f"'{title}' is not of the form 'rule: NAME: what is shown'")
        elif match.group(1) not in table:
            fail(place, f"names a rule that no group's README lists: '{match.group(1)}'")
        else:
            shown[match.group(1)].add(folder)
            if "[slow]" not in tags:
                in_every_run.add(match.group(1))
        if "[rule]" not in tags:
            fail(place, "a rule's test without the tag [rule]")
    for name, folders in table.items():
        if not shown[name]:
            fail("src/*/README.md", f"rule '{name}' has no test")
        elif name not in in_every_run:
            fail("tests/system", f"every test of the rule '{name}' is marked as slow, and CI must run one")
        elif shown[name] != folders:
            fail("src/*/README.md", f"rule '{name}': its tests are in {', '.join(f'`{f}`' for f in sorted(shown[name]))}")


def check_top_level():
    allowed = {"CMakeLists.txt", "CMakePresets.json", "src", "web-ui", "packaging", "config", "systemd", "tests", "examples",
               "LICENSE", "README.md", "CHANGELOG.md"}
    listed = subprocess.run(["git", "ls-files"], cwd=ROOT, capture_output=True, text=True).stdout.split("\n")
    for top in sorted({p.split("/")[0] for p in listed if p}):
        if not top.startswith(".") and top not in allowed:
            fail(top, "does not belong at the top level")


def check_format():
    tool = next((t for t in ("clang-format-14", "clang-format") if subprocess.run(["which", t], capture_output=True).returncode == 0), None)
    if tool is None:
        print("SKIPPED format: clang-format-14 is not installed")
        return 1
    files = []
    for top in ("src", "tests"):
        for where, _, names in walk(os.path.join(ROOT, top)):
            files += [os.path.join(where, n) for n in names if n.endswith((".h", ".cc", ".c"))]
    done = subprocess.run([tool, "--dry-run", "-Werror"] + sorted(files), cwd=ROOT, capture_output=True, text=True)
    if done.returncode != 0:
        places = sorted({line.split(": error")[0] for line in done.stderr.split("\n") if ": error" in line})
        for place in places[:20]:
            fail(os.path.relpath(place, ROOT), "is not formatted: run clang-format-14 -i")
    return 0


def main():
    skipped = 0
    cmake = cmake_rooms()
    checks = 1
    failed = int(bool(failures))
    for check in (lambda: check_sources(cmake), lambda: check_files(cmake), lambda: check_map(cmake),
                  check_tokenizers, check_named_rules, check_neutral_mirrors,
                  lambda: check_imported_tests(ROOT, walk, fail),
                  lambda: check_applier_members(fail),
                  lambda: check_lost_tests(ROOT, fail),
                  lambda: check_tests_mirror(cmake), check_rules, check_error_text, check_top_level, check_format):
        before = len(failures)
        skipped += check() or 0
        checks += 1
        failed += len(failures) > before
    for failure in failures[:60]:
        print(failure)
    print(f"{checks - failed - skipped} passed, {failed} failed" + (f", {skipped} skipped" if skipped else ""))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
