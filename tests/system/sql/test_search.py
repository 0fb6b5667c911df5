"""search(): generated searches against a model, the layouts of loggers, Kafka's records, the routes and the command."""
import json
import os
import random
import subprocess
import tempfile
from urllib.parse import quote

from support import harness
from support.harness import Server, wait_for
from support.kafka import varint
from support.kafka_port import KafkaServer, Wire, kcat
from support.registry import avro, framed, register, send as send_values, string
from support.three_nodes import Cluster

WORDS = ["web", "Webshop", "EU", "dead", "Köln", "a/b", "it's"]
NUMBERS = [0, 7, 404, 450, 500, 1404]
FIELDS = ["a", "tags", "res.code", "res.peer", "items.sku", "plug", "host", "size", "absent"]
LEVELS = {"info": 2, 30: 2, "WARNING": 3, 300: 3, "E": 4, 50: 4, 400: 4, "critical": 5}


def generated_event(rng, number):
    def scalar():
        return rng.choice([*WORDS, *NUMBERS, "450", 404.0, 449.5, True, None])

    def value():
        return [scalar() for _ in range(rng.randrange(4))] if rng.random() < 0.3 else scalar()

    event = {"a": value(), "tags": value(), "res": {"code": value(), "peer": value()}, "res.peer": scalar(),
             "items": [{"sku": value()} for _ in range(rng.randrange(3))], "level": rng.choice(list(LEVELS)),
             "host": rng.choice(WORDS), "size": rng.choice(NUMBERS),
             "msg": f"{rng.choice(WORDS)}  {rng.choice(WORDS)} plug={rng.choice(WORDS + NUMBERS)}"}
    return {"n": number, **{name: one for name, one in event.items() if rng.random() < 0.7}}


def leaves(value, path=""):
    """Yields each scalar with its dotted path."""
    if isinstance(value, dict):
        for name, one in value.items():
            yield from leaves(one, f"{path}.{name}".lstrip("."))
    elif isinstance(value, list):
        for one in value:
            yield from leaves(one, path)
    elif value is not None:
        yield path, str(value).lower()


def generated_search(rng, depth=2):
    """Returns a search, and a function that says whether an event matches it."""
    if depth > 0 and rng.random() < 0.6:
        (left, first), (right, second) = generated_search(rng, depth - 1), generated_search(rng, depth - 1)
        return rng.choice([(f"({left} OR {right})", lambda e: first(e) or second(e)),
                           (f"({left} {right})", lambda e: first(e) and second(e)),
                           (f"({left} AND NOT {right})", lambda e: first(e) and not second(e)),
                           (f"-({left})", lambda e: not first(e))])
    field, word, other = rng.choice(FIELDS), rng.choice(WORDS).lower(), rng.choice(WORDS).lower()
    low, high = sorted(rng.sample(NUMBERS, 2))

    def texts(event):
        if field == "plug":
            return event.get("msg", "").lower().split("plug=")[1:]
        return [text for path, text in leaves(event) if path == field]

    def numbers(event):
        return [float(text) for text in texts(event) if text[0].isdigit()]

    def contains(part):
        return lambda event: any(part in " ".join(text.split()) for _, text in leaves(event))

    return rng.choice([
        (word.upper(), contains(word)), (str(high), contains(str(high))),
        (f'"{word} {other}"', contains(f"{word} {other}")),
        (f"{field}:{word}", lambda e: word in texts(e)),
        (f"{field}:{word[:2]}*", lambda e: any(text.startswith(word[:2]) for text in texts(e))),
        (f'{field}:({low} OR "{word}")', lambda e: low in numbers(e) or word in texts(e)),
        (f"{field}:>{low}", lambda e: any(n > low for n in numbers(e))),
        (f"{field}:[{low} TO {high}}}", lambda e: any(low <= n < high for n in numbers(e))),
        (f"message:{word}", lambda e: word in e.get("msg", "").lower()),
        ("level:error", lambda e: LEVELS.get(e.get("level")) == 4),
        ("level:>=warn", lambda e: LEVELS.get(e.get("level"), 0) >= 3)])


