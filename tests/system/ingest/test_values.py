"""Values: times and numbers as people and programs write them, wherever the product reads them."""
import json

from support.harness import Server, wait_live

AT = "2025-03-05T08:15:00.000Z"
# What stands in the event, and the time that it is. None: it is refused, as it may mean several.
TIMES = [
    ('"2025-03-05T08:15:00Z"', AT), ('"2025-03-05 08:15:00"', AT), ('"2025-03-05T08:15:00.123456"', "2025-03-05T08:15:00.123Z"),
    ('"2025-03-05T08:15:00+0100"', "2025-03-05T07:15:00.000Z"), ('"2025-03-05 08:15:00+00"', AT), ('"2025-03-05 08:15:00 UTC"', AT),
    ('"2025-03-05T08:15Z"', AT), ('"2025-03-05"', "2025-03-05T00:00:00.000Z"), ('"20250305T081500Z"', AT),
    ('"05/Mar/2025:08:15:00 +0100"', "2025-03-05T07:15:00.000Z"), ('"Wed, 05 Mar 2025 08:15:00 GMT"', AT), ('"05.03.2025 08:15"', AT),
    ('"1741162500"', AT), ("1741162500", AT), ("1741162500.25", "2025-03-05T08:15:00.250Z"), ("1741162500250", "2025-03-05T08:15:00.250Z"),
    ("1741162500250000", "2025-03-05T08:15:00.250Z"), ("1741162500250000000", "2025-03-05T08:15:00.250Z"),
    ('"3/5/2025 8:15 AM"', None), ("20250305", None), ('"08:15"', None), ('"yesterday"', None),
]


def test_values_a_time_is_read_alike_in_columns_undeclared_streams_cloudevents_and_sql():
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER, ts TIMESTAMP) PARTITIONS 1")
        status, answer = server.post("s", "\n".join(f'{{"n":{n},"ts":{text}}}' for n, (text, _) in enumerate(TIMES)))
        assert [e["index"] for e in answer["errors"]] == [n for n, (_, want) in enumerate(TIMES) if want is None], answer
        assert all("FORMAT" in e["message"] for e in answer["errors"]), answer["errors"]
        good = [[n, want] for n, (_, want) in enumerate(TIMES) if want]
        assert server.sql("SELECT n, ts FROM s ORDER BY n") == good

        status, answer = server.post("u", "\n".join(f'{{"n":{n},"timestamp":{text}}}' for n, (text, _) in enumerate(TIMES)))
        assert status == 200 and answer["accepted"] == len(TIMES), answer
        assert [(w["code"], w["count"]) for w in answer["warnings"] if w["code"] != "no_event_id"] == [("unreadable_time", len(TIMES) - len(good))], answer
        assert server.sql("SELECT payload ->> 'n', event_time FROM u ORDER BY 1") == [[n, want] for n, (_, want) in enumerate(TIMES)]
        assert json.loads(server.request("GET", "/v1/streams/u")[2])["bad_times"] == len(TIMES) - len(good)

        cloud = [{"specversion": "1.0", "id": str(n), "source": "/t", "type": "t", "time": json.loads(text), "data": n}
                 for n, (text, _) in enumerate(TIMES) if text[0] == '"']
        status, answer = server.post("c", json.dumps(cloud), "application/cloudevents-batch+json")
        assert status == 200 and answer["accepted"] == len(cloud), answer
        assert server.sql("SELECT event_id + 0, event_time FROM c ORDER BY 1") == [[n, want] for n, (text, want) in enumerate(TIMES) if text[0] == '"']

        for text, want in TIMES:
            if text[0] != '"':
                continue
            literal = "'" + json.loads(text) + "'"
            status, _, body = server.sql_answer(f"SELECT count(*) FROM s WHERE ts = {literal}")
            assert (status == 200) == (want is not None), (literal, body)
            if want:
                assert server.sql(f"SELECT rfc3339({literal})") == [[want]], literal
                assert json.loads(body)["rows"] == [[sum(w == want for _, w in TIMES)]], literal


def test_values_format_and_zone_say_what_a_local_time_means():
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER, at TIMESTAMP FORMAT '%m/%d/%Y %I:%M %p' ZONE 'Europe/Berlin' FROM '$.when', EVENT TIME at) PARTITIONS 1")
        status, answer = server.post("s", '{"n":1,"when":"3/5/2025 8:15 AM"}\n{"n":2,"when":"7/5/2025 8:15 AM"}\n{"n":3,"when":"2025-03-05"}')
        assert answer["accepted"] == 2, answer
        assert "FORMAT '%m/%d/%Y %I:%M %p'" in answer["errors"][-1]["message"], answer
        assert server.sql("SELECT at FROM s WHERE n = 1") == [["2025-03-05T07:15:00.000Z"]]
        info = json.loads(server.request("GET", "/v1/streams/s")[2])
        assert info["columns"][1]["zone"] == "Europe/Berlin" and "VERSION '" in info["settings"]["statement"], info
        server.kill()
        server.start()
        assert server.sql("SELECT at FROM s WHERE n = 1") == [["2025-03-05T07:15:00.000Z"]]
        status, _, body = server.sql_answer("CREATE STREAM z (at TIMESTAMP ZONE 'Europe/Berlln')")
        assert status == 400 and b"no time zone" in body, body


def test_values_a_local_time_ahead_of_the_clock_is_stored_and_told():
    with Server() as server:
        status, answer = server.post("u", '{"timestamp":"2999-01-01 08:15"}\n{"timestamp":"2025-01-01 08:15"}\n{}')
        assert status == 200 and answer["accepted"] == 3, answer
        assert [(w["code"], w["count"]) for w in answer["warnings"] if w["code"] != "no_event_id"] == [("future_time", 1)], answer
        assert server.sql("SELECT count(*), count(event_time) FROM u") == [[3, 1]]
        server.kill()
        server.start()
        assert server.sql("SELECT count(*), count(event_time) FROM u") == [[3, 1]]
        assert json.loads(server.request("GET", "/v1/streams/u")[2])["bad_times"] == 1


