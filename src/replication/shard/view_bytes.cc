#include "shard/view_bytes.h"

#include "base/limits.h"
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

// Nothing: the view reads more than columns, or its text does not tell.
std::optional<std::vector<std::size_t>> columns_of_view(const apply::Definitions& present, const record::Stream& stream,
                                                        const apply::ViewDefinition& view) {
    const auto statement = sql::stored_view(view.statement);
    if (!statement) return std::nullopt;
    const auto reads =
        sql::flow_reads(statement.value(), [&present](std::string_view name) { return present.source(name); });
    if (!reads) return std::nullopt;
    std::vector<std::size_t> columns;
    for (const sql::ColumnRead& read : reads.value()) {
        if (read.table != stream.name) continue;
        const int found = stream.schema.column(read.column);
        if (found < 0) return std::nullopt;
        const auto column = static_cast<std::size_t>(found);
        if (std::ranges::count(columns, column) == 0) columns.push_back(column);
    }
    return columns;
}

std::vector<std::vector<std::size_t>> columns_of_views(const apply::Definitions& present,
                                                       const record::Stream& stream) {
    std::vector<std::vector<std::size_t>> all;
    for (const auto& named : present.views) {
        const apply::ViewDefinition& view = *named.value;
        // A join also keeps what it finds elsewhere.
        if (view.kind != apply::FlowKind::view || view.sources != std::vector{stream.id}) continue;
        if (auto columns = columns_of_view(present, stream, view)) all.push_back(std::move(*columns));
    }
    return all;
}

// Returns the size of each column's values as a share of the events' size. Admission has no columns of a large request.
std::vector<double> shares_of_columns(const replica::IngestRequest& request, std::int64_t now_ms) {
    const record::Schema& schema = request.stream->schema;
    const std::vector<record::Slice>& events = request.events->raw;
    const std::size_t step = 1 + std::max(events.size() / sampled_events_max, request.body.size() / sampled_bytes_max);
    std::string sample = "[";
    for (std::size_t i = 0; i < events.size(); i += step)
        sample.append(i == 0 ? "" : ",").append(request.body, events[i].offset, events[i].size);
    sample += ']';
    sample.reserve(sample.size() + record::JsonDecoder::padding_bytes);
    record::DecodedEvents decoded;
    record::JsonDecoder().decode(schema, record::BodyShape::json, sample, now_ms, {}, nullptr, decoded,
                                 request.events->reader);
    std::vector<double> shares(schema.columns.size(), 1.0);
    if (decoded.raw.empty() || !decoded.rejected.empty()) return shares;
    for (std::size_t c = 0; c < shares.size(); ++c) {
        std::size_t bytes = record::is_sliced(schema.columns[c].type) ? 0 : decoded.columns.rows * sizeof(std::int64_t);
        for (const record::Slice& value : decoded.columns.columns[c].slice)
            bytes += value.size;
        shares[c] = static_cast<double>(bytes) / static_cast<double>(sample.size());
    }
    return shares;
}

}  // namespace

std::vector<std::uint64_t> ViewBytes::of(const std::shared_ptr<const apply::Definitions>& present,
                                         const replica::IngestRequest& request, std::int64_t now_ms) {
    const record::Stream& stream = *request.stream;
    // A record's key and headers are not in the body.
    if (request.batch || !request.events || !stream.schema.reads_only_value()) return {};
    const record::StreamPtr current = present->stream(stream.name);
    if (current == nullptr || current->id != stream.id || current->version != stream.version) return {};
    if (present != present_) columns_.clear();
    present_ = present;
    const auto [views, is_new] = columns_.try_emplace(stream.id);
    if (is_new) views->second = columns_of_views(*present, stream);
    if (views->second.empty()) return {};
    const std::vector<double> shares = shares_of_columns(request, now_ms);
    std::vector<std::uint64_t> bytes;
    bytes.reserve(views->second.size());
    for (const std::vector<std::size_t>& columns : views->second) {
        double share = 0;
        for (const std::size_t column : columns)
            share += shares[column];
        bytes.push_back(static_cast<std::uint64_t>(share * static_cast<double>(request.body.size())));
    }
    return bytes;
}

}  // namespace weir::shard
