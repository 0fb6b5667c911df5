#!/usr/bin/env python3
"""Combines the outputs of several runs of one benchmark.

usage: medians.py FILE...

Lines belong together if they differ only in their numbers. A number that differs between the runs is printed as its
median, followed by its range. A line that some run lacks, such as a failure, is printed as it is and marked.
"""
import collections
import pathlib
import re
import sys

NUMBER = re.compile(r"(-?\d+(?:,\d{3})*(?:\.\d+)?)")


def words_of(line: str) -> tuple[str, ...]:
    """The line without its numbers, and without the spaces that align them."""
    return tuple(NUMBER.sub("#", line).split())


def median_with_range(numbers: tuple[str, ...]) -> str:
    ordered = sorted(numbers, key=lambda number: float(number.replace(",", "")))
    low, median, high = ordered[0], ordered[len(ordered) // 2], ordered[-1]
    return median if low == high else f"{median} [{low} to {high}]"


def combine(lines: list[str]) -> str:
    parts = NUMBER.split(lines[0])
    parts[1::2] = map(median_with_range, zip(*map(NUMBER.findall, lines)))
    return "".join(parts)


def medians(runs: list[list[str]]) -> list[str]:
    counts = [collections.Counter(map(words_of, run)) for run in runs]

    def is_in_all(line: str) -> bool:
        return len({count[words_of(line)] for count in counts}) == 1

    lines_like = [collections.defaultdict(list) for _ in runs]  # A sorted table can have another order in each run.
    for groups, run in zip(lines_like, runs):
        for line in run:
            groups[words_of(line)].append(line)
    shared = ([groups[words_of(line)].pop(0) for groups in lines_like] for line in runs[0] if is_in_all(line))
    return [combine(lines) for lines in shared] + [
        f"RUN {number} DIFFERS: {line}" for number, run in enumerate(runs, 1) for line in run if not is_in_all(line)]


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    print(*medians([pathlib.Path(name).read_text().splitlines() for name in sys.argv[1:]]), sep="\n")
