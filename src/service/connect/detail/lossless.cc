#include "connect/detail/lossless.h"

#include "adapters/record_lines.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "definitions/sink_holds.h"
#include "query/events.h"

#include <algorithm>
#include <memory>

namespace weir::connect {
namespace {

using Start = sql::ChangeConnector::From;

// Counts the offsets that the sink has not passed, of events that arrived before `before_ms`. That includes deleted
// events, which only a read of all segments could tell apart.
Result<std::int64_t> count_unwritten(const Parts& parts, const Definition& sink, const Progress& progress,
                                     std::int64_t before_ms) {
    query::EventQuery walk;
    walk.shard_dir = parts.catalog.home().data_dir();
    walk.stream = ObjectId::from_packed(sink.relation_id);
    walk.from = query::EventQuery::From::cursor;
    walk.limit = UINT32_MAX;
    walk.cursor = {walk.stream.shard, LogIndex(sink.said.from == Start::now ? sink.index + 1 : 0), 0, sink.log};
    if (progress.start) walk.cursor = TRY(query::Cursor::parse(progress.position.cursor));
    const std::int64_t from_ms = sink.said.from == Start::time ? sink.said.from_ms : INT64_MIN;
    const auto events = TRY(query::EventReader::open(parts.disk, walk.shard_dir));
    std::int64_t count = 0;
    for (bool is_at_end = false; !is_at_end;) {
        const query::EventPlan plan = TRY(events->plan(walk));
        for (const query::PlannedBatch& batch : plan.batches)
            if (batch.append_time_ms >= from_ms && batch.append_time_ms < before_ms)
                count += batch.to_offset - batch.from_offset;
        walk.cursor = plan.page.next;
        walk.at = plan.page.at;
        is_at_end = plan.page.at_end || (!plan.batches.empty() && plan.batches.back().append_time_ms >= before_ms);
    }
    return count;
}

Result<std::vector<std::string>> warnings_of_skip(const Parts& parts, const Definition& sink,
                                                  const Progress& progress) {
    const auto reader =
        TRY(store::Reader::open(parts.catalog.home().data_dir() + "/view.db", [] { return std::int64_t{0}; }));
    if (const std::int64_t removed = TRY(count_removed(*reader, sink, progress)); removed > 0)
        return std::vector{concat("sink ", sink.said.name, " gives up ", people_count_of(removed, "event"),
                                  " that the stream lost before the sink could write them")};
    if (progress.error.empty() || sink.file_format() == adapters::FileFormat::records)
        return std::vector<std::string>();
    return std::vector{concat("if sink ", sink.said.name,
                              " waits at a row that its target refuses, it gives up that event. The event becomes a "
                              "dead letter, and RETAIN and MAX no longer wait for it")};
}

}  // namespace

Status check_lossless_clauses(const Definition& sink, bool has_files) {
    if (!sink.said.is_lossless && sink.said.held_bytes_max > 0)
        return Error{Errc::invalid_argument, "MAX HELD is only for a sink with LOSSLESS"};
    if (!sink.said.is_lossless || (has_files && sink.file_format() != adapters::FileFormat::ndjson)) return {};
    return Error{Errc::invalid_argument, "LOSSLESS is for a sink of files with FORMAT RECORDS, PARQUET or ICEBERG"};
}

Status check_lossless_stream(const Definition& sink, const record::Stream* stream) {
    if (!sink.said.is_lossless) return {};
    const std::string& name = sink.said.relation;
    if (stream == nullptr || stream->is_table() || stream->is_derived)
        return make_error(Errc::unsupported, "LOSSLESS is for a stream that events are sent to, and ", name,
                          " is a table, a view or a derived stream. Use the stream that it reads, or leave LOSSLESS "
                          "out");
    if (stream->schema.needs_keys())
        return make_error(Errc::unsupported, name,
                          " is compacted, and compaction does not wait for a sink. Leave LOSSLESS out, or set its "
                          "cleanup.policy to delete");
    for (const char* const column : adapters::record_column_names)
        if (sink.file_format() != adapters::FileFormat::records && stream->schema.column(column) >= 0)
            return make_error(Errc::unsupported, "LOSSLESS adds the column ", column, " to the files, and ", name,
                              " has one of that name. Rename it and create the sink again, or use FORMAT RECORDS");
    return {};
}

std::vector<std::string> warnings_of_lossless_format(const Definition& sink) {
    if (!sink.said.is_lossless || !sink.said.format.empty()) return {};
    return {
        "without FORMAT, this sink writes Parquet, from which no source loads whole events back. If you may need "
        "them in a stream again, use FORMAT RECORDS"};
}

Result<std::int64_t> count_removed(store::Reader& reader, const Definition& sink, const Progress& progress) {
    if (progress.offsets.empty()) return std::int64_t{0};
    std::int64_t passed = 0;
    TRY(reader.begin_snapshot());
    const Status counted = reader.query_internal(
        "SELECT partition, start_offset FROM main._ends WHERE stream = ?1 AND partition >= 0",
        [&](const std::vector<store::Value>& row) {
            const auto p = static_cast<std::size_t>(row[0].integer);
            passed += std::max(row[1].integer, p < progress.offsets.size() ? progress.offsets[p] : 0);
        },
        {store::Value::of(static_cast<std::int64_t>(sink.relation_id))});
    reader.end_snapshot();
    TRY(counted);
    return std::max<std::int64_t>(passed - progress.position.passed, 0);
}

Status check_drop_loses_nothing(const Parts& parts, const Definition& sink) {
    const auto present = parts.catalog.snapshot();
    const record::StreamPtr stream = present->stream(sink.said.relation);
    if (!sink.holds_backlog() || parts.is_trial || stream == nullptr || stream->id.packed() != sink.relation_id)
        return {};
    Progress progress = decode_progress(find_state(*present->objects, sink.id, progress_part).text);
    if (progress.epoch != sink.epoch) progress = {};
    const std::int64_t now_ms = std::max(parts.catalog.home().append_clock_ms(), parts.clock.wall_ms());
    Result<std::int64_t> expired = std::int64_t{0};
    if (stream->retain_ms < now_ms) expired = count_unwritten(parts, sink, progress, now_ms - stream->retain_ms);
    // A lossless sink also holds events against MAX and MIN.
    const apply::StreamHolds holds = apply::stream_holds(*present->objects);
    const bool holds_bytes = holds.contains(stream->id) && holds.at(stream->id).sink == sink.said.name &&
                             parts.spared_bytes && parts.spared_bytes(stream->id) > 0;
    if (expired && expired.value() == 0 && !holds_bytes) return {};
    return make_error(
        Errc::conflict, "sink ", sink.said.name, expired ? " holds " : " may hold ",
        expired && expired.value() > 0 ? people_count_of(expired.value(), "expired event") : "expired events", " of ",
        stream->name,
        " that it has not written, and a DROP would let the server delete them. Let the sink catch up, raise "
        "the stream's retention, or run DROP SINK ",
        sql::quoted_if_needed(sink.said.name), " ACCEPT LOSS");
}

std::vector<std::string> warnings_of_given_up(const Parts& parts, const sql::ChangeConnector& statement,
                                              const Definition& sink) {
    using Verb = sql::ChangeConnector::Verb;
    const auto present = parts.catalog.snapshot();
    const record::StreamPtr stream = present->stream(sink.said.relation);
    if (!sink.said.is_lossless || parts.is_trial || stream == nullptr || stream->id.packed() != sink.relation_id)
        return {};
    Progress progress = decode_progress(find_state(*present->objects, sink.id, progress_part).text);
    if (progress.epoch != sink.epoch) progress = {};
    const bool moves_on =
        statement.verb == Verb::resume && (statement.from == Start::now || statement.from == Start::time);
    if (statement.verb != Verb::drop && !moves_on) {
        if (!statement.skips) return {};
        if (auto warnings = warnings_of_skip(parts, sink, progress)) return std::move(warnings).value();
        return {concat("sink ", sink.said.name, " may give up events, which could not be counted")};
    }
    const Result<std::int64_t> count =
        count_unwritten(parts, sink, progress, statement.from == Start::time ? statement.from_ms : INT64_MAX);
    if (count && count.value() == 0) return {};
    return {concat("this gives up ", count ? "at most " + people_count_of(count.value(), "event") : "the events",
                   " of ", stream->name, " that sink ", sink.said.name,
                   " has not written: RETAIN and MAX no longer wait for them",
                   statement.verb == Verb::drop ? ". To lose none, wait for a lag of 0 before a DROP. A new sink can "
                                                  "still write those that have not expired"
                                                : "")};
}

}  // namespace weir::connect
