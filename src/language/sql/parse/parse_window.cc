// What follows FROM in a view: the stream, its window, ZONE and OFFSET.
#include "base/ascii.h"
#include "record/calendar.h"
#include "record/time.h"
#include "record/time_math.h"
#include "sql/parse/parsers.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace weir::sql {
namespace {

constexpr std::int64_t window_day_ms = 86'400'000;
constexpr std::int64_t window_months_max = 1'200;  // a century, as for durations
constexpr std::int64_t hop_windows_max = 1'000;    // that one event is in

struct WindowLength {
    std::int64_t value = 0;
    bool in_months = false;
};

// INTERVAL '10' SECOND, INTERVAL '10 seconds', INTERVAL 10 SECOND, 10 SECONDS and '10 seconds'. Nothing: none of these
// stands here.
Result<std::optional<WindowLength>> spelled_length(Cursor& cursor) {
    const std::size_t at = cursor.sees({"INTERVAL"}) ? 1 : 0;
    const Token &count = cursor.peek(at), &unit = cursor.peek(at + 1);
    const bool has_unit = unit.kind == TokenKind::word && record::interval_of_unit(unit.text);
    const bool is_quoted = count.kind == TokenKind::string && !has_unit &&
                           !record::parse_duration_ms(token_value(count)) && record::parse_interval(token_value(count));
    if (at == 0 && !is_quoted && (count.kind != TokenKind::number || !has_unit)) return std::optional<WindowLength>();
    const auto length = record::parse_interval(token_value(count) + (has_unit ? concat(" ", unit.text) : ""));
    if (!length || length->months < 0 || length->ms < 0 || (length->months > 0 && length->ms > 0) ||
        length->ms > duration_ms_max)
        return cursor.error_near("expected months or a fixed length of up to 100 years, such as INTERVAL '10' SECOND");
    cursor.back_to(cursor.at() + at + (has_unit ? 2 : 1));
    return std::optional(WindowLength{length->months + length->ms, length->months > 0});
}

Result<WindowLength> window_length(Cursor& cursor, const std::string& what, const std::string& after) {
    const Token& token = cursor.peek();
    const bool is_length = token.kind == TokenKind::duration || token.kind == TokenKind::string;
    WindowLength length;
    if (const auto months = is_length ? record::parse_months(token_value(token)) : std::nullopt) {
        cursor.next();
        length = {*months, true};
    } else if (const std::optional<WindowLength> spelled = TRY(spelled_length(cursor))) {
        length = *spelled;
    } else {
        length.value = TRY(cursor.duration(after));
    }
    if (length.in_months && length.value > window_months_max)
        return cursor.error(token, "a window's " + what + " may not exceed 1200mo");
    if (length.value == 0) return cursor.error(token, "a window's " + what + " must be above zero, such as 1h");
    return length;
}

Status parse_stream_name(Cursor& cursor, CreateView& view, const std::string& after) {
    view.stream_position = cursor.position();
    view.stream = TRY(cursor.name("a stream after " + after));
    return cursor.check_name_end();
}

std::string length_text(const WindowLength& length) {
    return length.in_months ? concat(length.value, "mo") : record::format_duration(length.value);
}

Status set_size(const Cursor& cursor, const Token& where, ViewWindow& window, const WindowLength& size) {
    if (window.kind == WindowKind::session && size.in_months)
        return cursor.error(where, "months differ in length: write the gap in days, such as 30d");
    window.size = window.slide = size.value;
    window.in_months = size.in_months;
    return {};
}

// The window has its size. `order` says how to write the two the other way round.
Status set_slide(const Cursor& cursor, const Token& where, ViewWindow& window, const WindowLength& slide,
                 const std::string& order) {
    if (slide.in_months != window.in_months)
        return cursor.error(where, "months differ in length: write both the size and the slide in mo, or neither");
    window.slide = slide.value;
    if (window.slide > window.size) return cursor.error(where, "the slide is longer than the size" + order);
    const std::int64_t windows = (window.size - 1) / window.slide + 1;
    if (windows <= hop_windows_max) return {};
    return cursor.error(where, concat("each event would be in ", windows, " windows, and the limit is ",
                                      hop_windows_max, ": use a longer slide"));
}

// `ts,` or `DESCRIPTOR(ts),` behind the stream, if one stands there.
Status parse_time_column(Cursor& cursor, ViewWindow& window) {
    const bool is_described = cursor.sees({"DESCRIPTOR"}) && cursor.peek(1).is("(");
    if (cursor.peek().is_name() && cursor.peek(1).is(".") && cursor.peek(3).is(",")) cursor.back_to(cursor.at() + 2);
    if (!is_described && (!cursor.peek().is_name() || !cursor.peek(1).is(","))) return {};
    if (is_described) cursor.back_to(cursor.at() + 2);
    window.time_position = cursor.position();
    window.time_column = TRY(cursor.name("the time column"));
    if (is_described) TRY(cursor.expect_op(")", "the column of DESCRIPTOR"));
    return cursor.expect_op(",", "the time column");
}

// The cursor stands behind HOP's first length. With a time column that is the slide, as in Flink and RisingWave.
Status parse_second_length(Cursor& cursor, CreateView& view, const WindowLength& first) {
    ViewWindow& window = view.window;
    const bool is_size = !window.time_column.empty();
    if (!cursor.accept_op(","))
        return cursor.error_near(is_size ? "HOP needs a size after its slide, such as HOP(stream, ts, 1m, 10m)"
                                         : "HOP needs a slide after its size, such as HOP(stream, 10m, 1m)");
    const Token& token = cursor.peek();
    const WindowLength second =
        TRY(window_length(cursor, is_size ? "size" : "slide", is_size ? "the slide in HOP" : "the size in HOP"));
    const std::string order =
        concat(is_size ? ", and after a time column the slide comes first: HOP(" : ", and the size comes first: HOP(",
               quoted_if_needed(view.stream), is_size ? ", " + quoted_if_needed(window.time_column) : "", ", ",
               length_text(second), ", ", length_text(first), ")");
    if (is_size) TRY(set_size(cursor, token, window, second));
    return set_slide(cursor, token, window, is_size ? first : second, order);
}

// `k` or `(a, b)` behind PARTITION BY.
Status parse_partition(Cursor& cursor, ViewWindow& window) {
    const bool is_list = cursor.accept_op("(");
    do {
        window.partition_by.push_back(TRY(cursor.name("a column after PARTITION BY")));
    } while (is_list && cursor.accept_op(","));
    return is_list ? cursor.expect_op(")", "the columns of PARTITION BY") : Status();
}

// The cursor stands at TUMBLE, HOP or SESSION.
Status parse_window_call(Cursor& cursor, CreateView& view) {
    ViewWindow& window = view.window;
    const std::string name = upper_ascii(cursor.next().text);
    window.kind = name == "HOP" ? WindowKind::hop : name == "TUMBLE" ? WindowKind::tumble : WindowKind::session;
    const bool is_session = window.kind == WindowKind::session;
    TRY(cursor.expect_op("(", name));
    if (cursor.peek(1).is_name()) cursor.accept({"TABLE"});
    TRY(parse_stream_name(cursor, view, name + "("));
    if (is_session && cursor.accept({"PARTITION", "BY"})) TRY(parse_partition(cursor, window));
    TRY(cursor.expect_op(",", "the stream in " + name));
    TRY(parse_time_column(cursor, window));
    const Token& token = cursor.peek();
    const WindowLength length = TRY(window_length(cursor, is_session ? "gap" : "size", "the stream in " + name));
    TRY(set_size(cursor, token, window, length));
    if (window.kind == WindowKind::hop) TRY(parse_second_length(cursor, view, length));
    return cursor.expect_op(")", is_session                       ? "the session's gap"
                                 : window.kind == WindowKind::hop ? "the window's slide"
                                                                  : "the window's size");
}

// As in ksqlDB, behind WINDOW: TUMBLING (SIZE 10 SECONDS), HOPPING (SIZE 1 HOUR, ADVANCE BY 5 MINUTES), SESSION (1
// HOUR).
Status parse_window_clause(Cursor& cursor, ViewWindow& window) {
    if (cursor.accept({"TUMBLING"}))
        window.kind = WindowKind::tumble;
    else if (cursor.accept({"HOPPING"}))
        window.kind = WindowKind::hop;
    else if (cursor.accept({"SESSION"}))
        window.kind = WindowKind::session;
    else
        return cursor.unexpected({"TUMBLING", "HOPPING", "SESSION"});
    TRY(cursor.expect_op("(", "the kind of window"));
    if (window.kind != WindowKind::session) TRY(cursor.expect({"SIZE"}));
    const Token& size = cursor.peek();
    TRY(set_size(cursor, size, window, TRY(window_length(cursor, "size", "WINDOW"))));
    if (window.kind == WindowKind::hop) {
        TRY(cursor.expect_op(",", "the window's size"));
        TRY(cursor.expect({"ADVANCE", "BY"}));
        const Token& slide = cursor.peek();
        TRY(set_slide(cursor, slide, window, TRY(window_length(cursor, "slide", "ADVANCE BY")), ""));
    }
    if (cursor.peek().is(","))
        return cursor.unsupported("write LATENESS for GRACE PERIOD and KEEP for RETENTION, after GROUP BY");
    return cursor.expect_op(")", "the window's size");
}

// In the order in which they follow the start of 1970.
constexpr std::array<std::string_view, 7> weekdays = {"Thursday", "Friday",  "Saturday", "Sunday",
                                                      "Monday",   "Tuesday", "Wednesday"};
constexpr std::int64_t window_week_ms = 7 * window_day_ms;

// Empty if the weeks start on Monday, as they do without an OFFSET.
std::string weekday_warning(std::int64_t offset_ms) {
    const std::int64_t into_week = (offset_ms % window_week_ms + window_week_ms) % window_week_ms;
    const std::string day(weekdays[static_cast<std::size_t>(into_week / window_day_ms)]);
    if (day == "Monday") return {};
    const std::string time =
        into_week % window_day_ms == 0 ? "" : " " + record::format_duration(into_week % window_day_ms);
    return concat("these weeks start on ", day, ", because OFFSET counts from Thursday; write OFFSET MONDAY", time,
                  " for Monday, or OFFSET ", upper_ascii(day), time, " if that is what you mean");
}

Status refuse_for_sessions(const Cursor& cursor, const ViewWindow& window, const std::string& clause) {
    if (window.kind != WindowKind::session) return {};
    return cursor.error("a session starts with its first event, so it cannot have " + clause);
}

// Stored definitions also say VERSION: the table in which the zone is looked up, today and in later releases.
Status parse_zone(Cursor& cursor, ViewWindow& window) {
    if (window.kind == WindowKind::none) return cursor.error("ZONE needs a window, such as TUMBLE(stream, 1d)");
    TRY(refuse_for_sessions(cursor, window, "ZONE"));
    if (!window.in_months && (window.size % window_day_ms != 0 || window.slide % window_day_ms != 0))
        return cursor.error("ZONE needs windows of whole days, weeks or months (d, w or mo); OFFSET shifts others");
    cursor.next();
    const Token& name = cursor.peek();
    const std::string zone = TRY(cursor.filled_string("a time zone after ZONE, such as 'Europe/Berlin'"));
    std::string table;
    if (cursor.accept({"VERSION"})) table = TRY(cursor.filled_string("text after VERSION, such as '2025b'"));
    const auto calendar = record::Calendar::make(record::Calendar::Unit::day, zone, std::move(table));
    if (!calendar) return cursor.error(name, calendar.error().detail);
    window.zone = calendar.value()->zone();
    window.zone_table = calendar.value()->table();
    return {};
}

}  // namespace

