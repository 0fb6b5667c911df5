#include "http/detail/parser.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/limits.h"
#include "http/detail/media_type.h"

#include <algorithm>
#include <boost/beast/http/basic_parser.hpp>
#include <cstdlib>
#include <cstring>

namespace weir::http {
namespace {

namespace beast = boost::beast;
namespace bhttp = boost::beast::http;

constexpr std::size_t fields_max = 100;
constexpr std::size_t target_bytes_max = 8192;
constexpr std::size_t idle_head_bytes_max = limits::kib;    // that a connection keeps between its requests
constexpr std::size_t padding_bytes = 64;                   // what the JSON decoder may read behind a body
constexpr std::size_t first_body_bytes = 64 * limits::kib;  // reserved on a client's word alone

// A body as it grows. bytes.size() is what may be written, `size` what was.
struct Body {
    std::string bytes;
    std::size_t size = 0;
    std::size_t seen = 0;  // with discarded bytes
    std::size_t size_max = limits::body_bytes_max;
    bool discard = false;

    // What make_room() makes of `bytes`. At most for `size_in_the_end`: a string that grows by itself doubles, 64 MiB
    // for a body of 33.
    std::size_t room_with(std::size_t more, std::size_t size_in_the_end) const {
        const std::size_t need = size + more + padding_bytes;
        if (bytes.size() >= need) return bytes.size();
        const std::size_t times = bytes.size() < limits::mib / 8 ? 8 : 2;  // a batch of 300 KB is copied once
        return std::max(need, std::min(bytes.size() * times, size_in_the_end + padding_bytes));
    }
    // Of a declared length of which so much is left: whether the next bytes have too little room, and how much they
    // get.
    bool is_full(std::size_t left) const {
        return bytes.size() < size + padding_bytes + std::min<std::size_t>(left, 4096);
    }
    std::size_t next(std::size_t left) const { return std::min(left, std::max(first_body_bytes, size)); }
    void make_room(std::size_t more, std::size_t size_in_the_end) {
        const std::size_t room = room_with(more, size_in_the_end);
        if (bytes.size() >= room) return;
        std::string larger;
        larger.reserve(room);
        larger.append(bytes, 0, size);
        larger.resize(larger.capacity());
        bytes = std::move(larger);
    }
};

std::string_view view(beast::string_view s) {
    return {s.data(), s.size()};
}

// The texts of a head, one after the other. A connection uses it for all of its requests, so these allocate nothing.
struct HeadText {
    struct Field {
        bhttp::field known = bhttp::field::unknown;
        std::uint32_t begin = 0, name_size = 0, value_size = 0;
    };
    std::string bytes;  // the method, the target, and each field's name and value
    std::size_t method_size = 0, target_size = 0;
    std::vector<Field> fields;  // at most one more than fields_max
    int version = 0;

    std::string_view method() const { return {bytes.data(), method_size}; }
    std::string_view target() const { return {bytes.data() + method_size, target_size}; }
    std::string_view name(const Field& field) const { return {bytes.data() + field.begin, field.name_size}; }
    std::string_view value(const Field& field) const {
        return {bytes.data() + field.begin + field.name_size, field.value_size};
    }
    void clear() {
        bytes.clear();
        fields.clear();
        method_size = target_size = 0;
        if (bytes.capacity() + fields.capacity() * sizeof(Field) <= idle_head_bytes_max) return;
        bytes.shrink_to_fit();
        fields.shrink_to_fit();
    }
};

// Beast's grammar for one request. Trailers are checked and dropped.
class BeastParser final : public bhttp::basic_parser<true> {
  public:
    explicit BeastParser(HeadText& text) : text_(text) {}

    Body body;

  private:
    using Text = beast::string_view;
    using Fault = beast::error_code;

