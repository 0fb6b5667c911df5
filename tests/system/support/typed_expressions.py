"""Seeded SQL expressions over one stream, for tests that compare two ways to compute them.

A type is a letter: Integer, Real, Text, Boolean, timeStamp, Date, Clock time, interVal, Json, and a Member of JSON.
"""
import json
import re

COLUMNS = ("id INTEGER, n INTEGER, x {real}, name TEXT, code TEXT, paid BOOLEAN, a {time}, b {time}, j {json}")
EVENTS = [
    {"id": 1, "n": 7, "x": 10, "name": "ada-12", "code": "12", "paid": True, "a": "2026-03-01T23:30:00Z",
     "b": "2026-03-05T23:30:00Z", "j": {"user": 42, "ok": True, "v": "0.5", "at": "2026-03-02T08:00:00Z", "o": [1]}},
    {"id": 2, "n": -3, "x": 2.25, "name": "bob/7", "code": "007", "paid": False, "a": "2025-12-31T09:05:07Z",
     "b": "2025-12-31T08:00:00Z", "j": {"user": "9", "ok": "false", "v": 3.5, "at": "2026-01-01", "o": {"k": "z"}}},
    {"id": 3, "n": 0, "x": -0.75, "name": "", "code": "-4", "paid": True, "a": "2024-02-29T00:00:00Z", "j": {}},
    {"id": 4},
]

COLUMNS_OF = {"I": ["n", "id"], "R": ["x"], "T": ["name", "code"], "B": ["paid"], "S": ["a", "b"],
              "D": ["a::date", "CAST(b AS DATE)"], "C": ["a::time"], "V": ["(b - a)"], "J": ["j", "(j->'o')"],
              "M": ["(j->>'user')", "(j->>'v')"]}
LITERALS = {"I": ["0", "2", "12", "42"], "R": ["0.5", "2.0"], "T": ["'a'", "'12'", "'bob/7'"], "B": ["true", "false"],
            "S": ["TIMESTAMP '2026-03-02 00:00:00'"], "D": ["DATE '2026-03-01'"], "C": ["'9:00'::time"],
            "V": ["INTERVAL '90 minutes'", "INTERVAL '2' DAY"], "J": ["j"], "M": ["(j->>'none')"]}
