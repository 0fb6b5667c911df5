"""Keys in the catalog, and logins by cookie."""
import hashlib
import json

from harness import Server, wait_for

KEYS = {"WEIR_AUTH_KEYS": "ops:admin:" + hashlib.sha256(b"ops").hexdigest()}
OWN_PAGE = {"Sec-Fetch-Site": "same-origin"}


def bearer(key):
    return {"Authorization": "Bearer " + key}


def add_key(server, path):
    status, _, body = server.request("POST", "/v1/keys/" + path, headers=bearer("ops"))
    assert status == 200, body
    return json.loads(body)["key"]


def test_a_stored_key_and_its_login_end_together():
    with Server(env=KEYS) as server:
        def status(method, path, headers, body=None):
            return server.request(method, path, body, headers)[0]

        for name in ("shop", "payroll"):
            assert status("POST", "/v1/sql", bearer("ops"), f"CREATE STREAM {name} (id TEXT)") == 200
            board = {"title": name, "tiles": [{"title": "n", "sql": f"SELECT count(*) FROM {name}"}]}
            assert status("PUT", "/v1/dashboards/" + name, bearer("ops"), json.dumps(board)) == 200
        key = add_key(server, "team?role=admin&streams=shop")
        assert [status("GET", "/v1/streams/" + name, bearer(key)) for name in ("shop", "payroll")] == [200, 404]
        assert [status("GET", "/v1/dashboards/" + name, bearer(key)) for name in ("shop", "payroll")] == [200, 404]
        assert status("POST", "/v1/keys/more?role=admin", bearer(key)) == 403
        assert status("POST", "/v1/sql", bearer(key), "SELECT * FROM sys.keys") == 403
        for name in ("ops", "team"):
            assert status("POST", f"/v1/keys/{name}?role=reader", bearer("ops")) == 409

        answer = server.request("POST", "/login", None, bearer(key))
        headers = {name.lower(): value for name, value in answer[1].items()}
        assert "HttpOnly; SameSite=Strict" in headers["set-cookie"]
        cookie = {"Cookie": headers["set-cookie"].split(";")[0]}
        assert status("GET", "/v1/streams", cookie | OWN_PAGE) == 200
        assert status("GET", "/v1/streams", cookie) == 401
        assert status("GET", "/v1/streams", cookie | {"Origin": "http://127.0.0.1:1"}) == 403
        assert status("POST", "/login", cookie | OWN_PAGE) == 400

        assert status("DELETE", "/v1/keys/team", bearer("ops")) == 200
        wait_for(lambda: status("GET", "/v1/streams", bearer(key)) == 401, "the end of the key")
        assert status("GET", "/v1/streams", cookie | OWN_PAGE) == 401


def test_a_server_without_keys_stores_none():
    with Server() as server:
        assert server.request("POST", "/v1/keys/first?role=admin")[0] == 409
