// Runs the joins and the WHERE of a flow again for one event, to find out which of them stops it.
#pragma once

#include "binder/reads.h"
#include "sql/flow.h"
#include "statement/explain/inquiry.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace weir::statement::explaining {

// What follows FROM in a derived stream, a derived table, or a view that groups a stream.
struct FlowSelect {
    std::string stream;
    std::string alias;  // the stream's name, if the flow gives it no other
    std::vector<sql::Join> joins;
    std::vector<std::string> terms = {};  // of WHERE, which AND joins
    std::int64_t created_ms = 0;          // an older event joins the tables as they were at this time
    std::string partner_times = {};       // in a join of two streams, " AND ..." that spares a scan of the other stream
    std::vector<std::string> group_keys = {};
    std::string flow = {};
    bool is_partner = false;  // `stream` comes after JOIN in the flow's own SQL

    static FlowSelect of(const std::string& stream, const std::string& alias, std::vector<sql::Join> joins,
                         const std::string& where, std::int64_t created_ms);
    std::vector<sql::NamedShape> shapes(const apply::Definitions& present) const;  // of the stream and each join
};

// What a flow's joins and WHERE do with one event.
struct Recomputed {
    std::string from;               // " FROM ...", in which each join has only the row that the event met
    std::string where = {};         // " AND ..." for each term
    std::optional<Step> stop = {};  // nothing: the event passes
    std::string doubt = {};         // why the flow may have decided otherwise; empty: there is no reason
    std::string padding = {};       // why a LEFT JOIN has no partner; empty: it has one

    // Returns nothing if the event is known to have passed. Otherwise returns the step that says why not.
    std::optional<Step> obstacle() const;
};

// Returns the stream's columns that may have got another path since the flow read the event. Such a path also applies
// to stored events, so a query may now find a value where the flow found none.
Result<std::vector<record::Column>> reread_columns(Inquiry& inquiry, const FlowSelect& select,
                                                   const query::LoggedEvent& event);

// Returns a step for the first term that is not true in `rows`, which is " FROM ... WHERE ...". Nothing: all are true.
// Errors: those of queries; conflict (there is no such row).
Result<std::optional<Step>> first_false_term(Inquiry& inquiry, std::string rows, const std::vector<std::string>& terms);

// If one of its queries fails, the result's `doubt` says so. Errors: only those for which is_fatal() holds.
Result<Recomputed> recompute(Inquiry& inquiry, const FlowSelect& select, const query::LoggedEvent& event);

// Returns a step if the flow has certainly or possibly not read the event.
std::optional<Step> unreached_step(const apply::ViewDefinition& flow, bool is_from_now, std::int64_t created_ms,
                                   const Trace& source);
// The step for a flow that only joins the relation in which the event is.
Step partner_step(const Trace& source);

}  // namespace weir::statement::explaining
