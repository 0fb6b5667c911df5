"""One pipeline with each kind of flow, join and reader, and the traffic of its two customers.

A new kind of flow gets a line in `flows()`. It then meets each kind of change in changes.py. Every relation shows the
customer as `org`, and calls its first source `x`.
"""
import dataclasses
import itertools
import json
import random

from laws.steps import Create, Read, ReadWithToken, Send

OURS, NEIGHBOUR = "ours", "neighbour"
START, MINUTE = 1_711_497_600_000, 60_000
PERSON = "id INTEGER, org TEXT, email TEXT, plan TEXT, credit DECIMAL(9, 2)"
SOURCES = {
    "accounts": f"TABLE accounts ({PERSON}, PRIMARY KEY (id))",
    "prices": "TABLE prices (account INTEGER, since TIMESTAMP, org TEXT, cents INTEGER, PRIMARY KEY (account, since))",
    "signups": f"STREAM signups ({PERSON}) PARTITIONS 1 BY id",
    "clicks": "STREAM clicks (id INTEGER, org TEXT, account INTEGER, page TEXT, amount DECIMAL(9, 2), items JSON, "
              "extra TEXT, zone TEXT, at TIMESTAMP, EVENT TIME at, DEDUP KEY (id) WITHIN 1d) PARTITIONS 1",
    "payments": "STREAM payments (click INTEGER, org TEXT, amount DECIMAL(9, 2), at TIMESTAMP, EVENT TIME at) "
                "PARTITIONS 1"}


@dataclasses.dataclass(frozen=True)
class Flow:
    name: str
    kind: str  # as CREATE spells it
    select: str
    clauses: str = ""
    is_its_query: bool = True  # False if a query cannot run the SELECT, or see JOINS_ON_ARRIVAL
    can_be_rebuilt: bool = True  # whether it gives the same rows if it is computed again

    def definition(self):
        """What follows CREATE."""
        parameters = " (:org TEXT)" * (self.kind == "QUERY")
        body = self.select if self.select.startswith("FROM") else f"AS {self.select}"
        clauses = "ALLOW STALE" if self.kind == "QUERY" else self.clauses  # as in each request of twins.py
        return f"{self.kind} {self.name}{parameters} {body} {clauses}".strip()

    def question(self, where):
        return ReadWithToken(self.name, OURS) if self.kind == "QUERY" else Read(self.name, where)


def view(name, select, clauses="", **options):
    return Flow(name, "MATERIALIZED VIEW", select, clauses, **options)


def windowed(name, window, clauses=""):
    return view(name, "SELECT window_start, org, count(*) AS n, sum(amount) AS amount, last(page) AS page "
                      f"FROM {window} x GROUP BY window_start, org", clauses, is_its_query=False)


