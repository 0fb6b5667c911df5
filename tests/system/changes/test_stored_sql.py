"""A name in stored SQL keeps its meaning, or the SQL fails and says why."""
import dataclasses
import json
import os
import random
import tempfile
from typing import Any

import pytest

from support.applying import apply
from support.harness import Server, wait_for
from support.released import WITH_FLOWS, unpack
from support.sharded import Sharded
from support.stored_sql import (FOLLOWING, LEAK, OWN, PIPELINE, QUERIES, SITES, Keyed, answer_of, fill, read,
                                rows_or_why, run, token_for)


@dataclasses.dataclass
class Change:
    statements: str
    edit: tuple[str, str] | None = None  # the same in the file of `weir apply`
    harms: bool = True  # otherwise the queries of FOLLOWING go on


def recreated(columns: str, rows: str, name: str = "sites") -> str:
    return f"CREATE STREAM {name} ({columns}); INSERT INTO {name} VALUES {rows}"


CHANGES = [
    Change("ALTER TABLE sites RENAME COLUMN site_id TO id",
           (SITES, "id INTEGER FROM '$.site_id', owner TEXT, rival TEXT"), False),
    Change("ALTER TABLE sites RENAME COLUMN site_id TO place",
           (SITES, "place INTEGER FROM '$.site_id', owner TEXT, rival TEXT"), False),
    Change("ALTER TABLE sites RENAME COLUMN rival TO page", ("rival TEXT", "page TEXT FROM '$.rival'"), False),
    Change("ALTER TABLE sites RENAME COLUMN owner TO was; ALTER TABLE sites RENAME COLUMN rival TO owner",
           ("owner TEXT, rival TEXT", "was TEXT FROM '$.owner', owner TEXT FROM '$.rival'"), False),
    Change("ALTER STREAM visits RENAME COLUMN page TO path", ("page TEXT", "path TEXT FROM '$.page'"), False),
    Change("ALTER MATERIALIZED VIEW owners RENAME COLUMN site_id TO id", ("AS site_id", "AS id"), False),
    Change("ALTER TABLE sites ADD COLUMN note TEXT", ("rival TEXT", "rival TEXT, note TEXT"), False),
    Change("ALTER STREAM visits ADD COLUMN sent_to INTEGER", ("'$')", "'$', sent_to INTEGER)"), False),
    Change("ALTER STREAM visits ADD COLUMN sent_to INTEGER FROM '$.one'",
           ("'$')", "'$', sent_to INTEGER FROM '$.one')")),
    Change("ALTER TABLE sites DROP COLUMN site_id", (SITES, "owner TEXT, rival TEXT")),
    Change("ALTER TABLE sites DROP COLUMN owner", ("owner TEXT, ", "")),
    Change("ALTER MATERIALIZED VIEW owners DROP COLUMN site_id", ("max(site) AS site_id, ", "")),
    *(Change(f"ALTER TABLE sites ADD COLUMN {column}", ("rival TEXT", f"rival TEXT, {column}"))
      for column in ("place INTEGER DEFAULT 1", "sent_to INTEGER DEFAULT 1", "o INTEGER DEFAULT 0", "page TEXT")),
    Change("CREATE OR REPLACE VIEW all_sites AS SELECT owner FROM sites",
           ("CREATE TABLE gate", "CREATE VIEW all_sites AS SELECT owner FROM sites; CREATE TABLE gate")),
    Change("DROP TABLE sites"),
    Change("DROP TABLE sites; " + recreated("owner TEXT", "('ann')") + "; ALTER TABLE sites RENAME TO places"),
    Change("DROP TABLE sites; " + recreated("owner TEXT, site_id INTEGER", "('ann', 1), ('bob', 2)"), harms=False),
    Change("DROP TABLE sites; " + recreated("owner TEXT, id INTEGER", "('ann', 1), ('bob', 2)")),
    Change("DROP TABLE sites; " + recreated("owner TEXT", "('ann')") + "; " +
           recreated("owner TEXT, site_id INTEGER", "('ann', 1)", "next") + "; ALTER STREAM sites SWAP WITH next",
           harms=False)]


