"""REBUILD of a derived stream under sinks, consumer groups and `weir apply`, and rollups whose past changes."""
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from support.applying import applies, edited, planned, refuses
from support.calendars import DAY, Calendar
from support.deletions import check_doctor, files_with
from support.harness import Server, wait_for
from support.kafka_port import KafkaServer, Wire
from support.postgres import FLAG, connect, port_in
from support.statements import refusal, settled
from support.targets import PostgresTarget, becomes, settings
from support.undoing import run

SOURCE = "CREATE STREAM s (n INTEGER) PARTITIONS 1"
COPY = "CREATE OR REPLACE STREAM d AS SELECT n * {} AS n FROM s"
TOTAL = "CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM d"
USAGE = ("CREATE STREAM u (id TEXT, who TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 7d) "
         "PARTITIONS 1")
HOURS = ("CREATE OR REPLACE MATERIALIZED VIEW h AS SELECT window_start, who, sum(n) AS n FROM TUMBLE(u, 1h) "
         "GROUP BY window_start, who")
MONTHS = ("CREATE MATERIALIZED VIEW m AS SELECT bucket(window_start, '1mo') AS month, who, sum(n) AS n FROM h "
          "GROUP BY 1, 2 KEEP FOREVER")
OUT_OF_RANGE = 1


def use(server: Server, name: str, n: int, day: str, who: str = "ann") -> None:
    server.sql(f"INSERT INTO u VALUES ('{name}', '{who}', {n}, '2024-{day} 10:00')")


def months(server: Server) -> list[int]:
    settled(server)
    return [row[0] for row in server.sql("SELECT n FROM m ORDER BY month, who")]


def bill_with_a_removed_window(server: Server) -> None:
    run(server, USAGE, HOURS + " KEEP 7d", MONTHS)
    use(server, "a", 100, "10-01")
    use(server, "b", 1, "12-01")
    wait_for(lambda: server.sql("SELECT n FROM h") == [[1]], "KEEP removes October")


def test_a_group_goes_on_after_the_rebuilt_events() -> None:
    with KafkaServer() as server:
        run(server, SOURCE, COPY.format(1), TOTAL, "INSERT INTO s VALUES (1), (2)")
        wire = Wire(server.kafka)
        assert wire.commit("readers", "d", 1) == 0
        assert "consumer group readers" in refusal(server, COPY.format(10) + " REBUILD")
        rebuild = COPY.format(10) + " REBUILD CONSUMERS FROM NOW"
        assert "unread events" in refusal(server, rebuild)
        assert wire.commit("readers", "d", 2) == 0
        run(server, rebuild, rebuild, "INSERT INTO s VALUES (3)")
        for _ in range(2):
            assert server.sql("SELECT _offset, n FROM d ORDER BY 1") == [[3, 10], [4, 20], [5, 30]]
            assert server.sql("SELECT n FROM total") == [[60]]
            assert server.sql("SELECT committed, lag, missed FROM sys.group_offsets") == [[5, 1, 0]]
            assert Wire(server.kafka).fetch("d", 2)[0] == OUT_OF_RANGE
            server.kill()
            server.start()
        check_doctor(server)


@pytest.mark.costly
def test_a_sink_gets_each_event_once_and_a_view_s_sink_its_new_rows() -> None:
    with PostgresTarget() as postgres, Server(env=settings(None, out=postgres.url)) as server:
        postgres.rows("CREATE TABLE copies (n bigint, _partition integer, _offset bigint)")
        run(server, SOURCE, COPY.format(1),
            "CREATE MATERIALIZED VIEW seen AS SELECT n, count(*) AS c FROM d GROUP BY n",
            "CREATE SINK events FROM d INTO out('copies')", "CREATE SINK rows FROM seen INTO out('seen')",
            "INSERT INTO s VALUES (1), (2)")
        assert "sink events" in refusal(server, COPY.format(10) + " REBUILD")
        script = f"{SOURCE}; {COPY.format(10)} REBUILD"
        refuses(server, script, "d", "CONSUMERS FROM NOW")
        applies(server, script + " CONSUMERS FROM NOW")
        wait_for(lambda: server.sql("SELECT lag FROM sys.sinks WHERE name = 'events'") == [[0]], "the sink is idle")
        run(server, "INSERT INTO s VALUES (3)", "ALTER SINK events RESEND MISSING EVENTS", "INSERT INTO s VALUES (4)")
        becomes(lambda: postgres.rows("SELECT n FROM copies ORDER BY 1"), ["1", "2", "30", "40"], "the events")
        becomes(lambda: postgres.rows("SELECT n FROM seen ORDER BY 1"), ["10", "20", "30", "40"], "the rows")


