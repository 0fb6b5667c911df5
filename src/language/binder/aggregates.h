// What each aggregate takes and gives, by the types of its arguments.
#pragma once

#include "record/aggregate_kind.h"
#include "syntax/tree.h"

#include <string>
#include <string_view>

namespace weir::sql {

using record::AggregateKind;

bool is_aggregate_call(const syntax::Expr& call);  // also by another database's name, but not with OVER

// Of an aggregate over values of this type, as in a TableShape.
std::string aggregate_type(AggregateKind kind, const std::string& argument, int semantics);
// Returns the type that expressions see in an aggregate's result, where `type` is what aggregate_type() gives.
std::string computed_aggregate_type(AggregateKind kind, const std::string& type, int semantics);
// How an aggregate takes its arguments. The names are those of SQL functions; empty: none is needed.
struct AggregateArguments {
    std::string_view convert = {};  // gives the value that it takes
    // Gives what min and max compare in the place of that value, and arg_min and arg_max in the place of their second
    // argument. So text from JSON that says a number is ordered as that number.
    std::string_view order = {};
    bool may_be_text = false;  // it needs numbers, and an engine that does not read them from text calls weir_number
    bool is_exact = false;     // it is a sum or an average that is computed as a DECIMAL
};
// The one rule for queries, views, row views and OVER. The types are those of a TableShape.
AggregateArguments aggregate_arguments(AggregateKind kind, std::string_view value_type, std::string_view second_type,
                                       int semantics);
// Returns the function that gives what values of this type are sorted by. Empty: they are sorted as they are.
std::string_view sort_function(std::string_view type, int semantics);
// Whether the aggregate is an average or a percentile, which may lie between two values.
bool is_mean(AggregateKind kind);
bool counts_rows(AggregateKind kind);
// Whether this aggregate of lengths of time is a length of time.
bool keeps_duration(AggregateKind kind);

}  // namespace weir::sql
