#include "query/id_look_up.h"

#include "base/limits.h"
#include "definitions/tables.h"
#include "query/explain.h"
#include "query/partition_reads.h"
#include "record/batch.h"
#include "record/identity.h"
#include "record/json.h"

#include <algorithm>
#include <bit>

namespace weir::query {
namespace {

using dedup::Place;
using record::Fingerprint;

// Beyond these a scan serves.
constexpr std::size_t ids_max = 65'536;                      // of one scan ...
constexpr std::uint64_t pages_max = 20'000;                  // ... and what it reads of runs
constexpr std::size_t runs_max = 2'000;                      // open files ...
constexpr std::size_t fences_bytes_max = 128 * limits::mib;  // ... and their fences: of 2.8 billion events
constexpr std::int64_t unknown_events_max = 1'000'000;       // whose ids are kept in memory, for later look-ups
// Events that are this close are read at once: to go to another place of the log costs as much as so many more.
constexpr std::int64_t close_offsets = 1'000;

// `out` ascends, and takes [from, to) of the piece at its end.
void add_piece(std::vector<Piece>& out, const Piece& whole, std::int64_t from, std::int64_t to) {
    if (from >= to) return;
    const bool is_close = !out.empty() && out.back().partition.partition == whole.partition.partition &&
                          from - out.back().to <= close_offsets;
    if (is_close)
        out.back().to = std::max(out.back().to, to);
    else
        out.push_back({whole.partition, from, to});
}

// The index knows no tombstones, so it cannot find all events by a key that a tombstone can have.
std::vector<int> indexed_key(const record::Schema& schema) {
    const auto is_in_tombstones = [&schema](int c) {
        return c == schema.event_time ||
               schema.columns[static_cast<std::size_t>(c)].source != record::ColumnSource::value;
    };
    if (schema.may_have_tombstones() && std::ranges::all_of(schema.dedup_key, is_in_tombstones)) return {};
    return schema.dedup_key;
}

}  // namespace

IdLookUp::IdLookUp(const StreamTableParts& parts)
    : parts_(parts),
      key_(indexed_key(parts.stream->schema)),
      finder_(*parts.disk, apply::stream_dir(parts.shard_dir, parts.stream->id) + "/dedup", parts.known_ids.runs),
      known_(parts.known_ids.partitions) {
    std::size_t fences = 0;
    for (const dedup::RunState& run : parts.known_ids.runs)
        fences += dedup::fences_bytes(run.count);
    // To SQLite the texts 1 and 1.0 are equal in a JSON column, which has a number's affinity.
    const bool has_json = std::ranges::any_of(key_, [&](int column) {
        return parts.stream->schema.columns[static_cast<std::size_t>(column)].type == record::ColumnType::json;
    });
    if (has_json || fences > fences_bytes_max || parts.known_ids.runs.size() > runs_max) key_.clear();
}

std::optional<std::vector<Fingerprint>> IdLookUp::ids_of(const std::vector<store::Constraint>& constraints) const {
    if (key_.empty()) return std::nullopt;
    std::vector<std::string> keys(1);
    for (const int column : key_) {
        const auto bound = std::ranges::find_if(constraints, [&](const store::Constraint& constraint) {
            return constraint.column == column &&
                   (constraint.op == store::Comparison::eq || constraint.op == store::Comparison::one_of);
        });
        if (bound == constraints.end()) return std::nullopt;
        const std::vector<store::Value> values =
            bound->op == store::Comparison::eq ? std::vector<store::Value>{bound->value} : bound->values;
        if (keys.size() * values.size() > ids_max) return std::nullopt;
        const record::ColumnType type = parts_.stream->schema.columns[static_cast<std::size_t>(column)].type;
        const auto is_empty = [](const store::Value& value) { return value.text.empty(); };
        if (parts_.stream->schema.lenient && std::ranges::any_of(values, is_empty)) return std::nullopt;  // no id
        std::vector<std::string> longer;
        for (const std::string& key : keys) {
            for (const store::Value& value : values) {
                std::string& typed = longer.emplace_back(key);
                if (record::is_sliced(type))
                    record::append_key(typed, type, value.text);
                else if (type == record::ColumnType::real)
                    record::append_key(typed, type, std::bit_cast<std::int64_t>(value.real));
                else
                    record::append_key(typed, type, value.integer);
            }
        }
        keys = std::move(longer);
    }
    std::vector<Fingerprint> ids;
    ids.reserve(keys.size());
    for (const std::string& key : keys) {
        if (!record::is_key(key, key_.size())) return std::nullopt;  // events without an id are in no index
        ids.push_back(record::look_up_fingerprint(parts_.fingerprint_key, parts_.stream->schema, key));
    }
    return ids;
}

dedup::KnownIds::Offsets IdLookUp::known_in(PartitionNo partition) const {
    const auto p = static_cast<std::size_t>(partition);
    return p < known_.size() ? known_[p] : dedup::KnownIds::Offsets{};
}

Result<bool> IdLookUp::cut(std::vector<Piece>& pieces, const std::vector<Fingerprint>& ids) {
    if (finder_.pages_for(ids.size()) > pages_max) return false;
    auto found = finder_.find(ids);
    // If a run is damaged or has gone, the log still has all events.
    if (!found && dedup::is_damage(found.error())) return false;
    std::vector<Place> places = TRY(std::move(found));
    if (++look_ups_ == 2) TRY(read_unknown());
    if (!unknown_.empty()) {
        for (const Fingerprint& id : ids)
            for (auto at = std::ranges::lower_bound(unknown_, id, {}, [](const auto& entry) { return entry.first; });
                 at != unknown_.end() && at->first == id; ++at)
                places.push_back(at->second);
        std::ranges::sort(places, {}, &Place::packed);
    }
    std::vector<Piece> left;
    auto place = places.begin();
    for (const Piece& piece : pieces) {
        const dedup::KnownIds::Offsets known = known_in(piece.partition.partition);
        add_piece(left, piece, piece.from, std::min(piece.to, known.from));
        const std::int64_t from = std::max(piece.from, known.from), to = std::min(piece.to, known.to);
        for (; place != places.end() && place->packed < Place::of(piece.partition.partition, to).packed; ++place)
            if (place->packed >= Place::of(piece.partition.partition, from).packed)
                add_piece(left, piece, place->offset(), place->offset() + 1);
        add_piece(left, piece, std::max(piece.from, known.to), piece.to);
    }
    pieces = std::move(left);
    return true;
}

std::int64_t IdLookUp::unknown_events(const std::vector<Piece>& pieces) const {
    std::int64_t events = 0;
    for (const Piece& piece : pieces) {
        const dedup::KnownIds::Offsets known = known_in(piece.partition.partition);
        const std::int64_t from = std::max(piece.from, known.from), to = std::min(piece.to, known.to);
        events += piece.to - piece.from - std::max<std::int64_t>(to - from, 0);
    }
    return events;
}

std::string IdLookUp::describe(std::size_t ids, const std::vector<Piece>& pieces) const {
    if (parts_.known_ids.partitions.empty() || finder_.pages_for(ids) > pages_max) return {};
    std::string out;
    for (const int column : key_)
        out += (out.empty() ? "" : ", ") + parts_.stream->schema.columns[static_cast<std::size_t>(column)].name;
    append_all(out, " by the dedup index (", counted(static_cast<std::int64_t>(ids), "id"), ", ",
               counted(std::ssize(parts_.known_ids.runs), "run"), ")");
    const std::int64_t unknown = unknown_events(pieces);
    if (unknown == 0) return out;
    return concat(out, ", and at most ", unknown, " events that it does not know yet");
}

// From here on the ids of all events are known: from runs, or from memory.
Status IdLookUp::read_unknown() {
    std::vector<Piece> all;
    for (const PartitionBound& partition : parts_.partitions)
        all.push_back({partition, partition.bound.start_offset, partition.bound.end_offset});
    if (unknown_events(all) > unknown_events_max) return {};
    std::vector<dedup::KnownIds::Offsets> known(static_cast<std::size_t>(parts_.stream->schema.partitions));
    for (const Piece& piece : all) {
        const dedup::KnownIds::Offsets present = known_in(piece.partition.partition);
        TRY(read_ids({piece.partition, piece.from, std::min(piece.to, present.from)}));
        TRY(read_ids({piece.partition, std::max(piece.from, present.to), piece.to}));
        known[static_cast<std::size_t>(piece.partition.partition)] = {piece.from, piece.to};
    }
    std::ranges::sort(unknown_, {}, [](const auto& entry) { return entry.first; });
    known_ = std::move(known);
    return {};
}

Status IdLookUp::read_ids(const Piece& piece) {
    if (piece.from >= piece.to) return {};
    const record::Schema& schema = parts_.stream->schema;
    std::vector<bool> wanted(schema.columns.size());
    for (const int column : key_)
        wanted[static_cast<std::size_t>(column)] = true;
    const PartitionNo partition = piece.partition.partition;
    const std::string dir = apply::partition_dir(parts_.shard_dir, parts_.stream->id, partition);
    auto log = TRY(PartitionRecords::open(*parts_.disk, dir, piece.partition.bound, {piece.from, piece.to}));
    record::JsonDecoder decoder;
    record::ColumnBatch columns;
    std::string typed;
    for (std::int64_t at = piece.from; const auto* record = TRY(log.first_in(at, piece.to)); at = record->offset + 1) {
        columns.reset(schema);
        decoder.decode_wanted(schema, record::stored_event(*record, partition), wanted, columns);
        if (!record::typed_key(schema, columns, 0, typed)) continue;
        unknown_.emplace_back(record::look_up_fingerprint(parts_.fingerprint_key, schema, typed),
                              Place::of(partition, record->offset));
    }
    return {};
}

}  // namespace weir::query
