// What the server says of events, read; and what a user may say on the command line.
#include "base/ascii.h"
#include "cli/client/raw_json.h"
#include "cli/client/tail.h"
#include "cli/detail/json.h"
#include "record/time.h"

#include <algorithm>
#include <optional>

namespace weir::cli {
namespace {

std::string text_of(std::string_view raw) {
    return raw.starts_with('"') ? string_of(parse_or_null(raw)) : std::string(raw);
}

bool is_cursor(std::string_view text) {
    constexpr std::size_t digits_max = 20;
    const auto is_number = [](std::string_view part) { return is_digits(part) && part.size() <= digits_max; };
    const std::size_t first = text.find(':');
    const std::size_t second = first == std::string_view::npos ? first : text.find(':', first + 1);
    const std::size_t dot = std::min(text.find('.'), first);  // before the number of the log
    return second != std::string_view::npos && is_number(text.substr(0, dot)) &&
           (dot == first || is_number(text.substr(dot + 1, first - dot - 1))) &&
           is_number(text.substr(first + 1, second - first - 1)) && is_number(text.substr(second + 1));
}

std::optional<std::int64_t> age_ms(std::string_view text) {
    if (text.starts_with('-')) text.remove_prefix(1);
    return record::parse_duration_ms(text);
}

}  // namespace

bool is_from(std::string_view text) {
    return text == "beginning" || text == "end" || is_cursor(text) || record::parse_time(text) || age_ms(text);
}

Result<TailFormat> parse_tail_format(std::string_view text) {
    if (text == "raw") return TailFormat::raw;
    if (text == "json") return TailFormat::json;
    if (text == "ndjson") return TailFormat::ndjson;
    if (text == "pretty" || text == "table") return TailFormat::pretty;
    if (text == "csv") return TailFormat::csv;
    return make_error(Errc::invalid_argument, "-o takes raw, pretty, table, json, ndjson or csv, not \"",
                      printable(text), "\"");
}

Result<TailEvent> parse_tail_event(std::string_view text) {
    const auto members = raw_members(text);
    if (!members) return Error{Errc::corrupt, "the server's response contains something that is not an event"};
    const auto number = [&](const char* key) {
        return integer_of(parse_or_null(raw_member(members.value(), key)), -1);
    };
    std::string value = text_of(raw_member(members.value(), "value"));
    // A tombstone is shown as a webhook gets it.
    if (const std::string key = text_of(raw_member(members.value(), "key")); key.ends_with('}'))
        value = concat(key.substr(0, key.size() - 1), key == "{}" ? "" : ",", "\"_deleted\":true}");
    return TailEvent{text_of(raw_member(members.value(), "cursor")), number("partition"), number("offset"),
                     text_of(raw_member(members.value(), "append_time")), std::move(value)};
}

Result<TailPage> parse_tail_page(std::string_view body) {
    Error wrong{Errc::corrupt, "the server's response is not a page of events"};
    const auto page = raw_members(body);
    if (!page) return wrong;
    const auto items = raw_items(raw_member(page.value(), "events"));
    if (!items) return wrong;
    TailPage out;
    out.next = text_of(raw_member(page.value(), "next"));
    out.at_end = raw_member(page.value(), "at_end") == "true";
    const Json skipped = parse_or_null(raw_member(page.value(), "skipped"));
    out.is_skipped = skipped.is_object();
    out.skipped = integer_of(member(skipped, "events"), -1);
    for (const std::string_view item : items.value()) {
        auto event = parse_tail_event(item);
        if (!event) return wrong;
        out.events.push_back(std::move(event).value());
    }
    return out;
}

std::string resolve_from(std::string_view from, std::int64_t now_ms) {
    const std::optional<std::int64_t> ms = age_ms(from);
    return ms ? record::format_rfc3339(now_ms - std::min(*ms, now_ms)) : std::string(from);
}

}  // namespace weir::cli
