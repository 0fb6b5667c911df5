#!/usr/bin/env python3
"""Sinks into tables that ClickHouse and PyIceberg have made.

usage: existing_tables.py path/to/weir [name-part ...]

It needs what warehouses.py needs. What is missing is skipped. All servers are started here, on loopback.
"""
import datetime
import glob
import json
import os
import pathlib
import re
import sys
import uuid
from decimal import Decimal

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from connectors import S3, duckdb_with_iceberg, module  # noqa: E402
from support import harness  # noqa: E402
from support.scripts import run_all  # noqa: E402
from support.sinks import has_written, respects_its_table, sink_says, verify  # noqa: E402
from support.targets import STREAM, Folder, becomes, events, settings  # noqa: E402
from support.three_nodes import reserve_port  # noqa: E402
from warehouse_servers import CatalogFront, ClickHouse, IcebergCatalog  # noqa: E402
from warehouses import run, serving  # noqa: E402


def lines(*rows):
    return "".join(json.dumps(row, default=str) + "\n" for row in rows)


class Lake(Folder):
    """Also a catalog for PyIceberg, which commits as Hadoop's tables do."""
    clauses = " FORMAT ICEBERG EVERY 10ms"

    def file(self, name, ahead=0):
        folder = pathlib.Path(self.path, name.removeprefix("shop."), "metadata")
        folder.mkdir(parents=True, exist_ok=True)
        return folder / f"v{len(list(folder.glob('v*.json'))) + ahead}.metadata.json"

    def write(self, name, metadata):
        pathlib.Path(self.path, "next").write_text(metadata.model_dump_json())
        os.rename(self.path + "/next", self.file(name, 1))
        return self.load_table(name)

    def create_table(self, name, schema, partition_spec):
        return self.write(name, module("pyiceberg.table.metadata").new_table_metadata(
            schema, partition_spec, module("pyiceberg.table.sorting").UNSORTED_SORT_ORDER,
            str(self.file(name).parents[1]), {}))

    def load_table(self, name):
        read = module("pyiceberg.table").StaticTable.from_metadata(str(self.file(name)))
        return module("pyiceberg.table").Table((name,), read.metadata, read.metadata_location, read.io, self)

    def commit_table(self, table, _, updates):
        change = module("pyiceberg.table.update").update_table_metadata
        return self.write(table.name()[0], change(table.metadata, updates))

    def supports_server_side_planning(self, *_):
        return False

    _delete_old_metadata = supports_server_side_planning


def create_iceberg(catalog, name, columns, required=(), partitions=()):
    """`columns`: types by name. `partitions`: pairs of a transform and a column."""
    ids = {column: n for n, column in enumerate(columns, 1)}
    schema = module("pyiceberg.schema").Schema.model_validate({"type": "struct", "fields": [
        {"id": ids[column], "name": column, "type": kind, "required": column in required}
        for column, kind in columns.items()]})
    spec = module("pyiceberg.partitioning").PartitionSpec.model_validate({"fields": [
        {"source-id": ids[column], "field-id": n, "transform": transform,
         "name": column if transform == "identity" else f"{column} {n}"}
        for n, (transform, column) in enumerate(partitions, 1000)]})
    return catalog.create_table("shop." + name, schema, partition_spec=spec)


class IcebergTable:
    def __init__(self, catalog):
        create_iceberg(
            catalog, "theirs", {"owner": "string", "n": "int", "g": "int", "ts": "timestamp", "extra": "string"},
            ["n", "owner"], [("day", "ts"), ("identity", "g")])
        self.load = lambda: catalog.load_table("shop.theirs")

    def columns(self):
        return {field.name: field for field in self.load().schema().fields}

    def rows(self):  # a filter finds only the files that are in their right partition
        return [(row["n"], row["g"], row["extra"]) for g in range(3)
                for row in self.load().scan(f"g = {g}").to_arrow().to_pylist()]

    def allow_owner(self):
        self.load().update_schema().make_column_optional("owner").commit()

    def backup(self):
        snapshot = self.load().current_snapshot().snapshot_id
        return lambda: self.load().manage_snapshots().rollback_to_snapshot(snapshot).commit()


