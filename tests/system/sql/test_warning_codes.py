"""Each warning reaches its client with a code and a class."""
import pathlib
import re

from support.decimals import answer_to
from support.harness import Server

ROOT = pathlib.Path(__file__).resolve().parents[3]


def codes_of(server, statement):
    answer = answer_to(server, statement)
    codes = answer.get("warning_codes", [])
    assert len(codes) == len(answer.get("warnings", [])), answer
    return [f"{code['class']}.{code['code']}" for code in codes]


def test_warning_codes_reach_http_clients():
    with Server() as server:
        server.sql("CREATE STREAM s (id TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 1h)")
        assert codes_of(server, "INSERT INTO s VALUES ('a', 1, now()), ('a', 2, now())") == ["notice.duplicates"]
        assert codes_of(server, "SELECT 1") == []
        assert codes_of(server, "SELECT 1 < 2 < 3") == ["doubt.misleading_syntax"]
        assert codes_of(server, "SELECT (SELECT 1 UNION ALL SELECT n FROM s)") == ["doubt.several_rows"]
        growing = "CREATE MATERIALIZED VIEW v AS SELECT id, count(*) AS n FROM s WHERE ts < now() - 1d GROUP BY id"
        assert "cost.unbounded_growth" in codes_of(server, growing)
        _, headers, _ = server.request("POST", "/v1/sql?format=csv", "SELECT 1 < 2 < 3")
        assert headers["x-warning-code"] == "misleading_syntax; class=doubt"


def test_warning_codes_are_all_in_the_manual():
    source = (ROOT / "src/platform/base/warning.cc").read_text()
    known = set(re.findall(r'\{"(\w+)", WarningClass::(\w+)\}', source))
    manual = (ROOT / "web-ui/manual/sql.md").read_text()
    rows = re.findall(r"^\| `(doubt|incomplete|cost|notice)` \|.*\|(.*)\|$", manual, re.M)
    assert known and known == {(code, name) for name, codes in rows for code in re.findall(r"`(\w+)`", codes)}
