#include "cli/produce/stream_columns.h"

#include "base/encodings.h"
#include "cli/console.h"
#include "cli/detail/json.h"
#include "record/path.h"

#include <algorithm>
#include <array>
#include <poll.h>
#include <utility>

namespace weir::cli {

Result<record::CsvColumns> parse_stream_columns(std::string_view answer) {
    Error bad{Errc::corrupt, "the server's answer is not a stream"};
    const Json stream = parse_or_null(answer);
    if (!member(stream, "columns").is_array()) return bad;
    record::CsvColumns columns;
    if (member(member(stream, "settings"), "derived") == true) return columns;  // sending says why it fails
    // The first events of an undeclared stream come before it has columns: all are read alike.
    if (member(member(stream, "settings"), "undeclared") == true) return columns;
    using enum record::ColumnType;
    constexpr std::array types{text, integer, real, boolean, timestamp, json, blob};
    for (const Json& column : member(stream, "columns")) {
        const std::string type = member(column, "type") == "ANY" ? "JSON" : string_of(member(column, "type"));
        const auto* const known = std::ranges::find(types, type, record::type_name);
        const std::string from = string_of(member(column, "path"));
        if (!from.starts_with('$')) continue;  // it is no member of the event
        auto path = record::parse_path(from);
        if (known == types.end() || !path) return bad;
        columns.push_back({string_of(member(column, "name")), *known, std::move(path).value(),
                           record::number_format_named(string_of(member(column, "format")))});
    }
    return columns;
}

std::optional<record::CsvColumns> stream_columns(const Console& console, Client& client, const std::string& stream,
                                                 std::int64_t patience_ms, Problem& problem) {
    constexpr int ask_again_ms = 500;
    const std::int64_t until_us = console.clock->monotonic_us() + patience_ms * 1000;
    while (true) {
        const std::string path = "/v1/streams/" + percent_encoded(stream);
        Client::Outcome outcome = client.get(path);
        if (outcome.answer.status == 403) {  // a key that may only send
            outcome = client.post(path + "/events?dry_run=true", "text/csv", "");
            if (outcome.ok() && outcome.answer.body.find("\"columns\":") == std::string::npos)
                return record::CsvColumns{};
        }
        if (outcome.ok()) {
            auto columns = parse_stream_columns(outcome.answer.body);
            if (columns) return std::move(columns).value();
            problem = problem_of(columns.error());
            return std::nullopt;
        }
        if (outcome.is_weir && outcome.answer.status == 404) return record::CsvColumns{};
        problem = outcome.problem;
        const int status = outcome.answer.status;
        const bool may_pass = outcome.answered && (status == 503 || status == 429);
        if (!may_pass || console.clock->monotonic_us() >= until_us) return std::nullopt;
        ::poll(nullptr, 0, ask_again_ms);
    }
}

}  // namespace weir::cli
