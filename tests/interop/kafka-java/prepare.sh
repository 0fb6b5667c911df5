#!/usr/bin/env bash
# Apache Kafka's own client, from Maven Central.
command -v mvn >/dev/null || { echo "maven is not installed"; exit 77; }
for artifact in org.apache.kafka:kafka-clients:4.3.1 org.slf4j:slf4j-api:2.0.17; do
  timeout 300 mvn -B -q dependency:copy -Dartifact="$artifact" -DoutputDirectory=lib ||
    { echo "maven cannot fetch $artifact"; exit 77; }
done
