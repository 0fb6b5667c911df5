// Counts the records that a stream cannot decode, and applies DECODE AGAIN and ACCEPT SCHEMA CHANGES
// (planner/undecoded.h).
#include "apply/applier.h"
#include "apply/detail/state.h"
#include "base/format_rules.h"
#include "base/number_text.h"
#include "base/wire.h"
#include "planner/schema_columns.h"
#include "planner/undecoded.h"
#include "record/batch.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace weir::apply {
namespace {

using SchemaStep = sql::AlterStream::SchemaStep;

Undecoded& undecoded_with(StreamBinding& binding, std::int32_t id, bool is_invalid, std::int64_t now_ms) {
    std::vector<Undecoded>& all = binding.undecoded;
    for (Undecoded& one : all)
        if (one.id == 0 || (one.id == id && one.is_invalid == is_invalid)) return one;
    const bool is_full = all.size() == undecoded_ids_max;
    return all.emplace_back(Undecoded{is_full ? 0 : id, is_invalid && !is_full, 0, now_ms});
}

// A query has counted these. It may not have seen the newest records, so it never lowers a count.
void add_counted(const SchemaStep& step, const std::vector<std::int64_t>& ends, std::int64_t now_ms,
                 StreamBinding& binding) {
    for (const auto& [id, records] : step.counted) {
        const StreamBinding::Version* const version = binding.find(id);
        Undecoded& known = undecoded_with(binding, id, version != nullptr && version->from.empty(), now_ms);
        if (records > known.records) binding.undecoded_ends = ends;
        known.records = std::max(known.records, records);
    }
}

// The flows that have read NULL for undecoded records stay incomplete when the stream no longer is.
void mark_readers_of_values(const Definitions& present, const record::Stream& stream, ColumnMisfit::Kind kind,
                            std::int64_t since_ms, StreamBinding& binding) {
    std::set<ObjectId> skipped;
    for (const auto& named : present.views)
        if (named.value->traits().is_recomputed) skipped.insert(named.value->id);
    for (const ColumnMisfit& misfit : binding.misfits)
        if (misfit.kind == kind) skipped.insert(misfit.flows.begin(), misfit.flows.end());
    for (const record::Column& column : stream.schema.columns) {
        if (!column.needs_value()) continue;
        ColumnMisfit misfit{
            .column = column.number, .kind = kind, .state = ColumnMisfit::State::mended, .since_ms = since_ms};
        for (const ObjectId flow : readers_of_column(present, stream, column.name))
            if (skipped.insert(flow).second) misfit.flows.push_back(flow);
        if (!misfit.flows.empty()) binding.misfits.push_back(std::move(misfit));
        if (affects_all_readers(stream.schema, column) &&
            std::ranges::count(binding.misfits, ColumnMisfit::Kind::unplaced, &ColumnMisfit::kind) == 0)
            binding.misfits.push_back({.column = column.number,
                                       .kind = ColumnMisfit::Kind::unplaced,
                                       .state = ColumnMisfit::State::mended,
                                       .since_ms = since_ms});
    }
}

// Returns a subject for each id that undecoded records have, and that the stream lacks.
std::vector<std::string> subjects_of_undecoded(const StreamBinding& binding, const ObjectMap& objects) {
    std::set<std::int32_t> ids;
    for (const Undecoded& records : binding.undecoded)
        if (binding.find(records.id) == nullptr) ids.insert(records.id);
    std::vector<std::string> subjects;
    for (const auto& [name, object] : objects_of(objects, *find_catalog_kind(subject_kind_name))) {
        std::size_t found = 0;
        for (const SubjectVersion& version : Subject::of(object).versions)
            found += ids.erase(version.id);
        if (found > 0) subjects.emplace_back(name);
    }
    return subjects;
}

}  // namespace

Status Applier::count_undecoded(const Stream& stream, const log::BatchSection& section, std::int64_t append_ms) {
    const record::Schema& schema = stream.def->schema;
    if (format() < since::undecoded_counts || !schema.keeps_all() || section.stream.is_null() || section.partition < 0)
        return {};
    const auto batch = record::read_batch(section.batch);
    if (!batch || (batch.value().header.attributes & record::undecoded_bit) == 0) return {};
    auto records = TRY(record::RecordIterator::open(batch.value(), limits::batch_bytes_max));
    std::map<std::pair<std::int32_t, bool>, std::int64_t> found;
    std::string json;
    for (record::Record one; TRY(records.next(one));) {
        const record::Decoding result = record::try_decoding(schema.registered.get(), one.value, json);
        if (result != record::Decoding::fine)
            ++found[{record::schema_id_of(one.value), result == record::Decoding::invalid}];
    }
    if (found.empty()) return {};
    StreamBinding binding = StreamBinding::of(objects_.all(), section.stream);
    for (const auto& [key, count] : found)
        undecoded_with(binding, key.first, key.second, append_ms).records += count;
    binding.undecoded_ends.resize(stream.partitions.size());
    const auto partition = static_cast<std::size_t>(section.partition);
    binding.undecoded_ends[partition] = stream.partitions[partition]->end_offset();
    return change_objects(objects_.put(binding.put(section.stream), append_ms));
}

