"""`weir produce` stores each line once, and a key that `--declare` has guessed drops no changed row."""
import json
import re

from support.commands import declare
from support.harness import SERVED_FORMAT, Server
from support.networks import Http, forward


class LosingProxy(Http):
    """Passes each request on, and loses the first response to every second one."""

    def __init__(self, upstream):
        self.upstream, self.bodies = upstream, []
        super().__init__()

    def answer(self, request):
        response = forward(request, self.upstream, request.path)
        if request.body in self.bodies:
            return response
        self.bodies.append(request.body)
        return None if len(self.bodies) % 2 else response


def test_produce_stores_each_line_once_although_responses_are_lost():
    lines = "".join(json.dumps({"n": n}) + "\n" for n in range(100)).encode()
    with Server() as server:
        for run in 1, 2:
            with LosingProxy(server.port) as proxy:
                told = server.cli("produce", "s", "--batch", "25", "-o", "json", "--server", proxy.url, input=lines)
            report = json.loads(told.stdout)
            assert told.returncode == 0 and report["accepted"] == 100 and report["resent_batches"] >= 2, told
            assert server.sql("SELECT count(*), count(DISTINCT payload) FROM s") == [[100 * run, 100]]


def test_a_guessed_key_keeps_changed_rows_and_its_advice_drops_them():
    def load(rows):
        return declare(server, "orders", "id,state\n" + rows, "--format", "csv")

    def stored():
        return server.sql("SELECT id, state FROM orders ORDER BY _offset")

    with Server() as server:
        said = load("a,new\nb,new\n")
        assert "DEDUP KEY (id) WITHIN 7d IF IDENTICAL" in said and "repeated" not in said, said
        server.kill()
        server.start()
        said = load("a,new\nb,paid\n,lost\n")
        assert "2 accepted, 1 duplicate" in said and "id has 1 repeated value in orders" in said, said
        kept = [["a", "new"], ["b", "new"], ["b", "paid"], [None, "lost"]]
        assert stored() == kept
        assert server.sql("SELECT state FROM orders WHERE id = 'b' ORDER BY 1") == [["new"], ["paid"]]
        server.sql(re.search("ALTER STREAM .*", said)[0])
        assert "0 accepted, 2 duplicates" in load("a,paid\nb,sent\n")
        server.sql("ALTER STREAM orders SET DEDUP KEY (id) WITHIN 7d IF IDENTICAL")
        assert "1 accepted, 1 duplicate" in load("a,paid\nb,paid\n")
        assert stored() == kept + [["a", "paid"]]


def test_declare_counts_the_ids_that_repeat_in_a_file_and_stores_all_rows():
    with Server() as server:
        said = declare(server, "orders", "id,item\na,x\na,x\nb,x\nb,y\nc,x\n", "--format", "csv")
        assert "id has 2 repeated values" in said and "with DEDUP KEY (id) WITHIN 7d" in said, said
        assert server.sql("SELECT count(*) FROM orders") == [[5]]


def test_no_key_is_guessed_while_the_format_is_held():
    with Server(env={"WEIR_STORAGE_HOLD_FORMAT": "true"}) as server:
        assert server.sql("SELECT format FROM sys.nodes") == [[SERVED_FORMAT]]
        assert "DEDUP KEY" not in declare(server, "orders", "id,state\na,new\nb,new\n", "--format", "csv")
        for statement in ("CREATE STREAM s (id TEXT, DEDUP KEY (id) WITHIN 1d IF IDENTICAL)",
                          "ALTER STREAM orders SET DEDUP KEY (id) WITHIN 1d IF IDENTICAL"):
            status, _, body = server.sql_answer(statement)
            assert status != 200 and b"IF IDENTICAL" in body and b"format" in body, body


def test_apply_adds_and_removes_if_identical(tmp_path):
    path = tmp_path / "pipeline.sql"
    with Server() as server:
        for number, clause in enumerate([" IF IDENTICAL", "", " IF IDENTICAL"]):
            path.write_text(f"CREATE STREAM s (id TEXT, n INTEGER, DEDUP KEY (id) WITHIN 1d{clause});")
            applied = server.cli("apply", path)
            assert applied.returncode == 0, applied
            assert server.post("s", json.dumps({"id": "a", "n": number}))[1]["accepted"] == (1 if clause else 0)
        assert b"WITHIN 1d IF IDENTICAL" in server.cli("definitions").stdout
