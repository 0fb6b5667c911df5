"""The steps of a history, and the questions that follow it.

Each runs on a twin, and prints itself in the form of tests/sql. Removing steps from a history must leave one for which
the law still holds, so whatever belongs together is one step.
"""
import contextlib
import dataclasses
import http.client
import json
import threading

from laws.relations import Relation
from laws.twins import Answer
from support.harness import wait_for

step = dataclasses.dataclass(frozen=True)


def literal(value):
    if isinstance(value, (dict, list)):
        value = json.dumps(value)
    return "'" + value.replace("'", "''") + "'" if isinstance(value, str) else json.dumps(value)


@step
class Sql:
    sql: str

    def run(self, twin):
        return twin.ask(self.sql)

    def __str__(self):
        return self.sql + ";"


@step
class Declare:
    """Creates a table or stream. Without `in_subject`, the subject gets an undeclared stream from the first event."""
    relation: Relation
    in_subject: bool = True

    def run(self, twin):
        if self.in_subject or not twin.is_subject:
            twin.ask(self.relation.definition())

    def __str__(self):
        return "-- Only in the reference: " * (not self.in_subject) + self.relation.definition() + ";"


@step
class Create:
    """Creates a relation or a saved query, and waits for its build."""
    name: str
    sql: str

    def run(self, twin):
        twin.created[self.name] = answer = twin.ask(self.sql)
        if not answer.error:
            twin.wait_for_builds()
            if "REFRESH EVERY" in self.sql:
                twin.refreshed.add(self.name)
        return answer

    def __str__(self):
        return self.sql + ";"


@step
class Send:
    """Sends events or rows. A change of a table also refreshes the views, so that flows join the same rows."""
    relation: str
    events: tuple
    is_table: bool = False
    is_undeclared: bool = False

    def run(self, twin):
        twin.send(self.relation, self.events)
        for view in sorted(twin.refreshed) if self.is_table else ():
            twin.ask(f"REFRESH MATERIALIZED VIEW {view}")

    def line(self, event):
        if event.get("_deleted"):
            return f"DELETE FROM {self.relation} WHERE id = {event['id']} KEEP HISTORY;"
        row = {"payload": event} if self.is_undeclared else event
        verb = "INSERT OR REPLACE" if self.is_table else "INSERT"
        return f"{verb} INTO {self.relation} ({', '.join(row)}) VALUES ({', '.join(map(literal, row.values()))});"

    def __str__(self):
        stand_in = f"CREATE STREAM IF NOT EXISTS {self.relation} (payload JSON FROM '$');  -- undeclared in the run"
        return "\n".join([stand_in] * self.is_undeclared + list(map(self.line, self.events)))


@step
class Kill:
    def run(self, twin):
        twin.kill()
        return Answer()

    def __str__(self):
        return "-- The server, or the leader of the cluster, is killed and starts again."


@step
class Restore:
    def run(self, twin):
        twin.restore()
        return Answer()

    def __str__(self):
        return "-- The server is restored from a backup."


@step
class Expire:
    """Lets all events of a stream expire, or all changes of a table."""
    relation: Relation

    def run(self, twin):
        kind, name = self.relation.kind, self.relation.name
        events = f'"{name} (changes)"' if self.relation.is_table() else name
        if not twin.ask(f"ALTER {kind} {name} SET RETAIN 1ms").error:
            wait_for(lambda: twin.ask(f"SELECT count(*) FROM {events}").rows == [[0]], "the expiry", twin.patience)
        return twin.ask(f"ALTER {kind} {name} SET RETAIN 7d")

    def __str__(self):
        return f"-- All events of {self.relation.name} expire."


@step
class InSubject:
    """A step that the reference leaves out."""
    inner: object

    def run(self, twin):
        return self.inner.run(twin) if twin.is_subject else None

    def __str__(self):
        return str(self.inner)


@step
class During:
    """The subject makes these changes while the events arrive. The reference only gets the events.

    A sender sends an event whenever the change has added to the log, so a few events meet each state on its way. All
    are sent again at the end, so with a DEDUP KEY both twins store the same events in the same order.
    """
    changes: tuple
    arriving: Send

    def send_until(self, twin, has_ended):
        with contextlib.suppress(OSError, http.client.HTTPException):  # The server may be killed.
            for event in self.arriving.events:
                status, _, body = twin.post(self.arriving.relation, [event])
                while status == 200 and twin.applied_index() == json.loads(body)["applied_index"]:
                    if has_ended.wait(0.02):
                        return
                if status != 200:
                    return

    @staticmethod
    def make(change, twin):
        """A change may be refused while an earlier one is still being built, which depends on the machine's speed."""
        answer = change.run(twin)
        if answer.error:
            twin.wait_for_builds()
            answer = change.run(twin)
        return answer

    def run(self, twin):
        """Returns the answer of each change."""
        answers = []
        if twin.is_subject:
            has_ended = threading.Event()
            sender = threading.Thread(target=self.send_until, args=(twin, has_ended))
            sender.start()
            try:
                answers = [self.make(change, twin) for change in self.changes]
                twin.wait_for_builds()
            finally:
                has_ended.set()
                sender.join()
        self.arriving.run(twin)
        return answers

    def __str__(self):
        return "\n".join([*map(str, self.changes), "-- These arrive during that change:", str(self.arriving)])


@step
class Read:
    """Reads a relation. The answer also has the warnings or the refusal of its CREATE."""
    name: str
    where: str = ""

    def run(self, twin):
        answer = twin.created.get(self.name, Answer())
        if self.name in twin.refreshed:
            answer = twin.ask(f"REFRESH MATERIALIZED VIEW {self.name}").after(answer)
        return answer if answer.error else twin.ask(str(self)).after(answer)

    def __str__(self):
        return f"SELECT * FROM {self.name}{self.where};"


@step
class ReadWithToken:
    """Reads a saved query as the customer `org`. With `definition`, it saves the query first."""
    name: str
    org: str
    definition: str = ""

    def run(self, twin):
        answer = twin.ask(self.definition) if self.definition else twin.created.get(self.name, Answer())
        return answer if answer.error else twin.with_token(self.name, self.org).after(answer)

    def __str__(self):
        return f"{self.definition};\n" * bool(self.definition) + f"RUN QUERY {self.name} (org = '{self.org}');"


@step
class Count:
    """Counts what a DELETE would erase."""
    sql: str

    def run(self, twin, **members):
        answer = twin.ask(str(self), **members)
        is_refused = any(code == "would_be_refused" for _, code in answer.warnings)
        return Answer(status=400, error="the DELETE would be refused") if is_refused else answer

    def __str__(self):
        return f"EXPLAIN {self.sql};"


@step
class Edit:
    """Runs an UPDATE or DELETE with RETURNING, and then gives the table its rows back."""
    sql: str
    rows: Send

    def run(self, twin):
        answer = twin.ask(self.sql)
        if answer.rows:
            self.rows.run(twin)
        return answer

    def __str__(self):
        return self.sql + ";"
