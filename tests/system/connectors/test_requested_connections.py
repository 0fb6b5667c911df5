"""Connections that a request adds. Each address here is that of a listener which the test has opened on loopback."""
import contextlib
import glob
import http.server
import json
import os
import pathlib
import socketserver
import ssl
import tempfile
import threading
import urllib.parse

from support.archives import Vault
from support.databases import Postgres
from support.harness import Server, preloaded, wait_for
from support.keys import keys_variable
from support.mail import PASSWORD, MailServer
from support.neighbours import certificate
from support.serving import token
from support.sharded import Sharded
from support.targets import Redis, becomes, settings
from support.three_nodes import Cluster, reserve_port

# Every name leads to the address in the file WEIR_TEST_ADDRESS, so no name server is asked.
NAMES_SOURCE = r"""
#define _GNU_SOURCE
#include <ctype.h>
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
int getaddrinfo(const char* name, const char* port, const struct addrinfo* hints, struct addrinfo** out) {
    int (*real)(const char*, const char*, const struct addrinfo*, struct addrinfo**) = dlsym(RTLD_NEXT, "getaddrinfo");
    if (name == NULL || !isalpha(*name)) return real(name, port, hints, out);
    char address[64] = {0};
    FILE* file = fopen(getenv("WEIR_TEST_ADDRESS"), "re");
    const int found = file != NULL && fscanf(file, "%63s", address) == 1;
    if (file != NULL) fclose(file);
    return found ? real(address, port, hints, out) : EAI_NONAME;
}
"""


class Listener(http.server.ThreadingHTTPServer):
    """Notes the path, the headers and the body of each request. If `status` is an error, it quotes the request."""
    status = 200

    def __init__(self, tls=None):
        listener, self.seen = self, []

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = self.rfile.read(int(self.headers["Content-Length"] or 0)).decode(errors="replace")
                listener.seen.append((self.path, self.headers, body))
                answer = "<IsTruncated>false</IsTruncated>" if listener.status < 400 else \
                    f"{self.path} {self.headers['Authorization']}"
                with contextlib.suppress(OSError):
                    self.send_response(listener.status)
                    self.send_header("Content-Length", str(len(answer)))
                    self.end_headers()
                    self.wfile.write(answer.encode())
            do_GET = do_PUT = do_DELETE = do_POST

            def log_message(self, *_):
                pass
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*tls)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        self.host = f"127.0.0.1:{self.server_port}"
        self.url = f"{'https' if tls else 'http'}://{self.host}"
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def has(self, text):
        return any(text in body for _, _, body in list(self.seen))


class Counter(socketserver.TCPServer):
    """Counts connections, and closes them."""
    count = 0

    def __init__(self, host, port):
        super().__init__((host, port), socketserver.BaseRequestHandler)
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def verify_request(self, *_):
        self.count += 1
        return False

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class PostgresWithPassword(Postgres):
    def start(self):
        self.held = reserve_port()
        self.host = f"127.0.0.1:{self.held.getsockname()[1]}"
        self.url = f"postgresql://postgres@{self.host}/postgres"
        self.address += f" port={self.held.getsockname()[1]}"
        pathlib.Path(self.folder, "data", "pg_hba.conf").write_text("local all all trust\nhost all all all password\n")
        self.run("pg_ctl", "start", "-l", "log", "-o",
                 f"-h 127.0.0.1 -p {self.held.getsockname()[1]} -c fsync=off -k {self.folder}")
        self.rows("ALTER ROLE postgres PASSWORD 'pg-sesame'")


def allowing(*hosts):
    return {"WEIR_OUTBOUND_ALLOW": ",".join(hosts)}


def ask(server, method, target, body=None, **headers):
    status, _, answer = server.request(method, "/v1/connections/" + target, body, headers)
    assert b"sesame" not in answer, answer
    return status, json.loads(answer)


def put(server, target, url, **members):
    return ask(server, "PUT", target, json.dumps({"url": url, **members}))


def good(answer):
    assert answer[0] == 200, answer
    return answer[1]


def refused(answer, status, why):
    assert answer[0] == status and why in answer[1]["detail"], answer
    return answer[1]


def states(server):
    return dict(server.sql("SELECT name, state FROM sys.connections"))


def files_with(text, folder):
    """Without the files that vanish meanwhile."""
    found = []
    for path in glob.glob(folder + "/**", recursive=True):
        with contextlib.suppress(OSError), open(path, "rb") as file:
            if text.encode() in file.read(32 << 20):
                found.append(os.path.basename(os.path.dirname(path)))
    return found


