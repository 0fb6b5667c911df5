"""Disks that fill over months, with a calendar that the test moves on."""
import json
import pathlib
import re
import socket
import subprocess

import pytest

from support import kafka, postgres
from support.calendars import DAY, Calendar
from support.commands import append, following
from support.disks import free_mib, small_disk
from support.harness import PATIENCE, Server, free_ports, noise, wait_for
from support.kafka_port import KafkaServer, Wire

# The checks' timer does not follow the calendar. This is the only setting, apart from the ports.
OFTEN = {"WEIR_ALERTS_EVERY": "50ms"}
JSON = {"Content-Type": "application/json"}


def next_day(server, calendar, overnight=None):
    """Returns when the server has measured its disk on that day."""
    def measurements():
        return path.read_bytes() if path.exists() else b""

    path = pathlib.Path(server.data, "d/shards/0/disk-trend")
    wait_for(lambda: server.sql("SHOW DISK"), "the first check")
    before = measurements()
    if overnight:  # A running server would take that change for a sudden one.
        assert server.stop() == 0
        overnight()
    calendar.skip(DAY)
    if overnight:
        server.start()
    wait_for(lambda: measurements() != before, "the day's measurement")


def forecast_alert(server):
    """Returns the text of sys.disk_space if it comes from the rate of the last days, or else ""."""
    texts = [row[3] for row in server.sql("SHOW CONDITIONS") if row[0] == "sys.disk_space"]
    return texts[0] if texts and re.search(r"will be full in (\d+|less than a) day", texts[0]) else ""


def days_left(server):
    return server.sql("SHOW DISK")[0][3]


@pytest.mark.costly
def test_a_disk_that_others_fill_alerts_two_weeks_ahead_also_with_daily_restarts(tmp_path):
    """With such frequent checks, a start's few megabytes would count as a fast trend on a disk of some gigabytes."""
    calendar = Calendar(tmp_path)
    with small_disk("20t") as point, Server(point, env=OFTEN | calendar.env) as server:
        wait_for(lambda: b"a forecast needs a day" in server.cli("status").stdout, "the first check")
        next_day(server, calendar)  # A single measurement is not stored.
        for tib in range(19, 14, -1):
            shrink = ["mount", "-o", f"remount,size={tib}t", point]
            next_day(server, calendar, lambda: subprocess.run(shrink, check=True))
            assert tib < 16 or not forecast_alert(server)
        wait_for(lambda: "will be full in 14 days" in forecast_alert(server), "the alert")
        assert 14 * DAY < server.metric("weir_disk_full_in_seconds") < 15 * DAY
        status = server.cli("status").stdout.decode()
        assert "full in 14 days at 1" in status and "growing: other files (1" in status, status


