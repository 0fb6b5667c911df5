"""Dashboards: the API, the commands, keys and links."""
import hashlib
import json

from support.dashboards import BOARD, ask
from support.harness import Server


def test_dashboards_are_imported_checked_and_kept():
    with Server() as server:
        assert server.cli("dashboard", "import", "shop", "-", input=json.dumps(BOARD).encode()).returncode == 0
        tile = BOARD["tiles"][0]
        for tiles, words in (([{**tile, "sql": "DROP STREAM s"}], "tile 1: its sql may only read"),
                             ([tile, {**tile, "width": 7}], "tile 2: width must be"),
                             ([{**tile, "display": {"refresh": "5ms"}}], "refresh must be"),
                             ([{**tile, "colour": 1}], "unknown member colour"),
                             ([3], "needs title and sql"), ([tile] * 25, "limited to 24 tiles")):
            status, answer = ask(server, "PUT", "/v1/dashboards/shop", {**BOARD, "tiles": tiles})
            assert status in (400, 413) and words in answer["detail"], answer
        server.kill()
        server.start()
        assert json.loads(server.cli("dashboard", "export", "shop").stdout) == BOARD
        assert b"shop,Shop,1," in server.cli("dashboard", "ls", "-o", "csv").stdout
        assert server.cli("dashboard", "rm", "shop").returncode == 0
        assert server.cli("dashboard", "export", "shop").returncode == 5


def test_dashboards_respect_keys_and_a_link_opens_only_its_own():
    keys = [f"{name}:{role}:{hashlib.sha256(name.encode()).hexdigest()}{streams}" for name, role, streams in
            (("a", "admin", ""), ("w", "writer", ""), ("r", "reader", ""), ("team", "admin", ":shop"))]
    with Server(env={"WEIR_AUTH_KEYS": ",".join(keys)}) as server:
        shop, other = "/v1/dashboards/shop", "/v1/dashboards/other"
        assert [ask(server, "PUT", shop, BOARD, key)[0] for key in (None, "r", "team", "w")] == [401, 403, 403, 200]
        assert ask(server, "PUT", other, BOARD, "w")[0] == 200
        assert [ask(server, "GET", shop, key=key)[0] for key in (None, "team", "r")] == [401, 404, 200]
        assert ask(server, "GET", "/v1/dashboards", key="team")[1] == {"dashboards": []}
        assert ask(server, "POST", shop + "/link", key="w")[0] == 403
        link = ask(server, "POST", shop + "/link", key="a")[1]["link"]
        assert ask(server, "GET", f"{shop}/shared?link={link}&tile=0")[1]["rows"] == [[42]]
        assert ask(server, "GET", f"{shop}/shared?link={link}&tile=1")[0] == 400
        for path in (f"{other}/shared?link={link}", f"{shop}/shared", f"{shop}/shared?link=0&tile=0"):
            assert ask(server, "GET", path)[0] == 404, path
        assert ask(server, "GET", "/v1/streams", key=link)[0] == 401
        assert ask(server, "DELETE", shop, key="w")[0] == 200 and ask(server, "PUT", shop, BOARD, "w")[0] == 200
        assert ask(server, "GET", f"{shop}/shared?link={link}")[0] == 404


def test_dashboards_keep_a_range_and_variables_and_a_link_gets_only_their_defaults():
    sql = "SELECT :to - :from, :country, :shop IS NULL, ':country' -- :shop"
    variables = [{"name": "country", "default": "C'ôte"}, {"name": "shop", "sql": "SELECT 'a'"}]
    board = {"title": "Shop", "range": "2d", "variables": variables,
             "tiles": [{"title": "All", "sql": sql}, {"title": "Wrong", "sql": "SELECT :nope, :from"}]}
    with Server() as server:
        shop = "/v1/dashboards/shop"
        assert ask(server, "PUT", shop, board)[0] == 200
        for wrong, words in (({"range": "soon"}, "range must be"),
                             ({"variables": [{"name": "from"}]}, "variable 1: the name from is taken"),
                             ({"variables": variables * 2}, "variable 3: the name country is taken"),
                             ({"variables": [{"name": "a b"}]}, "small letters"),
                             ({"variables": [{"name": 1}]}, "name must be a string"),
                             ({"variables": [{"name": "a", "sql": "DROP STREAM s"}]}, "may only read"),
                             ({"variables": variables * 5}, "at most 8")):
            status, answer = ask(server, "PUT", shop, {**board, **wrong})
            assert status == 400 and words in answer["detail"], answer
        server.kill()
        server.start()
        assert json.loads(server.cli("dashboard", "export", "shop").stdout) == board
        tile = f"{shop}/shared?tile=0&link=" + ask(server, "POST", shop + "/link")[1]["link"]
        assert ask(server, "GET", tile)[1]["rows"] == [[2 * 86_400_000, "C'ôte", 1, ":country"]]
        assert ask(server, "GET", tile + "&country=DE")[0] == 400
        assert ":nope is no variable" in ask(server, "GET", tile.replace("tile=0", "tile=1"))[1]["detail"]


