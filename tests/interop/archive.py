#!/usr/bin/env python3
"""The archive in a real S3 server, which is started here, on loopback.

usage: archive.py path/to/weir [name-part ...]

It needs SeaweedFS's `weed` in PATH (conda-forge: seaweedfs) and boto3 from PyPI. One test needs `mongod` and pymongo.
What is missing is skipped.
"""
import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from connectors import S3, Mongo  # noqa: E402
from support import harness  # noqa: E402
from support.archives import (Vault, loses_only_the_last_uploads,  # noqa: E402
                              survives_a_drop_and_the_loss_of_all_disks, wait_for_alert, wait_for_state)
from support.harness import Server, wait_for  # noqa: E402
from support.networks import FlakyHttp  # noqa: E402
from support.restores import go_on_without_a_gap  # noqa: E402
from support.scripts import run_all  # noqa: E402
from support.three_nodes import STREAM, events  # noqa: E402

COUNT = "SELECT count(*) FROM s"


def test_a_killed_leader_a_drop_and_wiped_disks():
    with S3() as s3, Vault(s3.url, every="2s") as vault:
        survives_a_drop_and_the_loss_of_all_disks(vault)


def test_a_kill_of_all_nodes_loses_only_the_last_seconds():
    with S3() as s3, Vault(s3.url, every="2s") as vault:
        loses_only_the_last_uploads(vault)


def test_an_undo_of_a_drop_and_a_delete():
    with S3() as s3, Vault(s3.url) as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        server.sql(STREAM)
        for first in range(0, 30_000, 10_000):  # more than one step of an undo holds
            assert server.post("s", events(range(first, first + 10_000)))[0] == 200
        query = "SELECT count(*), count(DISTINCT id), sum(n) FROM s"
        before = server.sql(query)
        for mistake, count in ("DROP STREAM s", 30_000), ("DELETE FROM s WHERE n % 3 > 0 FORGET IDS", 20_000):
            server.sql(mistake)
            assert vault.undo(server, "s")[1]["s"][0] == count and server.sql(query) == before


def test_a_slow_bucket_stops_no_ingest_and_raises_the_alert():
    with S3() as s3, Vault(s3.url) as vault, Server(env=vault.env) as server:
        server.sql(STREAM)
        vault.wait_for(server)
        s3.process.send_signal(signal.SIGSTOP)
        try:
            for number in range(50):
                assert server.post("s", events([number]))[0] == 200
            wait_for(lambda: server.metric("weir_archive_lag_seconds") > 2, "the lag")
            wait_for_alert(server, True)
        finally:
            s3.process.send_signal(signal.SIGCONT)
        vault.wait_for(server)
        wait_for_alert(server, False)
        assert not vault.rows("gap") and vault.restored(COUNT) == [[50]]


def test_a_flaky_then_dead_bucket_and_a_flipped_bit():
    with S3() as s3, FlakyHttp(s3.port) as proxy, \
            Vault((s3.url[0].replace(s3.endpoint, proxy.url), s3.secret)) as vault:
        with Server(env=vault.env) as server:
            wait_for_state(server, "running")
            server.sql(STREAM)
            for number in range(3):
                assert server.post("s", events([number]))[0] == 200
                vault.wait_for(server)
            s3.stop()
            assert server.post("s", events([3]))[0] == 200
            wait_for_alert(server, True)
            s3.start()
            vault.wait_for(server)
        assert proxy.met and vault.restored(COUNT) == [[4]]
        keys = [one["Key"] for one in s3.client.list_objects_v2(Bucket="lake")["Contents"]]
        for key in [key for key in keys if "/log/" in key][-2], next(key for key in keys if "/pieces/" in key):
            body = s3.client.get_object(Bucket="lake", Key=key)["Body"].read()
            s3.client.put_object(Bucket="lake", Key=key, Body=body[:20] + bytes([body[20] ^ 1]) + body[21:])
            assert "is damaged" in vault.run("verify", code=1) and "is damaged" in vault.restore(code=1)[1]
            s3.client.delete_object(Bucket="lake", Key=key)
            assert "is missing" in vault.run("verify", code=1) and "is missing" in vault.restore(code=1)[1]
            s3.client.put_object(Bucket="lake", Key=key, Body=body)
        vault.run("verify")


def test_an_entry_of_60_mib_that_does_not_compress_well():
    with S3() as s3, Vault(s3.url) as vault:
        with Server(env=vault.env) as server:
            server.sql("CREATE STREAM s (text TEXT)")
            vault.wait_for(server)
            events = "".join(f'{{"text":"{os.urandom(250_000).hex()}"}}\n' for _ in range(120))
            assert server.post("s", events)[0] == 200
            vault.wait_for(server)
        assert vault.restored("SELECT sum(length(text)) FROM s") == [[60_000_000]]


def test_a_sink_to_mongodb_goes_on_after_a_restore():
    with Mongo() as mongo:
        go_on_without_a_gap([], mongo=mongo)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"  # the S3 clients ask only the server that the test starts
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], sys.argv[2:]))
