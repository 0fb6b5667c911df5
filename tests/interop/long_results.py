#!/usr/bin/env python3
"""pandas reads a long result with a reader's key and no options, and pandas and curl fail if its query fails halfway.

    pip install pandas pyarrow
    tests/interop/long_results.py build/release/weir [--rows 5000000]

Below about 200,000 rows, a Parquet result has not begun when its query fails.
"""
import argparse
import functools
import http.client
import os
import pathlib
import random
import re
import subprocess
import sys
import time
import urllib.parse
from collections.abc import Callable
from typing import Any

import pandas

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "system"))
from support import harness  # noqa: E402
from support.keys import Client, keys_variable  # noqa: E402
from support.scripts import run_all  # noqa: E402

READER = {"Authorization": "Bearer analyst"}
READERS: dict[str, Callable[..., Any]] = {"csv": pandas.read_csv, "parquet": pandas.read_parquet}
GROWTH_MAX = 100 << 20  # of the server's memory during one download
BATCH = 20_000
FIRST_MS = 1_767_225_600_000


def load(server: harness.Server, count: int) -> None:
    admin = Client(server, "ops")
    admin.sql("CREATE STREAM orders (n INTEGER, id TEXT, total REAL, at TIMESTAMP)")
    chance = random.Random(1)
    for first in range(0, count, BATCH):
        lines = "\n".join(f'{{"n":{n},"id":"{chance.getrandbits(128):032x}","total":{n / 4},"at":{FIRST_MS + n}}}'
                          for n in range(first, min(first + BATCH, count)))
        status, answer = admin.send("orders", lines)
        assert status == 200, answer
    harness.wait_for(lambda: admin.sql("SELECT count(*) FROM orders") == [[count]], "all events")


def memory(server: harness.Server, field: str) -> int:
    found = re.search(rf"{field}:\s*(\d+) kB", pathlib.Path(f"/proc/{server.pid()}/status").read_text())
    assert found
    return int(found[1]) << 10


def url_of(server: harness.Server, query: str, form: str) -> str:
    return f"http://127.0.0.1:{server.port}/v1/sql?" + urllib.parse.urlencode({"format": form, "query": query})


def check_whole(server: harness.Server, form: str, count: int) -> None:
    pathlib.Path(f"/proc/{server.pid()}/clear_refs").write_text("5")  # resets the peak
    before, began = memory(server, "VmRSS"), time.monotonic()
    frame = READERS[form](url_of(server, "SELECT * FROM orders", form), storage_options=READER)
    seconds, growth = time.monotonic() - began, memory(server, "VmHWM") - before
    print(f"{form}: {len(frame):,} rows in {seconds:.1f} s; the server's memory grew by {growth >> 20} MiB")
    assert len(frame) == count and frame["n"].is_unique and frame["n"].sum() == count * (count - 1) // 2
    assert (frame["total"] * 4 == frame["n"]).all()
    assert growth < GROWTH_MAX


def check_failure(server: harness.Server, form: str, count: int) -> None:
    row = max(count // 2, min(count - 1, 190_000))
    overflow = f"abs(n - {row} - 1 - 9223372036854775807)"
    url = url_of(server, f"SELECT id, total, at, CASE n WHEN {row} THEN {overflow} ELSE n END AS n FROM orders", form)
    try:
        frame = READERS[form](url, storage_options=READER)
    except (http.client.IncompleteRead, ConnectionError) as error:
        print(f"{form}: pandas fails with {type(error).__name__}")
    else:
        raise AssertionError(f"pandas took {len(frame):,} rows of a query that failed")
    for version in "--http1.1", "--http1.0":
        curl = subprocess.run(["curl", "-sS", version, "-H", f"Authorization: {READER['Authorization']}", url],
                              capture_output=True, check=False)
        assert curl.returncode != 0 and curl.stdout, (version, curl.returncode, curl.stdout[:200])
        print(f"{form}: {curl.stderr.decode().strip()}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weir")
    parser.add_argument("--rows", type=int, default=5_000_000)
    options = parser.parse_args()
    harness.WEIR = os.path.abspath(options.weir)
    with harness.Server(env=keys_variable()) as server:
        load(server, options.rows)
        return run_all([(f"{check.__name__} {form}", functools.partial(check, server, form, options.rows))
                        for form in READERS for check in (check_whole, check_failure)], [])


if __name__ == "__main__":
    sys.exit(main())
