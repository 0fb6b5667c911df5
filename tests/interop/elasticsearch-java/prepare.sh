#!/usr/bin/env bash
# Elastic's own client, from Maven Central.
command -v mvn >/dev/null || { echo "maven is not installed"; exit 77; }
timeout 300 mvn -B -q dependency:copy-dependencies -DoutputDirectory=lib ||
  { echo "maven cannot fetch elasticsearch-java"; exit 77; }
