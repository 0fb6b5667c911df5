"""Customers' rows stay protected when the relation that keeps them loses an input, and in alerts of other shards."""
import contextlib
from typing import Any

import pytest

from support import postgres
from support.customers import answer
from support.harness import Server, wait_for
from support.kafka_port import KafkaServer, Wire
from support.services import Service
from support.serving import KEYS, bearer, sql
from support.sharded import Sharded
from support.targets import settings

ALERT_TABLES = "sys.alerts", "sys.alert_firings", "sys.conditions"


def shows_secret(server: Any, relation: str, key: str) -> bool:
    return "secret" in str(answer(server, f"SELECT * FROM {relation}", key=key)[1].get("rows"))


def is_protected(server: Any, relation: str) -> bool:
    wait_for(lambda: shows_secret(server, relation, "ops"), "the row in " + relation)
    return answer(server, f"SELECT * FROM {relation}", key="app")[0] == 403


def refuses(server: Any, statement: str, relation: str) -> None:
    status, body = answer(server, statement)
    assert status == 409 and f"customers' rows that {relation} keeps" in body["detail"], (statement, body)
    assert is_protected(server, relation)


def test_answers_of_a_sink_stay_protected() -> None:
    with Service(lambda request: {}) as service, KafkaServer(env=KEYS | settings(None, hook=service.url)) as server:
        for statement in ("CREATE STREAM events (org INTEGER, page TEXT) PER CUSTOMER (org)",
                          "CREATE STREAM direct (org INTEGER, page TEXT) PER CUSTOMER (org)",
                          "CREATE STREAM copied AS SELECT org, page FROM events",
                          "CREATE SINK first FROM copied INTO hook RETURNING INTO answers FROM BEGINNING",
                          "INSERT INTO events VALUES (8, 'secret')"):
            sql(server, statement)
        for statement in "DROP SINK first", "DROP STREAM copied", "DROP STREAM events CASCADE":
            refuses(server, statement, "answers")
        done = server.cli("apply", "-", "--allow-drop", "first", "--api-key", "ops",
                          input=b"CREATE STREAM copied AS SELECT org, page FROM events")
        assert done.returncode == 6 and b"answers keeps" in done.stdout + done.stderr, done

        sql(server, "CREATE SINK second FROM direct INTO hook RETURNING INTO answers FROM NOW")
        sql(server, "DROP SINK first")
        with contextlib.closing(Wire(server.kafka)) as wire:
            assert wire.log_in("ops", "ops") == 0 and wire.delete("direct") != 0
        refuses(server, "DROP SINK second", "answers")
        sql(server, "ALTER STREAM answers ADD COLUMN org INTEGER FROM '$.input.org'")
        sql(server, "ALTER STREAM answers SET PER CUSTOMER (org)")
        sql(server, "DROP SINK second")
        assert is_protected(server, "answers")
        assert [answer(server, "SELECT count(*) FROM answers", f"?customer={org}", "app")[1]["rows"]
                for org in (7, 8)] == [[[0]], [[1]]]


