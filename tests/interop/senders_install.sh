#!/usr/bin/env bash
# Installs the programs that senders.py runs into a folder. Needs Go, Python, npm and their registries; takes ten minutes.
#
#   tests/interop/senders_install.sh FOLDER
set -euo pipefail
mkdir -p "$1"/{bin,otel,telegraf}
cd "$1"
export GOFLAGS=-mod=mod

python3 -m venv py
py/bin/pip -q install opentelemetry-sdk opentelemetry-exporter-otlp-proto-http elasticsearch influxdb-client pandas
npm install --prefix . --ignore-scripts pino pino-loki winston winston-loki

# A Collector with only the OTLP receiver and the OTLP/HTTP exporter.
cd otel
cat >main.go <<'END'
package main

import (
	"log"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/confmap/provider/fileprovider"
	"go.opentelemetry.io/collector/exporter/otlphttpexporter"
	"go.opentelemetry.io/collector/otelcol"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
	"go.opentelemetry.io/collector/service/telemetry/otelconftelemetry"
)

func main() {
	f := func() (otelcol.Factories, error) {
		r, _ := otelcol.MakeFactoryMap(otlpreceiver.NewFactory())
		e, _ := otelcol.MakeFactoryMap(otlphttpexporter.NewFactory())
		return otelcol.Factories{Receivers: r, Exporters: e, Telemetry: otelconftelemetry.NewFactory()}, nil
	}
	s := otelcol.CollectorSettings{BuildInfo: component.NewDefaultBuildInfo(), Factories: f,
		ConfigProviderSettings: otelcol.ConfigProviderSettings{ResolverSettings: confmap.ResolverSettings{
			DefaultScheme: "file", ProviderFactories: []confmap.ProviderFactory{fileprovider.NewFactory()}}}}
	if err := otelcol.NewCommand(s).Execute(); err != nil {
		log.Fatal(err)
	}
}
END
[ -f go.mod ] || go mod init otelcol
go get go.opentelemetry.io/collector/{otelcol,receiver/otlpreceiver,exporter/otlphttpexporter}@v0.165.0
go build -o ../bin/otelcol .

cd ../telegraf
[ -f go.mod ] || go mod init sender
go get github.com/influxdata/telegraf@v1.37.2
tags=custom,inputs.socket_listener,parsers.influx,outputs.influxdb,outputs.influxdb_v2,outputs.http,serializers.json
go build -tags "$tags" -o ../bin/telegraf github.com/influxdata/telegraf/cmd/telegraf
