#!/usr/bin/env python3
"""Writes VERSION.txt from a machine's /usr/share/zoneinfo (Debian's tzdata): the time zones as detail/zone.h reads them.

A line is one history and the zones that have it: names, the offsets from UTC that occur in it, in seconds, and its changes.
A change is the seconds since the one before (the first: since 1600), to the base 32 in digits and capitals, and a small
letter for the offset from then on. Before the first change the first offset holds.

Files of earlier versions stay: definitions of streams name them.
"""
import pathlib
import string
import struct
import sys

ROOT = pathlib.Path("/usr/share/zoneinfo")
BEGIN = -11_676_096_000  # 1600-01-01
DIGITS = string.digits + string.ascii_uppercase[:22]


def base32(number):
    text = ""
    while number:
        text = DIGITS[number % 32] + text
        number //= 32
    return text or "0"


def history(data):
    """First offset and [(time, offset)] of a TZif file (RFC 8536), from its 64-bit block."""
    def header(at):
        return struct.unpack(">6l", data[at + 20:at + 44])
    utc, std, leaps, times, types, chars = header(0)
    at = 44 + times * 4 + times + types * 6 + chars + leaps * 8 + std + utc
    _, _, _, times, types, _ = header(at)
    at += 44
    when = struct.unpack(f">{times}q", data[at:at + 8 * times])
    which = data[at + 8 * times:at + 9 * times]
    at += 9 * times
    offsets = [struct.unpack(">l", data[at + 6 * i:at + 6 * i + 4])[0] for i in range(types)]
    changes, present = [], offsets[0]
    for time, index in zip(when, which):
        if offsets[index] != present:
            present = offsets[index]
            changes.append((time, present))
    return offsets[0], tuple(changes)


def main():
    version = (ROOT / "tzdata.zi").read_text().split()[2]
    zones = {}
    for path in sorted(ROOT.rglob("*")):
        name = str(path.relative_to(ROOT))
        if not path.is_file() or name.startswith(("posix", "right", "localtime")):
            continue
        data = path.read_bytes()
        if data.startswith(b"TZif"):
            zones.setdefault(history(data), []).append(name)
    lines = [f"# Time zones of the IANA database {version} (public domain), written by make.py"]
    for (first, changes), names in sorted(zones.items(), key=lambda zone: zone[1]):
        offsets, text, before = [first], "", BEGIN
        for time, offset in changes:
            if offset not in offsets:
                offsets.append(offset)
            text += base32(time - before) + string.ascii_lowercase[offsets.index(offset)]
            before = time
        lines.append(" ".join([",".join(names), ",".join(map(str, offsets)), text]).rstrip())
    out = pathlib.Path(__file__).with_name(version + ".txt")
    out.write_text("\n".join(lines) + "\n")
    print(out, file=sys.stderr)


main()
