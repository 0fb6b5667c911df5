"""One sender cannot harm the others: not by its bytes, its dead letters, its clock or the size of its group."""

import collections
import json
import os

import pytest

from support.harness import ROOT, Server, noise, wait_for, wait_live
from support.hooks import FIREFOX, KEYS, OPS, SHOP, beacon, otlp_logs, public_key, rows
from support.three_nodes import Cluster

BEHIND_PROXY = KEYS | {"WEIR_HTTP_PROXIES": "127.0.0.1"}
AHEAD_MS = 59 * 60_000


def visitor(number):
    return SHOP | {"X-Forwarded-For": f"192.0.2.{number}", "User-Agent": FIREFOX}


def server_ms(server):
    return rows(server, "SELECT unixepoch() * 1000")[0][0]


def warnings(server, statement):
    status, _, body = server.request("POST", "/v1/sql", statement, OPS)
    assert status == 200, body
    return " ".join(json.loads(body).get("warnings", []))


def send_events(server, stream, events):
    status, answer = server.post(stream, json.dumps(events), "application/json", OPS)
    assert status == 200 and answer["rejected"] == 0, answer
    waited = json.dumps({"query": "SELECT 1", "min_index": answer["applied_index"]})
    assert server.request("POST", "/v1/sql", waited, OPS | {"Content-Type": "application/json"})[0] == 200


def restart_after_doctor(server):
    server.stop()
    done = server.cli("doctor", "--data", os.path.join(server.data, "d"))
    assert done.returncode == 0, done
    server.start()


def create_analytics(server):
    with open(os.path.join(ROOT, "examples", "analytics", "analytics.sql")) as file:
        stream, view = file.read().replace("MAX 1GB", "MAX 10MB").split(";")[:2]
    rows(server, stream)
    rows(server, view + " LATENESS 5m")
    rows(server, "CREATE MATERIALIZED VIEW urls AS SELECT url_host(url) AS site, count(*) AS n, "
                 "string_agg(url, ' ') AS urls FROM visits GROUP BY 1")
    wait_for(lambda: rows(server, "SELECT DISTINCT state FROM sys.views") == [["live"]], "the views")


