"""The kinds of change that must not show. Each is a list of steps, which only the subject takes.

A new kind gets a line here. It then meets each flow of pipeline.py.
"""
import re

from laws.followers import FOLLOWERS
from laws.pipeline import FLOWS, NEIGHBOUR
from laws.steps import Kill, Restore, Sql

VIEWS = [flow for flow in FLOWS if flow.kind == "MATERIALIZED VIEW"]


def statements(*texts):
    return tuple(map(Sql, texts))


def shown_columns(row, alias):
    """The members of this row that a flow shows, from its first source `x` or from its partner `p`."""
    return [name for name in row if any(re.search(rf"\b{alias}\.{name}(,| FROM)", flow.select) for flow in FLOWS)]


def erasures(traffic):
    """Each form of DELETE, with each form of condition that matches none of our rows."""
    person = traffic.person(NEIGHBOUR, traffic.account(NEIGHBOUR), "trial")
    click = {name: value for name, value in traffic.click(NEIGHBOUR).items() if name != "at"}
    signup = person | {"plan": "closed"}  # The stream still has the trials of our accounts.
    for relation, row, aliases in ("accounts", person, "xp"), ("signups", signup, "p"), ("clicks", click, "x"):
        delete = f"DELETE FROM {relation}"
        yield delete, statements(f"{delete} WHERE org = '{NEIGHBOUR}' KEEP RESULTS")
        for alias in aliases:
            columns = traffic.rng.sample(shown_columns(row, alias), 2)
            for form, conditions in (("values", [f"{name} = {row[name]!r}" for name in columns]),
                                     ("NULL", [f"{name} IS NULL" for name in columns])):
                yield (f"{delete} CASCADE by {form} in columns of {alias}",
                       statements(f"{delete} WHERE {' OR '.join(conditions)} CASCADE"))


def of_the_neighbour(traffic):
    theirs = f"WHERE org = '{NEIGHBOUR}'"
    flow = traffic.rng.choice([flow for flow in FLOWS if flow.kind not in ("VIEW", "QUERY")])
    return {
        **dict(erasures(traffic)),
        "DELETE from a flow": statements(*(f"DELETE FROM {name} {theirs} CASCADE" for name in (flow.name, "totals"))),
        "DELETE KEEP HISTORY": statements(f"DELETE FROM accounts {theirs} KEEP HISTORY"),
        "DELETE FORGET IDS": statements(f"DELETE FROM clicks {theirs} KEEP RESULTS FORGET IDS"),
        "UPDATE": statements(f"UPDATE accounts SET email = NULL, credit = credit + 1 {theirs}")}


def rename_and_back(relation, column):
    return f"ALTER {relation} RENAME COLUMN {column} TO renamed", f"ALTER {relation} RENAME COLUMN renamed TO {column}"


def interruptions():
    rebuilt = [flow for flow in FLOWS if flow.can_be_rebuilt]
    sinks = [follower.name for follower in FOLLOWERS if follower.is_sink()]
    return {
        "a kill": (Kill(),),
        "a restore": (Restore(),),
        "RENAME COLUMN": statements(*rename_and_back("STREAM clicks", "page"),
                                    *rename_and_back("TABLE accounts", "email"),
                                    *rename_and_back("MATERIALIZED VIEW totals", "n")),
        "RENAME TO": statements("ALTER MATERIALIZED VIEW hopping RENAME TO renamed",
                                "ALTER MATERIALIZED VIEW renamed RENAME TO hopping"),
        "ADD COLUMN": statements("ALTER STREAM clicks ADD COLUMN added TEXT DEFAULT 'x'",
                                 "ALTER TABLE accounts ADD COLUMN added INTEGER DEFAULT 1",
                                 "ALTER MATERIALIZED VIEW tumbling ADD COLUMN added AS max(amount)"),
        "DROP COLUMN": statements("ALTER TABLE accounts ADD COLUMN dropped TEXT DEFAULT 'x'",
                                  "ALTER TABLE accounts DROP COLUMN dropped",
                                  "ALTER MATERIALIZED VIEW totals ADD COLUMN dropped AS min(amount)",
                                  "ALTER MATERIALIZED VIEW totals DROP COLUMN dropped"),
        "a wider type": statements("ALTER STREAM clicks ALTER COLUMN amount TYPE DECIMAL(12, 2)",
                                   "ALTER TABLE accounts ALTER COLUMN credit TYPE DECIMAL(12, 3)"),
        "a column's rules": statements(*(f"ALTER STREAM clicks ALTER COLUMN page {rule}" for rule in (
            "SET CHECK (page <> 'x')", "DROP CHECK", "DROP NOT NULL", "ADD FROM '$.address'", "SET LOG MESSAGE")),
            "ALTER TABLE accounts ALTER COLUMN credit SET DEFAULT 0"),
        "settings": statements("ALTER STREAM clicks SET RETAIN 30d MAX 1GB, MAX FUTURE 2d, DEDUP WITHIN 2d",
                               *(f"ALTER {relation} SET PROTECTED{off}" for off in ("", " OFF")
                                 for relation in ("STREAM clicks", "MATERIALIZED VIEW totals"))),
        "SET DEDUP KEY": statements("ALTER STREAM clicks SET DEDUP KEY (id, org) WITHIN 2d"),
        "DROP": statements("CREATE STREAM passing AS SELECT x.id, p.plan FROM clicks x "
                           "JOIN nightly p ON p.id = x.account",
                           "CREATE MATERIALIZED VIEW below AS SELECT plan, count(*) AS n FROM passing GROUP BY 1",
                           "DROP STREAM passing CASCADE"),
        "PAUSE SINK": statements(*(f"{verb} SINK {name}" for verb in ("PAUSE", "RESUME") for name in sinks)),
        "REBUILD": statements(*(f"ALTER {flow.kind} {flow.name} REBUILD" for flow in rebuilt if flow in VIEWS)),
        # Another alias makes it a new definition.
        "OR REPLACE": statements(*("CREATE OR REPLACE " + re.sub(r"\bx\b", "y", flow.definition())
                                   + " FROM NOW" * (flow.kind == "STREAM") for flow in rebuilt)),
        "REFRESH": statements(*(f"REFRESH {flow.kind} {flow.name}" for flow in VIEWS if "REFRESH" in flow.clauses))}


def of_a_cluster():
    return {"a change of leader": (Kill(),)}
