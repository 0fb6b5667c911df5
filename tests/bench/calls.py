#!/usr/bin/env python3
"""A sink that calls a service for each event. The service takes 200 ms, and fails one call in twenty.

usage: calls.py path/to/weir [EVENTS]

The default is 20,000 events, with 64 calls at a time. Exit code 1: a target is missed, or an event has not got exactly
one answer or one dead letter.
"""
import os
import random
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402
from support.calls import ANSWERED, LETTERS, PAYMENTS, SCORE, connection, doubled, payments, sink  # noqa: E402
from support.harness import Server, wait_for  # noqa: E402
from support.services import Request, Service  # noqa: E402

CALLS_A_SECOND = 250
chance = random.Random(1)


def slow_answer(request: Request) -> object:
    time.sleep(0.2)
    return (500, b"", {}) if chance.random() < 0.05 else doubled(request)


def main() -> int:
    harness.WEIR = os.path.abspath(sys.argv[1])
    count = int(sys.argv[2]) if len(sys.argv) > 2 else 20_000
    with Service(slow_answer) as service, Server(env=connection(service.url)) as server:
        server.sql(PAYMENTS)
        server.post("payments", payments(range(count)))
        began = time.monotonic()
        server.sql(SCORE + " CONCURRENCY 64 ATTEMPTS 2")
        wait_for(lambda: time.sleep(0.2) or sum(sink(server, "written, refused")) == count, "the answers", 600)
        rate = count / (time.monotonic() - began)
        answers, letters = server.sql(ANSWERED, max_rows=count), server.sql(LETTERS)
    print(f"{rate:.0f} events a second (target {CALLS_A_SECOND}): {len(service.requests)} calls, "
          f"{len(answers)} answers, {len(letters)} dead letters")
    return 0 if sorted(answers + letters) == [[n] for n in range(count)] and rate >= CALLS_A_SECOND else 1


if __name__ == "__main__":
    sys.exit(main())
