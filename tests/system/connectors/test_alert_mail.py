"""Alerts by mail, with a real mail server."""
import json
import pathlib

import pytest

from support.alerts import DOWN, alert_row, change, wait_for_checks
from support.harness import Server, wait_for
from support.mail import ANN, BOB, PASSWORD, MailServer
from support.neighbours import certificate
from support.services import Service
from support.targets import settings


def watch_hosts(server):
    server.sql("CREATE STREAM h (host TEXT, n INTEGER)")
    server.sql(f"CREATE ALERT down AS {DOWN} EACH (host) EVERY 100ms TO ops")


def reports(server, words, undelivered):
    def does():
        count, error = alert_row(server, "down", "undelivered, delivery_error")
        return count == undelivered and (words in (error or "") if words else error is None)
    wait_for(does, f"{undelivered} undelivered, and the error '{words}'")


def refused(server, statement, status, words):
    answer = server.sql_answer(statement)
    assert answer[0] == status and words in json.loads(answer[2])["detail"], answer


def test_mail_has_a_login_and_tls_and_events_add_no_header():
    with MailServer() as mail:
        proxies = {name: f"http://127.0.0.1:{mail.port}" for name in ("all_proxy", "smtp_proxy")}  # not a proxy
        env = {**settings(mail.folder, ops=mail.connection()), **proxies, "no_proxy": "", "NO_PROXY": "",
               "WEIR_UI_LABEL": "prod", "WEIR_UI_PUBLIC_URL": "https://weir.example", "WEIR_ALERTS_TO": "ops"}
        with Server(env=env) as server:
            watch_hosts(server)
            assert server.sql("SELECT address FROM sys.connections") == [[f"smtp://127.0.0.1:{mail.port}"]]
            refused(server, "CREATE SINK k FROM h INTO ops('eve@example.com')", 400, "only alerts can use")
            assert b"accepts the login" in server.cli("connection", "test", "ops").stdout
            assert "libcurl" not in pathlib.Path(f"/proc/{server.pid()}/maps").read_text() and not mail.mails()
            server.sql("TEST ALERT TO ops")
            test = mail.gets("[TEST] prod: sys.test")
            assert (test["tls"], test["logged_in"], test["sender"]) == (True, True, "weir@example.com")
            assert {(one["tls"], one["user"]) for one in mail.seen("login")} == {(True, "weir@example.com")}

            hosts = ["a\r\nBcc: eve@example.com\r\n\r\n.\r\nRCPT TO:<eve@example.com>", "b <&amp;> eve@example.com",
                     "c =?UTF-8?Q?=0D=0ABcc:_eve?=", "d" + "é€😀" * 13]
            change(server, 1, *hosts)
            for host in hosts:
                shown = json.dumps(host) if "\n" in host else host
                sent = mail.gets(f"[FIRING] prod: down ({shown})")
                assert sent["to"] == [ANN, BOB] and sent["message"].keys() == test["message"].keys()
                assert [to.addr_spec for to in sent["message"]["To"].addresses] == [ANN, BOB]
                body = sent["message"].get_content()
                assert f"host is {json.dumps(host, ensure_ascii=False)}" in body, body
                assert "https://weir.example/alerts/down" in body and sent["message"]["Date"].datetime.year > 2000
            assert {one["to"] for one in mail.seen("recipient")} == {ANN, BOB}
            change(server, -1, hosts[1])
            mail.gets("[RESOLVED] prod: down (b <")


