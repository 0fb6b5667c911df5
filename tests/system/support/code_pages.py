"""A word in each encoding that Weirhouse reads, for the system tests and those of the packages."""
from typing import Any

# Weirhouse's name, Python's name, and the text.
WORDS = [
    ("utf-16le", "utf-16-le", "a😀"), ("utf-16be", "utf-16-be", "a😀"), ("latin1", "cp1252", "Müller €"),
    ("windows-1250", "cp1250", "Brăila"), ("windows-1251", "cp1251", "Москва"), ("windows-1252", "cp1252", "Brãila"),
    ("windows-1253", "cp1253", "Αθήνα"), ("windows-1254", "cp1254", "Yılmaz"), ("windows-1255", "cp1255", "חיפה"),
    ("windows-1256", "cp1256", "دبي"), ("windows-1257", "cp1257", "Rīga"), ("windows-1258", "cp1258", "Đông"),
    ("windows-874", "cp874", "ไทย"), ("iso-8859-2", "iso8859_2", "Łódź"), ("iso-8859-3", "iso8859_3", "Ħamrun"),
    ("iso-8859-4", "iso8859_4", "Rīga"), ("iso-8859-5", "iso8859_5", "Москва"), ("iso-8859-6", "iso8859_6", "دبي"),
    ("iso-8859-7", "iso8859_7", "Αθήνα"), ("iso-8859-8", "iso8859_8", "חיפה"), ("iso-8859-9", "iso8859_9", "Yılmaz"),
    ("iso-8859-10", "iso8859_10", "Þórŋ"), ("iso-8859-11", "iso8859_11", "ไทย"), ("iso-8859-13", "iso8859_13", "Rīga"),
    ("iso-8859-14", "iso8859_14", "Tŷ"), ("iso-8859-15", "iso8859_15", "œuf €"), ("cp437", "cp437", "Müller ¢"),
    ("cp850", "cp850", "Ærø"), ("cp852", "cp852", "Łódź"), ("cp858", "cp858", "Ærø €"), ("cp866", "cp866", "Москва"),
    ("koi8-r", "koi8_r", "Москва"), ("koi8-u", "koi8_u", "Київ"), ("macintosh", "mac_roman", "Müller"),
    ("mac-cyrillic", "mac_cyrillic", "Москва"), ("gbk", "gbk", "北京"), ("gb2312", "gbk", "朱镕"),
    ("gb18030", "gb18030", "北京😀"), ("big5", "cp950", "臺北"), ("shift_jis", "cp932", "東京ソ①\\~"),
    ("euc-jp", "euc_jp", "東京"), ("euc-kr", "cp949", "서울똠"),
]


def check_all(server: Any) -> None:
    server.sql("CREATE STREAM words (encoding TEXT, word TEXT)")
    for name, codec, word in WORDS:
        table = f"encoding,word\n{name},{word}\n".encode(codec)
        status, answer = server.post("words", table, f"text/csv; charset={name}")
        assert status == 200, (name, answer)
    assert dict(server.sql("SELECT encoding, word FROM words")) == {name: word for name, _, word in WORDS}
