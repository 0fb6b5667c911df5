#!/usr/bin/env bash
# kafka-python, from PyPI. It also brings Apache Kafka's definitions of all requests.
python3 -m venv venv || { echo "python3-venv is not installed"; exit 77; }
timeout 180 venv/bin/pip install -q kafka-python==3.0.12 || { echo "pip cannot fetch kafka-python"; exit 77; }
