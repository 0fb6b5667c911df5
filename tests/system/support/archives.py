"""What the tests of the archive share: a place for it, its commands, and the loss of a whole cluster."""
import contextlib
import glob
import json
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from typing import Any

from support import harness
from support.harness import Server, wait_for
from support.targets import becomes, settings
from support.three_nodes import Cluster, Load, events


class Vault:
    """An archive in a folder, or at `url`. `others` are more connections. Servers get `env`."""

    def __init__(self, url: Any = None, every: str = "100ms", **others: Any) -> None:
        self.folder = tempfile.mkdtemp(prefix="weir-archive-")
        self.path = os.path.join(self.folder, "vault")
        os.mkdir(self.path)
        self.env = settings(self.folder, vault=url or "file://" + self.path, **others) | {
            "WEIR_ARCHIVE_TO": "vault", "WEIR_ARCHIVE_EVERY": every, "WEIR_ALERTS_EVERY": "100ms"}

    def __enter__(self) -> "Vault":
        return self

    def __exit__(self, *_: Any) -> None:
        shutil.rmtree(self.folder, ignore_errors=True)

    def run(self, verb: str, *words: str, code: int = 0) -> str:
        done = subprocess.run([harness.WEIR, "archive", verb, "vault", *words], capture_output=True, text=True,
                              env=dict(os.environ, **self.env), timeout=120)
        assert done.returncode == code, done
        return done.stdout + done.stderr

    def undo(self, server: Any, name: str, *words: str, code: int = 0) -> tuple[str, dict[str, list[Any]]]:
        """Returns what the command said, and for each object how much it has got back, and its note."""
        done = subprocess.run(self.undo_words(server, name, *words), capture_output=True, text=True, timeout=300,
                              env=dict(os.environ, TMPDIR=self.folder, **self.env))
        assert done.returncode == code, (done.returncode, done.stdout, done.stderr)
        rows = [json.loads(line) for line in done.stdout.splitlines()]
        return done.stderr, {row["object"]: [row["restored"], row["note"]] for row in rows}

    @staticmethod
    def undo_words(server: Any, name: str, *words: str) -> list[str]:
        return [harness.WEIR, "archive", "undo", *([] if "--backup" in words else ["vault"]), "--object", name,
                "--server", f"http://127.0.0.1:{server.port}", "-o", "ndjson", *words]

    def rows(self, *kinds: str) -> list[dict[str, Any]]:
        found = [json.loads(line) for line in self.run("ls", "-o", "ndjson").splitlines()]
        return [row for row in found if row["kind"] in kinds]

    def objects(self, part: str) -> list[str]:
        return sorted(filter(os.path.isfile, glob.glob(f"{self.path}/*/{part}/**", recursive=True)))

    def wait_for(self, server: Server) -> None:
        """Waits until the archive has a base, and all that the server has acknowledged."""
        shard, index = json.loads(server.sql_answer("SELECT 1")[2])["applied_index"].split(":")[:2]
        wait_for_state(server, "running")
        (history,), = server.sql(f"SELECT history FROM sys.archive WHERE shard = {shard}")
        becomes(lambda: any(row["history"] == history and index_of(row) >= int(index) for row in self.rows("end")),
                True, "the upload")

    def restore(self, *words: str, code: int = 0) -> tuple[str, str]:
        """Returns the folder for a Server, and what the command said."""
        data = tempfile.mkdtemp(dir=self.folder)
        return data, self.run("restore", "--data", data + "/d", *words, code=code)

    def restored(self, query: str, *words: str) -> Any:
        with Server(data=self.restore(*words)[0]) as copy:
            return copy.sql(query)

    @contextlib.contextmanager
    def unmounted(self) -> Iterator[None]:
        os.rename(self.path, self.path + ".away")
        try:
            yield
        finally:
            os.rename(self.path + ".away", self.path)


def index_of(row: dict[str, Any]) -> int:
    return int(row["index"].split(":")[1])


def wait_for_state(server: Server, state: str) -> None:
    becomes(lambda: server.sql("SELECT DISTINCT state, iif(state = 'retrying', NULL, error) FROM sys.archive"),
            [[state, None]], "the archive's state")


def wait_for_alert(server: Server, fires: bool) -> None:
    query = "SELECT count(*) FROM sys.alerts WHERE name = 'sys.archive_failing' AND state = 'firing'"
    becomes(lambda: server.sql(query), [[int(fires)]], "the alert")


def acknowledged(load: Load) -> set[int]:
    return {number for sent in list(load.sent) if sent.status == 200 for number in sent.numbers}


def stored_numbers(server: Server) -> set[int]:
    """Also checks that no event is there twice, and that the view and the counters agree with the events."""
    numbers = [number for number, in server.sql("SELECT n FROM s", max_rows=1_000_000)]
    assert len(set(numbers)) == len(numbers)
    assert server.sql("SELECT sum(events), sum(total) FROM v") == [[len(numbers), sum(numbers)]]
    assert server.sql("SELECT stored FROM sys.counters WHERE stream = 's'") == [[len(numbers)]]
    return set(numbers)


def survives_a_drop_and_the_loss_of_all_disks(vault: Vault) -> None:
    with Cluster(env=vault.env) as cluster:
        cluster.start()
        load = Load(cluster, pause=0.03, clients=1).start()
        load.goes_on()
        for node in cluster.nodes:
            wait_for_state(node, "running")
        leader, *others = cluster.roles()
        leader.kill()
        load.goes_on(others, 20)
        cluster.start()
        load.goes_on()
        load.close()
        before_drop = stored_numbers(others[0])
        assert acknowledged(load) <= before_drop
        cluster.roles()[1].sql("DROP STREAM s CASCADE")
        others[0].sql("CREATE STREAM later (n INTEGER)")
        assert others[0].post("later", '{"n":1}')[0] == 200
        vault.wait_for(others[0])
        for node in cluster.nodes:
            node.wipe()

        assert vault.run("verify").count("is intact") == 1 and not vault.rows("gap")
        drop, = vault.rows("drop")
        assert drop["what"] == "DROP STREAM s CASCADE", drop
        assert vault.restored("SELECT name FROM sys.streams") == [["later"]]
        first = cluster.nodes[0]
        vault.run("restore", "--data", first.dir, "--to", drop["index"])
        cluster.start()
        for node in cluster.nodes:
            wait_for_state(node, "held")
            status, answer = node.post("s", events([1]))
            assert status == 503 and "weir archive resume" in answer["detail"], answer
        assert stored_numbers(cluster.nodes[2]) == before_drop
        cluster.roles()[1].command("archive", "resume", "--yes")
        load.check()  # sends every event again: the ids are known
        wait_for_state(first, "running")
        assert len(vault.rows("end")) == 2


def loses_only_the_last_uploads(vault: Vault) -> None:
    with Cluster(env=vault.env) as cluster:
        cluster.start()
        load = Load(cluster, pause=0.03, clients=1).start()
        load.goes_on()
        leader = cluster.leader()
        wait_for_state(leader, "running")
        earlier = acknowledged(load)
        # The third upload from now on certainly begins after these were committed.
        for _ in range(3):
            sent = leader.metric('weir_archive_uploaded_bytes_total{kind="log"}')
            wait_for(lambda: leader.metric('weir_archive_uploaded_bytes_total{kind="log"}') > sent, "an upload")
        for node in cluster.nodes:
            node.wipe()
        load.close()
        with Server(data=vault.restore()[0]) as copy:
            assert earlier <= stored_numbers(copy)
