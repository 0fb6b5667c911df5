#!/usr/bin/env python3
"""Sinks into tables that ClickHouse and PyIceberg alter, or give other types than the relation's.

usage: altered_tables.py path/to/weir [name-part ...]

It needs chdb and pyiceberg[pyarrow] from PyPI. What is missing is skipped. All servers are started here, on loopback.
"""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from connectors import module  # noqa: E402
from existing_tables import Lake, create_iceberg  # noqa: E402
from support import harness  # noqa: E402
from support.altered_targets import VALUES, follows_its_owner, keeps_meanings  # noqa: E402
from support.scripts import run_all  # noqa: E402
from support.sinks import sink_says, verify  # noqa: E402
from support.targets import becomes  # noqa: E402
from warehouse_servers import ClickHouse  # noqa: E402
from warehouses import run, serving  # noqa: E402


class ClickHouseOwner:
    follows_ids, guesses_renames = False, True
    integers = "Nullable(UInt16)", "Nullable(Int32)", "Nullable(Int64)"

    def __init__(self, house):
        self.house, self.sql = house, house.sql

    def create(self, table, columns, keyed):
        rest = "_key String, _version UInt256, _deleted UInt8) ENGINE = ReplacingMergeTree(_version, _deleted) " \
               "ORDER BY _key" if keyed else "_partition Int32, _offset Int64) ENGINE = MergeTree ORDER BY _offset " \
               "SETTINGS non_replicated_deduplication_window = 100"
        self.sql(f"CREATE TABLE {table} ({', '.join(map(' '.join, columns.items()))}, {rest}")

    def rename(self, table, pairs):
        for old, new in pairs:
            self.sql(f"ALTER TABLE {table} RENAME COLUMN {old} TO {new}")

    def drop(self, table, column):
        self.sql(f"ALTER TABLE {table} DROP COLUMN {column}")

    def add(self, table, column):
        self.sql(f"ALTER TABLE {table} ADD COLUMN {column} Nullable(String)")

    def retype(self, table, column, kind):
        self.sql(f"ALTER TABLE {table} MODIFY COLUMN {column} {kind}")

    def rows(self, table):
        return [{name: value.decode() if isinstance(value, bytes) else value for name, value in row.items()}
                for row in self.house.records(table)]

    def texts(self, table, columns):
        return self.sql(f"SELECT {', '.join(f'toValidUTF8(toString({name}))' for name in columns)} FROM {table}")[0]


class IcebergOwner:
    """Iceberg allows no narrower type."""
    follows_ids, guesses_renames = True, False
    integers = None, "int", "long"

    def __init__(self, lake):
        self.lake = lake

    def create(self, table, columns, _):
        create_iceberg(self.lake, table, columns)

    def rename(self, table, pairs):
        for old, new in pairs:
            self.lake.load_table(table).update_schema().rename_column(old, new).commit()

    def drop(self, table, column):
        self.lake.load_table(table).update_schema().delete_column(column).commit()

    def add(self, table, column):
        self.lake.load_table(table).update_schema().add_column(column, module("pyiceberg.types").StringType()).commit()

    def retype(self, table, column, _):
        self.lake.load_table(table).update_schema().update_column(column, module("pyiceberg.types").LongType()).commit()

    def rows(self, table):
        return self.lake.load_table(table).scan().to_arrow().to_pylist()

    def texts(self, table, columns):
        row, = self.rows(table)
        return [str(row[name]) for name in columns]


def test_clickhouse_sink_follows_the_owner_of_its_table():
    with ClickHouse() as house:
        follows_its_owner(house, ClickHouseOwner(house))


def test_iceberg_sink_follows_the_owner_of_its_table():
    with Lake() as lake:
        follows_its_owner(lake, IcebergOwner(lake))


