"""A server with saved queries, and tokens for one customer."""
import hashlib
import http.client
import json
from typing import Any

from support.harness import Server

# The secret of a key is its name. All that a customer must not learn contains `secret`.
ROLES = {"ops": "admin:{}", "app": "writer:{}", "limited": "reader:{}:secret_visits", "other": "reader:{}:other",
         "till": "sender:{}"}
KEYS = {"WEIR_AUTH_KEYS": ",".join(f"{name}:{role.format(hashlib.sha256(name.encode()).hexdigest())}"
                                   for name, role in ROLES.items())}
ENDLESS = "WITH RECURSIVE r(i) AS (SELECT :site UNION ALL SELECT i + 1 FROM r) SELECT max(i) FROM r"
BOARD = {"title": "Visits", "range": "3650d",
         "variables": [{"name": "site"},
                       {"name": "page",
                        "sql": "SELECT DISTINCT page FROM secret_visits WHERE site = :site ORDER BY 1"}],
         "tiles": [{"title": "Views", "sql": "SELECT count(*) AS n FROM secret_visits WHERE site = :site AND "
                                             "(:page IS NULL OR page = :page) AND at BETWEEN :from AND :to"}]}
DEFINITIONS = [
    "CREATE STREAM secret_visits (site INTEGER, page TEXT, at TIMESTAMP)",
    "CREATE MATERIALIZED VIEW secret_pages AS SELECT site, page, count(*) AS n FROM secret_visits GROUP BY 1, 2",
    "CREATE QUERY top (:site INTEGER, :count INTEGER DEFAULT 10, :from TIMESTAMP DEFAULT NULL) MAX AGE 5m AS "
    "SELECT page, count(*) AS n FROM secret_visits WHERE site = :site AND (:from IS NULL OR at >= :from) "
    "GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT :count",
    "CREATE QUERY pages (:site INTEGER, :after TEXT DEFAULT '') AS "
    "SELECT page, n FROM secret_pages WHERE site = :site AND page > :after ORDER BY page LIMIT 100",
    f"CREATE DASHBOARD board AS '{json.dumps(BOARD)}'",
    "INSERT INTO secret_visits VALUES (1, '/a', '2026-01-01'), (1, '/a', '2026-03-02'), (1, '/b', '2026-03-02'), "
    "(2, '/secret', '2026-03-02')"]
OWN = [["/a", 2], ["/b", 1]]


def bearer(secret: str) -> dict[str, str]:
    return {"Authorization": f"Bearer {secret}"}


def sql(server: Any, statement: str) -> Any:
    status, _, body = server.request("POST", "/v1/sql", statement, bearer("ops"))
    assert status == 200, (statement, status, body)
    return json.loads(body).get("rows")


def serving(**options: Any) -> Any:
    server: Any = Server(env=KEYS, **options)
    try:
        for statement in DEFINITIONS:
            sql(server, statement)
    except BaseException:
        server.close()
        raise
    return server


def ask(server: Any, secret: str, query: str, url: str = "", **headers: str) -> Any:
    fields = {name.replace("_", "-"): value for name, value in headers.items()}
    return server.request("GET", f"/v1/queries/{query}/rows?{url}", None, {**bearer(secret), **fields})


def rows(server: Any, secret: str, query: str, url: str = "") -> Any:
    status, _, body = ask(server, secret, query, url)
    assert status == 200, (query, url, status, body)
    return json.loads(body)["rows"]


def refusal(answer: Any) -> tuple[int, str]:
    return answer[0], json.loads(answer[2]).get("detail", "")


def mint(server: Any, key: str = "app", **members: Any) -> Any:
    wanted = {"queries": ["top", "pages"], "parameters": {"site": 1}, "requests_per_second": 100_000, **members}
    body = json.dumps({name: value for name, value in wanted.items() if value is not None})
    return server.request("POST", "/v1/tokens", body, bearer(key))


def token(server: Any, key: str = "app", **members: Any) -> str:
    status, _, body = mint(server, key, **members)
    assert status == 200, body
    return str(json.loads(body)["token"])


def begin(server: Any, secret: str, query: str, url: str = "") -> http.client.HTTPConnection:
    connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=60)
    connection.request("GET", f"/v1/queries/{query}/rows?{url}", headers=bearer(secret))
    return connection


def running_for_tokens(server: Any) -> int:
    return int(sql(server, "SELECT count(*) FROM sys.query_log WHERE state = 'running' AND "
                           "sql LIKE '/* endless, with a token%'")[0][0])