@pytest.mark.costly
def test_a_rebuild_waits_until_a_sink_has_the_events_that_were_joined_late() -> None:
    with PostgresTarget() as postgres, Server(env=settings(None, out=postgres.url)) as server:
        run(server, SOURCE, "CREATE TABLE known (n INTEGER PRIMARY KEY)", "INSERT INTO known VALUES (3)",
            "CREATE STREAM d AS SELECT s.n FROM s JOIN known k ON k.n = s.n WAIT 1h",
            "CREATE SINK events FROM d INTO out('copies')", "INSERT INTO s VALUES (1), (2), (3)")
        becomes(lambda: postgres.rows("SELECT n FROM copies"), ["3"], "the event with a partner")
        run(server, "PAUSE SINK events", "INSERT INTO known VALUES (1)")
        rebuild = "ALTER STREAM d REBUILD WITH CURRENT TABLES CONSUMERS FROM NOW"
        assert "Pause the senders, because a join keeps events" in refusal(server, rebuild)
        run(server, "RESUME SINK events")
        wait_for(lambda: server.sql("SELECT lag FROM sys.sinks") == [[0]], "the sink is idle")
        run(server, rebuild, "INSERT INTO known VALUES (2)")
        becomes(lambda: postgres.rows("SELECT n FROM copies ORDER BY 1"), ["1", "2", "3"], "each event once")


def test_the_clauses_of_another_select_work_on_the_postgresql_port() -> None:
    with Server(extra=FLAG) as server, open(server.log.name) as log, connect(port_in(log.read())) as session:
        run(server, "CREATE STREAM s (n INTEGER, rebuild BOOLEAN)", COPY.format(1), "INSERT INTO s VALUES (1, true)")
        for factor, end, wanted in ((2, "REBUILD", 2), (3, "WHERE rebuild KEEP RESULTS", 2),
                                    (4, "WHERE rebuild REBUILD", 4),
                                    (5, "WHERE n > 0 REBUILD FROM RETAINED WITH CURRENT TABLES CONSUMERS FROM NOW", 5)):
            session.execute(f"{COPY.format(factor)} {end}")
            assert server.sql("SELECT n FROM d") == [[wanted]], end
        session.execute("CREATE STREAM marked AS SELECT n FROM s WHERE rebuild")
        session.execute(TOTAL.replace("CREATE", "CREATE OR REPLACE") + " WITH CURRENT TABLES")


def test_apply_plans_a_rebuild_once() -> None:
    script = f"{SOURCE}; {TOTAL}; {COPY.format(1)}"
    with Server() as server:
        applies(server, script)
        server.sql("INSERT INTO s VALUES (1), (2)")
        script = edited(script, "n * 1", "n * 2")
        refuses(server, script, "d", "add REBUILD")
        refuses(server, script + " REBUILD FROM RETAINED", "d", "--allow-drop d")
        step = planned(server, script + " REBUILD")["d"]
        assert (step["action"], step["rows"]) == ("rebuild", "may_differ"), step
        assert len(applies(server, script + " REBUILD")) == 1
        assert server.sql("SELECT n FROM total") == [[6]]
        assert applies(server, script + " REBUILD") == []


def test_a_rollup_follows_corrections_and_replacements_in_removed_windows() -> None:
    with Server() as server:
        bill_with_a_removed_window(server)
        server.sql("DELETE FROM u WHERE id = 'a' REBUILD")
        use(server, "a", 10, "10-01")
        assert months(server) == [10, 1]
        server.sql(HOURS.replace("sum(n)", "sum(n * 2)") + " KEEP 7d")
        assert months(server) == [20, 2]
        server.kill()
        server.start()
        assert "CASCADE" in refusal(server, "DELETE FROM h WHERE who = 'ann'", 400)
        server.sql(HOURS)
        use(server, "c", 1000, "10-01")
        assert months(server) == [1010, 1]


