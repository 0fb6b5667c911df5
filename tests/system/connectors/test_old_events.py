"""The files of a lossless sink are the only copy: their writes are proven, they can be verified, and load back once.

tests/interop/bucket.py generates such histories for a real S3 server."""
import contextlib
import datetime
import functools
import json
import tempfile
import threading
import time

import pytest

from support.archives import Vault
from support.connectors import state_of, stops
from support.disks import leave_free, small_disk
from support.harness import Server, preloaded, wait_for
from support.kafka import batch, delete_records, produce, retried
from support.kafka_port import KafkaServer, Wire
from support.networks import Store
from support.old_events import (SINK, STREAM, catches_up, follow_advice, load_back, once, send, send_files,
                                take_snapshot)
from support.released import CLOCK_SOURCE
from support.sinks import verify
from support.targets import becomes, settings
from support.topic_mirrors import shows, warnings


class MoodyStore(Store):
    """`instead` may answer a request in the place of the bucket."""

    def instead(self, request):
        return None

    def answer(self, request):
        return self.instead(request) or super().answer(request)

    def names(self):
        """From the oldest range on."""
        return sorted(self.under("s/"), key=lambda name: int(name.split("-")[-2]))


def is_download(request):
    return request.command == "GET" and "?" not in request.path


def lake_of(store):
    return {"url": f"s3://weir@lake?endpoint={store.url}", "secret_file": store.secrets["weir"], "list_every": "100ms"}


@contextlib.contextmanager
def sink_into_bucket(partitions=1, sink=SINK.format("cold"), kind=Server, **env):
    with tempfile.TemporaryDirectory() as folder, MoodyStore() as store, \
            kind(env=settings(folder, lake=lake_of(store)) | env) as server:
        server.sql(STREAM.format(partitions))
        server.sql(sink)
        yield server, store


def source_warnings(server):
    return " ".join(text for text, in server.sql("SELECT error FROM sys.source_errors"))


def test_old_events_only_an_answer_of_s3_counts():
    with sink_into_bucket() as (server, store):
        for answer in (200, ""), (200, "<html>Welcome</html>", {"ETag": '"1"'}):
            store.instead = lambda request, answer=answer: answer
            send(server, [len(answer)])
            becomes(lambda: "not as S3 does" in state_of(server, "cold")[1], True, "the error")
            assert state_of(server, "cold", "state, lag") == ["retrying", 1]
            del store.instead
            server.sql("RESUME SINK cold")
            catches_up(server)

        store.instead = lambda request: is_download(request) and (200, "")
        server.sql("CREATE STREAM back (n INTEGER)")
        server.sql("CREATE SOURCE back FROM lake('s/*/*') INTO back FORMAT RECORDS")
        becomes(lambda: "not as S3 does" in state_of(server, "back", table="sources")[1], True, "the source's error")
        del store.instead
        server.sql("RESUME SOURCE back")
        shows(server, "SELECT n FROM back ORDER BY n", [[2], [3]])


def test_old_events_a_repeat_replaces_its_file_and_a_disk_snapshot_does_not():
    with sink_into_bucket() as (server, store):
        send_files(server, range(10))
        store.instead = lambda request: (Store.answer(store, request), (403, ""))[1]  # stored, but not confirmed
        send(server, range(10, 20))
        wait_for(lambda: len(store.names()) == 2, "the file")
        go_back = take_snapshot(server)
        del store.instead
        catches_up(server)
        assert len(store.names()) == 2
        send_files(server, range(20, 30))
        go_back()
        catches_up(server)
        send_files(server, range(30, 40))
        assert len(store.names()) == 4 and verify(server, "cold") == {}
        assert load_back(server) == once(range(40)) and not source_warnings(server)


@pytest.mark.costly
def test_old_events_verify_finds_a_removed_and_a_changed_file_while_the_sink_writes():
    for form in "RECORDS", "PARQUET":
        with sink_into_bucket(sink=SINK.format("cold").replace("RECORDS", form)) as (server, store):
            send_files(server, *(range(n, n + 10) for n in range(0, 60, 10)))
            assert verify(server, "cold") == {}
            names = store.names()
            del store.files[names[1]]
            store.files[names[3]] = store.files[names[3]][:-9]
            goes_on = threading.Event()
            store.instead = lambda request, goes_on=goes_on: is_download(request) and goes_on.wait() and None
            server.sql("ALTER SINK cold VERIFY")
            shows(server, "SELECT state FROM sys.sink_verifications", [["running"]])
            send_files(server, range(60, 70))
            goes_on.set()
            shows(server, "SELECT state, rows, missing >= 10 FROM sys.sink_verifications", [["different", 60, 1]])
            said = server.sql("SELECT differences FROM sys.sink_verifications")[0][0]
            assert f"offsets 10 to 19 before {names[2]}" in said and "missing 0:10 to 0:19" in said, said
            assert f"damaged {names[3]}" in said, said

            store.forbidden = ("s/",)
            assert verify(server, "cold")["unchecked"] == 70
            store.forbidden = ()
            del store.files[names[3]]
            repair = {"RECORDS": "RESUME SINK cold FROM BEGINNING", "PARQUET": "ALTER SINK cold RESEND MISSING EVENTS"}
            server.sql(repair[form])
            catches_up(server)
            assert verify(server, "cold") == {}


