// Makes both sides of a comparison what they show. Private to sql/.
//
// A TIMESTAMP is an integer of ms, and SQLite puts every text above every integer: unconverted, `ts < 'text'` is true
// and `ts = 'text'` false whatever the text says, without an error. So all operands of a comparison of which one is a
// time are converted: literals and parameters, in whatever parentheses and signs, and everything else that may be text,
// as `weir_time(x)`, which leaves numbers alone and fails on text that is no time. What is certain to be no text stays,
// so that scans can prune by it.
//
// Text from JSON that is compared with a number is read as one: `payload ->> '$.status' >= 500` holds neither for "200"
// nor for "none". It becomes `weir_json_number(x)`, beside a parameter `weir_json_like(x, ?1)`, which asks what that
// is.
//
// What was converted once stays as it is: a CHECK is read again from its rewritten text.
#pragma once

#include "base/result.h"
#include "sql/detail/cursor.h"
#include "sql/detail/edits.h"
#include "sql/detail/scopes.h"

#include <optional>
#include <string>
#include <vector>

namespace weir::sql {

bool is_comparison(const Token& token);
// The literal '09:30:00' for '9:30', as time() writes it. nullopt: it is not a time of day.
std::optional<std::string> padded_clock(const Token& literal);

// `semantics`: from 2 on text from JSON too; from 3 on all values are compared by what they say. Errors:
// invalid_argument (a literal that is no time), unsupported (a form that cannot be converted), with position.
Status convert_compared(const Cursor& cursor, const Scopes& scopes, int semantics, std::vector<Edit>& edits,
                        std::vector<std::string>& warnings);

}  // namespace weir::sql
