#!/usr/bin/env python3
"""Libraries read a stream and append to it through the PostgreSQL port, with their default settings. ClickHouse reads
one through that port, the Kafka port and the Iceberg catalog.

usage: postgres_clients.py path/to/weir [name-part ...]

It needs from PyPI sqlalchemy, psycopg[binary], psycopg2-binary, pandas, pyarrow, polars, adbc-driver-postgresql,
connectorx, asyncpg, chdb and boto3; from npm sequelize, pg, drizzle-kit, drizzle-orm, prisma@6 and
@prisma/adapter-pg@6, in NODE_PATH; Debian's ruby-activerecord and ruby-pg; and SeaweedFS's `weed`.
What is missing is skipped. All servers are started here, on loopback.
"""
import asyncio
import atexit
import contextlib
import datetime
import decimal
import functools
import io
import os
import pathlib
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from connectors import S3, module  # noqa: E402
from support import harness  # noqa: E402
from support.kafka_port import kafka_address  # noqa: E402
from support.neighbours import program  # noqa: E402
from support.postgres import PostgresServer  # noqa: E402
from support.scripts import run_all  # noqa: E402
from support.targets import becomes  # noqa: E402

AT = datetime.datetime(2026, 3, 29, 0, 30, 0, 123000, datetime.timezone.utc)
ROW = {"id": 1, "name": "Zoë's \\ \"x\"", "price": 0.1, "paid": True, "at": AT}

SEQUELIZE = """
const assert = require("node:assert/strict"), { Sequelize, DataTypes: T } = require("sequelize");
(async () => {
  const db = new Sequelize(process.argv[1], { logging: false });
  const Order = db.define("order", { id: { type: T.BIGINT, primaryKey: true }, name: T.TEXT, price: T.DOUBLE,
                                     paid: T.BOOLEAN, at: T.DATE, via: T.TEXT }, { timestamps: false });
  await db.authenticate();
  assert.deepEqual(await db.getQueryInterface().showAllTables(), ["orders"]);
  const { via, ...row } = (await Order.findByPk(1)).get();
  assert.equal((await Order.create({ ...row, id: 2 })).via, via);
  await db.transaction((transaction) => Order.bulkCreate([{ ...row, id: 3 }, { ...row, id: 4 }], { transaction }));
  assert.equal(await Order.count({ where: { paid: true, at: row.at } }), 4);
  await db.close();
})();
"""

# The engine in WebAssembly comes with the npm package. Its adapter cannot read the types name and "char" of any server.
PRISMA_CONFIG = """
import { PrismaPg } from "@prisma/adapter-pg";
import pg from "pg";
const pool = new pg.Pool({ connectionString: "ADDRESS", allowExitOnIdle: true }), query = pool.query.bind(pool);
pool.query = async (...words) => {
  const result = await query(...words);
  for (const field of result.fields) if ([18, 19].includes(field.dataTypeID)) field.dataTypeID = 25;
  return result;
};
export default { experimental: { adapter: true }, engine: "js", schema: "schema.prisma",
                 adapter: async () => new PrismaPg(pool) };
"""

RAILS = """
require "active_record"
ActiveRecord::Base.establish_connection(ARGV[0])
class Order < ActiveRecord::Base; end
class Keyed < ActiveRecord::Base; self.table_name = "orders"; self.primary_key = "id"; end
class Wait < ActiveRecord::Base; end
raise "tables" unless ActiveRecord::Base.connection.tables.sort == %w[orders waits]
row = Order.where(name: Order.pluck(:name)).take.attributes
Order.create!(row.merge("id" => 2))
Keyed.transaction { [3, 4].each { |id| raise "id" unless Keyed.create!(row.merge("id" => id)).id == id } }
raise "count" unless Keyed.where(paid: true, at: row["at"]).count == 4 && Keyed.last.id == 4
Wait.attribute :span, :interval
Wait.create!(span: 26.hours + 1.5.seconds)
raise "interval" unless Wait.take.span.to_f == 93_601.5
"""


@contextlib.contextmanager
def orders(count, **options):
    """Gives a server whose stream has ROW, and its address. In the end the stream must have `count` such rows."""
    with PostgresServer(**options) as server:
        server.sql("CREATE STREAM orders (id INTEGER, name TEXT, price REAL, paid BOOLEAN, at TIMESTAMP, "
                   "via TEXT DEFAULT 'web')")
        first = [ROW["name"], 0.1, True, "2026-03-29T00:30:00.123Z"]
        server.sql("INSERT INTO orders (id, name, price, paid, at) VALUES (1, ?, ?, ?, ?)", params=first)
        yield server, f"postgresql://ann@127.0.0.1:{server.postgres}/weir"
        found = server.sql("SELECT * FROM orders ORDER BY id")
        assert found == [[i + 1, *first, "web"] for i in range(count)], found


