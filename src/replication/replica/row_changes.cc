#include "replica/row_changes.h"

#include "record/fingerprint.h"

#include <algorithm>
#include <string>
#include <utility>

namespace weir::replica {

std::uint64_t row_key_hash(const record::Stream& table, const record::DecodedEvents& events, std::size_t row) {
    if (!events.has_columns()) return events.fingerprint[row].lo;
    std::string key;
    for (const int place : table.primary_key) {
        const auto column = static_cast<std::size_t>(place);
        const record::ColumnType type = table.schema.columns[column].type;
        // One JSON key can have several spellings, and so has a REAL zero.
        if (type == record::ColumnType::json || events.columns.columns[column].present[row] == 0) continue;
        if (record::is_sliced(type))
            record::append_key(key, type, events.columns.text(column, row));
        else if (type != record::ColumnType::real || events.columns.real(column, row) != 0)
            record::append_key(key, type, events.columns.columns[column].number[row]);
    }
    return record::fingerprint({table.id.packed()}, key).lo;
}

void RowChanges::note(const record::Stream& table, const record::DecodedEvents* events, LogIndex index,
                      std::int64_t now_us) {
    Table& state = tables_[table.id];
    state.changed = index;
    if (now_us > state.watched_until_us || events == nullptr || events->raw.empty() ||
        events->raw.size() > generation_keys) {
        state.unlisted = index;
        return;
    }
    if (newer_.size() + events->raw.size() > generation_keys) {
        unlisted_ = std::max(unlisted_, std::exchange(older_end_, index));
        older_ = std::exchange(newer_, {});
    }
    for (std::size_t row = 0; row < events->raw.size(); ++row) {
        const std::uint64_t hash = row_key_hash(table, *events, row);
        (hash == 0 ? state.unlisted : newer_[hash]) = index;
    }
}

LogIndex RowChanges::last_change(const record::Stream& table, const record::DecodedEvents& events,
                                 std::int64_t now_us) {
    Table& state = tables_[table.id];
    state.watched_until_us = now_us + watch_us;
    LogIndex last = std::max(unlisted_, state.unlisted);
    for (std::size_t row = 0; row < events.raw.size(); ++row) {
        const std::uint64_t hash = row_key_hash(table, events, row);
        if (hash == 0) return std::max(last, state.changed);
        for (const Keys* keys : {&newer_, &older_})
            if (const auto found = keys->find(hash); found != keys->end()) last = std::max(last, found->second);
    }
    return last;
}

}  // namespace weir::replica
