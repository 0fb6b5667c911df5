#!/usr/bin/env bash
timeout 180 java -cp "lib/*" Transactions.java "$2" || exit 1
exec timeout 180 java -cp "lib/*" Client.java "$2"