def readers_of(n: int, query: str) -> str:
    fixed = query.replace(":owner", "'ann'")
    board = {"title": "d", "variables": [{"name": "owner", "default": "ann"}, {"name": "c", "sql": query}],
             "tiles": [{"title": "t", "sql": query}]}
    # A plain view that cannot follow a rename would prevent it.
    view = f"CREATE VIEW v{n} AS {fixed};" if QUERIES[n] in FOLLOWING else ""
    return (f"CREATE QUERY q{n} AS {query}; CREATE DASHBOARD d{n} AS '{json.dumps(board)}'; {view} "
            f"CREATE ALERT a{n} AS SELECT page FROM ({fixed}), gate EACH (page) EVERY 1s;")


def check_readers(server: Any, n: int, token: str, link: str, said: str) -> bool:
    """Returns whether they work. Otherwise each must say why, and the change must have named them in `said`."""
    saved = read(server, f"/v1/queries/q{n}/rows?owner=ann")
    works = bool(saved == OWN)

    def says_why(result: Any) -> bool:
        return isinstance(result, str) and ("when the SQL was saved" in result or "no such table: sites" in result)

    board = answer_of(server.request("GET", f"/v1/dashboards/d{n}?bindings=true"))
    tile = board["tiles"][0]["sql"]
    in_page = rows_or_why(server.sql_answer(tile.replace(":owner", "'ann'"), binding=board["bindings"][tile]))
    for result in saved, in_page, read(server, f"/v1/dashboards/d{n}/shared?link={link}&tile=0"):
        assert result == OWN if works else says_why(result), (QUERIES[n], result)
    for path in f"queries/q{n}/rows", f"dashboards/d{n}/embedded?tile=0", f"dashboards/d{n}/embedded?choices=c":
        result = read(server, "/v1/" + path, token)
        assert result == OWN if works else "the query failed;" in result, (QUERIES[n], path, result)
    if QUERIES[n] in FOLLOWING:
        result = rows_or_why(server.sql_answer(f"SELECT * FROM v{n}"))
        assert result == OWN or (not works and says_why(result) and f"v{n}" in said), (QUERIES[n], result, said)

    def alert_agrees() -> bool:
        found = server.sql(f"SELECT object, message FROM sys.alerts WHERE name = 'a{n}' AND state = 'firing'")
        assert "/bob" not in str(found), (QUERIES[n], found)
        return any("/ann" in str(group) if works else says_why(message) for group, message in found)

    wait_for(alert_agrees, f"the alert of {QUERIES[n]}")
    assert works or all(f"{kind}{n}" in said for kind in "qda"), (QUERIES[n], said)
    return works


def check_change(change: Change, chosen: list[int], by_apply: bool) -> None:
    with Keyed() as server:
        fill(server)
        readers = "".join(readers_of(n, QUERIES[n]) for n in chosen)
        run(server, readers)
        access = {n: (token_for(server, queries=[f"q{n}"], dashboard=f"d{n}"),
                      answer_of(server.request("POST", f"/v1/dashboards/d{n}/link"))["link"]) for n in chosen}
        is_accepted = False
        if by_apply and change.edit:
            assert change.edit[0] in PIPELINE
            edited, words = PIPELINE.replace(*change.edit), ("--allow-drop", "sites", "--allow-drop", "owners")
            is_accepted = apply(server, edited + readers, *words)[0] == 0
            code, changes, steps = apply(server, edited, *words)
            assert code == 0, changes
            said = " ".join(step["name"] for step in steps if "no longer work" in str(step.get("notes")))
            apply(server, edited + readers, *words)  # the old texts must not come back later either
        else:
            said = run(server, change.statements)
            for statement in readers.split(";")[:-1] if change.harms else []:  # as a deployment script would
                server.sql_answer(statement.replace("CREATE", "CREATE OR REPLACE"))
        wait_for(lambda: server.sql("SELECT count(*) FROM sys.views WHERE state <> 'live'") == [[0]], "the views")
        run(server, "INSERT INTO gate VALUES (1)")
        for n in chosen:
            works = check_readers(server, n, *access[n], said)
            assert works or (not is_accepted and (change.harms or QUERIES[n] not in FOLLOWING)), (QUERIES[n], said)


def check_changes(by_apply: bool) -> None:
    """WEIR_TEST_QUERIES=all takes every query through every change."""
    chance = random.Random(int(by_apply))
    for change in CHANGES:
        if by_apply and not change.edit:
            continue
        others = list(range(1, len(QUERIES)))
        chance.shuffle(others)
        groups = [others[i:i + 2] for i in range(0, len(others), 2)]  # a warning names at most 20 readers
        for group in groups if os.environ.get("WEIR_TEST_QUERIES") == "all" else groups[:1]:
            try:
                check_change(change, [0, *group], by_apply)
            except AssertionError as failure:
                raise AssertionError(f"{change.statements}: {failure}") from failure


