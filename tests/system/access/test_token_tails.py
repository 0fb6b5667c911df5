"""Customers follow streams, tables and views with a token, and get nothing of each other."""
import json
import os
import random
import tempfile
import urllib.parse

import pytest

from support.customers import IDS, START_MS, send, token_of, wait_until_live
from support.harness import Server, wait_for
from support.listeners import Tail
from support.serving import KEYS, bearer, mint, refusal, sql
from support.sharded import Sharded

EVENTS = "CREATE STREAM events (org {}, page TEXT, ts TIMESTAMP, EVENT TIME ts) PER CUSTOMER (org)"
PAGES = "CREATE OR REPLACE MATERIALIZED VIEW pages AS SELECT page, org, count(*) AS n FROM events GROUP BY 1, 2"


def holder(server, customer, *tails, **members):
    return token_of(server, [customer], queries=None, tails=tails, **members)


def status_of(server, secret, target):
    return server.request("HEAD", target, None, bearer(secret))[0]


def visits(server, *pairs):
    send(server, "events", [{"org": org, "page": page, "ts": START_MS} for org, page in pairs])


class Copy:
    """The rows of a view, as a customer's page keeps them."""

    def __init__(self, server, secret, view):
        self.tail = Tail(server, f"/v1/views/{view}/tail?token={secret}")
        self.rows, self.heard = {}, []

    def until(self, wanted):
        while sorted(map(repr, self.rows.values())) != sorted(map(repr, wanted)):
            event, data = self.tail.next()
            assert event != "end", data
            if event == "resync":
                self.rows.clear()
            elif event == "":
                self.heard.append(data)
                self.rows.pop(data["key"], None)
                self.rows.update({data["key"]: list(data["row"].values())} if data["row"] else {})

    def end(self):
        return next(data for event, data in iter(self.tail.next, None) if event == "end")


@pytest.mark.costly
@pytest.mark.parametrize("kind", IDS)
def test_two_customers_follow_the_same_views_and_never_hear_of_each_other(kind):
    views = {
        "hours": "SELECT window_start, page, org, count(*) AS n FROM TUMBLE(events, 1h) GROUP BY 1, 2, 3",
        "busy": "SELECT org, page, sum(n) AS n FROM pages GROUP BY 1, 2 HAVING sum(n) % 2 = 1",
        "named": "SELECT n.org, n.page, n.n FROM notes n WHERE n.n > 1"}
    chance, orgs = random.Random(1), IDS[kind]
    with Server(env=KEYS) as server:
        sql(server, EVENTS.format(kind))
        sql(server, f"CREATE TABLE notes (page TEXT, org {kind}, n INTEGER, PRIMARY KEY (page, org)) "
                    "PER CUSTOMER (org)")
        sql(server, PAGES)
        visits(server, *((org, "first") for org in orgs))
        for name, query in views.items():
            sql(server, f"CREATE MATERIALIZED VIEW {name} AS {query}")
        wait_until_live(server)
        names = ["pages", "notes", *views]
        copies = {(org, name): Copy(server, holder(server, str(org), *names), name)
                  for org in orgs[:2] for name in names}
        for step in range(12):
            page = chance.choice("abc")
            if step % 3 == 2:
                sql(server, f"DELETE FROM events WHERE page = '{page}' CASCADE")
                sql(server, f"DELETE FROM notes WHERE page = '{page}'")
            else:
                visits(server, *((chance.choice(orgs), chance.choice("abc")) for _ in range(9)))
                send(server, "notes", [{"org": org, "page": page, "n": chance.randrange(4)} for org in orgs])
            if step == 6:
                sql(server, PAGES.replace("count(*)", "count(*) * 3"))
                wait_until_live(server)
            for (org, name), copy in copies.items():
                url = "/v1/sql?" + urllib.parse.urlencode({"customer": org})
                copy.until(json.loads(server.request("POST", url, "SELECT * FROM " + name, bearer("ops"))[2])["rows"])
        for name in names:
            one, other = (copies[org, name].heard for org in orgs[:2])
            assert any(data["row"] is None for data in one), name
            assert not {data["key"] for data in one} & {data["key"] for data in other}, name
            for org, heard in zip(orgs, (one, other)):
                assert {str(data["row"]["org"]) for data in heard if data["row"]} == {str(org)}, name
        sql(server, "ALTER MATERIALIZED VIEW pages SET PER CUSTOMER NONE")
        for name in "pages", "busy":
            assert copies[orgs[0], name].end()["code"] == "forbidden"