def test_a_replaced_flow_leaves_no_kept_rows_unprotected() -> None:
    view = "CREATE OR REPLACE MATERIALIZED VIEW names AS SELECT org, max(name) AS name FROM {} GROUP BY 1"
    joined = "CREATE OR REPLACE STREAM {} AS SELECT v.org, n.name FROM visits v JOIN {} n ON n.org = v.org"
    alone = "CREATE OR REPLACE STREAM of_table {} AS SELECT org, name FROM visits FROM NOW"
    with Server(env=KEYS) as server:
        for statement in ("CREATE STREAM members (org INTEGER, name TEXT) PER CUSTOMER (org)",
                          "CREATE TABLE owners (org INTEGER PRIMARY KEY, name TEXT) PER CUSTOMER (org)",
                          "INSERT INTO members VALUES (8, 'secret')", "INSERT INTO owners VALUES (8, 'secret')",
                          "CREATE STREAM visits (org INTEGER, name TEXT)", view.format("members"),
                          joined.format("of_table", "owners"), joined.format("of_view", "names"),
                          "INSERT INTO visits VALUES (8, 'a')"):
            sql(server, statement)
        sql(server, joined.format("of_table", "owners") + " WHERE v.org > 0 FROM NOW")
        for clause in "", "PER CUSTOMER NONE":
            refuses(server, alone.format(clause), "of_table")
        sql(server, alone.format("PER CUSTOMER (org) ALLOW MIXING"))
        refuses(server, alone.format(""), "of_table")

        sql(server, "ALTER MATERIALIZED VIEW names SET PER CUSTOMER NONE")
        sql(server, view.format("members WHERE org > 0"))
        refuses(server, view.format("visits"), "of_view")
        sql(server, "ALTER STREAM of_view SET PER CUSTOMER (org) ALLOW MIXING")
        sql(server, view.format("visits"))
        assert is_protected(server, "of_view") and not shows_secret(server, "names", "app")

        hours = "CREATE OR REPLACE MATERIALIZED VIEW hours AS SELECT window_start, name, count(*) AS n " \
                "FROM TUMBLE({}, 1h) GROUP BY 1, 2"
        sql(server, hours.format("members"))
        refuses(server, hours.format("visits") + " KEEP HISTORY", "hours")
        sql(server, hours.format("members") + " KEEP HISTORY")


@pytest.mark.costly
def test_an_alert_hides_the_customers_of_another_shard() -> None:
    with Sharded(env=KEYS, headers=bearer("ops")) as cluster:
        cluster.start()
        first = cluster.nodes[0]
        for statement in ("CREATE TABLE members (org INTEGER PRIMARY KEY, name TEXT) SHARD 1",
                          "CREATE STREAM visits (org INTEGER) SHARD 0", "INSERT INTO members VALUES (8, 'secret')",
                          "INSERT INTO visits VALUES (8)",
                          "CREATE ALERT seen AS SELECT name FROM visits JOIN members USING (org) EACH (name) EVERY 1s"):
            sql(first, statement)
        for node in cluster.nodes:
            for table in ALERT_TABLES:
                wait_for(lambda: shows_secret(node, table, "app"), table)
        sql(first, "ALTER TABLE members SET PER CUSTOMER (org)")
        for node in cluster.nodes:
            for table in ALERT_TABLES:
                assert [shows_secret(node, table, key) for key in ("ops", "app")] == [True, False], table


@pytest.mark.parametrize("statement", ["DROP STREAM events", "ALTER STREAM events RENAME TO earlier"])
def test_no_event_creates_a_stream_that_was_per_customer(statement: str) -> None:
    def send() -> int:
        return int(server.request("POST", "/v1/streams/events/events", '{"org":8,"page":"secret"}', bearer("ops"))[0])

    with Server(env=KEYS) as server:
        create = "CREATE STREAM events (org INTEGER, page TEXT) PER CUSTOMER (org)"
        sql(server, create)
        sql(server, statement)
        assert send() == 503
        assert sql(server, "SELECT 1 FROM sys.streams WHERE name = 'events'") == []
        sql(server, "CREATE STREAM other (org INTEGER, page TEXT)")
        for unprotected in "CREATE STREAM events (org INTEGER, page TEXT)", "ALTER STREAM other RENAME TO events":
            status, body = answer(server, unprotected)
            assert status == 409 and "was PER CUSTOMER" in body["detail"], body
        sql(server, create)
        assert send() == 200 and is_protected(server, "events")
        for ending in "ALTER STREAM events SET PER CUSTOMER NONE", "DROP STREAM events":
            sql(server, ending)
        assert send() == 200


