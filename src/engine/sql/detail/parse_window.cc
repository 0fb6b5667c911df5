#include "sql/detail/parse_window.h"

#include "record/calendar.h"
#include "sql/detail/parse_flow.h"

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

Result<WindowLength> window_length(Cursor& cursor, const std::string& what, const std::string& after) {
    const Token& token = cursor.peek();
    const bool is_length = token.kind == TokenKind::duration || token.kind == TokenKind::string;
    WindowLength length;
    if (const auto months = is_length ? record::parse_months(token_value(token)) : std::nullopt) {
        if (*months > window_months_max) return cursor.error(token, "a window's " + what + " may not exceed 1200mo");
        cursor.advance();
        length = {*months, true};
    } else {
        length.value = TRY(cursor.duration(after));
    }
    if (length.value == 0) return cursor.error(token, "a window's " + what + " must be above zero, such as 1h");
    return length;
}

Status parse_stream_name(Cursor& cursor, CreateView& view, const std::string& after) {
    view.stream_position = static_cast<std::int64_t>(cursor.peek().position);
    view.stream = TRY(cursor.name("a stream after " + after));
    if (!cursor.peek().is("-") && !cursor.peek().is(".")) return {};
    return cursor.error(cursor.peek(),
                        place_of(cursor.peek()) + ": a name that contains '-' or '.' needs double quotes");
}

// The cursor stands behind the size.
Status parse_slide(Cursor& cursor, CreateView& view, const Token& size) {
    ViewWindow& window = view.window;
    if (!cursor.accept_op(",")) {
        return cursor.error(cursor.peek(), place_of(cursor.peek()) +
                                               ": HOP needs a slide after its size, such as HOP(stream, 10m, 1m)");
    }
    const Token& token = cursor.peek();
    const WindowLength slide = TRY(window_length(cursor, "slide", "the size in HOP"));
    if (slide.in_months != window.in_months)
        return cursor.error(token, "months differ in length: write both the size and the slide in mo, or neither");
    window.slide = slide.value;
    if (window.slide > window.size) {
        return cursor.error(token, "the slide is longer than the size, and the size comes first: HOP(" +
                                       quoted_if_needed(view.stream) + ", " + std::string(token.text) + ", " +
                                       std::string(size.text) + ")");
    }
    const std::int64_t windows = (window.size - 1) / window.slide + 1;
    if (windows <= hop_windows_max) return {};
    return cursor.error(token, "each event would be in " + std::to_string(windows) + " windows, and the limit is " +
                                   std::to_string(hop_windows_max) + ": use a longer slide");
}

// The cursor stands at TUMBLE or HOP.
Status parse_window_call(Cursor& cursor, CreateView& view) {
    ViewWindow& window = view.window;
    window.kind = cursor.sees({"HOP"}) ? WindowKind::hop : WindowKind::tumble;
    const std::string name = window.kind == WindowKind::hop ? "HOP" : "TUMBLE";
    cursor.advance();
    TRY(cursor.expect_op("(", name));
    TRY(parse_stream_name(cursor, view, name + "("));
    TRY(cursor.expect_op(",", "the stream in " + name));
    const Token& token = cursor.peek();
    const WindowLength size = TRY(window_length(cursor, "size", "the stream in " + name));
    window.size = window.slide = size.value;
    window.in_months = size.in_months;
    if (window.kind == WindowKind::hop) TRY(parse_slide(cursor, view, token));
    return cursor.expect_op(")", window.kind == WindowKind::hop ? "the window's slide" : "the window's size");
}

// The cursor stands at SESSION.
Status parse_session_call(Cursor& cursor, CreateView& view) {
    cursor.advance();
    TRY(cursor.expect_op("(", "SESSION"));
    TRY(parse_stream_name(cursor, view, "SESSION("));
    TRY(cursor.expect_op(",", "the stream in SESSION"));
    const Token& token = cursor.peek();
    const WindowLength gap = TRY(window_length(cursor, "gap", "the stream in SESSION"));
    if (gap.in_months) return cursor.error(token, "months differ in length: write the gap in days, such as 30d");
    view.window.kind = WindowKind::session;
    view.window.size = view.window.slide = gap.value;
    return cursor.expect_op(")", "the session's gap");
}