def test_mail_survives_an_outage_a_451_a_hang_and_a_restart():
    with MailServer() as mail, Server(env=settings(mail.folder, ops=mail.connection())) as server:
        watch_hosts(server)
        mail.stop()
        change(server, 1, "a")
        reports(server, "failed", 1)
        mail.replies({"DATA": "451-4.3.0 The queue is full,\r\n451 4.3.0 try later"})
        mail.start()
        reports(server, "answered 451-4.3.0 The queue is full, 451 4.3.0 try later", 1)
        mail.replies({"DATA": "hang"})
        mail.gets("[FIRING] down (a)", "hang")
        change(server, -1, "a")
        wait_for(lambda: alert_row(server, "down", "undelivered") == [2], "checks go on during a hang")
        assert server.stop() == 0
        mail.replies({"QUIT": "hang"})
        server.start()
        reports(server, "", 0)
        assert [one["message"]["Subject"] for one in mail.mails()][-2:] == ["[FIRING] down (a)", "[RESOLVED] down (a)"]
        attempts = [one for one in mail.mails("") if "FIRING" in one["message"]["Subject"]]
        assert len({one["text"] for one in attempts}) == 1
        assert attempts[0]["message"]["Message-ID"].startswith("<alert_")


def test_mail_is_not_held_up_by_one_recipient_or_one_text():
    with MailServer() as mail, Server(env=settings(mail.folder, ops=mail.connection())) as server:
        def receivers(host):
            return [one["to"] for one in mail.mails() if one["message"]["Subject"] == f"[FIRING] down ({host})"]
        watch_hosts(server)
        mail.replies({ANN: "554 5.7.1 Relay access denied", BOB: "554 5.7.1 Relay access denied"})
        change(server, 1, "unknown")
        reports(server, "Relay access denied", 1)
        mail.replies({ANN: "550 5.1.1 No such user"})
        reports(server, f"550 5.1.1 No such user (for {ANN})", 0)
        refused(server, "TEST ALERT TO ops", 409, "took the mail for 1 of 2 recipients")

        mail.replies({BOB: "451 4.7.1 Greylisted"})
        change(server, 1, "grey")
        reports(server, "Greylisted", 1)
        mail.replies({})
        reports(server, "", 0)

        mail.replies({BOB: "452 4.2.2 Mailbox full"})
        for host in "full", "next":
            change(server, 1, host)
            mail.gets(f"[FIRING] down ({host})")
        reports(server, "Mailbox full", 2)
        mail.replies({})
        reports(server, "", 0)
        assert [receivers(host) for host in ("unknown", "grey")] == [[[BOB]], [[ANN], [BOB]]]
        assert receivers("full") == receivers("next") == [[ANN], [BOB]]
        assert [one["message"]["Subject"] for one in mail.mails()][-2:] == [
            "[FIRING] down (full)", "[FIRING] down (next)"]

        mail.replies({BOB: "452 4.2.2 Mailbox full"})
        change(server, 1, "restart")
        reports(server, "Mailbox full", 1)
        assert server.stop() == 0
        mail.replies({})
        server.start()
        reports(server, "", 0)
        assert receivers("restart") == [[ANN], [BOB]]

        mail.replies({"DATA": "554 5.7.1 Spam"})
        change(server, 1, "spam")
        reports(server, "554 5.7.1 Spam", 0)


def test_mail_pauses_after_a_refused_login_until_the_password_changes():
    with MailServer() as mail, Server(env=settings(mail.folder, ops=mail.connection("hunter2"))) as server:
        watch_hosts(server)
        change(server, 1, "a")
        reports(server, "refused the login: 535 5.7.8 not (hidden)", 1)
        wait_for_checks(server, 10)
        assert len(mail.seen("login")) == 1
        (mail.folder / "ops.secret").write_text(PASSWORD)
        assert server.cli("config", "reload").returncode == 0
        mail.gets("[FIRING] down (a)")


