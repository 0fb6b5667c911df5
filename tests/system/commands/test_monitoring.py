"""The log as JSON, traces, and the rules and dashboard in config/ with Debian's Prometheus."""
import contextlib
import json
import os
import re
import subprocess
import tempfile
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any

import pytest

from support.harness import ROOT, Server, wait_for
from support.kafka_port import KafkaServer, Wire
from support.keys import Client
from support.named_keys import keys
from support.neighbours import free_port, program, running
from support.targets import settings

RULES = os.path.join(ROOT, "config", "prometheus-rules.yml")
DASHBOARD = os.path.join(ROOT, "config", "grafana-dashboard.json")
# For each rule except WeirNodeDown: the labels of weir_condition that make it fire.
CASES = {
    "WeirNoLeader": 'name="sys.no_majority", local="true"',
    "WeirNodeUnreachable": 'name="sys.node_down"',
    "WeirNodeLags": 'name="sys.node_lag"',
    "WeirFrequentElections": 'name="sys.elections"',
    "WeirDiskFull": 'name="sys.disk_full", local="true"',
    "WeirDiskHung": 'name="sys.disk_hung"',
    "WeirDiskFilling": 'name="sys.disk_space", local="true"',
    "WeirOverloaded": 'name="sys.overloaded", local="true"',
    "WeirQueriesLag": 'name="sys.query_lag", local="true"',
    "WeirDeadLetters": 'name="sys.dead_letters"',
    "WeirLateEvents": 'name="sys.late_events"',
    "WeirConsumerLags": 'name="sys.group_lag"',
    "WeirSinkDown": 'name="sys.connector_failing", kind="sink"',
    "WeirSinkLags": 'name="sys.sink_lag"',
    "WeirSinkDeadLetters": 'name="sys.sink_dead_letters"',
    "WeirSourceDown": 'name="sys.connector_failing", kind="source"',
    "WeirSourceLags": 'name="sys.source_lag"',
    "WeirSourceHoldsWal": 'name="sys.source_slot"',
    "WeirSourceWillMissChanges": 'name="sys.source_retention"',
    "WeirSinkWillMissEvents": 'name="sys.sink_retention"',
    "WeirArchiveFailing": 'name="sys.archive_failing", kind="error"',
    "WeirArchiveLags": 'name="sys.archive_failing", kind="lag"',
    "WeirArchiveGap": 'name="sys.archive_gap", local="true"',
    "WeirOnHold": 'name="sys.on_hold"',
    "WeirSyslogDropped": 'name="sys.syslog_dropped"',
    "WeirKeyThrottled": 'name="sys.key_throttled"',
    "WeirKeysRefused": 'name="sys.keys_refused"',
    "WeirCertificateExpires": 'name="sys.certificate", local="true"',
    "WeirClockJumped": 'name="sys.clock"',
    "WeirAlertFiring": 'name="sys.disk_slow"',
    "WeirAlertsUndelivered": 'name="sys.alerts_undelivered"',
}


def promtool(*words: str) -> None:
    done = subprocess.run([program("promtool", "prometheus"), *words], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.costly
def test_monitoring_each_rule_fires_on_its_fault_and_none_without_one() -> None:
    def case(series: dict[str, str], firing: list[str]) -> dict[str, Any]:
        want = [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in firing]
        return {"interval": "1m", "input_series": [{"series": s, "values": v + "x100"} for s, v in series.items()],
                "promql_expr_test": [{"expr": 'count by (alertname) (ALERTS{alertstate="firing"})',
                                      "eval_time": "100m", "exp_samples": want}]}

    assert re.findall(r"- alert: (\w+)", Path(RULES).read_text()) == ["WeirNodeDown", *CASES]
    series = {rule: f'weir_condition{{{labels}, object="o"}}' for rule, labels in CASES.items()}
    healthy = {'up{job="weir"}': "1+0", **dict.fromkeys(series.values(), "0+0")}
    tests = [case({one: "1+0"}, sorted({rule, "WeirAlertFiring"})) for rule, one in series.items()]
    tests.append(case({'up{job="weir"}': "0+0"}, ["WeirNodeDown"]))
    promtool("check", "rules", RULES)
    with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
        Path(file.name).write_text(json.dumps({"rule_files": [RULES], "evaluation_interval": "10m",
                                               "tests": tests + [case(healthy, [])]}))
        promtool("test", "rules", file.name)


@pytest.mark.costly
def test_monitoring_each_query_of_the_dashboard_has_data_in_prometheus() -> None:
    def ask(path: str, **parameters: str) -> Any:
        url = f"http://127.0.0.1:{port}/api/v1/{path}?{urllib.parse.urlencode(parameters)}"
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=60) as answer:
                return json.load(answer)["data"]
        except urllib.error.HTTPError as error:
            assert error.code == 503, (parameters, error.read())  # it is starting
            return {"result": []}

    def has_numbers(query: str) -> bool:
        assert ops.send("s")[0] == 200
        for name, value in ("$job", "weir"), ("$instance", ".*"), ("$__rate_interval", "1m"):
            query = query.replace(name, value)
        return any(series["value"][1] != "NaN" for series in ask("query", query=query)["result"])

    dashboard = json.loads(Path(DASHBOARD).read_text())
    queries = [target["expr"] for panel in dashboard["panels"] for target in panel.get("targets", [])]
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        os.mkdir(folder + "/vault")
        # The source `lost` has no folder, so it has a lag, and an alert fires.
        places = {"lake": folder, "vault": folder + "/vault", "gone": folder + "/gone"}
        env = {**keys(), **settings(folder, **{name: "file://" + path for name, path in places.items()}),
               "WEIR_ARCHIVE_TO": "vault", "WEIR_ALERTS_EVERY": "100ms",
               "WEIR_TCP_LISTENERS": '[{ address = "127.0.0.1:0", stream = "s" }]'}
        with KafkaServer(env=env) as server, contextlib.closing(Wire(server.kafka)) as wire:
            ops = Client(server, "ops")
            for statement in ("CREATE STREAM s (id TEXT)", "CREATE SINK k FROM s INTO lake('out')",
                              "CREATE SOURCE d FROM lake('in/*.csv') INTO s",
                              "CREATE SOURCE lost FROM gone('*.csv') INTO s"):
                ops.sql(statement)
            assert wire.log_in("ops", "ops") == 0 and wire.commit("g", "s", 0) == 0
            job = {"job_name": "weir", "scrape_interval": "500ms", "authorization": {"credentials": "ops"},
                   "static_configs": [{"targets": [f"127.0.0.1:{server.port}"]}]}
            Path(folder, "prometheus.yml").write_text(json.dumps({"rule_files": [RULES], "scrape_configs": [job]}))
            port = free_port()
            with running([program("prometheus", "prometheus"), f"--config.file={folder}/prometheus.yml",
                          f"--storage.tsdb.path={folder}/tsdb", f"--web.listen-address=127.0.0.1:{port}",
                          "--log.level=error"], port):
                for query in queries:
                    wait_for(lambda: has_numbers(query), query)
                for variable in dashboard["templating"]["list"][1:]:
                    series, label = re.findall(r"label_values\((.*), (\w+)\)", variable["query"])[0]
                    assert ask(f"label/{label}/values", **{"match[]": series.replace("$job", "weir")}) != []
                # The rules' own test makes its series up. These are the server's.
                for name in set(re.findall(r'name="sys\.\w+"', Path(RULES).read_text())):
                    wait_for(lambda: has_numbers(f"weir_condition{{{name}}}"), name)
                wait_for(lambda: has_numbers(f'weir_condition{{{CASES["WeirSourceDown"]}, object="lost"}}'), "lost")


