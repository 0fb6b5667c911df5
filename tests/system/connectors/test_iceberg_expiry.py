"""A sink deletes the files of the snapshots that it has expired in an outside catalog.

The catalog here is an imitation. tests/interop/least_rights.py uses Apache Iceberg's, with MinIO and PyIceberg.
"""
import contextlib
import io
import json
import tempfile
import time
from collections.abc import Iterator
from typing import Any

import pytest
from avro.datafile import DataFileReader
from avro.io import DatumReader

from support.harness import Server
from support.networks import Http, Store
from support.sinks import has_written, sink_says, verify
from support.targets import becomes, settings

pytestmark = pytest.mark.costly
NOTE, ROOT = "weir.expired.", "s3://lake/"


class Catalog(Http):
    """Has one table. It checks only that a commit builds on the current snapshot."""

    def __init__(self) -> None:
        self.table: dict[str, Any] = {}
        self.ignores_expiry = False
        self.refusals = self.lost_answers = 0
        self.throttles, self.committed_at = 0, [0.0]
        super().__init__()

    def answer(self, request: Any) -> Any:
        body = json.loads(request.body or "{}")
        with self.lock:
            if "/tables" not in request.path:
                return 200, "{}"
            if "updates" in body:
                self.committed_at.append(time.monotonic())
            if "updates" in body and self.throttles:
                self.throttles -= 1
                return 429, "{}", {"Retry-After": "1.5"}
            if "updates" in body and self.refusals:
                self.refusals -= 1
                return 403, "{}"
            if "schema" in body:
                self.create(body)
            elif body and body["requirements"][1]["snapshot-id"] != self.table.get("current-snapshot-id"):
                return 409, "{}"
            for update in body.get("updates", []):
                self.update(update)
            if "updates" in body and self.lost_answers:
                self.lost_answers -= 1
                return 502, "{}"
            return (200, json.dumps({"metadata": self.table})) if self.table else (404, "{}")

    def create(self, body: dict[str, Any]) -> None:
        self.table = {"format-version": 2, "table-uuid": "u", "location": ROOT + "t", "last-sequence-number": 0,
                      "last-updated-ms": 0, "last-column-id": 9, "current-schema-id": 0, "schemas": [body["schema"]],
                      "default-spec-id": 0, "partition-specs": [body["partition-spec"]], "snapshots": [], "refs": {},
                      "properties": body["properties"]}

    def update(self, update: dict[str, Any]) -> None:
        table, action = self.table, update["action"]
        if action == "add-snapshot":
            table["snapshots"].append(update["snapshot"])
            table["last-sequence-number"] = update["snapshot"]["sequence-number"]
        elif action == "set-snapshot-ref":
            table["refs"]["main"] = {"type": "branch", "snapshot-id": update["snapshot-id"]}
            table["current-snapshot-id"] = update["snapshot-id"]
        elif action == "remove-snapshots":
            gone = [] if self.ignores_expiry else update["snapshot-ids"]
            table["snapshots"] = [one for one in table["snapshots"] if one["snapshot-id"] not in gone]
        elif action == "set-properties":
            table["properties"] |= update["updates"]
        else:
            assert action == "remove-properties", update
            for name in update["removals"]:
                del table["properties"][name]


class GuardedStore(Store):
    refuses_deletions = False

    def answer(self, request: Any) -> Any:
        if self.refuses_deletions and request.command == "DELETE":
            return 403, "<Error><Code>AccessDenied</Code></Error>"
        return super().answer(request)


