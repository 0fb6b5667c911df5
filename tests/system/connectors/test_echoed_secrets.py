"""A server that quotes the request that it refuses must not put a connection's secret into an error."""
import base64
import tempfile
from pathlib import Path

from support.harness import Server, wait_for
from support.services import Service
from support.targets import settings


def test_a_password_that_clickhouses_address_echoes_is_hidden() -> None:
    password = "correct horse"
    with Service(lambda request: (401, {"got": request.headers["Authorization"]}, {})) as proxy, \
            tempfile.TemporaryDirectory(prefix="weir-test-") as folder, \
            Server(env=settings(folder, house=(f"clickhouse://ann@127.0.0.1:{proxy.port}/shop", password))) as server:
        server.sql("CREATE STREAM s (n INTEGER)")
        server.sql("INSERT INTO s VALUES (1)")
        tested = server.request("POST", "/v1/connections/house/test")[2].decode()
        assert "Basic (hidden)" in tested, tested
        server.sql("CREATE SINK k FROM s INTO house('t')")
        wait_for(lambda: "Basic (hidden)" in str(server.sql("SELECT * FROM sys.sinks")), "the sink's error")
        sent = base64.b64encode(f"ann:{password}".encode()).decode()
        assert proxy.requests[0].headers["Authorization"] == "Basic " + sent
        assert sent[8:-4] not in str([tested, server.sql("SELECT * FROM sys.sinks"), Path(server.log.name).read_text()])