def test_a_requested_webhook_is_tested_replaced_and_removed_and_shows_no_secret():
    with Listener() as old, Listener() as new, Vault() as vault, \
            Server(env=allowing(old.host, new.host) | vault.env) as server:
        first = {"url": old.url + "/path-sesame", "secret": "key-sesame", "headers": ["Authorization: Bearer a-sesame"]}
        assert "accepted" in good(put(server, "chat?dry_run=true", **first))["found"]
        old.status = 403
        refused(put(server, "chat", **first), 409, "answered 403: (hidden) (hidden)")
        assert states(server) == {"vault": "ready"}
        old.status = 400  # as chats answer the test
        assert good(put(server, "chat", **first))["replaced"] is False
        old.status = 200
        assert server.sql("SELECT * FROM sys.connections WHERE name = 'chat'")[0][:6] == [
            "chat", "webhook", old.url, "request", "ready", None]
        assert server.metric('weir_outbound_connections{state="ready"}') == 1
        server.post("s", '{"n": "one"}')
        server.sql("CREATE SINK out FROM s INTO chat FROM BEGINNING")
        wait_for(lambda: old.has("one"), "the first event")
        assert old.seen[-1][1]["Authorization"] == "Bearer a-sesame" and old.seen[-1][1]["webhook-signature"]

        refused(ask(server, "DELETE", "chat"), 409, "is used by out")
        refused(put(server, "chat?test=false", f"redis://{new.host}"), 409, "must stay of the kind webhook")
        refused(put(server, "vault", new.url), 409, "comes from the settings")
        refused(ask(server, "DELETE", "vault"), 409, "comes from the settings")
        assert b"-- The connection chat " in server.cli("definitions").stdout
        assert server.cli("backup", "create", vault.folder + "/backup").returncode == 0
        vault.wait_for(server)
        assert files_with("sesame", server.data) == ["secrets"] and files_with("sesame", vault.folder) == []

        done = server.cli("connection", "set", "chat", input=new.url.encode() + b"/new\n")
        assert done.returncode == 0 and b"replaced chat" in done.stderr and b"used by out" in done.stderr, done
        assert files_with("sesame", server.data) == []

        def arrives():
            server.post("s", '{"n": "two"}')
            return new.has("two")
        wait_for(arrives, "an event at the new address")
        assert all(path == "/new" and "Authorization" not in headers and "webhook-signature" not in headers
                   for path, headers, _ in new.seen)
        assert "sesame" not in pathlib.Path(server.log.name).read_text()
        server.stop()
        server.start()
        server.sql("TEST ALERT TO chat")
        server.sql("DROP SINK out")
        assert server.cli("connection", "unset", "chat").returncode == 0
        assert states(server) == {"vault": "ready"} and os.listdir(server.data + "/d/secrets") == []
        refused(ask(server, "DELETE", "chat"), 404, "no connection named chat")
        assert server.sql("SELECT action, detail FROM sys.audit WHERE object = 'chat' AND action LIKE '%connection' "
                          "ORDER BY time") == [["set_connection", f"webhook at {old.host}"],
                                               ["set_connection", f"webhook at {new.host}, was webhook at {old.host}"],
                                               ["remove_connection", f"was webhook at {new.host}"]]


def test_a_requested_connection_is_missing_after_a_restore_until_it_is_set_again():
    with Listener() as chat, tempfile.TemporaryDirectory() as folder:
        env = allowing(chat.host) | {"WEIR_ALERTS_EVERY": "100ms"}
        with Server(env=env) as server:
            good(put(server, "chat", chat.url + "/sesame"))
            assert server.cli("backup", "create", folder + "/backup").returncode == 0
            done = server.cli("backup", "restore", "--resume", folder + "/backup", "--data", folder + "/d")
            assert b"secrets of these connections are not restored: chat" in done.stderr, done
        with Server(data=folder, env=env) as copy:
            def conditions():
                return copy.sql("SELECT object FROM sys.conditions WHERE name = 'sys.connection_unusable'")
            assert states(copy) == {"chat": "missing"}
            assert b"warning: chat cannot be used" in copy.cli("connection", "ls").stderr
            refused(ask(copy, "POST", "chat/test"), 404, "weir connection set chat")
            becomes(conditions, [["chat"]], "the condition")
            good(put(copy, "chat", chat.url))
            becomes(conditions, [], "the condition")
            again = copy.cli("connection", "add", "chat", "--data", folder + "/d", input=chat.url.encode())
            assert again.returncode == 6 and b"weir connection set chat" in again.stderr, again
            added = copy.cli("connection", "add", "other", "--data", folder + "/d", input=chat.url.encode())
            assert added.returncode == 0, added
            os.rename(folder + "/d/connections/other", folder + "/d/connections/chat")
            becomes(lambda: states(copy), {"chat": "clash"}, "the clash")
            good(ask(copy, "DELETE", "chat"))
            assert copy.sql("SELECT origin, state FROM sys.connections") == [["added", "ready"]]


