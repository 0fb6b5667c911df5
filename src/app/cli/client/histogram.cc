// The events of a stream over time, as bars.
#include "base/encodings.h"
#include "cli/client/status.h"
#include "cli/detail/json.h"
#include "record/time.h"

#include <algorithm>

namespace weir::cli {
namespace {

// A line a slice: when it begins, how many events, and a bar that is as long as the width leaves.
std::string bars_of(const RowSet& rows, int width) {
    std::int64_t most = 1;
    std::size_t digits = 1;
    std::vector<std::int64_t> counts;
    for (const auto& row : rows.rows) {
        counts.push_back(std::strtoll(row[1].text.c_str(), nullptr, 10));
        most = std::max(most, counts.back());
        digits = std::max(digits, people_count(counts.back()).size());
    }
    const std::size_t time_width = rows.rows.empty() ? 0 : rows.rows[0][0].text.size();
    const auto room = static_cast<std::int64_t>(width) - static_cast<std::int64_t>(time_width + digits) - 5;
    const std::int64_t longest = std::clamp<std::int64_t>(room, 10, 100);
    std::string out;
    for (std::size_t i = 0; i < counts.size(); ++i) {
        const std::string count = people_count(counts[i]);
        const auto length = static_cast<double>(counts[i]) * static_cast<double>(longest) / static_cast<double>(most);
        // What is not nothing is seen.
        const auto bar = counts[i] == 0 ? std::size_t{0} : std::max<std::size_t>(1, static_cast<std::size_t>(length));
        out += concat(rows.rows[i][0].text, "  ", std::string(digits - count.size(), ' '), count);
        if (bar > 0) out += concat("  ", std::string(bar, '#'));
        out += '\n';
    }
    return out;
}

Result<RowSet> parse_buckets(const Json& answer) {
    Error wrong{Errc::corrupt, "the server's answer is not a histogram"};
    const Json& buckets = member(answer, "buckets");
    if (!buckets.is_array()) return wrong;
    RowSet rows{.names = {"from", "events"}};
    for (const Json& bucket : buckets) {
        const Json& from = member(bucket, "from_ms");
        const Json& events = member(bucket, "events");
        if (!from.is_number_integer() || !events.is_number_integer()) return wrong;
        rows.rows.push_back({text_cell(record::format_rfc3339(from.get<std::int64_t>())), cell_of(events)});
    }
    return rows;
}

}  // namespace

Exit run_histogram(const Console& console, Client& client, const HistogramOptions& options) {
    std::string path = concat("/v1/streams/", percent_encoded(options.stream), "/histogram?buckets=", options.buckets);
    if (!options.from.empty()) path += "&from=" + percent_encoded(options.from);
    if (!options.to.empty()) path += "&to=" + percent_encoded(options.to);
    const Client::Outcome answer = client.get(path);
    if (!answer.ok()) return report(console, answer.problem);
    if (options.format == OutputFormat::json) return print_lines(console, answer.answer.body);
    const Result<Json> parsed = parse_json(answer.answer.body);
    const Result<RowSet> rows = parsed ? parse_buckets(parsed.value()) : Result<RowSet>(parsed.error());
    if (!rows) return console.fail(Exit::failed, rows.error().detail);
    const bool is_table = options.format == OutputFormat::table;
    print_text(console,
               is_table ? bars_of(rows.value(), console.columns()) : format_rows(rows.value(), options.format));
    const Json& said = parsed.value();
    const std::int64_t untimed = integer_of(member(said, "untimed"));
    if (rows.value().rows.empty()) {
        console.say("no event there");
    } else if (is_table) {
        console.say(people_count(integer_of(member(said, "events"))), " events by arrival time, ",
                    people_duration_ms(static_cast<double>(integer_of(member(said, "bucket_ms")))), " per line");
    }
    const std::int64_t granularity_ms = integer_of(member(said, "granularity_ms"));
    if (granularity_ms > 0)
        console.say("approximate: interpolated between index points up to " +
                    people_duration_ms(static_cast<double>(granularity_ms)) +
                    " apart; a shorter range is counted exactly");
    if (untimed > 0)
        console.say(people_count(untimed) + " older events are not shown: RETAIN has removed their arrival times");
    return Exit::ok;
}

}  // namespace weir::cli