def call(text):
    return "search('" + text.replace("'", "''") + "')"


def get(server, path):
    status, _, body = server.request("GET", "/v1/streams/" + path)
    assert status == 200, body
    return json.loads(body)


def count(server, stream, text):
    return server.sql(f"SELECT count(*) FROM {stream} WHERE {call(text)}")[0][0]


def test_search_equals_a_model_in_queries_tails_alerts_and_flows_on_every_node():
    rng = random.Random(int(os.environ.get("WEIR_TEST_SEED", "1")))
    events = [generated_event(rng, number) for number in range(120)]
    lines = [json.dumps(event, ensure_ascii=rng.random() < 0.5) for event in events]
    searches = [(call(text), [e["n"] for e in events if matches(e)])
                for text, matches in (generated_search(rng) for _ in range(90))]
    assert sum(0 < len(want) < len(events) for _, want in searches) > 60
    kept = [(("typed", "loose")[i % 2], *searches[i]) for i in range(12)]
    with Cluster() as cluster:
        cluster.start()
        leader = cluster.leader()
        leader.sql("CREATE STREAM typed (n INTEGER, host TEXT, size INTEGER, tags JSON, code JSON FROM '$.res.code')")
        for stream in ("typed", "loose"):
            assert leader.post(stream, "\n".join(lines[:60]))[1]["accepted"] == 60
        for i, (stream, search, _) in enumerate(kept):
            leader.sql(f"CREATE STREAM d{i} AS SELECT {'*' if i % 3 else 'n'} FROM {stream} WHERE {search}")
        restarted = cluster.others(leader)[0]
        restarted.kill()
        restarted.start()
        cluster.wait_until_whole()
        for stream in ("typed", "loose"):
            assert leader.post(stream, "\n".join(lines[60:]))[1]["accepted"] == 60
        for i, (stream, search, want) in enumerate(kept):
            leader.sql(f"CREATE ALERT a{i} AS SELECT count(*) FROM {stream} WHERE {search} "
                       f"HAVING coalesce(string_agg(n, ',' ORDER BY n), '') = '{','.join(map(str, want))}' EVERY 1h")
            for query in (f"SELECT n FROM d{i}", f"SELECT n FROM {stream} WHERE {search}"):
                assert cluster.same_rows(query + " ORDER BY 1") == [[n] for n in want], query + search
        for i, (search, want) in enumerate(searches):
            node = cluster.nodes[i % 3]
            for stream in ("typed", "loose"):
                rows = node.sql(f"SELECT n FROM {stream} WHERE {search} ORDER BY 1")
                assert rows == [[n] for n in want], (stream, search)
            page = get(node, f"typed/events?from=beginning&limit=1000&where={quote(search, safe='')}")
            assert sorted(event["value"]["n"] for event in page["events"]) == want, search
        firing = ("SELECT count(*) FROM sys.alerts "
                  "WHERE name GLOB 'a*' AND state = 'firing' AND message NOT LIKE '%failed%'")
        wait_for(lambda: restarted.sql(firing) == [[len(kept)]], "each alert has found exactly its events")


