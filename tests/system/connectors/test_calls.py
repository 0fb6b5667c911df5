"""Sinks with RETURNING INTO: each event gets one answer or one dead letter."""
import collections
import contextlib
import gzip
import json
import threading

import pytest

from support.applying import applies
from support.calls import ANSWERED, LETTERS, PAYMENTS, SCORE, connection, doubled, has, payments, refusal, sink
from support.harness import PATIENCE, Server, wait_for, wait_live
from support.services import Service
from support.silence import SilentRelay
from support.targets import becomes
from support.three_nodes import Cluster


@contextlib.contextmanager
def scoring(answer, clauses="", path="", more=""):
    with Service(answer) as service, Server(env=connection(service.url + path, more)) as server:
        server.sql(PAYMENTS)
        if clauses is not None:
            server.sql(f"{SCORE} {clauses}")
        yield server, service


def test_calls_decode_the_charset_of_an_answer():
    answers = [('"Malmö"'.encode("latin1"), "application/json; Charset=ISO-8859-1"),
               ("Томск".encode("cp1251"), 'text/plain; charset="windows-1251"; x=y'),
               ("Malmö".encode(), "text/plain;charset=iso-8859-1"), (b"\xff", "text/plain; charset=utf-8")]

    def answer(request):
        body, kind = answers[request.json["n"]]
        return 200, body, {"Content-Type": kind}
    with scoring(answer) as (server, _):
        server.post("payments", payments(range(4)))
        has(server, "SELECT answer FROM scored ORDER BY input.n", ["Malmö", "Томск", "Malmö", {"base64": "/w=="}])


def test_calls_have_answers_whose_members_flows_read_with_dots():
    with scoring(doubled) as (server, _):
        server.sql("CREATE STREAM high AS SELECT input.n, s.answer.score AS score FROM scored s "
                   "WHERE answer.score >= 2")
        server.sql("CREATE TABLE last AS SELECT input.card AS card, answer.score AS score FROM scored "
                   "PRIMARY KEY (card)")
        server.sql("CREATE MATERIALIZED VIEW sums AS SELECT window_start, input.card AS card, "
                   "sum(answer.score) AS total FROM TUMBLE(scored, 1d) GROUP BY window_start, input.card")
        server.sql("CREATE STREAM aliased AS SELECT answer.status FROM scored answer")
        assert "no such column" in refusal(server, "CREATE STREAM bad AS SELECT status.code AS c FROM scored")
        server.post("payments", payments(range(3), cards=2))
        becomes(lambda: server.sql("SELECT n, score FROM high ORDER BY n"), [[1, 2], [2, 4]], "the stream")
        server.kill()
        server.start()
        server.post("payments", payments([3], cards=2))
        becomes(lambda: server.sql("SELECT card, score FROM last ORDER BY 1"), [["c0", 4], ["c1", 6]], "the table")
        becomes(lambda: server.sql("SELECT card, total FROM sums ORDER BY 1"), [["c0", 4], ["c1", 8]], "the view")
        has(server, "SELECT status FROM aliased", [200] * 4)


def test_calls_drop_column_warns_that_it_stops_the_sink():
    with scoring(doubled, None) as (server, _):
        server.sql("ALTER STREAM payments ADD COLUMN a TEXT, ADD COLUMN b TEXT")
        server.sql("CREATE SINK score FROM payments INTO scorer RETURNING INTO scored BODY (n, a)")
        server.sql("ALTER STREAM payments RENAME COLUMN a TO c")
        for column, want in ("b", []), ("c", ["sink score stops, because its requests use column c"]):
            status, _, body = server.sql_answer(f"ALTER STREAM payments DROP COLUMN {column}")
            assert (status, [text.split(".")[0] for text in json.loads(body).get("warnings", [])]) == (200, want), body