class Lake:
    """The sink `a` of the relation `r`. Each commit has one new row, or replaces the one row."""

    def __init__(self, server: Server, catalog: Catalog, store: GuardedStore) -> None:
        self.server, self.catalog, self.store, self.commits = server, catalog, store, 0
        self.lists: list[str] = []  # of the sink's snapshots, in order

    def commit(self, count: int = 1) -> None:
        for _ in range(count):
            assert self.server.post("r", json.dumps({"k": 1, "n": self.commits}))[0] == 200
            becomes(lambda: self.catalog.table.get("last-sequence-number"), self.commits + 1, "the commit")
            self.commits += 1
            self.lists.append(self.catalog.table["snapshots"][-1]["manifest-list"])

    def crowd(self) -> None:
        """Adds snapshots of another program, so that the sink expires its own at each commit."""
        with self.catalog.lock:
            self.catalog.table["snapshots"][:0] = [
                {"snapshot-id": n, "sequence-number": 0, "timestamp-ms": 1, "manifest-list": self.lists[0]}
                for n in range(1, 501)]
            self.catalog.table["properties"]["history.expire.max-snapshot-age-ms"] = "0"

    def notes(self) -> dict[str, Any]:
        with self.catalog.lock:
            found = {name: text for name, text in self.catalog.table["properties"].items() if name.startswith(NOTE)}
        return {name: json.loads(found[name]) for name in sorted(found, key=lambda name: int(name[len(NOTE):]))}

    def age(self, minutes: int, count: int = 1000, **properties: str) -> None:
        """Makes the oldest notes that old while the sink is paused, so the next run has only them to go by."""
        self.server.sql("PAUSE SINK a")
        then = {"confirmed-at-ms": int(time.time() - 60 * minutes) * 1000}
        self.catalog.table["properties"] |= properties | {
            name: json.dumps(note | then) for name, note in list(self.notes().items())[:count]}
        self.server.sql("RESUME SINK a")

    def records(self, uri: str) -> list[Any]:
        return list(DataFileReader(io.BytesIO(self.store.files[uri.removeprefix(ROOT)]), DatumReader()))

    def files_of(self, *lists: str) -> set[str]:
        manifests = {one["manifest_path"] for uri in set(lists) for one in self.records(uri)}
        data = {one["data_file"]["file_path"] for uri in manifests for one in self.records(uri) if one["status"] != 2}
        return {*lists, *manifests, *data}

    def named(self) -> set[str]:
        return self.files_of(*(one["manifest-list"] for one in self.catalog.table["snapshots"]))

    def stored(self) -> set[str]:
        return {ROOT + name for name in self.store.under("")}


@contextlib.contextmanager
def lake_of(relation: str) -> Iterator[Lake]:
    with tempfile.TemporaryDirectory() as folder, Catalog() as catalog, GuardedStore() as store:
        out = {"url": f"iceberg+http://{catalog.address}", "storage": f"s3://weir@lake?endpoint={store.url}",
               "storage_secret_file": store.secrets["weir"]}
        with Server(env=settings(folder, out=out)) as server:
            server.sql(f"CREATE {relation} r (k INTEGER{' PRIMARY KEY' * (relation == 'TABLE')}, n INTEGER)")
            assert server.post("r", '{"k":1}')[0] == 200
            server.sql("CREATE SINK a FROM r INTO out('shop.t') FORMAT ICEBERG EVERY 10ms")
            has_written(server, "a", 1)
            lake = Lake(server, catalog, store)
            lake.commits, lake.lists = 1, [catalog.table["snapshots"][0]["manifest-list"]]
            yield lake


