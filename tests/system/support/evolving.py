"""Input and checks for the tests that change a running pipeline."""
import json
import os


def warnings_of(server, statement):
    status, _, body = server.sql_answer(statement, allow_stale=True)
    assert status == 200, (statement, body)
    return " ".join(json.loads(body).get("warnings", []))


def send(server, stream, *events):
    """Returns when the flows show the events, which can take longer than a query waits by itself."""
    status, answer = server.post(stream, "\n".join(map(json.dumps, events)))
    assert status == 200 and answer["rejected"] == 0, answer
    server.sql("SELECT 1", min_index=answer["applied_index"])


def statement_of(server, stream):
    return json.loads(server.request("GET", "/v1/streams/" + stream)[2])["settings"]["statement"]


def columns_of(server, name):
    return [row[0] for row in server.sql(f"DESCRIBE {name}")]


def doctor(server):
    server.stop()
    done = server.cli("doctor", "--data", server.data + "/d")
    assert done.returncode == 0, done
    server.start()
    return done.stdout.decode()


def iceberg_fields(folder, table):
    """Returns the ids of the table's columns, by their names."""
    metadata = os.path.join(folder.path, table, "metadata")
    with open(f"{metadata}/version-hint.text") as hint, open(f"{metadata}/v{hint.read()}.metadata.json") as file:
        newest = json.load(file)
    schema, = (one for one in newest["schemas"] if one["schema-id"] == newest["current-schema-id"])
    return {field["name"]: field["id"] for field in schema["fields"] if not field["name"].startswith("_")}
