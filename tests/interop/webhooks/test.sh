#!/usr/bin/env bash
exec node test.js "$1"
