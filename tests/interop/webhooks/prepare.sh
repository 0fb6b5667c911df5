#!/usr/bin/env bash
# The libraries of Stripe, GitHub, Shopify, Svix and Standard Webhooks, from npm.
{ command -v node && command -v npm; } >/dev/null || { echo "node and npm are not installed"; exit 77; }
[ "$(node -p 'parseInt(process.versions.node)')" -ge 20 ] || { echo "these libraries need Node.js 20"; exit 77; }
timeout 180 npm install --no-audit --no-fund --silent || { echo "npm cannot fetch the providers' libraries"; exit 77; }
