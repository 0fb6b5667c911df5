"""The histories of corrections.py, with streams that join a table whose rows come after the events."""
from collections.abc import Callable
from typing import Any

from laws.corrections import STREAM, History, Kind, Relation


class LatePartners(History):
    def __init__(self, seed: int, node: Callable[[], Any]) -> None:
        super().__init__(seed, node)
        self.absent = self.rng.sample(range(5), 5)
        self.joiners: dict[str, str] = {}  # by name: the clause behind ON
        self.run("CREATE TABLE p (k INTEGER PRIMARY KEY)")
        self.add_partner()

    def add_joiner(self, clause: str) -> Relation:
        flow = self.add_flow(Kind(STREAM + "e.id, e.who, e.k, e.n, e.ts FROM {source} e JOIN p ON p.k = e.k " + clause,
                                  "id, k, n", needs_who=True, keeps_who=True,
                                  derive=lambda row: [] if row["k"] in self.absent else [row]))
        self.joiners[flow.name] = clause
        return flow

    def add_partner(self) -> None:
        """Each statement may have run before a kill cut it off, so it is sent again."""
        k = self.absent.pop()
        self.delete(f"INSERT OR REPLACE INTO p VALUES ({k})")
        for name, clause in self.joiners.items():
            if not clause:
                self.delete(f"ALTER STREAM {name} RESEND UNMATCHED EVENTS")
        made: dict[str, list[Any]] = {"s": []}
        for one in self.relations:
            if one.source:
                is_joiner = one.name in self.joiners
                made[one.name] = one.made_of([row for row in one.source.rows if row["k"] == k] if is_joiner
                                             else made[one.source.name])
                one.rows += made[one.name]
                self.tally["late partners"] += is_joiner and bool(made[one.name])

    def is_waited_for(self, flow: Relation, who: str) -> bool:
        """A DELETE from that flow alone must then be refused."""
        joiner: Relation | None = flow
        while joiner and joiner.source:
            if joiner.name in self.joiners and any(row["who"] == who and row["k"] in self.absent
                                                   for row in joiner.source.rows):
                status, _, answer = self.node().sql_answer(f"DELETE FROM {flow.name} WHERE who = '{who}' CASCADE")
                assert (status, b"without a partner" in answer) == (409, True), (flow.name, answer)
                return True
            joiner = joiner.source
        return False

    def check(self) -> None:
        super().check()
        for one in self.relations:
            if one.source and one.name in self.joiners:
                kept = self.node().sql(f"SELECT count(*) FROM sys.omissions WHERE view = '{one.name}'")
                assert kept == [[sum(row["k"] in self.absent for row in one.source.rows)]], "\n".join(self.log)
