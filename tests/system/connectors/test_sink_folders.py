"""PARTITION BY chooses the folders of a sink's files. tests/interop/least_rights.py reads them with other programs."""
import json
import pathlib
from typing import Any

import pytest

from support.harness import Server
from support.sinks import has_written, sink_says, verify
from support.targets import Folder, becomes, settings
from support.topic_mirrors import refusal, warnings

STREAM = "CREATE STREAM s (ts TIMESTAMP, shop TEXT, n INTEGER, ok BOOLEAN, born DATE, price REAL) EVENT TIME ts"
NULL = "__HIVE_DEFAULT_PARTITION__"


def send(server: Server, *events: dict[str, Any]) -> None:
    lines = "".join(json.dumps({"ts": "2026-01-31T07:59:59Z"} | event) + "\n" for event in events)
    assert server.post("s", lines)[0] == 200


def folders(files: Folder, target: str) -> list[str]:
    """The folder of each file."""
    root = pathlib.Path(files.url.removeprefix("file://"), target)
    return sorted(str(path.parent.relative_to(root)) for path in root.rglob("*") if path.is_file())


def test_folders_follow_the_hour_and_the_columns_in_their_order() -> None:
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql(STREAM)
        send(server, {"shop": "a", "n": -1, "ok": True, "born": "1999-12-31"}, {"ts": "2026-01-31T08:00:00Z"})
        wanted = {
            "PARTITION BY (HOUR)": ["day=2026-01-31/hour=07", "day=2026-01-31/hour=08"],
            "FORMAT NDJSON PARTITION BY (HOUR)": ["day=2026-01-31/hour=07", "day=2026-01-31/hour=08"],
            "PARTITION BY (SHOP, DAY)": [f"shop={NULL}/day=2026-01-31", "shop=a/day=2026-01-31"],
            "PARTITION BY (n, ok, born)": ["n=-1/ok=true/born=1999-12-31", f"n={NULL}/ok={NULL}/born={NULL}"]}
        for at, (clause, paths) in enumerate(wanted.items()):
            server.sql(f"CREATE SINK k{at} FROM s INTO out('t{at}') {clause} EVERY 10ms")
            has_written(server, f"k{at}", 2)
            assert folders(files, f"t{at}") == paths
        server.kill()
        server.start()
        server.sql("ALTER STREAM s RENAME COLUMN shop TO store")
        send(server, {"store": "b", "shop": "b"})
        has_written(server, "k2", 3)
        assert "shop=b/day=2026-01-31" in folders(files, "t2")
        printed = server.cli("definitions").stdout.decode()
        assert "PARTITION BY (store, DAY)" in printed
        server.sql("ALTER STREAM s DROP COLUMN store")
        sink_says(server, "error", "no longer has the column shop of the sink's PARTITION BY", "k2")


# limit: Connectors: a column's value in the name
def test_folders_of_any_value_stay_inside_the_target() -> None:
    escaped = {"../../x": "..%2F..%2Fx", "..": "..", "a=b c%41": "a%3Db%20c%2541", "Brăila": "Brăila", "": NULL,
               "\0\n\\*": "%00%0A%5C%2A", "null": "%6Eull", NULL: "%5F" + NULL[1:], "x" * 160: "x" * 160}
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql(STREAM)
        send(server, *({"shop": value} for value in [*escaped, None, "x" * 161, "/" * 54]))
        server.sql("CREATE SINK a FROM s INTO out('a') PARTITION BY (shop) EVERY 1s")
        server.sql("CREATE SINK whole FROM s INTO out('whole') PARTITION BY (shop) LOSSLESS EVERY 1s")
        has_written(server, "a", 10)
        has_written(server, "whole", 12)
        for target in "a", "whole":
            assert set(folders(files, target)) == {"shop=" + name for name in escaped.values()}
        becomes(lambda: server.sql("SELECT dead_letters FROM sys.sinks ORDER BY name"), [[2], [0]], "the long ones")
        sink_says(server, "warning", "2 values of shop", "whole")
        assert verify(server, "whole").get("missing", 0) == 0


# limit: Connectors: folders that a sink
@pytest.mark.costly
def test_folders_that_are_open_have_a_limit() -> None:
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql(STREAM + " PARTITIONS 1")
        send(server, *({"n": n} for n in range(1500)))
        server.sql("CREATE SINK a FROM s INTO out('a') PARTITION BY (n) EVERY 1h")
        has_written(server, "a", 1000)
        assert folders(files, "a") == sorted(f"n={n}" for n in range(1000))


