"""Starts with the wrong folder, with wrong permissions, and with secrets in mounted files."""
import os
import pathlib
import shutil
import subprocess
import tempfile

from support import harness
from support.harness import Server


def failed_start(data, program=None, **how):
    done = subprocess.run([program or harness.WEIR, "serve", "--data", data, "--http", "127.0.0.1:0"],
                          capture_output=True, text=True, timeout=60, **how)
    assert done.returncode != 0, done
    return done.stderr


def test_data_directory_is_not_made_in_a_backup_and_names_data_one_level_deeper():
    with tempfile.TemporaryDirectory() as folder, Server() as server:
        backup = folder + "/backup"
        assert server.cli("backup", "create", backup).returncode == 0
        before = sorted(os.listdir(backup))
        assert "weir backup restore " + backup in failed_start(backup)
        assert sorted(os.listdir(backup)) == before
        assert server.cli("backup", "restore", backup, "--data", folder + "/d/copied").returncode == 0
        with Server(folder) as empty:
            assert folder + "/d/copied is a data directory" in pathlib.Path(empty.log.name).read_text()


def test_data_directory_that_cannot_be_written_names_the_cure():
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)
        os.mkdir(folder + "/d", 0o555)
        how = {"user": 65534, "program": shutil.copy(harness.WEIR, folder)} if os.getuid() == 0 else {}
        for data in (folder + "/d", folder + "/d/new"):
            said = failed_start(data, **how)
            assert f"cannot write {folder}/d\n" in said and "chown -R" in said, said


def test_connections_come_from_a_mounted_secret():
    with tempfile.TemporaryDirectory() as folder:
        secret = pathlib.Path(folder, "connections")
        secret.write_text('{ vault = { url = "file://%s" } }\n' % folder)
        with Server(env={"WEIR_CONNECTIONS_FILE": str(secret)}) as server:
            assert server.sql("SELECT name FROM sys.connections") == [["vault"]]