Status refuse_for_sessions(const Cursor& cursor, const ViewWindow& window, const std::string& clause) {
    if (window.kind != WindowKind::session) return {};
    return cursor.error(cursor.peek(), "a session starts with its first event, so it cannot have " + clause);
}

Result<std::string> zone_text(Cursor& cursor, std::string_view expected) {
    const Token& token = cursor.peek();
    if (token.kind != TokenKind::string || token_value(token).empty())
        return cursor.error(token, place_of(token) + ": expected " + std::string(expected));
    cursor.advance();
    return token_value(token);
}

// Stored definitions also say VERSION: the table in which the zone is looked up, today and in later releases.
Status parse_zone(Cursor& cursor, ViewWindow& window) {
    const Token& word = cursor.peek();
    if (window.kind == WindowKind::none) return cursor.error(word, "ZONE needs a window, such as TUMBLE(stream, 1d)");
    TRY(refuse_for_sessions(cursor, window, "ZONE"));
    if (!window.in_months && (window.size % window_day_ms != 0 || window.slide % window_day_ms != 0))
        return cursor.error(word,
                            "ZONE needs windows of whole days, weeks or months (d, w or mo); OFFSET shifts others");
    cursor.advance();
    const Token& name = cursor.peek();
    const std::string zone = TRY(zone_text(cursor, "a time zone after ZONE, such as 'Europe/Berlin'"));
    std::string table;
    if (cursor.accept({"VERSION"})) table = TRY(zone_text(cursor, "text after VERSION, such as '2025b'"));
    const auto calendar = record::Calendar::make(record::Calendar::Unit::day, zone, std::move(table));
    if (!calendar) return cursor.error(name, calendar.error().detail);
    window.zone = calendar.value()->zone();
    window.zone_table = calendar.value()->table();
    return {};
}

}  // namespace

Status parse_source(Cursor& cursor, CreateView& view) {
    const Token& where = cursor.peek();
    if (where.is("(")) {
        return cursor.unsupported(
            where, "a subquery in a view's FROM is not built yet: the source is a stream or TUMBLE(stream, size)");
    }
    if (!cursor.peek(1).is("(")) {
        TRY(parse_stream_name(cursor, view, "FROM"));
    } else if (where.is_word("TUMBLE") || where.is_word("HOP")) {
        TRY(parse_window_call(cursor, view));
    } else if (where.is_word("SESSION")) {
        TRY(parse_session_call(cursor, view));
    } else if (where.is_word("CUMULATE")) {
        return cursor.unsupported(where, "CUMULATE windows are not built yet: use TUMBLE, HOP or SESSION");
    } else {
        return cursor.unexpected({"TUMBLE", "HOP", "SESSION"});
    }
    if (cursor.sees({"ZONE"})) TRY(parse_zone(cursor, view.window));
    if (cursor.sees({"OFFSET"})) TRY(parse_offset(cursor, view.window));
    TRY(parse_joins(cursor, view.stream, view.alias, view.joins));
    for (const Join& join : view.joins) {
        if (join.kind != Join::Kind::each) continue;
        return Error{Errc::unsupported, "a view cannot have json_each: use it in a derived stream, and read that", 0,
                     join.position};
    }
    return {};
}

Status parse_offset(Cursor& cursor, ViewWindow& window) {
    const Token& where = cursor.peek();
    if (window.kind == WindowKind::none)
        return cursor.error(where, "OFFSET needs a window, such as TUMBLE(stream, 1h)");
    TRY(refuse_for_sessions(cursor, window, "OFFSET"));
    if (window.in_months) return cursor.error(where, "windows of months count from January, and cannot have OFFSET");
    if (window.offset_ms) return cursor.error(where, "OFFSET is given twice");
    cursor.advance();
    const bool negative = cursor.accept_op("-");
    const Token& token = cursor.peek();
    const std::int64_t ms = TRY(cursor.duration("OFFSET"));
    if (ms >= window.slide) {
        return cursor.error(token, window.kind == WindowKind::hop ? "OFFSET must be shorter than the slide"
                                                                  : "OFFSET must be shorter than the window");
    }
    window.offset_ms = negative ? -ms : ms;
    return {};
}

}  // namespace weir::sql