@pytest.mark.costly
def test_one_sender_of_malformed_huge_and_future_events_leaves_other_customers_exact():
    with Server(env=BEHIND_PROXY) as server:
        create_analytics(server)
        key, now = public_key(server), server_ms(server)
        # Each address has its own budget, so twenty of them send at once what one sends in eight minutes.
        for n in range(80):
            huge = json.dumps({"id": f"x{n}", "ts": now + AHEAD_MS, "url": "https://bad.example/?" + noise(60_000, n)})
            assert [beacon(server, key, body, visitor(n // 4))[0] for body in (huge, huge[:-1])] == [200, 400]
            real = json.dumps({"id": f"r{n}", "ts": now, "url": "https://shop.example/"})
            assert beacon(server, key, real, visitor(100))[0] == 200
        server.kill()
        server.start()
        assert beacon(server, key, huge[:-1], visitor(0))[0] == 400
        assert rows(server, "SELECT DISTINCT state FROM sys.views") == [["live"]]
        assert rows(server, "SELECT sum(views) FROM page_views WHERE site = 'shop.example'") == [[80]]
        assert rows(server, "SELECT n, length(urls) FROM urls ORDER BY site") == [[80, None], [80, 80 * 22 - 1]]
        assert 900_000 < rows(server, "SELECT sum(length(raw)) FROM visits_dead_letters")[0][0] < 1_500_000
        wait_for(lambda: rows(server, "SELECT refused > 60 FROM sys.counters") == [[1]], "the counts")

        # An API key's dead letters are always kept, and a DELETE makes room for those of pages.
        assert server.post("visits", "backend" * 20_000, headers=OPS)[0] == 400
        assert rows(server, "SELECT count(*) FROM visits_dead_letters WHERE length(raw) = 140000") == [[1]]
        rows(server, "DELETE FROM visits_dead_letters WHERE true")

        def keeps_letter():
            beacon(server, key, huge[:-1], visitor(1))
            return rows(server, "SELECT 1 FROM visits_dead_letters")

        wait_for(keeps_letter, "a new dead letter")


def test_one_sender_of_odd_values_and_one_key_leaves_other_customers_their_answers():
    queries = ["SELECT count(*) FROM visits WHERE url_parameter(url, 'cart') ->> 'tier' = 'gold' "
               "AND url_host(url) = :site",
               "SELECT count(*) FROM visits WHERE bucket(ts, '1d', url_parameter(url, 'zone')) > '2020-01-01' "
               "AND url_host(url) = :site",
               "SELECT sum(n) FROM page_pairs WHERE site = :site",
               "SELECT sum(views) FROM page_views WHERE site = :site"]
    with Server(env=BEHIND_PROXY) as server:
        create_analytics(server)
        rows(server, "CREATE MATERIALIZED VIEW page_pairs AS SELECT a.site, count(*) AS n FROM page_views a "
                     "JOIN page_views b ON b.site = a.site GROUP BY 1 MAX 10000 PAIRS PER KEY SEMANTICS 11")
        for q, text in enumerate(queries):
            rows(server, f"CREATE QUERY q{q} (:site TEXT) AS {text}")
        key, now = public_key(server), server_ms(server)

        def visit(address, urls):
            events = [{"id": url, "ts": now, "url": url} for url in urls]
            assert beacon(server, key, json.dumps(events), visitor(address))[0] == 200

        def answers(site):
            wanted = {"queries": [f"q{q}" for q in range(len(queries))], "parameters": {"site": site},
                      "customers": [site]}
            token = json.loads(server.request("POST", "/v1/tokens", json.dumps(wanted), OPS)[2])["token"]
            asked = [server.request("GET", f"/v1/queries/{name}/rows", None, {"Authorization": "Bearer " + token})
                     for name in wanted["queries"]]
            return [json.loads(body)["rows"][0][0] if status == 200 else status for status, _, body in asked]

        visit(1, [f'https://shop.example/{n}?zone=UTC&cart={{"tier":"gold"}}' for n in range(3)])
        wait_for(lambda: answers("shop.example") == [3, 3, 9, 3], "the first answers")
        for address in range(2, 8):  # each sends all that it may at once
            visit(address, [f"https://bad.example/{address}/{n}?zone=Nowhere&cart=undefined" for n in range(200)])
        wait_for(lambda: answers("bad.example") == [400, 400, None, 1200], "the sender's own answers")
        assert answers("shop.example") == [3, 3, 9, 3]
        assert rows(server, "SELECT DISTINCT state FROM sys.views") == [["live"]]


def test_one_sender_is_a_condition_while_a_public_key_lets_it_harm_others():
    with Server(env=KEYS | {"WEIR_ALERTS_EVERY": "50ms"}) as server:
        def condition():
            return " ".join(row[0] for row in rows(server, "SELECT message FROM sys.conditions "
                                                           "WHERE name = 'sys.public_key'"))

        public_key(server, streams="s")
        rows(server, "CREATE STREAM s (url TEXT, ts TIMESTAMP, EVENT TIME ts) MAX 1GB")
        for name, select in {
                "total": "SELECT count(*) AS n FROM s",
                "kept": "SELECT window_start, url, count(*) AS n FROM TUMBLE(s, 1m) GROUP BY 1, 2 KEEP 1d",
                "recent": "SELECT url, count(*) AS n FROM s WHERE ts > now() - 1h GROUP BY 1",
                "growing": "SELECT window_start, url, count(*) AS n FROM TUMBLE(s, 1m) GROUP BY 1, 2"}.items():
            rows(server, f"CREATE MATERIALIZED VIEW {name} AS {select}")
        wait_for(lambda: "rows of growing, because" in condition(), "the risk")
        rows(server, "DROP VIEW growing")
        wait_for(lambda: not condition(), "its end")


def test_one_sender_has_one_allowance_of_dead_letters_on_all_nodes():
    with Cluster(env=KEYS, headers=OPS) as cluster:
        cluster.start()
        leader = cluster.leader()
        rows(leader, "CREATE STREAM visits (n INTEGER) RETAIN 1d MAX 1MB")
        key = public_key(leader)
        for node in cluster.nodes:
            wait_for(lambda node=node: beacon(node, key, "{}")[0] == 200, "the key")
            assert beacon(node, key, "x" * 60_000)[0] == 400
            wait_for(lambda: rows(leader, "SELECT count(*) FROM visits_dead_letters") == [[1]], "one dead letter")
        wait_for(lambda: rows(leader, "SELECT dead_lettered, refused FROM sys.counters") == [[1, 2]], "the counts")


def test_one_sender_has_a_budget_in_bytes():
    with Server(env=BEHIND_PROXY) as server:
        rows(server, "CREATE STREAM visits (text TEXT) MAX 1GB")
        key, large = public_key(server), json.dumps({"text": "x" * 64_000})
        statuses = collections.Counter(beacon(server, key, large, visitor(1))[0] for _ in range(40))
        assert set(statuses) == {200, 429} and 16 <= statuses[200] < 30, statuses
        assert rows(server, "SELECT count(*) FROM visits") == [[statuses[200]]]
        # Each record of an envelope repeats its resource.
        assert beacon(server, key, otlp_logs(*[{}] * 30, padding="x" * 50_000), visitor(2))[0] == 200
        status, answer = beacon(server, key, "{}", visitor(2))
        assert status == 429 and "too many bytes" in answer["detail"], answer


def test_one_sender_with_a_wrong_clock_makes_no_event_late():
    with Server(env=KEYS) as server:
        rows(server, "CREATE STREAM s (k INTEGER, ts TIMESTAMP, EVENT TIME ts DELAY 5m)")
        rows(server, "CREATE STREAM trusting AS SELECT k FROM s")
        wait_for(lambda: rows(server, "SELECT DISTINCT state FROM sys.views") == [["live"]], "the stream")
        rows(server, "ALTER STREAM trusting SET CLOCKS TRUSTED")
        rows(server, "CREATE STREAM heir AS SELECT k FROM s")
        rows(server, "CREATE STREAM united AS SELECT k FROM trusting UNION ALL SELECT k FROM s")
        rows(server, "CREATE STREAM running AS SELECT count(*) OVER (ORDER BY ts) AS n FROM s LATENESS 1m")
        windows = {"TUMBLE(s, 1m)": 3, "SESSION(s, 1m)": 3, "TUMBLE(heir, 1m)": 3, "TUMBLE(united, 1m)": 6,
                   "TUMBLE(trusting, 1m)": 1}
        for v, window in enumerate(windows):
            wait_for(lambda: rows(server, "SELECT DISTINCT state FROM sys.views") == [["live"]], "the flows")
            rows(server, f"CREATE MATERIALIZED VIEW v{v} AS SELECT window_start, k, count(*) AS n FROM {window} "
                         "GROUP BY 1, 2 LATENESS 1m")
        now = server_ms(server)
        send_events(server, "s", [{"k": 1, "ts": now + AHEAD_MS}, {"k": 2, "ts": now}])
        rows(server, "FLUSH v0")
        restart_after_doctor(server)
        send_events(server, "s", [{"k": 2, "ts": now}, {"k": 3, "ts": now - AHEAD_MS}])  # the last one is really late
        wait_for(lambda: rows(server, "SELECT DISTINCT state FROM sys.views") == [["live"]], "the views")
        assert {one: rows(server, f"SELECT sum(n) FROM v{v}")[0][0] for v, one in enumerate(windows)} == windows
        assert rows(server, "SELECT count(*) FROM running_late") == [[1]]


@pytest.mark.costly
def test_one_sender_with_a_large_group_loses_only_its_own_value():
    views = {
        "joined": "SELECT g, count(*) + 0 AS n, length(string_agg(text, '')) AS v FROM t GROUP BY g",
        "framed": "SELECT g, k AS n, length(string_agg(text, '') OVER (PARTITION BY g)) AS v FROM t",
        "of_events": "SELECT g, count(*) AS n, length(string_agg(text, '')) AS v FROM s GROUP BY g",
    }
    with Server(env=KEYS) as server:
        def check(want):
            for view in views:
                assert rows(server, f"SELECT DISTINCT g, v FROM {view} ORDER BY g") == want, view
                assert ("too large" in warnings(server, f"SELECT v FROM {view}")) == (want[0][1] is None), view
                assert warnings(server, f"SELECT g, n FROM {view}") == "", view
            assert ("too large" in warnings(server, "SELECT g FROM filtered")) == (want[0][1] is None)

        def send_both(events):
            for name in "st":
                send_events(server, name, events)

        rows(server, "CREATE TABLE t (k INTEGER PRIMARY KEY, g TEXT, text TEXT)")
        rows(server, "CREATE STREAM s (k INTEGER, g TEXT, text TEXT)")
        for view, query in (views | {"filtered": "SELECT g FROM t GROUP BY g HAVING array_agg(text) <> ''"}).items():
            rows(server, f"CREATE MATERIALIZED VIEW {view} AS {query}")
        wait_for(lambda: rows(server, "SELECT DISTINCT state FROM sys.views") == [["live"]], "the views")
        send_both([{"k": k, "g": "bad", "text": "x" * 900_000} for k in range(5)] + [{"k": 10, "g": "ok", "text": "a"}])
        check([["bad", None], ["ok", 1]])
        said = warnings(server, "SELECT v FROM joined")
        restart_after_doctor(server)
        assert warnings(server, "SELECT v FROM joined") == said
        send_both([{"k": 5, "g": "bad", "text": "b"}, {"k": 11, "g": "ok", "text": "c"}])
        check([["bad", None], ["ok", 2]])
        assert rows(server, "SELECT count(*) FROM framed") == [[8]]
        rows(server, "DELETE FROM t WHERE k < 5")
        rows(server, "DELETE FROM s WHERE g = 'bad' CASCADE")
        send_events(server, "s", [{"g": "bad", "text": "b"}])
        check([["bad", 1], ["ok", 2]])


@pytest.mark.costly
def test_one_sender_with_large_first_rows_gets_those_that_fit():
    with Server() as server:
        server.sql("CREATE TABLE t (k INTEGER PRIMARY KEY, g INTEGER, text TEXT)")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT k, text FROM (SELECT *, row_number() OVER "
                   "(PARTITION BY g ORDER BY k) AS place FROM t) WHERE place <= 9")
        wait_live(server, "v")
        for k in range(6):
            send_events(server, "t", [{"k": k, "g": k // 5, "text": "x" * 4_200_000}])
        assert server.sql("SELECT k FROM v ORDER BY k") == [[0], [1], [2], [3], [5]]
        assert "too large" in warnings(server, "SELECT k FROM v")
        send_events(server, "t", [{"k": 0, "g": 0, "text": ""}])
        assert server.sql("SELECT count(*) FROM v") == [[6]] and warnings(server, "SELECT k FROM v") == ""
