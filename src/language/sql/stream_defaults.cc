#include "sql/stream_defaults.h"

#include "base/check.h"
#include "record/time.h"
#include "sql/settle_stream.h"
#include "sql/topic.h"

#include <algorithm>
#include <utility>

namespace weir::sql {
namespace {

void set_omitted_partitions(CreateStream& stream, std::int32_t count) {
    CHECK(count > 0);
    if (stream.has_max_per_partition && stream.retain_bytes >= 0)
        stream.retain_bytes = stream.retain_bytes / stream.schema.partitions * count;
    stream.schema.partitions = count;
}

}  // namespace

Status take_defaults(CreateStream& statement, std::optional<std::int64_t> setting_ms) {
    if (statement.query) return {};
    const CreateStream::Omitted omitted = std::exchange(statement.omitted, {});
    if (statement.is_table) return {};
    record::Schema& schema = statement.schema;
    if (omitted.partitions) set_omitted_partitions(statement, 1);
    if (omitted.clocks && schema.event_time >= 0) schema.trusts_clocks = false;
    if (omitted.retain && !only_compacts(schema))
        statement.retain_ms = std::max(stream_retain_ms(setting_ms), schema.lenient ? 0 : schema.dedup_within_ms);
    return check_retention(statement);
}

void keep_stored_clauses(CreateStream& statement, const CreateStream& stored) {
    const CreateStream::Omitted omitted = std::exchange(statement.omitted, {});
    record::Schema& schema = statement.schema;
    if (omitted.partitions) set_omitted_partitions(statement, stored.schema.partitions);
    if (omitted.clocks && (schema.event_time >= 0 || statement.query))
        schema.trusts_clocks = stored.schema.trusts_clocks;
    if (only_compacts(schema)) return;
    if (omitted.retain) statement.retain_ms = stored.retain_ms;
    if (omitted.max) statement.retain_bytes = stored.retain_bytes;
    if (!omitted.min) return;
    statement.retain_min_ms = stored.retain_min_ms;
    drop_needless_min(statement);
}

Status check_retention(const CreateStream& statement) {
    if (ids_outlive_events(statement) && !statement.schema.lenient)
        return make_error(Errc::invalid_argument, "DEDUP WITHIN ",
                          record::format_duration(statement.schema.dedup_within_ms), " may not exceed RETAIN ",
                          record::format_duration(statement.retain_ms), ", which ", statement.name,
                          " has now: add a longer RETAIN");
    return check_retain_min(statement);
}

void drop_needless_min(CreateStream& stream) {
    if (stream.retain_min_ms >= stream.retain_ms || stream.schema.needs_keys()) stream.retain_min_ms = -1;
}

}  // namespace weir::sql
