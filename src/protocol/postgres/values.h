// Values in PostgreSQL's text and binary formats. pgsql/types.h says how our engine holds each type.
#pragma once

#include "pgsql/types.h"
#include "postgres/problem.h"
#include "record/time_math.h"
#include "store/value.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::postgres {

// A session's TimeZone.
struct TimeZone {
    std::string name = "UTC";  // as our SQL writes it
    std::optional<record::LocalClock> clock = std::nullopt;
    std::int64_t offset_ms = 0;  // if there is no clock

    // A name, a number of hours to the east, or POSIX's "GMT+3", which is to the west.
    static std::optional<TimeZone> parse(std::string_view text);
};

// What a session's parameters say about the text format.
struct TextStyle {
    TimeZone zone = {};
    bool has_iso_intervals = false;  // P1DT2H
};

// Appends a value that is not NULL. False: the type has no such value.
bool put_text_value(std::string& out, pgsql::Type type, const store::Value& value, const TextStyle& style);
bool put_binary_value(std::string& out, pgsql::Type type, const store::Value& value);

// A parameter in the text format.
Checked<std::string> parameter_text(pgsql::Type type, std::string_view bytes, bool is_binary);

}  // namespace weir::postgres