Status parse_source(Cursor& cursor, CreateView& view) {
    const Token& where = cursor.peek();
    if (where.is("("))
        return cursor.unsupported(
            "a subquery in a view's FROM is not built yet: the source is a stream or TUMBLE(stream, size)");
    if (!cursor.peek(1).is("(")) {
        TRY(parse_stream_name(cursor, view, "FROM"));
        if (cursor.peek(2).is("(") && cursor.accept({"WINDOW"})) TRY(parse_window_clause(cursor, view.window));
    } else if (const bool is_in_table = where.is_word("TABLE");  // Flink's
               cursor.peek(is_in_table ? 2 : 0).is_one_of({"TUMBLE", "HOP", "SESSION"})) {
        if (is_in_table) cursor.back_to(cursor.at() + 2);
        TRY(parse_window_call(cursor, view));
        if (is_in_table) TRY(cursor.expect_op(")", "the window in TABLE"));
    } else if (where.is_word("CUMULATE")) {
        return cursor.unsupported(where, "CUMULATE windows are not built yet: use TUMBLE, HOP or SESSION");
    } else {
        return cursor.unexpected({"TUMBLE", "HOP", "SESSION"});
    }
    if (cursor.sees({"ZONE"})) TRY(parse_zone(cursor, view.window));
    if (cursor.sees({"OFFSET"})) TRY(parse_offset(cursor, view.window));
    TRY(parse_joins(cursor, view.stream, view.alias, view.joins));
    const auto each = std::ranges::find(view.joins, Join::Kind::each, &Join::kind);
    if (each == view.joins.end()) return {};
    return error_at(each->position, "a view cannot have json_each: use it in a derived stream, and read that",
                    Errc::unsupported);
}

