"""A real MariaDB or MySQL with a binlog, and a source that mirrors one of its databases."""
import contextlib
import getpass
import json
import os
import shutil
import subprocess
import tempfile

from support.harness import Server, wait_for
from support.manual import block_with
from support.neighbours import free_port, program
from support.targets import becomes, settings

READY = ["--log-bin=binlog", "--binlog-format=ROW", "--binlog-row-metadata=FULL", "--log-slave-updates"]
EQUAL = ["equal", 0, 0, 0]
USER = block_with("mysql.md", "CREATE USER weir").replace("...", "secret").splitlines()


class MariaDb:
    """Its zone is not UTC. The user `weir` is created by the statements of the manual."""
    is_mariadb, ready = True, READY

    def __init__(self, words=None, copy_of=None, server_id=1):
        self.folder, self.port, self.server_id = tempfile.mkdtemp(prefix="weir-mysql-"), free_port(), server_id
        self.words = self.ready if words is None else words
        self.data, self.process = self.folder + "/data", None
        self.options = ["--no-defaults", f"--datadir={self.data}", f"--user={getpass.getuser()}",
                        f"--tmpdir={self.folder}",
                        "--innodb-buffer-pool-size=64M", "--innodb-flush-log-at-trx-commit=2", "--performance-schema=0"]
        if copy_of:
            shutil.copytree(copy_of, self.data, ignore=shutil.ignore_patterns("auto.cnf"))
        else:
            subprocess.run(self.installer(), check=True, capture_output=True)
        self.start()
        if not copy_of:
            self.rows("".join(USER))

    def create_database(self, name):
        """The user gets the grants for it that the manual names."""
        self.rows(f"CREATE DATABASE {name} CHARACTER SET utf8mb4;"
                  + "".join(line.replace("shop.", name + ".") for line in USER if "shop." in line))

    def installer(self):
        return [program("mariadb-install-db", "mariadb-server-core"), *self.options, "--skip-test-db",
                "--auth-root-authentication-method=normal", "--innodb-log-file-size=8M"]

    def command(self):
        return [program("mariadbd", "mariadb-server-core"), *self.options, "--innodb-log-file-size=8M"]

    def start(self):
        with open(self.folder + "/log", "a") as log:
            self.process = subprocess.Popen(
                [*self.command(), f"--socket={self.folder}/socket", f"--port={self.port}", "--bind-address=127.0.0.1",
                 f"--server-id={self.server_id}", "--default-time-zone=+05:30", "--skip-name-resolve", *self.words],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)

        def answers():
            assert self.process.poll() is None, open(self.folder + "/log").read()[-1000:]
            return subprocess.run([*self.client(), "-e", "DO 1"], capture_output=True).returncode == 0
        wait_for(answers, "the database starts")

    def stop(self, kills=False):
        self.process.kill() if kills else self.process.terminate()
        self.process.wait()

    def backup(self):
        self.stop()
        path = shutil.copytree(self.data, tempfile.mkdtemp(dir=self.folder) + "/data")
        self.start()
        return path

    def restore(self, backup):
        self.stop(kills=True)
        shutil.rmtree(self.data)
        shutil.copytree(backup, self.data)
        self.start()

    def follow(self, primary):
        self.rows("SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos; CHANGE MASTER TO MASTER_HOST = '127.0.0.1', "
                  f"MASTER_PORT = {primary.port}, MASTER_USER = 'weir', MASTER_PASSWORD = 'secret', "
                  "MASTER_USE_GTID = slave_pos; START REPLICA")

    def client(self):
        return [program("mariadb", "mariadb-client-core"), "--no-defaults", "-uroot", f"--socket={self.folder}/socket",
                "--default-character-set=utf8mb4", "--comments", "-NB"]

    def rows(self, statements):
        done = subprocess.run(self.client(), input=statements, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr[-600:]
        return [[None if cell == "NULL" else cell for cell in line.split("\t")] for line in done.stdout.splitlines()]

    def url(self, rest=""):
        return f"mysql://weir@127.0.0.1:{self.port}{rest}"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop(kills=True)
        shutil.rmtree(self.folder)


class MySql(MariaDb):
    """Debian's `mysqld` is MariaDB, so MYSQLD names the program."""
    is_mariadb, ready = False, [*READY, "--gtid-mode=ON", "--enforce-gtid-consistency=ON", "--sync-binlog=0"]
    mysqld = os.environ.get("MYSQLD", "build/mysql/bin/mysqld")

    def installer(self):
        return [*self.command(), "--initialize-insecure", *(word for word in self.words if "lower-case" in word)]

    def command(self):
        return [program(self.mysqld, "none; conda-forge has mysql-server"),
                *self.options, "--loose-mysqlx=OFF", "--loose-innodb-redo-log-capacity=32M"]

    def follow(self, primary):
        self.rows(f"CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = {primary.port}, "
                  "SOURCE_USER = 'weir', SOURCE_PASSWORD = 'secret', SOURCE_AUTO_POSITION = 1, SOURCE_SSL = 1;"
                  "START REPLICA")


class Shop:
    """A database and a source of one name, which `$` stands for. The mirrors have it as their prefix."""

    def __init__(self, database, server, name="shop"):
        self.database, self.server, self.name = database, server, name

    def there(self, statements):
        return self.database.rows(f"USE {self.name}; " + statements.replace("$_", self.name + "_"))

    def here(self, statement):
        return self.server.sql(statement.replace("$", self.name), allow_stale=True)

    def begin(self, tables, clauses=""):
        """Returns the warnings."""
        self.database.create_database(self.name)
        self.there(tables)
        status, _, body = self.server.sql_answer(
            f"CREATE SOURCE $ FROM db('$.*') {clauses} PREFIX $_".replace("$", self.name))
        assert status == 200, body
        self.is_in("running")
        return " ".join(json.loads(body).get("warnings", []))

    def is_refused(self, statement, *words):
        status, _, answer = self.server.sql_answer(statement.replace("$", self.name))
        assert status in (400, 409, 503) and all(word in answer.decode() for word in words), answer

    def shows(self, query, state, words):
        def read():
            now, error = self.here(query)[0]
            return now == state and all(word in (error or "") for word in words) or (now, error)
        becomes(read, True, f"{state} with {words}")

    def is_in(self, state, *words):
        self.shows("SELECT state, error FROM sys.sources WHERE name = '$'", state, words)

    def table_is(self, table, state, *words):
        self.shows(f"SELECT state, error FROM sys.source_tables WHERE target = '$.{table}'", state, words)

    def of_table(self, table, column):
        return self.here(f"SELECT {column} FROM sys.source_tables WHERE target = '$.{table}'")[0][0]

    def agrees(self, *tables, columns="*"):
        """For tables of integers and plain text."""
        for table in tables:
            def read(name=table):
                rows = self.here(f"SELECT {columns} FROM $_{name}")
                return sorted(([None if cell is None else str(cell) for cell in row] for row in rows), key=repr)
            becomes(read, sorted(self.there(f"SELECT {columns} FROM {table}"), key=repr), f"the mirror of {table}")
            self.table_is(table, "running")

    def verified(self):
        self.here("ALTER SOURCE $ VERIFY")
        read = "SELECT state, missing, extra, changed FROM sys.source_verifications WHERE source = '$'"
        becomes(lambda: self.here(read)[0][0] in ("waiting", "running"), False, "the verification ends")
        return self.here(read)[0]


@contextlib.contextmanager
def shop_on(database, rest="", **env):
    with database, Server(env={"WEIR_ALERTS_EVERY": "200ms", **env,
                               **settings(database.folder, db=(database.url(rest), "secret"))}) as server:
        yield Shop(database, server)


def in_turn(database, *cases, rest=""):
    """Each case has a database of its own name. A source would also see the statements of a later case."""
    with shop_on(database, rest) as shop:
        for case in cases:
            case(Shop(database, shop.server, case.__name__))
            shop.here(f"DROP SOURCE {case.__name__}")
