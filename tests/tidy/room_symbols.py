#!/usr/bin/env python3
"""No room calls a function that only a room of its own or a higher level defines. The linker would allow that.

usage: room_symbols.py LEVEL:LIBRARY ...
"""
import subprocess
import sys
from pathlib import Path


def symbols(library: str, option: str) -> set[str]:
    command = ["nm", "--extern-only", "--just-symbols", option, library]
    return set(subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.split())


def main() -> int:
    levels = {library: int(level) for level, library in (word.split(":", 1) for word in sys.argv[1:])}
    defined = {library: symbols(library, "--defined-only") for library in levels}
    faults = 0
    for library, level in levels.items():
        lower = (defined[other] for other in levels if levels[other] < level)
        missing = symbols(library, "--undefined-only").difference(defined[library], *lower)
        for other in levels:
            for symbol in sorted(missing & defined[other]):
                faults += 1
                print(f"{Path(library).name} calls {symbol}, which only {Path(other).name} defines: move it down")
    return 1 if faults or not levels else 0


if __name__ == "__main__":
    sys.exit(main())
