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

from harness import ROOT, Server, wait_for
from kafka_port import KafkaServer, Wire
from neighbours import free_port, program, running
from targets import settings
from test_activity import keys
from test_keys import Client

RULES = os.path.join(ROOT, "config", "prometheus-rules.yml")
DASHBOARD = os.path.join(ROOT, "config", "grafana-dashboard.json")
LAG = "weir_query_lag_seconds_bucket"
STREAM = 'weir_stream_events_total{{stream="s",result="{}"}}'
# For each rule: series with their values when it should fire, and when it should not. A step is a minute.
CASES = {
    "WeirNodeDown": {'up{job="weir"}': ("0+0", "1+0")},
    "WeirNoLeader": {"weir_cluster_has_leader": ("0+0", "1+0")},
    "WeirNodeUnreachable": {'weir_cluster_node_up{node="n2"}': ("0+0", "1+0")},
    "WeirNodeLags": {'weir_cluster_node_lag_seconds{node="n2"}': ("0+5", "2+0")},
    "WeirFrequentElections": {"weir_cluster_elections_total": ("0+1", "9+0")},
    "WeirDiskFull": {"weir_disk_full": ("1+0", "0+0")},
    "WeirDiskFilling": {"weir_disk_free_bytes": ("1000-1", "100000-1")},
    "WeirOverloaded": {"weir_requests_turned_away_total": ("0+1", "7+0")},
    "WeirQueriesLag": {LAG + '{le="1"}': ("0+50", "0+100"), LAG + '{le="5"}': ("0+100", "0+100"),
                       LAG + '{le="+Inf"}': ("0+100", "0+100")},
    "WeirDeadLetters": {STREAM.format("dead_lettered"): ("0+50", "0+5"), STREAM.format("stored"): ("0+999", "0+999")},
    "WeirLateEvents": {"weir_late_events_total": ("0+1", "9+0")},
    "WeirConsumerLags": {'weir_group_lag_events{group="g",stream="s"}': ("0+1000", "900000-1000")},
    "WeirSinkDown": {'weir_sink_up{sink="k"}': ("0+0", "1+0")},
    "WeirSinkLags": {'weir_sink_lag_seconds{sink="k"}': ("0+60", "60+0")},
    "WeirSinkDeadLetters": {'weir_sink_dead_letters{sink="k"}': ("1+0", "0+0")},
    "WeirSourceDown": {'weir_source_up{source="k"}': ("0+0", "1+0")},
    "WeirSourceLags": {'weir_source_lag_seconds{source="k"}': ("0+60", "2+0")},
    "WeirSourceHoldsWal": {'weir_source_slot_bytes{source="k"}': ("9+0", "1+0"),
                           'weir_source_slot_limit_bytes{source="k"}': ("5+0", "5+0")},
    "WeirSinkWillMissEvents": {'weir_sink_retain_used_ratio{sink="k"}': ("0.6+0", "0.1+0")},
    "WeirArchiveFailing": {"weir_archive_failing": ("1+0", "0+0")},
    "WeirArchiveLags": {"weir_archive_lag_seconds": ("0+60", "2+0")},
    "WeirArchiveGap": {"weir_archive_gaps_total": ("0+1", "1+0")},
    "WeirOnHold": {'weir_cluster_shard_held{shard="0"}': ("1+0", "0+0")},
    "WeirSyslogDropped": {'weir_tcp_dropped_total{listener="a"}': ("0+1", "9+0")},
    "WeirKeyThrottled": {'weir_key_throttled_total{key="k"}': ("0+1", "9+0")},
    "WeirKeysRefused": {'weir_auth_failures_total{reason="role"}': ("0+100", "0+1")},
    "WeirCertificateExpires": {"weir_tls_certificate_expiry_timestamp_seconds": ("86400+0", "8640000+0")},
    "WeirClockJumped": {"weir_append_clock_alert": ("1+0", "0+0")},
    "WeirAlertFiring": {'weir_alerts_firing{alert="a"}': ("1+0", "0+0")},
    "WeirAlertsUndelivered": {"weir_alert_messages_waiting": ("1+0", "0+0")},
}


def promtool(*words: str) -> None:
    done = subprocess.run([program("promtool", "prometheus"), *words], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


def test_monitoring_each_rule_fires_on_its_fault_and_none_without_one() -> None:
    def case(series: dict[str, str], firing: list[str]) -> dict[str, Any]:
        want = [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in firing]
        return {"interval": "1m", "input_series": [{"series": s, "values": v + "x100"} for s, v in series.items()],
                "promql_expr_test": [{"expr": 'count by (alertname) (ALERTS{alertstate="firing"})',
                                      "eval_time": "100m", "exp_samples": want}]}

    assert re.findall(r"- alert: (\w+)", Path(RULES).read_text()) == list(CASES)
    healthy = {name: values[1] for series in CASES.values() for name, values in series.items()}
    tests = [case({name: values[0] for name, values in series.items()}, [rule]) for rule, series in CASES.items()]
    promtool("check", "rules", RULES)
    with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
        Path(file.name).write_text(json.dumps({"rule_files": [RULES], "evaluation_interval": "10m",
                                               "tests": tests + [case(healthy, [])]}))
        promtool("test", "rules", file.name)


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
                    wait_for(lambda: has_numbers(query), query, 120)
                for variable in dashboard["templating"]["list"][1:]:
                    series, label = re.findall(r"label_values\((.*), (\w+)\)", variable["query"])[0]
                    assert ask(f"label/{label}/values", **{"match[]": series.replace("$job", "weir")}) != []
                # The rules' own test makes its series up. These are the server's. Only HTTPS has a certificate,
                # and only a mirror has a slot (test_mirrors.py).
                for name in set(re.findall(r"weir_\w+", Path(RULES).read_text())):
                    wait_for(lambda: name.startswith(("weir_tls_", "weir_source_slot_")) or has_numbers(name), name, 60)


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
            wait_for(lambda: server.metric('weir_traces_total{result="exported"}') == 2, "two traces are exported", 60)
            everything = spans()
            assert len(everything) == 8
            named = {span["event_type"]: span for span in everything if span["trace_id"] == trace}
            root = named.pop("POST /v1/streams/{stream}/events")
            assert root["parent_span_id"] == parent and root["attributes"]["weir.events"] == 2
            assert set(named) == {"decode", "replicate", "apply"}
            assert {span["parent_span_id"] for span in named.values()} == {root["span_id"]}
            collector.close()
            assert server.post("s", "{}", headers={"traceparent": f"00-{trace}-{parent}-01"})[0] == 200
            wait_for(lambda: server.metric('weir_traces_total{result="dropped"}') == 1, "the trace is dropped", 60)