class ClickHouseTable:
    allow_owner = None

    def __init__(self, house):
        self.sql = house.sql
        self.sql("CREATE TABLE theirs (n Nullable(Int32), g Int8, ts DateTime, owner String, extra Nullable(String), "
                 "id String, _partition UInt8, _offset UInt32, CONSTRAINT required CHECK n IS NOT NULL) "
                 "ENGINE = MergeTree PARTITION BY g ORDER BY ts SETTINGS non_replicated_deduplication_window = 100")

    def columns(self):
        return dict(self.sql("SELECT name, type FROM system.columns WHERE table = 'theirs'"))

    def rows(self):
        return list(map(tuple, self.sql("SELECT n, g, extra FROM theirs")))

    def backup(self):
        self.sql("CREATE TABLE saved CLONE AS theirs")
        return lambda: self.sql("CREATE OR REPLACE TABLE theirs CLONE AS saved")


def test_clickhouse_table_is_respected():
    with ClickHouse() as house:
        respects_its_table(house, ClickHouseTable(house))


def test_iceberg_table_is_respected():
    with Lake() as lake:
        respects_its_table(lake, IcebergTable(lake))


def test_catalog_table_is_respected():
    with IcebergCatalog() as catalog, CatalogFront(catalog) as front:
        catalog.client.create_namespace("shop")
        respects_its_table(front, IcebergTable(catalog.client))


def test_iceberg_is_written_by_its_own_types_and_partitions():
    columns = {"I": "int", "l": "long", "f": "float", "price": "decimal(5, 1)", "t": "string", "ok": "boolean",
               "ts": "timestamp", "d": "date", "at": "time", "u": "uuid", "absent": "string"}
    rows = [{"I": n * 7 - 30, "l": -n << 33, "f": n / 4, "price": Decimal(n) / 2, "t": "é/=ü𝄞 abc"[:n],
             "ok": n % 2 == 0, "ts": datetime.datetime(1969, 11, 1) + n * datetime.timedelta(17, 4000, 1),
             "d": datetime.date(1965 + n, 2, 3), "at": datetime.time(n, 1, 2, 3), "u": uuid.UUID(int=n << 100),
             "absent": None} for n in range(18)] + [dict.fromkeys(columns)]
    specs = {"none": [], "same": [("identity", name) for name in ("I", "l", "t", "ok", "ts", "d", "at", "absent")],
             "buckets": [("bucket[1000]", name) for name in ("I", "l", "t", "ts", "d", "at", "u")],
             "cut": [("truncate[10]", "I"), ("truncate[7]", "l"), ("truncate[5]", "t"), ("void", "ok")],
             "hours": [("hour", "ts"), ("year", "d")], "months": [("month", "ts"), ("day", "d")]}
    with Lake() as lake, serving(lake) as server:
        run(server, "CREATE STREAM s (i INTEGER FROM '$.I', l DECIMAL(20, 0), f REAL, price DECIMAL(9, 1), t TEXT, "
            "ok BOOLEAN, ts TIMESTAMP(6), d DATE, at TIME, u TEXT) PARTITIONS 1")
        for name, partitions in specs.items():
            create_iceberg(lake, name, columns, (), partitions)
            run(server, f"CREATE SINK {name} FROM s INTO out" + lake.into(name))
        for count, row in enumerate(rows, 1):  # so many commits that their manifests are merged
            server.post("s", lines(row))
            becomes(lambda: lake.load_table("same").current_snapshot().summary["total-records"], str(count), "a commit")
        duckdb = duckdb_with_iceberg(lake.folder)
        for name in specs:
            has_written(server, name, len(rows))
            table = lake.load_table(name)
            assert table.scan().to_arrow().sort_by("_offset").select(list(columns)).to_pylist() == rows, name
            assert duckdb.execute(f"SELECT * EXCLUDE (_stream_partition, _offset, _time) FROM iceberg_scan("
                                  f"'{lake.path}/{name}') ORDER BY _offset").fetchall() == [
                tuple(row.values()) for row in rows], name
            for row in rows[1:-1:4]:
                for column in "I", "l", "f", "t", "ts", "d", "at", "u":
                    assert table.scan(module("pyiceberg.expressions").EqualTo(column, row[column])).plan_files(), column
            assert verify(server, name) == {}
        server.post("s", lines({"l": 2**63}, {"f": 1e39}, {"price": 10_000}, {"u": "none"}))
        becomes(lambda: server.sql("SELECT DISTINCT dead_letters, lag FROM sys.sinks"), [[4, 0]], "what does not fit")

        types = module("pyiceberg.types")
        lake.load_table("none").update_schema().update_column("I", types.LongType()) \
            .update_column("f", types.DoubleType()).commit()
        run(server, "ALTER SINK none RESEND DEAD LETTERS")
        has_written(server, "none", len(rows) + 1)
        assert verify(server, "none").keys() == {"missing", "differences"}


