"""Each warning reaches its client with a code and a class."""
import json
import pathlib
import re

from support.decimals import answer_to
from support.harness import Server
from support.postgres import PostgresServer, connect
from support.serving import bearer, serving

ROOT = pathlib.Path(__file__).resolve().parents[3]


def codes_of(server, statement):
    return codes_in(answer_to(server, statement))


def codes_in(answer):
    codes = answer.get("warning_codes", [])
    assert len(codes) == len(answer.get("warnings", [])), answer
    return [f"{code['class']}.{code['code']}" for code in codes]


def test_warning_codes_reach_http_clients():
    with Server() as server:
        server.sql("CREATE STREAM s (id TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 1h)")
        assert codes_of(server, "INSERT INTO s VALUES ('a', 1, now()), ('a', 2, now())") == ["notice.duplicates"]
        assert codes_of(server, "SELECT 1") == []
        assert codes_of(server, "DESCRIBE SELECT 1 < 2 < 3") == ["doubt.misleading_syntax"]
        server.sql("INSERT INTO s VALUES ('5', 3, now())")  # without any number, the sum is refused
        assert codes_of(server, "SELECT sum(id) FROM s") == ["doubt.unreadable_value"]
        growing = "CREATE MATERIALIZED VIEW v AS SELECT id, count(*) AS n FROM s WHERE ts < now() - 1d GROUP BY id"
        assert "cost.unbounded_growth" in codes_of(server, growing)
        _, headers, _ = server.request("POST", "/v1/sql?format=csv", "SELECT 1 <> ''")
        assert headers["x-warning-code"] == "unequal_to_numbers; class=doubt"


def test_warning_codes_reach_postgres_clients_with_each_notice():
    with PostgresServer() as server, connect(server.postgres) as session:
        codes = []
        session.add_notice_handler(lambda notice: codes.append(notice.source_function))
        differs = "notice.postgres_difference"
        for statement, expected in (
                ("CREATE TABLE t (id bigint, name text)", {differs}),
                ("CREATE TABLE u (id bigint PRIMARY KEY, name text); CREATE INDEX ON u (lower(name))", {differs}),
                ("COMMIT", set()),
                ("BEGIN; CREATE STREAM s (n INTEGER); COMMIT", {differs})):
            codes.clear()
            session.execute(statement)
            assert codes and set(codes) - {"notice.outcome"} == expected, (statement, codes)


def test_warning_codes_come_with_a_token_and_with_a_search():
    with serving() as server:
        def send(method, path, body=None):
            return json.loads(server.request(method, path, body, bearer("ops"))[2])
        send("POST", "/v1/streams/raw/events", '{"status": 200}')
        send("POST", "/v1/sql", "CREATE QUERY q (:site INTEGER) AS SELECT :site + 1")
        token = send("POST", "/v1/tokens", '{"queries": ["q"], "parameters": {"site": 1}}')
        assert codes_in(token) == ["notice.visible_sql"]
        send("POST", "/v1/sql", "SELECT * FROM raw")
        assert codes_in(send("GET", "/v1/streams/raw/search?q=stauts:500")) == ["doubt.unknown_member"]


def test_warning_codes_of_an_alter_are_those_of_what_it_adds():
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER CHECK (n <> ''), ts TIMESTAMP)")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT n, count(*) AS c FROM s WHERE n <> '' GROUP BY n")
        for alter, code in (("ALTER STREAM s ADD COLUMN m INTEGER CHECK (m <> '')", "doubt.unequal_to_numbers"),
                            ("ALTER STREAM s ALTER COLUMN ts SET CHECK (ts + 30 > ts)", "doubt.bare_number"),
                            ("ALTER MATERIALIZED VIEW v ADD COLUMN due AS max(ts + 30)", "doubt.bare_number")):
            assert server.sql_answer(alter, careful=True)[0] == 400, alter
            assert codes_of(server, alter) == [code], alter
        assert codes_of(server, "ALTER STREAM s ADD COLUMN plain INTEGER CHECK (plain > 0)") == []


def test_warning_codes_of_a_bare_member_in_a_semi_or_anti_join():
    with Server() as server:
        server.post("visits", '{"id": 1}\n{"id": 7}')
        server.post("orders", '{"id": 1, "paid": 1}')
        for join in "SEMI", "ANTI":
            query = f"SELECT v.id FROM visits v {join} JOIN orders o ON "
            assert codes_of(server, f"DESCRIBE {query} id = o.id") == ["doubt.self_comparison"]
            assert codes_of(server, query + "v.id = id") == ["doubt.hidden_member"]
            assert codes_of(server, query + "v.id = o.id AND paid = 1") == []
            assert server.sql_answer(f"CREATE VIEW wrong AS {query} id = o.id")[0] == 400


def test_warning_codes_are_all_in_the_manual():
    source = (ROOT / "src/platform/base/warning.cc").read_text()
    known = set(re.findall(r'\{"(\w+)", WarningClass::(\w+)\}', source))
    manual = (ROOT / "web-ui/manual/sql.md").read_text()
    rows = re.findall(r"^\| `(doubt|incomplete|cost|notice)` \|.*\|(.*)\|$", manual, re.M)
    assert known and known == {(code, name) for name, codes in rows for code in re.findall(r"`(\w+)`", codes)}
