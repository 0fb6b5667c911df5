"""Unpacks the data that released versions stored, and compares their recorded answers."""
import gzip
import json
import os
import shutil
import tarfile
import time

from support import harness
from support.harness import becomes_true

RELEASED = os.path.join(harness.ROOT, "tests", "system", "released", "efb9b14")
WITH_CLUSTERS = os.path.join(harness.ROOT, "tests", "system", "released", "533dc04")
WITH_FLOWS = os.path.join(harness.ROOT, "tests", "system", "released", "ab9975a")
WITH_DELETIONS = os.path.join(harness.ROOT, "tests", "system", "released", "d9b18bf")
WITH_ARCHIVE = os.path.join(harness.ROOT, "tests", "system", "released", "14ec06f")
WITH_STORED_TABLES = os.path.join(harness.ROOT, "tests", "system", "released", "44fb55e")
WITH_REFRESHED_VIEWS = os.path.join(harness.ROOT, "tests", "system", "released", "2e4600a")
WITH_JOINED_REFRESHES = os.path.join(harness.ROOT, "tests", "system", "released", "31b3334")
WITH_CUSTOMERS = os.path.join(harness.ROOT, "tests", "system", "released", "2f5c8f7")
LAST_RELEASE = os.path.join(harness.ROOT, "tests", "system", "released", "4136681")

# Answers that a later change altered on purpose: statement -> (the rows now, why).
CHANGED = {}
# These answers follow work in the background: a replayed compaction, and the next run of a refreshed view.
SETTLING = ("SELECT _offset, sku, pieces FROM stock ORDER BY 1", "SELECT * FROM unpaid ORDER BY 1, 2",
            "SELECT * FROM unpaid_n ORDER BY 1, 2")

# Puts the wall clock back by so many seconds: to when the data were written, before their events and ids expire.
CLOCK_SOURCE = r"""
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec* out) {
    const int failed = syscall(SYS_clock_gettime, clock, out);
    if (clock == CLOCK_REALTIME) out->tv_sec -= atoll(getenv("WEIR_TEST_SECONDS_BACK"));
    return failed;
}
"""


def recorded(name, release=RELEASED):
    with gzip.open(os.path.join(release, name)) as file:
        return json.load(file)


def unpack(release, kind, folder):
    """Returns how many seconds ago the data were written."""
    with tarfile.open(os.path.join(release, kind + ".tar.xz")) as tar:
        tar.extractall(folder)
        return int(time.time() - max(member.mtime for member in tar))


def unpack_cluster(release, cluster):
    """Gives each node its directory, and the time of the data. The cluster must have with_faults."""
    unpacked = os.path.join(cluster.folder, "released")
    age = unpack(release, "cluster", unpacked)
    for node in cluster.nodes:
        shutil.move(os.path.join(unpacked, node.name), node.dir)
        node.env["WEIR_TEST_SECONDS_AHEAD"] = str(-age)


def gives_the_recorded_answers(server, answers=None):
    for statement, rows in (answers or recorded("answers.json.gz")).items():
        rows, why = CHANGED.get(statement, (rows, "unchanged"))
        if statement in SETTLING:
            becomes_true(lambda: server.sql(statement) == rows, 60)
        given = server.sql(statement)
        assert given == rows, f"{statement} ({why})\n{given}\nand not\n{rows}"


def knows_its_events(server, keyed_at="0:81"):
    for stream, kind in (("access", "application/x-ndjson"), ("typed", "application/x-ndjson"),
                         ("plain", "application/x-ndjson"), ("ce", "application/cloudevents+json")):
        events = [row[0] for row in server.sql(f"SELECT _value FROM {stream}")]
        status, answer = server.post(stream, "\n".join(events), kind)
        assert (status, answer["accepted"], answer["duplicates"]) == (200, 0, len(events)), (stream, answer)
    # In an undeclared stream an event that differs is another one, also where the earlier program knew the id alone.
    status, answer = server.post("plain", '{"event_id":"p0","differs":true}')
    assert (status, answer["accepted"]) == (200, 1), answer
    assert server.sql("SELECT count(*) FROM plain WHERE event_id = 'p0'") == [[2]]
    once = {"Content-Type": "application/json", "Idempotency-Key": '"k1"'}
    status, headers, answer = server.request("POST", "/v1/streams/typed/events", '{"id":"keyed","r":1}', once)
    assert (status, headers["idempotency-replayed"]) == (200, "true"), (status, headers)
    first = {"stream": "typed", "accepted": 1, "duplicates": 0, "rejected": 0,
             "partitions": [{"partition": 1, "base_offset": 18, "count": 1}], "applied_index": keyed_at}
    assert first.items() <= json.loads(answer).items(), answer
