"""Expressions have types, which survive subqueries, views and derived streams; bare names read members of events."""
import json
import urllib.parse

from support.harness import Server, wait_for, wait_live

EVENT = {"a": "2026-03-01T23:30:00Z", "b": "2026-03-05T23:30:00Z", "x": 10, "paid": True,
         "j": {"user": 42, "ok": True, "tags": ["a", "b"]}}
MIDDLE = "2026-03-03T23:30:00.000Z"


def send(server, stream, *events):
    status, answer = server.post(stream, "\n".join(map(json.dumps, events)))[:2]
    assert status == 200, answer


def load(server):
    server.sql("CREATE STREAM s (a TIMESTAMP, b TIMESTAMP, x REAL, paid BOOLEAN, j JSON)")
    send(server, "s", EVENT)


def answer_of(server, text, **members):
    status, _, body = server.sql_answer(text, **members)
    assert status < 300, (text, body)
    return json.loads(body)


def events_of(server, stream, query=""):
    status, _, body = server.request("GET", f"/v1/streams/{stream}/events?from=beginning{query}")
    assert status == 200, body
    return [event["value"] for event in json.loads(body)["events"]]


def test_types_decide_conversions_and_doubts_warn() -> None:
    with Server() as server:
        load(server)
        for item, want in [
            ("j->>'user' = split_part('user/42', '/', 2)", 1), ("j->>'user' = lpad('42', 3, '0')", 0),
            ("j->>'ok' = lower('TRUE')", 1), ("j->>'user' IN (SELECT '4' || 2)", 1),
            ("'42' IN (SELECT j->>'user')", 1), ("j->>'user' < upper('100')", 1), ("least(x, 3) / 2", 1.5),
            ("CASE WHEN x > 99 THEN x ELSE 3 END / 2", 1.5), ("coalesce(nullif(x, 10), 9007199254740993)", 2**53 + 1),
            ("(SELECT min(v) / 2 FROM (SELECT x AS v UNION ALL SELECT 3))", 1.5), ("iif(paid, '10', 2) > 9", 1),
            ("(SELECT count(*) FROM (SELECT a::time AS t FROM s) WHERE t > '9:00')", 1),
            ("bool_or(paid) = 'true'", 1), ("lpad('12', 2, '0') = 12", 1), ("a + (b - a) / 2", MIDDLE),
            ("a + (b - a) * 0.5", MIDDLE), ("(b - a) / 86400000", 4), ("'{\"v\":\"0.5\"}' ->> '$.v' > pi()", 0),
            ("json_array(paid, x > 99, j->'tags', coalesce(j, '{}')->'ok')", '[true,false,["a","b"],true]'),
            ("x = ANY (ARRAY[1, 10])", 1), ("x <> ALL (SELECT 10)", 0), ("j->>'user' = ANY ('{41, \"42\"}')", 1),
            ("'b' = ANY (j->'tags')", 1), ("j ? 'ok' AND j->'tags' ? 'b' AND NOT j ? 'b'", 1),
            ("j @> '{\"tags\": [\"b\"], \"user\": 42.0}'", 1), ("j @> '{\"tags\": \"b\"}'", 0),
            ("'[\"a\"]' <@ (j->'tags')", 1), ("j.user + 1", 43), ("'n=' || coalesce(9, 0.0)", "n=9"),
            ("(sum(least(x, 3)) + 2) / 2", 2.5),
            ("(SELECT array_agg(column1 ORDER BY column2 DESC) FROM (VALUES ('a', 1), (NULL, 3), ('c', 2)))",
             '[null,"c","a"]'),
            ("(SELECT count(DISTINCT (column1, column2)) FROM (VALUES (1, '2'), (1, 2), (1, 2), (1, NULL)))", 3),
        ]:
            answer = answer_of(server, f"SELECT {item} FROM s")
            assert answer["rows"] == [[want]] and "warnings" not in answer, (item, answer)
            assert answer["columns"][0]["name"] in (item, "user + 1"), answer
        for item, why in [("20 < x < 30", b"a < b AND b < c"), ("a::time > 5", b"do not compare"),
                          ("now() - now() < 3600", b"give it a unit"),
                          ("(SELECT value FROM json_each(j, '$.tags'))", b"several rows")]:
            status, _, body = server.sql_answer(f"SELECT {item} FROM s")
            assert status == 400 and why in body, (item, body)
        answer = answer_of(server, "SELECT paid, x > 5, b - a, a::date, a::time, x * 2, lower('A'), j, j->'ok', "
                                   "j->>'ok' FROM s")
        assert [column["type"] for column in answer["columns"]] == [
            "BOOLEAN", "INTEGER", "INTERVAL", "TEXT", "TIME", "REAL", "TEXT", "JSON", "TEXT", ""]
        assert json.dumps(answer["rows"][0][:3]) == "[true, 1, 345600000]"
        answer = answer_of(server, "SELECT count(*), date(a), coalesce(date(a), 'none') FROM s GROUP BY 2 "
                                   "UNION ALL SELECT avg(x), 'total', '' FROM s")
        assert [column["type"] for column in answer["columns"]] == ["INTEGER", "TEXT", "TEXT"]
        assert json.dumps([row[0] for row in answer["rows"]]) == "[1, 10.0]"


