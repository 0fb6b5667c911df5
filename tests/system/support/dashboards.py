"""A dashboard, and requests to the API of dashboards."""
import json

BOARD = {"title": "Shop", "columns": 2, "tiles": [{"title": "Answer", "sql": "SELECT 42", "display": {"unit": "€"}}]}


def ask(server, method, path, body=None, key=None):
    headers = {"Content-Type": "application/json", **({"Authorization": f"Bearer {key}"} if key else {})}
    status, _, answer = server.request(method, path, None if body is None else json.dumps(body), headers)
    return status, json.loads(answer)
