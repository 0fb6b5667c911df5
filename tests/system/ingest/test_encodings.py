"""Text in other encodings than UTF-8, through every way in, and sources with EACH."""
import gzip
import json
import pathlib
import socket
from typing import Any

from support import code_pages
from support.applying import applies, definitions
from support.commands import append, following
from support.connectors import put_file
from support.harness import Server
from support.postgres import PostgresServer, connect, driver
from support.released import LAST_RELEASE, unpack
from support.targets import Folder, becomes, settings
from support.tcp import port_of

TOWNS = "town,n\nCluj,1\nBrăila,2\n"
LINES = '{"town":"Cluj","n":1}\n{"town":"Brăila","n":2}\n'
BAD_LINE = '{"town":"Brăila","n":2}'.encode("cp1250")
STREAM = "CREATE STREAM s (town TEXT, n INTEGER) PARTITIONS 1"


def towns(server: Any) -> list[str]:
    return [town for town, in server.sql("SELECT town FROM s ORDER BY n, town")]


def letters(server: Any, stream: str = "s") -> list[bytes]:
    return [bytes.fromhex(raw) for raw, in server.sql(f"SELECT hex(raw) FROM {stream}_dead_letters ORDER BY id")]


def source_errors(server: Any) -> str:
    return str(server.sql("SELECT * FROM sys.source_errors"))


def test_encodings_each_one_is_read_by_its_name_and_replayed_alike() -> None:
    with Server() as server:
        code_pages.check_all(server)
        before = server.sql("SELECT * FROM words ORDER BY 1")
        server.kill()
        server.start()
        assert server.sql("SELECT * FROM words ORDER BY 1") == before


def test_encodings_http_refuses_a_table_and_names_the_charset() -> None:
    with Server() as server:
        server.sql(STREAM)
        for stream in "s", "undeclared":
            status, answer = server.post(stream, TOWNS.encode("cp1250"), "text/csv")
            assert (status, answer["code"], answer["line"]) == (400, "wrong_encoding", 3), answer
            assert "line 3 is not UTF-8" in answer["detail"] and "charset=windows-1252" in answer["detail"], answer
        status, answer = server.post("s", "town,n\nCluj,1\n".encode("utf-16-le"), "text/csv")
        assert status == 400 and "utf-16le" in answer["detail"], answer
        status, answer = server.post("undeclared", TOWNS.encode("utf-16-be"), "text/csv; charset=utf-16")
        assert status == 400 and "suggest utf-16be" in answer["detail"], answer
        assert towns(server) == [] and len(server.sql("SHOW STREAMS")) == 1
        assert server.post("s", TOWNS.encode("cp1250"), "text/csv; charset=windows-1250")[0] == 200
        for codec in "utf-16", "utf-8-sig":  # the mark wins
            assert server.post("s", TOWNS.encode(codec), "text/csv; charset=windows-1252")[0] == 200
        assert towns(server) == ["Cluj"] * 3 + ["Brăila"] * 3


def test_encodings_http_rejects_only_the_bad_line_of_json() -> None:
    with Server() as server:
        server.sql(STREAM)
        answer = server.post("s", LINES.encode("cp1250"))[1]
        assert (answer["accepted"], answer["rejected"]) == (1, 1) and letters(server) == [BAD_LINE], answer
        advice = {warning["code"]: warning["message"] for warning in answer["warnings"]}["not_utf8"]
        assert "index 1" in advice and "charset=windows-1252" in advice, advice
        assert server.post("s", LINES.encode("cp1250"), "application/x-ndjson; charset=windows-1250")[0] == 200
        assert server.post("s", LINES.encode("utf-16"))[1]["accepted"] == 2
        assert towns(server) == ["Cluj"] * 3 + ["Brăila"] * 2
        line = b'{"streams":[{"stream":{"a":"b"},"values":[["1772698500000000000","Br\xe3ila"]]}]}'
        server.request("POST", "/loki/api/v1/push", line, {"Content-Type": "application/json"})
        assert server.sql("SELECT count(*) FROM loki_logs") == [[0]] and b"Br\xe3ila" in letters(server, "loki_logs")[0]