def test_values_json_is_found_compared_and_kept_to_the_last_digit():
    events = [
        {"größe": 5, "status": "200", "id": 16995394648344596114, "labels": {"app.kubernetes.io/name": "weir"}},
        {"größe": 6, "status": 503, "id": 16995394648344596115, "line": "\0first"},
    ]
    with Server() as server:
        server.post("u", "\n".join(json.dumps(e) for e in events))  # Python writes gr\u00f6\u00dfe
        view = "CREATE MATERIALIZED VIEW v AS SELECT window_start, payload ->> '$.größe' AS size, count(DISTINCT payload ->> 'id') AS ids FROM TUMBLE(u, 1d)"
        server.sql(view + " WHERE payload ->> '$.status' >= 100 GROUP BY window_start, payload ->> '$.größe'")
        wait_live(server, "v")
        assert server.sql("SELECT payload ->> '$.größe' FROM u ORDER BY 1") == [[5], [6]]
        assert server.sql("SELECT size, ids FROM v ORDER BY 1") == [[5, 1], [6, 1]]
        assert server.sql("SELECT payload ->> '$.status' FROM u WHERE payload ->> '$.status' >= 500") == [[503]]
        assert server.sql("SELECT count(*) FROM u WHERE payload ->> '$.status' >= ?", params=[500]) == [[1]]
        assert server.sql("SELECT count(*) FROM u WHERE payload ->> '$.status' = ?", params=["200"]) == [[1]]
        assert server.sql("SELECT count(DISTINCT payload ->> 'id') FROM u") == [[2]]
        assert server.sql("SELECT payload ->> 'id' FROM u WHERE payload ->> 'größe' = 5") == [["16995394648344596114"]]
        assert server.sql("SELECT payload -> 'labels' ->> 'app.kubernetes.io/name' FROM u WHERE payload ->> 'größe' = 5") == [["weir"]]
        assert server.sql("SELECT count(*) FROM u WHERE payload ->> 'line' LIKE '%first'") == [[1]]


def test_values_times_stay_times_and_a_default_stands_for_what_is_absent():
    with Server() as server:
        server.sql("CREATE STREAM s (id INTEGER, opened TIMESTAMP, closed TIMESTAMP) PARTITIONS 1")
        server.post("s", '{"id":1,"opened":"2025-03-05 08:15","seats":"250"}\n{"id":2,"opened":1741162500,"closed":1741162500250}\n{"id":3,"seats":"many"}')
        for item in ("coalesce(closed, opened)", "CASE WHEN closed IS NULL THEN opened ELSE closed END", "iif(closed IS NULL, opened, closed)"):
            assert server.sql(f"SELECT {item} FROM s ORDER BY id") == [[AT], ["2025-03-05T08:15:00.250Z"], [None]], item
        server.sql("ALTER STREAM s ADD COLUMN seats INTEGER DEFAULT 1")
        assert server.sql("SELECT seats FROM s ORDER BY id") == [[250], [1], [None]]


def test_values_text_from_json_is_a_number_beside_any_number():
    with Server() as server:
        server.sql("CREATE STREAM s (status JSON, e JSON FROM '$')")
        server.post("s", "\n".join(json.dumps({"status": status, "all": [status]}) for status in ("200", "503", "none", 500)))
        for rest in ("WHERE e->>'status' >= (SELECT count(*) * 100 FROM s)", "WHERE e->>'status' >= coalesce(NULL, 500)", "WHERE status >= 500",
                     "WHERE e->'status' >= 500", ", json_each(e->'all') WHERE value >= 500", ", json_each(e->'all') AS j WHERE j.value >= 500"):
            assert server.sql(f"SELECT e->>'status' FROM s {rest} ORDER BY 1") == [[500], ["503"]], rest
        for n, having in enumerate(("code >= 500", "max(e->>'status') >= 500", "last(status) >= 500")):
            server.sql(f"CREATE MATERIALIZED VIEW v{n} AS SELECT window_start, e->>'status' AS code, count(*) AS n FROM TUMBLE(s, 1h) GROUP BY 1, 2 HAVING {having}")
            wait_live(server, f"v{n}")
            assert server.sql(f"SELECT code FROM v{n} ORDER BY 1") == [[500], ["503"]], having


def test_values_a_long_id_and_an_escaped_name_are_found_exactly():
    with Server() as server:
        server.post("s", "\n".join(json.dumps({"id": id, "größen": [1, 2]}) for id in (7, 16995394648344596114, 16995394648344596115)))
        assert server.sql("SELECT payload->>'id' FROM s WHERE payload->>'id' = 16995394648344596114") == [["16995394648344596114"]]
        assert server.sql("SELECT payload->>'id' FROM s WHERE payload->>'id' IN (7, 16995394648344596115) ORDER BY 1") == [[7], ["16995394648344596115"]]
        assert server.sql("SELECT DISTINCT json_type(payload, '$.größen'), json_array_length(payload, '$.größen') FROM s") == [["array", 2]]
        assert server.sql("SELECT sum(value) FROM s, json_each(payload, '$.größen')") == [[9]]


def test_values_a_tail_starts_at_epoch_seconds():
    with Server() as server:
        server.post("s", '{"n":1}')
        assert server.cli("tail", "s", "--from", "1700000000", "-n", "1").stdout == b'{"n":1}\n'
        assert server.cli("tail", "s", "--from", "1700").returncode == 2
