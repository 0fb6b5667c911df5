// From the beginning of a file to the columns of a stream that reads it: the one inference, for the page and for
// `weir produce --declare`. Values are tried with the readers that will later store them. Pure functions.
#pragma once

#include "base/result.h"
#include "record/csv.h"
#include "record/text_encoding.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::record {

inline constexpr std::size_t proposal_sample_bytes = std::size_t{4} << 20;  // what clients send of a larger file

inline constexpr std::size_t proposal_tables_max = 256;

enum class DateOrder : std::uint8_t { unknown, day_first, month_first };

struct Sample {
    std::string_view bytes;
    bool is_whole = true;            // false: more follows, and the last row may be cut off
    std::optional<bool> is_table{};  // nullopt: it is JSON if it begins with { or [
    std::optional<TextEncoding> encoding{};
    CsvOptions table{};
    std::optional<std::vector<PathStep>> each{};  // the array that has the events; empty: they are in none
    std::string_view stated_types{};              // a JSON object with the SQL types of members, as Parquet has them
    DateOrder date_order = DateOrder::unknown;
    std::string stream{};
    std::vector<Column> present{};  // the columns that the stream has already
    std::int64_t now_ms = 0;
    bool wants_dates = false;  // a column of days becomes a DATE, and not a TIMESTAMP
    std::string time_zone{};   // of times without an offset; empty: UTC
    // A sample of several tables lists the beginning of each, as a part of `bytes`. Their columns are united by name.
    struct File {
        std::string_view bytes;
        bool is_whole = true;
    };
    std::vector<File> files{};
};

struct TypeChoice {
    std::string type;  // "TIMESTAMP"
    std::string sql;   // "TIMESTAMP FORMAT '%d/%m/%Y'"
    std::int64_t rejected = 0;
    std::string first_rejected{};
};

struct ProposedColumn {
    std::string label;  // its header, or its path as people write it
    std::string path;   // "": a table without a header gives it by its place
    std::string name;
    bool is_declared = false;  // a column of the stream has this path already
    std::vector<TypeChoice> choices{};
    std::size_t chosen = 0;
    std::int64_t values = 0;                  // rows that have one
    std::vector<std::string> first_values{};  // as they are written; "" where a row has none
    std::vector<std::string> first_dates{};   // of dates that depend on their order, in words: "2 Jan 2025"
    std::int64_t future_days = 0;             // how far its latest time is ahead of now, if by more than an hour
    std::string pattern{};                    // of MATCH; "": it reads the whole member
    std::string zone{};                       // that the abbreviations in its times belong to
    bool is_unique = false;                   // each row has a value of its own
    std::string time_format{};                // by which a TIMESTAMP would read it
    std::string pair{};                       // the key of PAIR
    std::string log_clause{};                 // "LOG MESSAGE"
};

struct Proposal {
    std::int64_t rows = 0;
    std::int64_t malformed_rows = 0;        // of a table; they are not among `rows`
    std::optional<CsvLayout> layout;        // of a table
    std::vector<std::string> leading_rows;  // of a table: those that could be its header; "" for a blank one
    bool has_lines = false;                 // JSON with one event a line
    std::string envelope;                   // the path of an array that seems to hold the events; "": there is none
    std::vector<ProposedColumn> columns;
    DateOrder date_order = DateOrder::unknown;
    std::string
        ordered_date;  // a date that begins with its day or its month; without `date_order`, nothing tells which
    std::optional<std::size_t> event_time, id;  // in `columns`
    std::optional<std::size_t> event_clock;     // the time of day, if `event_time` has only the day
    // A column that is named like an id, although `repeated_ids` of its values are in several rows.
    std::optional<std::size_t> repeated_id;
    std::int64_t repeated_ids = 0;
    std::vector<std::string> notes;
};

// Errors: invalid_argument, which says why the sample has no events or no columns.
Result<Proposal> propose_columns(const Sample& sample);

}  // namespace weir::record
