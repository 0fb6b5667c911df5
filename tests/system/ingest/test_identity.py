"""Which events are the same one: in undeclared streams, and by a DEDUP KEY."""
import json

from support.harness import Server


def send(server, stream, *events):
    """(accepted, duplicates, warnings)"""
    status, answer = server.post(stream, "\n".join(json.dumps(event) if isinstance(event, dict) else event for event in events))
    assert status == 200 and answer["rejected"] == 0, answer
    return answer["accepted"], answer["duplicates"], [w for w in answer.get("warnings", []) if w["code"] != "no_event_time"]


def test_identity_an_undeclared_stream_discards_nothing_that_differs():
    with Server() as server:
        kinds = [{"event_id": 4624, "user": user} for user in "xyz"]
        assert send(server, "windows", *kinds) == (3, 0, [])
        assert send(server, "windows", *kinds, {"event_id": 4624, "user": "new"}) == (1, 3, [])
        assert send(server, "windows", '{"event_id":4624, "user":"x"}') == (1, 0, [])       # other bytes
        assert send(server, "windows", {"event_id": "", "n": 1}, {"event_id": "", "n": 1}, {"n": 1}) == (3, 0, [])
        wanted = [["new"], ["x"], ["x"], ["y"], ["z"]]
        by_id = "SELECT payload->>'$.user' FROM windows WHERE event_id = '4624' ORDER BY 1"
        assert server.sql(by_id) == wanted
        server.kill()
        server.start()
        assert send(server, "windows", *kinds) == (0, 3, [])
        assert server.sql(by_id) == wanted
        assert server.stop() == 0                           # from here on the ids are in a run
        server.start()
        assert send(server, "windows", *kinds) == (0, 3, [])
        assert server.sql(by_id) == wanted
        assert server.sql("SELECT count(*) FROM windows WHERE event_id = ''") == [[2]]


def test_identity_of_an_undeclared_stream_may_be_a_uuid_or_a_message_id():
    with Server() as server:
        for name in "event_id", "uuid", "message_id":
            event = {name: "a", "n": 1}
            assert send(server, name, event) == (1, 0, [])
            assert send(server, name, event, {name: "a", "n": 2}) == (1, 1, [])
            assert server.sql(f"SELECT payload->>'$.n' FROM {name} WHERE event_id = 'a' ORDER BY 1") == [[1], [2]]


def test_identity_the_answer_that_makes_a_stream_without_ids_warns_once():
    with Server() as server:
        event = {"id": 7, "at": "2026-01-01T00:00:00Z"}
        accepted, duplicates, warnings = send(server, "readings", event)
        assert (accepted, duplicates, len(warnings)) == (1, 0, 1) and "DEDUP KEY (id)" in warnings[0]["message"], warnings
        assert send(server, "readings", event) == (1, 0, [])
        assert server.sql("SELECT count(*) FROM readings") == [[2]]


def test_identity_of_a_cloudevent_is_its_source_and_id():
    event = {"specversion": "1.0", "id": "1", "source": "/s", "type": "t", "data": 1}
    with Server() as server:
        for change, accepted in (({}, 1), ({"data": 2}, 0), ({"source": "/other"}, 1)):
            status, answer = server.post("ce", json.dumps({**event, **change}), "application/cloudevents+json")
            assert (status, answer["accepted"], answer["duplicates"]) == (200, accepted, 1 - accepted), answer
        assert send(server, "ce", {"source": "/s", "id": "", "n": 1}, {"source": "/s", "id": "", "n": 2}) == (2, 0, [])
        assert server.sql("SELECT count(*) FROM ce WHERE event_source = '/s' AND event_id = ''") == [[2]]


def test_identity_by_a_dedup_key_is_the_key_alone():
    with Server() as server:
        server.sql("CREATE STREAM s (a TEXT, b TEXT, n INTEGER, DEDUP KEY (a, b) WITHIN 1h)")
        assert send(server, "s", {"a": "1", "b": "", "n": 1}, {"a": "1", "b": "", "n": 2}, {"a": "", "b": "1"}) == (2, 1, [])
        for event in {"a": "1"}, {"a": "1", "b": None}, {"a": "", "b": ""}:
            status, answer = server.post("s", json.dumps(event))
            assert (status, answer["errors"][0]["code"]) == (400, "missing_dedup_key"), answer


def test_identity_of_a_table_over_http_is_found_as_that_of_json_is():
    with Server() as server:
        assert [server.post("a", "uuid,n\nx,1\n", "text/csv")[1]["duplicates"] for _ in range(2)] == [0, 1]
        warnings = server.post("b", "id;n\nx;1\n".encode("utf-16"), "text/csv")[1]["warnings"]
        assert "DEDUP KEY (id)" in warnings[0]["message"], warnings