def test_a_link_keeps_the_choices_that_it_was_made_with():
    sql = "SELECT :to - :from, :country, count(*) FROM (VALUES ('a'), ('b'), ('c')) WHERE column1 IN (:größe)"
    variables = [{"name": "country", "default": "DE"}, {"name": "größe", "multiple": True}]
    board = {"title": "Shop", "variables": variables, "tiles": [{"title": "All", "sql": sql}]}
    size = "v.gr%C3%B6%C3%9Fe"
    with Server() as server:
        shop = "/v1/dashboards/shop"
        assert ask(server, "PUT", shop, board)[0] == 200
        for wrong, status in (("range=soon", 400), ("v.nope=1", 400), ("country=DE", 400), ("v.from=x", 400),
                              ("v.country=a&v.country=b", 400), ("v.country=" + "x" * 3000, 413)):
            assert ask(server, "POST", f"{shop}/link?{wrong}")[0] == status, wrong
        for choices, row in ((f"v.from=2026-03-01&v.to=2026-03-02&{size}=a", [86_400_000, "DE", 1]),
                             (f"range=7d&v.country=&{size}=a&{size}=b", [7 * 86_400_000, None, 2])):
            link = ask(server, "POST", f"{shop}/link?{choices}")[1]["link"]
            assert ask(server, "GET", f"{shop}/shared?link={link}")[1]["chosen"] == choices
            assert ask(server, "GET", f"{shop}/shared?link={link}&tile=0")[1]["rows"] == [row]
        secret = link.split(".")[0]
        for other in (secret, f"{secret}.{b'range=30d'.hex()}"):
            assert ask(server, "GET", f"{shop}/shared?link={other}&tile=0")[0] == 404
        assert ask(server, "PUT", shop, BOARD)[0] == 200
        status, answer = ask(server, "GET", f"{shop}/shared?link={link}&tile=0")
        assert status == 404 and "a filter that the dashboard no longer has" in answer["detail"]


def test_sql_takes_named_parameters_and_a_range():
    def run(query, **members):
        status, answer = ask(server, "POST", "/v1/sql", {"query": query, **members})
        return answer["rows"] if status == 200 else answer["detail"]

    def typed(kind, value):
        return [{"name": "a", "type": kind, "value": value}]

    with Server() as server:
        assert run("SELECT :a + 1, :a", parameters=typed("INTEGER", "41")) == [[42, 41]]
        assert run("SELECT 2 IN (:a), 3 IN (:a)", parameters=typed("INTEGER[]", [1, "2"])) == [[1, 0]]
        assert run("SELECT :a IS NULL", parameters=[{"name": "a", "value": None}]) == [[1]]
        assert run("SELECT :to - :from", range="2d") == [[2 * 86_400_000]]
        for members, words in (({"parameters": typed("INTEGER", "x")}, "parameter a must be an integer"),
                               ({"parameters": typed("DECIMAL", 0.1)}, "as a string"),
                               ({"parameters": typed("WORD", "x")}, "the type of a parameter is"),
                               ({"parameters": []}, "parameter a is missing"),
                               ({"parameters": [{"name": "a"}]}, "an array of objects with name, value"),
                               ({"parameters": {"a": 1}}, "an array of objects with name, value"),
                               ({"parameters": [], "params": []}, "cannot be combined"),
                               ({"range": "soon"}, "range must be a duration"),
                               ({"tile": True}, ":a is no variable")):
            assert words in run("SELECT :a", **members), members
        assert "only a query" in run("DROP STREAM s", tile=True)
