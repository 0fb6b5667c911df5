// GET /v1/streams/{s}/events: a page of events by cursor, all of them or those that satisfy an expression.
// GET /v1/streams/{s}/event: the bytes of one, by its place.
// GET /v1/streams/{s}/histogram: how many events came when, without reading one.
#include "base/json_text.h"
#include "http/detail/call.h"
#include "http/detail/read_wait.h"
#include "http/detail/result_writer.h"
#include "http/live/live_request.h"
#include "http/live/live_text.h"
#include "query/histogram.h"
#include "query/where.h"
#include "record/time.h"

#include <algorithm>
#include <cstdint>

namespace weir::http {
namespace {

constexpr std::int64_t events_max = 10'000;
constexpr std::size_t answer_head_bytes = 1024;  // the HTTP head, and what stands around the events
constexpr std::uint32_t scan_first = 8'192;      // events that one step of a filter looks at
constexpr std::uint32_t page_scan_most = 65'536;
constexpr std::int64_t page_step_short_us = 100'000;
constexpr std::int64_t buckets_max = 1'000;
constexpr std::int64_t time_ms_max = 253'402'300'800'000;  // the end of the year 9999

// Step by step until the page is full, the stream's end, or the time of a query. What was looked at till then is behind
// `next`: a page may be empty and not at the end.
Result<query::EventPage> read_filtered(const RouteContext& context, std::int64_t deadline_us, query::WhereQuery query) {
    Clock& clock = context.parts.clock;
    query.timeout_ms = (deadline_us - clock.monotonic_us()) / 1000;
    if (query.timeout_ms <= 0) return Error{Errc::deadline, "the search ran out of time while it waited for its turn"};
    query.now_ms = clock.wall_ms();
    if (const Status good = query::check_where(context.parts.queries, query); !good) return bad_where(good.error());
    auto reader = TRY(query::EventReader::open(context.parts.disk, query.events.shard_dir));
    query::EventPage all;
    const std::uint32_t limit = query.events.limit;
    const std::uint64_t bytes_max = query.events.bytes_max;
    std::uint64_t bytes = 0;
    for (bool first = true;; first = false) {
        const std::int64_t began_us = clock.monotonic_us();
        query.timeout_ms = std::max<std::int64_t>((deadline_us - began_us) / 1000, 1);
        auto read = query::read_where(*reader, context.parts.queries, query);
        if (!read && read.error().code == Errc::deadline && !first) return all;
        if (!read) return read;
        query::EventPage& page = read.value();
        for (query::Event& event : page.events) {
            bytes += event.value.size();
            all.events.push_back(std::move(event));
        }
        all.next = page.next;
        all.at_end = page.at_end;
        all.scanned += page.scanned;
        all.skipped.events += page.skipped.events;
        all.skipped.uncounted |= page.skipped.uncounted;
        const bool full = all.events.size() >= limit || bytes >= bytes_max;
        if (page.at_end || full || clock.monotonic_us() >= deadline_us || context.stopping.load()) return all;
        if (clock.monotonic_us() - began_us < page_step_short_us)
            query.scan_max = std::min(query.scan_max * 2, page_scan_most);
        query.events.from = query::EventQuery::From::cursor;
        query.events.cursor = page.next;
        query.events.at = page.at;
        query.events.limit = limit - static_cast<std::uint32_t>(all.events.size());
        query.events.bytes_max = bytes_max - bytes;
    }
}

Answer histogram_answer(const record::Stream& stream, const query::Histogram& histogram) {
    std::string buckets = "[";
    std::int64_t from_ms = histogram.from_ms, all = 0;
    for (const auto events : histogram.events) {
        append_object(buckets, {{"from_ms", from_ms}, {"events", events}});
        from_ms += histogram.bucket_ms;
        all += static_cast<std::int64_t>(events);
    }
    return json_answer({{"stream", stream.name},
                        {"time", "append"},
                        {"from_ms", histogram.from_ms},
                        {"to_ms", histogram.to_ms},
                        {"bucket_ms", histogram.bucket_ms},
                        {"buckets", RawJson{buckets + ']'}},
                        {"events", all},
                        {"exact", histogram.exact},
                        {"granularity_ms", histogram.granularity_ms},
                        {"untimed", histogram.untimed},
                        {"applied_index", index_text(stream.id.shard, histogram.applied)}});
}

}  // namespace

Result<Answer> handle_events(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    using From = query::EventQuery::From;
    TRY(check_known(parameters, {"from", "limit", "last", "where"}));
    const auto [snapshot, stream, shard] = TRY(called_stream(context, call));
    query::EventQuery query;
    query.shard_dir = shard.data_dir();
    query.cursor.log = current_log(shard.logs());
    query.stream = stream->id;
    if (const auto text = filled_parameter(parameters, "from")) {
        const TailFrom from = TRY(parse_stream_from(*text));
        if (from.kind == TailFrom::Kind::end) {
            query.from = From::end;
        } else if (from.kind == TailFrom::Kind::cursor) {
            if (from.cursor.shard != shard.id()) return bad_input("that cursor is of another shard");
            query.from = From::cursor;
            query.cursor = TRY(check_place(from.cursor, shard));
        } else if (from.kind == TailFrom::Kind::time) {
            query.from = From::append_time;
            query.append_time_ms = from.time_ms;
        }
    }
    const auto limit = parameter(parameters, "limit"), last = parameter(parameters, "last");
    if (limit) query.limit = static_cast<std::uint32_t>(TRY(parse_count("limit", *limit, events_max)));
    if (last) query.last = TRY(parse_count("last", *last, events_max));
    // With both it is the first `limit` of the last: where those begin, without all of them.
    if (last && !limit) query.limit = static_cast<std::uint32_t>(query.last);
    const auto where = filled_parameter(parameters, "where");
    if (where && last) return bad_input("last counts all events: it does not go with where; give a from");
    const std::string behind = wait_and_say_if_behind(context, call, shard);
    TRY(check_reads_customers(context, call));
    query::EventPage page;
    if (where) {
        query::WhereQuery filter;
        filter.events = query;
        filter.stream = stream->name;
        filter.is_table = stream->is_table();
        filter.where = *where;
        filter.scope = call.caller.streams;
        filter.scan_max = scan_first;
        auto found = read_filtered(context, call.usual_deadline_us(), std::move(filter));
        if (!found) return refused(found.error(), *where);
        page = std::move(found).value();
    } else {
        page = TRY(query::read_events(context.parts.disk, query));
    }
    Answer answer;
    const catalog::HealthReport::Ptr health = context.parts.catalog.health();
    if (const catalog::Fault fault = health->shown_to(call.caller.streams, health->worst_of(stream->name));
        fault.health != catalog::Health::current)
        answer.headers =
            health_fields(fault) + warning_fields({{WarningCode::not_current, fault.message_for(call.caller.streams)}});
    answer.headers += behind;
    std::string& out = answer.body;
    out.reserve(answer_head_bytes + room_for(page.events));
    out += "{\"events\":[";
    for (query::Event& event : page.events) {
        append_comma(out);
        append_event(out, event);
        std::string().swap(event.value);  // it may have 10 MB
    }
    out += ']';
    append_members(out, {{"next", page.next.text()}, {"at_end", page.at_end}});
    if (where) append_member(out, "scanned", static_cast<std::int64_t>(page.scanned));
    // Behind the cursor, and gone by retention before it was read.
    if (page.skipped.any())
        append_all(out, R"(,"skipped":{"events":)",
                   page.skipped.uncounted ? "null" : std::to_string(page.skipped.events), R"(,"reason":"retention"})");
    out += "}\n";
    return answer;
}

Result<Answer> handle_event(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    TRY(check_known(parameters, {"partition", "offset", "bytes"}));
    TRY(statement::check_ready(context.statements));
    const auto snapshot = catalog::within(context.parts.catalog.snapshot(), call.caller.streams);
    const auto stream = snapshot->stream(snapshot->declared_name(call.parameter));
    if (!stream) return Error{Errc::not_found, "there is no stream " + call.parameter};
    const auto number = [&](std::string_view name, std::int64_t max) {
        return parse_unsigned(parameter(parameters, name).value_or(""), max);
    };
    const auto partition = number("partition", INT32_MAX), offset = number("offset", INT64_MAX);
    if (!partition || !offset) return bad_input("an event is named by its place: ?partition=0&offset=41");
    const std::int32_t partitions = stream->schema.partitions;
    if (*partition >= partitions)
        return Error{Errc::not_found, concat("there is no partition ", *partition, ": ", stream->name, " has ",
                                             partitions, ", counted from 0")};
    const auto bytes_max = parameter(parameters, "bytes") ? number("bytes", INT64_MAX) : INT64_MAX;
    if (!bytes_max) return bad_input("bytes is a number: as many of the event's first ones");
    shard::Handle& shard = context.parts.catalog.shard_of(*stream);
    wait_for_own_writes(context, call, shard);
    TRY(check_reads_customers(context, call));
    const query::EventPlace place{shard.data_dir(), stream->id, static_cast<PartitionNo>(*partition), *offset};
    auto event = query::read_event(context.parts.disk, place, static_cast<std::uint64_t>(*bytes_max));
    // Retention may unlink a file under a reader; the next snapshot says that the event is gone.
    if (!event && event.error().code == Errc::not_found)
        event = query::read_event(context.parts.disk, place, static_cast<std::uint64_t>(*bytes_max));
    auto found = TRY(std::move(event));
    std::string headers = concat("Weir-Event-Bytes: ", found.bytes, "\r\n");
    if (found.append_time_ms) headers += "Weir-Append-Time: " + record::format_rfc3339(*found.append_time_ms) + "\r\n";
    return Answer{.content_type = "application/octet-stream", .headers = headers, .body = std::move(found.value)};
}

Result<Answer> handle_histogram(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    TRY(check_known(parameters, {"from", "to", "buckets"}));
    const auto [snapshot, stream, shard] = TRY(called_stream(context, call));
    query::HistogramQuery query;
    query.shard_dir = shard.data_dir();
    query.stream = stream->id;
    for (const auto& [name, time] : {std::pair{"from", &query.from_ms}, std::pair{"to", &query.to_ms}}) {
        const auto text = filled_parameter(parameters, name);
        if (!text) continue;
        const auto ms = parse_time(*text, shard.append_clock_ms());
        if (!ms) return bad_input(concat(name, " is an RFC 3339 time, epoch milliseconds, or an age such as 15m"));
        *time = std::clamp<std::int64_t>(*ms, 0, time_ms_max);
    }
    if (query.from_ms && query.to_ms && *query.from_ms >= *query.to_ms) return bad_input("from must be before to");
    if (const auto text = filled_parameter(parameters, "buckets"))
        query.buckets = static_cast<std::uint32_t>(TRY(parse_count("buckets", *text, buckets_max)));
    const std::string behind = wait_and_say_if_behind(context, call, shard);
    auto read = query::read_histogram(context.parts.disk, query);
    // Retention may unlink a file under a reader; the next snapshot does not name it.
    if (!read && read.error().code == Errc::not_found) read = query::read_histogram(context.parts.disk, query);
    Answer answer = histogram_answer(*stream, TRY(std::move(read)));
    answer.headers += behind;
    return answer;
}

}  // namespace weir::http
