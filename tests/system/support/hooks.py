"""Signed webhooks and public keys."""
import base64
import hashlib
import hmac
import json
import time

SECRET, NEXT_SECRET = "a secret of the provider", "the secret that replaces it"
STANDARD_SECRET = "whsec_" + base64.b64encode(SECRET.encode()).decode()
KEYS = {"WEIR_AUTH_KEYS": "ops:admin:" + hashlib.sha256(b"ops").hexdigest()}
OPS = {"Authorization": "Bearer ops"}
SHOP = {"Origin": "https://shop.example"}
FIREFOX = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"


def rows(server, statement):
    status, _, body = server.request("POST", "/v1/sql", statement, OPS)
    assert status == 200, (statement, body)
    return json.loads(body)["rows"]


def hook_table(scheme, stream="events", **more):
    settings = {
        "scheme": scheme,
        "stream": stream,
        "secret": STANDARD_SECRET if scheme == "standard" else SECRET,
        **more,
    }
    return "{ " + ", ".join(f"{key} = {json.dumps(value)}" for key, value in settings.items()) + " }"


def signed(scheme, body, secret=SECRET, age=0):
    def digest(front="", name="sha256"):
        return hmac.digest(secret.encode(), front.encode() + body, name)

    now = int(time.time()) - age  # the server compares it with its own clock
    return {
        "standard": {
            "webhook-id": "m1",
            "webhook-timestamp": str(now),
            "webhook-signature": "v1,AAAA v1," + base64.b64encode(digest(f"m1.{now}.")).decode(),
        },
        "stripe": {"Stripe-Signature": f"t={now},v1={digest(f'{now}.').hex()},v0=00"},
        "slack": {"X-Slack-Request-Timestamp": str(now), "X-Slack-Signature": "v0=" + digest(f"v0:{now}:").hex()},
        "github": {"X-Hub-Signature-256": "sha256=" + digest().hex()},
        "shopify": {"X-Shopify-Hmac-Sha256": base64.b64encode(digest()).decode()},
        "hmac": {"X-Proof": "sha1=" + digest(name="sha1").hex()},
    }[scheme]


def deliver(server, hook, body, headers):
    return server.request("POST", "/v1/hooks/" + hook, body, headers)[0]


def public_key(server, name="site", streams="visits", origins="https://shop.example", more=""):
    path = f"/v1/keys/{name}?role=public&streams={streams}&origins={origins}{more}"
    status, _, body = server.request("POST", path, None, OPS)
    assert status == 200, body
    return json.loads(body)["key"]


def beacon(server, key, body, headers=SHOP, stream="visits"):
    status, _, answer = server.request("POST", f"/v1/public/{stream}?key={key}", body, headers)
    return status, json.loads(answer)


def otlp_logs(*records, padding=""):
    resource = {"attributes": [{"key": "service.name", "value": {"stringValue": "till" + padding}}]}
    return json.dumps({"resourceLogs": [{"resource": resource, "scopeLogs": [{"logRecords": records}]}]})
