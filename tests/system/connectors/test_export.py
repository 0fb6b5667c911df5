"""examples/export_postgres.py against a real PostgreSQL: each event arrives once, whichever process is killed."""
import json
import os
import subprocess

from support.databases import Postgres
from support.harness import ROOT, Server, wait_for

EXAMPLE = os.path.join(ROOT, "examples", "export_postgres.py")


def begin_export(server, postgres, *words, stream="orders"):
    return subprocess.Popen([EXAMPLE, stream, "--database", postgres.address, "--limit", "100", *words], text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                            env=dict(os.environ, WEIR_SERVER=f"http://127.0.0.1:{server.port}"))


def outcome(export):
    said = export.communicate(timeout=60)[0]
    return export.returncode, said


class Trap:
    """Holds an export between the rows of its third page and their cursor, where a crash could repeat them."""

    def __init__(self, postgres):
        self.postgres = postgres
        self.rows = int(postgres.rows("SELECT count(*) FROM orders")[0]) + 200
        postgres.rows(f"""
            CREATE OR REPLACE FUNCTION trap() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                IF (SELECT count(*) FROM orders) > {self.rows} THEN PERFORM pg_advisory_xact_lock(1); END IF;
                RETURN NEW;
            END $$;
            CREATE OR REPLACE TRIGGER trap BEFORE UPDATE ON weir_cursors FOR EACH ROW EXECUTE FUNCTION trap()""")
        self.holder = subprocess.Popen(postgres.psql(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        print("SELECT pg_advisory_lock(1);", file=self.holder.stdin, flush=True)
        self.holder.stdout.readline()

    def wait_until_sprung(self):
        waiting = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted"
        wait_for(lambda: self.postgres.rows(waiting) == ["1"], "the export is in the middle of a transaction")

    def release(self):
        self.holder.communicate(timeout=60)


def test_export_to_postgres_copies_each_event_once_through_kills():
    lines = [json.dumps({"id": i, "note": f"tab\t, backslash \\ and ü {i}"}) for i in range(1500)]
    lines.append('{"id":1500, "price":0.10000000000000000001,"big":123456789012345678901234567890,"nul":"\\u0000"}')
    with Postgres() as postgres, Server() as server:
        server.sql("CREATE STREAM orders (id INTEGER) PARTITIONS 3")
        assert outcome(begin_export(server, postgres)) == (0, "copied 0 events from orders to orders\n")
        for at in range(0, len(lines), 70):
            assert server.post("orders", "\n".join(lines[at:at + 70]) + "\n")[0] == 200

        for victim in ("export", "postgres", "weir"):
            trap = Trap(postgres)
            export = begin_export(server, postgres)
            trap.wait_until_sprung()
            {"export": export.kill, "postgres": postgres.crash, "weir": server.kill}[victim]()
            trap.release()
            code, said = outcome(export)
            assert code == -9 if victim == "export" else code == 1 and said.startswith("error: "), (victim, code, said)
            if victim == "postgres":
                postgres.start()
            if victim == "weir":
                server.start()
            # Only the export that outlives both of its own processes commits the page that was held.
            assert postgres.rows("SELECT count(*) FROM orders") == [str(trap.rows + (100 if victim == "weir" else 0))]

        together = [begin_export(server, postgres) for _ in range(2)]
        assert [outcome(export)[0] for export in together] == [0, 0]
        assert sorted(postgres.rows("SELECT event FROM orders")) == sorted(lines)
        places = server.sql("SELECT _partition || '|' || _offset FROM orders ORDER BY _partition, _offset")
        assert postgres.rows("SELECT partition, event_offset FROM orders ORDER BY 1, 2") == [p for p, in places]

        follower = begin_export(server, postgres, "--follow")
        try:
            server.post("orders", '{"id":-1}\n')
            wait_for(lambda: postgres.rows("SELECT count(*) FROM orders") == [str(len(lines) + 1)], "the new event")
        finally:
            follower.kill()
            outcome(follower)
        code, said = outcome(begin_export(server, postgres, stream="absent"))
        assert code == 1 and "there is no stream absent" in said, said
