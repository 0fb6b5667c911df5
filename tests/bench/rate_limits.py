#!/usr/bin/env python3
"""One key sends ten times its rate limit beside a quiet one. usage: rate_limits.py WEIR [SECONDS [EVENTS_PER_SECOND]]

The noisy key ignores Retry-After. It must get within 10 % of its limit, and the quiet key's p99 may at most double.
Seconds with and without the noise alternate in blocks, so that a slow stretch of the disk affects both alike.
"""
import concurrent.futures
import http.client
import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "system"))
from support import harness  # noqa: E402
from support.named_keys import keys  # noqa: E402

BATCH, SENDERS, ROUNDS = 100, 4, 3
QUIET_PER_SECOND = 200
WARM_UP = 1.0  # seconds in which the noisy key spends what it has saved up


def send(port: int, key: str, events: int, per_second: float, begin: float, seconds: float) -> list[tuple[int, float]]:
    """Status and latency of each request after the warm-up. They are sent by the clock."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    body = "".join(f'{{"event_type":"click","n":{n}}}\n' for n in range(events)).encode()
    results = []
    for number in range(int((WARM_UP + seconds) * per_second)):
        time.sleep(max(begin + number / per_second - time.monotonic(), 0))
        sent = time.monotonic()
        if sent > begin + WARM_UP + seconds:
            break
        connection.request("POST", f"/v1/streams/{key}/events", body,
                           {"Authorization": f"Bearer {key}", "Content-Type": "application/x-ndjson"})
        answer = connection.getresponse()
        answer.read()
        assert answer.status in (200, 429), answer.status
        if sent >= begin + WARM_UP:
            results.append((answer.status, time.monotonic() - sent))
    return results


def p99_ms(results: list[tuple[int, float]]) -> float:
    assert all(status == 200 for status, _ in results)
    return sorted(latency for _, latency in results)[len(results) * 99 // 100] * 1000


def main() -> int:
    if len(sys.argv) < 2:
        print(__doc__.split("\n")[0], file=sys.stderr)
        return 2
    harness.WEIR = os.path.abspath(sys.argv[1])
    seconds = float(sys.argv[2]) if len(sys.argv) > 2 else 60
    limit = int(sys.argv[3]) if len(sys.argv) > 3 else 5000
    alone: list[tuple[int, float]] = []
    beside: list[tuple[int, float]] = []
    noisy: list[tuple[int, float]] = []
    with harness.Server(env=keys(quiet="sender", noisy=f"sender:events_per_second={limit}")) as server, \
            concurrent.futures.ProcessPoolExecutor(SENDERS) as pool:
        for _ in range(ROUNDS):
            alone += send(server.port, "quiet", 1, QUIET_PER_SECOND, time.monotonic(), seconds / ROUNDS)
            begin, each = time.monotonic(), 10 * limit / BATCH / SENDERS
            loads = [pool.submit(send, server.port, "noisy", BATCH, each, begin + n / each / SENDERS, seconds / ROUNDS)
                     for n in range(SENDERS)]
            beside += send(server.port, "quiet", 1, QUIET_PER_SECOND, begin, seconds / ROUNDS)
            noisy += [result for load in loads for result in load.result()]
    offered = len(noisy) * BATCH / seconds / limit
    got = sum(status == 200 for status, _ in noisy) * BATCH / seconds / limit
    ratio = p99_ms(beside) / p99_ms(alone)
    print(f"noisy key: sent {offered:.1f} times its limit of {limit} events/s, and got {got * 100:.1f} % of the limit")
    print(f"quiet key: p99 {p99_ms(alone):.2f} ms alone, {p99_ms(beside):.2f} ms beside it: {ratio:.2f} times")
    holds = offered >= 9 and 0.9 <= got <= 1.1 and ratio <= 2
    print("PASS" if holds else "FAIL")
    return 0 if holds else 1


if __name__ == "__main__":
    sys.exit(main())
