#!/usr/bin/env python3
"""Writes tables.gz from Python's codecs: what the bytes of each encoding mean, as text_encoding.cc reads it.

An encoding is a line with its name and its other names, separated by commas, then a count (u32) and so many UTF-16
code units (u16), each as its difference from the one before. Numbers are little-endian. A unit of 0 is no character.

    128       the bytes from 0x80 on
    24,576    in a double-byte encoding: first bytes from 0x80 on, each with the second bytes from 0x40 on
    39,420    in GB18030: the sequences of four bytes that stand for characters below U+10000, in their order
"""
import gzip
import itertools
import pathlib
import struct


def windows(number: int, *others: str) -> tuple[str, list[str]]:
    return f"cp{number}", [f"Windows-{number}", f"cp{number}", f"win{number}", str(number), *others]


def iso(part: int, *others: str) -> tuple[str, list[str]]:
    return f"iso8859_{part}", [f"ISO-8859-{part}", *others]


def dos(number: int) -> tuple[str, list[str]]:
    return f"cp{number}", [f"CP{number}", f"ibm{number}", str(number)]


# As in browsers, a name also stands for the larger encoding that Windows made of it. TextEncoding names the first two.
SINGLE_BYTE = [
    windows(1252, "iso-8859-1", "latin1"),
    ("mac_roman", ["Mac Roman", "macintosh", "mac", "x-mac-roman"]),
    windows(1250), windows(1251), windows(1253), windows(1254, "iso-8859-9", "latin5"), windows(1255), windows(1256),
    windows(1257), windows(1258), windows(874, "tis-620", "iso-8859-11"),
    iso(2, "latin2"), iso(3, "latin3"), iso(4, "latin4"), iso(5), iso(6), iso(7), iso(8, "iso-8859-8-i"),
    iso(10, "latin6"), iso(13, "latin7"), iso(14, "latin8"), iso(15, "latin9"), iso(16, "latin10"),
    dos(437), dos(850), dos(852), dos(858), dos(866),
    ("koi8_r", ["KOI8-R", "koi8"]), ("koi8_u", ["KOI8-U"]), ("mac_cyrillic", ["Mac Cyrillic", "x-mac-cyrillic"]),
]
DOUBLE_BYTE = [
    ("gb18030", ["GBK", "gb18030", "gb2312", "cp936", "ms936", "windows-936", "936", "euc-cn", "x-gbk"]),
    ("cp932", ["Shift JIS", "sjis", "x-sjis", "cp932", "ms932", "windows-932", "932", "windows-31j", "ms-kanji"]),
    ("euc_jp", ["EUC-JP", "x-euc-jp"]),
    ("cp949", ["EUC-KR", "cp949", "ms949", "windows-949", "949", "uhc", "ks_c_5601-1987"]),
    ("cp950", ["Big5", "cp950", "ms950", "windows-950", "950"]),
]


def unit(codec: str, *sequence: int) -> int:
    try:
        text = bytes(sequence).decode(codec)
    except UnicodeDecodeError:
        return 0
    return ord(text) if len(text) == 1 and ord(text) < 0x10000 else 0


def single_bytes(codec: str) -> list[int]:
    """What Windows leaves open below 0xA0 is a control character, as the WHATWG Encoding Standard has it."""
    return [unit(codec, byte) or (byte if byte < 0xA0 else 0) for byte in range(0x80, 0x100)]


def double_bytes(codec: str) -> list[int]:
    units = [unit(codec, byte) for byte in range(0x80, 0x100)]
    units += [unit(codec, first, second) for first in range(0x80, 0x100) for second in range(0x40, 0x100)]
    if codec == "gb18030":
        units[0] = ord("€")  # in Windows' GBK
        letters, digits = range(0x81, 0xFF), range(0x30, 0x3A)
        sequences = itertools.islice(itertools.product(letters, digits, letters, digits), 39_420)
        units += [unit(codec, *sequence) for sequence in sequences]
    return units


def table(names: list[str], units: list[int]) -> bytes:
    steps = [(this - before) & 0xFFFF for before, this in zip([0, *units], units)]
    return ",".join(names).encode() + b"\n" + struct.pack(f"<I{len(steps)}H", len(steps), *steps)


def main() -> None:
    tables = [table(names, single_bytes(codec)) for codec, names in SINGLE_BYTE]
    tables += [table(names, double_bytes(codec)) for codec, names in DOUBLE_BYTE]
    pathlib.Path(__file__).with_name("tables.gz").write_bytes(gzip.compress(b"".join(tables), mtime=0))


if __name__ == "__main__":
    main()
