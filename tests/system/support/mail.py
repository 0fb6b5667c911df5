"""Runs mail_server.py, and reads what it has seen."""
import contextlib
import email
import email.policy
import json
import os
import pathlib
import tempfile

from support.harness import wait_for
from support.neighbours import certificate, python_with, running
from support.three_nodes import reserve_port

PASSWORD = "open sesame"
ANN, BOB = "ann@example.com", "bob+ops@example.com"


class MailServer(contextlib.ExitStack):
    def __init__(self, mode="starttls"):
        super().__init__()
        self.python = python_with("aiosmtpd", "python3-aiosmtpd")
        self.mode = mode
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="weir-mail-")))
        self.port = self.enter_context(reserve_port()).getsockname()[1]
        self.certificate = certificate(self.folder)[0]
        self.process = self.enter_context(contextlib.ExitStack())
        (self.folder / "seen.ndjson").touch()
        self.replies({})
        self.start()

    def start(self):
        script = pathlib.Path(__file__).with_name("mail_server.py")
        # With -I, the modules beside the script do not hide Python's own.
        command = [self.python, "-I", "-W", "ignore", script, self.folder, str(self.port), self.mode]
        self.process.enter_context(running(command, self.port))

    def stop(self):
        self.process.close()

    def replies(self, planned):
        (self.folder / "replies.new").write_text(json.dumps(planned))
        os.replace(self.folder / "replies.new", self.folder / "replies.json")

    def url(self, user="weir@example.com@"):
        scheme = "smtps" if self.mode == "smtps" else "smtp"
        return f"{scheme}://{user}127.0.0.1:{self.port}?from=weir@example.com&to={ANN},{BOB}"

    def connection(self, password=PASSWORD):
        return {"url": self.url(), "secret_file": password, "ca_file": self.certificate}

    def seen(self, kind):
        lines = (self.folder / "seen.ndjson").read_text().split("\n")[:-1]
        return [one for one in map(json.loads, lines) if one["kind"] == kind]

    def mails(self, reply="250"):
        """Those whose text got that reply. Each has its parsed text as `message`."""
        return [{**one, "message": email.message_from_string(one["text"], policy=email.policy.default)}
                for one in self.seen("mail") if one["reply"].startswith(reply)]

    def gets(self, subject, reply="250"):
        def matching():
            return [one for one in self.mails(reply) if one["message"]["Subject"].startswith(subject)]
        wait_for(matching, f"the mail {subject}, with the reply {reply}")
        return matching()[0]
