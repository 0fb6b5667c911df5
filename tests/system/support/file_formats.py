"""Parquet files and workbooks, written by hand."""
import gzip
import io
import struct
import zipfile
from typing import Any

from support.foreign import varint

MIB = 1 << 20


def thrift(*fields: tuple[int, Any]) -> bytes:
    """A struct in the compact protocol. A value is a number, a text, a packed struct, or a list of one of these."""
    def typed(value: Any) -> tuple[int, bytes]:
        if isinstance(value, list):
            return 9, bytes([len(value) << 4 | typed(value[0])[0]]) + b"".join(typed(one)[1] for one in value)
        if isinstance(value, str):
            return 8, varint(len(value)) + value.encode()
        return (12, value) if isinstance(value, bytes) else (5, varint(2 * value))
    return b"".join(bytes([typed(value)[0]]) + varint(2 * number) + typed(value)[1] for number, value in fields) + b"\0"


def parquet_of_zeros(columns: int, page_mib: int, rows: int = 1, name: str = "c") -> bytes:
    """Each column is one page of INT32 zeros, of which the rows may use only a few."""
    packed, size = gzip.compress(bytes(MIB)) * page_mib, page_mib * MIB
    page = thrift((1, 0), (2, size), (3, len(packed)), (5, thrift((1, rows), (2, 0), (3, 3), (4, 3)))) + packed
    names = [f"{name}{n}" for n in range(columns)]
    chunks = [thrift((2, 0), (3, thrift((1, 1), (2, [0]), (3, [one]), (4, 2), (5, rows), (6, size), (7, len(page)),
                                        (9, 4 + n * len(page))))) for n, one in enumerate(names)]
    schema = [thrift((4, "root"), (5, columns)), *(thrift((1, 1), (3, 0), (4, one)) for one in names)]
    footer = thrift((1, 1), (2, schema), (3, rows), (4, [thrift((1, chunks), (2, size), (3, rows))]))
    return b"PAR1" + page * columns + footer + struct.pack("<i", len(footer)) + b"PAR1"


def workbook(cells, strings=(), prolog="", calculation="", merges=""):
    """The second sheet has `cells`, and the first is empty. Style 1 is a date."""

    def relations(*pairs):
        return (
            "<Relationships>"
            + "".join(f'<Relationship Id="r{i}" Type="x/{kind}" Target="{to}"/>' for i, (kind, to) in enumerate(pairs))
            + "</Relationships>"
        )

    out = io.BytesIO()
    with zipfile.ZipFile(out, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("_rels/.rels", relations(("officeDocument", "xl/workbook.xml")))
        archive.writestr(
            "xl/_rels/workbook.xml.rels",
            relations(
                ("worksheet", "a.xml"),
                ("worksheet", "/xl/b.xml"),
                ("styles", "styles.xml"),
                ("sharedStrings", "strings.xml"),
            ),
        )
        archive.writestr(
            "xl/workbook.xml",
            '<workbook xmlns:r="r"><sheets><sheet name="Cover" r:id="r0"/>'
            f'<sheet name="Sales" r:id="r1"/></sheets>{calculation}</workbook>',
        )
        archive.writestr(
            "xl/styles.xml", '<styleSheet><cellXfs><xf numFmtId="0"/><xf numFmtId="14"/></cellXfs></styleSheet>'
        )
        archive.writestr("xl/strings.xml", "<sst>" + "".join(f"<si>{text}</si>" for text in strings) + "</sst>")
        archive.writestr("xl/a.xml", "<worksheet><sheetData/></worksheet>")
        archive.writestr("xl/b.xml", f"{prolog}<worksheet><sheetData>{cells}</sheetData>{merges}</worksheet>")
    return out.getvalue()
