#!/usr/bin/env python3
"""Alerts by mail to a Postfix with strict checks, which is started here, on loopback, and delivers nothing.

usage: postfix.py path/to/weir [name-part ...]

Postfix needs root. Debian's package is unpacked into build/postfix, because installing it would start a service.
"""
import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402
from support.harness import Server, Skip, free_ports, wait_for  # noqa: E402
from support.neighbours import program, running  # noqa: E402
from support.scripts import run_all  # noqa: E402
from support.targets import settings  # noqa: E402

UNPACKED = pathlib.Path(__file__).resolve().parents[2] / "build" / "postfix"
CHECKS = """smtpd_helo_required = yes
strict_rfc821_envelopes = yes
smtpd_helo_restrictions = reject_invalid_helo_hostname, reject_non_fqdn_helo_hostname
smtpd_sender_restrictions = reject_non_fqdn_sender
smtpd_recipient_restrictions = reject_non_fqdn_recipient
smtpd_relay_restrictions = reject_unauth_destination
smtpd_data_restrictions = reject_unauth_pipelining
"""


@contextlib.contextmanager
def postfix():
    """Yields its port and its queue of accepted mails."""
    if os.geteuid() != 0:
        raise Skip("Postfix needs root")
    if not (UNPACKED / "usr").exists():
        UNPACKED.mkdir(parents=True, exist_ok=True)
        subprocess.run([program("apt-get", "apt"), "download", "postfix"], cwd=UNPACKED, check=True,
                       capture_output=True)
        subprocess.run(["dpkg", "-x", *UNPACKED.glob("*.deb"), UNPACKED], check=True)
    port, own = free_ports(1)[0], UNPACKED / "usr/lib/postfix"
    with tempfile.TemporaryDirectory(prefix="weir-postfix-") as name:
        folder = pathlib.Path(name)
        folder.chmod(0o755)
        for part in "data", "queue/pid", "queue/private", "queue/public", "queue/incoming":
            (folder / part).mkdir(parents=True)
            shutil.chown(folder / part, "daemon")
        (folder / "main.cf").write_text(f"""{CHECKS}compatibility_level = 3.6
myhostname = mail.example.com
mydestination = example.com
local_recipient_maps =
alias_maps =
inet_protocols = ipv4
inet_interfaces = 127.0.0.1
smtpd_peername_lookup = no
smtpd_client_event_limit_exceptions = 127.0.0.1
mail_owner = daemon
setgid_group = mail
in_flow_delay = 0
daemon_directory = {own}/sbin
shlib_directory = {own}
meta_directory = {folder}
queue_directory = {folder}/queue
data_directory = {folder}/data
import_environment = MAIL_CONFIG LD_LIBRARY_PATH
""")
        (folder / "master.cf").write_text(f"127.0.0.1:{port} inet n - n - - smtpd\ncleanup unix n - n - 0 cleanup\n"
                                          "rewrite unix - - n - - trivial-rewrite\n")
        with running(["env", f"LD_LIBRARY_PATH={own}", own / "sbin/master", "-c", folder], port):
            yield port, folder / "queue/incoming"


def test_a_strict_postfix_accepts_an_alert():
    with postfix() as (port, queue):
        url = f"smtp://127.0.0.1:{port}?from=weir@example.com&to=ann@example.com"
        env = settings(None, ops=url, short=url + "&helo=node1", far=url + ",bob@elsewhere.example")
        with Server(env=env) as server:
            assert server.cli("connection", "test", "ops").returncode == 0
            for name, why in ("short", b"fully-qualified hostname"), ("far", b"Relay access denied"):
                done = server.cli("connection", "test", name)
                assert done.returncode != 0 and why in done.stdout + done.stderr, done
            assert not list(queue.iterdir())
            server.sql("CREATE ALERT always AS SELECT 1 AS one EVERY 100ms TO ops")
            wait_for(lambda: server.metric('weir_alert_messages_total{result="delivered"}') == 1, "the delivery")
            mail, = queue.iterdir()
            assert b"Subject: [FIRING] always" in mail.read_bytes()


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], sys.argv[2:]))
