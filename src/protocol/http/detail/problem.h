// What the door answers: a whole answer, and the problem documents (RFC 9457) that refusals are.
#pragma once

#include "base/json_text.h"
#include "base/result.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace weir::http {

// A refusal, before it is written. `code` is the stable word that scripts compare.
struct Problem {
    int status = 400;
    std::string code = {};
    std::string detail = {};              // for people
    int retry_after_s = -1;               // >= 0: Retry-After
    bool retryable = false;               // the same request may succeed later
    std::string allow = {};               // of a 405
    std::string authenticate = {};        // WWW-Authenticate, of a 401 or 403
    std::string headers = {};             // further lines, each ended by CRLF
    std::int64_t position = -1;           // byte in the statement, -1: none
    std::int64_t line = -1, column = -1;  // of that byte, both from 1
    std::string resume_from = {};         // the cursor of a log_changed() error
    std::string outbound_allow = {};      // the entry to add to outbound.allow, if a host was refused
};

// The error for a cursor whose events were lost in a restore, and the members that it adds to an error's JSON object:
// `log_changed` and `resume_from`. resume_cursor() is empty for any other error, which adds nothing.
Error log_changed(const std::string& resume_from);
std::string resume_cursor(const Error& error);
void append_log_change(std::string& out, std::string_view resume_from);

struct Answer {
    int status = 200;
    std::string_view content_type = "application/json";  // a literal
    std::string headers = {};                            // further lines, each ended by CRLF
    std::string body = {};
};

Answer json_answer(std::initializer_list<JsonMember> members);  // one object, and a line feed

// ["a","b"]
std::string json_strings(const auto& texts) {
    std::string out = "[";
    for (const std::string_view text : texts) {
        append_comma(out);
        append_json_string(out, text);
    }
    return out + ']';
}

inline Error bad_input(std::string detail) {
    return {Errc::invalid_argument, std::move(detail)};
}

// An error of query::check_where(). A name that the stream does not know is the caller's mistake, not a 404.
inline Error bad_where(Error error) {
    if (error.code == Errc::not_found) error.code = Errc::invalid_argument;
    error.detail = "where: " + error.detail;
    return error;
}

// The one place where an Errc becomes a status.
Problem problem_of(const Error& error);
// The same for a statement: a mistake in it is `sql_error`, with line and column of the byte.
Problem sql_problem_of(const Error& error, std::string_view statement);
Answer answer_of(const Problem& problem);
inline Answer refused(const Error& error) {
    return answer_of(problem_of(error));
}
inline Answer refused(const Error& error, std::string_view statement) {
    return answer_of(sql_problem_of(error, statement));
}
// The problem as Iceberg's clients read it (routes/iceberg_route.cc). `type` names an exception of its Java library;
// "": one that fits the status.
Answer iceberg_refusal(Problem problem, std::string_view type = {});
// The same refusal under another status.
void change_status(Answer& refusal, int status);

// A Retry-After that spreads clients which were refused at the same moment: `base_s` or up to two seconds more.
int retry_after_s(int base_s);

// What every answer of the interface says: nobody keeps it, and nobody takes it for a page.
constexpr std::string_view interface_lines = "Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n";

// The head of an answer. `length` -1: chunked; -2: neither (an answer without a body, or ended by closing).
struct Head {
    int status = 200;
    std::string_view content_type = {};
    std::int64_t length = 0;
    bool keep_alive = true;
    bool http10 = false;
    std::string_view date = {};     // an HTTP date
    std::string_view headers = {};  // further lines
};
void append_head(std::string& out, const Head& head);
// The head of a 200 whose length is not known. HTTP/1.0 has no chunks: the end of the connection ends the answer.
std::string streamed_head(std::string_view content_type, Head way);
// A whole answer as it goes out; `way` says what belongs to the connection, its `headers` come before the answer's. The
// head is written in front of the body, where that has room for it: a large one is never there twice.
std::string whole_answer(Answer&& answer, Head way, bool head_only);
// "Sun, 06 Nov 1994 08:49:37 GMT" (RFC 9110, 5.6.7).
std::string http_date(std::int64_t wall_ms);

}  // namespace weir::http