def test_a_tail_of_a_stream_has_only_the_customers_events():
    with Server(env=KEYS) as server:
        sql(server, EVENTS.format("INTEGER"))
        sql(server, "CREATE TABLE plans (id INTEGER PRIMARY KEY) FOR ALL CUSTOMERS")
        visits(server, (8, "{"), (7, '"a"'), (None, "{"), (7, '"b"'))
        secret, path = holder(server, 7, "events"), "/v1/streams/events/tail?"
        everything = Tail(server, path + "from=beginning", headers=bearer(secret))
        # This condition fails on the events of others.
        where = urllib.parse.urlencode({"from": "beginning", "where": "json(page) = '\"b\"'"})
        some = Tail(server, path + where, headers=bearer(secret))
        visits(server, (8, "{"), (7, '"b"'))
        assert sorted(event["page"] for event in everything.values(3)) == ['"a"', '"b"', '"b"']
        assert [event["org"] for event in some.values(2)] == [7, 7]
        assert "only a list" in refusal(server.request("GET", path + "where=org+IN+plans", None, bearer(secret)))[1]
        assert status_of(server, secret, path + "where=org+IN+(7,8)") == 200
        for target in "/v1/views/plans/tail", "/v1/streams/plans/tail":
            assert status_of(server, secret, target) == 403
        for target in "/v1/streams/events/events", "/v1/ws":
            assert server.request("GET", target, None, bearer(secret))[0] == 401
        sql(server, "ALTER STREAM events SET PER CUSTOMER NONE")
        assert next(data for event, data in iter(everything.next, None) if event == "end")["code"] == "forbidden"
        assert status_of(server, secret, path) == 403


def test_a_token_is_refused_for_what_it_cannot_follow():
    with Server(env=KEYS) as server:
        sql(server, EVENTS.format("INTEGER"))
        sql(server, "CREATE TABLE orders (id INTEGER PRIMARY KEY, org INTEGER) "
                    "PER CUSTOMER (org) KEY UNIQUE ACROSS CUSTOMERS")
        sql(server, "CREATE MATERIALIZED VIEW mixed AS SELECT page, count(*) AS n FROM events GROUP BY 1")
        for key, members, status, why in [
                ("app", {"tails": ["orders"]}, 403, "the key of orders lacks org"),
                ("app", {"tails": ["mixed"]}, 403, "mixed is closed to customers"),
                ("app", {"tails": ["evnts"]}, 404, "evnts"),
                ("other", {"tails": ["events"]}, 404, "events"),
                ("app", {"tails": ["events"], "customers": None}, 400, "needs customers")]:
            answer = refusal(mint(server, key, **{"queries": None, "parameters": None, "customers": [7], **members}))
            assert answer[0] == status and why in answer[1], answer


def test_a_key_of_a_row_hides_what_no_column_shows():
    with Server(env=KEYS) as server:
        sql(server, EVENTS.format("INTEGER"))
        sql(server, "CREATE MATERIALIZED VIEW sizes FOR ALL CUSTOMERS ALLOW MIXING AS "
                    "SELECT count(*) AS n FROM events GROUP BY page")
        visits(server, (8, "secret"))
        wait_until_live(server)
        copy = Copy(server, holder(server, 7, "sizes"), "sizes")
        copy.until([[1]])
        assert b"secret".hex() not in copy.heard[0]["key"]


# limit: Following: tails of one customer
def test_a_tail_ends_with_its_token_and_one_customer_has_a_share_of_the_tails():
    with Server(env=KEYS) as server:
        sql(server, EVENTS.format("INTEGER"))
        sql(server, PAGES)
        wait_until_live(server)
        secret, path = holder(server, 7, "events"), "/v1/streams/events/tail"
        tails = [Tail(server, path, headers=bearer(secret)) for _ in range(16)]
        status, detail = refusal(server.request("GET", path, None, bearer(secret)))
        assert status == 503 and "16 tails of streams are open for this customer" in detail
        assert status_of(server, holder(server, 8, "events"), path) == 200
        tails.pop().close()
        wait_for(lambda: status_of(server, secret, path) == 200, "the free place")
        assert Copy(server, holder(server, 7, "pages", expires="3s"), "pages").end()["code"] == "unauthorised"


@pytest.mark.costly
def test_a_token_follows_on_every_node_and_shard():
    with tempfile.NamedTemporaryFile("w") as secret:
        secret.write(os.urandom(32).hex())
        secret.flush()
        env = {**KEYS, "WEIR_AUTH_TOKEN_SECRET_FILE": secret.name}
        with Sharded((1, 1), env=env, headers=bearer("ops")) as cluster:
            cluster.start()
            far = cluster.shards[1][0]
            sql(far, EVENTS.format("INTEGER") + " SHARD 1")
            sql(far, PAGES)
            wait_until_live(far)
            visits(far, (8, "other"), (7, "own"))
            token = holder(far, 7, "pages", "events")
            copies = [Copy(node, token, "pages") for node in cluster.nodes]
            for node, copy in zip(cluster.nodes, copies):
                copy.until([["own", 7, 1]])
                tail = Tail(node, f"/v1/streams/events/tail?from=beginning&token={token}")
                (_, event), = tail.until_live()
                assert event["value"]["page"] == "own" and "offset" not in event
            assert copies[0].rows == copies[1].rows