def test_calls_keep_the_key_the_time_and_the_order_of_their_events():
    with scoring(doubled, "CONCURRENCY 4") as (server, service):
        server.sql("CREATE MATERIALIZED VIEW sums AS SELECT window_start, sum(answer ->> '$.score') AS total "
                   "FROM TUMBLE(scored, event_time, 1m) GROUP BY window_start")
        wait_live(server, "sums")
        server.post("payments", payments(range(200), cards=7))
        has(server, ANSWERED, range(200))
        assert server.sql("SELECT _partition, _offset, _key, event_time, input.n, status, answer.score FROM scored "
                          "ORDER BY 1, 2") == \
            server.sql("SELECT _partition, _offset, _key, ts, n, 200, 2 * n FROM payments ORDER BY 1, 2")
        assert server.sql("SELECT sum(total) FROM sums") == [[2 * sum(range(200))]]
        for card in range(7):
            assert [r.json["n"] for r in service.requests if r.json["n"] % 7 == card] == list(range(card, 200, 7))
        assert len({request.headers["Idempotency-Key"] for request in service.requests}) == 200
        assert service.most_open <= 4
        becomes(lambda: sink(server, "state, written, lag"), ["running", 200, 0], "the sink")
        assert server.sql("SELECT source, kind FROM sys.lineage WHERE target = 'scored'") == [["payments", "stream"]]


def test_calls_read_answers_in_gzip_or_with_a_byte_order_mark():
    zipped = {"Content-Encoding": "gzip"}
    answers = [(200, gzip.compress(b'{"a": 0}'), zipped), b'\xef\xbb\xbf{"a": 1}',
               (404, gzip.compress(b'{"a": 2}'), zipped), (200, gzip.compress(b"x" * (2 ** 20 + 1)), zipped),
               (200, b"no gzip", zipped)]
    with scoring(lambda request: answers[request.json["n"]], "ATTEMPTS 1", more=", delivered = [404]") as (server, _):
        server.post("payments", payments(range(5)))
        has(server, LETTERS, [3, 4])
        has(server, "SELECT answer.a FROM scored ORDER BY 1", [0, 1, 2])


def test_calls_are_made_of_columns_which_stay_data():
    bodies = [b'{\n"a": 1}', b"plain \"text\"", b"\xff", b"", b"x" * (2 ** 20 + 1)]

    def answer(request):
        n = int(request.target.rsplit("n=", 1)[1])
        return (404, {"error": "unknown"}, {}) if n == 5 else bodies[n]
    with scoring(answer, "METHOD GET PATH (card) QUERY (card AS \"the card\", ts, n)", "/v1/?token=t",
                 ", delivered = [404]") as (server, service):
        cards = ["a b?c#d&n=9", "b", "c", "d", "e", "f", "..", "a/../b", None]
        server.post("payments", "".join(json.dumps({"n": n, "card": card, "ts": "2026-01-02T03:04:05Z"}) + "\n"
                                        for n, card in enumerate(cards)))
        has(server, LETTERS, [4, 6, 7, 8])
        becomes(lambda: server.sql("SELECT status, answer FROM scored ORDER BY input.n"),
                [[200, {"a": 1}], [200, 'plain "text"'], [200, {"base64": "/w=="}], [200, None],
                 [404, {"error": "unknown"}]], "the answers")
        first, = (request for request in service.requests if request.target.endswith("n=0"))
        card = "a%20b%3Fc%23d%26n%3D9"
        assert (first.method, first.body) == ("GET", b"")
        assert first.target == f"/v1/{card}?token=t&the%20card={card}&ts=2026-01-02T03%3A04%3A05.000Z&n=0"
        assert len(service.requests) == 6


def test_calls_fill_the_placeholders_of_a_url():
    with scoring(lambda request: {}, None, "/v1/{card}/payments/{number}.json") as (server, service):
        for clauses, name in ("", "{card}"), ("PATH (card)", "{number}"), ("PATH (n, card)", "{card}"):
            assert name in refusal(server, f"{SCORE} {clauses}")
        server.sql(f"{SCORE} METHOD GET PATH (card, n)")
        server.post("payments", '{"n":7,"card":"{number} x","ts":1700000000000}')
        has(server, ANSWERED, [7])
        assert [request.target for request in service.requests] == ["/v1/%7Bnumber%7D%20x/payments/7.json"]
        assert b"{card} in the url" in server.sql_answer("CREATE SINK plain FROM payments INTO scorer FROM NOW")[2]


