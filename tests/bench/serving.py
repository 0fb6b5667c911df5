#!/usr/bin/env python3
"""Reading one customer's rows of a view with a token, beside PostgreSQL's indexed SELECT, with 64 clients each.

Both get the same rows, listen on loopback, and are asked for a random customer each time. The query has no MAX AGE, so
every request reads. It needs PostgreSQL with pgbench, and a C compiler. Exit code 1: the target is missed.
"""
import argparse
import hashlib
import http.client
import json
import os
import re
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402
from support.databases import Postgres  # noqa: E402

CLIENTS, ROWS_EACH, RATIO_MIN = 64, 10, 0.5
SELECT = "SELECT page, views FROM pages WHERE site = :site ORDER BY page LIMIT 100"
KEY = "the-key-of-this-run"

# Python could not send as fast as pgbench. Arguments: port, clients, seconds; stdin has a token on each line.
CLIENT = r"""
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>
static char* requests[1 << 17];
static int count;
struct client { int fd, got; char in[8192]; };
static double now(void) { struct timespec t; clock_gettime(CLOCK_MONOTONIC, &t); return t.tv_sec + t.tv_nsec / 1e9; }
static void ask(struct client* c) {
    const char* request = requests[rand() % count];
    c->got = 0;
    if (write(c->fd, request, strlen(request)) < 0) exit(2);
}
int main(int argc, char** argv) {
    char token[4100];
    while (count < 1 << 17 && scanf("%4099s", token) == 1)
        if (asprintf(&requests[count++], "GET /v1/queries/pages/rows HTTP/1.1\r\nHost: 127.0.0.1\r\n"
                     "Authorization: Bearer %s\r\n\r\n", token) < 0) return 2;
    struct sockaddr_in to = {AF_INET, htons(atoi(argv[1])), {htonl(INADDR_LOOPBACK)}};
    const int poll = epoll_create1(0);
    for (int i = 0; i < atoi(argv[2]); ++i) {
        struct client* c = calloc(1, sizeof *c);
        c->fd = socket(AF_INET, SOCK_STREAM, 0);
        if (connect(c->fd, (struct sockaddr*)&to, sizeof to) != 0) return 2;
        epoll_ctl(poll, EPOLL_CTL_ADD, c->fd, &(struct epoll_event){EPOLLIN, {.ptr = c}});
        ask(c);
    }
    long good = 0, refused = 0;
    const double began = now();
    for (struct epoll_event ready[64]; now() < began + atof(argv[3]);) {
        for (int left = epoll_wait(poll, ready, 64, 100); left-- > 0;) {
            struct client* c = ready[left].data.ptr;
            const int more = read(c->fd, c->in + c->got, sizeof c->in - 1 - c->got);
            if (more <= 0) return 2;
            c->in[c->got += more] = 0;
            const char *body = strstr(c->in, "\r\n\r\n"), *length = strstr(c->in, "Content-Length: ");
            if (body == NULL || c->in + c->got < body + 4 + atoi(length + 16)) continue;
            ++*(atoi(c->in + 9) == 200 ? &good : &refused);
            ask(c);
        }
    }
    printf("%f %ld\n", good / (now() - began), refused);
}
"""


def rate_of_weirhouse(customers: int, seconds: int) -> float:
    keys = {"WEIR_AUTH_KEYS": f"ops:admin:{hashlib.sha256(KEY.encode()).hexdigest()}"}
    with harness.Server(env=keys) as server, tempfile.TemporaryDirectory() as folder:
        connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=60)

        def ask(path: str, body: str | None, secret: str = KEY) -> bytes:
            connection.request("GET" if body is None else "POST", path, body, {"Authorization": f"Bearer {secret}"})
            answer = connection.getresponse()
            text = answer.read()
            assert answer.status == 200, (path, text)
            return text

        ask("/v1/sql", "CREATE STREAM visits (site INTEGER, page TEXT)")
        ask("/v1/sql", "CREATE MATERIALIZED VIEW pages AS "
                       "SELECT site, page, count(*) AS views FROM visits GROUP BY 1, 2")
        ask("/v1/sql", f"CREATE QUERY pages (:site INTEGER) AS {SELECT}")
        for page in range(ROWS_EACH):
            ask("/v1/streams/visits/events",
                json.dumps([{"site": n, "page": f"/page/{page}"} for n in range(customers)]))
        harness.wait_for(lambda: json.loads(ask("/v1/sql", "SELECT count(*) FROM pages"))["rows"]
                         == [[customers * ROWS_EACH]], "all rows", 600)
        wanted = {"queries": ["pages"], "requests_per_second": 1_000_000}
        tokens = [json.loads(ask("/v1/tokens", json.dumps({**wanted, "parameters": {"site": site}})))["token"]
                  for site in range(customers)]
        assert len(json.loads(ask("/v1/queries/pages/rows", None, tokens[-1]))["rows"]) == ROWS_EACH
        client = os.path.join(folder, "client")
        subprocess.run(["cc", "-O2", "-o", client, "-x", "c", "-"], input=CLIENT, text=True, check=True)
        rate, refused = subprocess.run([client, str(server.port), str(CLIENTS), str(seconds)], input="\n".join(tokens),
                                       stdout=subprocess.PIPE, text=True, check=True).stdout.split()
        print(f"Weirhouse, with a token:           {float(rate):9,.0f} requests/s; {refused} refused")
        return float(rate)


def rate_of_postgres(customers: int, seconds: int) -> float:
    """Prints the rates without and with a prepared statement, and returns the higher one."""
    with Postgres() as database:
        database.rows(f"CREATE TABLE pages AS SELECT site, '/page/' || n AS page, 1::bigint AS views "
                      f"FROM generate_series(0, {customers - 1}) site, generate_series(0, {ROWS_EACH - 1}) n")
        database.rows("ALTER TABLE pages ADD PRIMARY KEY (site, page)")
        database.rows("VACUUM ANALYZE pages")
        port = harness.free_ports(1)[0]
        database.run("pg_ctl", "restart", "-l", "log", "-o", f"-h 127.0.0.1 -p {port} -k {database.folder}")
        rates = []
        for mode in ("simple", "prepared"):
            said = subprocess.run([os.path.join(database.programs, "pgbench"), "-n", "-f", "-", "-M", mode, "-c",
                                   str(CLIENTS), "-T", str(seconds), "-h", "127.0.0.1", "-p", str(port), "-U",
                                   "postgres", "postgres"], input=f"\\set site random(0, {customers - 1})\n{SELECT};",
                                  stdout=subprocess.PIPE, text=True, check=True).stdout
            rates.append(float(re.findall(r"tps = ([\d.]+)", said)[0]))
            print(f"PostgreSQL, {mode + ' statement:':22} {rates[-1]:9,.0f} requests/s")
        return max(rates)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weir")
    parser.add_argument("--customers", type=int, default=10_000)
    parser.add_argument("--seconds", type=int, default=10)
    options = parser.parse_args()
    harness.WEIR = os.path.abspath(options.weir)
    ratio = rate_of_weirhouse(options.customers, options.seconds) / rate_of_postgres(options.customers, options.seconds)
    print(f"ratio: {ratio:.2f}; the target of {RATIO_MIN} is {'met' if ratio >= RATIO_MIN else 'MISSED'}")
    return 0 if ratio >= RATIO_MIN else 1


if __name__ == "__main__":
    sys.exit(main())
