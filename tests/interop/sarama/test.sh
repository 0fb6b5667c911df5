#!/usr/bin/env bash
exec timeout 180 ./client "$1" "$2"
