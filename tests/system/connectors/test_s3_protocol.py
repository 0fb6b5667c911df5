"""Stores that list in pages of the first version of ListObjects, or that refuse an upload before they have read it."""
import contextlib
import socket
import struct
import tempfile
import urllib.parse
from collections.abc import Iterator
from typing import Any

import pytest

from support.archives import Vault
from support.harness import Server
from support.networks import Listener, Metadata, Store
from support.sinks import connections, has_written, private_file, sink_says
from support.targets import becomes, settings

STREAM = "CREATE STREAM s (n INTEGER)"


class PagedStore(Store):
    """Lists three keys at a time, and gives no token. `flaw` makes its listing wrong in one way."""
    flaw = ""

    def answer(self, request: Any) -> Any:
        answer = super().answer(request)
        url = urllib.parse.urlsplit(request.path)
        if url.path != self.bucket_path or answer[0] != 200:
            return answer
        query = dict(urllib.parse.parse_qsl(url.query))
        if "marker" in query and "list-type" in query:
            return 400, "<Error><Code>InvalidArgument</Code></Error>"
        marker = "" if self.flaw in ("no marker", "same token") else query.get("marker", "")
        files = sorted(item for item in self.under(query.get("prefix", "")).items() if item[0] > marker)
        items = "".join(f"<Contents><Key>{urllib.parse.quote_plus(key)}</Key><Size>{len(content)}</Size></Contents>"
                        for key, content in files[:0 if self.flaw == "no keys" else 3])
        token = "<NextContinuationToken>t</NextContinuationToken>" if self.flaw == "same token" else ""
        page = (f'<?xml version="1.0"?><ListBucketResult><IsTruncated>{str(len(files) > 3).lower()}</IsTruncated>'
                f"<EncodingType>url</EncodingType>{token}{items}</ListBucketResult>")
        return 200, page[:page.rindex("<Contents>")] if self.flaw == "cut off" else page


def url_of(store: Store) -> tuple[str, str]:
    return f"s3://weir@lake?endpoint={store.url}", store.secrets["weir"]


@contextlib.contextmanager
def reading(flaw: str) -> Iterator[Server]:
    with tempfile.TemporaryDirectory() as folder, PagedStore() as store, \
            Server(env=settings(folder, lake=url_of(store))) as server:
        store.flaw = flaw
        store.files = {f"in/é +&{n}": b'{"n":%d}\n' % n for n in range(10)}
        server.sql(STREAM)
        server.sql("CREATE SOURCE drops FROM lake('in/*') INTO s")
        yield server


def test_s3_a_listing_without_a_token_goes_on_by_marker() -> None:
    with reading("") as server:
        becomes(lambda: server.sql("SELECT n FROM s ORDER BY n"), [[n] for n in range(10)], "each file once")


@pytest.mark.parametrize("flaw, words", [("no marker", "ignores the marker"), ("no keys", "neither a token nor keys"),
                                         ("same token", "repeats its continuation token"),
                                         ("cut off", "does not answer as S3 does")])
def test_s3_a_listing_that_cannot_be_finished_fails(flaw: str, words: str) -> None:
    with reading(flaw) as server:
        becomes(lambda: words in server.sql("SELECT error FROM sys.sources")[0][0], True, words)


def test_s3_a_restore_reads_all_pages_of_a_listing_or_fails() -> None:
    with PagedStore() as store, Vault(url_of(store)) as vault:
        with Server(env=vault.env) as server:
            server.sql(STREAM)
            for n in range(8):
                server.sql(f"INSERT INTO s VALUES ({n})")
                vault.wait_for(server)
        assert vault.restored("SELECT count(*) FROM s") == [[8]]
        store.flaw = "no marker"
        assert "is not complete" in vault.restore(code=1)[1]


@pytest.mark.costly
def test_s3_gives_its_reason_when_it_refuses_a_large_upload_early() -> None:
    heads: list[bytes] = []

    def refuse(client: socket.socket, *_: Any) -> None:
        heads.append(client.recv(65536))
        body = b"<Error><Code>AccessDenied</Code><Message>no s3:PutObject</Message></Error>"
        client.sendall(b"HTTP/1.1 403 Forbidden\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # closing resets it
        client.close()

    with tempfile.TemporaryDirectory() as folder, Listener(refuse) as store, \
            Server(env=settings(folder, lake=(f"s3://weir@lake?endpoint={store.url}", "secret"))) as server:
        server.sql(STREAM)
        for _ in range(5):
            assert server.post("s", f'{{"n":1,"text":"{"x" * 400_000}"}}\n' * 10)[0] == 200
        server.sql("CREATE SINK a FROM s INTO lake('out') FORMAT NDJSON EVERY 1s")
        sink_says(server, "error", "403 AccessDenied: no s3:PutObject")
        uploads = [head for head in heads if not head.startswith(b"GET")]
        assert uploads and all(head.endswith(b"Expect: 100-continue\r\n\r\n") for head in uploads)


def test_s3_asks_again_when_sts_throttles() -> None:
    class Throttling(Metadata):
        throttled = 0

        def answer(self, request: Any) -> Any:
            if request.command == "POST" and self.throttled < 2:
                self.throttled += 1
                return 400, "<ErrorResponse><Error><Code>Throttling</Code></Error></ErrorResponse>"
            return super().answer(request)

    with tempfile.TemporaryDirectory() as folder, Store() as store, Throttling(store) as cloud:
        private_file(folder + "/config", "[default]\nrole_arn = writer\ncredential_source = Ec2InstanceMetadata\n")
        tables = connections(lake={"url": "s3://lake", "use_environment": True})
        with Server(env=cloud.variables(folder, **tables)) as server:
            server.sql(STREAM)
            server.sql("INSERT INTO s VALUES (1)")
            server.sql("CREATE SINK a FROM s INTO lake('out') EVERY 10ms")
            has_written(server, "a", 1)
            # The first listing and the upload each search for keys once.
            assert cloud.throttled == 2 and cloud.asked.count("/latest/api/token") == 2
