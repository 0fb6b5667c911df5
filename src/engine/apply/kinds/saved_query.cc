// Saved queries: SQL that users keep under a name.
#include "apply/kinds/kinds.h"
#include "base/limits.h"
#include "log/entry.h"
#include "sql/statement.h"

namespace weir::apply {
namespace {

// Others run it with their own key, which may be allowed more than that of its author.
Status check_saved_query(const ObjectBody& body) {
    if (!body[2].empty()) TRY(check_display(body[2]));
    const Status reads = sql::check_reads(body[0]);
    if (reads) return {};
    return make_error(Errc::invalid_argument,
                      "a saved query may only read (SELECT, WITH, VALUES, EXPLAIN, SHOW): ", reads.error().detail);
}

}  // namespace

CatalogKinds saved_query_kinds() {
    return {
        {.name = log::saved_query_kind_name,
         .plural = "queries",
         .noun = "saved query",
         .nouns = "saved queries",
         .since = Format::v2,
         .members =
             {{.name = "sql", .bytes_max = limits::saved_query_sql_bytes_max, .is_required = true, .since = Format::v2},
              {.name = "description", .bytes_max = limits::saved_query_description_bytes_max, .since = Format::v2},
              {.name = "display", .bytes_max = limits::kib, .is_json = true}},
         .count_max = limits::saved_queries_max,
         .bytes_max = limits::saved_queries_bytes_max,
         .check = check_saved_query}};
}

}  // namespace weir::apply
