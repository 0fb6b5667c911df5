#include "server/protected_table.h"

#include "binder/tokens.h"
#include "planner/protection.h"

namespace weir::server {

query::ServerTable protected_table(const catalog::Catalog& catalog) {
    const auto rows_within = [&catalog](const sql::StreamScope& scope) {
        const auto visible = catalog::within(catalog.snapshot(), scope);
        query::OwnedRows rows;
        const std::vector<apply::GuardedInput> guarded = apply::guarded_inputs(*visible);
        const auto add = [&](const record::StreamPtr& relation, const char* kind) {
            if (relation == nullptr || !relation->is_protected) return;
            std::string inputs;
            for (const apply::GuardedInput& input : guarded)
                if (input.guard == relation)
                    append_all(inputs, inputs.empty() ? "" : ", ", sql::quoted_name(input.name));
            rows.push_back(
                {query::text_or_null(relation->name), query::text_or_null(kind), query::text_or_null(inputs)});
        };
        for (const auto& stream : visible->streams)
            add(stream.value, stream.value->is_table() ? "table" : "stream");
        for (const auto& flow : visible->views)
            add(flow.value->as_table, "view");
        return rows;
    };
    return {"sys.protected", query::RowsFrom::every_shard, query::typed_columns("name TEXT, kind TEXT, inputs TEXT"),
            [rows_within] { return rows_within({}); }, rows_within};
}

}  // namespace weir::server
