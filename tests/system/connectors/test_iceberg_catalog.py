"""The Iceberg REST catalog under /iceberg."""
import functools
import hashlib
import http.server
import json
import os
import pathlib
import threading

from support.harness import Server
from support.sharded import Sharded
from support.targets import Folder, becomes, events, settings

TABLES = "namespaces/lake/tables"


def ask(node, path, method="GET", key="analyst"):
    for _ in range(6):  # on a loaded machine a request can run out of time
        status, _, body = node.request(method, "/iceberg/v1/" + path, None, {"Authorization": "Bearer " + key})
        if status != 503:
            break
    return status, json.loads(body) if body else None


def refusal(node, path, **more):
    status, body = ask(node, path, **more)
    assert body["error"]["code"] == status and body["error"]["message"], body
    return status, body["error"]["type"]


def test_iceberg_catalog_has_the_tables_of_all_shards_on_every_node():
    with Folder() as files, Sharded((3, 1), env=settings(None, lake=files.url, hook="http://127.0.0.1:1/")) as cluster:
        cluster.start()
        first = cluster.nodes[0]
        for shard, name in enumerate("ab"):
            first.sql(f"CREATE STREAM {name} (n INTEGER) SHARD {shard}")
            first.sql(f"CREATE SINK \"{name}-1\" FROM {name} INTO lake('it''s/{name}') FORMAT ICEBERG EVERY 10ms")
        first.sql("CREATE SINK plain FROM a INTO lake('FORMAT iceberg')")
        for total, nodes in (10, [first]), (20, cluster.nodes):
            for name in "ab":
                assert first.post(name, events(range(10)))[0] == 200
            becomes(lambda: first.sql("SELECT written FROM sys.sinks WHERE name <> 'plain'"), [[total]] * 2, "sinks")
            for node in nodes:
                assert ask(node, "namespaces") == (200, {"namespaces": [["lake"]]})
                assert ask(node, TABLES)[1]["identifiers"] == [{"namespace": ["lake"], "name": f"{n}-1"} for n in "ab"]
                for name in "ab":
                    table = ask(node, f"{TABLES}/{name}%2D1?snapshots=all")[1]
                    assert table["metadata"]["location"] == f"{files.url}/it's/{name}" and table["config"] == {}
                    assert table["metadata"]["snapshots"][-1]["summary"]["total-records"] == str(total)
        first.sql('DROP SINK "b-1"')
        for name in "b-1", "plain":
            assert refusal(first, f"{TABLES}/{name}") == (404, "NoSuchTableException")


def test_iceberg_catalog_only_reads_and_gives_readers_their_own_key_for_the_bucket():
    class Bucket(http.server.SimpleHTTPRequestHandler):
        def log_message(self, *_):
            pass

    with Folder() as files:
        folder = pathlib.Path(files.path)
        (folder / "bucket/t/metadata").mkdir(parents=True)
        (folder / "bucket/t/metadata/version-hint.text").write_text("7")
        (folder / "bucket/t/metadata/v7.metadata.json").write_text('{"current-snapshot-id": 9223372036854775807}')
        for name in "writes", "reads":
            (folder / name).write_text("secret-that-" + name)
            os.chmod(folder / name, 0o600)
        bucket = http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Bucket, directory=files.path))
        threading.Thread(target=bucket.serve_forever, daemon=True).start()
        endpoint = f"http://127.0.0.1:{bucket.server_port}"
        keys = [("ops", "admin", ""), ("analyst", "reader", ""), ("shop", "reader", ":s"), ("app", "sender", "")]
        env = {"WEIR_AUTH_KEYS": ",".join(f"{name}:{role}:{hashlib.sha256(name.encode()).hexdigest()}{scope}"
                                          for name, role, scope in keys),
               "WEIR_CONNECTIONS": f'{{ lake = {{ url = "s3://w@bucket?region=here&endpoint={endpoint}", '
                                   f'secret_file = "{folder}/writes", reader_key_id = "r", '
                                   f'reader_secret_file = "{folder}/reads" }} }}'}
        with bucket, Server(env=env) as server:
            for statement in "CREATE STREAM s (n INTEGER)", "CREATE SINK t FROM s INTO lake('t') FORMAT ICEBERG":
                assert server.request("POST", "/v1/sql", statement, {"Authorization": "Bearer ops"})[0] == 200
            assert ask(server, TABLES + "/t") == (200, {
                "metadata-location": "s3://bucket/t/metadata/v7.metadata.json",
                "metadata": {"current-snapshot-id": 2**63 - 1},
                "config": {"s3.endpoint": endpoint + "/", "s3.region": "here", "client.region": "here",
                           "s3.path-style-access": "true", "s3.access-key-id": "r",
                           "s3.secret-access-key": "secret-that-reads"}})
            assert {line.split()[0] for line in ask(server, "config?warehouse=w")[1]["endpoints"]} == {"GET", "HEAD"}
            assert ask(server, "namespaces/lake") == (200, {"namespace": ["lake"], "properties": {}})
            assert ask(server, "namespaces?parent=lake") == (200, {"namespaces": []})
            assert ask(server, "namespaces/lake/views") == (200, {"identifiers": []})
            for path, status in ("namespaces/lake", 204), (TABLES + "/t", 204), (TABLES + "/u", 404):
                assert ask(server, path, "HEAD") == (status, None)
            assert ask(server, TABLES + "/t/metrics", "POST") == (204, None)
            for path, kind in [("namespaces/sea/tables", "NoSuchNamespace"), ("namespaces/lake/views/t", "NoSuchView"),
                               ("namespaces/lake%1Ft/tables/files", "NoSuchTable"), ("", "NotFound")]:
                assert refusal(server, path) == (404, kind + "Exception")
            assert refusal(server, "config", key="wrong") == (401, "NotAuthorizedException")
            for key, method in ("shop", "GET"), ("app", "GET"), ("ops", "POST"), ("ops", "DELETE"):
                assert refusal(server, TABLES + "/t", key=key, method=method) == (403, "ForbiddenException")
            bucket.shutdown()
