"""Signed webhooks, public keys, and the functions for URLs and user agents.

tests/interop/webhooks has the providers' own libraries, and web-ui/test/beacon.test.mjs has a browser.
"""

import base64
import contextlib
import gzip
import hashlib
import hmac
import http.client
import json
import os
import socket
import subprocess
import tempfile
import time

from support import harness
from support.harness import Server, wait_for
from support.hooks import (FIREFOX, KEYS, NEXT_SECRET, OPS, SECRET, SHOP, STANDARD_SECRET, beacon, deliver, hook_table,
                           otlp_logs, public_key, rows, signed)
from support.sharded import Sharded

VISITS = (
    "CREATE STREAM visits (id TEXT, n INTEGER, agent TEXT FROM '$._request.user_agent', "
    "ip TEXT FROM '$._request.address', DEDUP KEY (id) WITHIN 1h) RETAIN 7d"
)


def hooks_env(**hooks):
    return KEYS | {"WEIR_HOOKS": "{ " + ", ".join(f"{name} = {table}" for name, table in hooks.items()) + " }"}


def test_hooks_each_scheme_stores_a_delivery_once_and_refuses_changed_old_and_unsigned_ones():
    hooks = {scheme: hook_table(scheme) for scheme in ("standard", "stripe", "github", "shopify")}
    hooks["hmac"] = hook_table("hmac", header="X-Proof", prefix="sha1=", hash="sha1")
    with Server(env=hooks_env(**hooks)) as server:
        rows(server, "CREATE STREAM events (id TEXT, DEDUP KEY (id) WITHIN 1h)")
        for scheme in hooks:
            body, other = f'{{\n  "id": "{scheme}"\n}}'.encode(), b'{"id":"forged"}'
            assert [deliver(server, scheme, body, signed(scheme, body) | {"Host": "hooks.example"}) for _ in "12"] == [
                200
            ] * 2
            assert deliver(server, scheme, other, signed(scheme, body)) == 401
            assert deliver(server, scheme, body + b" ", signed(scheme, body)) == 401
            assert deliver(server, scheme, other, signed(scheme, other, NEXT_SECRET)) == 401
            assert deliver(server, scheme, other, signed(scheme, other, "")) == 401  # the second secret is not set
            assert deliver(server, scheme, other, OPS) == 401
            for age in (400, -400) if scheme in ("standard", "stripe") else ():
                assert deliver(server, scheme, other, signed(scheme, other, age=age)) == 401
        assert deliver(server, "other", b"{}", {}) == 404
        assert rows(server, "SELECT id, _value FROM events ORDER BY id") == [
            [s, f'{{\n  "id": "{s}"\n}}'] for s in sorted(hooks)
        ]
        assert rows(
            server,
            "SELECT name, accepted, no_signature, wrong_signature, old_timestamp, failed FROM sys.hooks ORDER BY 1",
        ) == [[s, 2, 1, 4, 2 if s in ("standard", "stripe") else 0, 0] for s in sorted(hooks)]
        shown = json.dumps(rows(server, "SELECT * FROM sys.config")) + open(server.log.name).read()
        assert SECRET not in shown and STANDARD_SECRET not in shown


def test_hooks_sendgrid_signs_a_batch_with_a_private_key():
    key = (
        "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE6ffa+aC4w9vE/pvLHW6aA6889SCs"
        "oSPjKI6/bp9bffHAKYLEFwKhjB94AOUYbx2MiVS++bckplMGT+EALediOw=="
    )
    signature = "MEYCIQDaOT6aR9M3py2Y5QgqQVIcG4zNZpd95bX5pFm4iIkW5QIhAOUowzgdRskk2BfHygVcHLkVT9lyCWEb6UVx6Pj2sRrk"
    body = b'[{"sg_event_id":"a","event":"open"},\r\n{"sg_event_id":"b","event":"click"}]\r\n'

    def send(body, seconds="1772698500", signature=signature):
        prefix = "X-Twilio-Email-Event-Webhook-"
        return deliver(server, "mail", body, {prefix + "Signature": signature, prefix + "Timestamp": seconds})

    with Server(env=hooks_env(mail=hook_table("sendgrid", secret=key))) as server:
        rows(server, "CREATE STREAM events (sg_event_id TEXT, event TEXT, DEDUP KEY (sg_event_id) WITHIN 1h)")
        assert [send(body), send(body)] == [200, 200]
        assert [send(body.strip()), send(body, "1772698501"), send(body, ""), send(body, signature="AAAA")] == [401] * 4
        assert rows(server, "SELECT * FROM events ORDER BY 1") == [["a", "open"], ["b", "click"]]