def test_mail_sends_a_login_only_over_verified_tls():
    with MailServer() as mail, MailServer("plain") as plain, MailServer("smtps") as smtps, \
            Service(lambda _: {"access_token": "t0ken"}) as tokens:
        other = certificate(mail.folder, "other")[0]
        env = settings(mail.folder, untrusted={**mail.connection(), "ca_file": other}, clear=plain.connection(),
                       system=(mail.url(), PASSWORD), required={"url": plain.url(""), "ca_file": other},
                       relay=plain.url(""), any=mail.url(""), smtps=smtps.connection(), strict=smtps.url(""),
                       oauth={"url": mail.url(), "ca_file": mail.certificate, "token_url": tokens.url,
                              "client_id": "weir", "client_secret_file": "s3cret"})
        with Server(env=env) as server:
            for name in "untrusted", "system", "strict":
                refused(server, f"TEST ALERT TO {name}", 409, "is not trusted")
            for name in "clear", "required":
                refused(server, f'TEST ALERT TO "{name}"', 409, "does not start TLS")
            assert not any(one.seen(kind) for one in (mail, plain, smtps) for kind in ("login", "mail"))
            for name in "relay", "any", "smtps", "oauth":
                server.sql(f'TEST ALERT TO "{name}"')
        assert [(one["tls"], one["logged_in"]) for one in plain.mails() + mail.mails() + smtps.mails()] == [
            (False, False), (True, False), (True, True), (True, True)]
        assert [(one["user"], one["secret"]) for one in mail.seen("login")] == [
            ("user=weir@example.com", "auth=Bearer t0ken")]


def test_mail_to_another_machine_needs_verified_tls_unless_its_url_says_otherwise():
    with MailServer() as mail, MailServer("plain") as plain:
        # These are the same servers, under a name that does not count as loopback.
        secure, clear = (one.url("").replace("127.0.0.1", "127.1") for one in (mail, plain))
        env = settings(mail.folder, unknown=secure, clear=clear, stripped=clear + "&tls=unverified",
                       near=mail.url("") + "&tls=true", known={"url": secure, "ca_file": mail.certificate},
                       unverified=secure + "&tls=unverified", trusted=clear + "&tls=false")
        with Server(env=env) as server:
            for name in "unknown", "near":
                refused(server, f'TEST ALERT TO "{name}"', 409, "write &tls=unverified")
            for name in "clear", "stripped":
                refused(server, f'TEST ALERT TO "{name}"', 409, "write &tls=false")
            assert not mail.seen("recipient") and not plain.seen("recipient")
            for name in "known", "unverified", "trusted":
                server.sql(f'TEST ALERT TO "{name}"')
        assert [one["tls"] for one in mail.mails() + plain.mails()] == [True, True, False]


def test_mail_test_greets_with_a_full_name_and_names_the_recipients():
    with MailServer() as mail:
        named = {**mail.connection(), "url": mail.url() + ",a%25b@example.com&helo=weir.example.org"}
        with Server(env=settings(mail.folder, ops=mail.connection(), named=named)) as server:
            assert server.cli("connection", "test", "named").returncode == 0
            assert [one["to"] for one in mail.seen("recipient")] == [ANN, BOB, "a%b@example.com"]
            assert len(mail.seen("reset")) == len(mail.seen("login")) == 1
            assert {one["greeting"] for one in mail.seen("recipient")} == {"weir.example.org"}
            for reply, works in ("550 5.1.1 No such user", False), ("450 4.2.0 Greylisted", True):
                mail.replies({BOB: reply})
                done = server.cli("connection", "test", "ops")
                assert (done.returncode == 0) == works and f"{reply} (for {BOB})".encode() in done.stdout + done.stderr
            assert "." in mail.seen("recipient")[-1]["greeting"] and not mail.seen("mail")


@pytest.mark.slow
def test_mail_waits_for_a_slow_server_after_the_last_dot():
    with MailServer() as slow, MailServer() as quick, \
            Server(env=settings(slow.folder, ops=slow.connection(), quick=quick.connection())) as server:
        slow.replies({"DATA": "250 slowly"})
        watch_hosts(server)
        change(server, 1, "a")
        slow.gets("[FIRING] down (a)")
        server.sql("TEST ALERT TO quick")
        assert alert_row(server, "down", "undelivered") == [1]
        reports(server, "", 0)
        assert len(slow.mails()) == 1
