"""The schema registry: its API, keys and commands; SCHEMA over HTTP and TCP; sys.fields."""
import concurrent.futures
import hashlib
import json
import socket

from support.harness import Server, wait_for
from support.registry import COUNT, avro, json_schema, register, registry
from support.tcp import connect, listeners
from support.three_nodes import Cluster


def test_registry_versions_ids_and_deletions_survive_a_kill():
    one, two = avro(("a", "int")), avro(("a", "int"), ("b", "string", ""))
    with Server() as server:
        spaced = {"schema": json.dumps(json.loads(one["schema"]), indent=2, sort_keys=True)}
        sent = (("s", one), ("s", spaced), ("a/b c", one), ("s", two), ("s", avro(("a", "string"))),
                ("s", avro(("a", "?"))), ("s", {"schema": '"' + "a" * 300_000 + '"'}), ("\n", one))
        assert [register(server, *each) for each in sent] == [1, 1, 1, 2, -409, -42201, -42209, -42208]
        steps = [("DELETE", "subjects/s/versions/2?permanent=true", 40407), ("DELETE", "subjects/s/versions/latest", 2),
                 ("DELETE", "subjects/s/versions/2", 40406), ("DELETE", "subjects/a%2Fb%20c", [1]),
                 ("GET", "subjects?deleted=true", ["a/b c", "s"]), ("DELETE", "subjects/a%2Fb%20c?permanent=true", [1])]
        assert [registry(server, method, path) for method, path, _ in steps] == [want for _, _, want in steps]
        server.kill()
        server.start()
        for path, want in (("subjects?deleted=true", ["s"]), ("subjects/s/versions", [1]),
                           ("subjects/x/versions", 40401), ("subjects/s/versions/2", 40402),
                           ("subjects/s/versions/0", 42202), ("schemas/ids/9", 40403),
                           ("schemas/ids/2/schema", json.loads(two["schema"])), ("associations/resources/-/s", 404),
                           ("schemas/ids/1/versions", [{"subject": "s", "version": 1}]), ("config/s", 40408),
                           ("config/s?defaultToGlobal=true", {"compatibilityLevel": "BACKWARD"})):
            assert registry(server, "GET", path) == want, path
        assert register(server, "s", two) == 2 and registry(server, "POST", "subjects/s", two)["version"] == 3
        assert server.sql("SELECT version, id, type, deleted FROM sys.schemas") == [
            [1, 1, "AVRO", False], [2, 2, "AVRO", True], [3, 2, "AVRO", False]]


def test_registry_levels_references_and_modes():
    a, b_optional, b = ("a", "int"), ("b", "int", 0), ("b", "int")
    with Server() as server:
        # Each level, on: adding a field without a default, removing one, and dropping the default of an added one.
        for level, want in (("BACKWARD", [0, 1, 1]), ("BACKWARD_TRANSITIVE", [0, 1, 0]), ("FORWARD", [1, 0, 1]),
                            ("FORWARD_TRANSITIVE", [1, 0, 1]), ("FULL", [0, 0, 1]), ("FULL_TRANSITIVE", [0, 0, 0]),
                            ("NONE", [1, 1, 1])):
            assert registry(server, "PUT", f"config/{level}", {"compatibility": level}) == {"compatibility": level}
            assert register(server, level, avro(a)) > 0 and register(server, level, avro(a, b_optional)) > 0
            path = f"compatibility/subjects/{level}/versions"
            tried = (avro(a, b_optional, ("c", "int")), avro(b_optional), avro(a, b))
            assert [registry(server, "POST", path, schema)["is_compatible"] for schema in tried] == want, level
        assert registry(server, "PUT", "config", {"compatibility": "SOME"}) == 42203

        part = register(server, "part", avro(a, name="Part"))
        whole = {**avro(("p", "Part")), "references": [{"name": "Part", "subject": "part", "version": 1}]}
        assert register(server, "whole", avro(("p", "Part"))) == -42201 and register(server, "whole", whole) == part + 1
        assert registry(server, "GET", "subjects/part/versions/1/referencedby") == [part + 1]
        assert registry(server, "GET", "subjects/whole/versions/1")["references"] == whole["references"]
        assert registry(server, "DELETE", "subjects/part") == 42206

        imported = {**avro(("i", "int")), "id": 70, "version": 5}
        assert register(server, "old", imported) == -42205
        assert registry(server, "PUT", "mode/old", {"mode": "IMPORT"}) == {"mode": "IMPORT"}
        assert register(server, "old", imported) == 70 and register(server, "old", {**avro(b), "id": 70}) == -42207
        assert registry(server, "GET", "subjects/old/versions") == [5] and register(server, "new", avro(b)) == 71
        registry(server, "PUT", "mode", {"mode": "READONLY"})
        assert register(server, "new", avro(b)) == 71 and register(server, "newer", avro(b)) == -42205


