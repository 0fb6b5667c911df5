"""Tombstones in declared streams, and CREATE TABLE ... FROM TOPIC."""
import json

from support.disks import diagnosis
from support.kafka import NO_OFFSET, TOPIC, batch, produce
from support.kafka_port import KafkaServer, kcat
from support.targets import becomes

COMPACT = " WITH ('cleanup.policy' = 'compact')"
STRICT = ("(sku TEXT CHECK (sku <> 'bad') FROM KEY, id TEXT NOT NULL, n INTEGER CHECK (n IS NOT NULL), "
          "at TIMESTAMP NOT NULL, EVENT TIME at, DEDUP KEY ({}) WITHIN 1h) PARTITIONS 1")
ROW = b'{"id":"1","n":1,"at":"2024-01-01T00:00:00Z"}'


def statement_of(server, name):
    return json.loads(server.request("GET", "/v1/streams/" + name)[2])["settings"]["statement"]


def is_healthy(server):
    server.stop()
    checks = diagnosis(server.data + "/d")
    assert not [check for check in checks.values() if check["result"] == "failed"], checks
    return True


def test_tombstones_pass_the_checks_of_a_compacted_stream():
    with KafkaServer() as server:
        server.sql("CREATE STREAM s " + STRICT.format("id") + COMPACT)
        server.sql("CREATE STREAM plain " + STRICT.format("id"))
        server.sql("CREATE STREAM copy AS SELECT * FROM s")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT count(*) AS n, count(id) AS ids, min(at) AS first FROM s")
        assert produce(server.kafka, "s", batch([(b"a", ROW), (b"a", None), (b"a", None)])) == (0, 0)
        assert produce(server.kafka, "s", batch([(b"b", None)], ms=2**60)) == (0, 3)  # far ahead of the clock
        assert produce(server.kafka, "s", batch([(b"bad", None), (b"c", b"{}")])) == (0, NO_OFFSET)
        assert produce(server.kafka, "plain", batch([(b"a", None)])) == (0, NO_OFFSET)
        assert server.sql("SELECT reason FROM s_dead_letters ORDER BY id") == [["check_failed"], ["missing_dedup_key"]]
        assert server.sql("SELECT at = _append_time FROM s WHERE sku = 'b'") == [[1]]

        def check():
            for name in "s", "copy":
                assert server.sql(f"SELECT _offset, id, n, at FROM {name} WHERE sku = 'a' AND _offset > 1") == \
                    [[2, None, None, "1970-01-01T00:00:05.002Z"]]
            assert server.sql("SELECT * FROM v") == [[4, 1, "1970-01-01T00:00:05.001Z"]]
            assert server.sql('SELECT "table", sum(not_null) FROM sys.columns WHERE "table" IN (\'s\', \'plain\') '
                              "GROUP BY 1 ORDER BY 1") == [["plain", 2], ["s", 0]]

        check()
        server.sql("ALTER STREAM s COMPACT")
        becomes(lambda: kcat(server.kafka, "-C", "-t", "s", "-e", "-q", "-Z", "-f", "%o %k %s,"),
                b"2 a NULL,3 b NULL,", "the compaction")
        server.sql("ALTER STREAM s SET ('cleanup.policy' = DEFAULT)")
        assert produce(server.kafka, "s", batch([(b"a", None)])) == (0, NO_OFFSET)
        server.kill()
        server.start()
        check()
        assert is_healthy(server)


def test_tombstones_are_never_duplicates_and_a_query_by_the_dedup_key_finds_them():
    with KafkaServer() as server:
        server.sql("CREATE STREAM s " + STRICT.format("sku") + " ON ERROR REJECT" + COMPACT)
        assert produce(server.kafka, "s", batch([(b"a", ROW), (b"a", None), (b"b", None), (b"b", ROW)])) == (0, 0)
        assert produce(server.kafka, "s", batch([(b"a", ROW)])) == (0, NO_OFFSET)
        server.stop()  # the ids go to a file, which queries can look up
        server.start()
        assert server.sql("SELECT _offset FROM s WHERE sku = 'a'") == [[0], [1]]
        assert is_healthy(server)