def test_equal_calls_share_an_answer():
    with scoring(lambda request: request.json, "BODY (card AS number) CACHE 1h") as (server, service):
        for numbers in range(300), range(300, 600):
            server.post("payments", payments(numbers, cards=5))
            has(server, ANSWERED, range(numbers.stop))
        assert sorted(request.body for request in service.requests) == [b'{"number":"c%d"}' % n for n in range(5)]
        assert server.sql("SELECT count(*) FROM scored WHERE answer.number = input.card") == [[600]]


def test_a_slow_call_does_not_stop_the_others():
    gate = threading.Event()
    with scoring(lambda r: (r.json["n"] > 0 or gate.wait(PATIENCE)) and doubled(r)) as (server, service):
        server.post("payments", payments([0]))
        server.post("payments", payments(range(1, 100), cards=50))
        becomes(lambda: sorted(r.json["n"] for r in service.requests), [n for n in range(100) if n != 50], "the calls")
        gate.set()
        has(server, ANSWERED, range(100))


def test_a_call_that_fails_too_often_is_a_dead_letter_and_can_be_made_again():
    statuses = {3: 500, 4: 422}

    def answer(request):
        status = statuses.get(request.json["n"])
        return (status, b"no", {}) if status else doubled(request)
    with scoring(answer, "ATTEMPTS 3") as (server, service):
        server.post("payments", payments(range(8), cards=2))
        has(server, ANSWERED, [0, 1, 2, 5, 6, 7])
        has(server, LETTERS, [3, 4])
        calls = collections.Counter(request.json["n"] for request in service.requests)
        assert (calls[3], calls[4]) == (3, 1)
        del statuses[3]
        server.sql("ALTER SINK score RESEND DEAD LETTERS")
        has(server, ANSWERED, [0, 1, 2, 3, 5, 6, 7])
        wait_for(lambda: [request.json["n"] for request in service.requests].count(4) == 2, "a second call")
        has(server, LETTERS, [4])
        assert len({r.headers["Idempotency-Key"] for r in service.requests if r.json["n"] == 3}) == 1
        notes = {row[0]: row[3] for row in server.sql("DELETE FROM payments WHERE n IN (2, 4) CASCADE")}
        assert notes["scored"].startswith("not reached"), notes
        has(server, LETTERS, [])
        server.sql("DELETE FROM scored WHERE input.n = 2")
        server.post("payments", payments([8]))
        has(server, ANSWERED, [0, 1, 3, 5, 6, 7, 8])


@pytest.mark.parametrize("failure", [503, 407])
def test_an_outage_of_the_service_makes_no_dead_letters_and_shows_in_health(failure):
    status = [failure]
    with scoring(lambda request: (status[0], {}, {}), "ATTEMPTS 1") as (server, service):
        server.sql("CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM scored")
        server.post("payments", payments(range(300)))
        becomes(lambda: server.sql("SELECT health, cause FROM sys.health WHERE name = 'total'"),
                [["behind", "scored"]], "the view")
        assert f"answered {failure}" in sink(server, "error")[0]
        assert len(service.requests) < 100
        status[0] = 200
        has(server, ANSWERED, range(300))
        assert sink(server, "refused") == [0]
        becomes(lambda: server.sql("SELECT DISTINCT health FROM sys.health"), [["current"]], "all health")


def test_a_sink_that_calls_waits_after_a_hundred_failures_or_when_told_to():
    is_broken = [True]
    with scoring(lambda r: (400, {}, {}) if is_broken[0] else doubled(r)) as (server, _):
        server.post("payments", payments(range(130), cards=1))
        becomes(lambda: "100 events before" in sink(server, "error")[0], True, "the sink waits")
        is_broken[0] = False
        has(server, ANSWERED, range(100, 130))
        has(server, LETTERS, range(100))
    with scoring(lambda r: (400, {}, {}) if r.json["n"] == 1 else doubled(r), "ON ERROR STOP") as (server, service):
        server.post("payments", payments(range(4), cards=1))
        becomes(lambda: "ON ERROR STOP" in sink(server, "error")[0], True, "the sink waits")
        assert {request.json["n"] for request in service.requests} == {0, 1}
        server.sql("RESUME SINK score SKIP")
        has(server, ANSWERED, [0, 2, 3])
        has(server, LETTERS, [1])