def test_a_spared_view_and_its_rollup_are_incomplete_until_they_are_rebuilt() -> None:
    with Server() as server:
        bill_with_a_removed_window(server)
        server.sql("DELETE FROM u WHERE id = 'a' REBUILD KEEP RESULTS OF h")
        use(server, "a", 10, "10-01")
        assert server.sql("SELECT name FROM sys.health WHERE health = 'incomplete' ORDER BY 1") == [["h"], ["m"]]
        server.sql("ALTER MATERIALIZED VIEW h REBUILD")
        assert months(server) == [10, 1]
        assert server.sql("SELECT DISTINCT health FROM sys.health") == [["current"]]


def test_a_replacement_loses_no_result_that_a_delete_has_kept() -> None:
    with Server() as server:
        run(server, USAGE, HOURS)
        use(server, "a", 100, "08-01")
        use(server, "b", 1, "12-01")
        server.sql("DELETE FROM u WHERE id = 'a' KEEP RESULTS")
        server.kill()
        server.start()
        assert "KEEP RESULTS has removed" in refusal(server, HOURS + " KEEP 400d")
        server.sql("ALTER MATERIALIZED VIEW h ADD COLUMN events AS count(*)")
        settled(server)
        assert server.sql("SELECT n, events FROM h ORDER BY window_start") == [[100, None], [1, 1]]
        server.sql(HOURS.replace("sum(n) AS n", "sum(n) AS n, max(n) AS most") + " KEEP HISTORY")
        settled(server)
        assert server.sql("SELECT n, most FROM h ORDER BY window_start") == [[100, None], [1, 1]]


@pytest.mark.costly
def test_the_sink_of_a_view_with_keep_passes_on_deletions_and_loses_their_dead_letters() -> None:
    with PostgresTarget() as postgres, Server(env=settings(None, out=postgres.url)) as server:
        postgres.rows("CREATE TABLE h (window_start timestamptz, who text, n bigint CHECK (n < 50), "
                      "PRIMARY KEY (window_start, who))")
        run(server, USAGE, HOURS + " KEEP 7d", "CREATE SINK hours FROM h INTO out('h')")
        use(server, "old", 1, "11-01", "bob")
        becomes(lambda: postgres.rows("SELECT n FROM h"), ["1"], "the row that KEEP will remove")
        for name, n, day, who in ("a", 2, "12-01", "ann"), ("b", 60, "12-02", "erased-q7"), ("c", 70, "12-03", "bob"):
            use(server, name, n, day, who)
        letters = "SELECT dead_letters FROM sys.sinks"
        wait_for(lambda: server.sql(letters) == [[2]], "the target refuses two rows")
        becomes(lambda: postgres.rows("SELECT n FROM h ORDER BY 1"), ["1", "2"], "the other rows")
        wait_for(lambda: server.sql("SELECT count(*) FROM h") == [[3]], "KEEP removes November")
        server.sql("DELETE FROM u WHERE id IN ('a', 'b') REBUILD")
        becomes(lambda: postgres.rows("SELECT n FROM h"), ["1"], "the deletion")
        wait_for(lambda: server.sql(letters) == [[1]], "the sink has stored its progress")
        wait_for(lambda: not files_with(server, "erased-q7"), "the value is erased")


@pytest.mark.costly
def test_freeing_expired_ids_refuses_no_sender(tmp_path: Path) -> None:
    calendar = Calendar(tmp_path)
    with Server(env=calendar.env) as server, ThreadPoolExecutor() as pool:
        run(server, USAGE, HOURS)
        use(server, "old", 1, "10-01")
        calendar.skip(10 * DAY)
        event = '{"id": "old", "who": "bob", "n": 2, "ts": "2024-10-01T10:00:00Z"}'
        wait_for(lambda: server.post("u", event) and server.sql("SELECT count(*) FROM u") == [[2]], "the id expires")
        deletion = pool.submit(server.sql, "DELETE FROM u WHERE who = 'ann' REBUILD")
        while not deletion.done():
            assert server.post("u", event)[0] == 200
        deletion.result()
        assert server.sql("SELECT who, n FROM h") == [["bob", 2]]
