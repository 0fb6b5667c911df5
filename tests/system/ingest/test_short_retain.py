"""An undeclared stream can keep its events for less than the day for which it remembers their ids."""
import pytest

from support.harness import Server, wait_for


@pytest.mark.hurried
def test_short_retain_of_an_undeclared_stream_keeps_the_ids():
    with Server() as server:
        server.post("s", '{"event_id": "a"}')
        server.sql("ALTER STREAM s SET RETAIN 1s")
        wait_for(lambda: server.sql("SELECT count(*) FROM s") == [[0]], "the event to expire")
        server.sql("CREATE STREAM copy AS SELECT * FROM s")
        server.kill()
        server.start()
        status, answer = server.post("s", '{"event_id": "a"}\n{"event_id": "b"}')
        assert (status, answer["accepted"], answer["duplicates"]) == (200, 1, 1), answer
