// Rejections in words for people: where, what was expected, what stood there. At most
// limits::dead_letter_message_bytes_max bytes of UTF-8. Making them is off the fast path.
#pragma once

#include "record/detail/json_scan.h"
#include "record/detail/json_value.h"
#include "record/schema.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::record::detail {

std::string within_limit(std::string message);  // cuts it

// "byte 17: expected ':' behind a member name, got 'x'". `text` is what was walked, `at` a place in it or its end.
std::string fault_message(Fault fault, std::string_view text, const char* at);
std::string too_large_message(std::size_t bytes, std::string_view what = "the event");
std::string not_an_object_message(const Token& token);
// Why a well-formed JSON object is no CloudEvent; empty: it is one. Needs 16 readable bytes behind it. It is one more
// walk, so other events pay nothing. CloudEvents 1.0.2, 3.1 "Required attributes"; JSON Event Format, 3.
std::string cloud_event_fault(const char* begin, const char* end);
// "$.event_id: a column of the DEDUP KEY is absent", or null. `what` is the part between the colon and that word.
std::string absent_message(const Column& column, std::string_view what, const Token& token);
std::string empty_key_message(const Column& column);
std::string future_message(const Column& column, std::int64_t time_ms, std::int64_t now_ms, std::int64_t max_future_ms);
// "$.properties.status: expected INTEGER, got \"abc\""
std::string wrong_type_message(const Column& column, const Token& token);
std::string fitting_type(const Column& column, const Token& token);  // as SQL writes it
std::string limit_message(const Column& column);  // a value does not fit its VARCHAR(n) or DECIMAL(p, s)
// `value` is the column's value as text.
std::string check_message(const Column& column, std::optional<std::string_view> value);

// Why `text` is no time, and what to declare. A FORMAT that it names reads `text`.
std::string time_fault(std::string_view text);

}  // namespace weir::record::detail
