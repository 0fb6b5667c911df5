"""time_bucket_gapfill(), locf(), interpolate() and unnest(), over HTTP, in views and on the PostgreSQL port."""
from support.postgres import PostgresServer, connect
from support.statements import settled

LEVELS = """INSERT INTO levels VALUES ('a', 1, '2024-05-01T01:10:00Z'), ('a', 3, '2024-05-01T01:20:00Z'),
    ('a', 8, '2024-05-01T04:00:00Z'), (NULL, 5, '2024-05-01T00:00:00Z'), (NULL, NULL, '2024-05-01T02:00:00Z'),
    ('a', 7, '2024-04-30T12:00:00Z')"""
RANGE = "ts >= '2024-05-01T00:00:00Z' AND ts < '2024-05-01T06:00:00Z'"
N = None


def both(server, client, query):
    rows = server.sql(query)
    assert [list(row) for row in client.execute(query).fetchall()] == rows, query
    return rows


def refused(server, statement, words):
    status, _, body = server.sql_answer(statement)
    assert status >= 400 and words.encode() in body, (statement, body)


def test_gaps_are_filled_for_each_key():
    with PostgresServer() as server, connect(server.postgres) as client:
        server.sql("CREATE STREAM levels (tank TEXT, cm REAL, ts TIMESTAMP)")
        server.sql(LEVELS)
        earlier = "(SELECT max(cm) FROM levels e WHERE e.tank = l.tank AND e.ts < '2024-05-01T00:00:00Z')"
        for value, right in [
                ("avg(cm)", [N, 2, N, N, 8, N, 5, N, N, N, N, N]),
                ("coalesce(count(*), 0)", [0, 2, 0, 0, 1, 0, 1, 0, 1, 0, 0, 0]),
                ("locf(avg(cm))", [N, 2, 2, 2, 8, 8, 5, 5, N, N, N, N]),
                ("locf(last(cm, ts), NULL, true)", [N, 3, 3, 3, 8, 8, 5, 5, 5, 5, 5, 5]),
                (f"locf(avg(cm), {earlier})", [7, 2, 2, 2, 8, 8, 5, 5, N, N, N, N]),
                ("interpolate(avg(cm)) + 1", [N, 3, 5, 7, 9, N, 6, N, N, N, N, N])]:
            query = (f"SELECT time_bucket_gapfill('1 hour', ts) AS hour, tank, {value} AS v FROM levels l "
                     f"WHERE {RANGE} GROUP BY hour, tank")
            rows = both(server, client, f"SELECT v FROM ({query}) AS q ORDER BY tank NULLS LAST, hour")
            assert [row[0] for row in rows] == right, value
        server.sql(f"CREATE VIEW filled AS {query}")
        server.sql("ALTER STREAM levels RENAME COLUMN cm TO depth")
        assert both(server, client, "SELECT count(*), sum(v) FROM filled") == [[12, 30]]
        named = ("SELECT time_bucket_gapfill('2 hours', ts, start => %s, finish => %s) AS b, locf(max(depth), "
                 "treat_null_as_missing => true) FROM levels WHERE tank IS NULL GROUP BY 1 ORDER BY b")
        rows = client.execute(named, ["2024-05-01T00:00:00Z", "2024-05-01T06:00:00Z"]).fetchall()
        assert [row[1] for row in rows] == [5, 5, 5]


def test_gaps_follow_the_calendar():
    with PostgresServer() as server, connect(server.postgres) as client:
        server.sql("CREATE STREAM levels (tank TEXT, cm REAL, ts TIMESTAMP)")
        year = "FROM levels WHERE ts >= '2023-09-30T22:00:00Z' AND ts < '2024-09-30T22:00:00Z' GROUP BY 1"
        for size, count in ("1 month", 12), ("1 day", 366), ("1 week", 54), ("12 hours", 732):
            query = f"SELECT time_bucket_gapfill('{size}', ts, 'Europe/Berlin') AS b {year}"
            assert both(server, client, f"SELECT count(*) FROM ({query}) AS q") == [[count]], size
        query = ("SELECT time_bucket_gapfill('1h', ts) FROM levels "
                 "WHERE ts BETWEEN '2024-05-01T00:30:00Z' AND '2024-05-01T02:00:00Z' GROUP BY 1")
        assert both(server, client, f"SELECT count(*) FROM ({query}) AS q") == [[3]]
        for size, shift, time, right in [("30 seconds", "-15 seconds", "2025-10-26T01:00:05Z", "2025-10-26T00:59:45"),
                                         ("1 day", "6 hours", "2024-03-31T04:30:00Z", "2024-03-31T04:00:00")]:
            start = client.execute(f"SELECT time_bucket('{size}', TIMESTAMPTZ '{time}', timezone => 'Europe/Berlin', "
                                   f"\"offset\" => '{shift}'::interval)").fetchone()[0]
            assert start.isoformat() == right + "+00:00", size
        start = "SELECT time_bucket_gapfill('1h', ts) AS ts, count(*) AS n FROM levels "
        refused(server, start + "WHERE ts > '2024-01-01' GROUP BY 1", "needs a finish")
        refused(server, start + f"WHERE {RANGE} GROUP BY ts", "GROUP BY 1")
        refused(server, start + f"WHERE {RANGE} GROUP BY 1 HAVING n > 1", "outer query")
        refused(server, f"CREATE MATERIALIZED VIEW v AS {start} GROUP BY 1", "A view stores time_bucket")
        refused(server, "SELECT locf(cm) FROM levels", "groups by time_bucket_gapfill()")


