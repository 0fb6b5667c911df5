"""A history of backfills, pauses and corrections under KEEP, and a model of what the targets of sinks must have."""
import collections
import json
import random
from collections.abc import Callable
from typing import Any

from laws.corrections import HOUR
from support.harness import wait_for
from support.statements import settled
from support.targets import becomes

START = 471_984 * HOUR
PRICED = "STREAM d AS SELECT id, who, n * {} AS n, ts FROM s"
HOURS = ("MATERIALIZED VIEW h AS SELECT window_start AS t, who, sum(n * {}) AS n FROM TUMBLE(d, 1h) "
         "GROUP BY window_start, who KEEP {}h")
WIDTHS = {"h": HOUR, "r": 3 * HOUR}


class KeptRows:
    """Events come in the order of their times, so none is late, and each target must count them all."""

    def __init__(self, seed: int, node: Callable[[], Any], postgres: Any) -> None:
        self.rng, self.node, self.postgres = random.Random(seed), node, postgres
        self.events: list[dict[str, Any]] = []
        self.time, self.price, self.factor = START, 1, 1
        self.paused: set[str] = set()
        self.log: list[str] = []
        for statement in ("STREAM s (id INTEGER, who TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts, "
                          "DEDUP KEY (id) WITHIN 1d) PARTITIONS 1",
                          PRICED.format(1), HOURS.format(1, 4),
                          "MATERIALIZED VIEW r AS SELECT bucket(t, '3h') AS t, who, sum(n) AS n FROM h "
                          "GROUP BY 1, 2 KEEP 6h",
                          *(f"SINK out_{name} FROM {name} INTO out('{name}')" for name in WIDTHS)):
            self.run("CREATE " + statement)

    def run(self, statement: str) -> None:
        self.log.append(statement)
        self.node().sql(statement)
        settled(self.node())

    def backfill(self) -> None:
        """One request spans more than either KEEP."""
        events = []
        for _ in range(30):
            self.time += self.rng.randrange(1, HOUR)
            events.append({"id": self.time, "who": self.rng.choice("abc"), "n": self.rng.randrange(1, 9),
                           "ts": self.time})
        self.log.append(f"events until {self.time}")

        def is_accepted() -> bool:
            status, answer = self.node().post("s", "\n".join(map(json.dumps, events)))
            assert status in (200, 503), answer  # a change of the leader is the only reason to send again
            return bool(status == 200)

        wait_for(is_accepted, "the events are accepted")
        self.events += events
        older = f"SELECT count(*) FROM {{}} WHERE epoch_ms(t) < {self.time - 10 * HOUR}"
        becomes(lambda: [self.node().sql(older.format(name)) for name in WIDTHS], [[[0]], [[0]]], "KEEP")

    def pause(self, name: str) -> None:
        self.paused.add(name)
        self.run(f"PAUSE SINK out_{name}")

    def resume(self) -> None:
        while self.paused:
            self.run(f"RESUME SINK out_{self.paused.pop()}")

    def correct(self, newest: bool = False) -> None:
        """Some groups lose events, and others go as a whole. The last event stays, because it has set the watermark."""
        first = self.time - 3 * HOUR if newest else self.rng.choice([START, self.rng.choice(self.events)["ts"]])
        last = min(first + 4 * HOUR, self.time - 1)
        self.run(f"DELETE FROM s WHERE epoch_ms(ts) BETWEEN {first} AND {last} AND n > 1 REBUILD")
        self.events = [one for one in self.events if not (first <= one["ts"] <= last and one["n"] > 1)]

    def reprice(self) -> None:
        self.price += 1
        self.run(f"CREATE OR REPLACE {PRICED.format(self.price)} REBUILD")

    def replace(self) -> None:
        self.factor += 1
        self.run("CREATE OR REPLACE " + HOURS.format(self.factor, self.rng.randrange(2, 6)))

    def check(self) -> None:
        for name in WIDTHS.keys() - self.paused:
            sums: collections.Counter[str] = collections.Counter()
            for one in self.events:
                sums[f"{one['ts'] // WIDTHS[name] * WIDTHS[name]}|{one['who']}"] += one["n"] * self.price * self.factor
            query = f"SELECT (extract(epoch FROM t) * 1000)::bigint, who, n::bigint FROM {name}"
            wait_for(lambda name=name: self.postgres.rows(f"SELECT to_regclass('{name}')") == [name], "the table")
            becomes(lambda query=query: sorted(self.postgres.rows(query)),
                    sorted(f"{key}|{total}" for key, total in sums.items()), "\n".join([*self.log, query]))
