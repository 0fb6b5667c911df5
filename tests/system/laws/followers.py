"""Sinks and tails: clients that keep a copy of a relation. The subject's copies must equal the reference's rows.

No history removes a row of ours from these relations. So a copy that is told to remove one has seen a state that exists
only on the way to another, and it remembers that.
"""
import collections
import dataclasses
import http.client
import json

from laws.steps import Read, step
from laws.twins import ADMIN, Answer
from support.harness import becomes_true
from support.listeners import Tail


@dataclasses.dataclass(frozen=True)
class Follower:
    name: str
    relation: str
    columns: tuple  # that are compared. They tell the relation's rows apart, and JSON spells them as SQL does
    is_stream: bool = False
    clauses: str = ""

    def is_sink(self):
        return self.name.startswith("sink")

    def definition(self):
        return f"CREATE SINK {self.name} FROM {self.relation} INTO {self.name} {self.clauses}".strip()


def followers():
    """A sink and a tail for a stream, a table, a view and a refreshed view."""
    person = "id", "org", "email", "plan"
    for kind in "sink", "tail":
        yield Follower(f"{kind}_of_stream", "lookup_left_accounts", person, is_stream=True,
                       clauses="FROM BEGINNING")
        yield Follower(f"{kind}_of_table", "accounts", person)
        yield Follower(f"{kind}_of_view", "totals", ("org", "page", "n"))
        yield Follower(f"{kind}_of_refreshed", "nightly", person, clauses="IN PARTS")


FOLLOWERS = tuple(followers())


class Copy:
    """Does with the messages what the manual tells a client to do."""

    def __init__(self, follower):
        self.follower = follower
        self.rows = {}  # by key
        self.removed = []
        self.place = None  # from which it goes on
        self.error = ""  # of the last attempt to read

    def change(self, key, row):
        key = json.dumps(key)
        if row is not None:
            self.rows[key] = row
        elif key in self.rows:
            self.removed.append(self.rows.pop(key))

    def keep_only(self, keys):
        self.removed += [self.rows.pop(key) for key in set(self.rows) - keys]


class SinkCopy(Copy):
    def __init__(self, follower):
        super().__init__(follower)
        self.place, self.newest_pass, self.keys_of_pass = 0, [], set()

    def read_on(self, twin):
        for headers, body in twin.receivers[self.follower.name].messages[self.place:]:
            self.place += 1
            if self.follower.is_stream:
                for event in json.loads(body):  # It may get an event twice.
                    self.change(event["id"], event)
            elif (its_pass := [int(part) for part in headers["weir-pass"].split("-")]) >= self.newest_pass:
                if its_pass > self.newest_pass:
                    self.newest_pass, self.keys_of_pass = its_pass, set()
                for change in json.loads(body):
                    self.change(change["key"], change["row"])
                    self.keys_of_pass.add(json.dumps(change["key"]))
                if "weir-pass-complete" in headers:
                    self.keep_only(self.keys_of_pass)


class TailCopy(Copy):
    """It connects again for each read, and names the last id that it has received."""

    def read_on(self, twin):
        path = "streams/{}/tail?from=beginning" if self.follower.is_stream else "views/{}/tail"
        try:
            with Tail(twin.server, "/v1/" + path.format(self.follower.relation), self.place, timeout=twin.patience,
                      headers=ADMIN) as tail:
                messages = tail.until_live()
        except (AssertionError, EOFError, OSError, http.client.HTTPException) as error:
            self.error = repr(error)
            return
        self.place, self.error = tail.id, ""
        for event, data in messages:
            if event == "resync":
                self.rows = {}
            elif event == "" and self.follower.is_stream:
                self.change(len(self.rows), data["value"])  # It must get each event once.
            elif event == "":
                self.change(data["key"], data["row"])


@step
class ReadCopy:
    """The subject answers with its follower's copy, when that has caught up. The reference reads the relation."""
    follower: Follower
    org: str = ""  # empty: all customers

    def cells(self, rows):
        return [[row.get(name) for name in self.follower.columns] for row in rows if self.org in ("", row.get("org"))]

    def run(self, twin):
        follower = self.follower
        stored = Read(follower.relation).run(twin)
        if stored.error:
            return stored
        rows = self.cells(dict(zip(stored.columns, row)) for row in stored.rows)
        if not twin.is_subject:
            return Answer(follower.columns, rows)
        if follower.is_sink() and twin.created.get(follower.name, Answer(error="missing")).error:
            return Answer(status=404, error=f"there is no sink {follower.name}")
        copies = twin.sink_copies if follower.is_sink() else twin.tail_copies
        copy = copies.setdefault(follower.name, (SinkCopy if follower.is_sink() else TailCopy)(follower))

        def has_caught_up():
            copy.read_on(twin)
            found = collections.Counter(map(tuple, self.cells(copy.rows.values())))
            return self.cells(copy.removed) or found == collections.Counter(map(tuple, rows))
        if not becomes_true(has_caught_up, twin.patience) and copy.error:
            return Answer(status=400, error=copy.error)
        removed = [["removed for a while", *row] for row in self.cells(copy.removed)]
        return Answer(follower.columns, removed + self.cells(copy.rows.values()))

    def __str__(self):
        where = f" WHERE org = '{self.org}'" * bool(self.org)
        return (f"-- The client {self.follower.name} catches up, and must then have:\n"
                f"SELECT {', '.join(self.follower.columns)} FROM {self.follower.relation}{where};")
