"""The guide's sessions, funnel, retention and paths give the results that it shows, also in the views that it names."""
import os
import subprocess
import tempfile

from support import harness, manual


def test_journeys_of_the_guide_give_its_results_as_queries_and_as_views():
    page = os.path.join(manual.MANUAL, "journeys.md")
    events, sessions, funnel, retention, paths, visits = (text for _, _, text in manual.blocks(page))
    script = [events, sessions, funnel, retention, paths, visits, "SELECT * FROM visits;" + sessions.split(";")[1]]
    for name, block, clause in (("funnel", funnel, "REFRESH EVERY 5m"), ("retention", retention, ""),
                                ("paths", paths, "REFRESH EVERY 5m")):
        query, rows = block.split(";")
        create = f"CREATE MATERIALIZED VIEW {name} AS {query}"
        if clause:
            script.append(f"{create};\n--> error: REFRESH EVERY")
        columns = rows.split("\n")[1].removeprefix("-->").replace("|", ",")
        script += [f"{create} {clause};", f"SELECT {columns} FROM {name};{rows}"]
    with tempfile.NamedTemporaryFile("w", suffix=".sql") as file:
        file.write("\n".join(script))
        file.flush()
        done = subprocess.run([harness.WEIR, "test", file.name], capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr
