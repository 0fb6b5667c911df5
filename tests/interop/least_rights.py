#!/usr/bin/env python3
"""Sinks, sources and the archive in MinIO. Each has a user with only the rights that the manual lists for it.

usage: least_rights.py path/to/weir [name-part ...]

It needs `minio` and `mc` in PATH (conda-forge: minio-server, minio-client), and from PyPI boto3, duckdb and
pyiceberg[pyarrow]. Maven fetches Apache Iceberg's catalog. All servers are started here, on loopback.
"""
import gzip
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from connectors import S3, IcebergOnS3, module  # noqa: E402
from support import harness  # noqa: E402
from support.archives import Vault  # noqa: E402
from support.harness import Server, free_ports  # noqa: E402
from support.neighbours import program  # noqa: E402
from support.scripts import run_all  # noqa: E402
from support.sinks import has_written, sink_says, verify  # noqa: E402
from support.targets import STREAM, Program, becomes, events, settings, survives_faults  # noqa: E402
from warehouse_servers import IcebergCatalog  # noqa: E402

MANUAL = pathlib.Path(harness.ROOT, "web-ui", "manual", "connectors.md")


def listed_rights(use: str) -> list[str]:
    """The actions in the row of the manual's table that begins with these words."""
    section = MANUAL.read_text().split("## S3 rights")[1].split("\n## ")[0]
    row, = (line for line in section.splitlines() if line.startswith("| " + use))
    return re.findall(r"`(s3:\w+)`", row)


class Minio(S3):
    """`url` has a user with the rights of a sink of files. `client` and `access` have all rights."""

    def __init__(self) -> None:
        self.path, self.admin = (program(name, "none; conda-forge has minio-server and minio-client")
                                 for name in ("minio", "mc"))
        Program.__init__(self)
        self.endpoint, self.console = f"http://127.0.0.1:{self.port}", free_ports(1)[0]
        self.start()
        self.access = {"s3.endpoint": self.endpoint, "s3.region": "us-east-1", "s3.access-key-id": self.key,
                       "s3.secret-access-key": self.secret}
        self.client = module("boto3").client("s3", endpoint_url=self.endpoint, aws_access_key_id=self.key,
                                             aws_secret_access_key=self.secret, region_name="us-east-1")
        becomes(lambda: bool(self.client.create_bucket(Bucket="lake")), True, "the bucket")
        self.url = self.user("files", listed_rights("a sink of files"))

    def command(self) -> list[str]:
        return ["env", f"MINIO_ROOT_USER={self.key}", f"MINIO_ROOT_PASSWORD={self.secret}", "MINIO_UPDATE=off",
                "MINIO_BROWSER=off", self.path, "server", "data", "--certs-dir", "certs",
                "--address", f"127.0.0.1:{self.port}", "--console-address", f"127.0.0.1:{self.console}"]

    def user(self, name: str, actions: list[str]) -> tuple[str, str]:
        """Returns the URL and the secret of a new user, who has these rights below lake/weir/."""
        policy = pathlib.Path(self.folder, name + ".json")
        policy.write_text(json.dumps({"Version": "2012-10-17", "Statement": [
            {"Effect": "Allow", "Action": action,
             "Resource": "arn:aws:s3:::lake" + ("" if action == "s3:ListBucket" else "/weir/*")}
            for action in actions]}))
        env = os.environ | {"MC_HOST_here": self.endpoint.replace("//", f"//{self.key}:{self.secret}@")}
        for words in (["user", "add", "here", name, "secret-of-" + name],
                      ["policy", "create", "here", name, str(policy)],
                      ["policy", "attach", "here", name, "--user", name]):
            subprocess.run([self.admin, "--config-dir", self.folder + "/mc", "admin", *words], env=env, check=True,
                           capture_output=True)
        return f"s3://{name}@lake/weir?endpoint={self.endpoint}", "secret-of-" + name

    def uris(self, prefix: str) -> set[str]:
        pages = self.client.get_paginator("list_objects_v2").paginate(Bucket="lake", Prefix=prefix)
        return {"s3://lake/" + file["Key"] for page in pages for file in page.get("Contents", [])}


def test_sinks_survive_faults() -> None:
    with Minio() as minio:
        table = IcebergOnS3(minio)
        table.url = minio.user("iceberg", listed_rights("an Iceberg sink"))
        survives_faults({"parquet": minio, "iceberg": table})


def test_a_source_reads_more_files_than_one_page_lists() -> None:
    with Minio() as minio, \
            Server(env=settings(minio.folder, lake=minio.user("source", listed_rights("a source")))) as server:
        assert b"only sources work" in server.cli("connection", "test", "lake").stdout
        for n in range(1200):
            body = gzip.compress(events([n]).encode())
            minio.client.put_object(Bucket="lake", Key=f"weir/in/a b+ü&{n}.gz", Body=body)
        server.sql(STREAM)
        server.sql("CREATE SOURCE drops FROM lake('in/*.gz') INTO s")
        becomes(lambda: server.sql("SELECT count(*), count(DISTINCT n) FROM s"), [[1200, 1200]], "each file once")


def test_a_lossless_sink_is_verified_and_a_large_upload_names_the_missing_right() -> None:
    with Minio() as minio, Server(env=settings(minio.folder, lake=minio.user("whole", listed_rights("a lossless")),
                                               reads=minio.user("source", listed_rights("a source")))) as server:
        server.sql(STREAM)
        for n in range(5):
            assert server.post("s", events(range(10 * n, 10 * n + 10), note="x" * 400_000))[0] == 200
        server.sql("CREATE SINK a FROM s INTO reads('refused') FORMAT NDJSON EVERY 1s")
        sink_says(server, "error", "403 AccessDenied")
        server.sql("DROP SINK a")
        for name, clauses in ("large", "NDJSON"), ("whole", "RECORDS LOSSLESS"):
            server.sql(f"CREATE SINK {name} FROM s INTO lake('{name}') FORMAT {clauses} EVERY 1s")
            has_written(server, name, 50)
        assert verify(server, "whole") == {}