def test_old_events_parquet_is_repaired_without_repeats_and_verify_fails_on_repeats():
    with sink_into_bucket(2, sink=SINK.format("cold").replace("RECORDS", "PARQUET")) as (server, store):
        def rows_in_files():
            done = server.cli("sink", "verify", "cold", "-o", "json")
            return done.returncode, json.loads(done.stdout)["target_rows"]
        send_files(server, range(10), range(10, 20), range(20, 30))
        del store.files[store.names()[1]]
        assert rows_in_files() == (7, 20)
        for _ in range(2):
            server.sql("ALTER SINK cold RESEND MISSING EVENTS")
            assert rows_in_files() == (0, 30)
        send_files(server, range(30, 40))
        assert rows_in_files() == (0, 40)

        server.sql("RESUME SINK cold FROM BEGINNING")
        catches_up(server)
        found = verify(server, "cold")
        assert found["extra"] == 40 and all(one.startswith("repeated ") for one in found["differences"]), found
        for difference in found["differences"]:
            del store.files[difference.split(" in ")[1]]
        server.sql("ALTER SINK cold RESEND MISSING EVENTS")
        assert rows_in_files() == (0, 40)


def test_old_events_verify_fails_if_all_files_and_events_are_gone():
    with sink_into_bucket(kind=KafkaServer) as (server, store):
        send_files(server, range(10), range(10, 20))
        assert delete_records(server.kafka, "s", 20) == (20, 0)
        store.files.clear()
        assert verify(server, "cold") == {"unchecked": 20}


def test_old_events_verify_compares_bytes_and_knows_what_was_deleted_or_given_up():
    with sink_into_bucket(kind=KafkaServer) as (server, store):
        send_files(server, range(10), range(10, 20))
        server.sql("PAUSE SINK cold")
        send(server, range(20, 30))
        server.sql("DELETE FROM s WHERE n >= 20")
        server.sql("RESUME SINK cold")
        catches_up(server)
        assert verify(server, "cold") == {}
        send_files(server, range(30, 40))
        server.sql("PAUSE SINK cold")
        send(server, range(40, 50))
        server.sql("RESUME SINK cold FROM NOW")
        send_files(server, range(50, 60), range(60, 70))
        assert verify(server, "cold") == {"unchecked": 10}

        names = store.names()
        times = server.sql("SELECT n, CAST(_append_time AS INTEGER) FROM s WHERE n BETWEEN 50 AND 59")
        store.files[names[-2]] = "".join(
            json.dumps({"partition": 0, "offset": n, "timestamp": ms, "key": None, "headers": [],
                        "value": json.dumps({"n": -1 if n == 55 else n})}, separators=",:") + "\n"
            for n, ms in times).encode()
        assert verify(server, "cold") == {"changed": 1, "unchecked": 10,
                                          "differences": [f"changed 0:55 in {names[-2]}"]}

        assert delete_records(server.kafka, "s", 70) == (70, 0)
        del store.files[names[0]], store.files[names[2]], store.files[names[-1]]
        downloads = []
        store.instead = lambda request: is_download(request) and downloads.append(request.path)
        found = verify(server, "cold")
        assert found["differences"] == ["missing a file with the offsets 60 to 69 before the sink's next file"], found
        assert not downloads and b"only the names of 2 files" in server.cli("sink", "verify", "cold").stderr


def test_old_events_load_back_with_the_space_that_min_leaves_free():
    with small_disk("400m") as point, sink_into_bucket(kind=functools.partial(Server, point)) as (server, _):
        send_files(server, range(5))
        leave_free(point, 196)
        assert load_back(server) == once(range(5))
        leave_free(point, 140)
        refused = server.cli("sink", "verify", "cold")
        assert b"and needs 161 MiB" in refused.stderr, refused


def test_old_events_go_on_after_an_undo():
    with MoodyStore() as store, Vault(lake=lake_of(store)) as vault, Server(env=vault.env) as server:
        server.sql(STREAM.format(2))
        server.sql(SINK.format("cold"))
        send_files(server, range(10))
        server.sql("PAUSE SINK cold")
        send(server, range(10, 20))  # the sink is behind the restored end
        vault.wait_for(server)
        assert "wait for a lag of 0" in warnings(server, "DROP STREAM s")
        server.sql("RESUME SINK cold")
        stops(server, "cold")
        vault.undo(server, "s")
        assert follow_advice(server, "cold") == "RESUME SINK cold"
        catches_up(server)
        assert state_of(server, "cold", "written, warning") == [10, None]

        moment = json.loads(server.sql_answer("SELECT count(*) FROM s")[2])["applied_index"]
        send_files(server, range(20, 30))  # and now it is ahead
        vault.wait_for(server)
        server.sql("DROP STREAM s")
        vault.undo(server, "s", "--to", moment)
        send(server, range(30, 35))
        assert follow_advice(server, "cold") == "RESUME SINK cold"
        catches_up(server)
        assert state_of(server, "cold", "written") == [5] and verify(server, "cold") == {}
        assert load_back(server) == once(range(35))
        assert state_of(server, "back", "repeated, warning", "sources") == [0, None]


