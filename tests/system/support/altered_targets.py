"""Scenarios for every sink that has a table: its owner alters it, and its columns have other types than the relation's.

An owner changes tables with that system's own tools. It has these members:

    follows_ids                     the sink follows a rename there, and does not stop
    guesses_renames                 its columns have no numbers
    create(table, columns, keyed)   `columns` are types by name. It adds what a sink needs beside them
    integers                        the names of the types with 16, 32 and 64 bits; None if it cannot narrow a column
    rename(table, pairs), drop(table, column), add(table, column), retype(table, column, type)
    rows(table)                     dicts, in any order
    texts(table, columns)           the values of its one row, as the system's own client shows them
"""
import itertools
import json

from support.harness import Server
from support.sinks import has_written, sink_says, verify
from support.targets import becomes, settings

RELATIONS = {"s": "STREAM", "t": "TABLE"}
SWAP = [("a", "aside"), ("b", "a"), ("aside", "b")]

# A value of each of our types, as an event has it.
VALUES = {"INTEGER": 1_700_000_000, "REAL": 1.25, "DECIMAL(9, 2)": -12.75, "BOOLEAN": True, "TEXT": "12",
          "TIMESTAMP": "2026-03-01T23:30:00.250Z", "TIMESTAMP(6)": "1969-12-31T23:59:59.000001Z", "DATE": "2026-03-01",
          "TIME": "23:30:00.25", "INTERVAL": -90_000_500, "UUID": "00112233-4455-6677-8899-aabbccddeeff",
          "JSON": [1, 2], "BLOB": "Af8="}


def notes_of(server, sink):
    return "\n".join(json.loads(server.cli("sink", "verify", sink, "-o", "json").stdout)["notes"])


def follows_its_owner(target, owner):
    """A stream's sink and a table's sink run while the owner widens, narrows, drops, renames and swaps columns."""
    with Server(env=settings(getattr(target, "folder", None), out=target.url)) as server:
        ids = itertools.count()

        def here(statement):
            for name, kind in RELATIONS.items():
                server.sql(statement.format(name=name, kind=kind))

        def there(change, *arguments):
            for name in RELATIONS:
                change(name, *arguments)

        def send(**values):
            row = {"id": next(ids), **values}
            here(f"INSERT INTO {{name}} ({', '.join(row)}) VALUES ({', '.join(map(repr, row.values()))})")
            return row["id"]

        def arrives(sent, **want):
            for name in RELATIONS:
                becomes(lambda: [{column: row[column] for column in want} for row in owner.rows(name)
                                 if row["id"] == sent], [want], f"row {sent} of {name}")

        def all_say(column, text):
            for name in RELATIONS:
                sink_says(server, column, text, name)

        def rename_here(pairs):
            for old, new in pairs:
                here(f"ALTER {{kind}} {{name}} RENAME COLUMN {old} TO {new}")

        small, medium, large = owner.integers
        for name, kind in RELATIONS.items():
            owner.create(name, {"id": large, "qty": medium, "a": large, "b": large, "n": medium}, kind == "TABLE")
            server.sql(f"CREATE {kind} {name} (id INTEGER{' PRIMARY KEY' * (kind == 'TABLE')}, qty INTEGER, "
                       "a INTEGER, b INTEGER, n INTEGER)")
            server.sql(f"CREATE SINK {name} FROM {name} INTO out" + target.into(name))
        here("ALTER {kind} {name} ADD COLUMN email TEXT")
        send(qty=1, a=500, email="x")
        arrives(0, qty=1, a=500, b=None, email="x")

        there(owner.retype, "qty", large)
        send(qty=2**40)
        arrives(1, qty=2**40)

        there(owner.drop, "email")
        for _ in range(2):
            arrives(send(qty=2, email="y"), qty=2)
            all_say("warning", "no column for email")
            assert all("email" not in row for name in RELATIONS for row in owner.rows(name))
            here("RESUME SINK {name}")
        assert "column email: not compared" in notes_of(server, "s")

        there(owner.rename, [("qty", "pieces")])
        send(qty=4)
        if not owner.follows_ids:
            all_say("state || error", "be pieces" if owner.guesses_renames else "qty is now pieces")
            rename_here([("qty", "pieces")])
            here("RESUME SINK {name}")
        arrives(4, pieces=4)
        arrives(0, pieces=1)
        assert all("qty" not in row for name in RELATIONS for row in owner.rows(name))

        here("PAUSE SINK {name}")
        there(owner.rename, SWAP)
        here("RESUME SINK {name}")
        send(a=5, b=6)
        if not owner.follows_ids:
            all_say("state || error", "was altered: a ")
        else:
            arrives(5, a=6, b=5)
        rename_here(SWAP)
        here("RESUME SINK {name}")
        send(a=7, b=8)
        arrives(6, a=7, b=8)
        arrives(5, a=6, b=5)
        arrives(0, a=None, b=500)
        assert [verify(server, name) for name in RELATIONS] == [{}, {}]

        if small:
            there(owner.retype, "n", small)
            send(n=70_000)
            becomes(lambda: server.sql("SELECT dead_letters FROM sys.sinks"), [[1], [1]], "the value that is too wide")

        there(owner.add, "email")
        arrives(send(email="z"), email="z")
        assert all(row["n"] is None for name in RELATIONS for row in owner.rows(name))


def keeps_meanings(target, owner, pairs, refused):
    """`pairs`: for each of our types, what its value of VALUES becomes in each type of the target. `refused`: pairs of
    types at which the sink stops. Returns the notes of a verification."""
    columns = {f"c{n}": triple for n, triple in enumerate(
        (own, theirs, want) for own, by_type in pairs.items() for theirs, want in by_type.items())}
    with Server(env=settings(getattr(target, "folder", None), out=target.url)) as server:
        owner.create("pairs", {name: theirs for name, (_, theirs, _) in columns.items()}, False)
        server.sql("CREATE STREAM s (" + ", ".join(f"{name} {own}" for name, (own, _, _) in columns.items()) + ")")
        server.post("s", json.dumps({name: VALUES[own] for name, (own, _, _) in columns.items()}))
        server.sql("CREATE SINK a FROM s INTO out" + target.into("pairs"))
        has_written(server, "a", 1)
        wrong = [(*columns[name], text) for name, text in zip(columns, owner.texts("pairs", columns), strict=True)
                 if text != columns[name][2]]
        assert not wrong, wrong
        notes = notes_of(server, "a")
        assert verify(server, "a") == {}, notes

        for n, (own, theirs) in enumerate(refused):
            owner.create(name := f"refused{n}", {"v": theirs}, False)
            server.sql(f"CREATE STREAM {name} (v {own})")
            server.sql(f"CREATE SINK {name} FROM {name} INTO out" + target.into(name))
            sink_says(server, "state || error", "would be refused or misread", name)
        return notes