def flows():
    person = "x.id, x.org, x.email, x.plan"
    people = [  # Each has a row for an account, and can be joined as the table `accounts` can.
        Flow("members", "TABLE", f"SELECT {person} FROM signups x", "PRIMARY KEY (id)", is_its_query=False),
        view("known", f"SELECT {person} FROM accounts x WHERE x.plan IS NOT 'closed'"),
        view("latest", "SELECT x.id, max(x.org) AS org, max(x.email) AS email, min(x.plan) AS plan FROM signups x "
                       "GROUP BY x.id"),
        view("nightly", f"SELECT {person} FROM accounts x", "REFRESH EVERY 1h PRIMARY KEY (id)")]
    yield from people
    yield from joins(["accounts", *(flow.name for flow in people)])

    yield Flow("topic", "TABLE", "FROM TOPIC signups", is_its_query=False)
    yield Flow("active", "TABLE", f"SELECT {person} FROM signups x", "PRIMARY KEY (id) DELETE WHEN plan = 'trial'",
               is_its_query=False)
    yield Flow("retimed", "STREAM", "SELECT x.id, x.org, x.at + 1m AS due FROM clicks x", "EVENT TIME due")
    yield Flow("copied", "STREAM", "SELECT * FROM clicks x WHERE x.amount > 1")
    yield Flow("lines", "STREAM", "SELECT x.id, x.org, e.value AS item FROM clicks x, json_each(x.items) e")
    yield Flow("united", "STREAM", "SELECT x.org, x.amount FROM clicks x UNION ALL SELECT org, amount FROM payments")
    yield Flow("priced", "STREAM", "SELECT x.id, x.org, p.cents FROM clicks x ASOF LEFT JOIN prices p "
                                   "ON p.account = x.account AND p.since <= x.at", is_its_query=False)
    for name, join in ("paid", "JOIN"), ("maybe_paid", "LEFT JOIN"):
        yield Flow(name, "STREAM", f"SELECT x.id, x.org, p.amount FROM clicks x {join} payments p ON p.click = x.id "
                                   "AND p.at BETWEEN x.at AND x.at + 5m", "LATENESS 1h", is_its_query=join == "JOIN")
    yield Flow("compared", "STREAM", "SELECT x.id, x.org, lag(x.page) OVER (PARTITION BY x.org ORDER BY x.at) AS page "
                                     "FROM clicks x", "LATENESS 1m", is_its_query=False)

    yield view("totals", "SELECT x.org, x.page, count(DISTINCT x.account) AS n, sum(x.amount) AS amount FROM clicks x "
                         "GROUP BY 1, 2")
    yield view("by_plan", "SELECT x.org, p.plan, count(*) AS n FROM clicks x LEFT JOIN accounts FOR SYSTEM_TIME AS OF "
                          "PROCTIME() p ON p.id = x.account GROUP BY 1, 2", is_its_query=False, can_be_rebuilt=False)
    yield windowed("tumbling", "TUMBLE(clicks, 10m)")
    yield windowed("hopping", "HOP(clicks, 20m, 10m)")
    yield windowed("sessions", "SESSION(clicks, 2m)")
    yield windowed("final", "TUMBLE(clicks, 2m)", "LATENESS 1m EMIT FINAL")
    yield view("offers", "SELECT window_start, x.org, max(x.cents) AS cents FROM TUMBLE(prices, since, 1h) x "
                         "GROUP BY 1, 2", is_its_query=False)
    yield view("rollup", "SELECT bucket(x.window_start, '1h') AS hour, x.org, sum(x.n) AS n FROM tumbling x "
                         "GROUP BY 1, 2", "KEEP FOREVER")
    yield view("recent", "SELECT x.org, count(*) AS n FROM clicks x WHERE x.at > now() - 36500d GROUP BY 1")
    yield view("first_rows", "SELECT DISTINCT ON (x.org) x.org, x.id, x.page FROM clicks x ORDER BY x.org, x.at DESC")
    yield view("ranked", "SELECT x.id, x.org, rank() OVER (PARTITION BY x.org ORDER BY x.credit) AS n FROM accounts x")
    yield view("nested", "SELECT x.id, x.org, (SELECT count(*) FROM clicks c WHERE c.account = x.id) AS n "
                         "FROM accounts x WHERE x.id IN (SELECT id FROM members)")
    yield view("either", "SELECT x.org, x.email FROM accounts x UNION SELECT org, email FROM members")
    yield view("popular", "SELECT x.org, e.value AS item, count(*) AS n FROM clicks x, json_each(x.items) e "
                          "GROUP BY 1, 2 HAVING count(*) > 1")
    yield view("elements", "SELECT x.id, x.org, e.value AS item FROM accounts x, "
                           "json_each(json_array(x.plan, x.email)) e")
    yield view("report", "SELECT x.org, x.page, x.n FROM totals x", "REFRESH EVERY 1h")
    yield from readers()


def joins(partners):
    """Derived streams have each join with each partner. Views have each with the table, and one with the others."""
    for partner, join in itertools.product(partners, ("inner", "left", "semi", "anti", "right", "full")):
        name, shows_partner = f"{join}_{partner}", join not in ("semi", "anti")
        rest = f"FROM clicks x {join.upper()} JOIN {partner} p ON p.id = x.account"
        columns = ", p.email, p.plan" * shows_partner
        if join not in ("right", "full"):
            yield Flow(f"lookup_{name}", "STREAM", f"SELECT x.id, x.org{columns} {rest}", is_its_query=False)
        if partner == "accounts" or join == "left":
            org = "coalesce(x.org, p.org)" if join in ("right", "full") else "x.org"
            yield view(f"follow_{name}", f"SELECT {org} AS org, x.page{columns}, count(*) AS n {rest} GROUP BY "
                       + ("1, 2, 3, 4" if shows_partner else "1, 2"), "FOLLOW TABLES")


