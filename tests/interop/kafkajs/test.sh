#!/usr/bin/env bash
exec timeout 120 node client.mjs "$2"
