"""A pipeline with each kind of stored SQL, and the readers of its results."""
import hashlib
import json
import os
from typing import Any
from unittest import mock

from support.harness import PATIENCE, Server

LEAK = "SELECT page FROM visits WHERE site_id IN (SELECT site_id FROM sites WHERE owner = :owner)"
# Each gives ann only /ann. The first ones can follow every rename.
FOLLOWING = [
    LEAK,
    "SELECT page FROM visits t WHERE t.site_id IN (SELECT t.site_id FROM sites t WHERE t.owner = :owner)",
    "SELECT page FROM visits WHERE EXISTS (SELECT 1 FROM sites WHERE site_id = place AND owner = :owner)",
    "SELECT page FROM visits v JOIN sites s ON s.site_id = v.site_id WHERE s.owner = :owner",
    "SELECT page FROM (SELECT * FROM visits) WHERE site_id IN "
    "(SELECT site_id FROM (SELECT * FROM sites) WHERE owner = :owner)",
    "WITH own AS (SELECT * FROM sites WHERE owner = :owner) "
    "SELECT page FROM visits WHERE site_id IN (SELECT site_id FROM own)",
    "SELECT page FROM visits WHERE site_id IN (SELECT site_id FROM all_sites WHERE owner = :owner)",
    "SELECT page FROM visits WHERE site_id IN (SELECT site_id FROM owners WHERE owner = :owner)",
    "SELECT page FROM visits WHERE (SELECT owner FROM sites WHERE site_id = sent_to) = :owner",
    "SELECT page FROM visits SEMI JOIN sites s ON s.site_id = place AND s.owner = :owner",
    "SELECT page FROM visits WHERE place IN (SELECT site_id AS o FROM sites WHERE owner = :owner AND o > 0)",
    "SELECT page FROM visits WHERE place IN "
    "(SELECT a FROM (SELECT site_id, owner FROM sites) s(a, b) WHERE b = :owner)",
    "SELECT page FROM visits, unnest(json_array(sent_to)) u(n), sites s WHERE s.site_id = n AND s.owner = :owner"]
QUERIES = [*FOLLOWING,
           "SELECT page FROM visits JOIN sites USING (site_id) WHERE sites.owner = :owner",
           "SELECT page FROM visits NATURAL JOIN sites WHERE sites.owner = :owner"]
SITES = "site_id INTEGER, owner TEXT, rival TEXT"
PIPELINE = f"""
CREATE STREAM visits (site_id INTEGER, place INTEGER, page TEXT, payload JSON FROM '$');
CREATE TABLE sites (k INTEGER PRIMARY KEY, {SITES});
CREATE STREAM claims (site INTEGER, who TEXT);
CREATE MATERIALIZED VIEW owners AS SELECT who AS owner, max(site) AS site_id, count(*) AS n FROM claims GROUP BY who;
CREATE TABLE gate (is_open INTEGER PRIMARY KEY);
"""
OWN = [["/ann"]]
JSON = {"Content-Type": "application/json"}


class Keyed(Server):
    """A token needs a key."""

    def __init__(self, data: str | None = None, **env: str) -> None:
        super().__init__(data, env={"WEIR_AUTH_KEYS": "ops:admin:" + hashlib.sha256(b"ops").hexdigest(), **env})

    def request(self, method: str, path: str, body: Any = None, headers: Any = None, timeout: int = PATIENCE) -> Any:
        return super().request(method, path, body, {"Authorization": "Bearer ops", **(headers or {})}, timeout)

    def cli(self, *words: str, input: bytes | None = None) -> Any:
        with mock.patch.dict(os.environ, WEIR_API_KEY="ops"):
            return super().cli(*words, input=input)


def answer_of(answer: Any) -> Any:
    assert answer[0] == 200, answer
    return json.loads(answer[2])


def run(server: Any, script: str) -> str:
    """Returns the warnings."""
    answers = [answer_of(server.sql_answer(statement)) for statement in script.split(";") if statement.strip()]
    return "\n".join(warning for answer in answers for warning in answer.get("warnings", []))


def rows_or_why(answer: Any) -> Any:
    body = json.loads(answer[2])
    if answer[0] != 200:
        return body["detail"]
    assert [column["name"] for column in body["columns"]] == ["page"], body
    return body["rows"]


def read(server: Any, path: str, token: str = "") -> Any:
    return rows_or_why(server.request("GET", path, None, {"Authorization": f"Bearer {token}"} if token else {}))


def token_for(server: Any, **opens: Any) -> str:
    body = json.dumps({"parameters": {"owner": "ann"}, "requests_per_second": 1000, **opens})
    return str(answer_of(server.request("POST", "/v1/tokens", body, JSON))["token"])


def fill(server: Any, pipeline: str = PIPELINE) -> None:
    run(server, pipeline + "CREATE VIEW all_sites AS SELECT * FROM sites; INSERT INTO claims VALUES (1, 'ann'), "
                           "(2, 'bob'); INSERT INTO sites VALUES (1, 1, 'ann', 'bob'), (2, 2, 'bob', 'ann')")
    for site, page in enumerate(("/ann", "/bob"), 1):
        event = {"site_id": site, "place": site, "sent_to": site, "page": page, "one": 1, "owner": "ann"}
        assert server.post("visits", json.dumps(event))[0] == 200
