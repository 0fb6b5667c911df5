#!/usr/bin/python3
"""Copies the events of a Weirhouse stream into a PostgreSQL table, each exactly once.

A page of events and the cursor behind it are written in one transaction. So after a crash of this program, of
PostgreSQL or of Weirhouse, start it again: it continues at the first event that the table does not have.

Needs psycopg 3 (Debian: python3-psycopg). Reads WEIR_SERVER and WEIR_API_KEY, and PostgreSQL's PG* variables.
"""
import argparse
import json
import os
import re
import sys
import time
import urllib.error
import urllib.parse
import urllib.request
from typing import Any, Iterator

import psycopg
from psycopg import sql

Connection = psycopg.Connection[tuple[Any, ...]]
DECODER = json.JSONDecoder(parse_int=str, parse_float=str)
SEPARATORS = re.compile(r"[\s,:]*")


class Failure(Exception):
    pass


def parts(container: str) -> Iterator[str]:
    """The items of a JSON array, or the names and values of an object, as the text that they were written in.

    Decoding an event and encoding it again would round its numbers.
    """
    at = 1
    while True:
        separators = SEPARATORS.match(container, at)
        start = separators.end() if separators else at
        if container[start] in "]}":
            return
        _, at = DECODER.raw_decode(container, start)
        yield container[start:at]


def members(json_object: str) -> dict[str, str]:
    texts = list(parts(json_object))
    return {json.loads(name): value for name, value in zip(texts[::2], texts[1::2])}


def read_page(stream: str, cursor: str, limit: int) -> dict[str, str]:
    server = os.environ.get("WEIR_SERVER", "http://127.0.0.1:8080").rstrip("/")
    query = urllib.parse.urlencode({"from": cursor, "limit": limit})
    request = urllib.request.Request(f"{server}/v1/streams/{urllib.parse.quote(stream)}/events?{query}")
    if key := os.environ.get("WEIR_API_KEY"):
        request.add_unredirected_header("Authorization", f"Bearer {key}")
    try:
        with urllib.request.urlopen(request, timeout=60) as answer:
            return members(answer.read().decode())
    except urllib.error.HTTPError as error:
        raise Failure(f"{server} answered {error.code}: {error.read().decode().strip()}") from error
    except OSError as error:
        raise Failure(f"cannot read from {server}: {error}") from error


def prepare(db: Connection, stream: str, table: str) -> None:
    with db.transaction():
        # CREATE TABLE IF NOT EXISTS can fail when two sessions run it at the same time.
        db.execute("SELECT pg_advisory_xact_lock(hashtext('weir_cursors'))")
        db.execute("CREATE TABLE IF NOT EXISTS weir_cursors "
                   "(target text, stream text, cursor text NOT NULL, PRIMARY KEY (target, stream))")
        # json, not jsonb, which refuses some valid events (\u0000 in a string).
        db.execute(sql.SQL("CREATE TABLE IF NOT EXISTS {} (partition integer NOT NULL, event_offset bigint NOT NULL, "
                           "append_time timestamptz NOT NULL, event json NOT NULL)").format(sql.Identifier(table)))
        db.execute("INSERT INTO weir_cursors VALUES (%s, %s, 'beginning') ON CONFLICT DO NOTHING", (table, stream))


def copy_page(db: Connection, stream: str, table: str, limit: int, accept_loss: bool) -> tuple[int, bool]:
    """Returns the number of events copied, and whether the stream has no more."""
    with db.transaction():
        # The lock makes a second copy of this program wait here, and then read the new cursor.
        saved = db.execute("SELECT cursor FROM weir_cursors WHERE target = %s AND stream = %s FOR UPDATE",
                           (table, stream)).fetchone()
        if saved is None:
            raise Failure(f"the cursor of {table} was deleted from weir_cursors")
        page = read_page(stream, saved[0], limit)
        if "skipped" in page:
            count = json.loads(page["skipped"])["events"] or "some"
            loss = f"the retention of {stream} removed {count} events before they were copied"
            if not accept_loss:
                raise Failure(f"{loss}; to continue without them, add --accept-loss")
            print(loss, file=sys.stderr)
        events = [members(event) for event in parts(page["events"])]
        statement = sql.SQL("COPY {} (partition, event_offset, append_time, event) FROM STDIN")
        with db.cursor().copy(statement.format(sql.Identifier(table))) as copy:
            for event in events:
                copy.write_row((event["partition"], event["offset"], json.loads(event["append_time"]), event["value"]))
        db.execute("UPDATE weir_cursors SET cursor = %s WHERE target = %s AND stream = %s",
                   (json.loads(page["next"]), table, stream))
    return len(events), page["at_end"] == "true"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("stream")
    parser.add_argument("--database", default="", help="a connection string, such as postgresql://user@host/name")
    parser.add_argument("--table", help="created if it is missing (default: the name of the stream)")
    parser.add_argument("--limit", type=int, default=10_000, help="events per transaction (default: 10000)")
    parser.add_argument("--follow", action="store_true", help="keep running, and look for new events every second")
    parser.add_argument("--accept-loss", action="store_true", help="continue if retention has removed uncopied events")
    options = parser.parse_args()
    table = options.table or options.stream
    copied = 0
    try:
        with psycopg.connect(options.database, autocommit=True, client_encoding="utf8") as db:
            prepare(db, options.stream, table)
            while True:
                count, at_end = copy_page(db, options.stream, table, options.limit, options.accept_loss)
                copied += count
                if at_end and not options.follow:
                    break
                if at_end:
                    time.sleep(1)
    except (Failure, psycopg.Error) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        pass
    print(f"copied {copied} events from {options.stream} to {table}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
