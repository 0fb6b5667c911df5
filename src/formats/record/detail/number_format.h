// Numbers as tables and people write them: 1234.5, 1.234,50, 12 500, $5, 15%. Pure functions.
#pragma once

#include "record/schema.h"

#include <optional>
#include <string>
#include <string_view>

namespace weir::record {

// A JSON number without an exponent that a double holds. 0042 is none, and neither is 5E10: text has to keep them.
bool is_plain_number(std::string_view text);

// `text` as a plain JSON number. `decimal_mark`: of the table, 0: unknown. `has_groups`: marks between thousands are
// taken, too, where they can be nothing else. nullopt: no number, or one that can be read in two ways.
std::optional<std::string> number_of(std::string_view text, char decimal_mark, bool has_groups);

// The same for a column of numbers, where a value can be nothing else: also +2, .5 and 1,5E-05.
std::optional<std::string> column_number_of(std::string_view text, char decimal_mark);

// Whether the one mark in this number may stand before decimals or between thousands: 1.234 and 1,234.
bool has_unclear_mark(std::string_view text);

// Which mark this number shows to be the decimal one: 12,5 and 1.234,50 a comma, 12.5 a point. 0: neither.
char decimal_mark_of(std::string_view text);

// Numbers with a currency or a percent sign, for a column with FORMAT 'money' or 'percent'.
//
//   money     $1,115.25   -$5   ($5.00)   12.50 €   1.234,50 EUR   CHF 1'234.50   the currency is dropped
//   percent   15%   -2,5 %                                                        15% is 0.15
//
// Text without such a sign is the number that it shows. Stored events are read by these rules again and again, so
// what they accept and return can only change with a new ReaderVersion.

// `text` as a JSON number. `decimal_mark`: 0 if only the text can tell. nullopt: it is no such number, or an ambiguous
// one such as $3.499.
std::optional<std::string> formatted_number(NumberFormat format, std::string_view text, char decimal_mark = 0);

// Rewrites what the accounting format of spreadsheets shows, so that formatted_number() reads it: "$-" is "0",
// "$(5.00)" is "($5.00)", and India's "$5,29,550" is "$529550". Returns nothing for other text. Only tables are read
// so, before their events are stored.
std::optional<std::string> from_accounting(std::string_view text);

// The digits and marks of an amount or a percentage; empty: `text` has neither a currency nor a percent sign.
std::string_view digits_of_formatted(std::string_view text);

// Says whether the text is an amount or a percentage beyond doubt. R-1001 and PHP123 are more likely codes, so a
// currency in letters needs decimals or a space.
bool shows_amount(std::string_view text);

// Says whether it is an error value such as #DIV/0!, which FORMAT 'spreadsheet' reads as missing.
bool is_spreadsheet_error(std::string_view text);

}  // namespace weir::record
