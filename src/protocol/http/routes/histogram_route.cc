// GET /v1/streams/{s}/histogram: how many events came when, without reading one.
#include "base/json_text.h"
#include "http/detail/call.h"
#include "http/detail/read_wait.h"
#include "query/histogram.h"

#include <algorithm>
#include <cstdint>

namespace weir::http {
namespace {

constexpr std::int64_t buckets_max = 1'000;
constexpr std::int64_t time_ms_max = 253'402'300'800'000;  // the end of the year 9999

Answer answer_to(const record::Stream& stream, const query::Histogram& histogram) {
    Answer answer;
    std::string& out = answer.body;
    out += '{';
    append_member(out, "stream", stream.name);
    append_member(out, "time", "append");
    append_member(out, "from_ms", histogram.from_ms);
    append_member(out, "to_ms", histogram.to_ms);
    append_member(out, "bucket_ms", histogram.bucket_ms);
    std::int64_t all = 0;
    out += ",\"buckets\":[";
    for (std::size_t i = 0; i < histogram.events.size(); ++i) {
        const auto events = static_cast<std::int64_t>(histogram.events[i]);
        append_comma(out);
        out += '{';
        append_member(out, "from_ms", histogram.from_ms + static_cast<std::int64_t>(i) * histogram.bucket_ms);
        append_member(out, "events", events);
        out += '}';
        all += events;
    }
    out += ']';
    append_member(out, "events", all);
    append_flag(out, "exact", histogram.exact);
    append_member(out, "granularity_ms", histogram.granularity_ms);
    append_member(out, "untimed", static_cast<std::int64_t>(histogram.untimed));
    append_member(out, "applied_index", index_text(stream.id.shard, histogram.applied));
    out += "}\n";
    return answer;
}

}  // namespace

Answer handle_histogram(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    if (auto problem = check_known(parameters, {"from", "to", "buckets"})) return answer_of(*problem);
    // Before the name: a node that is still reading its log does not know its streams.
    if (const Status ready = check_ready(context); !ready) return refused(ready.error());
    const auto snapshot = catalog::within(context.parts.catalog.snapshot(), call.caller.streams);
    const auto stream = snapshot->stream(snapshot->declared_name(call.parameter));
    if (!stream) return refused(catalog::no_stream(*snapshot, call.parameter));
    shard::Handle& shard = context.parts.catalog.shard_of(*stream);
    query::HistogramQuery query;
    query.shard_dir = shard.data_dir();
    query.stream = stream->id;
    for (const auto& [name, time] : {std::pair{"from", &query.from_ms}, std::pair{"to", &query.to_ms}}) {
        const auto text = parameter(parameters, name);
        if (!text || text->empty()) continue;
        const auto ms = parse_time(*text, shard.append_clock_ms());
        if (!ms)
            return answer_of(
                bad_parameter(std::string(name) + " is an RFC 3339 time, epoch milliseconds, or an age such as 15m"));
        *time = std::clamp<std::int64_t>(*ms, 0, time_ms_max);
    }
    if (query.from_ms && query.to_ms && *query.from_ms >= *query.to_ms)
        return answer_of(bad_parameter("from must be before to"));
    if (const auto text = parameter(parameters, "buckets"); text && !text->empty()) {
        const auto buckets = parse_unsigned(*text, buckets_max);
        if (!buckets || *buckets == 0) return answer_of(bad_parameter("buckets is a number from 1 to 1000"));
        query.buckets = static_cast<std::uint32_t>(*buckets);
    }
    [[maybe_unused]] const bool seen = wait_visible(context, shard, call.committed, own_writes_wait_ms);
    auto read = query::read_histogram(context.parts.disk, query);
    // Retention may unlink a file under a reader; the next snapshot does not name it.
    if (!read && read.error().code == Errc::not_found) read = query::read_histogram(context.parts.disk, query);
    if (!read) return refused(read.error());
    return answer_to(*stream, read.value());
}

}  // namespace weir::http