def test_iceberg_column_in_another_letter_case_follows_a_rename():
    with Lake() as lake, serving(lake) as server:
        create_iceberg(lake, "t", {"Shop": "string"}, (), [("identity", "Shop")])
        run(server, "CREATE STREAM s (shop TEXT)", "INSERT INTO s VALUES ('a')",
            "CREATE SINK a FROM s INTO out" + lake.into("t"))
        has_written(server, "a", 1)
        run(server, "ALTER STREAM s RENAME COLUMN shop TO store", "INSERT INTO s VALUES ('b')")
        becomes(lambda: set(lake.load_table("t").scan().to_arrow()["store"].to_pylist()), {"a", "b"}, "one column")


def test_iceberg_table_that_cannot_be_written_stays_as_it_is():
    listed = {"type": "list", "element-id": 9, "element": "int", "element-required": False}
    with Lake() as lake, serving(lake) as server:
        run(server, STREAM, "CREATE TABLE t (n INTEGER PRIMARY KEY)", "INSERT INTO t VALUES (1)")
        for number, (relation, shape, advice) in enumerate([
                ("s", [{"n": listed, "g": "int"}], "Rename that"), ("s", [{"id": "long"}], "Rename that column"),
                ("s", [{"n": "double"}, (), [("identity", "n")]], "Drop it from the table's partition spec"),
                ("t", [{"n": "int"}, (), [("identity", "n")]], "Drop its partition fields"),
                ("t", [{"n": "int", "x": "int"}, ["x"]], "Make it optional"), ("t", [{"x": "int"}], "OVERWRITE")]):
            create_iceberg(lake, name := f"t{number}", *shape)
            run(server, f"CREATE SINK {name} FROM {relation} INTO out" + lake.into(name))
            sink_says(server, "error", advice, name)
            assert os.listdir(lake.file(name).parent) == ["v1.metadata.json"]
        lake.load_table("t0").update_schema().rename_column("n", "old").commit()
        for name in "t2", "t3":
            lake.load_table(name).update_spec().remove_field("n").commit()
        run(server, "RESUME SINK t0", "RESUME SINK t2", "RESUME SINK t3", "RESUME SINK t5 OVERWRITE")
        server.post("s", events([1]))
        for name in "t0", "t2", "t3", "t5":
            becomes(lambda: lake.load_table(name).scan().to_arrow()["n"].to_pylist(), [1], name)

        lake.file("named").with_name("00000-a.metadata.json").write_text("{}")
        run(server, "CREATE SINK a FROM s INTO out" + lake.into("named"))
        sink_says(server, "error", "belongs to a catalog")


def test_catalog_keeps_its_schema_for_changing_rows():
    with IcebergCatalog() as catalog, CatalogFront(catalog) as front, serving(front) as server:
        catalog.client.create_namespace("shop")
        table = create_iceberg(catalog.client, "t", {"extra": "string", "id": "int", "v": "string"}, ["id", "v"])
        schema = table.schema()
        run(server, "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)", "INSERT INTO t VALUES (1, 'a'), (2, NULL)",
            "CREATE SINK a FROM t INTO out" + front.into("t"))
        becomes(lambda: catalog.records("shop.t"), [{"extra": None, "id": 1, "v": "a"}], "the row that fits")
        snapshot = table.refresh().current_snapshot().snapshot_id
        run(server, "UPDATE t SET v = 'b' WHERE id > 0")
        for _ in range(2):
            becomes(lambda: [row["v"] for row in catalog.records("shop.t")], ["b", "b"], "the rows")
            table.refresh().manage_snapshots().rollback_to_snapshot(snapshot).commit()
        assert table.schema() == schema
        for path in map(pathlib.Path, glob.glob(catalog.folder + "/**/metadata/*", recursive=True)):
            assert re.fullmatch(r"(snap-\d+-1-[-0-9a-f]{36}|[-0-9a-f]{36}-m\d)\.avro", path.name)
            assert path.read_bytes().count(b'["null",') == path.read_bytes().count(b'"default":null') > 0