def test_tombstones_a_table_from_a_topic_has_the_last_record_of_each_key():
    def rows(table):
        return server.sql(f"SELECT hex(key_bytes), key, payload ->> 'n', hex(value_bytes) FROM {table} ORDER BY 1")

    with KafkaServer() as server:
        server.sql("CREATE STREAM t " + TOPIC.format(2))
        server.sql("CREATE TABLE live FROM TOPIC t")
        server.sql("CREATE MATERIALIZED VIEW counted AS SELECT count(*) AS keys FROM live")
        first = [(b"a", b'{"n":1}'), (b"\xff\0", b"\xfe"), (b"text", b"1"), (b"gone", b"1"), (b"back", None),
                 (None, b"1")]
        assert produce(server.kafka, "t", batch(first, ms=9000), partition=1)[0] == 0
        # These have earlier timestamps, and a lower partition.
        second = [(b"a", b'{"n":2}'), (b"text", b"no json"), (b"gone", None), (b"back", b"null"), (b"", b"")]
        assert produce(server.kafka, "t", batch(second, ms=1000))[0] == 0
        wanted = [[key.hex().upper(), text, n, value.hex().upper()] for key, text, n, value in (
            (b"", "", None, b""), (b"a", "a", 2, b'{"n":2}'), (b"back", "back", None, b"null"),
            (b"text", "text", None, b"no json"), (b"\xff\0", None, None, b"\xfe"))]
        assert rows("live") == wanted and server.sql("SELECT * FROM counted") == [[5]]

        server.sql("ALTER STREAM t ADD COLUMN n INTEGER")
        server.sql("CREATE TABLE built FROM TOPIC t")
        server.sql("CREATE TABLE IF NOT EXISTS built FROM TOPIC t")
        columns = """SELECT group_concat("column") FROM sys.columns WHERE kind = 'table' GROUP BY "table" """
        assert server.sql(columns) == [["key_bytes,key,at,payload,n,value_bytes"],
                                       ["key_bytes,key,at,payload,value_bytes,n"]]
        becomes(lambda: rows("built"), wanted, "the build")
        status, _, refusal = server.sql_answer("ALTER STREAM t DROP COLUMN n")
        assert status == 409 and b"built reads the column n" in refusal, refusal
        stored = statement_of(server, "live")
        server.sql(stored.replace("CREATE TABLE live", "CREATE TABLE again"))
        server.kill()
        server.start()
        for table in "live", "built", "again":
            becomes(lambda name=table: rows(name), wanted, table)
        assert ["live", "table", 1, None] in server.sql("EXPLAIN DELETE FROM t WHERE _key = x'ff00' CASCADE")
        assert ["live", "table", 1, None] in server.sql("DELETE FROM live WHERE key_bytes = x'ff00'")
        assert is_healthy(server)


def test_tombstones_a_table_from_a_topic_is_joined_by_the_bytes_of_its_key():
    with KafkaServer() as server:
        server.sql("CREATE STREAM t (code TEXT FROM KEY, n INTEGER) PARTITIONS 1" + COMPACT)
        server.sql("CREATE TABLE known FROM TOPIC t")
        server.sql("CREATE STREAM s (code TEXT)")
        join = "CREATE STREAM {} AS SELECT k.n FROM s LEFT JOIN known k ON k.key_bytes = {}"
        assert b"a BLOB is compared with TEXT" in server.sql_answer(join.format("by_text", "s.code"))[2]
        server.sql(join.format("by_bytes", "CAST(s.code AS BLOB)"))
        assert produce(server.kafka, "t", batch([(b"a", b'{"n":1}')])) == (0, 0)
        server.sql("INSERT INTO s VALUES ('a')")
        becomes(lambda: server.sql("SELECT n FROM by_bytes"), [[1]], "the join")


def test_tombstones_a_table_from_a_topic_meets_compaction_masks_and_delete():
    with KafkaServer() as server:
        server.sql("CREATE STREAM t (who TEXT FROM KEY, n INTEGER NOT NULL) PARTITIONS 1 MASK ('$.pin' AS NULL)"
                   + COMPACT)
        server.sql("CREATE TABLE people FROM TOPIC t")
        records = [(b"ann", b'{"n":1,"pin":1234}'), (b"bob", b'{"n":2}'), (b"eve", b'{"n":3}'), (b"eve", None)]
        assert produce(server.kafka, "t", batch(records)) == (0, 0)
        server.sql("ALTER STREAM t COMPACT")
        becomes(lambda: server.sql("SELECT count(*) FROM t"), [[3]], "the compaction")
        assert server.sql("SELECT who, CAST(value_bytes AS TEXT) FROM people ORDER BY 1") == \
            [["ann", '{"n":1,"pin":null}'], ["bob", '{"n":2}']]
        assert ["people", "table", 1, None] in server.sql("DELETE FROM t WHERE who IN ('ann', 'eve') CASCADE")
        assert server.sql("SELECT who FROM people") == [["bob"]]
        becomes(lambda: server.sql('SELECT who FROM "people (changes)"'), [["bob"]], "the changes")
        assert " RETAIN 7d " in statement_of(server, "people")

        answer = json.loads(server.sql_answer("CREATE TABLE by_time AS SELECT who, n FROM t PRIMARY KEY (who)")[2])
        assert "CREATE TABLE by_time FROM TOPIC t" in answer["warnings"][0]