def test_the_archive_is_restored_by_a_user_who_only_reads() -> None:
    with Minio() as minio, Vault(minio.user("archive", listed_rights("the archive"))) as vault, \
            Vault(minio.user("restore", listed_rights("a source"))) as reader:
        with Server(env=vault.env) as server:
            server.sql(STREAM)
            server.post("s", events(range(100)))
            vault.wait_for(server)
        reader.run("verify")
        assert reader.restored("SELECT count(*) FROM s") == [[100]]


def test_duckdb_and_pyarrow_read_the_values_of_folders() -> None:
    shops = ["../x", "a=b c%41+", "Brăila", "NULL", "A", "a", None]
    with Minio() as minio, Server(env=settings(minio.folder, lake=minio.url)) as server, \
            tempfile.TemporaryDirectory() as folder:
        server.sql("CREATE STREAM s (ts TIMESTAMP, shop TEXT, n INTEGER) EVENT TIME ts")
        server.post("s", "".join(json.dumps({"ts": f"2026-01-31T0{n}:30:00Z", "shop": shop, "n": n}) + "\n"
                                 for n, shop in enumerate(shops)))
        server.sql("CREATE SINK a FROM s INTO lake('t') PARTITION BY (shop, HOUR) EVERY 100ms")
        has_written(server, "a", len(shops))
        for uri in minio.uris("weir/t/"):
            copy = pathlib.Path(folder, uri.removeprefix("s3://lake/weir/t/"))
            copy.parent.mkdir(parents=True, exist_ok=True)
            minio.client.download_file("lake", uri.removeprefix("s3://lake/"), str(copy))
        wanted = [(n, shop, shop, n) for n, shop in enumerate(shops)]
        files = f"read_parquet('{folder}/**/*.parquet', hive_partitioning = true)"
        assert sorted(module("duckdb").sql(f"SELECT n, shop, _own_shop, hour::int FROM {files}").fetchall()) == wanted
        rows = module("pyarrow.parquet").read_table(folder).to_pylist()
        assert sorted((row["n"], row["shop"], row["_own_shop"], row["hour"]) for row in rows) == wanted


def files_of(table: Any, snapshots: list[Any]) -> set[str]:
    manifests = {one.manifest_path: one for snapshot in snapshots for one in snapshot.manifests(table.io)}
    data = {entry.data_file.file_path for one in manifests.values() for entry in one.fetch_manifest_entry(table.io)}
    return {*(snapshot.manifest_list for snapshot in snapshots), *manifests, *data}


def commits_through_a_catalog(relation: str, commits: int) -> None:
    """Each commit adds a row to a stream, or replaces the one row of a table."""
    with Minio() as minio, IcebergCatalog("s3://lake/weir", minio.access) as catalog:
        storage, secret = minio.user("catalog", listed_rights("a sink through"))
        out = {"url": f"iceberg+http://127.0.0.1:{catalog.port}", "storage": storage, "storage_secret_file": secret}
        with Server(env=settings(minio.folder, out=out)) as server:
            server.sql(f"CREATE {relation} r (k INTEGER{' PRIMARY KEY' * (relation == 'TABLE')}, n INTEGER)")
            for n in range(commits):
                server.post("r", json.dumps({"k": 1, "n": n}))
                server.sql("CREATE SINK IF NOT EXISTS a FROM r INTO out('shop.t') FORMAT ICEBERG EVERY 10ms")
                has_written(server, "a", n + 1)
                if n == 2:
                    table = catalog.client.load_table("shop.t")
                    table.manage_snapshots().create_tag(table.current_snapshot().snapshot_id, "early").commit()
            server.sql("PAUSE SINK a")
            notes = {name: json.loads(text) for name, text in table.refresh().properties.items()
                     if name.startswith("weir.expired.")}
            assert sum(len(note["snapshots"]) for note in notes.values()) + len(table.snapshots()) == commits
            assert sum("/snap-" in uri for uri in minio.uris("weir/")) == commits, "nothing goes within the hour"
            with table.transaction() as change:
                change.set_properties({name: json.dumps(note | {"confirmed-at-ms": 1}) for name, note in notes.items()})
            server.sql("RESUME SINK a")
            snapshots = table.refresh().snapshots()
            wanted = files_of(table, snapshots)
            # An idle sink deletes for one second in five, so the test waits for as long as it makes progress.
            while left := len(minio.uris("weir/") - wanted):
                becomes(lambda: len(minio.uris("weir/") - wanted) <= left * 3 // 4, True, f"fewer than {left} files")
            assert minio.uris("weir/") == wanted
            assert len(snapshots) <= 500 and table.snapshot_by_name("early") and verify(server, "a") == {}
        for snapshot in snapshots:
            last = snapshot.sequence_number - 1
            # A stream's snapshot has hundreds of files, and the filter reads only the oldest and the newest.
            rows = table.scan(f"n IN (0, {last})", snapshot_id=snapshot.snapshot_id).to_arrow()["n"].to_pylist()
            assert sorted(rows) == sorted({last} if relation == "TABLE" else {0, last})


def test_catalog_has_only_named_files_after_1000_commits_of_a_table() -> None:
    commits_through_a_catalog("TABLE", 1000)


def test_catalog_has_only_named_files_after_1000_commits_of_a_stream() -> None:
    commits_through_a_catalog("STREAM", 1000)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"  # the S3 clients ask only the server that the test starts
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], sys.argv[2:]))