def run_script(command, needs):
    done = subprocess.run(command, capture_output=True, text=True, timeout=300, env={**os.environ, "TZ": "Asia/Tokyo"})
    if "MODULE_NOT_FOUND" in done.stderr or "LoadError" in done.stderr:
        raise harness.Skip(f"{needs} are not installed")
    assert done.returncode == 0, done.stderr


def test_sequelize():
    with orders(4) as (_, url):
        run_script([program("node", "nodejs"), "-e", SEQUELIZE, url], "sequelize and pg")


@contextlib.contextmanager
def project(tool):
    """Gives a folder with the npm packages, an address, and a function that runs the tool there and returns a file."""
    modules = os.environ.get("NODE_PATH", "")
    if not os.path.exists(f"{modules}/.bin/{tool}"):
        raise harness.Skip(f"{tool} is not installed")
    with orders(1) as (server, url), tempfile.TemporaryDirectory() as folder:
        server.sql("CREATE TABLE prices (cents DECIMAL(10, 2), sku TEXT, shop INTEGER, PRIMARY KEY (shop, sku))")
        server.sql("CREATE TABLE names (id UUID PRIMARY KEY, name TEXT, meta JSON)")
        server.sql("CREATE MATERIALIZED VIEW totals AS SELECT name, count(*) AS n FROM orders GROUP BY name")
        os.symlink(modules, folder + "/node_modules")

        def run(words, made):
            # Prisma then neither downloads its native engine, nor looks for updates.
            env = os.environ | {"CHECKPOINT_DISABLE": "1", "PRISMA_SCHEMA_ENGINE_BINARY": "/bin/false"}
            done = subprocess.run([f"{modules}/.bin/{tool}", *words], cwd=folder, env=env, capture_output=True,
                                  text=True, timeout=300)
            assert done.returncode == 0, done.stdout + done.stderr
            return " ".join(pathlib.Path(folder, made).read_text().split())
        yield pathlib.Path(folder), url, run


def test_prisma_pulls_the_models():
    with project("prisma") as (folder, url, run):
        (folder / "schema.prisma").write_text(f'datasource db {{\n provider = "postgresql"\n url = "{url}"\n}}\n')
        (folder / "prisma.config.mjs").write_text(PRISMA_CONFIG.replace("ADDRESS", url))
        models = run(["db", "pull"], "schema.prisma")
        for part in "model names { id String @id name String? meta Json? }", "@@id([shop, sku])", "@db.Decimal(10, 2)":
            assert part in models, models


def test_drizzle_pulls_the_models():
    with project("drizzle-kit") as (_, url, run):
        models = run(["pull", "--dialect", "postgresql", "--url", url], "drizzle/schema.ts")
        for part in "id: text().primaryKey()", "columns: [table.sku, table.shop]", 'pgView("totals"', "GROUP BY name":
            assert part in models, models


def test_rails():
    with orders(4) as (server, url):
        server.sql("CREATE STREAM waits (span INTERVAL)")
        run_script([program("ruby", "ruby"), "-e", RAILS, url], "ruby-activerecord and ruby-pg")


def test_sqlalchemy():
    sql, orm = module("sqlalchemy"), module("sqlalchemy.orm")
    for driver in "", "+psycopg2":
        with orders(5) as (_, url):
            engine = sql.create_engine(url.replace("://", driver + "://"))
            table = sql.Table("orders", sql.MetaData(), sql.Column("id", sql.BigInteger, primary_key=True),
                              sql.Column("via", sql.Text, sql.FetchedValue()), autoload_with=engine)
            order = type("Order", (), {})
            orm.registry().map_imperatively(order, table)
            with engine.begin() as connection:
                assert connection.execute(sql.select(table)).mappings().all() == [{**ROW, "via": "web"}]
                connection.execute(table.insert(), [{**ROW, "id": 2}, {**ROW, "id": 3}])
            with orm.Session(engine) as session, session.begin():
                added = [order(), order()]
                for i, one in enumerate(added, 4):
                    for name, value in {**ROW, "id": i}.items():
                        setattr(one, name, value)
                session.add_all(added)
                session.flush()
                assert [one.via for one in added] == ["web", "web"]
            engine.dispose()


def test_pandas():
    pandas = module("pandas")
    with orders(4) as (_, url):
        frame = pandas.read_sql("orders", url)
        assert frame.to_dict("records") == [{**ROW, "via": "web"}]
        frame.assign(id=2).to_sql("orders", url, if_exists="append", index=False)
        frame.assign(id=3).to_sql("orders", url.replace("://", "+psycopg2://"), if_exists="append", index=False)
        with module("adbc_driver_postgresql.dbapi").connect(url) as connection:
            frame.assign(id=4).to_sql("orders", connection, if_exists="append", index=False)