class Senders:
    """Each of them sends one event a day, with the day's number, to a stream that nobody has declared."""
    FOREVER = "clicks", "produced", "inserted"
    LAST_WEEK = "topic", "otlp", "loki", "influx", "elastic", "tcp", "s"

    def __init__(self, server, session, tcp_port, log):
        self.server, self.session, self.tcp_port, self.log = server, session, tcp_port, log
        self.days = {stream: [] for stream in self.FOREVER + self.LAST_WEEK}
        session.execute("CREATE STREAM inserted (note TEXT)")
        Wire(server.kafka).metadata("topic", create=True)

    def send_clicks(self, day):
        """They are what fills the disk. Returns whether they were stored."""
        status, answer = self.server.post("clicks", json.dumps({"note": f"day-{day}-", "text": noise(700_000, day)}))
        assert status == 200 or answer["code"] == "disk_full", answer
        self.days["clicks"] += [day] * (status == 200)
        return status == 200

    def send_others(self, day):
        server, note = self.server, f"day-{day}-"
        event = json.dumps({"note": note}) + "\n"
        otlp = {"resourceLogs": [{"scopeLogs": [{"logRecords": [{"body": {"stringValue": note}}]}]}]}
        loki = {"streams": [{"stream": {"job": "a"}, "values": [[f"{1_700_000_000 + day}000000000", note]]}]}
        for path, body, headers in (("/v1/logs", json.dumps(otlp), JSON | {"Weir-Stream": "otlp"}),
                                    ("/loki/api/v1/push", json.dumps(loki), JSON | {"Weir-Stream": "loki"}),
                                    ("/write?db=influx", f'cpu,note={note} idle=1', {}),
                                    ("/es/elastic/_bulk", '{"create":{}}\n' + event, JSON)):
            assert server.request("POST", path, body, headers)[0] in (200, 204), path
        assert kafka.produce(server.kafka, "topic", kafka.batch([(None, event.encode())]))[0] == 0
        self.session.execute("INSERT INTO inserted VALUES (%s)", [note])
        with socket.create_connection(("127.0.0.1", self.tcp_port), PATIENCE) as line:
            line.sendall(event.encode())
            assert line.recv(100)
        append(self.log, event.encode())
        if day % 7 == 0:
            assert server.cli("produce", "produced", input=event.encode()).returncode == 0
        for stream in self.days.keys() - {"clicks"} - ({"produced"} if day % 7 else set()):
            self.days[stream].append(day)

    def check(self, today, clicks_retain=None):
        """Each stream has the events that it has promised to keep, and none of them twice."""
        def stored(stream):
            status, _, body = self.server.sql_answer(f"SELECT substr(_value, instr(_value, 'day-'), 12) FROM {stream}")
            return [int(row[0].split("-")[1]) for row in json.loads(body)["rows"]] if status == 200 else []

        last_line = self.days["s"][-1]
        wait_for(lambda: last_line <= today - 7 or last_line in stored("s"), "the followed log")
        for stream, days in self.days.items():
            kept = clicks_retain if stream == "clicks" else 7 if stream in self.LAST_WEEK else None
            found = stored(stream)
            assert len(set(found)) == len(found), stream
            assert set(found) >= {day for day in days if kept is None or day > today - kept}, stream


@pytest.mark.slow
def test_a_year_on_a_small_disk_loses_no_promised_event_and_warns_two_weeks_ahead(tmp_path):
    calendar, log, (tcp_port,) = Calendar(tmp_path), tmp_path / "app.log", free_ports(1)
    log.touch()
    env = OFTEN | calendar.env | {"WEIR_TCP_LISTENERS": f'[{{ address = "127.0.0.1:{tcp_port}", stream = "tcp" }}]'}
    with small_disk("400m") as point, KafkaServer(postgres.FLAG, data=point, env=env) as server, \
            postgres.connect(postgres.port_in(pathlib.Path(server.log.name).read_text())) as session, \
            following(f"http://127.0.0.1:{server.port}", str(tmp_path), log):
        senders = Senders(server, session, tcp_port, log)
        # These files are allocated once, in the first seconds. Spread over the first days, they would be a trend.
        wait_for(lambda: server.sql("SELECT count(*) FROM sys.storage WHERE bytes >= 32 << 20") == [[2]],
                 "the log and the reserve")
        warned_on = retain = None
        for day in range(365):
            if not senders.send_clicks(day):
                assert retain is None, "the advice did not last"
                assert warned_on is not None and 14 <= day - warned_on <= 45, (warned_on, day)
                senders.check(day)
                advice = forecast_alert(server).partition("run: ")[2]
                assert advice in server.cli("status").stdout.decode()
                retain = int(re.fullmatch(r"ALTER STREAM clicks SET RETAIN (\d+)d", advice)[1])
                server.sql(advice)
                wait_for(lambda: senders.send_clicks(day), "room for events")
            if free_mib(point) > 100:  # close to a full disk, only the clicks try
                senders.send_others(day)
            if day == 30:
                senders.check(day)
            if warned_on is None and day > 0 and (days_left(server) or 365) < 15:
                wait_for(lambda: forecast_alert(server), "the alert")
                warned_on = day
            next_day(server, calendar)
        assert retain is not None, f"the disk still has {free_mib(point)} MiB free"
        senders.check(365, retain)
        assert not forecast_alert(server)
