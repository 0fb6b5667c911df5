#!/usr/bin/env bash
exec timeout 180 java -cp "lib/*" Client.java "$1"
