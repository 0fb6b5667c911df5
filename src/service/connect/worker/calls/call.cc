#include "connect/worker/calls/call.h"

#include "adapters/values.h"
#include "base/ascii.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "base/utf8.h"
#include "os/clock.h"
#include "record/compress.h"
#include "record/json.h"
#include "record/json_string.h"
#include "record/json_syntax.h"
#include "record/text_encoding.h"
#include "record/time.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::connect {
namespace {

constexpr std::size_t answer_bytes_max = limits::mib;
constexpr const char* answer_too_large = "the answer is larger than 1 MiB. Ask the service for less";

// The values of one event, by the names of their columns.
struct RequestValues {
    const adapters::Relation& relation;
    const adapters::Row& row;

    Result<std::size_t> place_of(const std::string& name) const {
        const auto column = std::ranges::find(relation.columns, name, &adapters::Column::name);
        if (column == relation.columns.end())
            return make_error(Errc::unsupported, "the stream no longer has the column ", name,
                              " of the sink's requests. Create the sink again without it");
        return static_cast<std::size_t>(column - relation.columns.begin());
    }

    // Nothing: it is NULL.
    Result<std::optional<std::string>> plain(const std::string& name) const {
        const std::size_t c = TRY(place_of(name));
        std::optional<std::string> text;
        if (row.values[c].type != store::ValueType::null)
            adapters::append_plain(text.emplace(), relation.columns[c].type, row.values[c]);
        return text;
    }

    Status append_json(const std::string& name, std::string& out) const {
        const std::size_t c = TRY(place_of(name));
        adapters::append_json(out, relation.columns[c].type, row.values[c]);
        return {};
    }
};

Result<std::string> body_of_request(const sql::CallClauses& call, const RequestValues& values) {
    std::string body;
    if (!call.body.empty()) TRY(values.append_json(call.body, body));
    for (const auto& [column, name] : call.members) {
        record::append_json_string(name, body += body.empty() ? '{' : ',');
        TRY(values.append_json(column, body += ':'));
    }
    if (!call.members.empty()) body += '}';
    return body.empty() && !call.uses_get ? std::string(values.row.json) : body;
}

// Returns the encoding that the Content-Type names, if it is a known one.
std::optional<record::TextEncoding> charset_of(const connection::HttpResponse& response) {
    constexpr std::string_view parameter = "charset=";
    for (const auto& header : response.headers) {
        const std::size_t at =
            header.first == "content-type" ? lower_ascii(header.second).find(parameter) : std::string::npos;
        if (at == std::string::npos) continue;
        std::string_view name = std::string_view(header.second).substr(at + parameter.size());
        if (name.starts_with('"')) name.remove_prefix(1);
        return record::parse_text_encoding(name.substr(0, name.find_first_of("\"; ")));
    }
    return std::nullopt;
}

std::string answer_as_json(const connection::HttpResponse& response, std::string body) {
    // Valid UTF-8 stays as it is, because many services name ISO 8859-1 by default.
    if (const auto charset = charset_of(response); charset && !record::is_utf8(body)) {
        record::TextDecoder decoder(charset, record::TextDecoder::BadLines::stop);
        if (std::string decoded; decoder.finish(decoded, body)) body = std::move(decoded);
    }
    if (body.starts_with(byte_order_mark) && record::is_utf8(body)) body.erase(0, byte_order_mark.size());
    if (body.empty()) return "null";
    if (!record::is_utf8(body)) return R"({"base64":")" + to_base64(body) + "\"}";
    if (record::is_json(body)) {
        std::ranges::replace_if(
            body, [](char c) { return c == '\n' || c == '\r'; }, ' ');
        return body;
    }
    std::string text;
    record::append_json_string(body, text);
    return text;
}

// A request without Accept-Encoding allows any coding, and some services always use gzip.
CallOutcome outcome_of_answer(const connection::HttpResponse& response, std::string body) {
    using enum CallOutcome::Kind;
    const bool is_gzip = std::ranges::any_of(response.headers, [](const auto& header) {
        return header.first == "content-encoding" && header.second == "gzip";
    });
    if (!is_gzip || body.empty()) return {answered, answer_as_json(response, std::move(body)), response.status};
    Result<std::string> plain = record::inflate(record::Codec::gzip, body, answer_bytes_max);
    if (plain) return {answered, answer_as_json(response, std::move(plain.value())), response.status};
    if (plain.error().code == Errc::too_large) return {refused, answer_too_large};
    return {failed, "the answer has Content-Encoding: gzip, but cannot be decompressed", response.status};
}