def test_tombstones_and_a_table_from_a_topic_keep_exact_keys_and_times():
    one, other, at = "12345678901234567890.1", "12345678901234567890.2", "2024-01-01T00:00:00.000001Z"
    with KafkaServer() as server:
        server.sql("CREATE STREAM t (id DECIMAL(22, 2) FROM KEY, amount DECIMAL(5, 2) NOT NULL, at TIMESTAMP(6), "
                   "EVENT TIME at, DEDUP KEY (id, at) WITHIN 1h) PARTITIONS 1" + COMPACT)
        server.sql("CREATE TABLE live FROM TOPIC t")
        row = json.dumps({"amount": 1.005, "at": at}).encode()
        records = [(one.encode(), row), (other.encode(), row), (one.encode(), None)]
        assert produce(server.kafka, "t", batch(records)) == (0, 0)
        assert server.sql(f"SELECT amount::text, at FROM t WHERE id = {one} ORDER BY _offset") == \
            [["1.01", at], [None, "1970-01-01T00:00:05.002Z"]]
        assert server.sql("SELECT id::text, amount::text, at FROM live") == [[other + "0", "1.01", at]]
        assert is_healthy(server)


def test_tombstones_from_topic_says_why_it_is_refused():
    with KafkaServer() as server:
        server.sql("CREATE STREAM t " + TOPIC.format(1))
        server.sql("CREATE STREAM clash (Value_Bytes TEXT)")
        server.sql("CREATE TABLE declared (id TEXT PRIMARY KEY)")
        for statement, why in (("TABLE x FROM TOPIC clash", "clash has a column called Value_Bytes"),
                               ("TABLE x FROM TOPIC none", "there is no stream named none"),
                               ("TABLE x FROM TOPIC declared", "declared is a table"),
                               ("TABLE x FROM t", "expected TOPIC"),
                               ("TABLE x FROM TOPIC t WHERE key = 'a'", "near 'WHERE'"),
                               ("STREAM x FROM TOPIC t", "FROM TOPIC makes a table"),
                               ("TABLE x (key TEXT PRIMARY KEY) FROM TOPIC t", "leave the list of columns out"),
                               ("TABLE x (key_bytes TEXT PRIMARY KEY, value_bytes BLOB) FROM TOPIC t", "leave the"),
                               ("TABLE x (key_bytes BLOB, value_bytes BLOB PRIMARY KEY) FROM TOPIC t", "is key_bytes")):
            status, _, answer = server.sql_answer("CREATE " + statement)
            assert status in (400, 404) and why in answer.decode(), (statement, status, answer)


def test_tombstones_a_table_from_a_topic_warns_of_records_without_a_key():
    def warnings(statement):
        return " ".join(json.loads(server.sql_answer(statement)[2]).get("warnings", []))

    with KafkaServer() as server:
        server.sql("CREATE STREAM t " + TOPIC.format(1))
        assert warnings("CREATE TABLE early FROM TOPIC t") == warnings("SELECT * FROM early") == ""
        assert produce(server.kafka, "t", batch([(None, b'{"id":7,"n":1}'), (None, b'{"id":7,"n":2}')])) == (0, 0)
        becomes(lambda: "leaves out 2 records without a key" in warnings("SELECT * FROM early"), True, "the warning")
        assert "leaves out 2 records without a key" in warnings("CREATE TABLE later FROM TOPIC t")
        assert b"AS SELECT" in server.sql_answer("CREATE TABLE by_id FROM TOPIC t PRIMARY KEY (id)")[2]
        server.sql("CREATE TABLE by_id AS SELECT payload ->> 'id' AS id, payload ->> 'n' AS n FROM t PRIMARY KEY (id)")
        becomes(lambda: server.sql("SELECT * FROM by_id"), [[7, 2]], "the table")
        assert produce(server.kafka, "t", batch([(b"a", b"{}")])) == (0, 2)
        becomes(lambda: warnings("SELECT * FROM early WHERE key = 'b'"), "", "a table with rows")