def readers():
    yield Flow("plain", "VIEW", "SELECT x.id, x.org, p.email FROM clicks x LEFT JOIN nightly p ON p.id = x.account")
    for relation in "accounts", "totals", "nightly", "lookup_left_accounts", "plain":
        yield Flow(f"token_{relation}", "QUERY", f"SELECT x.org, count(*) AS n FROM {relation} x WHERE x.org = :org "
                                                 "GROUP BY 1", is_its_query=False)
    terms = {"member": "x.extra ->> 'tier' = 'gold'", "zone": "bucket(x.at, '1d', x.zone) IS NOT NULL",
             "org": "x.org = :org"}
    for first, second in itertools.permutations(terms, 2):
        if "org" in (first, second):
            select = f"SELECT x.id, x.page FROM clicks x WHERE {terms[first]} AND {terms[second]}"
            yield Flow(f"token_{first}_{second}", "QUERY", select, is_its_query=False)


FLOWS = tuple(flows())


def creation():
    """The steps that create the pipeline."""
    return (*(Create(name, f"CREATE {definition}") for name, definition in SOURCES.items()),
            *(Create(flow.name, f"CREATE {flow.definition()}") for flow in FLOWS))


class Traffic:
    """The events of both customers. Ours have no NULL, and no value that the neighbour has at the same time. So a
    condition on NULL or on one of the neighbour's values matches none of our rows."""
    FIRST_ACCOUNT = {OURS: 1, NEIGHBOUR: 101}

    def __init__(self, seed):
        self.rng = random.Random(seed)
        self.clicks_sent = 0
        self.now = START

    def account(self, org, beyond=0):
        return self.FIRST_ACCOUNT[org] + self.rng.randrange(4 + beyond)

    def person(self, org, number, plan):
        return {"id": number, "org": org, "email": f"{number}@{org}.example", "plan": plan,
                "credit": self.FIRST_ACCOUNT[org] + self.rng.randrange(3) / 2}

    def people(self, org, plans):
        """Changes each account of this customer."""
        first = self.FIRST_ACCOUNT[org]
        people = tuple(self.person(org, number, self.rng.choice(plans)) for number in range(first, first + 4))
        prices = tuple({"account": person["id"], "since": self.now, "org": org, "cents": self.rng.randrange(9)}
                       for person in people)
        return Send("signups", people), Send("prices", prices), Send("accounts", people, is_table=True)

    def click(self, org):
        """Some come from visitors without an account. Only ours move the time on, and thus the watermark."""
        self.clicks_sent += 1
        self.now += self.rng.choice((1, 1, 3)) * MINUTE * (org == OURS)
        return {"id": self.clicks_sent, "org": org, "account": self.account(org, beyond=2),
                "page": f"/{org}/{self.rng.randrange(2)}", "amount": self.FIRST_ACCOUNT[org] + self.rng.randrange(3),
                "items": [1, 2][:self.rng.randrange(3)], "zone": "Europe/Berlin", "at": self.now,
                "extra": json.dumps({"tier": self.rng.choice(("gold", "gold", "tin"))})}

    def clicks(self, org, count):
        return Send("clicks", tuple(self.click(org) for _ in range(count)))

    def payments(self, clicks):
        return Send("payments", tuple({"click": click["id"], "org": click["org"], "amount": click["amount"],
                                       "at": click["at"]} for click in clicks.events[::2]))

    def odd_clicks(self):
        """The neighbour's, each with one member that is valid and unexpected."""
        odd = {"account": (None, 2 ** 63 - 1), "page": (None, "", "'\"%\u0000"), "amount": (None, -9_999_999.99),
               "items": (None, "undefined", {"a": [[]]}), "extra": (None, "undefined", 7), "zone": (None, "Mars/Base"),
               "at": (START - 999 * MINUTE,)}
        return Send("clicks", tuple(self.click(NEIGHBOUR) | {member: value}
                                    for member, values in odd.items() for value in values))