def test_a_reserved_name_keeps_both_its_masks_and_its_customers() -> None:
    create, mask, clause = "CREATE STREAM s (org INTEGER)", " MASK ('$.pin' AS NULL)", " PER CUSTOMER (org)"
    with Server(env=KEYS) as server:
        sql(server, create + mask + clause)
        sql(server, "DROP STREAM s")
        assert [answer(server, create + one)[0] for one in (mask, clause, mask + clause)] == [409, 409, 200]


COPIES = ["INSERT INTO kept SELECT * FROM events", "INSERT INTO kept SELECT org, upper(page) FROM plain",
          "INSERT INTO kept SELECT org, page FROM events RETURNING org",
          "INSERT INTO kept SELECT 8, message FROM events_dead_letters",
          "INSERT INTO notes VALUES (9, (SELECT max(page) FROM events))",
          "INSERT INTO notes VALUES (8, '') ON CONFLICT (org) DO UPDATE SET page = (SELECT max(page) FROM events)",
          "UPDATE notes SET page = e.page FROM events e WHERE e.org = notes.org"]


def create_for_copies(server: Any, shard: str = "") -> None:
    for statement in ("CREATE STREAM events (org INTEGER, page TEXT) PER CUSTOMER (org)" + shard,
                      "CREATE VIEW plain AS SELECT org, page FROM events",
                      "CREATE STREAM kept (org INTEGER, page TEXT)" + (shard and " SHARD 0"),
                      "CREATE TABLE notes (org INTEGER PRIMARY KEY, page TEXT)" + (shard and " SHARD 0"),
                      "INSERT INTO events VALUES (8, 'secret')", "INSERT INTO notes VALUES (8, 'own')"):
        sql(server, statement)


def check_copies_are_refused(server: Any, statements: list[str]) -> None:
    for statement in statements:
        status, body = answer(server, statement)
        assert status == 409 and "has no PER CUSTOMER" in body["detail"], (statement, body)
    assert sql(server, "SELECT page FROM kept UNION ALL SELECT page FROM notes") == [["own"]]


def test_a_copy_of_customers_rows_needs_a_target_with_a_clause() -> None:
    with postgres.PostgresServer(env=KEYS) as server:
        create_for_copies(server)
        check_copies_are_refused(server, COPIES)
        with postgres.connect(server.postgres, "ops", password="ops") as session:
            for statement in COPIES:
                with pytest.raises(postgres.driver().Error, match="has no PER CUSTOMER"):
                    session.execute(statement)
            with pytest.raises(postgres.driver().Error, match="has no PER CUSTOMER"), session.transaction():
                session.execute(COPIES[-1])
        sql(server, "INSERT INTO kept SELECT * FROM notes")
        sql(server, "CREATE TABLE totals (n INTEGER PRIMARY KEY) FOR ALL CUSTOMERS")
        status, body = answer(server, "INSERT INTO totals SELECT count(*) FROM events")
        assert status == 409 and "FOR ALL CUSTOMERS ALLOW MIXING" in body["detail"], body
        for name, clause in ("counted", ""), ("refreshed", " REFRESH EVERY 1h"):
            sql(server, f"CREATE MATERIALIZED VIEW {name} FOR ALL CUSTOMERS ALLOW MIXING AS "
                        f"SELECT count(*) AS n FROM events{clause}")
            wait_for(lambda: answer(server, f"INSERT OR REPLACE INTO totals SELECT n FROM {name}")[0] == 200, name)
        sql(server, "ALTER STREAM kept SET PER CUSTOMER (org)")
        sql(server, "ALTER TABLE notes SET PER CUSTOMER (org)")
        for statement in COPIES:
            sql(server, statement)
        assert is_protected(server, "kept") and is_protected(server, "notes")


@pytest.mark.costly
def test_a_copy_of_customers_rows_is_refused_across_shards() -> None:
    with Sharded(env=KEYS, headers=bearer("ops")) as cluster:
        cluster.start()
        create_for_copies(cluster.nodes[0], " SHARD 1")
        for node in cluster.nodes:
            check_copies_are_refused(node, COPIES[:5])  # an upsert and an UPDATE read only their own shard
