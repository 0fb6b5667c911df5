"""A real PostgreSQL on loopback, with or without logical replication."""
import contextlib
import json
import os
import shutil
import subprocess
import tempfile

from support import harness
from support.manual import block_with
from support.neighbours import postgres_programs, python_with


def user_of(page):
    """The statements by which a page of the manual creates the user `weir`, with the names that tests have."""
    lines = [line for line in block_with(page, "CREATE ROLE weir").splitlines() if " weir" in line]
    return [line.replace("owner_of_the_tables", "postgres").replace("DATABASE shop", "DATABASE postgres")
            for line in lines]


class Postgres:
    """A database of its own, reachable only through a socket in its folder. POSTGRES_BIN names other programs.

    Tests work as the superuser `postgres`. Another one owns the system's tables, so a member of `postgres` gets only
    the tables of the test.
    """

    def __init__(self):
        self.programs = postgres_programs()
        python_with("psycopg", "python3-psycopg")
        self.user = "postgres" if os.geteuid() == 0 else None  # it refuses to run as root
        self.folder = tempfile.mkdtemp(prefix="weir-postgres-")
        if self.user:
            shutil.chown(self.folder, self.user)
        self.address = f"host={self.folder} user=postgres dbname=postgres"
        self.make_data()
        self.start()

    def make_data(self):
        """Copies what the first initdb of this run has made. All copies have the same system identifier."""
        data = os.path.join(self.folder, "data")
        original = harness.RUN_FOLDER and os.path.join(harness.RUN_FOLDER, "postgres")
        if original and os.path.exists(original):
            subprocess.run(["cp", "-a", original, data], check=True)
            return
        self.initialize()
        if original:
            copy = tempfile.mkdtemp(dir=harness.RUN_FOLDER)
            subprocess.run(["cp", "-aT", data, copy], check=True)
            with contextlib.suppress(OSError):  # Another test was faster.
                os.rename(copy, original)

    def initialize(self):
        self.run("initdb", "--no-sync", "--auth=trust", "--username=installer", "--encoding=UTF8", "--locale=C")
        subprocess.run([os.path.join(self.programs, "postgres"), "--single", "-F", "-D", "data", "postgres"],
                       input=b"CREATE ROLE postgres SUPERUSER LOGIN\n", cwd=self.folder, user=self.user, check=True,
                       capture_output=True, timeout=harness.PATIENCE)

    def run(self, program, *words):
        subprocess.run([os.path.join(self.programs, program), "-D", "data", *words], cwd=self.folder, user=self.user,
                       check=True, stdout=subprocess.DEVNULL, timeout=harness.PATIENCE)

    def url_of(self, user):
        return f"postgresql://{user}@/postgres?host={self.folder}"

    def start(self):
        self.run("pg_ctl", "start", "-l", "log", "-o", f"-c listen_addresses= -c fsync=off -k {self.folder}")

    def crash(self):
        self.run("pg_ctl", "stop", "--mode=immediate")

    def psql(self):
        return [os.path.join(self.programs, "psql"), self.address, "-XAtq", "-v", "ON_ERROR_STOP=1"]

    def rows(self, statement, *words):
        done = subprocess.run([*self.psql(), *words, "-c", statement], capture_output=True, text=True,
                              timeout=harness.PATIENCE)
        assert done.returncode == 0, done.stderr
        return done.stdout.splitlines()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if os.path.exists(os.path.join(self.folder, "data", "postmaster.pid")):
            self.crash()
        shutil.rmtree(self.folder)


class LogicalPostgres(Postgres):
    """`url` has the user that the manual creates for sources. Some tests also give it a sink."""

    def __init__(self, level="logical"):
        self.level = level
        super().__init__()
        self.url = self.url_of("weir")
        self.create_user()

    def create_user(self):
        self.rows("".join(user_of("cdc.md") + user_of("sinks.md")[1:]))

    def start(self):
        self.run("pg_ctl", "start", "-l", "log", "-o",
                 f"-c listen_addresses= -c fsync=off -k {self.folder} -c wal_level={self.level} -c max_wal_senders=40 "
                 "-c max_replication_slots=40 -c timezone=Asia/Tokyo -c datestyle=German -c bytea_output=escape")

    def table(self, query):
        return json.loads("".join(self.rows(f"SELECT coalesce(json_agg(q), '[]') FROM ({query}) q")),
                          object_pairs_hook=lambda pairs: [value for _, value in pairs])
