// Saved queries: SQL that users keep under a name.
#include "definitions/saved_query.h"

#include "base/limits.h"
#include "definitions/kinds/kinds.h"
#include "definitions/stored_sql.h"
#include "log/entry.h"
#include "record/time.h"
#include "sql/statement.h"

#include <utility>

namespace weir::apply {
namespace {

// A result that is kept can still show deleted rows, so it is not kept for long.
constexpr std::int64_t result_age_ms_max = 300'000;

Error bad_declaration(std::string why) {
    return {Errc::invalid_argument, std::move(why)};
}

// A saved search is a query that the page shows as a stream's list of events. A tile cannot be shown that way.
Status check_query_display(const std::string& text) {
    const Json display = json_or_discarded<Json>(text);
    if (!display.contains("search")) return check_display(text);
    if (display.size() == 2 && display.contains("stream") && display["stream"].is_string() &&
        display["search"].is_string())
        return {};
    return bad_declaration("the display of a saved search has only the two strings stream and search");
}

// Others run it with their own key, which may be allowed more than that of its author.
Status check_saved_query(const ObjectBody& body) {
    if (!body[QueryMember::display].empty()) TRY(check_query_display(body[QueryMember::display]));
    TRY(check_query_parameters(body));
    const std::string& age = body[QueryMember::max_age];
    if (!age.empty() && record::parse_duration_ms(age).value_or(INT64_MAX) > result_age_ms_max)
        return bad_declaration("max_age must be a duration of at most 5m");
    // Only an admin may run a query for longer, and a writer can save one.
    const std::string& timeout = body[QueryMember::timeout];
    const std::int64_t timeout_ms = record::parse_duration_ms(timeout).value_or(0);
    if (!timeout.empty() && (timeout_ms <= 0 || timeout_ms > limits::sql_timeout_ms_default))
        return bad_declaration("timeout must be a duration from 1ms to " +
                               record::format_duration(limits::sql_timeout_ms_default));
    const Status reads = sql::check_reads(body[QueryMember::sql]);
    if (reads) return {};
    return make_error(Errc::invalid_argument,
                      "a saved query may only read (SELECT, WITH, VALUES, EXPLAIN, SHOW): ", reads.error().detail);
}

}  // namespace

CatalogKinds saved_query_kinds() {
    return {{.name = log::saved_query_kind_name,
             .plural = "queries",
             .noun = "saved query",
             .nouns = "saved queries",
             .members = {{.name = "sql", .bytes_max = limits::saved_query_sql_bytes_max, .is_required = true},
                         {.name = "description", .bytes_max = limits::saved_query_description_bytes_max},
                         {.name = "display", .bytes_max = limits::kib, .is_json = true},
                         {.name = "parameters", .bytes_max = 8 * limits::kib, .is_json = true, .is_appended = true},
                         {.name = "max_age", .bytes_max = 16, .is_appended = true, .is_sparse = true},
                         {.name = "timeout", .bytes_max = 16, .is_appended = true, .is_sparse = true},
                         binding_member()},
             .count_max = limits::saved_queries_max,
             .bytes_max = limits::saved_queries_bytes_max,
             .check = check_saved_query}};
}

}  // namespace weir::apply