def test_a_request_adds_no_connection_without_the_setting_or_the_right():
    with Listener() as chat, Listener() as other, reserve_port() as held, tempfile.TemporaryDirectory() as folder:
        with Server() as server:
            assert refused(put(server, "chat", chat.url), 403, "outbound.allow")["outbound_allow"] == chat.host
            assert server.metric("weir_outbound_refusals_total") == 1
            assert not os.path.exists(server.data + "/d/secrets")
        own = f"127.0.0.1:{held.getsockname()[1]}"
        config = pathlib.Path(folder, "weir.toml")
        config.write_text(f'outbound.allow = ["*", "{chat.host}", "{own}"]')
        with Cluster(count=1, env=keys_variable() | {"WEIR_HTTP_ORIGINS": "https://site.example"},
                     headers={"Authorization": "Bearer ops"}) as cluster:
            server, = cluster.nodes
            held.close()
            server.port, server.extra = int(own.split(":")[1]), ["--config", str(config)]
            server.start()
            wait_for(server.is_ready, "the server")
            body = json.dumps({"url": chat.url})
            server.sql("CREATE QUERY q (:site INTEGER) AS SELECT :site")
            for key in "shop_admin", "analyst", "till", token(server, "ops", queries=["q"]):
                for method, sent in ("PUT", body), ("DELETE", None):
                    assert ask(server, method, "chat", sent, Authorization="Bearer " + key)[0] in (401, 403), key
            refused(ask(server, "PUT", "chat", body, Origin="https://site.example"), 403, "another web site")
            assert ask(server, "PUT", "chat", body, Origin="https://other.example")[0] == 403
            refused(put(server, "chat", other.url), 403, "outbound.allow")
            refused(put(server, "chat", f"http://{own}/livez"), 403, "a port of Weirhouse itself")
            refused(put(server, "chat", "file://" + folder), 400, "a request can add")
            refused(put(server, ".chat", chat.url), 400, "cannot be a name")
            refused(put(server, "chat", f"https://{chat.host}", ca="sesame"), 400, "PEM")
            refused(put(server, "chat", chat.url, ca="sesame"), 400, "url does not use TLS")
            refused(put(server, "chat", chat.url, secret_file=str(config)), 400, "belongs in the settings")
            refused(put(server, "chat", chat.url, use_environment=True), 400, "belongs in the settings")
            refused(ask(server, "PUT", "chat", '{"url": "sesame'), 400, "the body must be")
            assert chat.seen == other.seen == [] and states(server) == {}

            good(put(server, "chat", chat.url))
            assert server.sql("SELECT author FROM sys.connections") == [["ops"]]
            config.write_text("")
            assert server.request("POST", "/v1/config/reload")[0] == 200
            assert states(server) == {"chat": "not allowed"}
            refused(ask(server, "POST", "chat/test"), 404, "outbound.allow")
            assert len(chat.seen) == 1


def test_each_client_of_a_requested_connection_checks_the_address_when_it_connects():
    with tempfile.TemporaryDirectory() as folder, Counter("127.0.0.1", 0) as listed:
        port = listed.server_address[1]
        address, host = pathlib.Path(folder, "address"), f"moving.test:{port}"
        address.write_text("127.0.0.1")
        env = {"LD_PRELOAD": preloaded(folder, NAMES_SOURCE), "WEIR_TEST_ADDRESS": str(address)}
        urls = {"hook": f"http://{host}/", "db": f"postgresql://u@{host}/shop", "cache": f"redis://{host}",
                "warehouse": f"clickhouse://{host}", "lake": f"s3://KEY@lake?endpoint=http://{host}",
                "mail": f"smtp://u@{host}?from=a@example.com&to=b@example.com"}
        with Counter("127.0.0.2", port) as unlisted, Server(env=env | allowing(host, f"127.0.0.1:{port}")) as server:
            for name, url in urls.items():
                good(put(server, name + "?test=false", url, secret="sesame"))
                before = listed.count
                refused(ask(server, "POST", name + "/test"), 409, "does not work")
                assert listed.count > before, name
            address.write_text("127.0.0.2")
            for name in urls:
                refused(ask(server, "POST", name + "/test"), 409, "which is 127.0.0.2, is not in the setting")
            for name in "hook", "mail":
                assert b"which is 127.0.0.2" in server.sql_answer(f"TEST ALERT TO {name}")[2]
            assert unlisted.count == 0


