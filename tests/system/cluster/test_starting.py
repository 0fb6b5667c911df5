"""What a node of a cluster does while it waits for the others or copies their data."""
import hashlib
import http.client
import json
import os
import pathlib
import signal

from support.harness import PATIENCE, wait_for
from support.three_nodes import Cluster, Node


def bearer(name: str) -> dict[str, str]:
    return {"Authorization": f"Bearer secret-of-{name}"}


def write_keys(path: pathlib.Path, *names: str) -> None:
    path.write_text("".join(f"{name}:admin:{hashlib.sha256(f'secret-of-{name}'.encode()).hexdigest()}\n"
                            for name in names))


def first_status_after_waiting(node: Node, key: str) -> int:
    """Asks without a pause, so that it would see a moment in which old keys count or the port is closed."""
    connection = http.client.HTTPConnection("127.0.0.1", node.port, timeout=PATIENCE)
    statuses = []

    def is_answered() -> bool:
        for _ in range(50):
            connection.request("GET", "/v1/cluster", headers=bearer(key))
            answer = connection.getresponse()
            answer.read()
            statuses.append(answer.status)
            if answer.status != 503:
                return True
        return False
    wait_for(is_answered, f"{node.name} serves", backs_off=False)
    connection.close()
    return statuses[-1]


def test_starting_a_waiting_node_is_alive_says_why_it_is_not_ready_and_keeps_a_sighup() -> None:
    with Cluster(headers=bearer("stays")) as cluster:
        keys = pathlib.Path(cluster.folder, "keys")
        for node in cluster.nodes:
            node.env["WEIR_AUTH_KEYS_FILE"] = str(keys)
        for round_, node in enumerate(cluster.nodes[:2]):
            # The first node waits for the founding of the cluster. The second waits to be replaced, and then copies.
            write_keys(keys, "stays", "goes")
            if round_ == 1:
                node.wipe()
                for other in cluster.others(node):
                    other.stop()
            node.start()
            node.wait_for_output("waiting: ")
            assert node.request("GET", "/livez")[::2] == (200, b"ok\n")
            assert node.request("HEAD", "/livez?verbose")[::2] == (200, b"")
            for method, path, body in ("GET", "/readyz", None), ("POST", "/v1/streams/s/events", b"{}" * 100_000):
                status, headers, answer = node.request(method, path, body)
                assert status == 503 and "retry-after" in headers and json.loads(answer)["detail"] in node.output()

            write_keys(keys, "stays")
            os.kill(node.process.pid, signal.SIGHUP)
            for other in cluster.others(node):
                other.start()
            if round_ == 1:
                leader = cluster.leader(cluster.others(node))
                wait_for(lambda: leader.request("POST", f"/v1/cluster/nodes/{node.name}/replace")[0] == 200,
                         "the replacement")
            assert first_status_after_waiting(node, "goes") == 401
            cluster.wait_until_whole()
