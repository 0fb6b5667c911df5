"""What the page keeps with tiles and alerts: forms, variables with several values, firings and links."""
import json
from typing import Any

from support.alerts import create_levels, send
from support.applying import applies
from support.harness import Server, problem, wait_for
from support.listeners import Chat
from support.serving import bearer, serving, sql

TILE = {"title": "Hosts", "form": {"stream": "hidden"},
        "sql": "SELECT id FROM s WHERE (:host IS NULL OR id IN (:host)) ORDER BY 1"}
BOARD = "CREATE DASHBOARD hosts AS '{}'".format(
    json.dumps({"title": "Hosts", "tiles": [TILE], "variables": [{"name": "host", "multiple": True, "default": "b"}]}))
ALERT = """CREATE ALERT high AS SELECT id FROM s_level WHERE n > 1 EACH (id) EVERY 10s TO ops
  FORM '{"sentence": "It''s outdated.", "checksum": "1"}'"""


def test_forms_survive_apply_and_firings_a_restart() -> None:
    with Chat() as chat, Server(env={**chat.env(), "WEIR_UI_PUBLIC_URL": "https://weir.example.com/x/"}) as server:
        create_levels(server)
        server.sql(BOARD)
        server.sql(ALERT)
        for wrong in ("'{'", """'{"a": 1}'""", "'{}' TO ops"):
            assert problem(server.sql_answer("CREATE ALERT a AS SELECT 1 FORM " + wrong))[0] == 400
        script = server.cli("definitions").stdout.decode()
        assert applies(server, script) == []
        assert len(applies(server, script.replace("outdated", "stale").replace("hidden", "other"))) == 2
        assert server.sql("SELECT clauses ->> '$.form.sentence' FROM sys.alerts WHERE name = 'high'") == [
            ["It's stale."]]

        send(server, id="a&b", n=2)
        wait_for(lambda: chat.states("high", "a&b") == ["firing"], "it fires")
        message = chat.told("high", "a&b")[0]
        assert message["url"] == "https://weir.example.com/x/alerts/high?object=a%26b"
        assert message["text"].endswith(': The query returns a row where id is "a&amp;b". ' + message["url"])
        send(server, id="a&b", n=-2)
        chat.resolves("high", "a&b")
        server.kill()
        server.start()
        assert server.sql("SELECT object, since, resolved_at FROM sys.alert_firings WHERE name = 'high'") == [
            ["a&b", message["since"], chat.told("high", "a&b")[1]["at"]]]


def test_forms_a_list_variable_works_with_a_link_and_a_token() -> None:
    with serving() as server:
        def ask(method: str, path: str, key: str, body: Any = None) -> Any:
            answer = server.request(method, path, body and json.dumps(body), bearer(key))
            return json.loads(answer[2]) if answer[0] == 200 else answer[0]

        sql(server, "CREATE TABLE s (id TEXT PRIMARY KEY)")
        sql(server, "INSERT INTO s VALUES ('a'), ('b'), ('c,d')")
        refused = server.request("POST", "/v1/sql", BOARD.replace("IN (:host)", "= :host"), bearer("ops"))
        assert refused[0] == 400 and b"tile 1: :host is a list" in refused[2], refused
        sql(server, BOARD)
        path = "/v1/dashboards/hosts/"
        link = ask("POST", path + "link", "ops")["link"]
        assert ask("GET", f"{path}shared?link={link}&tile=0", "ops")["rows"] == [["b"]]
        free, fixed = (ask("POST", "/v1/tokens", "ops", {"dashboard": "hosts", "parameters": values})["token"]
                       for values in ("none", {"host": ["a", "b"]}))
        assert ask("GET", path + "embedded", free)["tiles"] == [{"title": "Hosts", "parameters": ["host"]}]
        for holder, url, hosts in ((free, "", ["b"]), (free, "v.host=", ["a", "b", "c,d"]),
                                   (free, "v.host=a&v.host=c,d", ["a", "c,d"]), (fixed, "", ["a", "b"])):
            assert ask("GET", f"{path}embedded?tile=0&{url}", holder)["rows"] == [[host] for host in hosts]
        assert ask("GET", path + "embedded?tile=0&v.host=", fixed) == 403
