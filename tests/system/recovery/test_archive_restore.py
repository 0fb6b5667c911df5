"""What people meet when they restore from the archive."""
import datetime
import os
import re

from support.archived_streams import COUNT, ahead, begin, send
from support.archives import Vault, index_of
from support.disks import flip
from support.harness import Server
from support.logins import KEYS, add_key, bearer, key_command, rows, status_for
from support.targets import becomes


def test_archive_restore_reads_a_missing_mark_from_the_log_or_says_that_it_cannot():
    with Vault() as vault:
        with Server(env=vault.env | KEYS) as server:
            becomes(lambda: rows(server, "ops", "SELECT state FROM sys.archive"), [["running"]], "the first base")
            stays, goes = add_key(server, "stays?role=reader"), add_key(server, "goes?role=reader")
            for statement in ["CREATE STREAM shop (n INTEGER)", "DROP STREAM shop", "CREATE STREAM s (n INTEGER)",
                              "INSERT INTO s VALUES (1)", "DELETE FROM s WHERE n = 1"]:
                rows(server, "ops", statement)
            assert key_command(server, "rm", "goes").returncode == 0
            becomes(lambda: rows(server, "ops", "SELECT lag_ms FROM sys.archive") == [[0]] and any(
                int(path[-20:]) > index_of(key) for key in vault.rows("key") for path in vault.objects("log")),
                True, "the upload of the removal")
            rows(server, "ops", "INSERT INTO s VALUES (2)")
            assert server.stop() == 0
        drop, key = vault.rows("drop", "key")
        assert "may have missed" not in vault.restore("--to", drop["index"])[1]
        marks = vault.objects("marks")
        for path in marks:
            os.unlink(path)
        data, said = vault.restore("--to", drop["index"])
        assert "stay removed: goes" in said and "repeat it: DELETE FROM s WHERE n = ?" in said, said
        assert all(os.path.relpath(path, vault.path) + " is missing" in said for path in marks), said
        with Server(data=data, env=KEYS) as copy:
            assert copy.request("POST", "/v1/archive/resume?yes=true", headers=bearer("ops"))[0] == 200
            becomes(lambda: [status_for(copy, bearer(one)) for one in (goes, stays)], [401, 200], "the stored keys")
        removal = next(path for path in vault.objects("log") if int(path[-20:]) > index_of(key))
        for spoil, reason in (flip, "is damaged"), (os.unlink, "are not in the archive"):
            spoil(removal)
            said = vault.restore("--to", drop["index"])[1]
            assert re.search("may have missed .* " + reason, said) and "The copy has: goes, stays" in said, said


def test_archive_restore_takes_a_time_as_psql_prints_it_and_ls_names_an_empty_archive():
    with Vault() as vault:
        assert "no history in file://" + vault.path in vault.run("ls")
        with Server(env=vault.env) as server:
            begin(vault, server, 5)
            (moment,), = server.sql("SELECT max(_append_time) FROM s")
            send(server, range(5, 8))
            assert server.stop() == 0
        local = datetime.datetime.fromisoformat(moment).astimezone(datetime.timezone(datetime.timedelta(hours=2)))
        assert vault.restored(COUNT, "--to", f"{local:%F %T.%f}+02") == [[5]]
        assert "with Z or an offset" in vault.restore("--to", f"{local:%F %T}", code=2)[1]


def test_archive_gives_back_the_rows_of_a_dropped_table_that_are_older_than_its_events():
    table = "CREATE TABLE t (sku TEXT PRIMARY KEY, price DECIMAL(10, 2), more JSON) RETAIN 1d"
    with Vault() as vault:
        with Server(data=vault.folder) as server:
            server.sql(table)
            assert server.post("t", '{"sku":"old","price":1.10,"more":{"a":[1]}}')[0] == 200
        with Server(data=vault.folder, env=vault.env | ahead(vault, 2)) as server:
            becomes(lambda: server.cli("tail", "t", "--from", "beginning").stdout, b"", "the event expires")
            assert server.post("t", '{"sku":"new"}')[0] == 200
            before = server.sql("SELECT * FROM t ORDER BY sku")
            vault.wait_for(server)
            server.sql("DROP TABLE t")
            vault.wait_for(server)
            server.sql(table)
            with Server(data=vault.restore("--to", vault.rows("drop")[0]["index"])[0]) as copy:
                with open(vault.folder + "/t.ndjson", "wb") as file:
                    file.write(copy.cli("sql", "SELECT * FROM t", "-o", "ndjson").stdout)
            assert server.cli("produce", "t", file.name).returncode == 0
            assert len(before) == 2 and server.sql("SELECT * FROM t ORDER BY sku") == before
