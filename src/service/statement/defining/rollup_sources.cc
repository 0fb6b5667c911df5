#include "statement/defining/rollup_sources.h"

#include "catalog/catalog.h"
#include "record/stream.h"
#include "store/reader.h"

#include <algorithm>
#include <vector>

namespace weir::statement {
namespace {

// A window whose removal is due counts as removed, because the tick that removes it can overtake the statement.
// A rollup records only that it counts expired windows, which it does before it removes its first group.
Result<bool> may_have_removed_rows(const Context& context, const apply::ViewDefinition& source) {
    const record::ViewColumns& rows = *source.as_table->view;
    const auto tables = TRY(store::Reader::open(context.catalog.home().data_dir() + "/view.db",
                                                [&context] { return context.clock.monotonic_us(); }));
    const bool has_lateness = TRY(sql::stored_view(source.statement)).lateness_ms.has_value();
    const std::string own = concat(" WHERE view = ", source.id.packed());
    bool has_removed = false;
    TRY(tables->begin_snapshot());
    TRY(tables->query_internal(
        concat("SELECT 1 FROM _removed_rows", own, " UNION ALL SELECT 1 FROM _held_rows", own,
               " AND rows > 0 UNION ALL SELECT 1 FROM _row_views", own,
               " AND has_expired UNION ALL SELECT 1 FROM _views", own, " AND late > 0 AND ", has_lateness ? 0 : 1,
               " UNION ALL SELECT 1 FROM _windows", own, " AND window_end < (SELECT min(watermark) FROM _watermarks",
               own, " HAVING count(*) = count(watermark)) - ", rows.keep_ms, " LIMIT 1"),
        [&has_removed](const std::vector<store::Value>&) { has_removed = true; }));
    tables->end_snapshot();
    return has_removed;
}

}  // namespace

Status check_source_has_its_windows(const Context& context, const sql::CreateView& create) {
    if (!create.is_row_view || create.is_refreshed() || create.keep_ms < 0 || create.from_retained) return {};
    const auto present = context.catalog.snapshot();
    const apply::ViewPtr source = present->flow(present->declared_name(create.stream));
    if (source == nullptr || source->as_table == nullptr) return {};
    const record::ViewColumns& rows = *source->as_table->view;
    if (rows.keep_ms < 0 || rows.keep_ms == record::retain_forever_ms || rows.has_sessions) return {};
    if (const apply::ViewPtr old = present->flow(present->declared_name(create.name))) {
        // Apply knows whether an existing rollup of this source would lose anything.
        const bool is_rollup = old->as_table != nullptr && old->as_table->view->bucket_part >= 0;
        if (!create.or_replace || (is_rollup && std::ranges::count(old->sources, source->id) > 0)) return {};
    }
    if (!TRY(may_have_removed_rows(context, *source))) return {};
    const record::StreamPtr stream = present->root_stream(source->name);
    return make_error(Errc::conflict, "the KEEP of ", source->name, rows.has_windows ? " has" : " may have",
                      " removed rows, so the totals of ", create.name,
                      " would lack their events. To count all stored events, group ",
                      stream != nullptr ? stream->name : "the stream", " itself; or replace ", source->name,
                      " without its KEEP, create this rollup, and then add the KEEP again. To start with the rows that "
                      "are left, end the statement with FROM RETAINED");
}

}  // namespace weir::statement
