#!/usr/bin/env bash
# GORM, from the Go module proxy.
command -v go >/dev/null || { echo "go is not installed"; exit 77; }
go mod init client
timeout 300 go get gorm.io/gorm@v1.31.2 gorm.io/driver/postgres@v1.6.3 || { echo "go cannot fetch GORM"; exit 77; }
go build -mod=mod -o client .
