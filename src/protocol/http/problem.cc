#include "http/detail/problem.h"

#include "base/check.h"
#include "base/json_text.h"
#include "base/number_text.h"

#include <algorithm>
#include <array>
#include <atomic>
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
            return {400, -1};
        case Errc::not_found:
            return {404, -1};
        case Errc::already_exists:
            return {409, -1};
        case Errc::conflict:
            return {409, -1};
        case Errc::too_large:
            return {413, -1};
        case Errc::overloaded:
            return {503, 1};
        case Errc::disk_full:
            return {503, 10};
        case Errc::not_leader:
            return {503, 1};
        case Errc::recovering:
            return {503, 1};
        case Errc::building:
            return {503, 2};
        case Errc::timed_out:
            return {504, -1};
        case Errc::deadline:
            return {408, -1};
        case Errc::unauthorised:
            return {401, -1};
        case Errc::forbidden:
            return {403, -1};
        case Errc::unsupported:
            return {400, -1};
        case Errc::corrupt:
            return {500, -1};
        case Errc::io:
            return {500, -1};
        case Errc::cancelled:
            return {503, 1};
        case Errc::shutting_down:
            return {503, 2};
    }
    CHECK(false);
    return {500, -1};
}

constexpr std::string_view log_changed_text =
    "the log has changed since this cursor was given out, by a restore or `weir node force-reconfigure`, and events "
    "that were read before it may be gone. To miss no new event, continue from ";

}  // namespace

Error log_changed(const std::string& resume_from) {
    return {Errc::invalid_argument, std::string(log_changed_text) + resume_from};
}

void append_log_change(std::string& out, std::string_view detail) {
    if (!detail.starts_with(log_changed_text)) return;
    append_flag(out, "log_changed", true);
    append_member(out, "resume_from", detail.substr(log_changed_text.size()));
}

int retry_after_s(int base_s) {
    // A counter spreads as well as chance does, and needs no seed.
    static std::atomic<unsigned> turn{0};
    return base_s + static_cast<int>(turn.fetch_add(1, std::memory_order_relaxed) % 3);
}

Problem problem_of(const Error& error) {
    const Mapping m = map(error.code);
    Problem p;
    p.status = m.status;
    p.code = errc_name(error.code);
    p.detail = error.detail;
    p.position = error.position;
    if (m.retry_s >= 0) {
        p.retry_after_s = retry_after_s(m.retry_s);
        p.retryable = true;
    }
    return p;
}

Problem sql_problem_of(const Error& error, std::string_view statement) {
    Problem p = problem_of(error);
    // What a statement may not do is the statement's error; 403 is for callers who may not.
    if (error.code == Errc::invalid_argument || error.code == Errc::forbidden) {
        p.status = 400;
        p.code = "sql_error";
    }
    if (p.position >= 0) {
        const auto at = std::min(static_cast<std::size_t>(p.position), statement.size());
        const std::string_view before = statement.substr(0, at);
        const std::size_t line_start = before.rfind('\n') == std::string_view::npos ? 0 : before.rfind('\n') + 1;
        p.line = 1 + std::count(before.begin(), before.end(), '\n');
        p.column = static_cast<std::int64_t>(at - line_start) + 1;
    }
    return p;
}

std::string_view status_phrase(int status) {
    switch (status) {
        case 100:
            return "Continue";
        case 200:
            return "OK";
        case 201:
            return "Created";
        case 204:
            return "No Content";
        case 303:
            return "See Other";
        case 304:
            return "Not Modified";
        case 400:
            return "Bad Request";
        case 401:
            return "Unauthorized";
        case 403:
            return "Forbidden";
        case 404:
            return "Not Found";
        case 405:
            return "Method Not Allowed";
        case 408:
            return "Request Timeout";
        case 409:
            return "Conflict";
        case 413:
            return "Content Too Large";
        case 414:
            return "URI Too Long";
        case 415:
            return "Unsupported Media Type";
        case 417:
            return "Expectation Failed";
        case 421:
            return "Misdirected Request";
        case 422:
            return "Unprocessable Content";
        case 426:
            return "Upgrade Required";
        case 429:
            return "Too Many Requests";
        case 431:
            return "Request Header Fields Too Large";
        case 500:
            return "Internal Server Error";
        case 503:
            return "Service Unavailable";
        case 504:
            return "Gateway Timeout";
        default:
            return "Status";
    }
}

