#!/usr/bin/env bash
venv/bin/python client.py "$2" && exec venv/bin/python versions.py "$2"
