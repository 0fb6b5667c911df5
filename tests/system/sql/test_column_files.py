"""Column files store a time or a decimal once, and still give each event's own spelling of it.
A busy stream gets tails only if something reads it."""
import datetime
import json
import os
import pathlib
import random
import tempfile
from typing import Any

import pytest

from support.harness import Server, preloaded, wait_for
from support.released import CLOCK_SOURCE, WITH_STORED_TABLES, gives_the_recorded_answers, recorded, unpack
from support.scans import files
from support.three_nodes import Cluster

STREAM = """CREATE STREAM {} (n INTEGER, ts TIMESTAMP, fine TIMESTAMP(6), epoch TIMESTAMP, price DECIMAL(12, 2), o JSON,
  amount DECIMAL FROM '$.o.amount', huge DECIMAL) PARTITIONS 1"""
MEMBERS = ("ts", "fine", "epoch", "price", "huge")
EVENTS = 2500


def events_of(odd_share: float) -> list[dict[str, Any]]:
    chance, events = random.Random(1), []
    for n in range(EVENTS):
        us = 1_772_323_200_000_000 + chance.randrange(10**11)
        time = datetime.datetime.fromtimestamp(us / 1e6, datetime.timezone.utc)
        cents = chance.randrange(-10**8, 10**8)
        times = [time.isoformat(timespec="milliseconds")[:-6] + "Z", time.isoformat(), us // 10**6, us // 1000, None,
                 us // 1000 / 1000, str(time)[:19], "1969-12-31T23:59:59.5+02:00", str(time.date())]
        prices = [cents / 100, f"{cents / 100:.2f}", cents, cents / 1000, None, 0, -0.0, "1e2", "7.5000"]
        ts, fine, epoch, price, amount, huge = (
            chance.choice(forms) if chance.random() < odd_share else forms[usual]
            for forms, usual in ((times, 0), (times, 1), (times, 2), (prices, 0), (prices, 1), ([1, "9" * 30], 0)))
        events.append(dict(n=n, ts=ts, fine=fine, epoch=epoch, price=price, o={"amount": amount}, huge=huge))
    return events


def column_files(folder: str) -> dict[str, bytes]:
    return {path: pathlib.Path(path).read_bytes() for path in files(folder, "columns/*/p*/*.parquet")}


def fill(server: Any, stream: str, events: list[dict[str, Any]]) -> bytes:
    """Returns the stream's column file."""
    pattern = f"columns/*/p0/0-{EVENTS}-8.tail.parquet"
    before = set(files(server.data, pattern))
    server.sql(STREAM.format(stream))
    assert server.post(stream, "\n".join(map(json.dumps, events)))[1]["accepted"] == EVENTS
    wait_for(lambda: set(files(server.data, pattern)) - before, "a column file")
    return pathlib.Path(*set(files(server.data, pattern)) - before).read_bytes()


def check_values(server: Any, stream: str, events: list[dict[str, Any]]) -> None:
    members = [f"_value->>'{name}'" for name in MEMBERS] + ["o->>'amount'", "_value->>'$.o.amount'"]
    query = f"SELECT {', '.join(members)} FROM {stream} WHERE n >= 0 ORDER BY n"
    assert "column file" in str(server.sql("EXPLAIN " + query))
    assert server.sql(query) == [[each[name] for name in MEMBERS] + [each["o"]["amount"]] * 2 for each in events]
    texts = sorted(each["ts"] for each in events if isinstance(each["ts"], str))
    [[least, greatest]] = server.sql(f"SELECT min(price)::TEXT, max(price)::TEXT FROM {stream} NOT INDEXED")
    for rest in ("WHERE n >= 0", "WHERE n % 97 = 5", f"WHERE price <= {least}", f"WHERE price >= {greatest}",
                 f"WHERE _value->>'ts' = '{texts[0]}'", f"WHERE _value->>'ts' = '{texts[-1]}'",
                 "ORDER BY price NULLS FIRST, n LIMIT 5"):
        query = f"SELECT n, ts, fine, price, amount, huge, {', '.join(members)} FROM {stream} {{}} {rest}"
        assert server.sql(query.format("")) == server.sql(query.format("NOT INDEXED")) != [], rest


def test_column_files_give_every_spelling_of_a_time_and_a_decimal() -> None:
    with Server() as server:
        events = events_of(0.4)
        assert b"residuals" in fill(server, "odd", events)
        check_values(server, "odd", events)
        server.sql("DELETE FROM odd WHERE n % 10 = 0")
        wait_for(lambda: files(server.data, "columns/*/p0/0-*-8-*.parquet"), "a column file with gaps")
        check_values(server, "odd", [each for each in events if each["n"] % 10])
        assert server.metric("weir_column_files_damaged_total") == 0


def test_column_files_serve_the_members_of_a_bare_name() -> None:
    objects = [{"id": 1, "on": True, "to": {"k": [1]}}, {"id": "a"}, {}, {"id": None}, 5, None, [1]]
    texts = [' {"id": 7.5, "on": false, "to": {"k": 2}}', '{"id": "\\u00e9"}', '{"id": 8', "plain", "[1]"]
    kinds = {"user": objects, "line": texts, "mixed": objects + texts}
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER, payload JSON FROM '$') PARTITIONS 1")
        events = [{"n": n, **{name: forms[n % len(forms)] for name, forms in kinds.items()}} for n in range(EVENTS)]
        assert server.post("s", "\n".join(map(json.dumps, events)))[1]["accepted"] == EVENTS
        wait_for(lambda: files(server.data, f"columns/*/p0/0-{EVENTS}-*.parquet"), "a column file")
        for name in *kinds, "absent":
            for form in ("{0} ->> 'id', {0} -> 'on', {0} -> 'to' ->> 'k' FROM s {1} WHERE n < 30",
                         "json_type({0} -> 'on'), ({0} ->> 'on')::text FROM s {1} WHERE n < 30",
                         "count(*) FROM s {1} WHERE {0} ->> 'id' = 7.5",
                         "count(*) FROM s {1} WHERE {0} ->> 'id' IS NULL",
                         "{0} ->> 'id', count(*) FROM s {1} GROUP BY 1 ORDER BY 1"):
                query = "SELECT " + form
                assert server.sql(query.format(name, "")) == server.sql(query.format(name, "NOT INDEXED")), (name, form)
        assert server.sql("SELECT count(*) FROM s WHERE line ->> 'id' = 7.5") == [[EVENTS // len(texts)]]


@pytest.mark.costly
def test_column_files_derive_values_and_older_ones_stay() -> None:
    release, events = WITH_STORED_TABLES, events_of(0)
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        age = unpack(release, "clean", os.path.join(folder, "d"))
        clock = {"LD_PRELOAD": preloaded(folder, CLOCK_SOURCE), "WEIR_TEST_SECONDS_BACK": str(age)}
        released = column_files(folder)
        with Server(folder, env=clock) as server:
            gives_the_recorded_answers(server, recorded("answers.json.gz", release))
            newer = fill(server, "newer", events)
            assert b"residuals" in newer and b"units" in newer
            check_values(server, "newer", events)
        assert released and set(released.values()) <= set(column_files(folder).values())


@pytest.mark.slow
def test_column_files_of_a_busy_stream_have_tails_on_all_nodes_only_if_something_reads_it() -> None:
    def tails(node: Any) -> list[list[str]]:
        """By stream, in the order of `names`."""
        return [files(node.data, f"columns/{stream}/p0/*.tail.parquet") for stream in folders]

    def new_folders() -> set[str]:
        return {pathlib.Path(path).parts[-2] for path in files(leader.data, "streams/*/p0")} - set(folders)

    def uncovered(node: Any) -> int:
        paths = files(node.data, f"columns/{folders[-1]}/p0/*.parquet")
        return 1 + sum(sent) - max((int(os.path.basename(path).split("-")[1]) for path in paths), default=0)

    def has_skipped_tails() -> bool:
        for name in names:
            assert leader.post(name, '{"n":1}\n' * 200)[0] == 200
        sent.append(200)
        return all(min(map(len, read)) >= len(unread) + 2 for *read, unread in map(tails, cluster.nodes))

    names = ["alerted", "refreshed", "charted", "saved", "unread"]
    sent: list[int] = []
    with Cluster() as cluster:
        cluster.start()
        leader = cluster.leader()
        folders: list[str] = []
        for name in names:
            leader.sql(f"CREATE STREAM {name} (n INTEGER) PARTITIONS 1")
            leader.sql(f"INSERT INTO {name} VALUES (0)")
            wait_for(new_folders, "the stream's folder")
            folders += new_folders()
        for statement in ("VIEW inner_view AS SELECT n FROM Alerted", "VIEW outer_view AS SELECT n FROM inner_view",
                          "ALERT a AS SELECT n FROM outer_view WHERE n < 0 EVERY 1h",
                          "VIEW fresh AS SELECT n FROM refreshed", "VIEW unused AS SELECT n FROM unread",
                          "MATERIALIZED VIEW r AS SELECT sum(n) AS n FROM fresh REFRESH EVERY 1h",
                          "MATERIALIZED VIEW counted AS SELECT n, count(*) AS events FROM unread GROUP BY n",
                          "QUERY q AS SELECT sum(n) FROM saved"):
            leader.sql("CREATE " + statement)
        dashboard = {"title": "D", "tiles": [{"title": "T", "sql": "SELECT sum(n) FROM charted"}]}
        assert leader.request("PUT", "/v1/dashboards/d", json.dumps(dashboard),
                              {"Content-Type": "application/json"})[0] in (200, 201)
        wait_for(has_skipped_tails, "tails for the streams that have readers")
        wait_for(lambda: all(uncovered(node) < 2000 for node in cluster.nodes), "the quiet stream's tail")
        assert cluster.same_rows("SELECT sum(n) FROM unread") == [[sum(sent)]]