def test_a_sink_that_calls_is_refused_where_it_cannot_work():
    with scoring(doubled, "BODY (n)") as (server, _):
        server.sql("CREATE STREAM high AS SELECT * FROM scored WHERE status = 200")
        server.sql("CREATE TABLE rates (id TEXT PRIMARY KEY)")
        for rest, why in [("payments INTO scorer RETURNING INTO payments", "without end"),
                          ("high INTO scorer RETURNING INTO payments", "without end"),
                          ("payments INTO scorer RETURNING INTO high", "defined by a SELECT"),
                          ("payments INTO scorer RETURNING INTO rates", "is a table"),
                          ("rates INTO scorer RETURNING INTO more", "rows that change"),
                          ("payments INTO scorer RETURNING INTO more QUERY (nope)", "no column nope"),
                          ("payments INTO scorer RETURNING INTO more METHOD GET BODY card", "no BODY")]:
            assert why in refusal(server, "CREATE SINK other FROM " + rest), rest
        assert server.sql("SELECT count(*) FROM sys.streams WHERE name = 'more'") == [[0]]

        server.sql("ALTER STREAM payments RENAME COLUMN n TO number")
        server.sql("DROP STREAM scored CASCADE")
        server.post("payments", payments([1]))
        becomes(lambda: sink(server, "state"), ["stopped"], "the sink")
        server.sql("RESUME SINK score")
        becomes(lambda: server.sql("SELECT answer.score FROM scored"), [[2]], "the new stream")


def test_a_sink_that_calls_warns_if_events_may_get_a_second_answer():
    def warns(statement):
        status, _, body = server.sql_answer(statement)
        assert status == 200, body
        return b"gets a second one" in body
    with scoring(doubled, None) as (server, _):
        assert not warns(SCORE) and not warns("RESUME SINK score") and warns("RESUME SINK score FROM BEGINNING")
        assert not warns("DROP SINK score") and warns(SCORE)
        assert not warns("DROP SINK score") and not warns(SCORE + " FROM NOW")


def test_a_file_declares_a_sink_that_calls_and_changes_its_limits():
    script = f"{PAYMENTS}; CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM scored; {SCORE} BODY (n) "
    with scoring(doubled, None) as (server, _):
        applies(server, script)
        server.post("payments", payments(range(5)))
        has(server, "SELECT n FROM total", [5])
        assert not applies(server, script)
        assert applies(server, script + "RATE 600 PER 1m CONCURRENCY 2")
        assert sink(server, "statement") == [SCORE + " BODY (n) CONCURRENCY 2 RATE 600 PER 1m"]
        server.sql("ALTER SINK score SET RATE 0 ATTEMPTS 3")
        assert sink(server, "statement") == [SCORE + " BODY (n) CONCURRENCY 2 ATTEMPTS 3"]
        assert not applies(server, server.cli("definitions").stdout.decode())
        server.post("payments", payments(range(5, 9)))
        has(server, ANSWERED, range(9))


@pytest.mark.costly
def test_each_event_gets_one_answer_while_leaders_die_and_connections_fail():
    count, seen = 1500, collections.Counter()

    def answer(request):
        n = request.json["n"]
        seen[n] += 1
        return (500, b"", {}) if n % 500 == 7 or (n % 20 == 0 and seen[n] == 1) else doubled(request)
    with Service(answer) as service, SilentRelay(service.port, bytes_per_second=20_000) as relay, \
            Cluster(env=connection(f"http://127.0.0.1:{relay.port}")) as cluster:
        cluster.start()
        _, node, _ = cluster.roles()
        node.sql(PAYMENTS)
        node.sql(SCORE + " CONCURRENCY 8 ATTEMPTS 3 TIMEOUT 1s")
        for part in range(3):
            numbers = range(part * count // 3, (part + 1) * count // 3)
            wait_for(lambda: node.post("payments", payments(numbers, cards=40))[0] == 200, "events")
            wait_for(lambda: len(seen) > numbers.start + 150, "calls")
            if part == 1:
                relay.silence()
                continue
            cluster.leader().kill()
            cluster.start()
        has(node, ANSWERED, [n for n in range(count) if n % 500 != 7])
        has(node, LETTERS, range(7, count, 500))
        assert cluster.same_rows("SELECT count(*) FROM scored WHERE answer.score = 2 * input.n") == [[count - 3]]
        assert len({(r.json["n"], r.headers["Idempotency-Key"]) for r in service.requests}) == count