def test_encodings_produce_stores_nothing_of_a_table_that_it_refuses(tmp_path: pathlib.Path) -> None:
    rows = 150_000  # the bad line comes long after the first requests could have been sent
    table = ("town,n\n" + "Cluj,1000\n" * rows + "Brăila,2\n").encode("cp1250")
    (tmp_path / "a.csv").write_bytes(table)
    (tmp_path / "a.csv.gz").write_bytes(gzip.compress(table))
    with Server() as server:
        server.sql(STREAM)
        for words in ["s", tmp_path / "a.csv"], ["s", tmp_path / "a.csv.gz"], ["new", tmp_path / "a.csv", "--declare"]:
            told = server.cli("produce", *map(str, words))
            assert told.returncode == 1 and f"line {rows + 2} is not UTF-8".encode() in told.stderr, told
            assert b"--encoding windows-1252" in told.stderr, told
        assert towns(server) == [] and len(server.sql("SHOW STREAMS")) == 1
        told = server.cli("produce", "s", "--format", "csv", "--encoding", "cp1250", input=TOWNS.encode("cp1250"))
        assert told.returncode == 0 and towns(server) == ["Cluj", "Brăila"], told


def test_encodings_produce_says_which_files_it_has_sent(tmp_path: pathlib.Path) -> None:
    (tmp_path / "a.csv").write_bytes(TOWNS.encode())
    (tmp_path / "b.csv").write_bytes(TOWNS.encode("cp1250"))
    with Server() as server:
        server.sql(STREAM)
        told = server.cli("produce", "s", str(tmp_path / "a.csv"), str(tmp_path / "b.csv"))
        assert told.returncode == 1 and b"Send this file by itself" in told.stderr, told
        assert towns(server) == ["Cluj", "Brăila"]


def test_encodings_produce_reads_characters_across_its_reads(tmp_path: pathlib.Path) -> None:
    word = "東京ソ" * 1000  # one of the two files has a character on each border
    with Server() as server:
        server.sql("CREATE STREAM s (message TEXT)")
        for start in b"", b"\n":
            (tmp_path / "a.log").write_bytes(start + f"{word}\n".encode("cp932") * 100 + b"\x93\x8c\x96 bad\nlast")
            told = server.cli("produce", "s", str(tmp_path / "a.log"), "--format", "raw", "--encoding", "sjis")
            assert told.returncode == 7 and b"lines that are not Shift JIS" in told.stderr, told
            assert b"--encoding windows-1252" in told.stderr and b"charset" not in told.stderr, told
        assert server.sql("SELECT message, count(*) FROM s GROUP BY 1 ORDER BY 2") == [["last", 2], [word, 200]]
        assert letters(server) == [b'{"message":"\x93\x8c\x96 bad"}'] * 2


def test_encodings_a_followed_table_loses_only_its_bad_row(tmp_path: pathlib.Path) -> None:
    with Server() as server:
        server.sql(STREAM)
        url, path = f"http://127.0.0.1:{server.port}", str(tmp_path / "a.csv")
        append(path, (TOWNS + "Arad,3\n").encode("cp1250"))
        with following(url, str(tmp_path), path) as process:
            becomes(lambda: towns(server), ["Cluj", "Arad"], "the good rows")
            assert letters(server) == [BAD_LINE]
            process.terminate()
            assert "--encoding windows-1252" in process.stderr.read()
        append(path, "Brăila,4\n".encode("cp1250"))
        with following(url, str(tmp_path), path, "--encoding", "windows-1250"):
            becomes(lambda: towns(server), ["Cluj", "Arad", "Brăila"], "the row in the named encoding")


