#!/usr/bin/env python3
"""What packaging/build.sh made, used as people use it. usage: run.py FOLDER-WITH-BOTH-PACKAGES [name-part ...]

Needs root; the tests that boot a machine also need debootstrap and systemd-nspawn. run.sh beside this file gets them.
"""
import concurrent.futures
import contextlib
import functools
import glob
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "tests", "system"))

from support import code_pages, harness, neighbours, targets, three_nodes  # noqa: E402
from support.harness import Skip, wait_for  # noqa: E402
from support.manual import MANUAL, README, blocks, pages  # noqa: E402
from support.scripts import run_all  # noqa: E402

INSTALL = os.path.join(MANUAL, "install.md")
PACKAGES = None


def output(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def package(pattern):
    found = glob.glob(os.path.join(PACKAGES, pattern))
    assert len(found) == 1, f"{pattern} in {PACKAGES}: {found}"
    return found[0]


def needs(*programs):
    if os.geteuid() != 0:
        raise Skip("needs root")
    for program in programs:
        if shutil.which(program) is None:
            raise Skip(f"{program} is not installed")


def test_the_package_depends_on_what_debian_12_and_13_both_have():
    fields = output("dpkg-deb", "-f", package("*.deb"), "Depends")
    assert fields == "libc6 (>= 2.34), libgcc-s1, libssl3, passwd", fields


@contextlib.contextmanager
def bare_root():
    """A root with the portable program as /weir, /proc and /dev/null. Without `unshare`, which fails in a chroot."""
    needs("mount", "chroot")
    with tempfile.TemporaryDirectory(prefix="weir-root-") as root:
        output("tar", "-xzf", package("*.tar.gz"), "-C", root, "--strip-components=1", "--wildcards", "*/weir")
        os.mkdir(f"{root}/proc")
        os.mkdir(f"{root}/dev")
        os.mknod(f"{root}/dev/null", 0o666 | 0o020000, os.makedev(1, 3))
        assert sorted(os.listdir(root)) == ["dev", "proc", "weir"]
        mounted = subprocess.run(["mount", "-t", "proc", "proc", f"{root}/proc"], capture_output=True, text=True)
        if mounted.returncode != 0:
            raise Skip(f"cannot mount /proc here: {mounted.stderr.strip()}")
        harness.WEIR = "/weir"
        try:
            yield root, [shutil.which("chroot"), root]
        finally:
            output("umount", "--lazy", f"{root}/proc")


def test_the_portable_program_answers_sql_in_a_root_without_anything_else():
    with bare_root() as (_, into):
        server = harness.Server(data="/", prefix=into)
        try:
            assert server.post("test", '{"event_id":"1","n":41}')[1]["accepted"] == 1
            assert server.sql("SELECT payload ->> '$.n' + 1 FROM test") == [[42]]
            assert server.stop() == 0
        finally:
            server.close()
        done = subprocess.run([*into, "/weir", "doctor", "--data", "/d", "-o", "json"], env={"TMPDIR": "/"},
                              capture_output=True, text=True)
        assert done.returncode == 0, done


def test_the_portable_program_finds_hosts_and_certificates_on_another_distribution():
    with bare_root() as (root, into):
        os.makedirs(f"{root}/etc/pki/tls/certs")
        cert, _ = neighbours.certificate(root)
        shutil.copy(cert, f"{root}/etc/pki/tls/certs/ca-bundle.crt")
        pathlib.Path(root, "etc/hosts").write_text(f"127.0.0.1 {neighbours.HOST}\n")
        pathlib.Path(root, "etc/nsswitch.conf").write_text("hosts: myhostname resolve\n")  # modules of another glibc
        port = neighbours.free_port()
        settings = {"WEIR_TLS_CERT_FILE": "/server.crt", "WEIR_TLS_KEY_FILE": "/server.key",
                    "WEIR_HTTP_HOSTS": neighbours.HOST, "WEIR_INSECURE": "true"}
        serve = [*into, "/weir", "serve", "--data", "/d", "--http", f"127.0.0.1:{port}"]
        with neighbours.running(["env", *(f"{name}={value}" for name, value in settings.items()), *serve], port):
            ask = [*into, "/weir", "sql", "SELECT 42", "-o", "csv", "--server", f"https://{neighbours.HOST}:{port}"]
            wait_for(lambda: subprocess.run(ask, env={}, stdout=subprocess.PIPE).stdout.split() == [b"42", b"42"],
                     "an answer over HTTPS")


def test_the_package_and_the_portable_program_contain_every_client_library():
    with tempfile.TemporaryDirectory() as folder, three_nodes.reserve_port() as closed:
        output("tar", "-xzf", package("*.tar.gz"), "-C", folder, "--strip-components=1", "--wildcards", "*/weir")
        output("dpkg-deb", "-x", package("*.deb"), folder)
        address = f"127.0.0.1:{closed.getsockname()[1]}"
        urls = {"PostgreSQL": f"postgresql://u@{address}/a", "MongoDB": f"mongodb://{address}/a",
                "Redis": f"redis://{address}", "Kafka": f"kafka://u@{address}?tls=true&mechanism=SCRAM-SHA-512"}
        env = targets.settings(folder, **{name: (url, "a-password") for name, url in urls.items()})
        for harness.WEIR in folder + "/weir", folder + "/usr/bin/weir":
            assert b"install the package" not in pathlib.Path(harness.WEIR).read_bytes()
            with harness.Server(env=env) as server, concurrent.futures.ThreadPoolExecutor(len(urls)) as pool:
                for name, done in zip(urls, pool.map(functools.partial(server.cli, "connection", "test"), urls)):
                    assert re.search(f"work: {name}: .*refused", done.stderr.decode()), done


def test_the_package_and_the_portable_program_read_the_same_encodings():
    with bare_root() as (_, into), harness.Server(data="/", prefix=into) as server:
        code_pages.check_all(server)
    with tempfile.TemporaryDirectory() as folder:
        output("dpkg-deb", "-x", package("*.deb"), folder)
        harness.WEIR = folder + "/usr/bin/weir"
        with harness.Server() as server:
            code_pages.check_all(server)


def test_the_portable_archive_has_a_unit_for_the_place_that_the_manual_names():
    unit = output("tar", "-xzOf", package("*.tar.gz"), "--wildcards", "*/weir.service")
    assert "\nExecStart=/usr/local/bin/weir serve " in unit, unit
    unit = output("tar", "-xzOf", package("*.tar.gz"), "--wildcards", "*/weir-follow@.service")
    assert "\nExecStart=/usr/local/bin/weir produce " in unit, unit


def test_both_packages_have_the_prometheus_rules_and_the_dashboard():
    for listed in output("tar", "-tzf", package("*.tar.gz")), output("dpkg-deb", "-c", package("*.deb")):
        assert "/prometheus-rules.yml" in listed and "/grafana-dashboard.json" in listed, listed


class Machine:
    """A fresh Debian that boots in a container of systemd-nspawn, without a network."""

    def __init__(self, suite, folder):
        self.root = os.path.join(folder, "root")
        self.log = open(os.path.join(folder, "log"), "w+")
        mirror = output(f"{ROOT}/packaging/install-deps.sh", "--debian-uri")
        made = subprocess.run(["debootstrap", "--variant=minbase", "--include=systemd-sysv,openssl", suite, self.root,
                               *filter(None, [mirror])], stdout=self.log, stderr=self.log)
        if made.returncode != 0:
            raise Skip("debootstrap cannot make a root here: " + self.last_words())
        boot = ["systemd-nspawn", "--quiet", "--private-network", "--register=no", "--keep-unit", "-D", self.root, "-b"]
        self.process = subprocess.Popen(boot, stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log)
        wait_for(lambda: self.process.poll() is not None or self.leader() is not None, "the machine's init", 30)
        if self.process.poll() is not None or not harness.becomes_true(self.is_up, 60):
            self.close()
            raise Skip("systemd-nspawn cannot boot here: " + self.last_words())

    def last_words(self):
        self.log.flush()
        return " / ".join(open(self.log.name, errors="replace").read().strip().split("\n")[-3:])

    def leader(self):
        """The process that is 1 in there."""
        for pid in harness.children_of(self.process.pid):
            for inner in (pid, *harness.children_of(pid)):
                try:
                    status = open(f"/proc/{inner}/status").read()
                    program = os.readlink(f"/proc/{inner}/exe")
                    if re.search(r"^NSpid:.*\t1$", status, re.M) and program.endswith("/systemd"):
                        return inner
                except OSError:
                    continue
        return None

    def run(self, script, check=True, given=""):
        command = ["nsenter", "--target", str(self.leader()), "--all", "env", "-i", "HOME=/root",
                   "DEBIAN_FRONTEND=noninteractive", "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
                   "sh", "-ec", "cd /root\n" + script]
        done = subprocess.run(command, input=given, capture_output=True, text=True, timeout=300)
        if check and done.returncode != 0:
            journal = self.run("journalctl -u weir --no-pager -n 30", check=False)
            raise AssertionError(f"exit code {done.returncode}\n{script}\n{done.stdout}\n{done.stderr}\n{journal}")
        return done.stdout

    def is_up(self):
        return self.run("systemctl is-system-running", check=False).strip() in ("running", "degraded")

    def bring(self, path):
        shutil.copy(path, f"{self.root}/root/")

    def files(self):
        """What there is on disk, apart from what apt, dpkg and systemd note for themselves."""
        others = ("/proc", "/sys", "/run", "/dev", "/tmp", "/root/", "/var/lib/dpkg", "/var/lib/apt", "/var/cache",
                  "/var/log", "/var/tmp")
        return {path for path in self.run("find / -xdev").split("\n") if not path.startswith(others)}

    def close(self):
        if self.process.poll() is None:
            os.kill(self.leader() or self.process.pid, signal.SIGKILL)  # there is nothing to save
            self.process.wait(timeout=60)


def next_version(deb, folder):
    """The same package with a higher version."""
    tree = os.path.join(folder, "next")
    subprocess.run(["dpkg-deb", "-R", deb, tree], check=True)
    control = open(f"{tree}/DEBIAN/control").read()
    with open(f"{tree}/DEBIAN/control", "w") as f:
        f.write(re.sub(r"^Version: .*$", "Version: 999.0", control, flags=re.M))
    output("dpkg-deb", "--root-owner-group", "-Znone", "--build", tree, f"{folder}/weir_999.0_amd64.deb")
    return f"{folder}/weir_999.0_amd64.deb"


def sections(path):
    """Heading -> its blocks that need root."""
    lines = open(path).read().split("\n")
    found = {}
    for at, how, text in blocks(path):
        if how == "sh root":
            heading = next(line for line in reversed(lines[:at]) if line.startswith("#"))
            found.setdefault(heading.strip("# "), []).append(text)
    return found


def run_on(suite):
    needs("debootstrap", "systemd-nspawn", "nsenter")
    steps = sections(INSTALL)
    steps.pop("Building the packages")  # they are built already
    with tempfile.TemporaryDirectory(prefix="weir-machine-") as folder:
        machine = Machine(suite, folder)
        try:
            follow(machine, steps, folder)
        finally:
            machine.close()


for _name, _suite in (("12", "bookworm"), ("13", "trixie")):
    globals()[f"test_a_fresh_debian_{_name}_does_what_the_manual_says"] = functools.partial(run_on, _suite)


def follow_other_pages(machine):
    """Runs the root blocks of each page on the installed service, and undoes what they did to the machine."""
    for path in pages():
        # The README's block compiles the program, which needs a network: tests/system/ingest/test_main_job.py runs it.
        texts = [text for _, how, text in blocks(path) if how == "sh root"]
        if path in (README, INSTALL) or not texts:
            continue
        before = machine.files()
        machine.run("cp /etc/weir/weir.toml saved.toml")
        for text in texts:
            machine.run(text)
        machine.run("systemctl is-active weir; systemctl stop weir; cat saved.toml > /etc/weir/weir.toml")
        added = [name for name in machine.files() - before if not name.startswith("/var/lib/weir/")]
        machine.run("xargs -0r rm -rf", given="\0".join(added))
        machine.run("systemctl daemon-reload; systemctl start weir")
        assert "hello" in machine.run("weir sql 'SELECT * FROM test'"), f"after {path}"


def serves_https(machine, program):
    """One program has the machine's OpenSSL and the other has its own. Both must work under the unit's restrictions."""
    answer = machine.run(f"""
        mkdir -p /run/tls /run/systemd/system/weir.service.d
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost \\
            -out /run/tls/crt -keyout /run/tls/key
        chown weir /run/tls/key
        printf '%s\\n' [Service] ExecStart= 'ExecStart={program} serve --config /etc/weir/weir.toml' \\
            'Environment=WEIR_TLS_CERT_FILE=/run/tls/crt WEIR_TLS_KEY_FILE=/run/tls/key' \\
            > /run/systemd/system/weir.service.d/test.conf
        systemctl daemon-reload; systemctl restart weir
        printf 'GET /readyz HTTP/1.1\\r\\nHost: localhost\\r\\nConnection: close\\r\\n\\r\\n' |
            openssl s_client -quiet -verify_return_error -CAfile /run/tls/crt 127.0.0.1:8080
        rm -r /run/tls /run/systemd/system/weir.service.d; systemctl daemon-reload; systemctl restart weir""")
    assert answer.startswith("HTTP/1.1 200"), answer


def follow(machine, steps, folder):
    def do(heading):
        return "".join(machine.run(text) for text in steps.pop(heading))

    def shown(name):
        return machine.run(f"systemctl show weir -P {name}").strip()

    before = machine.files()
    machine.bring(package("*.deb"))
    machine.bring(package("*.tar.gz"))

    begin = time.monotonic()
    assert "hello" in do("Debian package")
    assert time.monotonic() - begin < 60, "from the package to the first answer"
    assert len(machine.run("systemd-analyze security --no-pager weir.service --threshold=15")) > 0
    assert shown("StatusText").startswith("serving http://127.0.0.1:8080"), shown("StatusText")

    follow_other_pages(machine)

    do("API keys")
    refused = machine.run("weir sql 'SELECT 1' || echo exit code $?")
    assert "exit code 4" in refused, refused

    # A server that hangs is started again. The watchdog waits for two minutes; here it gets less time.
    machine.run("mkdir -p /run/systemd/system/weir.service.d\n"
                "printf '[Service]\\nWatchdogSec=2\\nTimeoutAbortSec=1\\nRestartSec=0\\n' "
                "> /run/systemd/system/weir.service.d/test.conf\n"
                "systemctl daemon-reload; systemctl restart weir; kill -STOP $(systemctl show weir -P MainPID)")
    wait_for(lambda: shown("NRestarts") == "1" and shown("ActiveState") == "active", "a restart by the watchdog", 60)
    machine.run("rm -r /run/systemd/system/weir.service.d; systemctl daemon-reload; systemctl restart weir")

    old = shown("MainPID")
    machine.run("rm weir_*.deb")
    machine.bring(next_version(package("*.deb"), folder))
    do("Upgrade")
    assert shown("MainPID") not in (old, "0") and shown("ActiveState") == "active"
    asked = "weir sql 'SELECT count(*) FROM test' -o csv --api-key \"$(head -n 1 ops.key)\""
    assert machine.run(asked).split() == ["count(*)", "1"], machine.run(asked)
    assert "ops" in machine.run("cat /etc/weir/weir.toml"), "an upgrade keeps the settings"

    do("Portable program")
    serves_https(machine, "/usr/bin/weir")
    serves_https(machine, "/usr/local/bin/weir")
    machine.run("rm /usr/local/bin/weir")
    machine.run("cp /usr/share/weir/weir.toml /etc/weir/weir.toml")  # as installed
    do("Removal")
    left = {path for path in machine.files() - before if path and not path.startswith("/var/lib/weir")}
    assert not left, f"left behind: {sorted(left)}"
    assert machine.run("ls /var/lib/weir/wal").strip(), "the data stays"
    assert not steps, f"sections that no test follows: {sorted(steps)}"


def main():
    global PACKAGES
    if len(sys.argv) < 2:
        print(__doc__.split("\n")[0], file=sys.stderr)
        return 2
    PACKAGES = os.path.abspath(sys.argv[1])
    return run_all([(name, test) for name, test in globals().items() if name.startswith("test_")], sys.argv[2:])


if __name__ == "__main__":
    sys.exit(main())
