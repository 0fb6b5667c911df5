#include "connect/detail/left_out.h"

#include "base/text.h"
#include "query/sampled_fields.h"
#include "record/event_fields.h"
#include "record/path.h"
#include "store/reader.h"

#include <algorithm>

namespace weir::connect {
namespace {

bool has_member(const record::Column& column, const std::vector<record::PathStep>& member) {
    return std::ranges::any_of(column.paths(), [&member](const record::ColumnPath& path) {
        return path.steps.size() <= member.size() && std::equal(path.steps.begin(), path.steps.end(), member.begin());
    });
}

bool is_without_column(const record::Schema& schema, const query::SampledField& field) {
    const auto no_column = [&schema](const auto& has_it) { return std::ranges::none_of(schema.columns, has_it); };
    if (const auto member = record::parse_path(field.path))
        return !field.type.empty() &&
               no_column([&member](const record::Column& column) { return has_member(column, member.value()); });
    if (field.name.starts_with(record::header_prefix))
        return no_column([&field](const record::Column& column) {
            return column.source == record::ColumnSource::header &&
                   column.header == field.name.substr(record::header_prefix.size());
        });
    // Other fields, such as key=value pairs, are parts of a member's text. `_key` is not lost if the server has
    // computed it from the stream's columns.
    return field.name == "_key" && schema.partition_by < 0 && schema.dedup_key.empty() &&
           no_column([](const record::Column& column) { return column.source == record::ColumnSource::key; });
}

Result<std::vector<query::SampledField>> sample_of(const Parts& parts, ObjectId stream) {
    const auto reader =
        TRY(store::Reader::open(parts.catalog.home().data_dir() + "/view.db", [] { return std::int64_t{0}; }));
    TRY(reader->begin_snapshot());
    auto fields = query::sampled_fields(*reader, stream);
    reader->end_snapshot();
    return fields;
}

}  // namespace

std::vector<std::string> left_out_fields(const Parts& parts, const Definition& sink) {
    if (sink.said.is_source || sink.is_keyed || sink.said.is_lossless || parts.is_trial) return {};
    const record::StreamPtr stream = parts.catalog.snapshot()->stream(sink.said.relation);
    const auto connections = parts.connections();
    const connection::Connection* const to = connections->find(sink.said.connection);
    if (stream == nullptr || stream->id.packed() != sink.relation_id || to == nullptr ||
        sink.traits(to->kind).reads_events || parts.catalog.home().disk_hangs())
        return {};
    const auto sample = sample_of(parts, stream->id);
    if (!sample) return {};
    std::vector<std::string> names;
    for (const query::SampledField& field : sample.value())
        if (is_without_column(stream->schema, field)) names.push_back(field.name);
    return names;
}

std::vector<std::string> warnings_of_left_out(const Parts& parts, const Definition& sink) {
    constexpr std::size_t named_max = 10;
    std::vector<std::string> names = left_out_fields(parts, sink);
    if (names.empty()) return {};
    const std::size_t more = names.size() - std::min(names.size(), named_max);
    names.resize(names.size() - more);
    return {concat("this sink writes only the columns of ", sink.said.relation, ", so it leaves out ",
                   join_with(names, ", "), more == 0 ? "" : concat(" and ", more, " more (see sys.sinks)"),
                   ". These are lost once the events expire. To keep them, add columns for them, or use a sink of "
                   "files with LOSSLESS")};
}

}  // namespace weir::connect
