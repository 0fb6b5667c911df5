#!/usr/bin/env bash
exec timeout 300 java -cp "lib/*:." Paused "$2"