@pytest.mark.costly
def test_stored_sql_generated_statements() -> None:
    check_changes(False)


@pytest.mark.slow
def test_stored_sql_generated_plans() -> None:
    check_changes(True)


def test_stored_sql_keeps_tokens_only_while_it_means_the_same() -> None:
    with Keyed() as server:
        fill(server)
        run(server, readers_of(0, LEAK))
        token = token_for(server, queries=["q0"], dashboard="d0")

        def results() -> list[Any]:
            return [read(server, path, token) for path in ("/v1/queries/q0/rows", "/v1/dashboards/d0/embedded?tile=0")]

        formatted = readers_of(0, LEAK.replace(" WHERE", "  where /* own */"))
        assert apply(server, PIPELINE + formatted, "--dry-run")[0] == 0
        run(server, formatted.replace("CREATE", "CREATE OR REPLACE"))
        assert results() == [OWN, OWN]
        renamed = PIPELINE.replace(SITES, "id INTEGER FROM '$.site_id', owner TEXT, rival TEXT")
        code, changes, _ = apply(server, renamed + formatted)
        refused = {step["name"] for step in changes if step["action"] == "refused"}
        assert code == 6 and refused == {"q0", "d0", "v0", "a0"}, changes
        code, changes, _ = apply(server, renamed + readers_of(0, LEAK.replace("SELECT site_id", "SELECT id")))
        assert code == 0 and {step["name"] for step in changes} == {"sites"}, changes
        server.kill()
        server.start()
        assert results() == [OWN, OWN]
        status, _, body = server.request("PUT", "/v1/queries/q0", json.dumps({"sql": LEAK}))
        assert status == 409 and b"site_id meant the column sites.id" in body, body
        run(server, "DROP QUERY q0")
        assert b"its own tables do not have" in server.sql_answer(f"CREATE QUERY q0 AS {LEAK}")[2]
        run(server, "CREATE QUERY q0 AS " + LEAK.replace("SELECT site_id", "SELECT visits.site_id"))
        assert "has changed" in results()[0]


def test_stored_sql_is_bound_when_its_stream_appears_and_is_reported() -> None:
    with Server(env={"WEIR_ALERTS_EVERY": "100ms"}) as server:
        run(server, "CREATE TABLE sites (id INTEGER PRIMARY KEY); INSERT INTO sites VALUES (1); CREATE QUERY early AS "
                    "SELECT page FROM later WHERE EXISTS (SELECT 1 FROM sites WHERE id = site)")
        saved = answer_of(server.request("GET", "/v1/queries/early"))
        assert "binding" not in saved
        assert server.request("PUT", "/v1/queries/x", json.dumps({"sql": "SELECT 1", "binding": {}}))[0] == 400
        for binding in "{", '{"sql": 1}', "[" * 20_000 + "]" * 20_000:
            assert server.sql_answer("SELECT 1", binding=binding)[0] == 400
        server.post("later", '{"page": "/ann", "site": 1}\n{"page": "/bob", "site": 2}')
        wait_for(lambda: "payload" in str(server.sql("SELECT binding FROM sys.stored_sql")), "the binding")
        assert answer_of(server.request("GET", "/v1/queries/early")) == saved
        assert server.sql("SELECT source, kind FROM sys.lineage WHERE target = 'early' ORDER BY 1") == \
            [["later", "query"], ["sites", "query"]]
        assert "this breaks saved query early" in run(server, "ALTER TABLE sites ADD COLUMN site INTEGER DEFAULT 1")
        ran = server.cli("query", "run", "early")
        assert ran.returncode != 0 and b"would now mean the column sites.site" in ran.stderr, ran
        firing = "SELECT object FROM sys.alerts WHERE name = 'sys.broken_sql' AND state = 'firing'"
        wait_for(lambda: server.sql(firing) == [["saved query early"]], "the alert")
        assert run(server, "ALTER TABLE sites DROP COLUMN site") == ""
        assert read(server, "/v1/queries/early/rows") == OWN
        wait_for(lambda: not server.sql(firing), "the end of the alert")