Status Applier::expire_undecoded(ObjectId id, std::int64_t append_ms) {
    StreamBinding binding = StreamBinding::of(objects_.all(), id);
    if (binding.undecoded.empty()) return {};
    const Stream& stream = *streams_.at(id);
    for (std::size_t p = 0; p < std::min(binding.undecoded_ends.size(), stream.partitions.size()); ++p)
        if (stream.partitions[p]->start_offset() < binding.undecoded_ends[p]) return {};
    mark_readers_of_values(present_, *stream.def, ColumnMisfit::Kind::expired, binding.undecoded[0].since_ms, binding);
    binding.undecoded.clear();
    return change_objects(objects_.put(binding.put(id), append_ms));
}

Status Applier::run_schema_command(const log::ObjectPut& put, std::int64_t append_ms) {
    const auto found = streams_.find(ObjectId::from_packed(leading_number<std::uint64_t>(put.name)));
    if (found == streams_.end() || put.body.empty()) return Error{Errc::not_found, "the stream was dropped"};
    Stream& stream = *found->second;
    const record::StreamPtr def = stream.def;
    WireReader in(put.body[0]);
    SchemaStep step{static_cast<SchemaStep::Kind>(in.u8())};
    if (in.u32() != def->version)
        return make_error(Errc::conflict, def->name,
                          " or its schema was changed at the same time: check it, then send the statement again");
    const log::Author author{std::string(in.bytes()), std::string(in.bytes())};
    step.is_counted = in.u8() != 0;
    step.uses_any_subject = in.u8() != 0;
    while (in.ok() && !in.at_end())
        step.counted.push_back({static_cast<std::int32_t>(in.i64()), in.i64()});
    // How far a build is differs between replicas.
    for (const View* reader : stream.views)
        if (reader->build && step.kind == SchemaStep::Kind::decode)
            return make_error(Errc::building, reader->name,
                              " is being built: send the statement again when it is live");

    StreamBinding binding = StreamBinding::of(objects_.all(), def->id);
    std::vector<std::int64_t> ends;
    ends.reserve(stream.partitions.size());
    for (const auto& partition : stream.partitions)
        ends.push_back(partition->end_offset());
    add_counted(step, ends, append_ms, binding);
    if (step.kind == SchemaStep::Kind::accept) {
        binding.changes.clear();
        binding.undecoded.clear();
        std::erase_if(binding.misfits, [](const auto& one) { return one.state != ColumnMisfit::State::waiting; });
    }
    TRY(change_objects(objects_.put(binding.put(def->id), append_ms)));
    if (step.kind != SchemaStep::Kind::count) record_change(def->id, def->name, author);
    if (step.kind != SchemaStep::Kind::decode) return {};
    if (step.uses_any_subject) TRY(bind_schemas(stream, append_ms, subjects_of_undecoded(binding, objects_.all())));
    return decode_again(stream, step.is_counted, append_ms);
}

// All versions apply from the first offset. A new revision makes the column files outdated.
Status Applier::decode_again(Stream& stream, bool is_counted, std::int64_t append_ms) {
    const record::StreamPtr def = stream.def;
    const StreamBinding before = StreamBinding::of(objects_.all(), def->id);
    StreamBinding binding = before;
    bool changes_values = false;
    for (StreamBinding::Version& version : binding.versions) {
        if (std::exchange(version.from, {}).empty()) continue;
        const auto is_decoded = [&version](const Undecoded& one) { return one.id == version.id && !one.is_invalid; };
        const bool may_have_others = !is_counted || before.undecoded.size() > undecoded_ids_max;
        changes_values = std::erase_if(binding.undecoded, is_decoded) > 0 || may_have_others || changes_values;
    }
    if (!changes_values) return {};
    if (is_counted) std::erase_if(binding.undecoded, [](const Undecoded& one) { return one.id == 0; });
    mark_readers_of_values(present_, *def, ColumnMisfit::Kind::undecoded,
                           before.undecoded.empty() ? append_ms : before.undecoded[0].since_ms, binding);
    sql::CreateStream next = TRY(stored_stream(def->name, def->statement));
    ++next.schema.revision;
    TRY(change_objects(objects_.put(binding.put(def->id), append_ms)));
    Status altered = alter_stream(stream, {def->id, def->version + 1, def->name, sql::definition(std::move(next))});
    if (stream.def == def) TRY(change_objects(objects_.put(before.put(def->id), append_ms)));
    if (!altered) return altered;
    for (View* reader : stream.views) {  // `weir doctor` cannot compute what they have read
        reader->history.was_replaced = reader->changed = true;
        reader->has_one_delay = false;
    }
    return {};
}

}  // namespace weir::apply
