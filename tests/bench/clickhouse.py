#!/usr/bin/env python3
"""How fast a sink writes a backlog into ClickHouse, beside a plain INSERT of the same rows.

usage: clickhouse.py path/to/weir [EVENTS]      default 2,000,000

Both go through the tests' HTTP front to chdb, into equal tables. The plain INSERT sends the rows as JSON, which is
how the stream has them, in one request. An INSERT of rows that are already in ClickHouse's own format is shown too.
It needs chdb. Exit code 1: the target is missed.
"""
import base64
import os
import sys
import time
import urllib.request

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = [os.path.join(TESTS, "system"), os.path.join(TESTS, "interop")]
from sinks import COLUMNS, body, ingest, seconds_of  # noqa: E402
from support import harness  # noqa: E402
from support.harness import Server, wait_for  # noqa: E402
from support.targets import settings  # noqa: E402
from warehouse_servers import ClickHouse  # noqa: E402


def post(house, statement):
    login = "Basic " + base64.b64encode(f"weir:{house.password}".encode()).decode()
    request = urllib.request.Request(f"http://{house.address}/?database=shop&async_insert=0", statement,
                                     {"Authorization": login})
    with urllib.request.urlopen(request) as response:
        return response.read()


def main():
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    bodies = [body(first, 1000) for first in range(0, int(sys.argv[2]) if len(sys.argv) > 2 else 2_000_000, 1000)]
    events = len(bodies) * 1000
    with ClickHouse() as house, Server(env=settings(house.folder, house=house.url)) as server:
        def is_done():
            time.sleep(0.02)
            return len(house.inserts) >= events // 100_000 and house.inserts and \
                house.sql("SELECT count() FROM a") == [[events]]
        server.sql(f"CREATE STREAM s {COLUMNS}")
        ingest(server, "s", bodies)
        sink = seconds_of(lambda: (server.sql("CREATE SINK a FROM s INTO house('a')"), wait_for(is_done, "rows", 600)))
        server.sql("DROP SINK a")
        print(f"the sink: {events / sink:,.0f} rows/s, in {len(house.inserts)} inserts")
        ratios = []
        for form in "JSONEachRow", "Native":
            rows = post(house, f"SELECT * FROM a FORMAT {form}".encode())
            house.sql(f"CREATE TABLE plain{form} AS a")
            statement = f"INSERT INTO plain{form} FORMAT {form}\n".encode() + rows
            plain = seconds_of(lambda: post(house, statement))
            assert house.sql(f"SELECT count(), sum(n), max(ts) FROM plain{form}") == \
                house.sql("SELECT count(), sum(n), max(ts) FROM a")
            ratios.append(plain / sink)
            print(f"INSERT with {form}: {events / plain:,.0f} rows/s; the sink reaches {ratios[-1]:.2f} of that"
                  + " (target: 0.5)" * (len(ratios) == 1))
    return int(ratios[0] < 0.5)


if __name__ == "__main__":
    sys.exit(main())
