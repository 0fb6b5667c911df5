#!/usr/bin/env bash
# sarama, from the Go module proxy.
command -v go >/dev/null || { echo "go is not installed"; exit 77; }
go mod init client
timeout 300 go get github.com/IBM/sarama@v1.62.0 || { echo "go cannot fetch sarama"; exit 77; }
go build -mod=mod -o client .
