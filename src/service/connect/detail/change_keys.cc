#include "connect/detail/change_keys.h"

#include "base/crc32c.h"
#include "base/json_cursor.h"
#include "base/wire.h"
#include "record/json_string.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace weir::connect {
namespace {

// Returns the member as it was sent. Empty: `object` lacks it, or is no object.
std::string_view json_member(std::string_view object, std::string_view wanted) {
    JsonCursor cursor(object);
    for (bool has_more = cursor.take('{'); has_more; has_more = cursor.take(',')) {
        const bool is_it = cursor.name() == wanted;
        const std::string_view value = cursor.skip();
        if (is_it) return value;
    }
    return {};
}

// Empty: the event has no key, as after TRUNCATE.
std::string key_of_change(std::string_view event, std::string_view columns) {
    std::string_view row = json_member(event, "after");
    if (!row.starts_with('{')) row = json_member(event, "before");
    std::string key;
    for (WireReader names(columns); names.ok() && !names.at_end();) {
        const std::string_view name = names.bytes(), value = json_member(row, name);
        if (value.empty()) return {};
        record::append_json_string(name, key += key.empty() ? '{' : ',');
        (key += ':') += value;
    }
    return key.empty() ? key : key + '}';
}

}  // namespace

std::string encode_change_key(std::string_view values, const std::vector<std::string>& columns) {
    std::string names, key;
    for (const std::string& column : columns)
        WireWriter(names).bytes(column);
    WireWriter out(key);
    out.u32(crc32c(0, values));
    out.bytes(names);
    return key;
}

void set_change_keys(replica::IngestRequest& request, std::string_view keys, bool partitions) {
    if (keys.empty()) return;
    record::DecodedEvents& events = *request.events;
    const record::Schema& schema = request.stream->schema;
    const bool has_own_keys = schema.partition_by >= 0 || !schema.dedup_key.empty();
    // Those columns were read without the key, so apply must read them again.
    if (!has_own_keys && std::ranges::count(schema.columns, record::ColumnSource::key, &record::Column::source) > 0)
        events.drop_columns();
    WireReader in(keys);
    for (std::size_t row = 0, line = 0; row < events.raw.size() && in.ok(); line++) {
        const std::uint32_t hash = in.u32();
        const std::string_view columns = in.bytes();
        if (events.index[row] != line) continue;  // it was rejected
        if (partitions && events.partition[row] < 0)
            events.partition[row] = static_cast<std::int32_t>(hash % static_cast<std::uint32_t>(schema.partitions));
        if (!has_own_keys) {
            const std::string key = key_of_change(
                std::string_view(request.body).substr(events.raw[row].offset, events.raw[row].size), columns);
            events.key[row] = {static_cast<std::uint32_t>(events.columns.bytes.size()),
                               static_cast<std::uint32_t>(key.size())};
            events.columns.bytes += key;
        }
        row++;
    }
}

}  // namespace weir::connect
