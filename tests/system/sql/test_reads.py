"""Planners go by the tree and the binder, so spelling does not matter, and a word is a column only where it is one."""
import json

from support.harness import Server, wait_live
from support.statements import refusal


def test_reads_a_join_finds_its_interval_however_it_is_written():
    forms = ["p.ts BETWEEN o.ts AND o.ts + 1h", "p.ts BETWEEN o.ts AND (o.ts + 1h)",
             "p.ts >= o.ts AND p.ts - o.ts <= 1h", "p.ts - o.ts BETWEEN 0 AND 30m + 30m",
             "1h + o.ts >= (p.ts) AND o.ts - p.ts < 1", "abs(p.ts - (o.ts + 30m)) <= INTERVAL '30 minutes'"]
    with Server() as server:
        for name in "o", "p":
            server.sql(f"CREATE STREAM {name} (k INTEGER, n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        join = "CREATE STREAM j{} AS SELECT p.n FROM o JOIN p ON o.k = p.k AND {} LATENESS 1d"
        for number, form in enumerate(forms):
            server.sql(join.format(number, form))
        for unbounded in "p.ts BETWEEN o.ts AND o.ts + o.n", "abs(p.ts - o.ts) >= 1h":
            assert "how long" in refusal(server, join.format("x", unbounded), 400)
        assert "how long" in refusal(server, join.format("x", forms[1]) + " SEMANTICS 4", 400)
        server.post("o", '{"k":1,"ts":"2026-01-01T10:00:00Z"}')
        for n, time in enumerate(["09:59:59.999", "10:00:00", "11:00:00", "11:00:00.001"]):
            server.post("p", json.dumps({"k": 1, "n": n, "ts": f"2026-01-01T{time}Z"}))
        for number, form in enumerate(forms):
            assert server.sql(f"SELECT n FROM j{number}") == [[1], [2]], form


def test_reads_a_keyword_a_type_and_an_alias_are_no_columns():
    with Server() as server:
        server.sql("CREATE STREAM s (ts TIMESTAMP, month INTEGER CHECK (month = extract(month FROM ts)), date TEXT, "
                   "total INTEGER, rank INTEGER, n INTEGER)")
        views = {"days": "SELECT ts::date AS day, sum(n) AS total FROM s GROUP BY 1 HAVING total > 0",
                 "best": "SELECT n, row_number() OVER (ORDER BY n DESC) AS rank FROM s QUALIFY rank <= 1"}
        for name, query in views.items():
            server.sql(f"CREATE MATERIALIZED VIEW {name} AS {query}")
        for old, new in ("month", "billing_month"), ("billing_month", "year"):
            server.sql(f"ALTER STREAM s RENAME COLUMN {old} TO {new}")
            answer = server.post("s", '{"ts":"2026-03-01","month":3,"n":1}\n{"ts":"2026-03-01","month":2026}')[1]
            assert (answer["accepted"], [error["index"] for error in answer["errors"]]) == (1, [1]), answer
        assert "CHECK of column year" in refusal(server, "ALTER STREAM s DROP COLUMN ts")
        assert "days reads the column n" in refusal(server, "ALTER STREAM s DROP COLUMN n")
        server.sql("ALTER STREAM s DROP COLUMN date, DROP COLUMN total, DROP COLUMN rank")
        for _ in range(2):
            server.post("s", '{"ts":"2026-03-01","n":5}')
            server.stop()
            server.start()
        assert server.sql("SELECT * FROM days") == [["2026-03-01", 12]]
        assert server.sql("SELECT * FROM best") == [[5, 1]]


def test_reads_delete_reaches_a_member_however_it_is_written():
    forms = ["payload ->> '$.email'", "json_extract(payload, '$.email')", "(email)", "payload.email",
             "json_extract_string(payload, 'email')"]
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER, payload JSON FROM '$')")
        names = []
        for number, form in enumerate(forms):
            grouped = f"SELECT {form} AS email, count(*) AS c FROM s GROUP BY 1"
            server.sql(f"CREATE STREAM d{number} AS SELECT {form} AS email FROM s")
            server.sql(f"CREATE MATERIALIZED VIEW v{number} AS {grouped}")
            server.sql(f"CREATE MATERIALIZED VIEW r{number} AS SELECT * FROM ({grouped})")
            names += [f"d{number}", f"v{number}", f"r{number}"]
        server.sql("CREATE STREAM other AS SELECT json_extract(payload, '$.to') AS email FROM s")
        server.post("s", '{"email":"a@x","to":"b@x"}\n{"email":"b@x","to":"a@x"}')
        server.sql("DELETE FROM s WHERE email = 'a@x' CASCADE")
        for name in names:
            assert server.sql(f"SELECT email FROM {name}") == [["b@x"]], name
        assert ["a@x"] in server.sql("SELECT email FROM other")


def test_reads_a_tile_follows_the_views_behind_a_plain_view():
    with Server() as server:
        server.sql("CREATE STREAM s (g TEXT)")
        for name in "counts", "n":
            server.sql(f"CREATE MATERIALIZED VIEW {name} AS SELECT g, count(*) AS n FROM s GROUP BY g")
            wait_live(server, name)
        server.sql("CREATE VIEW inner_view AS SELECT * FROM counts")
        server.sql("CREATE VIEW outer_view AS SELECT n FROM inner_view")
        queries = ["SELECT n FROM outer_view WHERE :from < :to", "WITH counts AS (SELECT 1) SELECT * FROM counts",
                   "SELECT g FROM s QUALIFY row_number() OVER (ORDER BY g) <= (SELECT max(n) FROM N)"]
        body = json.dumps({"title": "t", "tiles": [{"title": "t", "sql": query} for query in queries]})
        answer = server.request("PUT", "/v1/dashboards/d", body, {"Content-Type": "application/json"})
        assert answer[0] < 300, answer
        assert json.loads(server.request("GET", "/v1/dashboards/d")[2])["views"] == [["counts"], [], ["n"]]
