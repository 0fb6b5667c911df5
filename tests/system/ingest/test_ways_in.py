"""The same input gives the same rows, whichever way it comes in."""
import json
import struct
import subprocess
import tempfile

from support import harness
from support.harness import Server, wait_for, wait_live
from support.kafka_port import KafkaServer, Wire
from support.registry import framed, register, send

PRICES = "CREATE STREAM p (price REAL FORMAT 'money', off REAL FORMAT 'percent', stock REAL) PARTITIONS 1"


def test_ways_in_amounts_and_percentages():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as data:
        with Server(data) as server:
            server.sql("CREATE STREAM plain (price REAL, day TIMESTAMP)")
            errors = server.post("plain", '{"price":"12.50 €"}\n{"price":"15%"}\n{"day":"14/03/2026"}')[1]["errors"]
            assert [error["message"].split()[-1] for error in errors] == ["'money'", "'percent'", "'%d/%m/%Y'"], errors
            server.sql(PRICES)
            answer = server.post("p", '{"price":"$1,115.25","off":"15%"}\n{"price":"$3.499"}')[1]
            assert "decimals or thousands" in answer["errors"][0]["message"], answer
            server.post("p", "price;off;stock\n12,90 €;7,5 %;1.400\n1,799 €;;310\n", "text/csv")
            server.stop()
        with Server(data) as server:
            server.sql(PRICES.replace("CREATE", "CREATE OR REPLACE"))
            assert server.sql("SELECT * FROM p ORDER BY _offset") == [
                [1115.25, 0.15, None], [12.9, 0.075, 1400], [1.799, None, 310]]


def test_ways_in_letter_case_and_default_content_types():
    with Server() as server:
        server.sql("CREATE STREAM Orders (n INTEGER)")
        for body in '{"n":1}\n{"n":2}\n', '{"n":3}{"n":4}':
            status, answer = server.post("orders", body, "application/x-www-form-urlencoded")
            assert (status, answer["stream"], answer["accepted"]) == (200, "Orders", 2), answer
        assert server.request("GET", "/v1/streams/ORDERS")[0] == 200
        server.sql("ALTER STREAM orders ADD COLUMN m INTEGER")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT n, count(*) AS c FROM orders GROUP BY n")
        wait_live(server, "v")
        assert server.sql("SELECT sum(c) FROM v") == [[4]]
        server.sql("DROP STREAM oRders CASCADE")
        assert server.sql("SHOW STREAMS") == []


def test_ways_in_a_stray_byte_in_a_pipe_affects_only_its_line():
    with Server() as server:
        server.sql("CREATE STREAM log (message TEXT) PARTITIONS 1")
        url = f"http://127.0.0.1:{server.port}"
        with subprocess.Popen([harness.WEIR, "produce", "log", "--format", "raw", "--server", url],
                              stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as pipe:
            pipe.stdin.write(b"GET /caf\xe9\n")
            pipe.stdin.flush()
            wait_for(lambda: server.sql("SELECT id FROM log_dead_letters"), "the first line")
            pipe.stdin.write(b"\x81\xff\n" + "grün 東京\n".encode())
        assert pipe.returncode == 7
        assert server.sql("SELECT message FROM log ORDER BY _offset") == [["grün 東京"]]


def test_ways_in_protobuf_has_its_json_form():
    text = """syntax = "proto3"; import "google/rpc/code.proto"; import "google/protobuf/struct.proto";
              message M { fixed64 id = 1; google.rpc.Code code = 2; google.protobuf.Struct more = 3; }"""
    more = b"\x1a\x0a\x0a\x08\x0a\x01k\x12\x03\x1a\x01v"
    with tempfile.TemporaryDirectory(prefix="weir-test-") as data:
        with KafkaServer(data=data) as server:
            number = register(server, "t-value", {"schemaType": "PROTOBUF", "schema": text})
            assert Wire(server.kafka).create("t") == 0
            send(server.kafka, "t", [framed(number, b"\0\x09" + struct.pack("<Q", n) + b"\x10\x05" + more)
                                     for n in (7, 2**64 - 1)])
            server.stop()
        with KafkaServer(data=data) as server:
            assert server.sql("SELECT id, code, more->>'$.k' FROM t ORDER BY _offset") == [
                [7, "NOT_FOUND", "v"], [str(2**64 - 1), "NOT_FOUND", "v"]]
            assert json.loads(server.sql("SELECT '' || more FROM t")[0][0]) == {"k": "v"}


def test_ways_in_an_ambiguous_amount_without_a_currency_is_rejected():
    with Server() as server:
        server.sql(PRICES)
        for body, kind in ('{"price":"1.500"}', "application/json"), ("price;stock\n1.500;1\n12.000;2\n", "text/csv"):
            answer = server.post("p", body, kind)[1]
            assert answer["accepted"] == 0 and "decimals or thousands" in answer["errors"][0]["message"], answer
        server.post("p", '{"price":1.500}')
        server.post("p", "price;stock\n1.500;1\n2,25;2\n", "text/csv")
        server.post("p", "price,stock\n1.500,1\n2.25,2\n", "text/csv")
        assert server.sql("SELECT price FROM p ORDER BY _offset") == [[1.5], [1500], [2.25], [1.5], [2.25]]
