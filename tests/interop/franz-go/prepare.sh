#!/usr/bin/env bash
# franz-go, from the Go module proxy.
command -v go >/dev/null || { echo "go is not installed"; exit 77; }
go mod init client
timeout 300 go get github.com/twmb/franz-go@v1.22.3 || { echo "go cannot fetch franz-go"; exit 77; }
go build -mod=mod -o client .
