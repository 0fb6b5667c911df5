#include "pgsql/reasons.h"

#include "base/reason.h"

#include <algorithm>
#include <iterator>

namespace weir::pgsql {
namespace {

struct ReasonRow {
    Reason reason = Reason::none;
    std::string_view state = {};
};

constexpr ReasonRow reason_rows[] = {
    {Reason::no_such_table, "42P01"},       {Reason::no_such_column, "42703"},
    {Reason::no_such_function, "42883"},    {Reason::no_such_parameter, "42P02"},
    {Reason::no_such_type, "42704"},        {Reason::duplicate_column, "42701"},
    {Reason::ambiguous_column, "42702"},    {Reason::has_dependents, "2BP01"},
    {Reason::unsupported_syntax, "0A000"},  {Reason::wrong_argument_count, "42883"},
    {Reason::misplaced_aggregate, "42803"}, {Reason::too_many_terms, "54000"},
    {Reason::too_complex, "54001"},         {Reason::not_a_condition, "42804"},
    {Reason::mismatched_literal, "22P02"},  {Reason::invalid_value, "22P02"},
    {Reason::invalid_utf8, "22021"},        {Reason::numeric_overflow, "22003"},
    {Reason::decimal_overflow, "22003"},    {Reason::text_too_long, "22001"},
    {Reason::malformed_json, "22P02"},      {Reason::bad_regex, "2201B"},
    {Reason::pattern_too_long, "54001"},    {Reason::no_such_time_zone, "22023"},
    {Reason::null_violation, "23502"},      {Reason::check_violation, "23514"},
    {Reason::repeated_key, "21000"},        {Reason::several_rows, "21000"},
    {Reason::mismatched_types, "42804"},    {Reason::misread_syntax, "42601"},
    {Reason::row_changed, "40001"},         {Reason::needs_autocommit, "25001"},
};

}  // namespace

std::string_view state_of(Reason reason) {
    const ReasonRow* row = std::ranges::find(reason_rows, reason, &ReasonRow::reason);
    return row == std::end(reason_rows) ? std::string_view() : row->state;
}

}  // namespace weir::pgsql
