#!/usr/bin/env bash
# A client that finds topics only by their ids, from npm.
node -e 'process.exit(+(parseInt(process.versions.node) < 22))' 2>/dev/null || { echo "it needs Node.js 22"; exit 77; }
timeout 300 npm install --prefix . --no-audit --no-fund @platformatic/kafka@1.35 ||
  { echo "npm cannot fetch @platformatic/kafka"; exit 77; }
