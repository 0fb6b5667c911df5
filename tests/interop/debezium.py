#!/usr/bin/env python3
"""Kafka Connect with Debezium keeps a table current through the Kafka port.

usage: debezium.py path/to/weir [part of a name]

It needs PostgreSQL, MariaDB, Java and Maven. MariaDB's statements and settings are those of the manual.
"""
import contextlib
import getpass
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from connectors import java

from support import harness
from support.databases import LogicalPostgres
from support.harness import free_ports, wait_for
from support.kafka_port import KafkaServer
from support.mirrors import CHANGES
from support.neighbours import program
from support.scripts import run_all
from support.targets import becomes

WORKER = """
bootstrap.servers={brokers}
listeners=http://127.0.0.1:{own_port}
offset.storage.file.filename=debezium.offsets
plugin.discovery=service_load
key.converter=org.apache.kafka.connect.json.JsonConverter
key.converter.schemas.enable=false
value.converter=org.apache.kafka.connect.json.JsonConverter
value.converter.schemas.enable=false
"""
PROPERTIES = WORKER + """
name=customers
connector.class=io.debezium.connector.postgresql.PostgresConnector
plugin.name=pgoutput
database.hostname=127.0.0.1
database.port={port}
database.user=postgres
database.dbname=postgres
table.include.list=public.customers
publication.autocreate.mode=filtered
topic.prefix=shop
tombstones.on.delete=false
"""


def test_debezium_keeps_a_table_current():
    def agrees(when):
        query = "SELECT id, country FROM customers ORDER BY id"
        becomes(lambda: server.sql(query), postgres.table(query), when)

    command = [*java("debezium"), "org.apache.kafka.connect.cli.ConnectStandalone", "properties", "properties"]
    with LogicalPostgres() as postgres, KafkaServer() as server:
        port, own_port = free_ports(2)
        postgres.run("pg_ctl", "restart", "-l", "log", "-o",
                     f"-h 127.0.0.1 -p {port} -k {postgres.folder} -c wal_level=logical")
        postgres.address += f" port={port}"
        postgres.rows("CREATE TABLE customers (id int PRIMARY KEY, country text);"
                      "INSERT INTO customers SELECT generate_series(1, 100), 'BR'")
        server.sql('CREATE STREAM "shop.public.customers" ' + CHANGES)
        server.sql("CREATE TABLE customers AS SELECT coalesce(after ->> 'id', before ->> 'id') AS id, "
                   "after ->> 'country' AS country FROM \"shop.public.customers\" "
                   "PRIMARY KEY (id) DELETE WHEN op = 'd'")
        with open(os.path.join(postgres.folder, "properties"), "w") as file:
            file.write(PROPERTIES.format(brokers=server.kafka, own_port=own_port, port=port))
        with subprocess.Popen(command, cwd=postgres.folder, stderr=subprocess.DEVNULL) as worker:
            try:
                agrees("the snapshot")
                postgres.rows("UPDATE customers SET country = 'FR' WHERE id <= 10; DELETE FROM customers WHERE id > 90")
                agrees("the changes")
            finally:
                worker.kill()


@contextlib.contextmanager
def running(command, folder):
    with open(folder / f"{os.path.basename(command[0])}.log", "w+") as log, \
            subprocess.Popen(command, cwd=folder, stdout=log, stderr=log) as process:
        try:
            yield
        except AssertionError:
            log.seek(0)
            print(*[line for line in log if "ERROR" in line or "Exception" in line][:10])
            raise
        finally:
            process.kill()


@contextlib.contextmanager
def mariadb(folder, port):
    """Gives a function that runs statements and returns their rows as text."""
    def rows(statements):
        out = subprocess.run([*client, "-NBe", statements], check=True, stdout=subprocess.PIPE, text=True).stdout
        return [line.split("\t") for line in out.splitlines()]

    options = ["--no-defaults", f"--datadir={folder}/data", f"--user={getpass.getuser()}"]
    client = [program("mariadb", "mariadb-client-core"), "--no-defaults", "-uroot", f"--socket={folder}/socket"]
    subprocess.run([program("mariadb-install-db", "mariadb-server-core"), *options, "--skip-test-db",
                    "--auth-root-authentication-method=normal"], check=True, capture_output=True)
    with running([program("mariadbd", "mariadb-server-core"), *options, f"--socket={folder}/socket", f"--port={port}",
                  "--bind-address=127.0.0.1", "--log-bin=binlog", "--binlog-format=ROW", "--server-id=1"], folder):
        wait_for(lambda: subprocess.run([*client, "-e", "DO 1"], capture_output=True).returncode == 0, "MariaDB", 60)
        yield rows


