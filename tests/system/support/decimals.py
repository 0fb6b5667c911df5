"""Checks of exact values that the tests of DECIMAL and of other types share."""
import json
import math
import re
import urllib.request

from support.harness import PATIENCE, QUERY_MS
from support.targets import becomes

HELD = re.compile(rb"[\x01-\x03]|\\u000[1-3]")  # the first byte of a held value, also as JSON escapes it
# These depend on the clock or on chance, or tell a whole DECIMAL such as 13 from the REAL 13.0.
INCOMPARABLE = ("now random randomblob ago mask_hash search current_date current_time current_timestamp "
                "counter_increase counter_rate histogram_percentile")


def answer_to(server, statement, params=""):
    """Returns the answer with each number as the text that was sent. `params` are pieces of JSON."""
    body = f'{{"query":{json.dumps(statement)},"params":[{params}],"max_rows":100000,"timeout_ms":{QUERY_MS}}}'
    status, _, answer = server.request("POST", "/v1/sql", body, {"Content-Type": "application/json"})
    assert status == 200 and not HELD.search(answer), (statement, answer)
    return json.loads(answer, parse_float=str, parse_int=str)


def shown(server, statement, params=""):
    """Returns the rows as psql prints them."""
    return ["|".join("" if x is None else str(x) for x in row) for row in answer_to(server, statement, params)["rows"]]


def comes_to(server, statement, rows):
    becomes(lambda: shown(server, statement), rows, statement)


def refusal(server, statement):
    status, _, body = server.sql_answer(statement)
    assert status >= 400, (statement, body)
    return json.loads(body)["detail"]


def send(server, stream, *events):
    """Returns the codes of the warnings."""
    status, answer = server.post(stream, "\n".join(events))
    assert status == 200 and answer["rejected"] == 0, answer
    return sorted(warning["code"] for warning in answer.get("warnings", []))


def wait_for_column_files(server, query):
    def uses_files():
        server.sql(query)
        return "column file" in str(server.sql("EXPLAIN " + query))
    becomes(uses_files, True, "column files")


def calls_of_all_functions(server):
    """Returns calls with @ in each place of an argument, and whether a derived stream can make them."""
    calls = {}
    for name, call, kind, in_flows in server.sql("SELECT name, call, kind, in_flows FROM sys.functions"):
        count = min(call.count(",") + 1, 3)
        if name in INCOMPARABLE.split() or kind == "table" or call.endswith("()"):
            continue
        lists = [["@"] * n for n in range(1, count + 1)]
        lists += [["@" if i == place else "2" for i in range(count)] for place in range(count)]
        for arguments in lists:
            text = f"{name}({', '.join(arguments)})" + (" OVER ()" if kind == "window" else "")
            calls[text] = in_flows and kind == "scalar"
    return calls


def are_alike(a, b):
    if isinstance(a, list) and isinstance(b, list):
        return len(a) == len(b) and all(map(are_alike, a, b))
    return math.isclose(a, b) if isinstance(a, (int, float)) and isinstance(b, (int, float)) else a == b


def stored_part_of_tail(server, path):
    with urllib.request.urlopen(f"http://127.0.0.1:{server.port}/v1/{path}", timeout=PATIENCE) as lines:
        return b"".join(iter(lines.readline, b"event: live\n"))