def test_encodings_a_listener_names_its_own() -> None:
    kinds = {"lines": ("lines", "utf-8"), "syslog": ("syslog", "utf-8"), "lines2": ("lines", "windows-1250"),
             "syslog2": ("syslog", "windows-1250")}
    tables = (f'{{ address = "127.0.0.1:0", stream = "{name}", format = "{kind}", encoding = "{encoding}" }}'
              for name, (kind, encoding) in kinds.items())
    with Server(env={"WEIR_TCP_LISTENERS": f"[{', '.join(tables)}]"}) as server:
        for name, (kind, encoding) in kinds.items():
            server.sql(f"CREATE STREAM {name} (message TEXT) PARTITIONS 1")
            form = '{"message":"%s"}\n' if kind == "lines" else "<13>1 - - - - - - %s\n"
            with socket.create_connection(("127.0.0.1", port_of(server, name))) as connection:
                connection.sendall((form % "Brăila" + form % "Cluj").encode("cp1250"))
            want = [["Cluj"]] if encoding == "utf-8" else [["Brăila"], ["Cluj"]]
            becomes(lambda: server.sql(f"SELECT message FROM {name} ORDER BY 1"), want, name)
            if encoding == "utf-8":
                assert b"Br\xe3ila" in letters(server, name)[0]
                assert 'encoding = "windows-1252"' in server.sql(f"SELECT message FROM {name}_dead_letters")[0][0]
        with socket.socket(type=socket.SOCK_DGRAM) as udp:
            for text in "Iaşi".encode("cp1250"), "Iaşi".encode("utf-8-sig"):
                udp.sendto(b"<13>1 - - - - - - " + text, ("127.0.0.1", port_of(server, "syslog2")))
        becomes(lambda: server.sql("SELECT count(*) FROM syslog2 WHERE message = 'Iaşi'"), [[2]], "the datagrams")


def test_encodings_copy_takes_the_option() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql(STREAM)

        def copy(options: str, data: bytes) -> str:
            try:
                with session.cursor().copy(f"COPY s FROM STDIN (FORMAT csv, HEADER{options})") as stream:
                    stream.write(data)
            except driver().Error as error:
                return f"{error.sqlstate} {error.diag.message_primary}"
            return ""
        refusal = copy("", TOWNS.encode("cp1250"))
        assert refusal.startswith("22021 row 2") and "(ENCODING 'windows-1252')" in refusal, refusal
        assert copy(", ENCODING 'WIN1250'", TOWNS.rstrip().encode("cp1250")) == ""
        assert copy("", TOWNS.encode("utf-16")) == ""
        for scrap in b"\xff\xfet", b"\xfe\xff":  # all that psql sends of such a file
            assert "psql cannot send UTF-16" in copy("", scrap)
        assert "carriage return" in copy("", TOWNS.replace("\n", "\r").encode())
        assert towns(server) == ["Cluj"] * 2 + ["Brăila"] * 2


def test_encodings_a_stored_source_gets_one_without_reading_its_files_again() -> None:
    with Folder() as files, Server(env=settings(None, drop=files.url)) as server:
        server.sql(STREAM)
        put_file(files.path + "/a.csv", TOWNS.encode("cp1250"))
        put_file(files.path + "/b.csv", b"town,n\nArad,3\n")
        create = "CREATE SOURCE drops FROM drop('*.csv') INTO s"
        server.sql(create)
        becomes(lambda: towns(server), ["Arad"], "the file that is UTF-8")
        becomes(lambda: "ALTER SOURCE drops ENCODING 'windows-1252'" in source_errors(server), True, "the advice")
        assert "line 3 is not UTF-8" in source_errors(server)
        script = f"{STREAM}; {create} ENCODING 'windows-1250'"
        assert applies(server, script) == ["ALTER SOURCE drops ENCODING 'windows-1250'"]
        becomes(lambda: towns(server), ["Cluj", "Brăila", "Arad"], "the file that waited")
        becomes(lambda: server.sql("SELECT error FROM sys.source_errors"), [], "the list without that file")
        assert applies(server, script) == [] and "ENCODING 'windows-1250'" in definitions(server)
        for clause, why in [("ENCODING 'utf-7'", b"windows-1250 to"), ("FORMAT PARQUET ENCODING 'gbk'", b"text files"),
                            ("FOLLOW ENCODING 'utf-16'", b"UTF-16"), ("FORMAT CSV EACH '$.a'", b"JSON files"),
                            ("EACH 'a b'", b"$.Records")]:
            assert why in server.sql_answer(f"CREATE SOURCE other FROM drop('*') INTO s {clause}")[2], clause


def test_encodings_a_following_source_keeps_its_position() -> None:
    with Folder() as files, Server(env=settings(None, drop=files.url)) as server:
        server.sql(STREAM)
        append(files.path + "/a.json", LINES.encode("cp1250"))
        server.sql("CREATE SOURCE logs FROM drop('*.json') INTO s FOLLOW")
        becomes(lambda: letters(server), [BAD_LINE], "the dead letter")
        becomes(lambda: "ALTER SOURCE logs ENCODING" in source_errors(server), True, "the advice")
        server.sql("PAUSE SOURCE logs")
        server.sql("ALTER SOURCE logs ENCODING 'windows-1250'")
        server.sql("RESUME SOURCE logs")
        append(files.path + "/a.json", BAD_LINE + b"\n")
        becomes(lambda: towns(server), ["Cluj", "Brăila"], "the new line")


