// The values of one column or expression in a block of rows, and the rows that agree in several of them. Private to
// query/.
#pragma once

#include "parquet/chunk.h"
#include "pushdown/pushdown.h"
#include "store/native_calls.h"
#include "store/value.h"

#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace weir::query {

using parquet::Code;
using Selection = std::vector<Code>;  // rows of a block, ascending

// Code 0 is NULL, and no other code is.
struct Vector : parquet::Chunk {
    store::ValueType type = store::ValueType::null;  // of all entries, if `types` is empty
    std::vector<store::ValueType> types;             // of each entry, if they differ
    // DECIMALs from a column file also keep the integer of each entry, so that sums need not read it from the text.
    std::vector<std::int64_t> units = {};
    int units_exponent = 0;

    bool holds_only(store::ValueType wanted) const {
        return types.empty() && (type == wanted || type == store::ValueType::null);
    }
    bool holds_numbers() const;  // only those
    store::Value entry(std::size_t code) const {
        const store::ValueType of = code == 0 ? store::ValueType::null : types.empty() ? type : types[code];
        if (of == store::ValueType::integer) return store::Value::of(entries[code]);
        if (of == store::ValueType::real) return store::Value::of(std::bit_cast<double>(entries[code]));
        return of == store::ValueType::null ? store::Value::null() : store::Value{of, 0, 0, text(code)};
    }
    store::Value at(std::size_t row) const { return entry(codes[row]); }
    Code append(const store::Value& value);  // as a new entry, unless it is NULL
};

std::vector<Code> repeated_code(std::size_t rows, Code code);

// The start of each time's bucket, for the rows in `rows`. `times` holds only integers. A time before `first` or
// after `last` stays as it is.
Vector buckets_of(const Vector& times, const Selection& rows, std::int64_t size_ms, std::int64_t first,
                  std::int64_t last);

// Numbers the rows of a selection so that those with the same codes in some vectors get the same id. Ids count from 0,
// in the order in which they first appear.
struct Combination {
    Combination(std::size_t block_rows, const Selection& rows);  // all rows have the id 0
    // Splits the ids by one more vector. `rows` may be fewer than before; ids of the others mean nothing afterwards.
    void refine(const Vector& by, const Selection& rows, std::uint64_t seed);

    std::vector<Code> ids;  // by row
    Selection firsts;       // by id: the first row that has it
};

// ---- operations.cc
// SQLite's operators on whole vectors, with its results for NULL, overflow and division by zero. A result is valid in
// `rows`. nullopt: an operand has values that SQLite would convert first, so it must evaluate the term.

using Operation = sql::PushedScan::Term::Kind;

std::optional<Vector> apply_unary(Operation operation, const Vector& a, const Selection& rows);
std::optional<Vector> apply_call(const store::NativeCall& call, const Vector& a, const Selection& rows);
std::optional<Vector> apply_arithmetic(Operation operation, const Vector& a, const Vector& b, const Selection& rows);
// Computes greatest() or least() of two vectors. Both functions ignore NULLs.
Vector pick_extremes(Operation operation, const Vector& a, const Vector& b, const Selection& rows);
// Also nullopt if a result overflows, which SQLite then reports.
std::optional<Vector> apply_to_decimals(Operation operation, const Vector& a, const Vector& b, const Selection& rows);
// DECIMALs as integers, which are all to be multiplied by one power of ten. Both functions return nothing if 64 bits
// are not enough.
struct ScaledDecimals {
    Vector units;
    int exponent = 0;
};
std::optional<ScaledDecimals> scale_decimals(const Vector& held, const Selection& rows);
std::optional<ScaledDecimals> apply_to_scaled(Operation operation, const ScaledDecimals& a, const ScaledDecimals& b,
                                              const Selection& rows);
// `orders`: the bits of sql::PushedScan::Condition::Order for which it holds.
std::optional<Vector> compare_vectors(unsigned orders, const Vector& a, const Vector& b, const Selection& rows);

// The steps of AND, OR, CASE and coalesce(). `rows` are those that are still open, and a condition holds only numbers.
Vector truth_vector(std::size_t block_rows, bool truth);
constexpr Code false_code = 1, true_code = 2;  // of such a vector
// Adds one operand to `out`, a truth_vector(). The rows where it is `decisive` leave `rows`.
void connect_truths(const Vector& condition, bool decisive, Selection& rows, Vector& out);
// Moves out of `rows` those where `values` is not NULL and, if `must_hold`, not 0.
Selection take_rows(const Vector& values, bool must_hold, Selection& rows);
void copy_rows(const Vector& from, const Selection& rows, Vector& to);  // `to` does not have these rows yet

// ---- json_terms.cc

// Returns the entry with the readable bytes behind it that record::JsonLookUp needs. It may point into `copy`.
std::string_view padded_text(const Vector& texts, Code code, std::string& copy);
bool has_no_json_string(const Vector& documents, const Selection& rows);  // so weir_document() changes nothing
// Computes json_value, json_part, json_length or json_text. Only the first two have a `path`. nullopt: a value is not
// text or not JSON, so SQLite must evaluate the term.
std::optional<Vector> read_json_vector(Operation operation, const Vector& documents, const store::Value& path,
                                       const Selection& rows);

}  // namespace weir::query
