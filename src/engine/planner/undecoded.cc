#include "planner/undecoded.h"

#include "base/wire.h"

#include <algorithm>
#include <utility>

namespace weir::apply {

bool affects_all_readers(const record::Schema& schema, const record::Column& column) {
    const int index = schema.column(column.name);
    return index == schema.event_time || index == schema.event_clock || std::ranges::count(schema.dedup_key, index) > 0;
}

UndecodedCause cause_of(const Undecoded& records, const StreamBinding& binding, const ObjectMap& objects) {
    if (records.is_invalid) return UndecodedCause::invalid;
    if (binding.find(records.id) != nullptr) return UndecodedCause::late_schema;
    const bool is_known = objects.contains({schema_kind_name, std::to_string(records.id)});
    return is_known ? UndecodedCause::other_subject : UndecodedCause::unknown_id;
}

log::ObjectPut schema_command(const record::Stream& stream, const sql::AlterStream::SchemaStep& step,
                              const log::Author& author) {
    std::string bytes;
    WireWriter out(bytes);
    out.u8(static_cast<std::uint8_t>(step.kind));
    out.u32(stream.version);
    out.bytes(author.key);
    out.bytes(author.text);
    out.u8(step.is_counted ? 1 : 0);
    out.u8(step.uses_any_subject ? 1 : 0);
    for (const auto& [id, records] : step.counted) {
        out.i64(id);
        out.i64(records);
    }
    return {stream_schemas_kind_name, StreamBinding::name_of(stream.id).second, {std::move(bytes)}};
}

}  // namespace weir::apply
