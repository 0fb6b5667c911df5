apiVersion: v2
name: weir
description: A cluster of Weirhouse, real-time data ingestion in one program
type: application
version: 0.10.0
appVersion: "0.10.0"
