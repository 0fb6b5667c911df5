"""Receivers of webhooks that were written for version 0.5."""
import base64
import hmac
import tempfile

from support.harness import Server, wait_for
from support.services import Service
from support.sinks import connections, private_file

SECRET = "0123456789abcdef" * 4


def test_older_receivers_can_get_one_signature():
    def compares_the_whole_header(request):
        signed = f"{request.headers['webhook-id']}.{request.headers['webhook-timestamp']}.".encode() + request.body
        wanted = "v1," + base64.b64encode(hmac.digest(SECRET.encode(), signed, "sha256")).decode()
        return 200 if request.headers["webhook-signature"] == wanted else 401, {}, {}
    with Service(compares_the_whole_header) as service, tempfile.TemporaryDirectory() as folder:
        two = {"url": service.url, "secret_file": private_file(folder + "/secret", SECRET)}
        with Server(env=connections(two=two, one={**two, "second_signature": False})) as server:
            assert b"set second_signature = false" in server.sql_answer("TEST ALERT TO two")[2]
            server.sql("TEST ALERT TO one")
            assert server.cli("connection", "test", "one").returncode == 0  # in a connector's process


def test_older_receivers_find_the_short_text_of_an_alert():
    with Service(lambda _: {}) as service:
        env = connections(new={"url": service.url + "/new"},
                          old={"url": service.url + "/old", "alert_body": '{"text": {{short_text}}}'})
        with Server(env=env) as server:
            for name in "new", "old":
                server.sql(f"""CREATE ALERT "{name}" AS SELECT 'shop' AS service, 10 AS percent EACH (service)
                               TO "{name}" """)
            wait_for(lambda: len(service.requests) >= 2, "both messages")
            sent = {request.target: request.json for request in service.requests}
        assert sent["/old"] == {"text": "[FIRING] old (shop): service=shop, percent=10"}
        assert sent["/new"]["short_text"] == "[FIRING] new (shop): service=shop, percent=10"
        assert sent["/new"]["text"].endswith(': The query returns a row where service is "shop" and percent is 10.')