def test_arrays_are_unnested_in_queries_and_views():
    queries = [
        ("SELECT unnest(tags) AS tag, sum(value) AS n FROM posts GROUP BY tag",
         [["x", 30], ["y", 10]], [["x", 10], ["y", 10], ["z", 20]]),
        ("SELECT tag, max(id) AS n FROM posts, unnest(tags) AS tag GROUP BY tag",
         [["x", 2], ["y", 1]], [["x", 1], ["y", 1], ["z", 2]]),
        ("SELECT u.tag, p.value FROM posts p CROSS JOIN unnest(p.tags) AS u(tag) WHERE tag > 'x'", [["y", 10]],
         [["y", 10], ["z", 20]]),
        ("SELECT l ->> 'key' AS key, count(DISTINCT id) AS n FROM posts, jsonb_array_elements(labels) AS l "
         "GROUP BY key", [["k", 2]], [["k", 2]]),
        ("SELECT id, l ->> 'key' AS k FROM (SELECT *, jsonb_array_elements(labels) AS l FROM posts) AS q",
         [[1, "k"], [2, "k"]], [[1, "k"], [2, "k"]])]
    with PostgresServer() as server, connect(server.postgres) as client:
        server.sql("CREATE TABLE posts (id INTEGER PRIMARY KEY, value INTEGER, tags JSON, labels JSON)")
        server.sql("""INSERT INTO posts VALUES (1, 10, '["x", "y"]', '[{"key": "k"}]'),
            (2, 20, '["x"]', '[{"key": "k"}]'), (3, 40, NULL, '[]')""")
        for number, (query, right, _) in enumerate(queries):
            assert both(server, client, query + " ORDER BY 1") == right, query
            server.sql(f"CREATE MATERIALIZED VIEW v{number} AS {query}")
            settled(server)
            assert server.sql(f"SELECT * FROM v{number} ORDER BY 1") == right, query
        assert both(server, client, "SELECT tag FROM posts, unnest(tags) AS tag WHERE EXISTS "
                                    "(SELECT 1 FROM v0 AS w WHERE w.n = value) ORDER BY 1") == [["x"], ["y"]]
        assert both(server, client, "SELECT t FROM posts, unnest(tags) AS t WHERE t IN "
                                    "(SELECT tag FROM v0 WHERE tag = t AND n = 10)") == [["y"]]
        server.sql("CREATE VIEW plain AS " + queries[1][0])
        server.sql("ALTER TABLE posts RENAME COLUMN tags TO words")
        client.execute("UPDATE posts SET words = %s WHERE id = 2", [["z"]])
        stored = client.execute("""INSERT INTO posts (id, labels) VALUES (4, '{a,"b c"}') RETURNING labels""")
        assert stored.fetchall() == [(["a", "b c"],)]
        server.sql("DELETE FROM posts WHERE id = 4")
        settled(server)
        for number, (query, _, right) in enumerate(queries):
            assert server.sql(f"SELECT * FROM v{number} ORDER BY 1") == right, query
        assert server.sql("SELECT * FROM plain ORDER BY 1") == queries[1][2]
        refused(server, "SELECT unnest(words), count(*) FROM posts", "in FROM")
        refused(server, "CREATE STREAM s (tags TEXT[])", "declare column tags as JSON")
        refused(server, "CREATE STREAM s (a TEXT) WITH (kafka_topic = 's')", "leave this WITH out")
        refused(server, "CREATE TABLE t AS SELECT a, latest_by_offset(b) FROM s WINDOW SESSION (1 MINUTE) GROUP BY a",
                "use CREATE MATERIALIZED VIEW")


