#include "http/detail/problem.h"

#include "base/check.h"
#include "base/json_text.h"
#include "base/number_text.h"
#include "base/reason.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdio>

namespace weir::http {
namespace {

struct Mapping {
    int status;
    int retry_s;  // -1: not worth repeating
};

Mapping map(Errc code) {
    switch (code) {
        case Errc::invalid_argument:
        case Errc::unsupported:
            return {400, -1};
        case Errc::unauthorised:
            return {401, -1};
        case Errc::forbidden:
            return {403, -1};
        case Errc::not_found:
            return {404, -1};
        case Errc::deadline:
            return {408, -1};
        case Errc::already_exists:
        case Errc::conflict:
            return {409, -1};
        case Errc::too_large:
            return {413, -1};
        case Errc::corrupt:
        case Errc::io:
            return {500, -1};
        case Errc::overloaded:
        case Errc::not_leader:
        case Errc::recovering:
        case Errc::cancelled:
            return {503, 1};
        case Errc::building:
        case Errc::shutting_down:
            return {503, 2};
        case Errc::disk_full:
            return {503, 10};
        case Errc::timed_out:
            return {504, -1};
    }
    CHECK(false);
    return {500, -1};
}

std::string_view status_phrase(int status) {
    static constexpr std::pair<int, std::string_view> phrases[] = {
        {100, "Continue"},
        {200, "OK"},
        {201, "Created"},
        {204, "No Content"},
        {303, "See Other"},
        {304, "Not Modified"},
        {400, "Bad Request"},
        {401, "Unauthorized"},
        {403, "Forbidden"},
        {404, "Not Found"},
        {405, "Method Not Allowed"},
        {408, "Request Timeout"},
        {409, "Conflict"},
        {413, "Content Too Large"},
        {414, "URI Too Long"},
        {415, "Unsupported Media Type"},
        {417, "Expectation Failed"},
        {421, "Misdirected Request"},
        {422, "Unprocessable Content"},
        {426, "Upgrade Required"},
        {429, "Too Many Requests"},
        {431, "Request Header Fields Too Large"},
        {500, "Internal Server Error"},
        {503, "Service Unavailable"},
        {504, "Gateway Timeout"},
    };
    for (const auto& [known, phrase] : phrases)
        if (known == status) return phrase;
    return "Status";
}

// How a problem document begins.
std::string problem_start(int status) {
    return concat(R"({"type":"about:blank","title":")", status_phrase(status), R"(","status":)", status);
}

constexpr std::string_view log_changed_text =
    "the log has changed since this cursor was given out, by a restore or `weir node force-reconfigure`, and events "
    "that were read before it may be gone. To miss no new event, continue from ";

}  // namespace

Error log_changed(const std::string& resume_from) {
    return with_reason(Reason::log_changed, {Errc::invalid_argument, concat(log_changed_text, resume_from)},
                       resume_from);
}

std::string resume_cursor(const Error& error) {
    return error.reason == Reason::log_changed ? error.subject : std::string();
}

void append_log_change(std::string& out, std::string_view resume_from) {
    if (resume_from.empty()) return;
    append_flag(out, "log_changed", true);
    append_member(out, "resume_from", resume_from);
}

int retry_after_s(int base_s) {
    // A counter spreads as well as chance does, and needs no seed.
    static std::atomic<unsigned> turn{0};
    return base_s + static_cast<int>(turn.fetch_add(1, std::memory_order_relaxed) % 3);
}

Answer json_answer(std::initializer_list<JsonMember> members) {
    return {.body = json_object(members) + '\n'};
}

Problem problem_of(const Error& error) {
    if (error.reason == Reason::wrong_encoding)
        return {.code = "wrong_encoding", .detail = error.detail, .line = leading_number<std::int64_t>(error.subject)};
    const Mapping m = map(error.code);
    return {.status = m.status,
            .code = errc_name(error.code),
            .detail = error.detail,
            .retry_after_s = m.retry_s >= 0 ? retry_after_s(m.retry_s) : -1,
            .retryable = m.retry_s >= 0,
            .position = error.position,
            .resume_from = resume_cursor(error),
            .outbound_allow = error.reason == Reason::host_not_allowed ? error.subject : ""};
}

Problem sql_problem_of(const Error& error, std::string_view statement) {
    Problem p = problem_of(error);
    // What a statement may not do is the statement's error; 403 is for callers who may not.
    if (error.code == Errc::invalid_argument ||
        (error.code == Errc::forbidden && error.reason != Reason::needs_customer)) {
        p.status = 400;
        p.code = "sql_error";
    }
    if (p.position >= 0) {
        const auto at = std::min(static_cast<std::size_t>(p.position), statement.size());
        const std::string_view before = statement.substr(0, at);
        const std::size_t line_start = before.rfind('\n') == std::string_view::npos ? 0 : before.rfind('\n') + 1;
        p.line = 1 + std::ranges::count(before, '\n');
        p.column = static_cast<std::int64_t>(at - line_start) + 1;
    }
    return p;
}

void change_status(Answer& refusal, int status) {
    const std::string start = problem_start(refusal.status);
    CHECK(refusal.body.starts_with(start));
    refusal.body.replace(0, start.size(), problem_start(status));
    refusal.status = status;
}

Answer answer_of(const Problem& problem) {
    Answer a{.status = problem.status, .content_type = "application/problem+json"};
    std::string& out = a.body;
    out = problem_start(problem.status);
    append_members(out, {{"code", problem.code}, {"detail", problem.detail}, {"retryable", problem.retryable}});
    append_log_change(out, problem.resume_from);
    if (!problem.outbound_allow.empty()) append_member(out, "outbound_allow", problem.outbound_allow);
    if (problem.position >= 0) append_member(out, "position", problem.position);
    if (problem.line >= 0) append_member(out, "line", problem.line);
    if (problem.column >= 0) append_member(out, "column", problem.column);
    out += "}\n";
    if (problem.retry_after_s >= 0) a.headers += concat("Retry-After: ", problem.retry_after_s, "\r\n");
    if (!problem.authenticate.empty()) a.headers += "WWW-Authenticate: " + problem.authenticate + "\r\n";
    a.headers += problem.headers;
    if (!problem.allow.empty()) a.headers += "Allow: " + problem.allow + "\r\n";
    return a;
}

void append_head(std::string& out, const Head& head) {
    append_all(out, "HTTP/1.1 ", head.status, ' ', status_phrase(head.status));
    if (!head.date.empty()) append_all(out, "\r\nDate: ", head.date);
    if (!head.content_type.empty()) append_all(out, "\r\nContent-Type: ", head.content_type);
    if (head.length >= 0) append_all(out, "\r\nContent-Length: ", head.length);
    if (head.length == -1) out += "\r\nTransfer-Encoding: chunked";
    if (!head.keep_alive)
        out += "\r\nConnection: close";
    else if (head.http10)
        out += "\r\nConnection: keep-alive";
    append_all(out, "\r\n", head.headers, "\r\n");
}

std::string streamed_head(std::string_view content_type, Head way) {
    way.content_type = content_type;
    way.length = way.http10 ? -2 : -1;
    way.keep_alive = way.keep_alive && !way.http10;
    std::string head;
    append_head(head, way);
    return head;
}

std::string whole_answer(Answer&& answer, Head way, bool head_only) {
    const bool has_body = answer.status != 204 && answer.status != 304;
    const std::string lines = concat(way.headers, answer.headers);
    way.status = answer.status;
    way.content_type = answer.content_type;
    way.length = has_body ? static_cast<std::int64_t>(answer.body.size()) : -2;
    way.headers = lines;
    std::string head;
    head.reserve(256 + lines.size());
    append_head(head, way);
    if (head_only) return head;
    answer.body.insert(0, head);
    return std::move(answer.body);
}

std::string http_date(std::int64_t wall_ms) {
    constexpr std::array<const char*, 7> days{"Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"};  // 1970-01-01 is first
    constexpr std::array<const char*, 12> months{"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                                 "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    const std::int64_t seconds = std::max<std::int64_t>(wall_ms, 0) / 1000;
    const std::int64_t day = seconds / 86'400;
    const std::chrono::year_month_day date{std::chrono::sys_days(std::chrono::days(day))};
    std::array<char, 64> text;
    const int n = std::snprintf(text.data(), text.size(), "%s, %02u %s %04d %02d:%02d:%02d GMT",
                                days[static_cast<std::size_t>(day % 7)], static_cast<unsigned>(date.day()),
                                months[static_cast<unsigned>(date.month()) - 1], static_cast<int>(date.year()),
                                static_cast<int>(seconds / 3600 % 24), static_cast<int>(seconds / 60 % 60),
                                static_cast<int>(seconds % 60));
    return std::string(text.data(), static_cast<std::size_t>(n));
}

}  // namespace weir::http
