#include "statement/public_keys.h"

#include "catalog/public_streams.h"
#include "cluster/shard_calls.h"
#include "statement/detail/run.h"
#include "statement/execute.h"

#include <string>

namespace weir::statement {

Status check_public_key(const Context& context, const auth::Caller& caller, const sql::StreamScope& streams) {
    std::string unlimited;
    const auto present = context.catalog.snapshot();
    for (const auto& [name, stream] : present->streams)
        if (streams.has(name) && catalog::grows_without_limit(*stream)) unlimited = name;
    if (unlimited.empty() && cluster::is_sharded(context.shards)) {
        EachRow rows([&](const std::vector<store::Value>& row) {
            if (streams.has(row.at(0).text)) unlimited = row.at(0).text;
        });
        const Request request{.text =
                                  "SELECT stream FROM sys.retention WHERE kind = 'stream' AND coalesce(retain_ms, "
                                  "max_bytes, min_ms) IS NULL",
                              .arrived_us = context.clock.monotonic_us(),
                              .committed = context.catalog.home().committed(),
                              .pool = &context.own_queries};
        TRY(execute(context, caller, request, rows).summary);
    }
    if (unlimited.empty()) return {};
    return make_error(Errc::conflict, "anybody can send events with a public key, and ",
                      catalog::unlimited_growth_text(unlimited));
}

}  // namespace weir::statement
