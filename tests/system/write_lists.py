#!/usr/bin/env python3
"""Writes the manual's lists of settings, commands, routes, system tables and limits from the program."""
import argparse
import os

from support import harness
from support.manual_lists import outdated_pages


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weir", help="the path of the program")
    harness.WEIR = os.path.abspath(parser.parse_args().weir)
    with harness.Server() as server:
        for path, text in outdated_pages(server).items():
            path.write_text(text)
            print("wrote", os.path.relpath(path))


if __name__ == "__main__":
    main()