def test_hooks_slack_gets_its_challenge_back_and_signs_the_time():
    check, event = b'{"challenge":"c\\"1","type":"url_verification"}', b'{"type":"event_callback","event_id":"E1"}'
    with Server(env=hooks_env(chat=hook_table("slack"))) as server:
        rows(server, "CREATE STREAM events (event_id TEXT, DEDUP KEY (event_id) WITHIN 1h)")
        status, _, answer = server.request("POST", "/v1/hooks/chat", check, signed("slack", check))
        assert (status, json.loads(answer)) == (200, {"challenge": 'c"1'})
        assert deliver(server, "chat", check, signed("slack", check, NEXT_SECRET)) == 401
        for age, want in (400, 401), (0, 200), (0, 200):
            assert deliver(server, "chat", event, signed("slack", event, age=age)) == want
        assert rows(server, "SELECT * FROM events") == [["E1"]]


def test_hooks_a_form_becomes_an_object():
    with Server(env=hooks_env(chat=hook_table("slack"))) as server:
        rows(server, "CREATE STREAM events (command TEXT, text TEXT, n INTEGER, tag JSON)")
        form = {"Content-Type": "application/x-www-form-urlencoded; charset=utf-8"}
        bad = [b"text=caf%E9", b"plain text", b"&".join([b"n=1"] * 1001)]
        for body in [b"command=%2Fship&text=%22caf%C3%A9%22+%2B1&tag=a&n=7&tag="] + bad:
            assert deliver(server, "chat", body, signed("slack", body) | form) == 200
        assert rows(server, "SELECT command, text, n, tag ->> 0, tag ->> 1 FROM events") == [
            ["/ship", '"café" +1', 7, "a", ""]]
        assert rows(server, "SELECT count(*) FROM events_dead_letters") == [[len(bad)]]


def test_hooks_twilio_signs_the_url_and_the_sorted_fields():
    def proof(text, host="in.example", port=""):
        digest = hmac.digest(SECRET.encode(), f"https://in.example{port}/v1/hooks/sms?a=1{text}".encode(), "sha1")
        return {"X-Twilio-Signature": base64.b64encode(digest).decode(), "Host": host,
                "Content-Type": "application/x-www-form-urlencoded"}

    with Server(env=hooks_env(sms=hook_table("twilio"))) as server:
        rows(server, "CREATE STREAM events (body TEXT FROM '$.Body')")
        form, text = b"To=%2B15&Body=on+time", "Bodyon timeTo+15"
        assert deliver(server, "sms?a=1", form, proof(text)) == 200
        assert deliver(server, "sms?a=2", form, proof(text)) == 401
        assert deliver(server, "sms?a=1", form + b"5", proof(text)) == 401
        assert deliver(server, "sms?a=1", form, proof(text, "other.example")) == 401
        assert deliver(server, "sms?a=1", b'{"Body":"unsigned"}', proof("")) == 401
        assert rows(server, "SELECT * FROM events") == [["on time"]]
        assert deliver(server, "sms?a=1", form, proof(text, "in.example:8443")) == 200
        assert deliver(server, "sms?a=1", form, proof(text, port=":443")) == 200
        assert deliver(server, "sms?a=1", form, proof(text, port=":8443")) == 401
        body = b'{"Body":"as JSON"}'
        hashed = "&bodySHA256=" + hashlib.sha256(body).hexdigest()
        for sent, want in (body, 200), (b"{}", 401), (form, 401):
            assert deliver(server, "sms?a=1" + hashed, sent, proof(hashed)) == want
        assert rows(server, "SELECT DISTINCT body FROM events ORDER BY 1") == [["as JSON"], ["on time"]]


def test_hooks_a_template_says_what_is_signed():
    paddle = {"header": "Paddle-Signature", "separator": ";", "prefix": "h1=", "timestamp_prefix": "ts="}
    apart = {"header": "Proof", "timestamp_header": "Sent", "id_header": "Delivery"}
    hooks = hooks_env(
        paddle=hook_table("hmac", signed="{timestamp}:{body}", **paddle),
        apart=hook_table("hmac", signed="POST{url}{body}{timestamp}/{id}", **apart),
        bare=hook_table("standard", secret=STANDARD_SECRET.removeprefix("whsec_")),
    )
    body, now = '{"text":"{id}"}', int(time.time())

    def proof(text):
        return hmac.digest(SECRET.encode(), text.encode(), "sha256").hex()

    with Server(env=hooks) as server:
        rows(server, "CREATE STREAM events (id TEXT FROM '$._request.webhook_id')")
        for said, at, want in (now, now, 200), (now + 1, now, 401), (9, 9, 401), (f"{now};ts={now}", now, 401):
            header = f"ts={said};h1=00;h1={proof(f'{at}:{body}')}"
            assert deliver(server, "paddle", body, {"Paddle-Signature": header}) == want
        headers = {"Host": "in.example", "Sent": f"{now}000"}
        headers["Proof"] = proof(f"POSThttps://in.example/v1/hooks/apart{body}{now}000/d1")
        assert [deliver(server, "apart", body, headers | {"Delivery": one}) for one in ("d1", "d2")] == [200, 401]
        for secret, want in (SECRET, 200), (STANDARD_SECRET.removeprefix("whsec_"), 200), (NEXT_SECRET, 401):
            assert deliver(server, "bare", b"{}", signed("standard", b"{}", secret)) == want
        assert rows(server, "SELECT id FROM events ORDER BY 1") == [[None], ["d1"], ["m1"], ["m1"]]


