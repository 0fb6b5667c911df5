"""An EVENT TIME with DEFAULT now(), through every way in."""
import json
import pathlib
import tempfile
from typing import Any

from support import postgres
from support.applying import applies, edited, matches_its_definitions
from support.harness import Server
from support.kafka_port import KafkaServer, kcat
from support.row_views import create, send
from support.statements import refusal
from support.targets import becomes, settings

OLD = "2020-01-01T00:00:00.000Z"
STREAM = "CREATE STREAM s (id TEXT, time TIMESTAMP DEFAULT now(), EVENT TIME time, DEDUP KEY (id) WITHIN 1d)"
WINDOWS = "SELECT window_start, count(*) AS n FROM TUMBLE(s, 1s) GROUP BY 1"
ARRIVED = "SELECT id FROM s WHERE time BETWEEN _append_time - 1m AND _append_time + 1m ORDER BY id"


def define(server: Any, stream: str = STREAM) -> None:
    server.sql(stream)
    create(server, "v", WINDOWS)


def check(server: Any, ids: str) -> None:
    """These events have their time of arrival, the view has them there, and none was rejected."""
    becomes(lambda: server.sql(ARRIVED), [[one] for one in ids], "the events")
    assert server.sql("SELECT * FROM v ORDER BY 1") == server.sql(
        "SELECT bucket(time, '1s'), count(*) FROM s GROUP BY 1 ORDER BY 1")
    assert server.sql("SELECT count(*) FROM s_dead_letters") == [[0]]


def test_events_over_http_get_their_time_once() -> None:
    cloud = {"specversion": "1.0", "source": "/shop", "type": "made"}
    requests = [('{"id":"a"}\n{"id":"b","time":null}\n{"id":"c","time":""}', "application/x-ndjson", {}),
                (f"id,time\nd,\nold,{OLD}\n", "text/csv", {}),
                ("id\ne\n", "text/csv", {}),
                (json.dumps({**cloud, "id": "f"}), "application/cloudevents+json", {}),
                (json.dumps([{**cloud, "id": "g"}]), "application/cloudevents-batch+json", {}),
                ("{}", "application/json", {f"ce-{name}": value for name, value in {**cloud, "id": "h"}.items()})]
    with Server() as server:
        define(server)
        for request in requests:
            assert server.post("s", *request)[0] == 200, request
        check(server, "abcdefgh")
        stored = server.sql("SELECT id, time FROM s ORDER BY id")
        assert stored[-1] == ["old", OLD]
        server.kill()
        server.start()
        for request in requests:
            assert server.post("s", *request)[1]["accepted"] == 0, request
        assert server.sql("SELECT id, time FROM s ORDER BY id") == stored
        check(server, "abcdefgh")
        assert server.post("s", '{"id":"i","time":"soon"}')[1]["accepted"] == 0
        becomes(lambda: server.sql("SELECT reason FROM s_dead_letters"), [["bad_event_time"]], "the dead letter")


def test_a_retry_with_an_idempotency_key_gets_no_second_time() -> None:
    with Server() as server:
        define(server, "CREATE STREAM s (id TEXT, time TIMESTAMP(6) NOT NULL DEFAULT now(), EVENT TIME time)")
        for _ in range(2):
            assert server.post("s", '{"id":"a"}', headers={"Idempotency-Key": "k"})[0] == 200
        check(server, "a")


def test_kafka_records_get_their_time() -> None:
    with KafkaServer() as server, tempfile.NamedTemporaryFile("w") as file:
        define(server)
        file.write('{"id":"a"}\n{"id":"b"}\n{"id":"a"}\n')
        file.flush()
        kcat(server.kafka, "-P", "-t", "s", "-p", "0", "-l", file.name)
        check(server, "ab")


def test_insert_and_copy_give_rows_their_time() -> None:
    with postgres.PostgresServer() as server, postgres.connect(server.postgres) as session:
        define(server)
        server.sql("INSERT INTO s (id) VALUES ('a')")
        server.sql("INSERT INTO s (id) SELECT 'b'")
        session.execute("SET TIME ZONE 'Asia/Tokyo'")
        session.execute("INSERT INTO s VALUES ('c', DEFAULT)")
        with session.transaction():
            session.execute("INSERT INTO s (id) VALUES ('d')")
        server.sql("CREATE STREAM timeless (id TEXT)")
        send(server, "timeless", [{"id": "f"}])
        server.sql("INSERT INTO s SELECT * FROM timeless")
        server.sql("CREATE STREAM whole AS SELECT * FROM s")
        with session.cursor().copy("COPY s (id) FROM STDIN") as copy:
            copy.write("e\na\n")
        check(server, "abcdef")
        becomes(lambda: server.sql("SELECT * FROM whole ORDER BY id"), server.sql("SELECT * FROM s ORDER BY id"), "all")


def test_a_source_gives_events_their_time() -> None:
    with tempfile.TemporaryDirectory() as folder, Server(env=settings(None, files="file://" + folder)) as server:
        define(server)
        pathlib.Path(folder, "first.ndjson").write_text('{"id":"a"}\n')
        pathlib.Path(folder, "second.csv").write_text("id\nb\na\n")
        server.sql("CREATE SOURCE feed FROM files('*') INTO s")
        check(server, "ab")


def test_a_stream_gains_and_loses_the_default_of_its_event_time() -> None:
    with Server() as server:
        define(server, STREAM.replace(" DEFAULT now()", ""))
        server.sql("CREATE STREAM derived AS SELECT id, time FROM s")
        send(server, "s", [{"id": "old", "time": OLD}])
        script = matches_its_definitions(server)
        [step] = applies(server, edited(script, "time TIMESTAMP", "time TIMESTAMP DEFAULT now()"))
        assert "ALTER COLUMN time SET DEFAULT" in step
        matches_its_definitions(server)
        server.sql("CREATE STREAM later AS SELECT id, time FROM s")
        send(server, "s", [{"id": "a"}])
        assert "EVENT TIME" in refusal(server, "ALTER STREAM s ALTER time SET DEFAULT '2020-01-01'")
        server.sql("ALTER STREAM s ALTER time DROP DEFAULT")
        server.kill()
        server.start()
        check(server, "a")
        for copy in "derived", "later":
            becomes(lambda name=copy: server.sql(f"SELECT * FROM {name} ORDER BY id"),
                    server.sql("SELECT * FROM s ORDER BY id"), copy)
        assert server.post("s", '{"id":"b"}')[1]["accepted"] == 0


def test_only_a_timestamp_that_is_no_key_gets_the_time_of_arrival() -> None:
    with Server() as server:
        for columns, why in {"t TIMESTAMP DEFAULT '2020-01-01', EVENT TIME t": "with DEFAULT now()",
                             "t DATE DEFAULT now(), EVENT TIME t": "needs a TIMESTAMP",
                             "t TIMESTAMP FROM '$.a.t' DEFAULT now(), EVENT TIME t": "top-level",
                             "t TIMESTAMP DEFAULT now(), EVENT TIME t, DEDUP KEY (t) WITHIN 1d": "DEDUP KEY"}.items():
            assert why in refusal(server, f"CREATE STREAM s ({columns})", 400)


def test_the_default_of_an_event_time_waits_for_the_data_format() -> None:
    with Server(env={"WEIR_STORAGE_HOLD_FORMAT": "true"}) as server:
        assert "an EVENT TIME with DEFAULT now()" in refusal(server, STREAM, 503)
        server.sql(STREAM.replace(" DEFAULT now()", ""))
        assert "an EVENT TIME with DEFAULT now()" in refusal(server, "ALTER STREAM s ALTER time SET DEFAULT now()", 503)
