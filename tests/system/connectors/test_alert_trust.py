"""Alerts stay truthful when their rows are not current, and when their receiver changes."""
from support.alerts import DOWN, change, hears, wait_for_checks
from support.databases import LogicalPostgres
from support.harness import Server
from support.health import mirror_with_views, stop_mirror
from support.listeners import Chat
from support.targets import becomes


def test_alert_trust_names_incomplete_and_stopped_rows() -> None:
    with LogicalPostgres() as postgres, Chat() as chat, Server(env=chat.env(pg=postgres.url)) as server:
        t = mirror_with_views(postgres, server)
        server.sql("CREATE MATERIALIZED VIEW rebates AS SELECT sum(discount) AS n FROM orders")
        server.sql("CREATE ALERT generous AS SELECT n FROM rebates WHERE n > 100 EVERY 100ms TO ops")
        server.sql("CREATE ALERT low AS SELECT total FROM revenue WHERE total < 5 EVERY 100ms TO ops")
        t.there("ALTER TABLE orders DROP COLUMN discount; INSERT INTO orders VALUES (3, 30)")
        message = chat.hears("generous", "firing")["message"]
        assert message.startswith("rebates has been incomplete since 2") and "dropped the column discount" in message
        wait_for_checks(server, 2)
        assert chat.told("low") == []
        stop_mirror(t)
        assert chat.hears("low", "firing")["message"].startswith("revenue has been out of date since 2")


def test_alert_trust_resolves_nothing_while_a_source_is_paused() -> None:
    with LogicalPostgres() as postgres, Chat() as chat, Server(env=chat.env(pg=postgres.url)) as server:
        t = mirror_with_views(postgres, server)
        # Changing this table stands for the clock, which moves rows out of a query with ago().
        server.sql("CREATE TABLE recent (id INTEGER PRIMARY KEY)")
        server.sql("INSERT INTO recent VALUES (1)")
        server.sql("CREATE ALERT down AS SELECT id FROM orders JOIN recent USING (id) EACH (id) EVERY 100ms TO ops")
        server.sql("CREATE ALERT whole AS SELECT 1 FROM orders, recent WHERE recent.id = 1 EVERY 100ms TO ops")
        hears(chat, "1", "firing")
        chat.hears("whole", "firing")
        server.sql("PAUSE SOURCE orders")
        server.sql("DELETE FROM recent WHERE id = 1")
        server.sql("INSERT INTO recent VALUES (2)")
        hears(chat, "2", "firing")
        wait_for_checks(server, 4)
        firing = "SELECT name, object FROM sys.alerts WHERE state = 'firing' AND about IS NULL ORDER BY 1, 2"
        assert server.sql(firing) == [["down", "1"], ["down", "2"], ["whole", None]]
        t.here("RESUME SOURCE orders")
        hears(chat, "1", "firing", "resolved")
        chat.hears("whole", "firing", "resolved")
        assert chat.states("down", "2") == ["firing"]


def test_alert_trust_gives_each_receiver_a_pair_and_keeps_silences() -> None:
    with Chat() as old, Chat() as new, Server(env=old.env(other=new.url)) as server:
        def replace(to: str) -> None:
            server.sql(f"CREATE OR REPLACE ALERT down AS {DOWN} EACH (host) EVERY 100ms {to}")
        server.sql("CREATE STREAM h (host TEXT, n INTEGER)")
        replace("TO ops")
        server.sql("SILENCE ALERT down ON 'b' FOR 1d")
        change(server, 1, "a", "b")
        hears(old, "a", "firing")
        old.status = 503  # this must not delay the new receiver
        replace("TO other")
        hears(new, "a", "firing")
        old.status = 204
        hears(old, "a", "firing", "resolved")
        replace("")
        hears(new, "a", "firing", "resolved")
        shown = "SELECT object, state, silenced_until NOT NULL FROM sys.alerts WHERE name = 'down'"
        becomes(lambda: server.sql(shown), [["a", "firing", 0], ["b", "firing", 1]], "the alert without TO")
        replace("TO ops")
        hears(old, "a", "firing", "resolved", "firing")
        assert old.told("down", "b") == new.told("down", "b") == []
        server.sql("SILENCE ALERT down ON 'b' FOR 0")
        hears(old, "b", "firing")