def test_types_pass_through_subqueries_views_and_streams() -> None:
    probes = {"b - a": "extract(epoch FROM {0}), {0} > '1 day', a + {0}", "(b - a) / 2": "a + {0}",
              "a::time": "{0} > '9:00'", "a::date": "{0} + 1, {0} = '2026-03-01T00:00:00Z'",
              "x > 5": "{0} = 'true', json_array({0})", "j->'tags'": "json_array({0})",
              "j->>'user'": "{0} = '42', {0} > '100'", "lpad('9', 2, '0')": "{0} < 10", "least(x, 3)": "{0} / 2",
              "a + 1h": "{0} > '2026-03-02', substr({0}, 1, 13)"}
    items = ", ".join(f"{value} AS c{i}" for i, value in enumerate(probes))

    def asked(names):
        return "SELECT " + ", ".join(probe.format(name) for probe, name in zip(probes.values(), names))
    outer = asked(f"c{i}" for i in range(len(probes)))
    with Server() as server:
        load(server)
        server.sql(f"CREATE STREAM d AS SELECT a, {items} FROM s")
        server.sql(f"CREATE MATERIALIZED VIEW v AS SELECT a, {items}, count(*) AS n FROM s GROUP BY "
                   + ", ".join(str(i + 1) for i in range(len(probes) + 1)))
        for name in "d", "v":
            wait_live(server, name)
        want = server.sql(asked(f"({value})" for value in probes) + " FROM s")
        assert want[0][:4] == [345600, 1, "2026-03-05T23:30:00.000Z", MIDDLE], want
        for text in [asked(f"coalesce(NULL, {value})" for value in probes) + " FROM s",
                     asked(f"CASE WHEN paid THEN {value} END" for value in probes) + " FROM s",
                     asked(f"(SELECT {value})" for value in probes) + " FROM s",
                     f"{outer} FROM (SELECT a, {items} FROM s)", f"WITH t AS (SELECT a, {items} FROM s) {outer} FROM t",
                     f"{outer} FROM (SELECT a, {items} FROM s UNION SELECT a, {items} FROM s)",
                     f"{outer} FROM d", f"{outer} FROM v"]:
            assert server.sql(text) == want, text
        assert [row[1] for row in server.sql("DESCRIBE d")] == [
            "TIMESTAMP", "INTERVAL", "INTERVAL", "TIME", "DATE", "BOOLEAN", "JSON", "", "TEXT", "REAL", "TIMESTAMP"]


