"""Runs `weir apply` and `weir definitions`, and reads what they plan."""
import json
import re

from support.statements import settled


def apply(server, script, *words):
    """Returns the exit code, the steps that are not `unchanged` or `unlisted`, and all steps."""
    ran = server.cli("apply", "-", "-o", "json", *words, input=script.encode())
    assert ran.returncode in (0, 6, 7) and b'"steps"' in ran.stdout, ran
    steps = json.loads(ran.stdout)["steps"]
    return ran.returncode, [step for step in steps if step["action"] not in ("unchanged", "unlisted")], steps


def applies(server, script, *words):
    code, changes, _ = apply(server, script, *words)
    assert code == 0, [step for step in changes if step["action"] == "refused"] or changes
    return [step["statement"] if step["statement"].startswith(("ALTER", "DROP")) else f"{step['action']} {step['name']}"
            for step in changes]


def definitions(server, *words):
    ran = server.cli("definitions", *words)
    assert ran.returncode == 0, ran
    return ran.stdout.decode()


def refuses(server, script, name, why, *words):
    before = definitions(server)
    code, changes, _ = apply(server, script, *words)
    notes = [step["notes"][0] for step in changes if step["action"] == "refused" and step["name"] == name]
    assert code == 6 and len(notes) == 1 and why in notes[0], (code, changes)
    assert definitions(server) == before


def in_lower_case(script):
    """For scripts that write only keywords and types in capitals."""
    return re.sub(r"""'[^']*'|"[^"]*"|\b([A-Z][A-Z_]+)\b""", lambda word: (word[1] or "").lower() or word[0], script)


def matches_its_definitions(server):
    script = definitions(server)
    code, changes, steps = apply(server, script)
    assert code == 0 and steps and {step["action"] for step in steps} == {"unchanged"}, (changes, script)
    assert apply(server, in_lower_case(script), "--dry-run")[:2] == (0, []), script
    assert not any(word in script for word in ("PRINTED", " EXACT", " NUMBER ", "REVISION")), script
    if "SEMANTICS" in script:  # only what keeps an old result has the clause
        assert script.count("SEMANTICS") <= server.sql("SELECT count(*) FROM sys.outdated_sql")[0][0], script
    return script


def edited(script, *pairs):
    for old, new in zip(pairs[::2], pairs[1::2]):
        assert old in script, old
        script = script.replace(old, new)
    return script


def change(server, statement):
    """Returns the notice and the warnings of its answer, once all builds have ended."""
    status, _, body = server.sql_answer(statement)
    assert status == 200, (statement, body)
    settled(server)
    answer = json.loads(body)
    return answer.get("notice", ""), " ".join(answer.get("warnings", []))


def alter(server, name, what):
    return change(server, f"ALTER MATERIALIZED VIEW {name} {what}")


def planned(server, script, *words):
    """Returns what a dry run says of the rows of each object that it would change."""
    return {step["name"]: step for step in apply(server, script, "--dry-run", *words)[1]}