# A line with a place for its level; an error and a warning; a search by its own field; what --declare writes.
LOGGERS = {
    "pino": ('{"level":%s,"msg":"done","res":{"statusCode":404}}',
             50, 40, "res.statusCode:[400 TO 499]", "SCALE 'pino'"),
    "monolog": ('{"message":"done","level":%s,"context":{"user":7}}', 400, 300, "context.user:7", "SCALE 'monolog'"),
    "python": ('{"message":"done","levelno":%s,"lineno":7}', 40, 30, "lineno:7", "SCALE 'python'"),
    "serilog": ('{"@mt":"done {Id}","@l":"%s","Id":7}', "Error", "Warning", "Id:7", "DEFAULT 'Information' LOG LEVEL"),
    "mongo": ('{"s":"%s","c":"NETWORK","msg":"done"}', "E", "W", "c:network", "LOG LEVEL"),
    "ecs": ('{"log":{"level":"%s"},"message":"done","service.name":"shop"}',
            "ERROR", "WARN", "service.name:shop", "LOG LEVEL"),
    "otlp": ('{"severity_number":%s,"body":"done","resource":{"host.name":"a"}}',
             17, 13, "host.name:a", "SCALE 'otlp'"),
    "journal": ('{"PRIORITY":"%s","MESSAGE":"done","_PID":"7"}', 3, 4, "_PID:7", "SCALE 'syslog'"),
    "glog": ('%s0305 08:15:00.123456 71 pod.go:42] "done" pod="a b"', "E", "W", 'pod:"a b"', "PAIR 'pod'"),
    "logfmt": ('ts=2026-03-05T08:15:00Z level=%s msg="done, no INFO" plug=A_PLUG',
               "error", "warn", "plug:A_PLUG", "PAIR 'level'"),
}


def test_search_knows_the_levels_and_fields_of_loggers_with_and_without_a_declaration():
    with Server() as server:
        for name, (line, error, warning, own, clause) in LOGGERS.items():
            text = "".join(line % level + "\n" for level in (error, warning, warning)).encode()
            for stream, options in ((name, []), (name + "_declared", ["--declare"])):
                done = server.cli("produce", stream, *options, *([] if line[0] == "{" else ["--multiline"]), input=text)
                assert done.returncode == 0 and (clause.encode() in done.stderr) == bool(options), done.stderr
                found = [count(server, stream, search) for search in ("level:error", "level:warn", own, "message:done")]
                assert found == [1, 2, 3, 3], (stream, found)
                about = get(server, stream + "/fields")
                assert about["is_log"] and get(server, f"{stream}/search?q={quote(own)}")["warnings"] == [], about
                parts = [about["level"], about["message"], about["time"], *about["fields"]]
                rows = server.sql(f"SELECT {', '.join(part['sql'] for part in parts)} FROM {stream} ORDER BY 1")
                assert [row[0] for row in rows] == ["error", "warn", "warn"], rows


def test_search_declares_members_within_a_line_but_keeps_the_time_of_the_line():
    text = "".join(f'2026-03-05 08:15:0{n} INFO got {{"timestamp":"2020-01-0{n}T00:00:00Z"}}\n' for n in (1, 2, 3))
    with Server() as server:
        said = server.cli("produce", "app", "--multiline", "--declare", input=text.encode()).stderr.decode()
        assert "PAIR 'timestamp'" in said and "EVENT TIME time\n" in said, said


def test_search_finds_keys_headers_and_plain_text_also_in_a_flow():
    with KafkaServer() as server, tempfile.NamedTemporaryFile("w") as records:
        records.write('order-17|{"n":1}\norder-18|ERROR no stock sku=a7\norder-19|\n')
        records.flush()
        kcat(server.kafka, "-P", "-t", "orders", "-K", "|", "-Z", "-H", "trace=f00d", "-l", records.name)
        wanted = {"der-17": 1, "key:ORDER-18": 1, "_key:order-18": 1, "f00d -19": 1, "trace:f00d stock": 1,
                  "header.trace:f0* n:1": 1, "trace": 0, "level:error sku:a7": 1, "order-19": 1}
        for i, (text, want) in enumerate(wanted.items()):
            server.sql(f"CREATE MATERIALIZED VIEW v{i} AS SELECT count(*) FROM orders WHERE {call(text)}")
            harness.wait_live(server, f"v{i}")
            assert (count(server, "orders", text), server.sql(f"SELECT * FROM v{i}")) == (want, [[want]]), text
        sources = {field["name"]: field["source"] for field in get(server, "orders/fields")["fields"]}
        assert [sources[name] for name in ("_key", "header.trace", "sku", "n")] == ["key", "header", "pair", "member"]