def test_catalog_has_only_the_sinks_own_snapshots_expired():
    with IcebergCatalog() as catalog, CatalogFront(catalog) as front, serving(front) as server:
        run(server, STREAM, "CREATE SINK a FROM s INTO out" + front.into("events"))
        server.post("s", events([0]))
        has_written(server, "a", 1)
        table = catalog.client.load_table("shop.events")
        first = json.loads(table.current_snapshot().model_dump_json())
        catalog.client.commit_table(table, (), tuple(module("pyiceberg.table.update").AddSnapshotUpdate(
            snapshot=first | {"snapshot-id": n, "sequence-number": n}
            | ({"summary": {"operation": "append"}} if n == 2 else {})) for n in range(2, 501)))
        front.on_request = lambda request, send: (403, "") if b"remove-snapshots" in request.body else send()
        server.post("s", events([1]))
        sink_says(server, "warning", "old snapshots were not expired")
        front.on_request = lambda request, send: send()
        run(server, "PAUSE SINK a", "RESUME SINK a")
        server.post("s", events([2]))
        has_written(server, "a", 3)
        assert len(table.refresh().snapshots()) < 500 and table.snapshot_by_id(2) and front.numbers() == [0, 1, 2]
        assert len(table.metadata.model_dump_json(indent=2)) < 1_000_000


def test_catalog_names_another_address_and_a_token_and_takes_no_partitions():
    with IcebergCatalog() as catalog, CatalogFront(catalog) as first, CatalogFront(catalog) as second:
        def on_request(request, send):
            if b'"transform"' in request.body or not request.path.startswith("/moved/v1/"):
                return 400, ""
            if b'"updates"' in request.body and request.headers["Authorization"] != "Bearer of-the-table":
                return 403, ""
            request.path = request.path.removeprefix("/moved")
            status, body, _ = send()
            return status, json.dumps(json.loads(body) | {"config": {"token": "of-the-table"}})
        first.on_request = lambda *_: (200, json.dumps({"overrides": {"uri": second.endpoint + "/moved/"}}))
        second.on_request = on_request
        with serving(first) as server:
            run(server, STREAM, "CREATE SINK a FROM s INTO out" + first.into("events"))
            server.post("s", events([0, 500]))
            has_written(server, "a", 2)
            assert first.numbers() == [0, 500]


def test_seaweedfs_takes_the_files_into_a_table_bucket():
    class TableBuckets(S3):
        def command(self):
            return [*super().command(), f"-s3.port.iceberg={port}"]
    with reserve_port() as held:
        port = held.getsockname()[1]
    with TableBuckets() as s3:
        module("boto3").client("s3tables", "us-east-1", endpoint_url=s3.endpoint, aws_access_key_id=s3.key,
                               aws_secret_access_key=s3.secret).create_table_bucket(name="warehouse")
        out = {"url": f"iceberg+http://127.0.0.1:{port}?warehouse=s3://warehouse/&sign=s3tables&region=us-east-1",
               "storage": f"s3://{s3.key}@warehouse?endpoint={s3.endpoint}", "storage_secret_file": s3.secret}
        with harness.Server(env=settings(s3.folder, out=out)) as server:
            run(server, "CREATE STREAM s (n INTEGER)", "CREATE TABLE t (n INTEGER PRIMARY KEY)")
            for name in "st":
                run(server, f"INSERT INTO {name} VALUES (1)",
                    f"CREATE SINK {name} FROM {name} INTO out('shop.{name}') FORMAT ICEBERG EVERY 10ms")
                has_written(server, name, 1)
                run(server, f"INSERT INTO {name} VALUES (2)")
                has_written(server, name, 2 if name == "s" else 3)
                assert verify(server, name) == {}


def test_clickhouse_takes_a_backlog_of_many_partitions_and_is_counted_without_offsets():
    with ClickHouse() as house, serving(house) as server:
        house.sql("CREATE TABLE events (n Int32, ts DateTime) ENGINE = MergeTree PARTITION BY toDate(ts) ORDER BY n "
                  "SETTINGS non_replicated_deduplication_window = 1000")
        run(server, STREAM)
        server.post("s", events(range(0, 150 * 144, 144)))
        run(server, "CREATE SINK a FROM s INTO out('events')")
        has_written(server, "a", 150)
        assert house.sql("SELECT uniqExact(_partition_id), count() FROM events") == [[150, 150]]
        assert "has lost rows" not in server.sql("SELECT coalesce(warning, '') FROM sys.sinks")[0][0]
        house.sql("TRUNCATE TABLE events")
        run(server, "RESUME SINK a")
        sink_says(server, "warning", "RESUME SINK a FROM BEGINNING")
        run(server, "ALTER SINK a RESEND MISSING EVENTS")
        sink_says(server, "error", "no columns _partition and _offset")
        run(server, "RESUME SINK a FROM BEGINNING")
        becomes(lambda: len(house.numbers()), 150, "all events")