# These mean the same in PostgreSQL. They leave out what the manual lists as different.
FORMS = {
    "I": """$I + $I | $I - $I | $I * $I | $I / 2 | $I % 5 | -$I | abs($I) | length($T) | strpos($T, '2')
            ($R + 0.01)::int | $B::int | $D - $D | extract(hour FROM $S)::int | extract(dow FROM $D)::int
            extract(day FROM $V)::int | (j->>'user')::int | code::int | position('b' IN $T)
            extract(minute FROM $C)::int""",
    "R": """$R + $R | $R * $I | $I - $R | $R / 2 | $I / 4.0 | -$R | abs($R) | floor($R) | $I::float8 | $M::float8
            least($R, $I) | greatest($I, $R) | coalesce($I, $R) | CASE WHEN $B THEN $I ELSE $R END | $I ^ 2
            extract(epoch FROM $V) | extract(epoch FROM $S) | round($R::numeric, 3)""",
    "T": """$T || $T | $T || $I | upper($T) | lower($M) | left($T, 2) | substring($T FROM 2) | lpad($T, 3, '0')
            $I::text | $D::text | split_part($T, '/', 2) | replace($T, '1', 'x') | trim($T) | concat($T, $I)
            reverse($T) | $M || $T | md5($T) | repeat($T, 2) | to_char($S, 'YYYY-MM-DD HH24:MI') | $C::text""",
    "B": """$I < $I | $I = $R | $R >= $R | $T = $T | $T < $T | $S < $S | $S >= $D | $D = $D | $V > $V | $C <= $C
            $B = $B | $B AND $B | $B OR $B | NOT $B | $S IS NULL | $I IS DISTINCT FROM $I | $I BETWEEN $I AND $R
            $S > '2026-03-01' | $D <= '2026-01-01' | $C > '9:00' | $V < '1 day' | $B = 'true' | $I = '7' | $R > '2'
            $M = '42' | $M = $T | $M IN ('9', '42') | $I IN ($I, 7) | $T ILIKE 'A%' | $T ~ '[0-9]' | $J ? 'user'
            $S BETWEEN $D AND $S | $B IS TRUE | (j->>'ok')::boolean | $I = ANY (ARRAY[$I, 7]) | $J @> '[1]'
            ($I, $S) < ($I, $S) | $D IN ('2026-03-01', '2024-02-29')""",
    "S": """$S + $V | $S - $V | $V + $S | $D + $V | $S + INTERVAL '1 month' | date_trunc('day', $S) | $D::timestamp
            date_trunc('month', $S) | (j->>'at')::timestamp | coalesce($S, $D) | coalesce($S, '2026-01-01')
            greatest($D, $S) | to_timestamp($I + 1772000000)""",
    "D": "$S::date | $D + $I | $D - 7 | coalesce($D, '2026-01-01')",
    "C": "$S::time",
    "V": "$S - $S | $V + $V | $V - $V | $V * $I | $V / 2 | 2 * $V | -$V | $S - $D",
    "J": "$J->'o'",
    "M": "$J->>'user' | $J->>'v'",
}
# Of every type; $X is that type.
CHOICES = "coalesce($X, $X) | CASE WHEN $B THEN $X ELSE $X END | CASE $I WHEN 7 THEN $X END | nullif($X, $X)"
EXTREMES = "least($X, $X) | greatest($X, $X)"
# SQLite's words and ours.
OWN_FORMS = {
    "I": """CAST($R AS INTEGER) | epoch_ms($S) | instr($T, $T) | $I & $I | $I << 1 | ~$I | unicode($T) | sign($R)
            json_array_length($J) | date_diff('day', $S, $S) | unixepoch($S) | $S - $S | min($I, $I) | year($S)""",
    "R": "CAST($T AS REAL) | round($R) | round($R, 1) | max($R, $I) | julianday($S) | $M + $I | $M * $M | $R % $I",
    "T": """CAST($S AS TEXT) | $R || $B | printf('%s %d', $S, $S) | strftime('%H', $S) | substr($S, 1, 10) | hex($T)
            rfc3339($I) | typeof($M) | quote($R) | date($S) | time($S) | date($S, '+1 day') | $T COLLATE nocase
            json_type($J) | ifnull($T, $I) | iif($B, $T, $S) | 'id-' || j->>'user' | datetime($I, 'unixepoch')""",
    "B": """$M > $I | $M = $M | $M < $R | $M >= $S | $T > $I | $T = $S | $S > $I | $S LIKE '2026%' | $M BETWEEN 1 AND 50
            $T GLOB 'a*' | $I ISNULL | $M IS $T | $S IN ('2026-03-01T23:30:00Z', $S) | $M IN (42, $I) | $I < $I < $I
            $S IS NOT $S | $S NOT BETWEEN '2026-01-01' AND $S | j->>'ok' | CASE $M WHEN 42 THEN 1 WHEN '9' THEN 0 END
            CASE $S WHEN '2026-03-01T23:30:00Z' THEN $B END | ($M, $S) = ($I, $T) | json_valid($T)""",
    "S": """bucket($S, '1h') | bucket($M, '1d') | $S + $I | $S - 60000 | max($S, $S) | ifnull($S, $T) | +$S
            $S AT TIME ZONE 'Europe/Berlin' | CAST($T AS TIMESTAMP) | try_cast($M AS TIMESTAMP) | $S + '1 hour'""",
    "D": "toDate($S) | date($S)",
    "C": "time($S)",
    "V": "(5m) | abs($V) | $V + $I | $V / $V | INTERVAL ($I) HOUR",
    "J": "json_object('k', $B, 't', $S, 'j', $J) | json_array($R, $M) | json($J) | json_set($J, '$.n', $I) | $T::json",
    "M": "json_extract($J, '$.user') | j->>'$.at' | $J->>0 | j->'o'->>'k'",
}
PLACE = re.compile(r"\$([A-Z])")


def listed(text):
    return [form.strip() for line in text.splitlines() for form in line.split(" | ")]


def forms_of(kind, is_own=False):
    general = listed(CHOICES) + ([] if kind in "JM" else listed(EXTREMES))
    return (listed(FORMS[kind]) + [form.replace("$X", "$" + kind) for form in general]
            + (listed(OWN_FORMS[kind]) if is_own else []))


def typed(chance, kind, depth):
    """An expression of that type, which PostgreSQL reads too."""
    if depth == 0:
        return chance.choice(COLUMNS_OF[kind] * 2 + LITERALS[kind][:len(COLUMNS_OF[kind]) * 2])
    form = chance.choice(forms_of(kind))
    return "(" + PLACE.sub(lambda place: typed(chance, place[1], chance.randrange(depth)), form) + ")"


def loose(chance, kind, depth, is_plain=False):
    """As people write them: any function, few parentheses, and some operands of the wrong type.

    `is_plain`: mostly without the syntax that came with SEMANTICS 3.
    """
    def choice(texts):
        plain = [text for text in texts if not re.search(r"::|INTERVAL|FROM|DATE|TIMESTAMP|[\^~?@]|ILIKE|ANY", text)]
        return chance.choice(plain if is_plain and plain else texts)

    if chance.random() < 0.15:
        kind = chance.choice("IRTBSDCVJM")
    if is_plain and kind in "DC":
        kind = "S"
    if depth == 0:
        return choice(COLUMNS_OF[kind] * 3 + LITERALS[kind] + ["NULL", "'2026-03-02'"] * (chance.random() < 0.3))
    text = PLACE.sub(lambda place: loose(chance, place[1], chance.randrange(depth), is_plain),
                     choice(forms_of(kind, True)))
    return f"({text})" if chance.random() < 0.4 else text


def uses_of(kind):
    """Forms with a $ and the letter, where a value of that type can stand."""
    return [form for result in FORMS for form in forms_of(result) if "$" + kind in form]


def load_events(server):
    server.sql(f"CREATE STREAM s ({COLUMNS.format(real='REAL', time='TIMESTAMP', json='JSON')})")
    assert server.post("s", "\n".join(map(json.dumps, EVENTS)))[0] == 200