def test_encodings_the_mark_of_a_followed_file_wins_at_every_position() -> None:
    with Folder() as files, Server(env=settings(None, drop=files.url)) as server:
        server.sql(STREAM)
        append(files.path + "/a.json", LINES.encode("utf-8-sig"))
        server.sql("CREATE SOURCE logs FROM drop('*.json') INTO s FOLLOW")
        becomes(lambda: towns(server), ["Cluj", "Brăila"], "the first lines")
        server.sql("ALTER SOURCE logs ENCODING 'windows-1250'")
        server.kill()
        server.start()
        append(files.path + "/a.json", '{"town":"Iaşi","n":3}\n'.encode())
        append(files.path + "/b.json", '{"town":"Galaţi","n":4}\n'.encode("utf-8-sig"))
        append(files.path + "/c.json", '{"town":"Piteşti","n":5}\n'.encode("cp1250"))
        becomes(lambda: towns(server), ["Cluj", "Brăila", "Iaşi", "Galaţi", "Piteşti"], "the later lines")


def test_encodings_dead_letters_are_resent_in_the_named_one() -> None:
    with Server() as server:
        server.sql(STREAM)
        server.post("s", LINES.encode("cp1250"))
        for options in ["utf-16"], ["utf-7"], ["cp1250", "--set", "n=1"]:
            told = server.cli("dead-letters", "resend", "s", "--encoding", *options)
            assert told.returncode != 0 and b"encoding" in told.stderr and towns(server) == ["Cluj"], told
        for _ in range(2):
            told = server.cli("dead-letters", "resend", "s", "--encoding", "windows-1250")
            assert told.returncode == 0 and towns(server) == ["Cluj", "Brăila"], told
        server.sql("CREATE STREAM log (message TEXT)")
        server.cli("produce", "log", "--format", "raw", input="東京\n表n\n".encode("cp932"))  # 表 ends with 0x5C
        told = server.cli("dead-letters", "resend", "log", "--encoding", "sjis")
        assert told.returncode == 7 and server.sql("SELECT message FROM log") == [["東京"]], told


def test_a_source_with_each_reads_the_records_of_gzipped_envelopes() -> None:
    with Folder() as files, Server(env=settings(None, drop=files.url)) as server:
        server.sql(STREAM)
        envelopes = {"a": {"Records": [{"town": "Cluj", "n": 1}, {"town": "Brăila", "n": 2}]}, "b": {"Records": []},
                     "c": {"Records": [{"town": "Arad", "n": 3}]}, "digest": {"logFiles": []}}
        for name, envelope in envelopes.items():
            put_file(f"{files.path}/{name}.json.gz", gzip.compress(json.dumps(envelope).encode()))
        server.sql("CREATE SOURCE trail FROM drop('*.json.gz') INTO s EACH '$.Records'")
        becomes(lambda: "digest.json.gz" in source_errors(server), True, "the file without the array")
        assert towns(server) == ["Cluj", "Brăila", "Arad"] and "b.json.gz" not in source_errors(server)
        server.kill()
        server.start()
        put_file(f"{files.path}/e.json.gz", gzip.compress(b'{"Records":[{"town":"Deva","n":4}]}'))
        becomes(lambda: towns(server), ["Cluj", "Brăila", "Arad", "Deva"], "a file after a restart")
        assert "EACH '$.Records'" in definitions(server)


def test_a_sources_encoding_and_each_wait_for_format_11(tmp_path: pathlib.Path) -> None:
    unpack(LAST_RELEASE, "clean", f"{tmp_path}/d")
    held = {"WEIR_STORAGE_HOLD_FORMAT": "true"}
    with Folder() as files, Server(data=str(tmp_path), env=settings(None, drop=files.url) | held) as server:
        server.sql(STREAM)
        for clause in "ENCODING 'gbk'", "EACH '$.Records'":
            assert b"format 11" in server.sql_answer(f"CREATE SOURCE drops FROM drop('*') INTO s {clause}")[2]
