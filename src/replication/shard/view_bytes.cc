#include "shard/view_bytes.h"

#include "base/json_cursor.h"
#include "base/limits.h"
#include "record/batch.h"
#include "record/columns.h"
#include "record/json.h"
#include "sql/flow_reads.h"
#include "sql/view_statements.h"

#include <algorithm>
#include <optional>
#include <string>

namespace weir::shard {
namespace {

constexpr std::size_t sampled_events_max = 1000, sampled_bytes_max = limits::mib;

// Returns nothing if the view reads whole events, or if its statement does not show what it reads.
std::optional<ReadParts> parts_of_view(const apply::Definitions& present, const record::Stream& stream,
                                       const apply::ViewDefinition& view) {
    const auto statement = sql::stored_view(view.statement);
    if (!statement) return std::nullopt;
    const auto reads =
        sql::flow_reads(statement.value(), [&present](std::string_view name) { return present.source(name); });
    if (!reads) return std::nullopt;
    ReadParts parts;
    for (const sql::ColumnRead& read : reads.value()) {
        if (read.table != stream.name) continue;
        const int found = stream.schema.column(read.column);
        if (found < 0) return std::nullopt;
        const auto column = static_cast<std::size_t>(found);
        if (!read.member.empty() && stream.schema.columns[column].path_text == "$")
            parts.members.insert({read.member, read.member.substr(0, read.member.find('.'))});
        else
            parts.columns.insert(column);
    }
    return parts;
}

std::vector<ReadParts> parts_of_views(const apply::Definitions& present, const record::Stream& stream) {
    std::vector<ReadParts> all;
    for (const auto& named : present.views) {
        const apply::ViewDefinition& view = *named.value;
        if (view.kind != apply::FlowKind::view || std::ranges::count(view.sources, stream.id) == 0) continue;
        if (auto parts = parts_of_view(present, stream, view)) all.push_back(std::move(*parts));
    }
    return all;
}

// Some events of a request, evenly spread.
struct Sample {
    std::string json = "[";         // an array of their values
    std::size_t beside_bytes = 0;   // of their keys and headers
    std::size_t request_bytes = 0;  // of all events, uncompressed

    void add(std::string_view value) { json.append(json.size() == 1 ? "" : ",").append(value); }
};

std::size_t sample_step(std::size_t events, std::size_t bytes) {
    return 1 + std::max(events / sampled_events_max, bytes / sampled_bytes_max);
}

Sample sample_of_events(const replica::IngestRequest& request) {
    Sample sample{.request_bytes = request.body.size()};
    const std::vector<record::Slice>& events = request.events->raw;
    for (std::size_t i = 0; i < events.size(); i += sample_step(events.size(), sample.request_bytes))
        sample.add(std::string_view(request.body).substr(events[i].offset, events[i].size));
    sample.json += ']';
    return sample;
}

Result<Sample> sample_of_batch(const replica::IngestRequest& request) {
    record::RecordIterator reader = TRY(
        record::RecordIterator::open(TRY(record::read_batch(request.body)), request.batch->reader.bytes().size() + 1));
    Sample sample{.request_bytes = reader.bytes().size()};
    const std::size_t step = sample_step(static_cast<std::size_t>(request.batch->count), sample.request_bytes);
    record::Record record;
    for (std::size_t i = 0; TRY(reader.next(record)); ++i) {
        if (i % step != 0 || !record.has_value) continue;
        sample.add(record.value);
        sample.beside_bytes += record.key.size() + record.headers.size();
    }
    sample.json += ']';
    return sample;
}

// Returns the size of each column's values, or nothing if an event cannot be read.
std::optional<std::vector<std::size_t>> bytes_of_columns(const record::Schema& schema, std::string json,
                                                         std::int64_t now_ms) {
    json.reserve(json.size() + record::JsonDecoder::padding_bytes);
    record::DecodedEvents decoded;
    record::JsonDecoder().decode(schema, record::BodyShape::json, json, now_ms, {}, nullptr, decoded);
    if (decoded.raw.empty() || !decoded.rejected.empty()) return std::nullopt;
    std::vector<std::size_t> bytes(schema.columns.size());
    for (std::size_t c = 0; c < bytes.size(); ++c) {
        if (!record::is_sliced(schema.columns[c].type)) bytes[c] = decoded.columns.rows * sizeof(std::int64_t);
        for (const record::Slice& value : decoded.columns.columns[c].slice)
            bytes[c] += value.size;
    }
    return bytes;
}

std::map<std::string, std::size_t> bytes_of_members(std::string_view json) {
    std::map<std::string, std::size_t> bytes;
    JsonCursor in(json);
    for (bool goes_on = in.take('['); goes_on && in.take('{'); goes_on = in.take('}') && in.take(','))
        while (const std::optional<std::string_view> name = in.name()) {
            std::size_t& sum = bytes[std::string(*name)];
            sum += in.skip().size();
            if (!in.take(',')) break;
        }
    return bytes;
}

}  // namespace

std::vector<std::uint64_t> ViewBytes::of(const std::shared_ptr<const apply::Definitions>& present,
                                         const replica::IngestRequest& request, std::int64_t now_ms) {
    const record::Stream& stream = *request.stream;
    if (!request.batch && !request.events) return {};
    const record::StreamPtr current = present->stream(stream.name);
    if (current == nullptr || current->id != stream.id || current->version != stream.version) return {};
    if (present != present_) parts_.clear();
    present_ = present;
    const auto [views, is_new] = parts_.try_emplace(stream.id);
    if (is_new) views->second = parts_of_views(*present, stream);
    if (views->second.empty()) return {};
    const Result<Sample> sampled = request.batch ? sample_of_batch(request) : sample_of_events(request);
    if (!sampled) return {};
    const Sample& sample = sampled.value();
    const auto columns = bytes_of_columns(stream.schema, sample.json, now_ms);
    if (!columns) return {};
    std::map<std::string, std::size_t> members = bytes_of_members(sample.json);
    std::vector<std::uint64_t> bytes;
    bytes.reserve(views->second.size());
    for (const ReadParts& parts : views->second) {
        std::uint64_t read_bytes = sample.beside_bytes;
        for (const std::size_t column : parts.columns)
            read_bytes += (*columns)[column];
        for (const std::string& member : parts.members)
            read_bytes += members[member];
        bytes.push_back(read_bytes * sample.request_bytes / (sample.json.size() + sample.beside_bytes));
    }
    return bytes;
}

}  // namespace weir::shard