def test_folders_of_a_view_and_of_columns_named_as_the_times() -> None:
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql("CREATE STREAM s (ts TIMESTAMP, hour INTEGER, shop TEXT) EVENT TIME ts PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, shop, count(*) AS events "
                   "FROM TUMBLE(s, 1m) GROUP BY window_start, shop EMIT FINAL")
        server.sql("CREATE SINK w FROM v INTO out('w') PARTITION BY (HOUR, shop) EVERY 10ms")
        server.sql('CREATE SINK a FROM s INTO out(\'a\') PARTITION BY ("hour", HOUR) EVERY 10ms')
        send(server, {"hour": 3, "shop": "a"})
        has_written(server, "a", 1)
        assert folders(files, "a") == ["hour=3/day=2026-01-31/event_hour=07"]
        assert 'PARTITION BY ("hour", HOUR)' in server.cli("definitions").stdout.decode()
        send(server, {"ts": "2026-02-02T00:00:00Z"})
        has_written(server, "w", 1)
        assert folders(files, "w") == ["day=2026-01-31/hour=07/shop=a"]


def test_folders_that_cannot_work_are_refused() -> None:
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql(STREAM)
        for clause, words in [("PARTITION BY (nothing)", "has no such column"), ("PARTITION BY (price)", "is REAL"),
                              ("PARTITION BY (ts)", "DAY or HOUR for the event time"), ("PARTITION BY ()", "DAY, HOUR"),
                              ("PARTITION BY (n, N)", "twice"), ("PARTITION BY (DAY, HOUR)", "either DAY or HOUR"),
                              ("PARTITION BY (shop, n, ok, born)", "at most 3 columns"),
                              ("FORMAT NDJSON PARTITION BY (n)", "needs FORMAT PARQUET"),
                              ("FORMAT RECORDS PARTITION BY (HOUR)", "only for FORMAT PARQUET or NDJSON"),
                              ("FORMAT ICEBERG PARTITION BY (HOUR)", "create the table with the partitions")]:
            assert words in refusal(server, "CREATE SINK a FROM s INTO out('a') " + clause), clause
        server.sql("CREATE STREAM u (_tenant TEXT)")
        assert "skip a folder" in refusal(server, "CREATE SINK a FROM u INTO out('a') PARTITION BY (_tenant)")
        server.sql("CREATE SOURCE back FROM out('a/shop=a/day=*/hour=07/*') INTO s")
        assert "source back" in warnings(server, "CREATE SINK a FROM s INTO out('a') PARTITION BY (shop, HOUR)")


def test_folders_of_two_layouts_cannot_share_a_target() -> None:
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql(STREAM)
        send(server, {"shop": "a"})
        server.sql("CREATE SINK first FROM s INTO out('t') PARTITION BY (shop) EVERY 10ms")
        has_written(server, "first", 1)
        for clause in "", "PARTITION BY (shop, HOUR)":
            status, _, answer = server.sql_answer("CREATE SINK a FROM s INTO out('t') " + clause)
            assert status == 409 and b"sink first writes the folders shop=*" in answer, answer
        server.sql("CREATE SINK same FROM s INTO out('t') PARTITION BY (SHOP) EVERY 10ms")
        has_written(server, "same", 1)
        for name in "first", "same":
            server.sql("DROP SINK " + name)

        server.sql("CREATE SINK a FROM s INTO out('t') EVERY 10ms")
        sink_says(server, "error", "has files in the folders shop=*, and readers cannot mix them with day=*")
        assert folders(files, "t") == ["shop=a"] * 2
        pathlib.Path(files.path, "t").rename(files.path + "/old")
        server.sql("RESUME SINK a")
        has_written(server, "a", 1)
        assert folders(files, "t") == ["day=2026-01-31"]


def test_folders_wait_for_format_11() -> None:
    with Folder() as files, Server(env=settings(None, out=files.url) | {"WEIR_STORAGE_HOLD_FORMAT": "true"}) as server:
        server.sql(STREAM)
        status, _, answer = server.sql_answer("CREATE SINK a FROM s INTO out('a') PARTITION BY (HOUR)")
        assert status == 503 and b"format 11" in answer, answer


def test_a_verification_counts_the_events_that_a_repair_has_repeated() -> None:
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql(STREAM)
        send(server, {"shop": "a"}, {"shop": "b"}, {"shop": "c"})
        server.sql("CREATE SINK a FROM s INTO out('a') PARTITION BY (shop) LOSSLESS EVERY 10ms")
        has_written(server, "a", 3)
        next(pathlib.Path(files.path, "a", "shop=a").iterdir()).unlink()
        assert verify(server, "a")["missing"] == 1
        server.sql("ALTER SINK a RESEND MISSING EVENTS")
        assert verify(server, "a") == {} and len(list(pathlib.Path(files.path, "a").glob("*/*.parquet"))) == 3
        server.sql("RESUME SINK a FROM BEGINNING")
        becomes(lambda: verify(server, "a").get("extra"), 3, "the repeated events")