// 409 is what a service says while it still works on an earlier attempt with the same id.
bool is_failure_of_event(int status) {
    return (status >= 500 && (status < 502 || status > 504)) || status == 408 || status == 409;
}

CallOutcome outcome_of_failure(const connection::HttpResponse& response, std::string why) {
    using enum CallOutcome::Kind;
    const int status = response.status;
    if (status == 429 || response.retry_after_ms > 0)
        return {throttled, std::move(why), status, response.retry_after_ms};
    if (is_failure_of_event(status)) return {failed, std::move(why), status};
    const bool is_denied = status == 401 || status == 403 || status == 407;  // 407 comes from a proxy
    if (is_denied || status >= 500 || status < 400) return {unavailable, std::move(why), status};
    return {refused, concat(why, ". To store that as an answer, set delivered = [", status, "] in the connection"),
            status};
}

}  // namespace

Result<connection::WebhookMessage> request_for(const sql::CallClauses& call, const adapters::Relation& relation,
                                               const adapters::Row& row) {
    const RequestValues values{relation, row};
    connection::WebhookMessage request{"", TRY(body_of_request(call, values))};
    if (call.uses_get) request.method = "GET";
    for (const std::string& column : call.path) {
        // Servers decode a path before they resolve it, so an encoded ".." could leave the connection's address too.
        const std::string segment = TRY(values.plain(column)).value_or("");
        if (segment.empty() || segment == "." || segment == ".." || segment.find_first_of("/\\") != std::string::npos)
            return make_error(Errc::invalid_argument, "PATH: ", column,
                              " is NULL, empty, a dot or two, or has a slash, so it would name another address");
        request.path += '/' + percent_encoded(segment);
    }
    for (const auto& [column, name] : call.query) {
        if (const std::optional<std::string> value = TRY(values.plain(column)))
            append_all(request.query, request.query.empty() ? "" : "&", percent_encoded(name), '=',
                       percent_encoded(*value));
    }
    return request;
}

CallOutcome make_call(connection::WebhookSender& sender, const connection::WebhookMessage& request,
                      std::int64_t timeout_ms) {
    using enum CallOutcome::Kind;
    os::RealClock clock;
    const std::int64_t until_us = clock.elapsed_us() + 1000 * timeout_ms;
    std::string body;
    Result<connection::HttpResponse> sent = sender.exchange(request, [&](std::string_view piece) -> Status {
        if (body.size() + piece.size() > answer_bytes_max) return Error{Errc::too_large, answer_too_large};
        body += piece;
        return clock.elapsed_us() < until_us ? Status() : Error{Errc::io, "the answer took longer than TIMEOUT"};
    });
    if (!sent && !sender.has_connected()) return {unreachable, sent.error().detail};
    if (!sent) return {sent.error().code == Errc::too_large ? refused : unavailable, sent.error().detail};
    connection::HttpResponse& response = sent.value();
    if (!response.is_success()) {
        Error meaning = sender.explain(response);
        if (meaning.code != Errc::already_exists) return outcome_of_failure(response, std::move(meaning.detail));
    }
    if (response.is_malformed)
        return {refused, concat("the service answered ", response.status,
                                " with a malformed header line, such as one without a colon, so its answer cannot be "
                                "read. Correct the service, and resend the event")};
    if (response.is_success()) return outcome_of_answer(response, std::move(body));
    if (response.body.size() >= connection::HttpResponse::body_bytes_max)
        return {refused, concat("an answer with the status ", response.status, " must be smaller than 4 KiB")};
    return outcome_of_answer(response, response.body);
}

CallOutcome deliver(connection::WebhookSender& sender, const connection::WebhookMessage& request) {
    using enum CallOutcome::Kind;
    const Status sent = sender.send_rows(request);
    if (sent) return {answered, "", sender.status()};
    const Errc code = sent.error().code;
    // All events go to one address, so a status such as 404 or 500 says nothing about this one.
    const CallOutcome::Kind kind = code == Errc::invalid_argument || code == Errc::too_large ? refused
                                   : code == Errc::forbidden                                 ? doubtful
                                   : code == Errc::overloaded                                ? throttled
                                   : sender.has_connected()                                  ? unavailable
                                                                                             : unreachable;
    return {kind, sent.error().detail, sender.status(), sender.retry_after_ms()};
}

std::string answer_event(const DeadLetter& input, const CallOutcome& answer) {
    return concat(R"({"event_time":")", record::format_rfc3339(input.event_time_ms), R"(","input":)", input.json,
                  R"(,"status":)", answer.status, R"(,"answer":)", answer.text, '}');
}

}  // namespace weir::connect
