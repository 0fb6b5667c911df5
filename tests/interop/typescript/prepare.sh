#!/usr/bin/env bash
# TypeScript, and the generator of types from OpenAPI, from npm.
{ command -v node && command -v npm; } >/dev/null || { echo "node and npm are not installed"; exit 77; }
[ "$(node -p 'parseInt(process.versions.node)')" -ge 20 ] || { echo "these libraries need Node.js 20"; exit 77; }
timeout 180 npm install --no-audit --no-fund --silent || { echo "npm cannot fetch openapi-typescript"; exit 77; }
