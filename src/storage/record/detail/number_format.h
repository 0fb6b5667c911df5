// Numbers with a currency or a percent sign, for a column with FORMAT 'money' or 'percent'. Pure functions.
//
//   money     $1,115.25   -$5   ($5.00)   12.50 €   1.234,50 EUR   CHF 1'234.50   the currency is dropped
//   percent   15%   -2,5 %                                                        15% is 0.15
//
// Text without such a sign is the number that it shows. Stored events are read by these rules again and again, so
// what they accept and return can only change with a new ReaderVersion.
#pragma once

#include "record/schema.h"

#include <optional>
#include <string>
#include <string_view>

namespace weir::record {

// `text` as a JSON number. `decimal_mark`: 0 if only the text can tell. nullopt: it is no such number, or an ambiguous
// one such as $3.499.
std::optional<std::string> formatted_number(NumberFormat format, std::string_view text, char decimal_mark = 0);

// The digits and marks of an amount or a percentage; empty: `text` has neither a currency nor a percent sign.
std::string_view digits_of_formatted(std::string_view text);

}  // namespace weir::record