def test_mariadb_by_the_recipe_of_the_manual():
    def agrees(table, total="total"):
        want = there(f"SELECT concat_ws(' ', id, day, paid_at, {total}) "
                     "FROM shop.orders ORDER BY id")
        query = ("SELECT concat_ws(' ', id, day, to_char(paid_at, 'YYYY-MM-DD HH24:MI:SS.US'), total) "
                 f"FROM {table} ORDER BY id")
        becomes(lambda: server.sql(query), want, table)
        assert server.sql("SELECT concat_ws(' ', day, total) FROM revenue ORDER BY day") == there(
            f"SELECT concat_ws(' ', day, sum({total})) FROM shop.orders GROUP BY day ORDER BY day")

    page = pathlib.Path(harness.ROOT, "web-ui/manual/debezium.md").read_text()
    declarations, settings, migration, with_schemas = re.findall(r"```\w+\n(.*?)```", page, re.S)
    port, own_port = free_ports(2)
    command = [*java("debezium"), "org.apache.kafka.connect.cli.ConnectStandalone", "worker", "plain", "raw"]
    with tempfile.TemporaryDirectory() as path, mariadb(pathlib.Path(path), port) as there, KafkaServer() as server:
        there("CREATE USER debezium IDENTIFIED BY 'secret'; CREATE DATABASE shop;"
              "GRANT SELECT, RELOAD, SHOW DATABASES, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO debezium;"
              "CREATE TABLE shop.orders (id int PRIMARY KEY, day date, paid_at datetime(6), total decimal(20, 2));"
              "INSERT INTO shop.orders VALUES (1, '2026-03-01', '2026-03-01 10:00:00.123456', 8),"
              "(2, '1969-12-31', NULL, -123456789012345678.91), (3, '2026-03-01', '1970-01-02', 0.5)")
        for statement in (declarations + with_schemas).split(";")[:-1]:
            server.sql(statement)
        folder = pathlib.Path(path)
        settings = settings.replace("=3306", f"={port}").replace("127.0.0.1:9092", server.kafka)
        (folder / "worker").write_text(WORKER.format(brokers=server.kafka, own_port=own_port))
        (folder / "plain").write_text(settings)
        defaults = settings.partition("value.converter.schemas.enable")[0].replace("=db", "=raw")
        (folder / "raw").write_text(defaults + "name=raw\ndatabase.server.id=7002\n")
        with running(command, folder):
            wait_for(lambda: server.sql("SELECT 1 FROM orders"), "the snapshot", 120)
            for change in ("DO 1", "UPDATE shop.orders SET id = 4, total = 1.25 WHERE id = 3",
                           "DELETE FROM shop.orders WHERE id = 4; UPDATE shop.orders SET total = total + 1"):
                there(change)
                agrees("orders")
                agrees("typed_orders")
            there("ALTER TABLE shop.orders RENAME COLUMN total TO amount;"
                  "INSERT INTO shop.orders VALUES (5, '2026-03-01', NULL, 100), (6, '2026-03-01', NULL, 1);"
                  "DELETE FROM shop.orders WHERE id = 6; UPDATE shop.orders SET amount = 2 WHERE id = 1")
            for prefix in ("db", "raw"):
                letters = f'SELECT count(*) FROM "{prefix}.shop.orders_dead_letters"'
                becomes(lambda query=letters: server.sql(query), [[4]], "the changes after the rename")
            becomes(lambda: server.sql("SELECT state FROM sys.alerts WHERE name = 'orders_rejected'"), [["firing"]],
                    "the alert")
            server.sql(migration)
            there("UPDATE shop.orders SET amount = 8 WHERE id = 1")
            wait_for(lambda: server.sql("SELECT 1 FROM orders WHERE total = 8"), "a newer change")
            assert server.cli("dead-letters", "resend", "db.shop.orders").returncode == 0
            agrees("orders", "amount")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], sys.argv[2:]))