def test_iceberg_table_that_the_sink_has_created_keeps_its_owners_changes():
    with Lake() as lake, serving(lake) as server:
        owner = IcebergOwner(lake)
        run(server, "CREATE TABLE t (id INTEGER PRIMARY KEY, qty INTEGER, email TEXT)",
            "INSERT INTO t VALUES (1, 5, 'x')", "CREATE SINK a FROM t INTO out" + lake.into("t"))
        becomes(lambda: owner.rows("t"), [{"id": 1, "qty": 5, "email": "x"}], "the row")
        assert verify(server, "a") == {}
        lake.load_table("t").update_schema().rename_column("qty", "pieces").delete_column("email").commit()
        for qty in 6, 7:
            run(server, f"INSERT OR REPLACE INTO t VALUES (1, {qty}, 'secret')")
            becomes(lambda: owner.rows("t"), [{"id": 1, "pieces": qty}], "the row")
            assert verify(server, "a") == {}
            run(server, "RESUME SINK a FROM BEGINNING")
        for task in lake.load_table("t").scan().plan_files():
            path = task.file.file_path.removeprefix("file://")
            assert module("pyarrow.parquet").read_schema(path).names == ["id", "pieces"]

        run(server, "ALTER TABLE t RENAME COLUMN qty TO amount")
        becomes(lambda: owner.rows("t"), [{"id": 1, "amount": 7}], "the later rename")
        assert verify(server, "a") == {}
        owner.drop("t", "id")
        sink_says(server, "state || error", "no longer has the column id")


def test_clickhouse_sink_keeps_the_meaning_of_each_pair_of_types():
    with ClickHouse() as house:
        notes = keeps_meanings(house, ClickHouseOwner(house), {
            "INTEGER": {"UInt32": "1700000000", "Int256": "1700000000", "Float64": "1700000000", "String": "1700000000",
                        "Decimal(12, 2)": "1700000000", "DateTime('UTC')": "2023-11-14 22:13:20"},
            "REAL": {"Float32": "1.25", "Decimal(3, 1)": "1.3", "String": "1.25"},
            "DECIMAL(9, 2)": {"Decimal(76, 30)": "-12.75", "Float64": "-12.75", "LowCardinality(String)": "-12.75"},
            "BOOLEAN": {"Bool": "true", "UInt8": "1", "String": "true", "Enum8('true' = 5)": "true"},
            "TEXT": {"Int8": "12", "FixedString(2)": "12"},
            "TIMESTAMP": {"DateTime64(9, 'UTC')": "2026-03-01 23:30:00.250000000", "Date": "2026-03-01",
                          "DateTime('Asia/Tokyo')": "2026-03-02 08:30:00", "Int64": "1772407800250"},
            "TIMESTAMP(6)": {"DateTime64(6, 'UTC')": "1969-12-31 23:59:59.000001", "Date32": "1969-12-31"},
            "DATE": {"Date32": "2026-03-01", "DateTime('UTC')": "2026-03-01 00:00:00", "String": "2026-03-01"},
            "TIME": {"Time64(2)": "23:30:00.25"},
            "INTERVAL": {"Int32": "-90000500", "Float64": "-90000500"},
            "UUID": {"UUID": VALUES["UUID"], "String": VALUES["UUID"]},
            "JSON": {"Array(UInt8)": "[1,2]"},
            "BLOB": {"String": "\x01\ufffd"},
        }, [("INTERVAL", "DateTime"), ("INTERVAL", "Time"), ("INTEGER", "Time"), ("BOOLEAN", "Date")])
        assert "not compared, because the sink cannot read its type back" in notes


def test_iceberg_sink_keeps_the_meaning_of_each_pair_of_types():
    with Lake() as lake:
        notes = keeps_meanings(lake, IcebergOwner(lake), {
            "INTEGER": {"int": "1700000000", "double": "1700000000.0", "decimal(12, 2)": "1700000000.00",
                        "string": "1700000000"},
            "REAL": {"float": "1.25", "decimal(3, 1)": "1.3"},
            "DECIMAL(9, 2)": {"decimal(38, 9)": "-12.750000000", "double": "-12.75", "string": "-12.75"},
            "BOOLEAN": {"boolean": "True", "string": "true"},
            "TEXT": {"binary": "b'12'"},
            "TIMESTAMP": {"timestamptz": "2026-03-01 23:30:00.250000+00:00", "date": "2026-03-01",
                          "string": VALUES["TIMESTAMP"]},
            "TIMESTAMP(6)": {"timestamp": "1969-12-31 23:59:59.000001", "date": "1969-12-31"},
            "DATE": {"date": "2026-03-01", "timestamp": "2026-03-01 00:00:00"},
            "TIME": {"time": "23:30:00.250000"},
            "INTERVAL": {"long": "-90000500"},
            "UUID": {"uuid": VALUES["UUID"]},
            "JSON": {"string": "[1, 2]"},
            "BLOB": {"binary": r"b'\x01\xff'"},
        }, [("TIME", "date")])
        assert "only as exactly as the type decimal(3, 1) holds" in notes


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], sys.argv[2:]))