def test_hooks_a_public_key_is_the_write_key_of_an_analytics_sdk():
    with Server(env=KEYS) as server:
        rows(server, VISITS)
        rows(server, "CREATE STREAM other (id TEXT)")
        key, elsewhere = public_key(server), {"Origin": "https://other.example"}

        def call(path, body, secret=key, origin=SHOP):
            basic = {"Authorization": "Basic " + base64.b64encode(f"{secret}:".encode()).decode()} if secret else {}
            return server.request("POST", "/v1/public/" + path, body, origin | basic)[0]

        asked = {"Access-Control-Request-Headers": "anonymousid,authorization"}
        status, headers, _ = server.request("OPTIONS", "/v1/public/visits/v1/track", None, SHOP | asked)
        assert status == 204 and "anonymousid,authorization" in dict(headers).values(), headers
        assert server.request("OPTIONS", "/v1/public/visits/v1/track", None, elsewhere | asked)[0] == 401
        assert call("visits/v1/track", '{"id":"1"}') == 200
        assert call("visits/v1/batch", '{"batch":[{"id":"1"},{"id":"2"}]}') == 200
        assert call(f"visits/beacon/v1/batch?writeKey={key}", '{"batch":[{"id":"3"}],"sentAt":"now"}', None) == 200
        assert [call("visits/v1/track", '{"id":"4"}', secret) for secret in (None, "ops", key + "0")] == [401] * 3
        assert call("visits/v1/track", '{"id":"4"}', origin=elsewhere) == 403
        assert call("other/v1/track", '{"id":"4"}') == 404
        assert rows(server, "SELECT id, ip FROM visits ORDER BY 1") == [[n, "127.0.0.1"] for n in "123"]
        status, _, answer = server.request("POST", f"/beacon/v1/batch?writeKey={key}", "{}", SHOP)
        assert status == 403 and b"the data plane URL is /v1/public/STREAM" in answer


def test_hooks_headers_are_columns_and_an_invalid_event_is_a_dead_letter():
    hooks = {
        "gh": hook_table("github"),
        "std": hook_table("standard", "messages"),
        "strict": hook_table("github", "strict"),
        "lost": hook_table("github", "missing"),
    }
    with Server(env=hooks_env(**hooks)) as server:
        rows(
            server,
            "CREATE STREAM events (id TEXT FROM '$._request.x_github_delivery', "
            "kind TEXT FROM '$._request.x_github_event', "
            "proof TEXT FROM '$._request.x_hub_signature_256', n INTEGER, DEDUP KEY (id) WITHIN 1h)",
        )
        rows(server, "CREATE STREAM messages (id TEXT FROM '$._request.webhook_id', DEDUP KEY (id) WITHIN 1h)")
        rows(server, "CREATE STREAM strict (n INTEGER) ON ERROR REJECT")

        def send(body, delivery, hook="gh", **more):
            return deliver(
                server,
                hook,
                body,
                signed("github", body) | {"X-GitHub-Delivery": delivery, "X-GitHub-Event": "push"} | more,
            )

        assert [
            send(b'{"n":1}', "a"),
            send(b'{"n":1}', "a"),
            send(b'{"n":"x"}', "b"),
            send(b"n=1&m=2", "c"),
        ] == [200] * 4
        assert send(gzip.compress(b'{"n":2}'), "d", **{"Content-Encoding": "gzip"}) == 200
        assert send(b'{"n":3,"pad":"%s"}' % (b"x" * 200_000), "e") == 200
        assert rows(server, "SELECT * FROM events ORDER BY id") == [
            ["a", "push", None, 1],
            ["d", "push", None, 2],
            ["e", "push", None, 3],
        ]
        assert rows(server, "SELECT reason FROM events_dead_letters ORDER BY 1") == [["malformed_json"], ["wrong_type"]]
        assert (send(b'{"n":"x"}', "a", "strict"), send(b"{}", "a", "lost")) == (400, 404)
        assert ["missing"] not in rows(server, "SELECT name FROM sys.streams")
        assert deliver(server, "gh", None, signed("github", b"") | {"Content-Length": str(5 << 20)}) == 413
        # A repeated delivery with Svix's names and another, unsigned id is still a duplicate.
        first = signed("standard", b"{}")
        again = {name.replace("webhook", "svix"): value for name, value in first.items()} | {"webhook-id": "m2"}
        assert [deliver(server, "std", b"{}", headers) for headers in (first, again)] == [200, 200]
        assert rows(server, "SELECT id FROM messages") == [["m1"]]
        # The dead letter has its headers, so it can be sent again.
        rows(server, "ALTER STREAM events ALTER COLUMN n TYPE TEXT")
        assert server.request("POST", "/v1/streams/events/dead-letters/resend", "{}", OPS)[0] == 200
        assert rows(server, "SELECT kind, n FROM events WHERE id = 'b'") == [["push", "x"]]


