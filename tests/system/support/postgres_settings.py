"""What must hold for mirrors of PostgreSQL whatever the settings of the server, the database and the role are."""
from __future__ import annotations

from support.databases import LogicalPostgres
from support.harness import Server
from support.mirrors import EQUAL, Case, table_is, verified
from support.targets import becomes, settings

ROWS = r"""INSERT INTO shop.a SELECT (ARRAY['a', 'B', 'c\', 'D😀'])[n % 4 + 1] || n, n / 3::float8, '\x00ff',
'2026-03-01 10:00:00+00', '-1 day 2 hours', '2026-03-01' FROM generate_series({0}, {0} + 599) n"""


def same_rows(server_settings: list[str], role_settings: list[str]) -> None:
    """The source logs in as `weir`, and the rows are compared as `postgres`. A piece has 256 rows."""
    def agrees() -> None:
        there = postgres.table("SELECT k::text, round(f * 3)::int, (f = round(f * 3) / 3)::int, "
                               "upper(encode(b, 'hex')), extract(epoch FROM at)::int, -79200000, "
                               "to_char(d, 'YYYY-MM-DD') FROM shop.a")
        read = ("SELECT k, CAST(round(f * 3) AS INTEGER), CAST(f = round(f * 3) / 3.0 AS INTEGER), hex(b), "
                "CAST(extract(epoch FROM at) AS INTEGER), i, to_char(d, 'YYYY-MM-DD') FROM shop_a")
        becomes(lambda: sorted(t.here(read)), sorted(there), "the mirror")

    with LogicalPostgres() as postgres:
        postgres.rows("REVOKE postgres FROM weir;"
                      "CREATE SCHEMA extensions; CREATE EXTENSION citext SCHEMA extensions;"
                      "CREATE SCHEMA shop AUTHORIZATION weir; CREATE TABLE shop.a (k extensions.citext PRIMARY KEY, "
                      "f float8, b bytea, at timestamptz, i interval, d date); ALTER TABLE shop.a OWNER TO weir;"
                      "ALTER ROLE postgres SET synchronous_commit = local;" + ROWS.format(0))
        for setting in role_settings:
            postgres.rows(f"ALTER ROLE weir SET {setting}")
        with open(postgres.folder + "/data/postgresql.conf", "a") as file:
            print(*server_settings, sep="\n", file=file)
        postgres.run("pg_ctl", "stop")
        postgres.start()
        with Server(env=settings(None, pg=postgres.url)) as server:
            t = Case(postgres, server, "shop")
            t.here("CREATE SOURCE shop FROM pg('shop.*') PREFIX shop_")
            agrees()
            for statements in (ROWS.format(600), "DELETE FROM shop.a WHERE f < 9; UPDATE shop.a SET f = f + 0.1",
                               "CREATE TABLE shop.b (id int PRIMARY KEY); ALTER TABLE shop.b OWNER TO weir;"
                               "ALTER TABLE shop.a ALTER d TYPE date USING d + 1"):
                t.there(statements)
                agrees()
            for table in "a", "b":
                table_is(t, table, "running")
            assert verified(t) == EQUAL
            t.here("DROP SOURCE shop")