class JsonServer(Server):
    PORT = r'"url":"http://127\.0\.0\.1:(\d+)"'

    def events(self) -> list[dict[str, str]]:
        text = Path(self.log.name).read_text()
        return [json.loads(line) for line in text[:text.rfind("\n")].splitlines()]


def test_monitoring_every_line_of_the_log_is_json_and_its_level_reloads() -> None:
    with tempfile.NamedTemporaryFile(suffix=".toml") as config:
        Path(config.name).write_text('[log]\nformat = "json"\n')
        with JsonServer(extra=["--config", config.name], env={"WEIR_NO_SUCH": "1"}) as server:
            for level in "warning", "info":
                Path(config.name).write_text(f'[log]\nformat = "json"\nlevel = "{level}"\n')
                assert server.request("POST", "/v1/config/reload")[0] == 200
            server.process.terminate()
            assert server.process.wait(timeout=60) == 0
            lines = server.events()
    assert all(list(line)[:3] == ["time", "level", "event"] for line in lines), lines
    names = [line["event"] for line in lines]
    assert {"settings", "listening", "ready", "stopped"} <= set(names) and names.count("settings_reloaded") == 1, names


def test_monitoring_spans_join_the_trace_of_the_client() -> None:
    trace, parent = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"

    def spans() -> list[dict[str, Any]]:
        status, answer = Client(collector, "ops").attempt("SELECT payload FROM otel_traces")
        return [row[0] for row in json.loads(answer)["rows"]] if status == 200 else []

    with Server(env=keys()) as collector, tempfile.NamedTemporaryFile() as secret:
        Path(secret.name).write_text("ops")
        otel = f'{{ otel = {{ url = "http://127.0.0.1:{collector.port}", secret_file = "{secret.name}" }} }}'
        with Server(env={"WEIR_CONNECTIONS": otel, "WEIR_TRACES_TO": "otel", "WEIR_TRACES_ONE_IN": "3"}) as server:
            for header in [f"00-{'1' * 32}-{parent}-00"] * 3 + ["nonsense"] * 3 + [f"00-{trace}-{parent}-01"]:
                assert server.post("s", "{}\n{}", headers={"traceparent": header})[0] == 200
            wait_for(lambda: server.metric('weir_traces_total{result="exported"}') == 2, "two traces are exported")
            everything = spans()
            assert len(everything) == 8
            named = {span["event_type"]: span for span in everything if span["trace_id"] == trace}
            root = named.pop("POST /v1/streams/{stream}/events")
            assert root["parent_span_id"] == parent and root["attributes"]["weir.events"] == 2
            assert set(named) == {"decode", "replicate", "apply"}
            assert {span["parent_span_id"] for span in named.values()} == {root["span_id"]}
            collector.close()
            assert server.post("s", "{}", headers={"traceparent": f"00-{trace}-{parent}-01"})[0] == 200
            wait_for(lambda: server.metric('weir_traces_total{result="dropped"}') == 1, "the trace is dropped")
