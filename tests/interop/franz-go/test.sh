#!/usr/bin/env bash
exec ./client "$2"