    void on_request_impl(bhttp::verb /*verb*/, Text method, Text target, int version, Fault& /*ec*/) override {
        text_.bytes.append(view(method)).append(view(target));
        text_.method_size = method.size();
        text_.target_size = target.size();
        text_.version = version;
    }
    void on_field_impl(bhttp::field known, Text name, Text value, Fault& /*ec*/) override {
        if (is_header_done() || text_.fields.size() > fields_max) return;
        const auto size = [](const auto& text) { return static_cast<std::uint32_t>(text.size()); };
        text_.fields.push_back({known, size(text_.bytes), size(name), size(value)});
        text_.bytes.append(view(name)).append(view(value));
    }
    // Newer versions of Beast pass trailers to this one.
    void on_trailer_field_impl(bhttp::field /*known*/, Text /*name*/, Text /*value*/, Fault& /*ec*/) {}
    // Bytes that were received in place are only counted.
    std::size_t on_body_impl(Text piece, Fault& ec) override {
        if (piece.size() > body.size_max - std::min(body.seen, body.size_max)) {
            ec = bhttp::error::body_limit;
            return 0;
        }
        body.seen += piece.size();
        if (body.discard || piece.empty()) return piece.size();
        if (piece.data() != body.bytes.data() + body.size) {
            body.make_room(piece.size(), body.size_max);
            std::memcpy(body.bytes.data() + body.size, piece.data(), piece.size());
        }
        body.size += piece.size();
        return piece.size();
    }
    // Beast takes any byte in a chunk extension's quotes. Other readers end the line at a LF there, and would cut the
    // body elsewhere.
    void on_chunk_header_impl(std::uint64_t /*size*/, Text extensions, Fault& ec) override {
        const auto is_control = [](char c) { return (c >= 0 && c < ' ' && c != '\t') || c == '\x7f'; };
        if (std::ranges::any_of(extensions, is_control)) ec = bhttp::error::bad_chunk_extension;
    }
    std::size_t on_chunk_body_impl(std::uint64_t /*left*/, Text piece, Fault& ec) override {
        return on_body_impl(piece, ec);
    }
    void on_response_impl(int /*status*/, Text /*reason*/, int /*version*/, Fault& /*ec*/) override {}
    void on_header_impl(Fault& /*ec*/) override {}
    void on_body_init_impl(const boost::optional<std::uint64_t>& /*length*/, Fault& /*ec*/) override {}
    void on_finish_impl(Fault& /*ec*/) override {}

    HeadText& text_;
};

// A list may come in several fields, which are one (RFC 9110, 5.3).
void append_list(std::string& list, std::string_view value) {
    if (!list.empty()) list += ',';
    list += value;
}

// The fields that are kept as they are. The last one of a name counts.
constexpr std::pair<std::string_view, std::string_view RequestHead::*> plain_fields[] = {
    {"expect", &RequestHead::expect},
    {"sec-websocket-key", &RequestHead::ws_key},
    {"sec-websocket-version", &RequestHead::ws_version},
    {"cookie", &RequestHead::cookie},
    {"origin", &RequestHead::origin},
    {"access-control-request-headers", &RequestHead::requested_fields},
    {"accept", &RequestHead::accept},
    {"accept-encoding", &RequestHead::accept_encoding},
    {"if-none-match", &RequestHead::if_none_match},
    {"weir-stream", &RequestHead::stream},
    {"x-scope-orgid", &RequestHead::tenant},
    {"webhook-request-origin", &RequestHead::webhook_request_origin},
    {"x-forwarded-prefix", &RequestHead::forwarded_prefix},
    {"sec-fetch-site", &RequestHead::sec_fetch_site},
    {"sec-fetch-mode", &RequestHead::sec_fetch_mode},
    {"traceparent", &RequestHead::traceparent},
    {"last-event-id", &RequestHead::last_event_id}};

bool is_forwarding_field(std::string_view name) {
    constexpr std::string_view others[] = {"forwarded", "via", "x-real-ip", "cf-connecting-ip", "true-client-ip"};
    return starts_with_text(name, "x-forwarded-") ||
           std::ranges::any_of(others, [name](std::string_view other) { return same_text(name, other); });
}

Problem bad_request(std::string detail) {
    return {400, "bad_request", std::move(detail)};
}

Problem problem_of_beast(const beast::error_code& ec, const Body& body) {
    if (ec == bhttp::error::header_limit)
        return {431, "header_too_large", "the request's headers are larger than 64 KiB"};
    if (ec == bhttp::error::body_limit || ec == bhttp::error::buffer_overflow)
        return {413, errc_name(Errc::too_large), concat("the body is larger than ", body.size_max, " bytes; split it")};
    return bad_request("not a valid HTTP/1.1 request: " + ec.message());
}

}  // namespace

struct RequestParser::State {
    HeadText text;
    std::optional<BeastParser> beast;
    RequestHead head;
    Problem failure;
    bool head_done = false, failed = false, any = false;
    bool blank = false;  // the empty line in front was there