def test_only_connections_of_the_settings_get_the_servers_credentials():
    with PostgresWithPassword() as db, Listener() as vault, Listener() as lake:
        env = settings(db.folder, own=db.url, vault=f"s3://vault?endpoint={vault.url}") | {
            "PGPASSWORD": "pg-sesame", "AWS_ACCESS_KEY_ID": "AMBIENT", "AWS_SECRET_ACCESS_KEY": "aws-sesame",
            "AWS_SESSION_TOKEN": "session", "AWS_REGION": "ambient-1", "AWS_EC2_METADATA_DISABLED": "true",
            "WEIR_ARCHIVE_TO": "vault"}
        with Server(env=env | allowing(db.host, lake.host)) as server:
            good(ask(server, "POST", "own/test"))
            refused(put(server, "db", db.url), 409, "no password supplied")
            good(put(server, "db", db.url + "?sslmode=disable&connect_timeout=30", secret="pg-sesame"))
            # A database's name is never read as further options.
            odd = db.url.removesuffix("postgres") + urllib.parse.quote("dbname=postgres")
            refused(put(server, "db", odd, secret="pg-sesame"), 409, "does not exist")
            refused(put(server, "lake", f"s3://lake?endpoint={lake.url}"), 400, "needs a key")
            good(put(server, "lake", f"s3://OWN@lake?endpoint={lake.url}", secret="own-sesame"))
            for _, headers, _ in lake.seen:
                assert "Credential=OWN/" in headers["Authorization"] and "/us-east-1/" in headers["Authorization"]
                assert "x-amz-security-token" not in headers
            wait_for(lambda: vault.seen, "a request of the archive")
            assert "Credential=AMBIENT/" in vault.seen[0][1]["Authorization"]


def test_requested_connections_trust_their_certificate():
    with MailServer() as mail, Redis("--requirepass", "sesame") as redis, \
            Listener(tls := certificate(redis.folder)) as chat, \
            Server(env=allowing(chat.host, f"127.0.0.1:{mail.port}", f"127.0.0.1:{redis.port}")) as server:
        refused(put(server, "chat", chat.url), 409, "is not trusted, or is for another name; check the connection's CA")
        done = server.cli("connection", "set", "chat", "--ca-file", tls[0], input=chat.url.encode())
        assert done.returncode == 0, done
        refused(put(server, "mail", mail.url(), secret=PASSWORD), 409, "check the connection's CA certificate")
        good(put(server, "mail", mail.url(), secret=PASSWORD, ca=pathlib.Path(mail.certificate).read_text()))
        good(put(server, "cache", f"redis://:sesame@127.0.0.1:{redis.port}"))
        server.stop()
        server.start()
        for name in "chat", "mail":
            server.sql(f"TEST ALERT TO {name}")
        assert len(mail.mails()) == 1 and chat.has("test")


def test_a_requested_connection_goes_on_at_a_node_that_was_down():
    with Listener() as chat, Cluster(env=allowing(chat.host)) as cluster:
        cluster.start()
        leader = cluster.leader()
        follower, absent = cluster.others(leader)
        good(put(follower, "chat", chat.url + "/old-sesame"))
        assert all(states(node) == {"chat": "ready"} for node in cluster.nodes)
        absent.kill()
        assert absent.name in good(put(follower, "chat", chat.url + "/new-sesame"))["warning"]
        leader.post("s", '{"n": "one"}')
        leader.sql("CREATE SINK out FROM s INTO chat FROM BEGINNING")
        cluster.start()
        becomes(lambda: [files_with(text, absent.dir) for text in ("old-sesame", "new-sesame")], [[], ["secrets"]],
                "the files of the node that was down")
        cluster.make_leader(absent)
        leader.kill()
        wait_for(lambda: absent.post("s", '{"n": "two"}')[0] == 200 and chat.has("two"), "an event of the new leader")
        assert chat.seen[-1][0] == "/new-sesame"

        follower.kill()
        assert put(absent, "chat?test=false", chat.url + "/lone-sesame")[0] in (503, 504)
        assert all("sesame" not in node.output() for node in cluster.nodes)


def test_requested_connections_serve_every_shard():
    with Listener() as chat, Sharded(env=allowing(chat.host)) as cluster:
        first, = cluster.nodes
        first.env.update(settings(cluster.folder, own=chat.url))
        cluster.start()
        second, = cluster.shards[1]
        refused(put(second, "own", chat.url), 409, "on n1")
        good(put(second, "chat", chat.url + "/sesame"))
        assert states(second) == {"chat": "ready"} and states(first)["chat"] == "ready"
        first.sql("CREATE STREAM s (n TEXT) SHARD 1")
        first.sql("CREATE SINK out FROM s INTO chat FROM BEGINNING")
        refused(ask(first, "DELETE", "chat"), 409, "is used by out")
        second.kill()
        refused(ask(first, "DELETE", "chat"), 503, "shard 1")
        good(put(first, "chat", chat.url + "/later"))
        cluster.start()
        first.post("s", '{"n": "one"}')
        wait_for(lambda: chat.has("one"), "the event")
        assert chat.seen[-1][0] == "/later" and files_with("sesame", second.dir) == []
        first.sql("DROP SINK out")
        good(ask(second, "DELETE", "chat"))
        assert [os.listdir(node.dir + "/secrets") for node in cluster.nodes] == [[], []]
