#!/usr/bin/env bash
exec timeout 180 node client.mjs "$2"
