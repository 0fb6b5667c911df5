"""The client commands over https, against a server with a certificate made by `openssl`."""
import json
import os
import signal
import subprocess
import tempfile

from support.harness import WEIR, Server


class HttpsServer(Server):
    PORT = r"https://127\.0\.0\.1:(\d+)/v1/streams"

    def is_up(self, log):
        return "ready in" in log


def certificate(folder, name):
    """Self-signed, and valid for localhost only."""
    cert, key = os.path.join(folder, name + ".crt"), os.path.join(folder, name + ".key")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-subj", "/CN=" + name, "-addext", "subjectAltName=DNS:localhost", "-keyout", key, "-out", cert],
                   check=True, capture_output=True)
    return cert, key


def weir(env, *words, text=None):
    return subprocess.run([WEIR, *words], env=dict(os.environ, **env), input=text, capture_output=True, text=True,
                          timeout=60, check=False)


def test_https_client_commands_work():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        cert, key = certificate(folder, "server")
        with HttpsServer(env={"WEIR_TLS_CERT_FILE": cert, "WEIR_TLS_KEY_FILE": key}) as server:
            env = {"WEIR_SERVER": f"https://localhost:{server.port}", "WEIR_CA": cert}
            # More than the socket's buffers hold, in both directions.
            events = [json.dumps({"event_id": str(n), "text": "x" * 8000}) for n in range(1500)]
            sent = weir(env, "produce", "s", "-o", "json", text="\n".join(events))
            assert sent.returncode == 0 and json.loads(sent.stdout)["accepted"] == len(events), sent
            assert sorted(weir(env, "tail", "s", "--from", "beginning").stdout.splitlines()) == sorted(events)
            assert len(weir(env, "sql", "-o", "ndjson", "SELECT * FROM s").stdout.splitlines()) == len(events)
            for words in (["status"], ["node", "ls"], ["stream", "info", "s"], ["query", "save", "q", "SELECT 1"],
                          ["query", "rm", "q"], ["bench", "e2e", "--events", "3000", "--server", env["WEIR_SERVER"]]):
                ran = weir(env, *words)
                assert ran.returncode == 0, ran
            with subprocess.Popen([WEIR, "tail", "s", "--follow", "-n", "1"], env=dict(os.environ, **env),
                                  stdout=subprocess.PIPE, text=True) as follower:
                try:
                    assert follower.stdout.readline().strip() in events
                    weir(env, "produce", "s", text='{"event_id":"new"}')
                    assert follower.stdout.readline() == '{"event_id":"new"}\n'
                finally:
                    follower.send_signal(signal.SIGINT)


def test_https_client_refuses_a_certificate_and_says_what_to_do():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        cert, key = certificate(folder, "server")
        other, _ = certificate(folder, "other")
        with HttpsServer(env={"WEIR_TLS_CERT_FILE": cert, "WEIR_TLS_KEY_FILE": key}) as server, Server() as plain:
            url = f"https://localhost:{server.port}"
            for options, code, says in (
                    (["--server", url], 3, "--ca FILE or WEIR_CA"),
                    (["--server", url, "--ca", other], 3, "certificate is not trusted"),
                    (["--server", f"https://127.0.0.1:{server.port}", "--ca", cert], 3, "not valid for 127.0.0.1"),
                    (["--server", f"https://localhost:{plain.port}", "--ca", cert], 3, "use http://"),
                    (["--server", url, "--ca", key], 2, "does not contain a certificate"),
                    (["--server", f"http://localhost:{plain.port}", "--ca", cert], 2, "--ca needs an https:// server")):
                for words in (["sql", "SELECT 1"], ["produce", "s"], ["tail", "s", "--follow"]):
                    ran = weir({}, *words, *options, text="{}")
                    assert ran.returncode == code and says in ran.stderr and "weir serve" not in ran.stderr, ran
