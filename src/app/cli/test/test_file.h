// A file of `weir test`: statements, each followed by comments that begin with `-->` and say what it must give.
// web-ui/manual/testing.md describes the format.
#pragma once

#include "base/result.h"
#include "cli/test/expected_rows.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::cli {

// Bytes [begin, end) of the file.
struct TestSpan {
    std::size_t begin = 0, end = 0;
};

template <class T>
struct Stated {
    T value = {};
    TestSpan span = {};  // from its first `-->` to the end of its last line
};

struct Expectation {
    std::optional<Stated<std::vector<ExpectedRow>>> rows;  // as row_differences() takes them
    std::optional<Stated<std::int64_t>> changed, dead_letters;
    std::optional<std::string> error;
    std::vector<std::string> warnings;
    bool forbids_warnings = false;

    bool is_empty() const {
        return !(rows || changed || dead_letters || error || forbids_warnings) && warnings.empty();
    }
};

struct TestStep {
    // Queries and changes go to the server as SQL. `weir test` carries out the other kinds itself.
    enum class Kind : std::uint8_t {
        query,
        change,
        set_clock,
        advance_clock,
        close_windows,
        load,
        register_schema,
        run_query,
        check_alert
    };
    Kind kind = Kind::change;
    std::string text;
    std::int64_t line = 0;
    std::size_t end = 0;  // the byte at which new expectations can be inserted
    bool has_returning = false;
    std::int64_t time_ms = 0;  // the clock's time, or how far it advances
    std::string name, file;    // of a stream, subject, query or alert; the file to read
    std::vector<std::pair<std::string, std::string>> arguments;
    Expectation expected;

    bool only_reads() const { return kind == Kind::query || kind == Kind::run_query || kind == Kind::check_alert; }
};

// Errors: invalid_argument, with a position.
Result<std::vector<TestStep>> parse_test_file(std::string_view text);

// Whether this text after `-->` is a row, and not something like `error: ...`.
bool reads_as_row(std::string_view line);

// Whether the statement has an ORDER BY that is not part of a subquery or a function call.
bool orders_its_rows(std::string_view statement);

// These replace with spaces what a test leaves out, so positions stay the same. A statement loses an alert's TO, and
// a saved query's MAX AGE, which would hide a change. A pipeline also loses its sinks and sources, and each
// SCHEMA that is not among the registered `subjects`, because such a stream would take no INSERT.
std::string statement_for_test(std::string_view statement);
std::string pipeline_for_test(std::string_view script, const std::vector<std::string>& subjects);

// The sinks of a pipeline, each with the relation that it reads, unless a source or a sink may create that relation.
std::vector<std::pair<std::string, std::string>> relations_of_sinks(std::string_view script);

}  // namespace weir::cli