def test_old_events_load_back_once_or_with_a_warning():
    with sink_into_bucket(2) as (server, store):
        send_files(server, range(10), range(10, 20), range(20, 30))
        first = store.names()
        send(server, range(30, 40))
        server.sql("RESUME SINK cold FROM BEGINNING")
        catches_up(server)
        server.sql("DROP SINK cold")
        server.sql(SINK.format("again"))
        catches_up(server)
        assert load_back(server) == once(range(40)) and not source_warnings(server)
        assert state_of(server, "back", "repeated", "sources")[0] >= 70
        assert server.metric('weir_source_repeated_total{source="back"}') >= 70

        del store.files[first[0]]  # which a running source has loaded, and can no longer compare
        server.sql("RESUME SINK again FROM BEGINNING")
        catches_up(server)
        becomes(lambda: "can no longer be read" in source_warnings(server), True, "the warning")
        server.sql("DROP SOURCE back")

        store.files[first[1]] = store.files[first[1]][:-2]
        assert set(load_back(server, "flawed")) == set(range(40))
        assert "may be loaded twice" in source_warnings(server) and "that file had errors" in source_warnings(server)


def test_old_events_a_source_names_gaps_and_days_without_files():
    with sink_into_bucket() as (server, store):
        send_files(server, range(10), range(10, 20), range(20, 30))
        del store.files[store.names()[1]]
        day = datetime.date.fromisoformat(store.names()[0].split("day=")[1][:10])
        first, before = (day - datetime.timedelta(days) for days in (3, 1))
        assert load_back(server, pattern=f"s/day={{{first}..2999-01-01}}/*") == once([*range(10), *range(20, 30)])
        warning, errors = state_of(server, "back", "warning, errors", "sources")
        for said in warning, source_warnings(server):
            assert "offsets 10 to 19" in said and f"no file of the days {first} to {before}" in said, said
        assert errors == 0 and warnings(server, "SELECT count(*) FROM back") == "[]"

        goes_on = threading.Event()
        store.instead = lambda request: goes_on.wait() and None
        server.sql("CREATE SOURCE none FROM lake('s/day={2020-01-01..2020-01-31}/*') INTO back FORMAT RECORDS")
        assert state_of(server, "none", "state, lag", "sources") == ["running", None]
        goes_on.set()
        becomes(lambda: state_of(server, "none", "lag, warning", "sources"),
                [0, "there is no file of the days 2020-01-01 to 2020-01-31"], "the warning")


def test_old_events_a_range_ends_at_midnight():
    with tempfile.TemporaryDirectory() as folder, MoodyStore() as store:
        env = settings(folder, lake=lake_of(store)) | {"LD_PRELOAD": preloaded(folder, CLOCK_SOURCE)}
        for days in 2, 1, 0:
            noon = int(time.time()) % 86_400 + 43_200 + days * 86_400
            with Server(data=folder, env=env | {"WEIR_TEST_SECONDS_BACK": str(noon)}) as server:
                server.sql(STREAM.format(1).replace("STREAM", "STREAM IF NOT EXISTS"))
                send(server, range(20 - 10 * days, 30 - 10 * days))
                if days > 0:
                    continue
                server.sql(SINK.format("cold"))
                catches_up(server)
                names = store.names()
                assert [name.split("-")[-3:-1] for name in names] == [["0", "10"], ["10", "20"], ["20", "30"]]
                assert len({name.split("/")[1] for name in names}) == 3 and load_back(server) == once(range(30))


def test_old_events_keep_their_year():
    with sink_into_bucket() as (server, store):
        store.files["logs/old"] = json.dumps({"partition": 0, "offset": 0, "timestamp": 1551780000000, "key": None,
                                              "headers": [], "value": '{"at":"Mar 05 10:00:00"}'}).encode()
        server.sql("CREATE STREAM logs (at TIMESTAMP FORMAT '%b %d %T', EVENT TIME at)")
        server.sql("CREATE SOURCE logs FROM lake('logs/*') INTO logs FORMAT RECORDS")
        shows(server, "SELECT CAST(at AS INTEGER) FROM logs", [[1551780000000]])


def test_old_events_delete_topics_says_what_a_sink_has_lost():
    with sink_into_bucket(kind=KafkaServer) as (server, _), contextlib.closing(Wire(server.kafka)) as wire:
        send_files(server, range(2))
        server.sql("PAUSE SINK cold")
        assert retried(lambda: produce(server.kafka, "s", batch([(None, b'{"n":1}')] * 3)))[0] == 0
        assert wire.delete("s") == 0
        assert "dropped with at most 3 events" in state_of(server, "cold", "warning")[0]
        with open(server.log.name) as log:
            assert "dropped with at most 3 events" in log.read()
