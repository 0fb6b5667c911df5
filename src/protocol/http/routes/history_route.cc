// GET /metrics, and /v1/metrics/history: their recent past.
#include "base/json_text.h"
#include "http/detail/call.h"
#include "http/detail/read_wait.h"
#include "http/live/live_text.h"
#include "record/time.h"

#include <algorithm>

namespace weir::http {
namespace {

constexpr std::int64_t span_ms_default = 15 * 60'000;

}  // namespace

Result<Answer> handle_metrics(const RouteContext& context, const Call&, const Parameters&, Reply&) {
    return Answer{.content_type = "text/plain; version=0.0.4", .body = context.parts.metrics.text()};
}

Result<Answer> handle_history(const RouteContext& context, const Call&, const Parameters& parameters, Reply&) {
    TRY(check_known(parameters, {"series", "from", "to", "step"}));
    const obs::History* history = context.parts.history;
    if (history == nullptr) return Error{Errc::unsupported, "this server keeps no history of its metrics"};
    const std::int64_t now_ms = context.parts.clock.wall_ms();
    obs::History::Query query;
    query.to_ms = now_ms;
    const auto& known = history->series();
    if (const auto names = filled_parameter(parameters, "series")) {
        std::string_view rest = *names;
        while (true) {
            const std::string_view name = rest.substr(0, rest.find(','));
            const auto found = std::ranges::find(known, name, &obs::SeriesSpec::name);
            if (found == known.end())
                return bad_input(concat("there is no series ", name.substr(0, 100),
                                        "; without `series` the answer has all of them"));
            if (query.series.size() == known.size()) return bad_input("a series is named twice");
            query.series.push_back(static_cast<std::size_t>(found - known.begin()));
            if (name.size() == rest.size()) break;
            rest.remove_prefix(name.size() + 1);
        }
    } else {
        for (std::size_t i = 0; i < known.size(); ++i)
            query.series.push_back(i);
    }
    if (const auto text = filled_parameter(parameters, "to")) {
        const auto to = parse_time(*text, now_ms);
        if (!to) return bad_input("to is an RFC 3339 time, epoch milliseconds, or an age such as 5m");
        query.to_ms = std::min(*to, now_ms);
    }
    query.from_ms = std::max<std::int64_t>(query.to_ms - span_ms_default, 0);
    if (const auto text = filled_parameter(parameters, "from")) {
        const auto from = parse_time(*text, now_ms);
        if (!from) return bad_input("from is an RFC 3339 time, epoch milliseconds, or an age such as 15m");
        query.from_ms = *from;
    }
    if (const auto text = filled_parameter(parameters, "step")) {
        const auto step = record::parse_duration_ms(*text);
        if (!step || *step <= 0) return bad_input("step is a duration such as 1s or 30s");
        query.step_ms = *step;
    }
    const obs::History::Answer past = TRY(history->read(query));
    std::string out = "{";
    append_members(out, {{"from", record::format_rfc3339(past.from_ms)}, {"from_ms", past.from_ms}});
    append_members(out, {{"step_ms", past.step_ms}, {"resolution_ms", past.resolution_ms}});
    out += ",\"series\":[";
    for (std::size_t i = 0; i < query.series.size(); ++i) {
        const obs::SeriesSpec& spec = known[query.series[i]];
        append_comma(out);
        out += '{';
        append_members(out, {{"name", spec.name}, {"unit", spec.unit}, {"help", spec.help}});
        out += ",\"values\":[";
        for (std::size_t p = 0; p < past.values[i].size(); ++p) {
            if (p > 0) out += ',';
            append_point(out, past.values[i][p]);
        }
        out += "]}";
    }
    return Answer{.body = std::move(out) + "]}\n"};
}

}  // namespace weir::http
