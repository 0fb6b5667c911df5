"""Stored SQL does not read another column that takes the name or the position of a dropped one."""
from typing import Any

from test_stored_sql import LEAK, OWN, Keyed, fill, read, run, token_for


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
