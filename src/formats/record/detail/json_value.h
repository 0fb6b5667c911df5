// Tokens of an event to values of a column's type. Semantics: json.h.
#pragma once

#include "record/columns.h"
#include "record/detail/json_scan.h"
#include "record/reader_version.h"
#include "record/subtypes.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::record::detail {

enum class Read : std::uint8_t { value, null, wrong_type };

struct Cell {
    std::int64_t number = 0;
    Slice slice;
    bool has_more_places = false, has_more_digits = false;  // than its DECIMAL(p, s) says
};

// The integer of a token -?(0|[1-9][0-9]*). False: not in int64.
bool read_integer(std::string_view digits, std::int64_t& out);
// The number of a JSON number token, rounded to the nearest double; what is too small is 0. False: infinite.
bool read_real(std::string_view number, double& out);

// The text of a string token. `scratch` is overwritten where it has escapes.
std::string_view text_of(const Token& token, std::string& scratch);

// `token` as epoch milliseconds, by the column's rule where it has one; empty text is null. `scratch` as in text_of().
Read read_time(const TimeRule* rule, const Token& token, ReaderVersion reader, std::string& scratch, std::int64_t& out);
// Does the same for a TIMESTAMP(6), which takes only the years 0000 to 9999.
Read read_microseconds(const TimeRule* rule, const Token& token, ReaderVersion reader, std::string& scratch,
                       std::int64_t& out);

// `token` as a value of the column: fixed-width types into cell.number, the others appended to `bytes` with cell.slice.
// Text and numbers are converted where nothing is lost; empty text is null for the fixed-width types.
Read read_value(const PlannedColumn& column, const Token& token, ReaderVersion reader, std::string& bytes,
                std::string& scratch, Cell& cell);
// The same for ReaderVersion::plain: numbers, booleans and times only as JSON writes them. Events that were stored then
// keep the values that they had.
Read first_read_value(const PlannedColumn& column, const Token& token, ReaderVersion reader, std::string& bytes,
                      std::string& scratch, Cell& cell);

// Whether the cell of column `c` is an event time that the door found too far ahead. It counts as none, and its record
// has another time.
inline bool is_refused_time(const Schema& schema, std::size_t c, const Cell& cell, std::int64_t record_ms) {
    return (schema.lenient || schema.keeps_all()) && static_cast<int>(c) == schema.time_column() &&
           (schema.columns[c].has_microseconds() ? floor_milliseconds(cell.number) : cell.number) != record_ms;
}

}  // namespace weir::record::detail
