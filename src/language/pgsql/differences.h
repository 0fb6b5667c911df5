// The query of a flow, an alert, a saved query or an untranslated plain view has our meaning, also on the PostgreSQL
// port. This finds the expressions whose values can differ from those that the same session gets from a SELECT.
#pragma once

#include "pgsql/translate.h"

#include <cstdint>
#include <string_view>
#include <vector>

namespace weir::pgsql {

enum class StoredAs : std::uint8_t {
    query,   // it runs whenever it is read
    rows,    // a materialized view or a table, whose rows have no order
    events,  // a derived stream, which is sorted only by event times. Those are never NULL
    copy,    // a plain view inside a materialized one. It differs from that plain view only by computing in UTC
};

struct FoundDifferences {
    std::vector<Problem> doubts;
    std::vector<Problem> notices;  // these are often meant, so they refuse nothing
};

// `statement` is one of ours that contains a query. Each problem names an expression, and the form that gives
// PostgreSQL's value. They are in the order of the text, and at most 20 of each kind.
FoundDifferences find_differences(std::string_view statement, StoredAs stored, const Session& session);

}  // namespace weir::pgsql