def test_polars():
    polars = module("polars")
    with orders(3) as (_, url):
        for i, engine in enumerate(({}, {"engine": "adbc"}), 2):
            frame = polars.read_database_uri("SELECT * FROM orders WHERE id = 1", url, **engine)
            assert frame.to_dicts() == [{**ROW, "via": "web"}]
            frame.with_columns(id=polars.lit(i, polars.Int64)).write_database("orders", url, if_table_exists="append",
                                                                              **engine)


def test_asyncpg():
    async def use(url):
        connection = await module("asyncpg").connect(url)
        assert dict(await connection.fetchrow("SELECT * FROM orders WHERE id = $1", 1)) == {**ROW, "via": "web"}
        insert, rest = "INSERT INTO orders (id, name, price, paid, at) VALUES ($1, $2, $3, $4, $5)", [*ROW.values()][1:]
        assert await connection.fetchval(insert + " RETURNING via", 2, *rest) == "web"
        async with connection.transaction():
            await connection.executemany(insert, [(3, *rest), (4, *rest)])
        assert await connection.copy_records_to_table("orders", records=[(5, *rest)], columns=[*ROW]) == "COPY 1"
        line = '6,"Zoë\'s \\ ""x""",0.1,t,2026-03-29 00:30:00.123+00,web\n'
        assert await connection.copy_to_table("orders", source=io.BytesIO(line.encode()), format="csv") == "COPY 1"
        await connection.execute("CREATE STREAM sums (total DECIMAL(22, 2))")
        total = decimal.Decimal("12345678901234567890.12")
        await connection.copy_records_to_table("sums", records=[(total,)])
        assert await connection.fetchval("TABLE sums") == total
        await connection.close()

    with orders(6) as (_, url):
        asyncio.run(use(url))


@functools.cache
def clickhouse():
    """Returns a function that runs a statement. A process can have only one session, so it stays open."""
    session = module("chdb.session").Session()
    atexit.register(session.close)
    return lambda statement: session.query(statement, "CSV").bytes().decode().strip()


def test_clickhouse_reads_the_postgresql_port():
    ask = clickhouse()
    with orders(1) as (server, _):
        source = f"postgresql('127.0.0.1:{server.postgres}', 'weir', 'orders', 'ann', '')"
        assert ask(f"SELECT id, price, via FROM {source} WHERE id = 1") == '1,0.1,"web"'


def test_clickhouse_reads_the_kafka_port():
    ask = clickhouse()
    with orders(1, extra=["--kafka", "127.0.0.1:0"]) as (server, _):
        with open(server.log.name) as log:
            broker = kafka_address(log.read())
        ask(f"CREATE TABLE orders_in (id Int64, price Float64) ENGINE = Kafka('{broker}', 'orders', "
            "'clickhouse', 'JSONEachRow')")
        # The embedded ClickHouse 26.12 never starts the consumer of a materialized view, so this reads directly.
        read = "SELECT * FROM orders_in SETTINGS stream_like_engine_allow_direct_select = 1"
        harness.wait_for(lambda: ask(read) == "1,0.1", "the event in ClickHouse", 120)
        ask("DROP TABLE orders_in SYNC")


def test_clickhouse_reads_the_iceberg_catalog():
    ask = clickhouse()
    with S3() as s3, tempfile.NamedTemporaryFile("w") as secret, tempfile.NamedTemporaryFile("w") as reader:
        print(s3.secret, file=secret, flush=True)
        print(s3.reader_secret, file=reader, flush=True)
        lake = (f'{{ lake = {{ url = "{s3.url[0]}", secret_file = "{secret.name}", reader_key_id = "{s3.reader_key}", '
                f'reader_secret_file = "{reader.name}" }} }}')
        with orders(1, env={"WEIR_CONNECTIONS": lake}) as (server, _):
            server.sql("CREATE SINK history FROM orders INTO lake('history') FORMAT ICEBERG EVERY 100ms")
            becomes(lambda: server.sql("SELECT written FROM sys.sinks"), [[1]], "the sink")
            ask("SET allow_database_iceberg = 1")
            ask(f"CREATE DATABASE weir ENGINE = DataLakeCatalog('http://127.0.0.1:{server.port}/iceberg/v1') "
                "SETTINGS catalog_type = 'rest', warehouse = 'weir', auth_header = 'Authorization: Bearer KEY'")
            assert ask("SELECT id, price FROM weir.`lake.history`") == "1,0.1"


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"  # the S3 clients ask only the server that the test starts
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], sys.argv[2:]))
