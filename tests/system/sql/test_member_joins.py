"""A query that joins a stream on a JSON member looks its events up, and answers what a scan would."""
import json

from support.harness import Server

VALUES = [1, 2, 2, 2.0, 2.5, "2", "02", "x", "X", "1e3", 1000, True, None, [1], "2024-03-27T00:00:00Z"]
LOOKED_UP = [
    "a JOIN b ON a.payload->>'$.v' = b.payload->>'$.v'",
    "a LEFT JOIN b AS c ON a.payload->>'$.i' > 1 AND c.payload->>'v' = a.payload->>'v'",
    "d LEFT JOIN b ON d.n = b.payload->>'$.v'",
    "d LEFT JOIN b c ON d.t = c.payload->>'$.v' AND d.n BETWEEN 0 AND 5",
    "d LEFT JOIN b ON lower(payload->>'$.v') = d.t",
    "a LEFT JOIN a x ON x.payload->>'v' = a.payload->>'i' LEFT JOIN a y ON y.payload->>'i' = a.payload->>'v'"]
SCANNED = [
    "a LEFT JOIN b ON a.payload->>'v' = b.payload->>'v' OR b.payload->>'i' = 3",
    "a LEFT JOIN b ON NOT a.payload->>'v' = b.payload->>'v'",
    "d LEFT JOIN b ON d.t = b.payload->>'v' COLLATE NOCASE"]


def test_member_joins_look_up_and_answer_as_a_scan_does():
    with Server() as server:
        server.sql("CREATE STREAM d (n INTEGER, t TEXT)")
        server.post("d", "\n".join(json.dumps({"n": i, "t": t}) for i, t in enumerate(["2", "x", "02", "1e3", None])))
        for stream in "ab":
            server.post(stream, "\n".join(json.dumps({"i": i, "v": v}) for i, v in enumerate(VALUES)))
        for join in LOOKED_UP + SCANNED:
            scan = join.replace(" ON ", " ON 0 OR ")
            assert "BY AN INDEX" not in str(server.sql("EXPLAIN SELECT * FROM " + scan)), scan
            assert ("BY AN INDEX" in str(server.sql("EXPLAIN SELECT * FROM " + join))) == (join in LOOKED_UP), join
            found, wanted = (sorted(map(str, server.sql("SELECT * FROM " + text))) for text in (join, scan))
            assert found == wanted, join
        shadowed = "WITH b AS (SELECT '{\"v\":2}' AS payload) SELECT count(*) FROM d JOIN b ON d.n = b.payload->>'v'"
        assert server.sql(shadowed) == [[1]]
