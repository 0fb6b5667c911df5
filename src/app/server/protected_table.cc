#include "server/protected_table.h"

namespace weir::server {

query::ServerTable protected_table(const catalog::Catalog& catalog) {
    const auto rows_within = [&catalog](const sql::StreamScope& scope) {
        const auto visible = catalog::within(catalog.snapshot(), scope);
        query::OwnedRows rows;
        const auto add = [&rows](const record::StreamPtr& relation, const char* kind) {
            if (relation != nullptr && relation->is_protected)
                rows.push_back({query::text_or_null(relation->name), query::text_or_null(kind)});
        };
        for (const auto& stream : visible->streams)
            add(stream.value, stream.value->is_table() ? "table" : "stream");
        for (const auto& flow : visible->views)
            add(flow.value->as_table, "view");
        return rows;
    };
    return {"sys.protected", query::RowsFrom::every_shard, query::typed_columns("name TEXT, kind TEXT"),
            [rows_within] { return rows_within({}); }, rows_within};
}

}  // namespace weir::server
