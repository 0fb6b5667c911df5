#!/usr/bin/env bash
# KafkaJS, from npm.
command -v npm >/dev/null || { echo "node and npm are not installed"; exit 77; }
timeout 180 npm install --prefix . --no-audit --no-fund --ignore-scripts --silent kafkajs@2.2.4 ||
  { echo "npm cannot fetch the package kafkajs"; exit 77; }