namespace {

// How a problem document begins.
std::string problem_start(int status) {
    std::string out = "{\"type\":\"about:blank\"";
    append_member(out, "title", status_phrase(status));
    append_member(out, "status", status);
    return out;
}

}  // namespace

void change_status(Answer& refusal, int status) {
    const std::string start = problem_start(refusal.status);
    CHECK(refusal.body.starts_with(start));
    refusal.body.replace(0, start.size(), problem_start(status));
    refusal.status = status;
}

Answer answer_of(const Problem& problem) {
    Answer a;
    a.status = problem.status;
    a.content_type = "application/problem+json";
    std::string& out = a.body;
    out += problem_start(problem.status);
    append_member(out, "code", problem.code);
    append_member(out, "detail", problem.detail);
    append_flag(out, "retryable", problem.retryable);
    append_log_change(out, problem.detail);
    if (problem.position >= 0) append_member(out, "position", problem.position);
    if (problem.line >= 0) {
        append_member(out, "line", problem.line);
        append_member(out, "column", problem.column);
    }
    out += "}\n";
    if (problem.retry_after_s >= 0) a.headers += "Retry-After: " + std::to_string(problem.retry_after_s) + "\r\n";
    if (!problem.authenticate.empty()) a.headers += "WWW-Authenticate: " + problem.authenticate + "\r\n";
    a.headers += problem.headers;
    if (!problem.allow.empty()) a.headers += "Allow: " + problem.allow + "\r\n";
    return a;
}

void append_head(std::string& out, const Head& head) {
    out += "HTTP/1.1 ";
    append_integer(out, head.status);
    out += ' ';
    out += status_phrase(head.status);
    if (!head.date.empty()) {
        out += "\r\nDate: ";
        out += head.date;
    }
    if (!head.content_type.empty()) {
        out += "\r\nContent-Type: ";
        out += head.content_type;
    }
    if (head.length >= 0) {
        out += "\r\nContent-Length: ";
        append_integer(out, head.length);
    } else if (head.length == -1) {
        out += "\r\nTransfer-Encoding: chunked";
    }
    if (!head.keep_alive)
        out += "\r\nConnection: close";
    else if (head.http10)
        out += "\r\nConnection: keep-alive";
    out += "\r\n";
    out += head.headers;
    out += "\r\n";
}

std::string whole_answer(Answer&& answer, Head way, bool head_only) {
    const bool has_body = answer.status != 204 && answer.status != 304;
    const std::string lines = std::string(way.headers) + answer.headers;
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
    // Days to civil date with years that begin in March (Hinnant, "chrono-compatible low-level date algorithms").
    const std::int64_t z = day + 719'468;
    const std::int64_t era = z / 146'097;
    const std::int64_t day_of_era = z - era * 146'097;
    const std::int64_t year_of_era =
        (day_of_era - day_of_era / 1460 + day_of_era / 36'524 - day_of_era / 146'096) / 365;
    const std::int64_t day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    const std::int64_t mp = (5 * day_of_year + 2) / 153;
    const std::int64_t month = mp < 10 ? mp + 3 : mp - 9;
    const std::int64_t year = year_of_era + era * 400 + (month <= 2 ? 1 : 0);
    std::array<char, 64> text;
    const int n = std::snprintf(
        text.data(), text.size(), "%s, %02d %s %04d %02d:%02d:%02d GMT", days[static_cast<std::size_t>(day % 7)],
        static_cast<int>(day_of_year - (153 * mp + 2) / 5 + 1), months[static_cast<std::size_t>(month - 1)],
        static_cast<int>(year), static_cast<int>(seconds / 3600 % 24), static_cast<int>(seconds / 60 % 60),
        static_cast<int>(seconds % 60));
    return std::string(text.data(), static_cast<std::size_t>(n));
}

}  // namespace weir::http