def test_hooks_read_a_form_payload_and_each_spelling_of_a_header():
    with Server(env=hooks_env(gh=hook_table("github"), std=hook_table("standard", "messages"))) as server:
        rows(
            server,
            "CREATE STREAM events (id TEXT FROM '$._request.X-GitHub-Delivery', title TEXT, "
            "same TEXT FROM '$._request.x_github_delivery', proof TEXT FROM '$._request.x-hub-signature-256', "
            "DEDUP KEY (id) WITHIN 1h)",
        )
        form = b"payload=%7B%22title%22%3A%22C%2B%2B+%26+caf%C3%A9%22%7D"
        for delivery, body in (("a", form), ("a", form), ("b", b'{"title":"x+y"}'), ("c", b"payload=text")):
            headers = {"X-GitHub-Delivery": delivery, "Content-Type": "application/x-www-form-urlencoded"}
            assert deliver(server, "gh", body, signed("github", body) | headers) == 200
        assert rows(server, "SELECT * FROM events ORDER BY id") == [
            ["a", "C++ & café", "a", None],
            ["b", "x+y", "b", None],
        ]
        assert rows(server, "SELECT raw FROM events_dead_letters") == [["payload=text"]]
        rows(
            server,
            "CREATE STREAM messages (sent INTEGER FROM '$._request.webhook_timestamp', "
            "id TEXT FROM '$._request.Svix-Id', hashed TEXT FROM '$._request.svix_id') "
            "MASK ('$._request.svix_id' AS HASH)",
        )
        svix = {name.replace("webhook", "svix"): value for name, value in signed("standard", b"{}").items()}
        assert deliver(server, "std", b"{}", svix | {"webhook-timestamp": "1"}) == 200
        assert rows(server, "SELECT sent, id FROM messages") == [[int(svix["svix-timestamp"]), None]]
        for method, path in (("POST", "/v1/hooks/gh/"), ("GET", "/v1/hooks/gh"), ("POST", "/v1/public/events/")):
            status, _, answer = server.request(method, path)
            assert status == 401 and b"no slash after the name" in answer, answer


