"""A twin is one of the two servers whose answers a law compares. The subject is on trial, and the reference is not."""
import contextlib
import dataclasses
import json
import os
import tempfile

from support.harness import DECODING, PATIENCE, QUERY_MS, Server, becomes_true, wait_for
from support.keys import keys_variable
from support.postgres import FLAG, connect, driver, port_in
from support.serving import bearer
from support.targets import Receiver, settings
from support.three_nodes import Cluster

ADMIN = bearer("ops")


@dataclasses.dataclass(frozen=True)
class Answer:
    columns: tuple = ()
    rows: list = ()
    warnings: frozenset = frozenset()  # of (class, code)
    status: int = 200
    error: str = ""

    @staticmethod
    def of(response):
        status, _, body = response
        said = json.loads(body)
        if status >= 300:
            return Answer(status=status, error=said["detail"])
        warnings = ((warning["class"], warning["code"]) for warning in said.get("warning_codes", ()))
        return Answer(tuple(column["name"] for column in said.get("columns", ())), said.get("rows", []),
                      frozenset(warnings))

    def after(self, earlier):
        """This answer with the warnings of an earlier step, or that step's refusal."""
        return earlier if earlier.error else dataclasses.replace(self, warnings=self.warnings | earlier.warnings)

    def is_empty(self):
        return all(cell is None for row in self.rows for cell in row)

    def codes(self, *classes):
        return {code for its_class, code in self.warnings if its_class in classes}


class Twin(contextlib.ExitStack):
    """A server with API keys, or a cluster of three. Each request waits until the earlier ones are applied.

    Each of the `sinks` gets a connection of its name, to a webhook's receiver.
    """

    def __init__(self, is_subject, nodes=1, sinks=()):
        super().__init__()
        self.is_subject = is_subject
        self.patience = PATIENCE  # how many seconds it waits for a condition
        self.folder = self.enter_context(tempfile.TemporaryDirectory(prefix="weir-laws-"))
        self.applied = {}  # what to add to a query, so that it sees the last change
        self.created = {}  # by name, the answer of each flow's CREATE
        self.refreshed = set()  # the names of the refreshed views
        self.receivers = {name: self.enter_context(Receiver()) for name in sinks}
        self.sink_copies, self.tail_copies = {}, {}  # see followers.py
        secret = os.path.join(self.folder, "secret")
        with open(os.open(secret, os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
            file.write("5e" * 32)
        self.env = keys_variable() | {"WEIR_AUTH_TOKEN_SECRET_FILE": secret}
        if sinks:
            self.env |= settings(self.folder, **{name: receiver.url for name, receiver in self.receivers.items()})
        self.cluster = self.enter_context(Cluster(self.env | DECODING, ADMIN)) if nodes > 1 else None
        if self.cluster:
            self.cluster.start()
        self.server = self.cluster.leader() if self.cluster else \
            self.enter_context(Server(extra=FLAG, env=self.env))
        self.session = None  # on the PostgreSQL port

    def request(self, method, path, body=None, headers=ADMIN):
        return self.server.request(method, path, body, {"Content-Type": "application/json", **headers})

    def note_index(self, body):
        if index := json.loads(body).get("applied_index"):
            self.applied = {"min_index": index}

    def ask(self, sql, **members):
        def is_answered():  # On a busy machine, a DELETE can find that its node is behind.
            nonlocal response
            response = self.request("POST", "/v1/sql", body)
            return response[0] != 503
        # The laws judge the rows of an incomplete view by its warning.
        body = json.dumps({"query": sql, "timeout_ms": QUERY_MS, "allow_stale": True, **self.applied, **members})
        response = None
        becomes_true(is_answered, self.patience / 4)
        self.note_index(response[2])
        return Answer.of(response)

    def ask_port(self, sql, values):
        """Runs a statement on the PostgreSQL port of a single node that has not started again."""
        def note(notice):
            codes.add(tuple(notice.source_function.split(".")))
        if not self.session:
            with open(self.server.log.name) as log:
                self.session = self.enter_context(connect(port_in(log.read()), "ops", password="ops"))
        codes = set()
        self.session.add_notice_handler(note)
        try:
            result = self.session.execute(sql, values, prepare=False)
            if result.description is None:
                return Answer(warnings=frozenset(codes))
            rows = [[cell if cell is None else str(cell) for cell in row] for row in result]
            return Answer(tuple(column.name for column in result.description), rows, frozenset(codes))
        except driver().Error as error:
            return Answer(status=500 if (error.sqlstate or "").startswith("XX") else 400, error=str(error))
        finally:
            self.session.remove_notice_handler(note)

    def applied_index(self):
        return json.loads(self.request("POST", "/v1/sql", '{"query": "SELECT 1"}')[2]).get("applied_index")

    def post(self, relation, events):
        return self.request("POST", f"/v1/streams/{relation}/events", json.dumps(events))

    def send(self, relation, events):
        def is_stored():
            status, _, body = self.post(relation, events)
            assert status in (200, 503), body
            self.note_index(body)
            return status == 200
        wait_for(is_stored, f"{relation} takes events", self.patience)

    def with_token(self, query, org):
        """What a customer reads through a new token for a saved query."""
        self.ask("SELECT 1")
        wanted = {"queries": [query], "parameters": {"org": org}, "requests_per_second": 100_000}
        minted = self.request("POST", "/v1/tokens", json.dumps(wanted))
        if minted[0] != 200:
            return Answer.of(minted)
        token = bearer(json.loads(minted[2])["token"])
        return Answer.of(self.request("GET", f"/v1/queries/{query}/rows", headers=token)).after(Answer.of(minted))

    def wait_for_builds(self):
        building = ("SELECT name FROM sys.views WHERE state NOT LIKE 'stopped%' "
                    "AND (state <> 'live' OR replacement_progress IS NOT NULL)")
        wait_for(lambda: self.ask(building).rows == [], "the builds", self.patience)

    def kill(self):
        """In a cluster, the leader is killed, and another node takes its place before it comes back.

        From then on, a single node decodes its columns as a follower does, so a run tests both ways.
        """
        self.server.kill()
        if self.cluster:
            self.cluster.leader()
            self.cluster.start()
            self.server = self.cluster.leader()
        else:
            self.server.env |= DECODING
            self.server.start()
        self.wait_for_builds()

    def run_command(self, *words):
        done = self.server.cli(*words)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def restore(self):
        """Goes on with a single node that is restored from a new backup."""
        folder = tempfile.mkdtemp(dir=self.folder)
        self.run_command("backup", "create", f"{folder}/backup", "--api-key", "ops")
        self.run_command("backup", "restore", "--resume", f"{folder}/backup", "--data", f"{folder}/d")
        self.server.stop()
        self.server, self.cluster, self.applied = self.enter_context(Server(folder, env=self.env)), None, {}
        self.wait_for_builds()
        self.tail_copies = {}  # Their ids belong to the other log.
        for name in self.receivers:
            self.ask(f"RESUME SINK {name}")

    def doctor(self):
        """Stops the server. `weir doctor` then computes each flow again, and must find the stored result."""
        self.server.stop()
        return self.run_command("doctor", "--data", self.server.data + "/d")


@contextlib.contextmanager
def twins(nodes=1, sinks=()):
    """The subject, with that many nodes and those sinks, and the reference."""
    with Twin(True, nodes, sinks) as subject, Twin(False) as reference:
        yield subject, reference
