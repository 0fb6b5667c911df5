"""The scenario in which sinks go on after a restore."""
import json

from support.archives import Vault
from support.harness import Server
from support.targets import STREAM, VIEW, Folder, becomes, events, iceberg_table


def last_moment(vault, server):
    vault.wait_for(server)
    return vault.rows("end")[0]["index"]


def warnings_of(server, statement):
    status, _, answer = server.sql_answer(statement)
    assert status == 200, answer
    return " ".join(json.loads(answer).get("warnings", []))


def go_on_without_a_gap(repeating, **targets):
    """At the restored moment each sink has written `old`, and holds `held`. It then writes those and `lost`.

    `repeating` names the targets that do not store the sink's position."""
    old, held, lost, new = range(100, 110), range(110, 115), range(200, 203), range(300, 308)
    urls = {name: target.url for name, target in targets.items()}
    with_views = [target for target in targets.values() if target.has_views]
    with Folder() as lake, Vault(lake=lake.url, **urls) as vault:
        sinks = {name: f"s INTO {name}{target.into('events')}" for name, target in targets.items()}
        sinks |= {name + "_v": f"v INTO {name}{target.into('counts')}" for name, target in targets.items()
                  if target.has_views}
        sinks["lake"] = "s INTO lake('events') FORMAT ICEBERG EVERY 100ms"

        def have(numbers, repeated=()):
            for name, target in targets.items():
                becomes(target.numbers, sorted([*numbers, *(repeated if name in repeating else ())]), name)
            becomes(lambda: iceberg_table(lake.path + "/events")["snapshots"][-1]["summary"]["total-records"],
                    str(len(numbers)), "lake")

        with Server(env=vault.env) as server:
            server.sql(STREAM)
            server.sql(VIEW)
            server.post("s", events(old))
            for name, clauses in sinks.items():
                server.sql(f"CREATE SINK {name} FROM {clauses} FROM BEGINNING")
            becomes(lambda: server.sql("SELECT DISTINCT written FROM sys.sinks WHERE name NOT LIKE '%v'"), [[10]],
                    "the first rows")
            for name in sinks:
                server.sql(f"PAUSE SINK {name}")
            server.post("s", events(held))
            moment = last_moment(vault, server)
            for name in sinks:
                server.sql(f"RESUME SINK {name}")
            server.post("s", events(lost))
            have([*old, *held, *lost])
            for target in with_views:
                becomes(target.counts, {2: 15, 5: 3}, "the view")

        with Server(data=vault.restore("--to", moment)[0], env=vault.env) as copy:
            copy.cli("archive", "resume", "--yes")
            assert copy.post("s", events(new[:5]))[0] == 200  # with the offsets of the lost events
            said = {name: warnings_of(copy, f"RESUME SINK {name}") for name in sinks}
            assert all("that the copy lacks" in text for text in said.values()), said
            assert [name for name in sinks if "after the 10 rows" in said[name]] == repeating, said
            have([*old, *held, *lost, *new[:5]], held)
            assert copy.stop() == 0
            copy.start()
            assert copy.post("s", events(new[5:]))[0] == 200
            have([*old, *held, *lost, *new], held)
            for target in with_views:
                becomes(target.counts, {2: 15, 7: 8}, "the view")
            becomes(lambda: copy.sql("SELECT DISTINCT state, lag FROM sys.sinks"), [["running", 0]], "the sinks")
            assert warnings_of(copy, "RESUME SINK lake") == ""
