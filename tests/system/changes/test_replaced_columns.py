"""Stored SQL does not read another column that takes the name or the position of a dropped one."""
from typing import Any

from support.harness import wait_for
from support.sharded import Sharded
from support.stored_sql import LEAK, OWN, PIPELINE, QUERIES, Keyed, fill, read, run, token_for


def after(query: str, change: str) -> Any:
    """Returns the rows that ann's token gets after the change, or the reason why it gets none."""
    with Keyed() as server:
        fill(server)
        run(server, f"DROP VIEW all_sites; CREATE QUERY q AS {query}")
        token = token_for(server, queries=["q"])
        assert read(server, "/v1/queries/q/rows", token) == OWN
        said = run(server, change)
        result = read(server, "/v1/queries/q/rows", token)
        if isinstance(result, list):
            return result
        assert "this breaks saved query q" in said, said
        return read(server, "/v1/queries/q/rows?owner=ann")


def test_replaced_columns_only_a_newer_column_inherits_the_readers_of_a_name() -> None:
    for then in ",", "; ALTER TABLE sites":
        change = f"ALTER TABLE sites DROP COLUMN owner{then} RENAME COLUMN rival TO owner"
        assert "sites.owner (now dropped)" in after(LEAK, change), change
        copy = "ALTER TABLE sites ADD COLUMN next TEXT; UPDATE sites SET next = owner WHERE true; "
        assert after(LEAK, copy + change.replace("rival", "next")) == OWN, change
        assert after(LEAK, f"ALTER TABLE sites DROP COLUMN rival{then} RENAME COLUMN owner TO rival") == OWN


def test_replaced_columns_an_alias_keeps_the_columns_that_it_lists() -> None:
    listed = "SELECT page FROM visits WHERE site_id IN (SELECT b FROM sites s(a, b, c) WHERE c = :owner)"
    assert "c meant the column sites.owner" in after(listed, "ALTER TABLE sites DROP COLUMN owner")
    assert after(listed, "ALTER TABLE sites DROP COLUMN rival") == OWN
    for query in listed, LEAK.replace("FROM sites", "FROM sites s(k, site_id)"):
        for change in "site_id TO place", "owner TO who":
            assert after(query, f"ALTER TABLE sites RENAME COLUMN {change}") == OWN, (query, change)


def renames(table: str, *pairs: str) -> str:
    return "".join(f"ALTER {table} RENAME COLUMN {pair};" for pair in pairs)


def test_replaced_columns_a_rename_does_not_make_a_column_newer() -> None:
    for then in ",", "; ALTER TABLE sites":
        change = f"ALTER TABLE sites DROP COLUMN owner{then} RENAME COLUMN other TO owner"
        assert "sites.owner (now dropped)" in after(LEAK, renames("TABLE sites", "rival TO other") + change)


def test_replaced_columns_using_keeps_its_columns() -> None:
    query = "SELECT page FROM visits JOIN sites USING (site_id) WHERE sites.owner = :owner"
    assert "a join on (sites.was)" in after(query, renames("TABLE sites", "site_id TO was", "k TO site_id"))


def test_replaced_columns_in_another_shard() -> None:
    with Sharded() as cluster:
        cluster.start()
        first = cluster.shards[0][0]
        fill(first, PIPELINE.replace(");", ") SHARD 1;").replace("count(*) AS n", "min(who) AS rival"))
        run(first, "CREATE STREAM near (site_id INTEGER, page TEXT) SHARD 0;"
                   "INSERT INTO near VALUES (1, '/ann'), (2, '/bob')")
        # The first ones run in the other shard, and the last two bring its rows here.
        queries = [*QUERIES, *(LEAK.replace("visits", "near").replace("sites", name) for name in ("sites", "owners"))]
        run(first, "".join(f"CREATE QUERY q{n} AS {query};" for n, query in enumerate(queries)))

        def results() -> list[Any]:
            return [read(first, f"/v1/queries/q{n}/rows?owner=ann") for n in range(len(queries))]

        def check_swap() -> None:
            swap = "".join(renames(table, "owner TO was", "rival TO owner", "was TO rival")
                           for table in ("TABLE sites", "MATERIALIZED VIEW owners"))
            run(first, swap)
            assert all("when the SQL was saved" in result for result in results()), results()
            run(first, swap)
            assert results() == [OWN] * len(queries), results()

        check_swap()
        bindings = "SELECT binding FROM sys.stored_sql WHERE sql LIKE '% sites%'"
        old = first.sql(bindings)
        run(first, "DROP TABLE sites; CREATE TABLE sites (k INTEGER PRIMARY KEY, site_id INTEGER, rival TEXT, "
                   "owner TEXT) SHARD 1; INSERT INTO sites VALUES (1, 1, 'bob', 'ann'), (2, 2, 'ann', 'bob')")
        wait_for(lambda: all(binding not in old for binding in first.sql(bindings)), "the new table's bindings")
        check_swap()