def test_json_paths_and_positions_in_postgresql_spelling():
    pairs = ("FROM polls, LATERAL jsonb_array_elements_text(doc #> '{vote, names}') WITH ORDINALITY AS a(name, i) "
             "CROSS JOIN LATERAL jsonb_array_elements_text(doc #> '{vote,counts}') WITH ORDINALITY b(n, j) ")
    queries = [
        (f"SELECT name, sum(n::int) AS total {pairs} WHERE i = b.j GROUP BY name", [["no", 12], ["yes", 5]]),
        ("SELECT doc #>> '{vote,by}' AS who, count(*) AS n FROM polls WHERE id = 1 GROUP BY 1", [["ada", 1]]),
        ("SELECT ordinality, count(*) AS n FROM polls, jsonb_array_elements(doc #> '{vote,names}') WITH ORDINALITY "
         "GROUP BY ordinality", [[1, 2], [2, 1]]),
        ("SELECT u.* FROM polls, jsonb_array_elements_text(doc #> '{vote,names}') WITH ORDINALITY u(name, place) "
         "WHERE id = 1", [["no", 2], ["yes", 1]])]
    with PostgresServer() as server, connect(server.postgres) as client:
        server.sql("CREATE TABLE polls (id INTEGER PRIMARY KEY, doc JSON)")
        server.sql("""INSERT INTO polls VALUES (1, '{"vote": {"by": "ada", "names": ["yes", "no"], "counts": [5, 2]}}'),
            (2, '{"vote": {"names": ["no"], "counts": [10]}}'), (3, NULL)""")
        for number, (query, right) in enumerate(queries):
            assert both(server, client, query + " ORDER BY 1") == right, query
            client.execute(f"CREATE MATERIALIZED VIEW v{number} AS {query}")
            settled(server)
            assert server.sql(f"SELECT * FROM v{number} ORDER BY 1") == right, query
        assert both(server, client, "SELECT i / 3 AS i FROM polls, jsonb_array_elements(doc #> '{vote,names}') "
                                    "WITH ORDINALITY u(name, i) GROUP BY i") == [[0], [0]]
        assert server.sql("SELECT (doc #> '{vote,by}') #>> '{}', '#>' FROM polls WHERE id = 1") == [["ada", "#>"]]
        server.sql("CREATE STREAM raw (doc JSON)")
        server.sql("CREATE STREAM names AS SELECT e.value AS name FROM raw, LATERAL json_each(doc #> '{vote,names}') e")
        server.sql("INSERT INTO raw SELECT doc FROM polls WHERE doc #>> '{vote,by}' = 'ada'")
        settled(server)
        assert server.sql("SELECT name FROM names ORDER BY 1") == [["no"], ["yes"]]
        assert "#>" not in str(server.sql("SHOW VIEWS") + server.sql("SHOW STREAMS"))
        for path in ["'{vote,names,0}'", "'{a.b}'", "'{a,}'", "doc"]:
            refused(server, f"SELECT doc #>> {path} FROM polls", "$.items[0]")
        refused(server, "SELECT unnest(doc -> 'a'), unnest(doc -> 'b') FROM polls", "WITH ORDINALITY")
        refused(server, "CREATE STREAM s AS SELECT e FROM raw, unnest(doc) e", "write json_each(x) e")
        for start in ["", "CREATE MATERIALIZED VIEW v AS "]:
            refused(server, start + "SELECT id FROM polls, json_each(doc) WITH ORDINALITY e", "column key")


def test_a_table_in_ksqldb_spelling_is_a_view():
    with PostgresServer() as server, connect(server.postgres) as client:
        server.sql("CREATE STREAM sales (shop TEXT, cents INTEGER)")
        server.sql("CREATE TABLE totals AS SELECT shop, sum(cents) AS cents FROM sales GROUP BY shop EMIT CHANGES")
        client.execute("CREATE TABLE best AS SELECT max(cents) AS cents FROM totals EMIT CHANGES")
        server.sql("CREATE TABLE latest AS SELECT shop, cents FROM sales PRIMARY KEY (shop) EMIT CHANGES")
        server.sql("INSERT INTO sales VALUES ('a', 5), ('a', 7), ('b', 9)")
        settled(server)
        assert server.sql("SELECT * FROM best") == [[12]]
        server.sql("CREATE OR REPLACE TABLE best AS SELECT min(cents) AS cents FROM totals EMIT CHANGES")
        settled(server)
        assert server.sql("SELECT * FROM best") == [[9]]
        refused(server, "DROP TABLE best", "DROP MATERIALIZED VIEW")
        refused(server, "CREATE TABLE once AS SELECT count(*) AS n FROM sales", "use CREATE MATERIALIZED VIEW")
        server.sql("DROP TABLE latest")
