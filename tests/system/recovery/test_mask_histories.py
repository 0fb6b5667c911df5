"""Generated histories under a steady sender: no file gets a masked value, unless a statement has dropped that mask.

Each value says who sent it and at which member, so a file that has one also says which mask was lost.
"""
import concurrent.futures
import contextlib
import json
import os
import random
import re
import subprocess
import threading
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from support.archives import Vault, wait_for_state
from support.databases import LogicalPostgres
from support.deletions import files_having
from support.harness import PATIENCE, Server, wait_for
from support.kafka_port import KafkaServer, Wire
from support.mysql import MariaDb
from support.targets import settings

SEEDS = [int(seed) for seed in os.environ.get("WEIR_MASK_SEEDS", "1").split(",")]
MEMBERS = ["m0", "m1", "m2", "m3"]
SENT_TO, OTHERS = ["a", "b"], ["c", "d"]
COLUMNS = "(id TEXT, m0 TEXT, m1 TEXT) PARTITIONS 1"


@contextlib.contextmanager
def steadily(send: Callable[[], Any], every_s: float = 0.05) -> Iterator[None]:
    stop = threading.Event()

    def run() -> None:
        while not stop.wait(every_s):
            send()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        sending = pool.submit(run)
        try:
            yield
        finally:
            stop.set()
        sending.result()


def mask_of(members: list[str]) -> str:
    return "MASK (" + ", ".join(f"'$.{member}' AS HASH" for member in members) + ")" if members else ""


class StreamHistory:
    """Tries statements at random. Most are refused, and it never learns which."""

    def __init__(self, vault: Vault, server: KafkaServer, seed: int) -> None:
        self.vault, self.server, self.random = vault, server, random.Random(seed)
        self.stored, self.done = 0, [f"seed {seed}"]
        self.dropped: set[str] = set()

    def send(self) -> None:
        for name in SENT_TO:
            status, answer = self.server.post(name, json.dumps({member: f"SECRET-{member}" for member in MEMBERS}))
            assert status in (200, 404, 503), answer
            self.stored += status == 200

    def run(self, statement: str) -> None:
        status, _, answer = self.server.sql_answer(statement)
        assert status in (200, 400, 404, 409), (statement, answer)
        self.done.append(f"{status} {statement}")
        if status == 200 and "DROP MASK" in statement:
            self.dropped.add("m0")

    def undo(self, name: str) -> None:
        self.vault.wait_for(self.server)
        done = subprocess.run(self.vault.undo_words(self.server, name, "--yes"), capture_output=True, timeout=PATIENCE,
                              env=dict(os.environ, TMPDIR=self.vault.folder, **self.vault.env))
        self.done.append(f"{done.returncode} undo {name}")

    def step(self) -> None:
        choose = self.random.choice
        name, other = self.random.sample(SENT_TO + OTHERS, 2)
        some = mask_of(self.random.sample(MEMBERS, self.random.randrange(len(MEMBERS) + 1)))
        column, member = choose(["id", *MEMBERS]), choose(MEMBERS)
        statements = [
            f"ALTER STREAM {name} SET {some or 'MASK NONE'}", f"ALTER STREAM {name} ADD {mask_of(MEMBERS)}",
            f"ALTER STREAM {name} RENAME COLUMN {column} TO {member}", f"ALTER STREAM {name} DROP COLUMN {column}",
            f"ALTER STREAM {name} ALTER COLUMN {column} SET FROM '$.{member}'",
            f"ALTER STREAM {name} RENAME TO {other}", f"ALTER STREAM {name} SWAP WITH {other}",
            f"CREATE OR REPLACE STREAM {name} {COLUMNS} {some}", f"CREATE STREAM IF NOT EXISTS {name} {COLUMNS} {some}",
            f"CREATE STREAM {name} {COLUMNS} {choose([some, mask_of(MEMBERS)])}", f"DROP STREAM {name}"]
        kind = self.random.random()
        if kind < 0.02:
            self.run(f"ALTER STREAM {name} DROP MASK '$.m0'")
        elif kind < 0.07:
            self.run(f"DROP STREAM {name}")
            self.send()
            self.undo(name)
        elif kind < 0.11:
            done = self.server.cli("apply", "-", input=f"CREATE STREAM {name} {COLUMNS} {some}".encode())
            self.done.append(f"{done.returncode} apply {name} {some}")
        elif kind < 0.15:
            with contextlib.closing(Wire(self.server.kafka)) as wire:
                self.done.append(f"{wire.create(name)} CreateTopics {name}")
        else:
            self.run(choose(statements))
        self.send()