def test_registry_concurrent_registrations_on_three_nodes_lose_no_version():
    with Cluster() as cluster:
        cluster.start()
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            twice = [avro((f"f{i // 2}", "int", 0)) for i in range(12)]
            ids = list(pool.map(register, cluster.nodes * 4, ["s"] * 12, twice))
        assert ids[::2] == ids[1::2] and sorted(ids[::2]) == [1, 2, 3, 4, 5, 6], ids
        for node in cluster.nodes:
            assert registry(node, "GET", "subjects/s/versions") == [1, 2, 3, 4, 5, 6]


def test_registry_respects_roles_and_scopes():
    keys = [f"{name}:{role}:{hashlib.sha256(name.encode()).hexdigest()}{streams}" for name, role, streams in
            (("a", "admin", ""), ("w", "writer", ""), ("r", "reader", ""), ("s", "sender", ""),
             ("team", "admin", ":shop"))]
    with Server(env={"WEIR_AUTH_KEYS": ",".join(keys)}) as server:
        secret = avro(("salary", "int"))
        assert [register(server, "pay-value", secret, key) for key in (None, "r", "team", "s", "w")] == [
            -401, -40301, -40301, 1, 1]
        assert register(server, "shop-value", avro(), "team") == 2
        assert [registry(server, "GET", "subjects", key=key) for key in ("s", "team")] == [
            ["pay-value", "shop-value"], ["shop-value"]]
        assert registry(server, "GET", "schemas/ids/1", key="team") == 40403
        assert registry(server, "POST", "subjects/pay-value", secret, "r")["id"] == 1
        reference = {"name": "Order", "subject": "pay-value", "version": 1}
        borrowing = {**avro(("p", "Order"), name="X"), "references": [reference]}
        assert register(server, "shop-key", borrowing, "team") == -42201
        none = {"compatibility": "NONE"}
        assert [registry(server, "PUT", "config", none, key) for key in ("w", "team", "a")] == [40301, 40301, none]
        assert [registry(server, "DELETE", "subjects/pay-value", key=key) for key in ("w", "team")] == [40301, 40401]

        def sql(statement):
            return json.loads(server.request("POST", "/v1/sql", statement, {"Authorization": "Bearer team"})[2])
        server.post("pay", '{"salary":1}', headers={"Authorization": "Bearer a"})
        assert sql("SELECT subject FROM sys.schemas")["rows"] == [["shop-value"]]
        assert sql("SELECT * FROM sys.fields")["rows"] == []
        assert "there is no subject" in sql("CREATE STREAM shop (n INTEGER) SCHEMA 'pay-value'")["detail"]


def test_registry_cannot_be_filled_for_good_by_a_sender() -> None:
    keys = [f"{name}:{'admin' if name == 'admin' else 'sender'}:{hashlib.sha256(name.encode()).hexdigest()}"
            for name in ("admin", "sender", "b", "c", "d")]

    def fill(server: Server, key: str, prefix: str) -> list[int]:
        ids: list[int] = []
        while not ids or ids[-1] > 0:
            name = f"{prefix}{len(ids)}"
            schema = {"type": "fixed", "name": name, "size": 1, "doc": "x" * 260_000}
            ids.append(register(server, name, {"schema": json.dumps(schema)}, key))
        assert ids.pop() == -42209
        return ids
    with Server(env={"WEIR_AUTH_KEYS": ",".join(keys)}) as server:
        assert [fill(server, key, prefix) for key, prefix in (("sender", "s"), ("b", "t"), ("c", "u"), ("d", "v"))] == [
            list(range(1, 17)), list(range(17, 33)), list(range(33, 49)), []]
        assert fill(server, "admin", "a") == list(range(49, 65))
        for subject in "s0", "s1", "a15":
            for how in "", "?permanent=true":
                assert registry(server, "DELETE", f"subjects/{subject}{how}", key="admin") == [1]
        assert "schema" in registry(server, "GET", "schemas/ids/1", key="admin")  # until its room is needed
        assert fill(server, "admin", "b") == [65, 66, 67]
        assert registry(server, "GET", "schemas/ids/1", key="admin") == 40403
        assert "schema" in registry(server, "GET", "schemas/ids/3", key="admin")