@pytest.mark.parametrize("relation", ["STREAM", "TABLE"])
def test_expiry_leaves_only_the_files_that_a_snapshot_names(relation: str) -> None:
    with lake_of(relation) as lake:
        lake.commit(18)  # a stream's sink merges its manifests at the 17th commit
        with lake.catalog.lock:
            table = lake.catalog.table
            for kind, at in ("tag", 3), ("branch", 6):
                table["refs"][kind] = {"type": kind, "snapshot-id": table["snapshots"][at]["snapshot-id"]}
        lake.crowd()
        lake.commit(4)
        becomes(lambda: len(lake.catalog.table["snapshots"]), 503, "all but the tag, the branch and the newest expire")
        everything = lake.stored()
        assert everything == lake.files_of(*lake.lists) and everything > lake.named()
        assert all(note["confirmed-at-ms"] > 0 for note in list(lake.notes().values())[:-1])

        # The first note is due. The files that the snapshots of later notes have must wait for those.
        first = list(lake.notes().values())[0]["snapshots"]
        wanted = lake.files_of(*(uri for uri in lake.lists if not any(f"-{n}-" in uri for n in first) or
                                 uri == lake.lists[0]))
        lake.age(59)
        lake.age(61, count=1)
        becomes(lake.stored, wanted, "the files of the first note are gone")
        assert wanted < everything
        lake.age(61)
        becomes(lake.stored, lake.named(), "only the files of snapshots")
        done = set(lake.notes())
        assert verify(lake.server, "a") == {}
        lake.commit()
        assert not done & set(lake.notes())


def test_expiry_spares_the_files_that_a_cherry_pick_has_added_again() -> None:
    with lake_of("TABLE") as lake:
        lake.commit(3)
        lake.crowd()
        with lake.catalog.lock:
            copy = lake.lists[2].replace("snap-", "snap-picked-")
            lake.store.files[copy.removeprefix(ROOT)] = lake.store.files[lake.lists[2].removeprefix(ROOT)]
            lake.catalog.table["snapshots"].insert(0, {
                "snapshot-id": 999, "parent-snapshot-id": 1, "sequence-number": 4, "timestamp-ms": 1,
                "manifest-list": copy})
        lake.commit()
        becomes(lambda: len(lake.notes()), 1, "the note")
        wanted = lake.named()
        lake.age(61)
        becomes(lake.stored, wanted, "the files of snapshots")


def test_expiry_deletes_nothing_that_the_catalog_keeps_or_gc_forbids_and_outlasts_a_refusal() -> None:
    with lake_of("TABLE") as lake:
        lake.commit(2)
        lake.catalog.ignores_expiry = True
        lake.crowd()
        lake.commit()
        becomes(lambda: len(lake.notes()), 1, "the note")
        ignored = set(lake.notes())
        lake.age(61)
        lake.catalog.ignores_expiry = False
        becomes(lambda: lake.commit() or ignored & set(lake.notes()), set(), "the note is done")  # type: ignore
        becomes(lambda: len(lake.catalog.table["snapshots"]), 501, "the expiry, which leaves the next note")
        lake.age(61, **{"gc.enabled": "false"})
        lake.commit(2)
        assert lake.stored() == lake.files_of(*lake.lists)

        lake.store.refuses_deletions = True
        lake.age(61, **{"gc.enabled": "true"})
        sink_says(lake.server, "warning", "were not deleted, so they still have deleted rows: S3: DELETE")
        lake.commit()
        assert lake.server.sql("SELECT state FROM sys.sinks") == [["running"]]
        becomes(lambda: len(lake.catalog.table["snapshots"]), 501, "the expiry")
        lake.store.refuses_deletions = False
        lake.age(61)
        becomes(lake.stored, lake.named(), "only the files of snapshots")


def test_a_commit_waits_for_as_long_as_the_catalog_asks() -> None:
    with lake_of("STREAM") as lake:
        lake.catalog.throttles = 1
        lake.commit()
        assert lake.catalog.committed_at[-1] - lake.catalog.committed_at[-2] >= 1.5


@pytest.mark.parametrize("relation", ["STREAM", "TABLE"])
def test_a_refused_commit_leaves_no_files_and_one_without_an_answer_keeps_them(relation: str) -> None:
    with lake_of(relation) as lake:
        lake.catalog.refusals = 2
        lake.commit()
        assert lake.stored() == lake.named()
        lake.catalog.lost_answers = 1
        lake.commit(2)
        assert lake.stored() == lake.named() and verify(lake.server, "a") == {}