def test_hooks_two_secrets_are_valid_while_one_is_replaced_and_mistakes_name_no_secret():
    with tempfile.TemporaryDirectory() as folder:
        config, secret_file = os.path.join(folder, "weir.toml"), os.path.join(folder, "secret")

        def write(text, secret=SECRET):
            with open(os.open(secret_file, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as f:
                f.write(secret + "\n")
            with open(config, "w") as f:
                f.write(f'[hooks.gh]\nstream = "events"\nsecret_file = "{secret_file}"\n{text}\n')

        write('scheme = "github"')
        with Server(extra=["--config", config]) as server:
            server.sql("CREATE STREAM events (id TEXT)")

            def after_reload():
                assert server.request("POST", "/v1/config/reload")[0] == 200
                return [
                    deliver(server, "gh", b"{}", signed("github", b"{}", secret)) for secret in (SECRET, NEXT_SECRET)
                ]

            assert after_reload() == [200, 401]
            assert server.sql("SELECT verified_at IS NULL, second_verified_at IS NULL FROM sys.hooks") == [
                [False, True]
            ]
            write(f'scheme = "github"\nsecond_secret = "{NEXT_SECRET}"')
            assert after_reload() == [200, 200]
            assert server.sql("SELECT secrets, second_verified_at IS NULL FROM sys.hooks") == [[2, False]]
            write('scheme = "github"', NEXT_SECRET)
            assert after_reload() == [401, 200]
        for text, secret, says in (
            ("", SECRET, "scheme must be"),
            ('scheme = "sendgrid"', SECRET, "verification key"),
            ('scheme = "hmac"', SECRET, "needs header"),
            ('scheme = "hmac"\nheader = "P"\nsigned = "{url}"', SECRET, "must have {body}"),
            ('scheme = "hmac"\nheader = "P"\nsigned = "{time}{body}"', SECRET, "only the placeholders"),
            ('scheme = "hmac"\nheader = "P"\ntimestamp_header = "T"', SECRET, "those need {timestamp}"),
            ('scheme = "stripe"\nhash = "sha1"', SECRET, "only the scheme hmac"),
            ('scheme = "github"', "guessable", "16 to 1,024 bytes"),
            ('scheme = "standard"', "whsec_" + SECRET, "not base64"),
        ):
            write(text, secret)
            done = subprocess.run([harness.WEIR, "config", "check", "--config", config], capture_output=True, text=True)
            assert done.returncode != 0 and says in done.stderr and secret not in done.stderr, done.stderr


# limit: Sending: bodies that are still arriving
# limit: Sending: such bodies from one address
def test_hooks_unfinished_bodies_of_strangers_do_not_stop_other_senders():
    env = hooks_env(gh=hook_table("github")) | {"WEIR_HTTP_PROXIES": "127.0.0.1", "WEIR_INSECURE": "true"}
    with Server(env=env) as server, contextlib.ExitStack() as stack:
        rows(server, "CREATE STREAM events (id TEXT)")

        def begin(address):
            link = stack.enter_context(socket.create_connection(("127.0.0.1", server.port)))
            with contextlib.suppress(ConnectionError):
                link.sendall(
                    f"POST /v1/hooks/gh HTTP/1.1\r\nHost: a\r\nX-Forwarded-For: {address}\r\n"
                    "X-Hub-Signature-256: sha256=00\r\n"
                    f"Content-Length: {4 << 20}\r\n\r\n".encode()
                    + b" " * ((4 << 20) - 1)
                )

        for _ in range(5):
            begin("192.0.2.1")
        wait_for(lambda: rows(server, "SELECT failed >= 4 FROM sys.hooks") == [[True]], "one address's limit")
        large = b'{"id":"%s"}' % (b"x" * 3_000_000)
        assert deliver(server, "gh", large, signed("github", large)) == 200
        for i in range(25):
            begin(f"192.0.2.{10 + i}")
        wait_for(lambda: rows(server, "SELECT failed >= 26 FROM sys.hooks") == [[True]], "the limit of all")
        assert (
            server.post("events", large, headers=OPS)[0] == deliver(server, "gh", b"{}", signed("github", b"{}")) == 200
        )


def test_hooks_a_public_key_only_sends_to_its_streams_from_its_origins():
    with Server(env=KEYS) as server:
        for statement in (
            VISITS,
            "CREATE STREAM other (id TEXT)",
            "CREATE TABLE prices (id TEXT PRIMARY KEY)",
            "CREATE STREAM copies AS SELECT id FROM visits",
            "CREATE STREAM latest (id TEXT) PARTITIONS 1 BY id WITH ('cleanup.policy' = 'compact')",
        ):
            rows(server, statement)
        key = public_key(
            server,
            streams="visits,prices,copies,latest,unmade,visits_dead_letters",
            origins="https://shop.example,https://*.b.example",
        )
        stored = (200, {"accepted": 1, "rejected": 0, "errors": []})
        assert beacon(server, key, '{"id":"a"}') == beacon(server, key, '{"id":"a"}') == stored
        assert beacon(server, key, '{"id":"b","n":"x"}') == (
            400,
            {"accepted": 0, "rejected": 1, "errors": [{"index": 0, "code": "wrong_type"}]},
        )
        assert beacon(server, key, '{"id":"c"}', {"Origin": "https://www.b.example", "Host": "weir.example"}) == stored
        closed = [
            beacon(server, key, '{"id":"a"}', stream=name)
            for name in ("other", "prices", "copies", "latest", "unmade", "visits_dead_letters")
        ]
        assert closed[0][0] == 404 and closed == [closed[0]] * 6, closed
        for origin in (
            "",
            "null",
            "http://shop.example",
            "https://shop.example.org",
            "https://b.example",
            "https://xb.example",
        ):
            assert beacon(server, key, '{"id":"d"}', {"Origin": origin} if origin else {})[0] == 403, origin
        assert beacon(server, "ops", '{"id":"d"}')[0] == beacon(server, "", '{"id":"d"}', SHOP | OPS)[0] == 401
        assert beacon(server, key + "&dry_run=true", '{"id":"d"}')[0] == 400
        assert beacon(server, key, json.dumps([{"id": "d"}] * 501))[0] == beacon(server, key, " " * 70_000)[0] == 413
        assert beacon(server, key, gzip.compress(b'{"id":"d"}'), SHOP | {"Content-Encoding": "gzip"})[0] == 415
        for method, path in (
            ("POST", "/v1/streams/visits/events"),
            ("POST", "/v1/sql"),
            ("GET", "/v1/streams/visits/identity"),
            ("POST", "/login"),
        ):
            assert server.request(method, f"{path}?key={key}", None, {"Authorization": "Bearer " + key})[0] == 401, path
        status, headers, _ = server.request("OPTIONS", f"/v1/public/visits?key={key}", None, SHOP)
        assert (status, headers["access-control-allow-origin"]) == (204, SHOP["Origin"])
        assert (
            rows(server, "SELECT id FROM visits ORDER BY id") == [["a"], ["c"]]
            and rows(server, "SELECT * FROM prices") == []
        )
        assert rows(
            server,
            "SELECT role, origins, per_address, events_per_second, bytes_per_second FROM sys.keys WHERE name = 'site'",
        ) == [["public", "https://shop.example,https://*.b.example", 20, 10000, 10 << 20]]
        assert (
            'weir_public_requests_total{key="site",outcome="wrong_origin"} 6\n'
            in server.request("GET", "/metrics", None, OPS)[2].decode()
        )
        for wrong in (
            "role=public&origins=*",
            "role=public&streams=v*&origins=*",
            "role=public&streams=visits",
            "role=sender&origins=*",
            "role=public&streams=visits&origins=https://a.example/",
            "role=public&streams=visits&origins=*&per_address=0",
        ):
            assert server.request("POST", "/v1/keys/wrong?" + wrong, None, OPS)[0] == 400, wrong
        server.kill()
        server.start()
        assert beacon(server, key, '{"id":"e"}') == stored
        # A request that has begun ends with its key.
        late = http.client.HTTPConnection("127.0.0.1", server.port)
        late.request("POST", f"/v1/public/visits?key={key}", b"{", SHOP | {"Content-Length": "10"})
        assert server.request("DELETE", "/v1/keys/site", None, OPS)[0] == 200
        wait_for(lambda: beacon(server, key, "[]")[0] == 401, "the end of the key")
        late.send(b'"id":"f"}')
        assert late.getresponse().status == 401


def test_hooks_a_public_key_sends_each_record_of_an_otlp_envelope():
    with Server(env=KEYS) as server:
        rows(server, "CREATE STREAM visits (key TEXT, body TEXT, event_type TEXT, ip TEXT FROM '$._request.address') "
                     "RETAIN 7d")
        key = public_key(server, more="&per_address=1000")
        paid, left = ({"body": {"stringValue": text}} for text in ("paid", "left"))
        status, answer = beacon(server, key, otlp_logs(paid, {"timeUnixNano": "noon"}, left))
        assert (status, answer["accepted"], answer["errors"]) == (200, 2, [{"index": 1, "code": "malformed_json"}])
        assert rows(server, "SELECT key, body, ip FROM visits ORDER BY body") == [
            ["till", "left", "127.0.0.1"],
            ["till", "paid", "127.0.0.1"],
        ]
        assert '{"timeUnixNano": "noon"}' in rows(server, "SELECT * FROM visits_dead_letters")[0]
        spans = {"resourceSpans": [{"scopeSpans": [{"spans": [{"name": "load"}, {"name": "click"}]}]}]}
        assert beacon(server, key, json.dumps(spans))[1]["accepted"] == 2
        assert beacon(server, key, '{"resourceSpans":[]}') == (200, {"accepted": 0, "rejected": 0, "errors": []})
        assert beacon(server, key, otlp_logs(*[paid] * 501))[0] == 413
        assert beacon(server, key, otlp_logs(*[paid] * 200, padding="x" * 30_000))[0] == 413
        assert rows(server, "SELECT count(*) FROM visits") == [[4]]
        for path, headers, refusal in (
            (f"/v1/public/visits/?key={key}", SHOP, 403),
            (f"/v1/traces?key={key}", SHOP, 403),
            ("/v1/traces", {"Authorization": "Bearer " + key}, 401),
        ):
            status, _, answer = server.request("POST", path, "{}", headers)
            assert status == refusal and b"only in POST /v1/public/STREAM?key=KEY" in answer, answer


def test_hooks_the_request_member_cannot_be_forged_and_is_masked():
    with Server(env=KEYS) as server:
        for statement in (
            VISITS,
            "CREATE STREAM plain (id TEXT) RETAIN 7d",
            VISITS.replace("visits", "masked") + " MASK ('$._request.address' AS HASH)",
        ):
            rows(server, statement)
        key, headers = (
            public_key(server, streams="visits,plain,masked"),
            SHOP | {"User-Agent": FIREFOX, "X-Forwarded-For": "192.0.2.1"},
        )
        forged, bom = '{"address":"192.0.2.9"}', "\ufeff"
        bodies = [
            '{"_request":%s,"id":"1"}',
            '{"id":"2","_REQUEST":%s}',
            '{"id":"3","\\u005frequest":%s,"n":1}',
            bom + '{"id":"4","_request":%s}',
            '[ {"id":"5","_request":%s} , 7, {"id":"6"} ]',
            '{"id":"7"}\r\n\n{"id":"8","_request":%s}\n',
            bom * 2 + '{"id":"9","_request":%s}',
            '{"id":"10"}\n' + bom + '{"id":"11","_request":%s}',
            '[{"id":"12","_request":%s},{"id"',
        ]
        for stream in ("visits", "masked"):
            for body in bodies:
                beacon(server, key, (body % forged).encode(), headers, stream)
            assert rows(server, f"SELECT count(*) FROM {stream} WHERE id::integer IN (1, 2, 3, 4, 5, 6, 7, 8, 10)") == [
                [9]
            ]
        assert rows(server, "SELECT DISTINCT agent, ip FROM visits") == [[FIREFOX, "127.0.0.1"]]
        assert rows(server, "SELECT DISTINCT ip = mask_hash('127.0.0.1') FROM masked") == [[True]]
        assert beacon(server, key, '{"id":"x","n":"x"}', headers, "masked")[0] == 400
        assert "127.0.0.1" not in json.dumps(
            rows(server, "SELECT _value FROM masked") + rows(server, "SELECT * FROM masked_dead_letters")
        )
        beacon(server, key, '{"id":"a","_request":%s}' % forged, headers, "plain")
        assert rows(server, "SELECT _value FROM plain") == [['{"id":"a"}']]
        # With their user agents, these are too large for the loop's thread.
        many = json.dumps([{"id": f"m{i}"} for i in range(100)])
        assert beacon(server, key, many, SHOP | {"User-Agent": b"\xff" + b"a" * 2000})[1]["accepted"] == 100
        assert rows(server, "SELECT length(agent) FROM visits WHERE id = 'm99'") == [[1024]]


def test_hooks_each_address_behind_a_trusted_proxy_has_its_own_rate_limit():
    with Server(env=KEYS | {"WEIR_HTTP_PROXIES": "127.0.0.1,10.0.0.0/8"}) as server:
        rows(server, VISITS)
        key = public_key(server, more="&per_address=1")

        def send(hops, name, count=1):
            events = [{"id": f"{name}{i or ''}"} for i in range(count)]
            return beacon(server, key, json.dumps(events), SHOP | {"X-Forwarded-For": hops})[0]

        assert (send("192.0.2.1", "a", 100), send("192.0.2.1", "x"), send("192.0.2.7, 192.0.2.1, 10.0.0.2", "x")) == (
            200,
            429,
            429,
        )
        assert (send("2001:db8::1", "b", 100), send("2001:db8::2", "x"), send("2001:db8:0:1::1", "c")) == (
            200,
            429,
            200,
        )
        assert (send("nonsense, 192.0.2.2:4711, 10.0.0.2", "d"), send("192.0.2.3, nonsense", "x")) == (200, 400)
        assert send("192.0.2.3, unknown, 10.0.0.2", "e") == 200
        assert rows(server, "SELECT id, ip FROM visits WHERE length(id) = 1 ORDER BY id") == [
            ["a", "192.0.2.1"],
            ["b", "2001:db8::1"],
            ["c", "2001:db8:0:1::1"],
            ["d", "192.0.2.2"],
            ["e", "10.0.0.2"],
        ]


def test_hooks_a_public_key_can_send_half_of_an_emoji():
    with Server(env=KEYS) as server:
        rows(server, VISITS)
        sent = ["a\ud83d", "b\ude00\ud83d\U0001f600", "c\\ud83d", "d\\\ud83d"]
        assert beacon(server, public_key(server), json.dumps([{"id": text} for text in sent]))[1]["accepted"] == 4
        assert rows(server, "SELECT id FROM visits ORDER BY id") == [
            ["a\ufffd"], ["b\ufffd\ufffd\U0001f600"], ["c\\ud83d"], ["d\\\ufffd"]]


def test_hooks_and_public_keys_reach_a_stream_of_another_shard():
    with Sharded(env=hooks_env(gh=hook_table("github", "visits")), headers=OPS) as cluster:
        cluster.start()
        first, second = cluster.nodes
        rows(first, VISITS + " SHARD 1")
        rows(first, "CREATE STREAM lines (body TEXT NOT NULL) RETAIN 7d SHARD 1")
        key = public_key(second, streams="visits,lines,unmade", more="&per_address=1")
        first.headers = second.headers = {}
        for node, name in ((first, "1"), (second, "2")):
            body = b'{"id":"h%s"}' % name.encode()
            assert (
                deliver(node, "gh", body, signed("github", body) | {"User-Agent": "hook"}),
                deliver(node, "gh", body, {}),
            ) == (200, 401)
            assert deliver(node, "gh", b"{}", signed("github", b"{}")) == 200
            assert beacon(node, key, '{"id":"a"}', stream="unmade")[0] == 404
            status, headers, answer = node.request(
                "POST", f"/v1/public/visits?key={key}", f'{{"id":"p{name}"}}', SHOP | {"User-Agent": "page"}
            )
            assert (status, headers["access-control-allow-origin"], json.loads(answer)["accepted"]) == (
                200,
                SHOP["Origin"],
                1,
            )
        assert rows(first, "SELECT id, agent, ip FROM visits ORDER BY id") == [
            [name, "hook" if name < "p" else "page", "127.0.0.1"] for name in ("h1", "h2", "p1", "p2")
        ]
        assert rows(first, "SELECT accepted, no_signature FROM sys.hooks") == [[2, 1]]
        for node in (first, second):
            answer = beacon(node, key, otlp_logs(*[{"body": {"stringValue": "paid"}}] * 2), stream="lines")
            assert answer == (200, {"accepted": 2, "rejected": 0, "errors": []}), answer
        assert [beacon(first, key, json.dumps([{"id": "z"}] * 100))[0] for _ in "12"] == [200, 429]


# Flows store these results, so no row may ever change.
URLS = [
    ("https://User:p@ss@Shop.Example:8443/a/b%20c?q=x+y%21&q=2#q=3", "shop.example", "/a/b%20c", "x y!"),
    ("http://[2001:DB8::1]:80?a=1&q", "[2001:db8::1]", "/", ""),
    ("//cdn.example/x?%71=%C3%A9%FF%00%zz", "cdn.example", "/x", "é\ufffd\ufffd%zz"),
    ("/only/path?aq=1&Q=2", None, "/only/path", None),
    ("https://a.example\\@b.example/", "a.example", "\\@b.example/", None),
    ("android-app://com.google.android.gm/#?q=1", "com.google.android.gm", "/", None),
    ("mailto:a@example.com", None, "a@example.com", None),
    ("", None, None, None),
    (None, None, None, None),
]
WEBKIT = "AppleWebKit/537.36 (KHTML, like Gecko)"
AGENTS = [
    (FIREFOX, "Firefox", "Linux", "desktop"),
    (
        f"Mozilla/5.0 (Windows NT 10.0; Win64; x64) {WEBKIT} Chrome/140.0.0.0 Safari/537.36",
        "Chrome",
        "Windows",
        "desktop",
    ),
    (
        f"Mozilla/5.0 (Windows NT 10.0; Win64; x64) {WEBKIT} Chrome/140.0.0.0 Safari/537.36 Edg/140.0",
        "Edge",
        "Windows",
        "desktop",
    ),
    (
        f"Mozilla/5.0 (X11; CrOS x86_64 14541.0.0) {WEBKIT} Chrome/140.0.0.0 Safari/537.36 OPR/120.0",
        "Opera",
        "ChromeOS",
        "desktop",
    ),
    (
        f"Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) {WEBKIT} Version/18.5 Safari/605.1.15",
        "Safari",
        "macOS",
        "desktop",
    ),
    (
        f"Mozilla/5.0 (iPhone; CPU iPhone OS 18_5 like Mac OS X) {WEBKIT} Version/18.5 Mobile/15E148 Safari/604.1",
        "Safari",
        "iOS",
        "mobile",
    ),
    (
        f"Mozilla/5.0 (iPad; CPU OS 17_7 like Mac OS X) {WEBKIT} CriOS/140.0 Mobile/15E148 Safari/604.1",
        "Chrome",
        "iOS",
        "tablet",
    ),
    (
        f"Mozilla/5.0 (Linux; Android 10; K) {WEBKIT} SamsungBrowser/28.0 Chrome/130.0 Safari/537.36",
        "Samsung Internet",
        "Android",
        "tablet",
    ),
    (
        f"Mozilla/5.0 (Linux; Android 12; CUBOT P60; wv) {WEBKIT} Chrome/140.0 Mobile Safari/537.36",
        "Android WebView",
        "Android",
        "mobile",
    ),
    (f"Mozilla/5.0 (Web0S; Linux/SmartTV) {WEBKIT} Chrome/94.0 Safari/537.36", "Chrome", "webOS", "tv"),
    ("Mozilla/4.0 (compatible; MSIE 8.0; Windows NT 6.1; Trident/4.0)", "Internet Explorer", "Windows", "desktop"),
    (
        f"Mozilla/5.0 (Linux; Android 6.0.1) {WEBKIT} Chrome/140.0 Mobile Safari/537.36 (compatible; Googlebot/2.1)",
        "Googlebot",
        "Android",
        "bot",
    ),
    (f"Mozilla/5.0 (X11; Linux x86_64) {WEBKIT} HeadlessChrome/140.0 Safari/537.36", "Headless Chrome", "Linux", "bot"),
    ("Mozilla/5.0 (compatible; Unheard/1.0)", "Other bot", "Other", "bot"),
    ("python-requests/2.32", "Other bot", "Other", "bot"),
    ("curl/8.5.0", "curl", "Other", "bot"),
    ("okhttp/4.9.0", "Other", "Other", "other"),
    ("Mozilla/5.0", "Other", "Other", "other"),
    (" ", None, None, None),
    (None, None, None, None),
]


def test_hooks_functions_for_urls_and_user_agents_are_frozen_in_queries_and_flows():
    with Server() as server:
        for name, cases, calls in (
            ("urls", URLS, "url_host(t) AS a, url_path(t) AS b, url_parameter(t, 'q') AS c"),
            ("agents", AGENTS, "user_agent_browser(t) AS a, user_agent_os(t) AS b, user_agent_device(t) AS c"),
        ):
            server.sql(f"CREATE STREAM {name} (n INTEGER, t TEXT)")
            server.sql(f"CREATE STREAM {name}_parts AS SELECT n, t, {calls} FROM {name}")
            server.post(name, "\n".join(json.dumps({"n": n, "t": case[0]}) for n, case in enumerate(cases)))
            want = [list(case) for case in cases]
            assert server.sql(f"SELECT t, {calls} FROM {name} ORDER BY n") == want
            wait_for(lambda: server.sql(f"SELECT count(*) FROM {name}_parts") == [[len(cases)]], "the flow")
            assert server.sql(f"SELECT t, a, b, c FROM {name}_parts ORDER BY n") == want