def test_types_of_flows_are_stored_and_early_flows_keep_their_values() -> None:
    select = "SELECT x > 5 AS large, json_object('paid', paid, 'j', j->'ok') AS o, j->>'ok' AS ok"
    means = "SELECT avg(a) AS t, avg(b) - avg(a) AS wait, count(DISTINCT (x, paid)) AS n FROM s HAVING t > '2026-01-01'"
    with Server() as server:
        load(server)
        for text in [f"CREATE STREAM d AS {select} FROM s", f"CREATE STREAM early AS {select} FROM s SEMANTICS 3",
                     f"CREATE MATERIALIZED VIEW v AS {means}",
                     "CREATE STREAM big AS SELECT x::int * 9223372036854775807 AS n FROM s",
                     "CREATE STREAM c (x REAL CHECK (least(x, 3) / 2 > 1), y REAL CHECK (least(y, 3) / 2 > 1) "
                     "SEMANTICS 3)"]:
            server.sql(text)
        for name in "d", "early", "v", "big":
            wait_live(server, name)
        for text in [f"STREAM early AS {select} FROM s", f"STREAM d AS {select} FROM s",
                     f"MATERIALIZED VIEW v AS {means}",
                     "STREAM c (x REAL CHECK (least(x, 3) / 2 > 1), y REAL CHECK (least(y, 3) / 2 > 1))"]:
            before = server.sql("SELECT count(*) FROM sys.changes")
            server.sql(f"CREATE OR REPLACE {text}")
            assert server.sql("SELECT count(*) FROM sys.changes") == before, text
        server.sql(f"CREATE OR REPLACE STREAM early AS {select}, x > 6 AS larger, md5('') AS m FROM s FROM NOW")
        server.sql("CREATE STREAM forged AS SELECT x + 1 AS y FROM s SEMANTICS 4 PRINTED ('\"x\" + 1' 'TEXT' AS '7')")
        server.stop()
        server.start()
        send(server, "s", EVENT)
        send(server, "c", {"x": 9, "y": 2.5}, {"x": 9, "y": 9})
        new = {"large": True, "o": {"paid": True, "j": True}, "ok": True}
        old = {"large": 1, "o": {"paid": 1, "j": True}, "ok": 1}
        wait_for(lambda: len(events_of(server, "early")) == 2, "the event is derived")
        assert json.dumps(events_of(server, "d")) == json.dumps([new, new])
        assert json.dumps(events_of(server, "early")) == json.dumps(
            [old, {**old, "larger": True, "m": "d41d8cd98f00b204e9800998ecf8427e"}])
        assert server.sql("SELECT * FROM v") == [["2026-03-01T23:30:00.000Z", 345600000, 1]]
        assert server.sql("SELECT y FROM forged") == [[11], [11]]
        assert server.sql("SELECT x, y FROM c") == [[9, 2.5]]
        assert server.sql("SELECT count(*) FROM big_dead_letters WHERE message LIKE '%64 bits%'") == [[2]]