    void fail(Problem problem) {
        failure = std::move(problem);
        failed = true;
    }

    // What Beast forgives in a head's raw bytes: folded lines, NUL, and CR or LF on their own. Beast consumes whole
    // lines.
    static bool scan(std::string_view bytes) {
        if (bytes.empty()) return true;
        auto folds = [&](std::size_t at) { return at < bytes.size() && (bytes[at] == ' ' || bytes[at] == '\t'); };
        if (folds(0) || bytes.find('\0') != std::string_view::npos) return false;
        for (std::size_t from = 0; from < bytes.size();) {
            const std::size_t cr = bytes.find('\r', from), lf = bytes.find('\n', from);
            if (cr == std::string_view::npos || lf == std::string_view::npos) return cr == lf;
            from = lf + 1;
            if (cr + 1 != lf || folds(from)) return false;
        }
        return true;
    }

    void read_head();
    void read_by_name(std::string_view name, std::string_view value);
};

void RequestParser::State::read_head() {
    head.method = text.method();
    head.target = text.target();
    head.http10 = text.version == 10;
    head.keep_alive = beast->keep_alive();
    head.chunked = beast->chunked();
    std::size_t hosts = 0, lengths = 0, encodings = 0, content_types = 0;
    std::string_view encoding, length;
    for (const HeadText::Field& field : text.fields) {
        const std::string_view value = text.value(field);
        switch (field.known) {
            case bhttp::field::host:
                head.host = value;
                ++hosts;
                break;
            case bhttp::field::content_type:
                head.content_type = value;
                head.content_type_twice = ++content_types > 1;
                break;
            case bhttp::field::content_encoding:
                append_list(head.content_encoding, value);
                break;
            case bhttp::field::content_length:
                length = value;
                ++lengths;
                break;
            case bhttp::field::transfer_encoding:
                encoding = value;
                ++encodings;
                break;
            case bhttp::field::authorization:
                head.authorization = value;
                ++head.authorizations;
                break;
            case bhttp::field::upgrade:
                append_list(head.upgrade, value);
                break;
            case bhttp::field::connection:
                append_list(head.connection, value);
                break;
            case bhttp::field::sec_websocket_protocol:
                append_list(head.ws_protocols, value);
                break;
            case bhttp::field::user_agent:
                head.has_user_agent = true;
                break;
            default:
                read_by_name(text.name(field), value);
        }
    }
    // This is how nginx forwards by default, without any header of its own. A client of HTTP/1.0 closes anyway.
    if (head.http10 && same_text(head.connection, "close")) head.is_forwarded = true;
    if (lengths > 0 && (lengths > 1 || !is_digits(length)))
        return fail(bad_request("Content-Length must be one number"));
    if (lengths > 0) head.content_length = beast->content_length() ? *beast->content_length() : 0;
    if (text.fields.size() > fields_max) return fail({431, "header_too_large", "more than 100 header fields"});
    if (hosts > 1 || (hosts == 0 && !head.http10)) return fail(bad_request("a request needs exactly one Host field"));
    if (encodings > 0 && lengths > 0) return fail(bad_request("Content-Length beside Transfer-Encoding"));
    if (encodings > 0 && (encodings > 1 || head.http10 || !head.chunked || !same_text(encoding, "chunked")))
        return fail(bad_request("Transfer-Encoding may only be `chunked`, in HTTP/1.1"));
    // An absolute target names the host itself (RFC 9112, 3.2.2).
    for (const std::string_view scheme : {"http://", "https://"}) {
        if (!head.target.starts_with(scheme)) continue;
        const std::string_view rest = head.target.substr(scheme.size());
        const std::size_t slash = std::min(rest.find_first_of("/?"), rest.size());
        head.host = rest.substr(0, slash);
        head.target = rest.substr(slash);
        if (head.target.empty() || head.target[0] != '/') return fail(bad_request("the target has no path"));
        break;
    }
    if (head.target.size() > target_bytes_max) fail({414, "target_too_long", "the target is longer than 8 KiB"});
}

// Each version of Beast has numbers for more fields, so "unknown" does not tell which fields to look for here.
void RequestParser::State::read_by_name(std::string_view name, std::string_view value) {
    if (same_text(name, "weir-page")) head.has_page_mark = true;
    if (is_forwarding_field(name)) head.is_forwarded = true;
    if (name.size() > 3 && same_text(name.substr(0, 3), "ce-")) head.cloud_fields.emplace_back(name.substr(3), value);
    if (same_text(name, "idempotency-key")) {
        head.idempotency_key_twice = head.idempotency_key.data() != nullptr;
        head.idempotency_key = value;
    }
    for (const auto& [known, member] : plain_fields)
        if (same_text(name, known)) head.*member = value;
}

RequestParser::RequestParser() : state_(std::make_unique<State>()) {
    reset();
}
RequestParser::~RequestParser() = default;
RequestParser::RequestParser(RequestParser&&) noexcept = default;

void RequestParser::reset() {
    State& s = *state_;
    s.text.clear();
    s.beast.emplace(s.text);
    s.beast->header_limit(static_cast<std::uint32_t>(limits::header_bytes_max));
    s.beast->body_limit(limits::body_bytes_max);
    s.beast->eager(false);
    s.head = {};
    s.head_done = s.failed = s.any = s.blank = false;
}

RequestParser::Put RequestParser::put(std::string_view bytes) {
    State& s = *state_;
    CHECK(!s.failed);
    Put out;
    // Some clients send an empty line behind a body (RFC 9112, 2.2): one is skipped.
    if (!s.any) {
        if (!s.blank && bytes.starts_with("\r\n")) {
            s.blank = true;
            out.consumed = 2;
            bytes.remove_prefix(2);
        }
        if (bytes.empty() || (!s.blank && bytes == "\r")) return out;
        s.any = true;
    }
    while (!bytes.empty()) {
        // Beast asserts that it never sees less than "0\r\n\r\n" of a last chunk again. Whatever is left of a
        // chunked body is at least that long, so waiting for it costs nothing.
        if (s.head_done && s.head.chunked && bytes.size() < 5) return out;
        beast::error_code ec;
        const std::size_t n = s.beast->put(boost::asio::buffer(bytes.data(), bytes.size()), ec);
        if (!s.head_done && !s.scan(bytes.substr(0, n)))
            s.fail(bad_request("the headers contain a folded line, a NUL, or a CR or LF on its own"));
        else if (ec && ec != bhttp::error::need_more)
            s.fail(problem_of_beast(ec, s.beast->body));
        // Beast has read the whole head by then. These fields choose the protocol in which the 413 is worded.
        if (!s.head_done && ec == bhttp::error::body_limit) {
            s.head.method = s.text.method();
            s.head.target = s.text.target();
            const auto type = std::ranges::find(s.text.fields, bhttp::field::content_type, &HeadText::Field::known);
            if (type != s.text.fields.end()) s.head.content_type = s.text.value(*type);
        }
        out.consumed += n;
        bytes.remove_prefix(n);
        if (s.failed) break;
        if (!s.head_done && s.beast->is_header_done()) {
            s.head_done = true;
            s.read_head();
            if (s.failed) break;
            s.beast->eager(true);
            out.step = ParseStep::head;
            return out;
        }
        if (s.beast->is_done()) {
            out.step = ParseStep::done;  // trailers are ignored: the fields that count were read with the head
            return out;
        }
        if (ec == bhttp::error::need_more || n == 0) {
            // Between data, what is left is a head, a chunk's line or trailers: none may be longer than a head.
            if (bytes.size() > limits::header_bytes_max) {
                s.fail(s.head_done ? bad_request("a chunk's line is longer than 64 KiB")
                                   : problem_of_beast(make_error_code(bhttp::error::header_limit), s.beast->body));
                break;
            }
            return out;
        }
    }
    if (s.failed) out.step = ParseStep::failed;
    return out;
}

void RequestParser::drop_prefix(std::string_view prefix) {
    RequestHead& head = state_->head;
    if (prefix.empty() || !head.target.starts_with(prefix)) return;
    const std::string_view rest = head.target.substr(prefix.size());
    const bool is_root = rest.empty() || rest[0] == '?';  // which looks at no parameter
    if (!is_root && rest[0] != '/') return;
    if (head.forwarded_prefix.empty()) head.forwarded_prefix = head.target.substr(0, prefix.size());
    head.target = is_root ? "/" : rest;
}

const RequestHead& RequestParser::head() const {
    return state_->head;
}
std::vector<std::pair<std::string_view, std::string_view>> RequestParser::fields() const {
    std::vector<std::pair<std::string_view, std::string_view>> all;
    all.reserve(state_->text.fields.size());
    for (const HeadText::Field& field : state_->text.fields)
        all.emplace_back(state_->text.name(field), state_->text.value(field));
    return all;
}
std::string RequestParser::head_text(std::size_t body_size, bool keeps_coding) const {
    const RequestHead& read = state_->head;
    std::string text = concat(read.method, ' ', read.target, read.http10 ? " HTTP/1.0\r\n" : " HTTP/1.1\r\n");
    for (const HeadText::Field& field : state_->text.fields) {
        const bhttp::field name = field.known;
        if (name == bhttp::field::authorization || name == bhttp::field::cookie ||
            name == bhttp::field::content_length || name == bhttp::field::transfer_encoding ||
            name == bhttp::field::expect || (name == bhttp::field::content_encoding && !keeps_coding))
            continue;
        append_all(text, state_->text.name(field), ':', state_->text.value(field), "\r\n");
    }
    if (body_size > 0) text.append("Content-Length:").append(std::to_string(body_size)).append("\r\n");
    return text + "\r\n";
}
bool RequestParser::begun() const {
    return state_->any;
}
bool RequestParser::complete() const {
    return state_->head_done && state_->beast->is_done();
}
const Problem& RequestParser::failure() const {
    CHECK(state_->failed);
    return state_->failure;
}

void RequestParser::limit_body(std::size_t bytes_max) {
    CHECK(bytes_max <= limits::body_bytes_max);
    state_->beast->body.size_max = bytes_max;
}

void RequestParser::discard_body() {
    state_->beast->body.discard = true;
}

std::span<char> RequestParser::body_space() {
    State& s = *state_;
    if (!s.head_done || s.failed || s.beast->is_done() || s.head.chunked) return {};
    Body& body = s.beast->body;
    if (body.discard) return {};
    if (!s.head.content_length || *s.head.content_length <= body.seen) return {};
    const auto left = static_cast<std::size_t>(*s.head.content_length) - body.seen;
    if (body.is_full(left)) body.make_room(body.next(left), body.size + left);
    return {body.bytes.data() + body.size, std::min(left, body.bytes.size() - padding_bytes - body.size)};
}

std::size_t RequestParser::body_bytes() const {
    return state_->beast->body.seen;
}
std::size_t RequestParser::body_memory() const {
    const State& s = *state_;
    const Body& body = s.beast->body;
    const std::size_t length = s.head.content_length.value_or(0);
    if (body.size < limits::mib || length <= body.seen || !body.is_full(length - body.seen))
        return body.bytes.capacity();
    return body.room_with(body.next(length - body.seen), body.size + length - body.seen);
}

std::string_view RequestParser::body() const {
    const Body& held = state_->beast->body;
    return {held.bytes.data(), held.size};
}

std::string RequestParser::take_body() {
    Body& body = state_->beast->body;
    body.make_room(0, body.size);
    std::string out = std::move(body.bytes);
    body.bytes.clear();
    out.resize(body.size);
    body.size = 0;
    return out;
}

}  // namespace weir::http

#ifdef BOOST_NO_EXCEPTIONS
// The parser reports what is wrong with a request by error codes. What Boost would throw is a fault of ours.
namespace boost {
void throw_exception(const std::exception& /*fault*/) {
    std::abort();
}
void throw_exception(const std::exception& /*fault*/, const source_location& /*where*/) {
    std::abort();
}
}  // namespace boost
#endif
