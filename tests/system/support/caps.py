"""A cap on the memory and the time that a server may spend on a test of a limit."""
import contextlib
import os
import pathlib
from collections.abc import Iterator
from typing import Any

from support.harness import Server, children_of, cpu_ticks, peak_memory


def cpu_seconds_of(pid: int) -> float:
    """With those of its children, whether they run or have ended."""
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    ticks = sum(map(int, fields[11:15]))
    for child in children_of(pid):
        with contextlib.suppress(OSError):
            ticks += cpu_ticks(child)
    return ticks / os.sysconf("SC_CLK_TCK")


@contextlib.contextmanager
def capped(server: Any, mib: int = 400, cpu_seconds: int = 30) -> Iterator[None]:
    """It counts CPU time, which does not depend on what else runs. The memory is that of the server's own process."""
    before = cpu_seconds_of(server.pid())
    yield
    spent, peak = cpu_seconds_of(server.pid()) - before, peak_memory(server.pid()) >> 20
    print(f"the server took {spent:.1f} CPU seconds and {peak} MiB")
    assert spent < cpu_seconds and peak < mib


def cap_all_servers(mib: int = 1000, cpu_seconds: int = 240) -> None:
    """For the mark `capped`. Each server of this process is measured when it is closed, over its whole life."""
    close = Server.close

    def measure_and_close(server: Any) -> None:
        try:
            if server.process.poll() is None:
                spent, peak = cpu_seconds_of(server.pid()), peak_memory(server.pid()) >> 20
                print(f"a server took {spent:.1f} CPU seconds and {peak} MiB")
                assert spent < cpu_seconds and peak < mib
        finally:
            close(server)
    setattr(Server, "close", measure_and_close)