Result<std::int64_t> parse_fixed_length(Cursor& cursor, std::string_view after) {
    const Token& where = cursor.peek();
    const std::optional<WindowLength> spelled = TRY(spelled_length(cursor));
    if (!spelled) return cursor.duration(after);
    if (spelled->in_months) return cursor.error(where, "months differ in length: write this in days, such as 30d");
    return spelled->value;
}

Status parse_offset(Cursor& cursor, ViewWindow& window) {
    if (window.kind == WindowKind::none) return cursor.error("OFFSET needs a window, such as TUMBLE(stream, 1h)");
    TRY(refuse_for_sessions(cursor, window, "OFFSET"));
    if (window.in_months) return cursor.error("windows of months count from January, and cannot have OFFSET");
    if (window.offset_ms) return cursor.error("OFFSET is given twice");
    cursor.next();
    const bool has_weeks = window.slide % window_week_ms == 0;
    const auto* day = std::ranges::find_if(weekdays, [&cursor](std::string_view name) { return cursor.sees({name}); });
    if (day != weekdays.end()) {
        if (!has_weeks) return cursor.error("a day of the week needs windows of whole weeks, such as 1w");
        cursor.next();
        const Token& time = cursor.peek();
        const bool has_time = time.kind == TokenKind::duration || time.kind == TokenKind::string;
        const std::int64_t time_ms = has_time ? TRY(cursor.duration(*day)) : 0;
        if (time_ms >= window_day_ms) return cursor.error(time, "the time after a day must be shorter than 24h");
        window.offset_ms = (day - weekdays.begin()) * window_day_ms + time_ms;
        return {};
    }
    const bool negative = cursor.accept_op("-");
    const Token& token = cursor.peek();
    const std::int64_t ms = TRY(cursor.duration("OFFSET"));
    if (ms >= window.slide) {
        return cursor.error(token, window.kind == WindowKind::hop ? "OFFSET must be shorter than the slide"
                                                                  : "OFFSET must be shorter than the window");
    }
    window.offset_ms = negative ? -ms : ms;
    if (has_weeks) window.warning = weekday_warning(*window.offset_ms);
    return {};
}

}  // namespace weir::sql
