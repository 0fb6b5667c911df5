"""A real PgBouncer in front of a PostgreSQL, and a relay that lets replication connections past it."""
import contextlib
import os
import socket
import subprocess
from collections.abc import Iterator

from support.databases import Postgres
from support.harness import PATIENCE, wait_for
from support.neighbours import accepts, free_port, program
from support.networks import Listener, relay
from support.postgres import driver

POOL_SIZE = 4
# DISCARD ALL would undo each of these.
SESSION_STATE = """SELECT name, setting FROM pg_settings UNION ALL
    SELECT 'table', relname FROM pg_class WHERE relnamespace = pg_my_temp_schema() UNION ALL
    SELECT 'statement', name FROM pg_prepared_statements UNION ALL SELECT 'cursor', name FROM pg_cursors UNION ALL
    SELECT 'lock', objid::text FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()"""


class PgBouncer:
    """An application shares the pool of the user `weir`. Its sessions must be as they were when the block ends."""

    def __init__(self, postgres: Postgres, mode: str = "transaction", rotates: bool = False) -> None:
        command, self.port = program("pgbouncer", "pgbouncer"), free_port()
        self.host = f"127.0.0.1:{self.port}"
        self.url = f"postgresql://weir@{self.host}/postgres"
        users, config = (os.path.join(postgres.folder, f"pool-{self.port}.{end}") for end in ("txt", "ini"))
        with open(users, "w") as file:
            file.write('"weir" ""\n')
        with open(config, "w") as file:
            file.write(f"[databases]\npostgres = host={postgres.folder}\n[pgbouncer]\nlisten_addr = 127.0.0.1\n"
                       f"listen_port = {self.port}\nunix_socket_dir =\nauth_type = trust\nauth_file = {users}\n"
                       f"pool_mode = {mode}\ndefault_pool_size = {POOL_SIZE if mode == 'transaction' else 20}\n"
                       f"server_round_robin = {int(rotates)}\nserver_login_retry = 0.1\n"
                       "query_wait_timeout = 15\n")  # While PostgreSQL is down, a query may wait for two minutes.
        self.process = subprocess.Popen([command, "--quiet", config], user=postgres.user, cwd=postgres.folder)
        try:
            wait_for(lambda: accepts(self.port), "PgBouncer listens")
            self.before = self.sessions()
        except BaseException:
            self.process.kill()
            raise

    def sessions(self) -> list[set[tuple[object, ...]]]:
        """The state of each session. Their transactions are open at the same time, so none is seen twice."""
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(driver().connect(self.url)) for _ in range(POOL_SIZE)]
            return [set(client.execute(SESSION_STATE).fetchall()) for client in clients]

    def changes(self) -> set[tuple[object, ...]]:
        return {one for session in self.sessions() for one in session ^ self.before[0]}

    def __enter__(self) -> "PgBouncer":
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        try:
            assert failure or not self.changes(), self.changes()
        finally:
            self.process.kill()
            self.process.wait(PATIENCE)


@contextlib.contextmanager
def passing_replication(postgres: Postgres, pooler: PgBouncer) -> Iterator[str]:
    """Yields a URL that acts as PgBouncer does from version 1.23 on, where only other connections are pooled."""
    def serve(client: socket.socket, *_: object) -> None:
        size = client.recv(4, socket.MSG_WAITALL)
        login = size + client.recv(int.from_bytes(size, "big") - 4, socket.MSG_WAITALL)
        replicates = b"\0replication\0" in login
        with socket.socket(socket.AF_UNIX if replicates else socket.AF_INET) as server:
            server.connect(postgres.folder + "/.s.PGSQL.5432" if replicates else ("127.0.0.1", pooler.port))
            server.sendall(login)
            relay(client, server)
    with Listener(serve) as front:
        yield f"postgresql://weir@{front.address}/postgres?sslmode=disable&gssencmode=disable"