def test_clickhouse_gets_nested_columns_tuples_shapes_and_local_times():
    with ClickHouse() as house, serving(house) as server:
        house.sql("CREATE TABLE e (n UInt8, items Nested(sku String, pieces UInt8), p Point, area Polygon, old Point, "
                  "who Tuple(`a, b` Nullable(UInt8), kind Enum8('x y' = 1, 'z' = 2)), at DateTime('Asia/Tokyo')) "
                  "ENGINE = MergeTree ORDER BY n SETTINGS non_replicated_deduplication_window = 100")
        run(server, "CREATE STREAM s (n INTEGER, items JSON, p JSON, area JSON, old TEXT, who JSON, at TEXT)")
        bad = [{"items": [{"pieces": 256}]}, {"items": [1]}, {"items": {"sku": ["a"], "pieces": [1, 2]}}, {"p": [1]},
               {"p": {"x": 1}}, {"who": {"a, b": 300}}, {"who": {"kind": "no"}}]
        server.post("s", lines(
            {"n": 1, "items": [{"sku": "a", "pieces": 2}, {"sku": "b"}], "p": [1, 2], "area": [[[1, 2], [3, 4]]],
             "old": "(5, 6)", "who": {"kind": "z", "a, b": 7}, "at": "1970-01-02 09:00:00"}, *bad,
            {"n": 2, "items": {"sku": ["c"], "pieces": [3]}, "who": [1, "z"], "at": "1970-01-02T00:00:00Z"}, {"n": 3}))
        run(server, "CREATE SINK a FROM s INTO out('e') EVERY 10ms")
        becomes(lambda: server.sql("SELECT written, dead_letters, error FROM sys.sinks"), [[3, len(bad), None]], "rows")
        assert house.sql("SELECT items.sku, items.pieces, p, area, old, who.1, who.2, toUInt32(at) FROM e "
                         "ORDER BY n") == [
            [["a", "b"], [2, 0], [1, 2], [[[1, 2], [3, 4]]], [5, 6], 7, "z", 86400],
            [["c"], [3], [0, 0], [], [0, 0], 1, "z", 86400], [[], [], [0, 0], [], [0, 0], None, "x y", 0]]


def test_clickhouse_gets_changing_rows_again_after_a_restore():
    with ClickHouse() as house, serving(house) as server:
        def add(n):
            run(server, f"INSERT INTO t VALUES ({n})")
            becomes(lambda: house.sql("SELECT count() FROM t FINAL"), [[n]], "all rows")
        run(server, "CREATE TABLE t (n INTEGER PRIMARY KEY)", "CREATE SINK a FROM t INTO out('t') EVERY 10ms")
        add(1)
        house.sql("CREATE TABLE saved CLONE AS t")
        add(2)
        # The first time, an error also ends the run.
        failures = [house.exception("Code: 60. Unknown table")]
        for n in 3, 4:
            assert verify(server, "a") == {}
            house.sql("ALTER TABLE t REPLACE PARTITION tuple() FROM saved")
            house.before = lambda statement: failures and failures.pop()
            add(n)


def test_clickhouse_with_a_wider_key_takes_the_view_that_the_error_names():
    with ClickHouse() as house, serving(house) as server:
        house.sql("CREATE TABLE t (id Int64, account_id Int64, note String, _version UInt256, _deleted UInt8) "
                  "ENGINE = ReplacingMergeTree(_version, _deleted) ORDER BY (account_id, id)")
        run(server, "CREATE TABLE t (id INTEGER PRIMARY KEY, account_id INTEGER, note TEXT)",
            "CREATE SINK a FROM t INTO out('t')")
        sink_says(server, "error", "instead: ")
        run(server, server.sql("SELECT error FROM sys.sinks")[0][0].split("instead: ")[1], "DROP SINK a",
            "CREATE SINK a FROM t_by_account_id INTO out('t') EVERY 10ms")
        for account in 7, 8:
            server.post("t", lines({"id": 1, "account_id": account, "note": "a"}))
            becomes(lambda: house.sql("SELECT id, account_id, note FROM t FINAL"), [[1, account, "a"]], "the row")

        house.before = lambda statement: "version()" in statement and (200, "\x0522.12", {"X-ClickHouse-Query-Id": 1})
        run(server, "RESUME SINK a")
        sink_says(server, "error", "has version 22.12, and this sink needs 23.2 or later")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"  # the S3 clients ask only the server that the test starts
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], sys.argv[2:]))
