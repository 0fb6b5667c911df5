"""Replaces views, lets events expire, and checks that the readers follow."""
from support.harness import wait_for
from support.statements import settled

HOUR = 3_600_000
START = 1_700_000_000_000 // HOUR * HOUR
EVENTS = "CREATE STREAM {} (g INTEGER, h INTEGER, n INTEGER) PARTITIONS 1"
TIMED_EVENTS = EVENTS.replace(")", ", ts TIMESTAMP, EVENT TIME ts)")


def replace(server, name, query):
    server.sql(f"CREATE OR REPLACE MATERIALIZED VIEW {name} AS {query}")
    settled(server)


def assert_follow(server, readers):
    """Each view equals its own SELECT, run as a query."""
    for name, query in readers.items():
        rows = sorted(server.sql("SELECT * FROM " + name), key=repr)
        assert rows and rows == sorted(server.sql(query), key=repr), name


def expire_all(server, stream):
    server.sql(f"ALTER STREAM {stream} SET RETAIN 1s")
    wait_for(lambda: server.sql(f"SELECT count(*) FROM {stream}") == [[0]], "RETAIN removes the events")
    server.sql(f"ALTER STREAM {stream} SET RETAIN 1d")