def test_types_bare_names_read_members() -> None:
    events = [{"duration_ms": 1500, "user": {"id": 7, "name": "ada"}, "ok": True, "big": 2**70},
              {"duration_ms": "900", "user": {"id": 8}, "ok": False}]
    with Server() as server:
        send(server, "web", *events)
        for text, rows in [
            ("SELECT user.id, -duration_ms, 'u' || user.name FROM web WHERE duration_ms > 1000", [[7, -1500, "uada"]]),
            ("SELECT avg(duration_ms) AS duration_ms FROM web WHERE duration_ms > 0 HAVING max(duration_ms) > 9",
             [[1200]]),
            ("SELECT w.user->>'id' FROM web w ORDER BY duration_ms", [[8], [7]]),
            ("SELECT user.id FROM (SELECT * FROM web) WHERE ok", [[7]]),
            ("SELECT a.user.id, b.user.id FROM web a JOIN web b ON a.duration_ms > b.duration_ms", [[7, 8]]),
            ("SELECT duration_ms / 1000 AS duration_ms FROM web WHERE duration_ms > 1000", [[1.5]]),
            ("SELECT floor(duration_ms / 9000) AS duration_ms, count(*) FROM web GROUP BY duration_ms", [[0, 2]]),
            ("SELECT user.id AS user, count(*) FROM web WHERE user.id > 0 GROUP BY user.id", [[7, 1], [8, 1]]),
            ("SELECT json_object('ok', ok, 'u', user) FROM web WHERE NOT ok", [['{"ok":false,"u":{"id":8}}']]),
            ("SELECT array_agg(user) FROM web WHERE duration_ms = ANY ('[900]')", [['[{"id":8}]']]),
        ]:
            answer = answer_of(server, text)
            assert answer["rows"] == rows and "warnings" not in answer, (text, answer)
        hidden = answer_of(server, "SELECT 5 AS duration_ms FROM web WHERE duration_ms > 6")
        assert hidden["rows"] == [] and hidden["warning_codes"] == [{"code": "hidden_member", "class": "doubt"}]
        assert [c["name"] for c in answer_of(server, "SELECT ok, user.id FROM web")["columns"]] == ["ok", "id"]
        assert "did you mean duration_ms?" in answer_of(server, "SELECT duraton_ms FROM web")["warnings"][0]
        assert "a.ok or b.ok" in json.loads(server.sql_answer("SELECT ok FROM web a, web b")[2])["detail"]
        where = "&where=" + urllib.parse.quote("user.id = 8 AND duration_ms < 1000")
        assert events_of(server, "web", where) == events[1:]

        view = ("MATERIALIZED VIEW v AS SELECT ok, sum(duration_ms) AS total, max(user.id) + 1 AS next FROM web "
                "WHERE user.id > 0 GROUP BY ok HAVING total > 1 AND min(duration_ms) > 1")
        assert "warnings" not in answer_of(server, f"CREATE {view}")
        for flow in ("STREAM misspelt AS SELECT * FROM web w WHERE duraton_ms > 1",
                     "MATERIALIZED VIEW misspelt_sum AS SELECT count(*) AS n, sum(duraton_ms) AS total FROM web"):
            assert "did you mean duration_ms?" in json.loads(server.sql_answer(f"CREATE {flow}")[2])["detail"], flow
        server.sql("CREATE STREAM slow AS SELECT user.id, user, ok, big FROM web WHERE duration_ms > 1000")
        server.sql(f"CREATE OR REPLACE {view}")
        assert server.sql("SELECT count(*) FROM sys.changes WHERE object = 'v'") == [[1]]
        server.sql("ALTER STREAM web ADD COLUMN duration_ms INTEGER FROM '$.other'")
        server.stop()
        server.start()
        send(server, "web", events[0])
        wait_for(lambda: len(events_of(server, "slow")) == 2, "the event is derived")
        assert json.dumps(events_of(server, "slow")[1]) == json.dumps(
            {"id": 7, "user": events[0]["user"], "ok": True, "big": str(2**70)})
        assert server.sql("SELECT * FROM v ORDER BY 1") == [[0, 900, 9], [1, 3000, 8]]


def test_types_early_views_compute_over_aggregates_as_version_0_2_did() -> None:
    forms = ["{} / 2", "100.0 * {} / count(*)", "{} > '5'", "{} = 9", "coalesce({}, 0)", "{} || ''", "{} + 1",
             "least({}, 3.5) / 2"]
    released = {"sum(n)": [4, 300.0, 1, 1, 9, "9", 10, 1.75], "count(*)": [1, 100.0, 0, 0, 3, "3", 4, 1],
                "max(coalesce(n, 0))": [3, 200.0, 0, 0, 6, "6", 7, 1.75]}
    items = ", ".join(f"{form.format(value)} AS c{i}_{j}" for i, value in enumerate(released)
                      for j, form in enumerate(forms))
    with Server() as server:
        server.sql("CREATE STREAM t (k TEXT, n INTEGER, j JSON) PARTITIONS 1")
        server.sql(f"CREATE MATERIALIZED VIEW v AS SELECT {items} FROM t SEMANTICS 3")
        for semantics in 1, 2, 3:
            server.sql(f"CREATE MATERIALIZED VIEW h{semantics} AS SELECT k FROM TUMBLE(t, 36500d) GROUP BY "
                       f"window_start, k HAVING sum(coalesce(n, 0)) > 0 AND max(j->>'v') > 8 SEMANTICS {semantics}")
        for name in "v", "h1", "h2", "h3":
            wait_live(server, name)
        rows = [("9", 1, "10"), ("a", 2, 9), ("B", 6, "7")]
        send(server, "t", *({"k": k, "n": n, "j": {"v": v}} for k, n, v in rows))
        assert json.dumps(server.sql("SELECT * FROM v")) == json.dumps([sum(released.values(), [])])
        assert ["".join(k for k, in server.sql(f"SELECT k FROM h{i} ORDER BY k")) for i in (1, 2, 3)] == [
            "9Ba", "9a", "9a"]