def test_search_reads_avro_records_also_in_a_flow_that_is_older_than_their_schema():
    with KafkaServer() as server:
        assert Wire(server.kafka).create("sales") == 0
        server.sql("CREATE STREAM large AS SELECT * FROM sales WHERE search('nort amount:>5')")
        number = register(server, "sales-value", avro(("shop", "string"), ("amount", "int")))
        send_values(server.kafka, "sales", [framed(number, string("north") + varint(amount)) for amount in (1, 77)])
        assert [count(server, "sales", text) for text in ("nort amount:>5", "77", "shop:north")] == [1, 1, 2]
        assert server.sql("SELECT amount FROM large") == [[77]]
        server.stop()
        checked = server.cli("doctor", "--data", server.data + "/d")
        assert checked.returncode == 0, checked


def test_search_adds_no_columns_to_a_star_that_a_rename_writes_out():
    with Server() as server:
        server.sql("CREATE STREAM notes (n INTEGER, note TEXT)")
        server.sql("CREATE MATERIALIZED VIEW kept AS SELECT * FROM notes WHERE search('keep') ORDER BY n LIMIT 2")
        server.sql("ALTER STREAM notes RENAME COLUMN note TO remark")
        shown = " ".join(server.cli("definitions").stdout.decode().split())
        assert "remark AS note FROM" in shown, shown


def test_search_names_an_unknown_field_in_its_explanation_and_on_an_alert():
    with Server() as server:
        server.post("app", '{"status":500}')
        warning = "no sampled event of app has a field stauts; did you mean status?"
        first, second = get(server, "app/search?q=" + quote('stauts:500 -"a b"'))["terms"]
        assert first == {"text": "stauts:500", "from": 0, "to": 10, "kind": "field", "field": "stauts",
                         "negated": False, "meaning": "stauts is 500", "highlight": ["500"],
                         "warning": warning, "suggestion": "status"}
        assert (second["kind"], second["negated"], second["highlight"]) == ("phrase", True, [])
        made = server.sql_answer("CREATE ALERT typo AS SELECT 1 FROM app WHERE search('stauts:500') EVERY 1s")[2]
        assert json.loads(made)["warnings"] == [warning], made
        shown = "SELECT state, warnings FROM sys.alerts WHERE name = 'typo'"
        wait_for(lambda: server.sql(shown) == [["ok", warning]], "the warning")
        server.post("app", '{"stauts":500}')
        wait_for(lambda: server.sql(shown) == [["firing", None]], "the field is known")


def test_search_command_prints_a_log_within_a_range_and_follows_it():
    def send(hour, level, text):
        event = {"time": f"2026-03-05T{hour}:00:00Z", "level": level, "msg": text, "user": "a b"}
        server.post("app", json.dumps(event))

    with Server() as server:
        send(11, 50, "second\n\tat Cart.add")
        send(10, 50, "first")
        send(12, 30, "fine")
        assert server.cli("search", "app", "level:error").stdout.decode() == (
            '2026-03-05T10:00:00.000Z  ERROR  first  user="a b"\n'
            '2026-03-05T11:00:00.000Z  ERROR  second  user="a b"\n    at Cart.add\n')
        ranged = server.cli("search", "app", "--from", "2026-03-05 10:00", "--to", "2026-03-05 11:00", "-o", "ndjson")
        assert json.loads(ranged.stdout)["event"]["msg"] == "first", ranged
        assert b"did you mean user?" in server.cli("search", "app", "usre:a").stderr
        command = [harness.WEIR, "search", "app", "level:error", "-f", "-n", "1", "-o", "raw",
                   "--server", f"127.0.0.1:{server.port}"]
        with subprocess.Popen(["timeout", "60", *command], stdout=subprocess.PIPE) as following:
            try:
                assert b"second" in following.stdout.readline()
                send(13, 30, "fine")
                send("09", 50, "late")
                assert json.loads(following.stdout.readline())["msg"] == "late"
                server.sql("DROP STREAM app")
                send(14, 50, "at an offset that was already read")
                assert following.wait() == 5
            finally:
                following.terminate()
