#!/usr/bin/env bash
timeout 120 node gaps.mjs "$1" "$2" || exit 1
exec timeout 120 node client.mjs "$2"