def test_stored_sql_fails_after_a_rename_in_another_shard() -> None:
    with Sharded() as cluster:
        cluster.start()
        first = cluster.shards[0][0]
        fill(first, PIPELINE.replace(");", ") SHARD 1;"))
        run(first, readers_of(0, LEAK))

        def results() -> list[Any]:
            return [result for (node,) in cluster.shards for result in (
                read(node, "/v1/queries/q0/rows?owner=ann"), rows_or_why(node.sql_answer("SELECT * FROM v0")))]

        assert results() == [OWN] * 4
        said = run(first, "ALTER TABLE sites RENAME COLUMN site_id TO id")
        assert all(name in said for name in ("q0", "d0", "v0", "all_sites")) and "a0" not in said, said
        assert all("would now mean the column visits.site_id" in result for result in results()), results()
        run(first, "ALTER TABLE sites RENAME COLUMN id TO site_id")
        assert results() == [OWN] * 4


def test_outdated_sql_knows_the_tables_of_another_shard() -> None:
    with Sharded() as cluster:
        cluster.start()
        first = cluster.shards[0][0]
        run(first, "CREATE QUERY days AS SELECT n FROM far WHERE day > 5")
        run(first, "CREATE STREAM far (n INTEGER, day DATE) SHARD 1")
        for (node,) in cluster.shards:
            wait_for(lambda node=node: node.sql("SELECT name, problem FROM sys.outdated_sql") == [["days", "refused"]],
                     "the list")


def test_stored_sql_of_version_0_2_gets_its_binding() -> None:
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        unpack(WITH_FLOWS, "clean", folder + "/d")
        with Server(folder) as server:
            binding = "SELECT binding FROM sys.stored_sql WHERE kind = 'query' AND name = 'kept'"
            wait_for(lambda: "access" in str(server.sql(binding)), "the binding")


def test_stored_sql_reads_the_member_of_a_dropped_declaration() -> None:
    with Keyed() as server:
        run(server, "CREATE STREAM s (page TEXT, owner TEXT, moved TEXT FROM '$.page', payload JSON FROM '$'); "
                    "CREATE TABLE t (k INTEGER PRIMARY KEY, owner TEXT); INSERT INTO t VALUES (1, 'ann'); "
                    "CREATE QUERY own AS SELECT s.page FROM s WHERE owner = :owner; "
                    "CREATE VIEW pages AS SELECT page FROM s WHERE owner = 'ann'; "
                    "CREATE QUERY capitals AS SELECT PAGE AS page FROM s; "
                    "CREATE QUERY other_path AS SELECT moved AS page FROM s; "
                    "CREATE QUERY captured AS SELECT k AS page FROM t WHERE 'bob' IN (SELECT owner FROM s)")
        events = [{"page": f"/{name}", "owner": name, "moved": "x", "next": f"/new/{name}"} for name in ("ann", "bob")]
        assert server.post("s", "\n".join(map(json.dumps, events)))[0] == 200
        token = token_for(server, queries=["own"])
        said = run(server, "ALTER STREAM s DROP COLUMN page, DROP COLUMN moved; ALTER STREAM s DROP COLUMN owner")
        for name in "capitals", "other_path", "captured":
            assert name in said and "when the SQL was saved" in read(server, f"/v1/queries/{name}/rows"), (name, said)
        assert "query own" not in said and "pages" not in said, said
        assert read(server, "/v1/queries/own/rows", token) == OWN
        assert rows_or_why(server.sql_answer("SELECT * FROM pages")) == OWN

        def warnings() -> str:
            return str(answer_of(server.request("GET", "/v1/queries/own/rows?owner=ann")).get("warnings", ""))

        assert "which was dropped" in warnings()
        run(server, "ALTER STREAM s ADD COLUMN page TEXT FROM '$.next'")
        assert read(server, "/v1/queries/own/rows", token) == [["/new/ann"]]
        run(server, "CREATE OR REPLACE QUERY own AS SELECT s.page FROM s WHERE owner = :owner")
        assert warnings() == ""


def test_a_saved_query_with_an_interval_parameter_follows_a_rename() -> None:
    with Server() as server:
        run(server, "CREATE TABLE t (k INTEGER PRIMARY KEY, page TEXT, ts TIMESTAMP); "
                    "INSERT INTO t VALUES (1, '/ann', now()); "
                    "CREATE QUERY recent (:age INTERVAL DEFAULT '1 day') AS "
                    "SELECT page FROM t WHERE ts > now() - :age; ALTER TABLE t RENAME COLUMN page TO path")
        assert read(server, "/v1/queries/recent/rows") == [["/ann"]]
