"""A table without any decimals does not show whether 2.500 has a decimal point."""
from support.harness import Server


def test_whole_amounts_are_read_by_the_dates_and_the_currency():
    cases = [("Betrag (€)", "02.11.26", 2500, True), ("Menge", "02.11.26", 2.5, True),
             ("Price (€)", "2026-11-02", 2.5, True), ("Weight", "2026-11-02", 2.5, False)]
    with Server() as server:
        for number, (header, day, value, is_noted) in enumerate(cases):
            server.sql(f"""CREATE STREAM t{number} (day TEXT, n REAL FROM '$."{header}"')""")
            text = f"day,{header}\n{day},2.500\n{day},-45\n"
            told = server.cli("produce", f"t{number}", "--format", "csv", input=text.encode())
            assert (b"is ambiguous" in told.stderr) == is_noted, told.stderr
            assert server.sql(f"SELECT max(n) FROM t{number}") == [[value]], header