def test_registry_commands():
    with Server() as server:
        def schema(verb, text):
            return server.cli("schema", verb, "p-value", "-", "--type", "protobuf", input=text.encode())
        first = 'syntax = "proto3";\nmessage M { int32 a = 1; }\n'
        assert schema("register", first).stdout == b"p-value: version 1, id 1\n"
        assert schema("check", first.replace("int32", "int64")).returncode == 0
        for verb in ("check", "register"):
            refused = schema(verb, first.replace("int32", "string"))
            assert refused.returncode == 6 and b"M.a = 1" in refused.stdout + refused.stderr, refused
        assert server.cli("schema", "get", "p-value").stdout.decode() == first
        assert b"p-value,1,1,PROTOBUF," in server.cli("schema", "ls", "-o", "csv").stdout
        assert [server.cli("schema", verb, "other").returncode for verb in ("get", "ls")] == [5, 5]
        descriptor = registry(server, "GET", "schemas/ids/1?format=serialized")
        assert "{" not in descriptor["schema"] and register(server, "q", descriptor) == 1


def test_registry_schema_validates_http_and_tcp_events_by_the_latest_version():
    with Server(env=listeners("lines")) as server:
        assert server.sql_answer("CREATE STREAM lines (n INTEGER) SCHEMA 'count'")[0] == 404
        register(server, "count", json_schema(COUNT))
        server.sql("CREATE STREAM lines (n INTEGER) SCHEMA 'count'")
        assert server.post("lines", '{"n":1}\n{"n":-1}')[1]["accepted"] == 1
        with connect(server) as connection:
            connection.sendall(b'{"n":2}\n{"n":3,"m":0}\n')
            connection.shutdown(socket.SHUT_WR)
            assert json.loads(connection.makefile().readlines()[-1]) == {"received": 2}
        assert server.sql("SELECT reason, message FROM lines_dead_letters ORDER BY 2") == [
            ["schema_violation", "$.m: the schema does not allow this member"],
            ["schema_violation", "$.n: -1 violates minimum 0"]]

        def takes_m():
            return server.post("lines", '{"m":0}')[1]["accepted"] == 1
        register(server, "count", json_schema({**COUNT, "properties": {**COUNT["properties"], "m": {}}}))
        assert takes_m()
        registry(server, "DELETE", "subjects/count/versions/2")
        assert server.stop() == 0
        server.start()
        assert not takes_m()
        server.sql("ALTER STREAM lines SET SCHEMA NONE")
        assert takes_m()
        register(server, "binary", avro())
        server.sql("ALTER STREAM lines SET SCHEMA 'binary'")
        assert server.post("lines", "{}")[0] == 415


def test_registry_fields_show_a_new_member_and_a_changed_type():
    with Server() as server:
        def last_seen():
            return (server.sql("SELECT last_seen FROM sys.fields ORDER BY 1 DESC") or [[""]])[0][0]
        server.post("carts", '{"total":1,"user":{"id":"a"}}\n{"total":2,"user":null}')
        wait_for(last_seen, "the first sample")
        first = last_seen()

        def is_later():  # the order of two types is told by append times, which are milliseconds
            server.post("clock", '{"t":1}')
            return last_seen() > first
        wait_for(is_later, "a later append time")
        server.post("carts", '{"total":"3","coupon":true}\n{"total":"4"}')
        server.kill()
        server.start()
        assert server.sql(f"SELECT field, type, share, previous_type, first_seen > '{first}' FROM sys.fields "
                          "WHERE stream = 'carts' ORDER BY 1, 2") == [
            ["$.coupon", "boolean", 0.25, None, True], ["$.total", "number", 0.5, None, False],
            ["$.total", "string", 0.5, "number", True], ["$.user", "null", 0.25, None, False],
            ["$.user", "object", 0.25, None, False], ["$.user.id", "string", 0.25, None, False]]
