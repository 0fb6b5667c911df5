"""Alerts whose queries have groups, with and without EACH, and the share of a limit that a flow uses."""
import json

import pytest

from support.alerts import DOWN, QUICK, change, hears, wait_for_checks
from support.harness import Server, problem, wait_for
from support.listeners import Chat
from support.three_nodes import Cluster


def warnings(server: Server, statement: str) -> str:
    status, _, body = server.sql_answer(statement)
    assert status == 200, body
    return " ".join(json.loads(body).get("warnings", []))


def test_alert_groups_fire_resolve_and_are_silenced_one_by_one() -> None:
    with Chat() as chat, Server(env=chat.env()) as server:
        server.sql("CREATE STREAM h (host TEXT, n INTEGER)")
        answer = server.sql_answer(f"CREATE ALERT down AS {DOWN} EACH (hots)")
        assert answer[0] == 400 and b"columns are host, n" in answer[2], answer
        create = f"CREATE ALERT down AS {DOWN} EACH (host) EVERY 100ms TO ops"
        assert warnings(server, create) == ""
        change(server, 1, "a")
        first = hears(chat, "a", "firing")
        assert (first["message"], first["rows"]) == ("host=a, n=1", [{"host": "a", "n": 1}])
        assert first["text"] == '[FIRING] down (a): The query returns a row where host is "a" and n is 1.'
        change(server, 1, "b")
        hears(chat, "b", "firing")
        change(server, -1, "a")
        hears(chat, "a", "firing", "resolved")
        server.sql("SILENCE ALERT down ON 'c' FOR 1d")
        change(server, 1, "c", "a")
        hears(chat, "a", "firing", "resolved", "firing")
        shown = "SELECT object, state, silenced_until NOT NULL, statement FROM sys.alerts WHERE name = 'down'"
        assert server.sql(shown) == [[host, "firing", int(host == "c"), create] for host in "abc"]
        assert server.metric('weir_alerts_firing{alert="down"}') == 3 and chat.told("down", "c") == []
        server.sql("SILENCE ALERT down ON 'c' FOR 0")
        hears(chat, "c", "firing")
        change(server, -1, "b")
        hears(chat, "b", "firing", "resolved")

        storm = [f"web{i}" for i in range(300)]
        change(server, 1, *storm)
        assert sorted(hears(chat, "many groups", "firing")["rows"][0]["objects"]) == sorted(storm)
        change(server, -1, *storm)
        assert hears(chat, "many groups", "firing", "resolved")["rows"][1]["count"] == 300

        server.sql("ALTER STREAM h DROP COLUMN n")
        assert "The query failed" in chat.hears("down", "firing")["text"]
        assert chat.states("down", "c") == ["firing"]
        server.sql("DROP ALERT down")
        chat.hears("down", "firing", "resolved")
        hears(chat, "a", *["firing", "resolved"] * 2)
        assert "dropped or replaced" in hears(chat, "c", "firing", "resolved")["text"]


def test_alert_replaced_while_it_fires_claims_no_recovery() -> None:
    with Chat() as chat, Server(env=chat.env()) as server:
        server.sql("CREATE ALERT high AS SELECT 1 AS n EVERY 100ms TO ops")
        chat.hears("high", "firing")
        server.sql("CREATE OR REPLACE ALERT high AS SELECT 1 AS n WHERE 0 EVERY 100ms TO ops")
        assert "dropped or replaced" in chat.hears("high", "firing", "resolved")["text"]


def test_alert_groups_without_each_are_one_incident_that_names_new_groups() -> None:
    with Chat() as chat, Server(env=chat.env()) as server:
        server.sql("CREATE STREAM h (host TEXT, n INTEGER)")
        server.sql("CREATE MATERIALIZED VIEW level AS SELECT host, sum(n) AS n FROM h GROUP BY host")
        assert "write EACH (host) after" in warnings(server, f"CREATE ALERT down AS {DOWN} EVERY 100ms TO ops")
        server.sql("CREATE ALERT viewed AS SELECT * FROM level WHERE n > 0 EVERY 100ms TO ops")
        timed = "CREATE ALERT timed AS SELECT _append_time AS t FROM h GROUP BY t EVERY 100ms TO ops"
        assert warnings(server, timed) == ""
        assert problem(server.sql_answer("SILENCE ALERT down ON 'a' FOR 1h"))[0] == 400
        for count, host in enumerate("abc", 1):
            change(server, 1, host)
            for alert in "down", "viewed":
                assert chat.hears(alert, *["firing"] * count)["rows"][0]["host"] == host
        change(server, 1, "a")
        wait_for_checks(server, 6)
        change(server, -2, "a", "b", "c")
        chat.hears("down", "firing", "firing", "firing", "resolved")
        chat.hears("timed", "firing")


def test_alert_groups_survive_a_failover() -> None:
    with Chat() as chat, Cluster(env=chat.env()) as cluster:
        cluster.start()
        leader, second, _ = cluster.roles()
        second.sql("CREATE STREAM h (host TEXT, n INTEGER)")
        second.sql(f"CREATE ALERT down AS {DOWN} EACH (host) EVERY 100ms TO ops")
        storm = [f"web{i}" for i in range(30)]
        change(second, 1, "a", "b")
        hears(chat, "b", "firing")
        change(second, 1, *storm)
        hears(chat, "many groups", "firing")
        leader.kill()
        wait_for(lambda: second.post("h", '{"host":"a","n":0}')[0] == 200, "a new leader")
        change(second, -1, "a", *storm)
        hears(chat, "a", "firing", "resolved")
        hears(chat, "many groups", "firing", "resolved")
        change(second, 1, "c")
        hears(chat, "c", "firing")
        assert chat.states("down", "b") == ["firing"]


def test_alert_limits_show_in_sys_views() -> None:
    with Server() as server:
        server.sql("CREATE TABLE t (k INTEGER, PRIMARY KEY (k))")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT k % 500 AS k, count(*) AS n FROM t GROUP BY 1")
        assert server.post("t", "".join(f'{{"k":{k}}}\n' for k in range(2000)))[0] == 200
        shares = "SELECT limit_used, nearest_limit FROM sys.views ORDER BY name"
        table, view = server.sql(shares)
        assert table == [0.00004, "50,000,000 keys"] and view[0] > 0, (table, view)
        assert server.stop() == 0
        server.start()
        assert server.sql(shares) == [table, view]
        assert server.sql("SELECT state FROM sys.alerts WHERE name = 'sys.view_limit'") == [["ok"]]


@pytest.mark.slow
def test_alert_limits_fire_at_four_fifths() -> None:
    with Chat() as chat, Server(env={**chat.env(), **QUICK}) as server:
        server.sql("CREATE STREAM e (ts TIMESTAMP, EVENT TIME ts DELAY 30d) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS n FROM HOP(e, 1000s, 1s) "
                   "GROUP BY 1 EMIT FINAL")
        for first in range(0, 810, 90):  # each event opens 1,000 windows
            events = "".join(f'{{"ts":{1_700_000_000_000 + i * 1_000_000}}}\n' for i in range(first, first + 90))
            assert server.post("e", events)[0] == 200
        chat.fires("sys.view_limit", "v", "% of its limit of 1,000,000 open windows")
        server.sql("DROP VIEW v")
        chat.resolves("sys.view_limit", "v")