@pytest.mark.costly
@pytest.mark.parametrize("seed", SEEDS)
def test_mask_histories_of_streams_store_no_masked_value(seed: int) -> None:
    with Vault() as vault, KafkaServer(env=vault.env) as server:
        wait_for_state(server, "running")
        history = StreamHistory(vault, server, seed)
        for name in SENT_TO:
            server.sql(f"CREATE STREAM {name} {COLUMNS} {mask_of(MEMBERS)}")
        with steadily(history.send):
            for _ in range(120):
                history.step()
        server.stop()
        story = "\n".join(history.done)
        print(story)
        assert history.stored > 0 and story.count("\n200 ") > 10, story
        for member in set(MEMBERS) - history.dropped:
            for folder in server.data, vault.path:
                assert not files_having(f"SECRET-{member}".encode(), folder), (member, story)


class SourceHistory:
    """Migrates the table `h.t`, which a mirror and perhaps a stream of changes follow. If one of them stops, it follows
    the advice that fits the column."""

    def __init__(self, database: Any, server: Server, seed: int) -> None:
        self.database, self.server, self.random = database, server, random.Random(seed)
        self.is_mysql = isinstance(database, MariaDb)
        self.columns = {"email": True, "note": False}  # whether each has secrets
        self.had_secrets, self.free_names = {"email"}, list[str]()
        self.count, self.is_paused, self.done = 0, False, [f"seed {seed}"]
        self.lock = threading.Lock()
        self.sources = ["tables"] if self.is_mysql else ["tables", "events"]
        database.create_database("h") if self.is_mysql else database.rows("CREATE SCHEMA h")
        self.there("CREATE TABLE t (id int PRIMARY KEY, email varchar(99), note varchar(99))")
        self.send()
        server.sql(f"CREATE TABLE t (id INTEGER PRIMARY KEY, email TEXT, note TEXT) {mask_of(['email'])} "
                   "FOLLOW MIGRATIONS ON")
        server.sql("CREATE SOURCE tables FROM db('h.*') ON REPLACE COPY")
        if not self.is_mysql:
            self.there("ALTER TABLE t REPLICA IDENTITY FULL")
            server.sql("CREATE STREAM changes (id INTEGER FROM '$.after.id') PARTITIONS 1 "
                       + mask_of(["before.email", "after.email"]))
            server.sql("CREATE SOURCE events FROM db('h.t') INTO changes")
        self.catch_up()

    def there(self, statements: str) -> None:
        self.database.rows(("USE h; " if self.is_mysql else "SET search_path = h; ") + statements)

    def send(self) -> int:
        with self.lock:
            self.count += 1
            values = ", ".join("'SECRET'" if has_secrets else "'plain'" for has_secrets in self.columns.values())
            first = next(iter(self.columns))
            self.there(f"INSERT INTO t (id, {', '.join(self.columns)}) VALUES ({self.count}, {values});"
                       f"UPDATE t SET {first} = concat({first}, '.') WHERE id = {self.count}")
            return self.count

    def follow_advice(self, error: str) -> None:
        found = re.search(r"new columns? (\w+).*To mask \w+, run (.*)\. For clear text, run (.*)\. Then (.*)", error)
        if found:
            others_have_secrets = any(re.search(rf"COLUMN {name}\b", found[3]) for name in self.had_secrets)
            statements = [found[2] if found[1] in self.had_secrets or others_have_secrets else found[3], found[4]]
        else:
            assert "have changed their names" in error, (error, self.done)
            statements = [error[error.index("RESUME"):]]
        for statement in statements:
            self.done.append(statement)
            self.server.sql(statement)

    def catch_up(self) -> None:
        last = self.send()

        def has_arrived() -> bool:
            for error, in self.server.sql(
                    "SELECT error FROM sys.source_tables WHERE state = 'stopped' AND source = 'tables' "
                    "UNION SELECT error FROM sys.sources WHERE state = 'stopped' AND name = 'events'"):
                self.follow_advice(error)
            answers = [self.server.sql_answer(f"SELECT 1 FROM {name} WHERE id = {last} LIMIT 1")
                       for name in ["t", "changes"][:len(self.sources)]]
            # A query is refused while its source is stopped.
            return all(status == 200 and json.loads(body)["rows"] for status, _, body in answers)
        wait_for(has_arrived, f"the row {last}")

    def rename(self, old: str, new: str) -> str:
        self.columns = {new if name == old else name: has for name, has in self.columns.items()}
        return f"ALTER TABLE t RENAME COLUMN {old} TO {new}"

    def migration(self, fresh: str) -> str:
        name, other = self.random.sample(list(self.columns), 2)
        secret = self.random.choice([one for one, has_secrets in self.columns.items() if has_secrets])
        kind = self.random.choice(["rename", "rename", "reuse", "swap", "add", "copy", "drop", "table"])
        if kind == "reuse" and self.free_names:
            reused = self.free_names.pop(self.random.randrange(len(self.free_names)))
            self.free_names.append(name)
            return self.rename(name, reused)
        if kind == "swap":
            return "; ".join([self.rename(name, fresh), self.rename(other, name), self.rename(fresh, other)])
        if kind in ("add", "copy"):
            self.columns[fresh] = kind == "copy"
            fill = f"; UPDATE t SET {fresh} = {secret}" if kind == "copy" else ""
            return f"ALTER TABLE t ADD {fresh} varchar(99)" + fill
        if kind == "drop" and name != secret and len(self.columns) > 2:
            del self.columns[name]
            self.free_names.append(name)
            return f"ALTER TABLE t DROP COLUMN {name}"
        if kind == "table":
            return (f"CREATE TABLE {fresh} (id int PRIMARY KEY, x varchar(99));"
                    f"INSERT INTO {fresh} SELECT id, {secret} FROM t")
        self.free_names.append(name)
        return self.rename(name, fresh)

    def step(self, number: int) -> None:
        with self.lock:
            self.done.append(self.migration(f"c{number}"))
            self.had_secrets |= {name for name, has_secrets in self.columns.items() if has_secrets}
            self.there(self.done[-1])
        self.send()
        if self.random.random() < 0.3:
            self.set_paused(not self.is_paused)
        if not self.is_paused:
            self.catch_up()

    def set_paused(self, is_paused: bool) -> None:
        self.is_paused = is_paused
        for source in self.sources:
            self.done.append(f"{'PAUSE' if is_paused else 'RESUME'} SOURCE {source}")
            self.server.sql(self.done[-1])


@pytest.mark.costly
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("kind", [LogicalPostgres, MariaDb])
def test_mask_histories_of_migrations_store_no_masked_value(kind: Any, seed: int) -> None:
    with kind() as database:
        env = settings(database.folder, db=(database.url(), "secret")) if kind is MariaDb else None
        with Server(env=env or settings(None, db=database.url)) as server:
            history = SourceHistory(database, server, seed)
            try:
                with steadily(history.send, 0.3):
                    for number in range(16):
                        history.step(number)
                history.set_paused(False)
                history.catch_up()
            finally:
                print("\n".join(history.done))
            server.stop()
            assert not files_having(b"SECRET", server.data)
            assert files_having(b"plain", server.data), "the search can read the files"
