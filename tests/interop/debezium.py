#!/usr/bin/env python3
"""Kafka Connect with Debezium keeps a table current through the Kafka port.

usage: debezium.py path/to/weir

It needs PostgreSQL, Java and Maven.
"""
import os
import subprocess
import sys

from connectors import java

import harness
import run as runner
from harness import free_ports
from kafka_port import KafkaServer
from targets import becomes
from test_mirrors import CHANGES, LogicalPostgres

PROPERTIES = """
bootstrap.servers={brokers}
listeners=http://127.0.0.1:{own_port}
offset.storage.file.filename=debezium.offsets
plugin.discovery=service_load
key.converter=org.apache.kafka.connect.json.JsonConverter
key.converter.schemas.enable=false
value.converter=org.apache.kafka.connect.json.JsonConverter
value.converter.schemas.enable=false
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


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    sys.exit(runner.run_all([item for item in globals().items() if item[0].startswith("test_")], []))
