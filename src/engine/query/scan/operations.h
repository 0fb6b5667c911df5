// SQLite's operators on whole vectors, with its results for NULL, overflow and division by zero. A result is valid in
// `rows`. nullopt: an operand has values that SQLite would convert first, so it must evaluate the term. Private to
// query/.
#pragma once

#include "query/scan/vector.h"
#include "sql/pushdown.h"

#include <cstddef>
#include <optional>

namespace weir::query {

using Operation = sql::PushedScan::Term::Kind;

std::optional<Vector> apply_unary(Operation operation, const Vector& a, const Selection& rows);
std::optional<Vector> apply_arithmetic(Operation operation, const Vector& a, const Vector& b, const Selection& rows);
// `orders`: the bits of sql::PushedScan::Condition::Order for which it holds.
std::optional<Vector> compare_vectors(unsigned orders, const Vector& a, const Vector& b, const Selection& rows);

// The steps of AND, OR, CASE and coalesce(). `rows` are those that are still open, and a condition holds only numbers.
Vector truth_vector(std::size_t block_rows, bool truth);
// Adds one operand to `out`, a truth_vector(). The rows where it is `decisive` leave `rows`.
void connect_truths(const Vector& condition, bool decisive, Selection& rows, Vector& out);
// Moves out of `rows` those where `values` is not NULL and, if `must_hold`, not 0.
Selection take_rows(const Vector& values, bool must_hold, Selection& rows);
void copy_rows(const Vector& from, const Selection& rows, Vector& to);  // `to` does not have these rows yet

}  // namespace weir::query
