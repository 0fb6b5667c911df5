"""Settings and statements of sinks to ClickHouse and to an Iceberg catalog. tests/interop/warehouses.py runs them."""
import json
import os
import subprocess
import tempfile

from support import harness
from support.harness import Server
from support.networks import Store
from support.targets import STREAM, becomes, settings


def test_warehouse_settings_say_what_is_wrong():
    cases = [('url = "clickhouse://127.0.0.1/a/b"', "a database as its path"),
             ('url = "clickhouse://127.0.0.1?secure=1"', "has tls"),
             ('url = "clickhouse://127.0.0.1", storage = "file:///a"', "only a connection to an Iceberg catalog"),
             ('url = "iceberg+http://id@127.0.0.1"', "needs its secret"),
             ('url = "iceberg+http://id@127.0.0.1?sign=glue"', "either a client's id or sign"),
             ('url = "iceberg+http://id@127.0.0.1?token_url=ftp://127.0.0.1"', "needs a token_url"),
             ('url = "iceberg+http://127.0.0.1", storage = "redis://127.0.0.1"', "s3:// or file://"),
             ('url = "iceberg+http://127.0.0.1", storage_secret_file = "/a"', "needs storage")]
    with tempfile.TemporaryDirectory() as folder:
        for table, error in cases:
            done = subprocess.run([harness.WEIR, "serve", "--data", folder, "--http", "127.0.0.1:0"], text=True,
                                  env=os.environ | {"WEIR_CONNECTIONS": f"{{ a = {{ {table} }} }}"},
                                  capture_output=True, timeout=60)
            assert done.returncode != 0 and error in done.stderr, (table, done.stderr)


def test_warehouse_sinks_refuse_wrong_clauses_and_wait_for_a_wrong_server():
    with Store() as other, Server(env=settings(None, house=f"clickhouse://{other.address}",
                                               lake=f"iceberg+http://{other.address}")) as server:
        server.sql(STREAM)
        for statement, error in [("SINK a FROM s INTO house", "needs a target"),
                                 ("SINK a FROM s INTO house('t') FORMAT PARQUET", "has no FORMAT"),
                                 ("SINK a FROM s INTO house('t') EVERY 1m", "at most 30s"),
                                 ("SINK a FROM s INTO house('t') KEY (id)", "KEY is only for"),
                                 ("SINK a FROM s INTO lake('shop.t')", "needs FORMAT ICEBERG"),
                                 ("SINK a FROM s INTO lake('t') FORMAT ICEBERG", "needs its namespace"),
                                 ("SINK a FROM s INTO lake('shop.') FORMAT ICEBERG", "needs its namespace"),
                                 ("SOURCE a FROM lake('shop.t') INTO s", "cannot be a source"),
                                 ("SOURCE a FROM house('t') INTO s", "cannot be a source")]:
            status, _, body = server.sql_answer("CREATE " + statement)
            assert status == 400 and error in json.loads(body)["detail"], (statement, body)
        server.sql("CREATE SINK a FROM s INTO house('t')")
        server.sql("CREATE SINK b FROM s INTO lake('shop.t') FORMAT ICEBERG")
        becomes(lambda: server.sql("SELECT state, error LIKE '%answered 403%' FROM sys.sinks"), [["retrying", 1]] * 2,
                "the sinks")
        assert server.sql("SELECT kind FROM sys.connections ORDER BY name") == [["clickhouse"], ["iceberg"]]
