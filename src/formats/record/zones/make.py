#!/usr/bin/env python3
"""Writes VERSION.txt from Debian's tzdata: the time zones as detail/zone.cc reads them. Usage: make.py [ZONEINFO]

A line is one history and the zones that have it. Its fields are separated by one space, and may be empty:

    names
    offsets         from UTC, in seconds. The first one holds before the first change
    changes         each is the seconds since the one before (the first: since 1600), to the base 32 in digits and
                    capitals, and a small letter for the offset from then on
    abbreviations   CET=3600, the latest first
    rule            of the two changes a year that follow the last one. Each has a month, a week (5: the last), a
                    weekday (0: Sunday), the seconds after midnight UTC, and the offset from then on

Files of earlier versions stay: definitions of streams name them. 2025b has only the first three fields.
"""
import calendar
import pathlib
import re
import string
import struct
import sys
import time

BEGIN = -11_676_096_000  # 1600-01-01
END = 4_102_444_800  # 2100-01-01: the reader takes the years after it for regular ones
DIGITS = string.digits + string.ascii_uppercase[:22]

Change = tuple[int, int]  # the time, and the offset from then on
Rule = list[tuple[int, int, int, int, int]]


def base32(number: int) -> str:
    text = ""
    while number:
        text = DIGITS[number % 32] + text
        number //= 32
    return text or "0"


def seconds(clock: str) -> int:
    parts = [int(part) for part in clock.lstrip("+-").split(":")] + [0, 0]
    return (parts[0] * 3600 + parts[1] * 60 + parts[2]) * (-1 if clock.startswith("-") else 1)


def rule_of(footer: str) -> Rule:
    """Of a POSIX TZ string such as CET-1CEST,M3.5.0,M10.5.0/3, in the order of the months."""
    if "," not in footer:
        return []
    name, clock = r"(?:<[^>]+>|[A-Za-z]+)", r"([-+]?[\d:]+)"
    date = rf",M(\d+)\.(\d)\.(\d)(?:/{clock})?"
    found = re.fullmatch(f"{name}{clock}{name}{clock}?{date}{date}", footer)
    if not found:
        sys.exit(f"cannot read the rule {footer}")
    standard = -seconds(found[1])
    summer = -seconds(found[2]) if found[2] else standard + 3600
    return sorted((int(found[at]), int(found[at + 1]), int(found[at + 2]), seconds(found[at + 3] or "2") - before, to)
                  for at, before, to in ((3, standard, summer), (7, summer, standard)))


def changes_by(rule: Rule, year: int) -> list[Change]:
    changes = []
    for month, week, weekday, clock, offset in rule:
        days = [row[(weekday + 6) % 7] for row in calendar.monthcalendar(year, month) if row[(weekday + 6) % 7]]
        changes.append((calendar.timegm((year, month, days[min(week, len(days)) - 1], 0, 0, 0)) + clock, offset))
    return changes


def drop_regular(changes: list[Change], rule: Rule) -> None:
    """Removes the changes at the end that the rule gives."""
    while rule and len(changes) > 1 and changes[-2][0] > 0:
        year = time.gmtime(changes[-2][0]).tm_year
        following = [change for change in changes_by(rule, year) + changes_by(rule, year + 1) if change > changes[-2]]
        if following[0] != changes[-1]:
            return
        changes.pop()


def history(data: bytes) -> str:
    """The fields after the names, of a TZif file (RFC 8536), from its 64-bit block."""
    utc, std, leaps, times, types, chars = struct.unpack(">6l", data[20:44])
    at = 44 + times * 4 + times + types * 6 + chars + leaps * 8 + std + utc
    _, _, _, times, types, _ = struct.unpack(">6l", data[at + 20:at + 44])
    at += 44
    when = struct.unpack(f">{times}q", data[at:at + 8 * times])
    which = data[at + 8 * times:at + 9 * times]
    at += 9 * times
    kinds = [struct.unpack(">lBB", data[at + 6 * i:at + 6 * i + 6]) for i in range(types)]
    names = [data[at + 6 * types + kind[2]:].split(b"\0")[0].decode() for kind in kinds]
    offsets = [kinds[0][0]]
    changes: list[Change] = []
    for moment, index in zip(when, which):
        if kinds[index][0] != (changes[-1][1] if changes else offsets[0]):
            changes.append((moment, kinds[index][0]))
    rule = rule_of(data.split(b"\n")[-2].decode())
    drop_regular(changes, rule)
    text, before = "", BEGIN
    for moment, offset in changes:
        if offset not in offsets:
            offsets.append(offset)
        text += base32(moment - before) + string.ascii_lowercase[offsets.index(offset)]
        before = moment
    assert before < END
    used = [i for i in [*reversed(which), 0] if names[i].isalpha() and names[i] != "LMT"]
    abbreviations = dict.fromkeys(f"{names[i]}={kinds[i][0]}" for i in used)
    numbers = [str(number) for change in rule for number in change]
    return " ".join([",".join(map(str, offsets)), text, ",".join(abbreviations), ",".join(numbers)]).rstrip()


def main() -> None:
    root = pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else "/usr/share/zoneinfo")
    version = (root / "tzdata.zi").read_text().split()[2]
    zones: dict[str, list[str]] = {}
    for path in sorted(root.rglob("*")):
        name = str(path.relative_to(root))
        if not path.is_file() or name.startswith(("posix", "right", "localtime")):
            continue
        data = path.read_bytes()
        if data.startswith(b"TZif"):
            zones.setdefault(history(data), []).append(name)
    lines = [f"# Time zones of the IANA database {version} (public domain), written by make.py"]
    lines += sorted(f"{','.join(names)} {text}" for text, names in zones.items())
    out = pathlib.Path(__file__).with_name(version + ".txt")
    out.write_text("\n".join(lines) + "\n")
    print(out, file=sys.stderr)


if __name__ == "__main__":
    main()
