"""The state of a sink or source, and files for a source to read."""
import os

from support.targets import becomes


def state_of(server, name, columns="state, error", table="sinks"):
    return server.sql(f"SELECT {columns} FROM sys.{table} WHERE name = '{name}'")[0]


def stops(server, name, table="sinks"):
    becomes(lambda: state_of(server, name, table=table)[0], "stopped", name)
    return state_of(server, name, table=table)[1]


def put_file(path, content):
    """It looks as if it had not changed for a while."""
    with open(path + ".new", "wb") as file:
        file.write(content)
    os.utime(path + ".new", (1e9, 1e9))
    os.rename(path + ".new", path)
