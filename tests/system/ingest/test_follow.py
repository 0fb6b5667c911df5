"""Files that grow, rotate or cannot be read: `weir produce --follow`, and sources with and without FOLLOW."""
import contextlib
import gzip
import http.client
import http.server
import os
import shutil
import signal
import tempfile
import threading
import urllib.parse

from support.commands import append, following
from support.connectors import put_file
from support.harness import Server, wait_for
from support.targets import Folder, becomes, settings, workers_of


def compress(path):
    with open(path, "rb") as file:
        append(path + ".gz", gzip.compress(file.read()))
    os.remove(path)


def source_errors(server):
    return dict(server.sql("SELECT key, error FROM sys.source_errors"))


@contextlib.contextmanager
def local_http(handler):
    """`handler` gets a request, and returns a status and a body, or None to hang up."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def answer(self):
            if (response := handler(self)) is not None:
                self.send_response(response[0])
                self.send_header("Content-Length", str(len(response[1])))
                self.end_headers()
                self.wfile.write(response[1])
        do_GET = do_POST = answer

        def log_message(self, *_):
            pass
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def test_follow_stores_each_line_once():
    """rule: a followed line is stored once: through lost responses, kills, an outage and rotation"""
    loses, lost = threading.Event(), []

    def proxy(request):
        body, is_lost = request.rfile.read(int(request.headers["Content-Length"] or 0)), loses.is_set()
        try:
            status, _, answer = server.request(request.command, request.path, body, dict(request.headers))
        except (OSError, http.client.HTTPException):
            is_lost = True
        return lost.append(body) if is_lost else (status, answer)

    def stored():
        return dict(server.sql("SELECT message, count(*) FROM s GROUP BY 1"))
    with tempfile.TemporaryDirectory() as folder, Server() as server, local_http(proxy) as url:
        log = folder + "/app.log"
        words = (url, folder, log, "--format", "raw", "--batch", "7")
        server.sql("CREATE STREAM s (message TEXT)")
        append(log, b"same\n" * 20 + b"ha")
        with following(*words):
            becomes(stored, {"same": 20}, "the first lines")
            loses.set()
            append(log, b"lf\n" + b"same\n" * 20)
            wait_for(lambda: len(lost) >= 2, "a request that is stored, and is sent again")
        os.rename(log, log + ".2")
        compress(log + ".2")
        append(log + ".1", b"same\n" * 20)
        append(log, b"new\n" + b"same\n" * 20)
        loses.clear()
        with following(*words) as process:
            becomes(stored, {"same": 80, "half": 1, "new": 1}, "two rotations while it was down")
            server.kill()
            lost.clear()
            append(log, b"same\n" * 20)
            wait_for(lambda: lost, "a request without a server")
            shutil.copy(log, log + "-20260131")
            os.truncate(log, 0)
            append(log, b"last\n")
            server.start()
            becomes(stored, {"same": 100, "half": 1, "new": 1, "last": 1}, "copytruncate during an outage")
            process.terminate()
            assert process.wait(30) == 0, process.stderr.read()


def test_follow_reads_json_line_by_line_and_refuses_what_it_cannot_follow():
    with tempfile.TemporaryDirectory() as folder, Server() as server:
        server.sql("CREATE STREAM s (t TEXT)")
        append(folder + "/a.json", b'{"t":"caf\xe9"}\n[{"t":\n{"t":"caf\xc3\xa9"}\n')
        with following(f"http://127.0.0.1:{server.port}", folder, folder + "/*.json") as process:
            becomes(lambda: server.sql("SELECT t FROM s"), [["café"]], "the good line")
            assert server.sql("SELECT count(*) FROM s_dead_letters") == [[2]]
            append(folder + "/b.json", "{}\n".encode("utf-16"))
            assert process.wait(30) == 1 and "UTF-16 cannot be followed" in process.stderr.read()
        for words in [], ["-"], [folder], [folder + "/a.json", "--dry-run"]:
            done = server.cli("produce", "s", "--follow", *words)
            assert done.returncode == 2 and b"--follow" in done.stderr, done


def test_follow_a_source_reads_what_is_appended():
    with Folder() as files, local_http(lambda _: None) as url, \
            Server(env=settings(None, drop=files.url, s3=f"s3://key@lake?endpoint={url}")) as server:
        path = files.path + "/orders.csv"
        append(path, b"id,total\no1,5\no2,12")
        server.sql("CREATE STREAM s (id TEXT, total REAL)")
        server.sql("CREATE SOURCE orders FROM drop('orders.csv') INTO s FOLLOW")
        assert b"only for files in a folder" in server.sql_answer("CREATE SOURCE b FROM s3('a') INTO s FOLLOW")[2]

        def stored():
            return server.sql("SELECT id, total FROM s ORDER BY id")
        becomes(stored, [["o1", 5]], "the whole rows")
        for pid in workers_of(server.pid()):
            os.kill(pid, signal.SIGKILL)
        append(path, b"34.50\n")
        becomes(stored, [["o1", 5], ["o2", 1234.5]], "the rest of the row")
        server.kill()
        append(path, b"o3,1\n")
        os.rename(path, path + ".1")
        compress(path + ".1")
        append(path, b"total,id\n2,o4\n")
        server.start()
        becomes(stored, [["o1", 5], ["o2", 1234.5], ["o3", 1], ["o4", 2]], "a rotation while it was down")
        assert source_errors(server) == {}


def test_follow_a_source_reports_a_rotation_into_another_folder():
    with Folder() as files, Server(env=settings(None, drop=files.url)) as server:
        os.mkdir(files.path + "/old")
        for name in "a", "b":
            append(f"{files.path}/{name}.log", b"first\n")
        server.sql("CREATE STREAM s (message TEXT)")
        server.sql("CREATE SOURCE logs FROM drop('*.log') INTO s FORMAT RAW FOLLOW")
        becomes(lambda: server.sql("SELECT count(*) FROM s"), [[2]], "the first lines")
        server.sql("PAUSE SOURCE logs")
        wait_for(lambda: not workers_of(server.pid()), "the pause")
        os.rename(files.path + "/a.log", files.path + "/old/a.log.2")
        append(files.path + "/old/a.log.1", b"unseen\n")
        append(files.path + "/a.log", b"new\n")
        os.rename(files.path + "/b.log", files.folder + "/b.log.1")
        server.sql("RESUME SOURCE logs")
        becomes(lambda: sorted(source_errors(server)), ["a.log", "b.log"], "the reports")
        errors = source_errors(server)
        assert "old/a.log.2" in errors["a.log"] and "lines may be missing" in errors["a.log"], errors
        assert "another folder" in errors["b.log"] and "gzip or zstd" in errors["b.log"], errors


def test_follow_a_source_names_what_it_does_not_read():
    binaries = {"a.parquet": (b"PAR1\x15\x04\n\0", "Parquet"), "a.avro": (b"Obj\x01\x04\n", "Avro"),
                "a.xlsx": (b"PK\x03\x04\x14\0\nxl/workbook.xml", ".xlsx"),
                "a.avro.gz": (gzip.compress(b"Obj\x01\x04\n"), "Avro")}
    with Folder() as files, Server(env=settings(None, drop=files.url)) as server:
        os.makedirs(files.path + "/_temporary/0")
        put_file(files.path + "/_temporary/0/part", b'{"n":1}\n')
        put_file(files.path + "/z", b'{"n":2}\n')
        os.symlink("z", files.path + "/link")
        os.symlink(files.folder, files.path + "/folder")
        server.sql("CREATE STREAM s (n INTEGER)")
        for name, (content, said) in binaries.items():
            put_file(f"{files.path}/{name}", content)
            done = server.cli("produce", "s", f"{files.path}/{name}")
            assert done.returncode == 1 and said in done.stderr.decode(), done
        server.sql("CREATE SOURCE drops FROM drop('**/*') INTO s")
        becomes(lambda: server.sql("SELECT n FROM s"), [[2]], "the finished file")
        os.rename(files.path + "/_temporary/0/part", files.path + "/part")
        append(files.path + "/z", b'{"n":3}\n')
        becomes(lambda: server.sql("SELECT n FROM s WHERE n < 3 ORDER BY n"), [[1], [2]], "the moved file")
        want = {"link": "symbolic link", "folder": "symbolic link", "z": "FOLLOW",
                **{name: said for name, (_, said) in binaries.items()}}
        becomes(lambda: {key: want[key] in error for key, error in source_errors(server).items()},
                dict.fromkeys(want, True), "the errors")
        assert server.sql("SELECT count(*) FROM s_dead_letters") == [[0]]


def test_follow_an_archived_object_holds_up_no_other():
    """No server that tests can run archives objects, so this one answers as S3 does."""
    objects, restored = {"a": b'{"n":1}', "b\tc": b'{"n":2}', "d +\x01": b'{"n":3}'}, threading.Event()

    def s3(request):
        key = urllib.parse.unquote(request.path.removeprefix("/lake/"))
        if key.startswith("?"):
            items = "".join(f"<Contents><Key>{urllib.parse.quote_plus(name)}</Key><ETag>&#34;1&#x22;</ETag>"
                            "<Size>7</Size></Contents>" for name in objects)
            return 200, f"<IsTruncated>false</IsTruncated><EncodingType>url</EncodingType>{items}".encode()
        if key == "a" and not restored.is_set():
            return 403, b"<Error><Code>InvalidObjectState</Code><Message>Not valid</Message></Error>"
        return (200, objects[key]) if request.headers["If-Match"] == '"1"' else (412, b"")
    with tempfile.TemporaryDirectory() as folder, local_http(s3) as url, \
            Server(env=settings(folder, lake=(f"s3://key@lake?endpoint={url}", "a-secret"))) as server:
        server.sql("CREATE STREAM s (n INTEGER)")
        server.sql("CREATE SOURCE drops FROM lake('*') INTO s")
        becomes(lambda: server.sql("SELECT n FROM s ORDER BY n"), [[2], [3]], "the other objects")
        assert "archived" in source_errors(server)["a"]
        restored.set()
        server.sql("RESUME SOURCE drops")
        becomes(lambda: server.sql("SELECT n FROM s ORDER BY n"), [[1], [2], [3]], "the restored object")


def test_follow_a_malformed_row_costs_only_its_line_on_every_way_in():
    first = b'id,v\n0,a,b\n1,"open\n2,x\n3,"two\nlines"\n4,"open\n5,x\n6",y\n'
    rest = b'7,"open\n8,"a, b"\n9,y\n'
    rows = [["2", "x"], ["3", "two\nlines"], ["5", "x"], ['6"', "y"], ["8", "a, b"], ["9", "y"]]
    letters = [['["0","a","b"]']] + [[f'["{n}","\\"open"]'] for n in (1, 4, 7)]
    with Folder() as files, Server(env=settings(None, drop=files.url)) as server:
        put_file(files.path + "/whole.csv", first + rest)
        append(files.path + "/grows.csv", first)
        for name in "http", "plain", "once", "grown", "s":
            server.sql(f"CREATE STREAM {name} (id TEXT, v TEXT) PARTITIONS 1")
        server.sql("CREATE SOURCE a FROM drop('whole.csv') INTO once")
        server.sql("CREATE SOURCE b FROM drop('grows.csv') INTO grown FOLLOW")
        assert server.post("http", (first + rest).decode(), "text/csv")[1]["rejected"] == 4
        done = server.cli("produce", "plain", files.path + "/whole.csv")
        assert done.returncode == 7 and b"4 bad_csv" in done.stderr, done

        def stored(name):
            return server.sql(f"SELECT id, v FROM {name} ORDER BY _offset")
        with following(f"http://127.0.0.1:{server.port}", files.folder, files.path + "/grows.csv", "--format", "csv"):
            becomes(lambda: [stored("grown"), stored("s")], [rows[:4]] * 2, "the first rows")
            append(files.path + "/grows.csv", rest)
            for name in "http", "plain", "once", "grown", "s":
                becomes(lambda: stored(name), rows, name)
                becomes(lambda: server.sql(f"SELECT raw FROM {name}_dead_letters ORDER BY raw"),
                        [] if name == "plain" else letters, name + "'s dead letters")
        becomes(lambda: server.sql("SELECT refused FROM sys.sources"), [[4], [4]], "the counts")
