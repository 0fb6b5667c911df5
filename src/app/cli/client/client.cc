#include "cli/client/client.h"

#include "base/limits.h"
#include "cli/client/pipe.h"
#include "cli/console.h"
#include "cli/detail/json.h"
#include "os/address.h"
#include "server/settings.h"
#include "tls/context.h"

#include <httplib.h>

#include <algorithm>
#include <charconv>
#include <limits>
#include <optional>
#include <poll.h>
#include <strings.h>
#include <utility>

namespace weir::cli {
namespace {

constexpr std::int64_t client_connect_ms = 5'000;
constexpr std::int64_t read_timeout_ms_default = 60'000;
constexpr std::size_t refused_bytes_max = limits::mib;
constexpr std::size_t whole_answer_bytes_max = 1024 * limits::mib;
constexpr const char* answer_lost = "the connection was lost, or the answer took too long";
constexpr std::size_t to_the_end = std::numeric_limits<std::size_t>::max();

bool looks_like_json(std::string_view body) {
    const std::size_t first = body.find_first_not_of(" \t\r\n");
    return first != std::string_view::npos && (body[first] == '{' || body[first] == '[');
}

// Until `fd` is ready. Errors: deadline, cancelled (`stop_fd` is readable; -1: nothing stops it).
Status wait_for(int fd, short events, std::int64_t silence_ms, int stop_fd) {
    pollfd waits[2] = {{fd, events, 0}, {stop_fd, POLLIN, 0}};
    const int timeout_ms = static_cast<int>(std::min<std::int64_t>(silence_ms, 1 << 30));
    if (::poll(waits, 2, timeout_ms) == 0) return Error{Errc::deadline, "the server is silent"};
    if (waits[1].revents != 0) return Error{Errc::cancelled, "cancelled"};
    return {};
}

// The bytes of one answer, as they come.
class AnswerBytes {
  public:
    AnswerBytes(Pipe& pipe, std::int64_t silence_ms, int stop_fd)
        : pipe_(pipe), silence_ms_(silence_ms), stop_fd_(stop_fd) {}

    // At least one byte and at most `bytes_max`, good until the next call; none: the connection has ended. Errors: io,
    // deadline, cancelled.
    Result<std::string_view> piece(std::size_t bytes_max) {
        while (at_ == block_.size()) {
            TRY(wait_for(pipe_.fd(), POLLIN, silence_ms_, stop_fd_));
            block_.clear();
            at_ = 0;
            if (!TRY(pipe_.read(block_))) return std::string_view();
        }
        const std::string_view out = std::string_view(block_).substr(at_, bytes_max);
        at_ += out.size();
        return out;
    }

    // Without its CRLF. Errors: also corrupt (longer than a head may be).
    Result<std::string> line() {
        std::string out;
        while (!out.ends_with('\n')) {
            const std::string_view byte = TRY(piece(1));
            if (byte.empty()) return Error{Errc::io, "closed by the server"};
            if (out.size() > limits::header_bytes_max) return Error{Errc::corrupt, "a line without an end"};
            out += byte;
        }
        out.pop_back();
        if (out.ends_with('\r')) out.pop_back();
        return out;
    }

  private:
    Pipe& pipe_;
    std::int64_t silence_ms_;
    int stop_fd_;
    std::string block_;
    std::size_t at_ = 0;
};

struct AnswerHead {
    Answer answer;  // without a body
    std::string type;
    bool is_chunked = false;
    bool closes = false;
    std::size_t body_bytes = to_the_end;
};

// Those in front of a body, and those behind one.
Status read_fields(AnswerBytes& bytes, AnswerHead& head) {
    for (std::size_t read = 0; read <= limits::header_bytes_max;) {
        const std::string line = TRY(bytes.line());
        if (line.empty()) return {};
        read += line.size();
        const std::size_t colon = std::min(line.find(':'), line.size());
        const std::string name = line.substr(0, colon);
        const std::string value = line.substr(std::min(line.find_first_not_of(" \t", colon + 1), line.size()));
        const auto is = [&](const char* wanted) { return ::strcasecmp(name.c_str(), wanted) == 0; };
        const auto read_number = [&](auto& out) { std::from_chars(value.data(), value.data() + value.size(), out); };
        if (is("Content-Type")) head.type = value;
        if (is("Content-Length")) read_number(head.body_bytes);
        if (is("Transfer-Encoding")) head.is_chunked = ::strcasecmp(value.c_str(), "chunked") == 0;
        if (is("Connection") && ::strcasecmp(value.c_str(), "close") == 0) head.closes = true;
        if (is("Retry-After")) read_number(head.answer.retry_after_s);
        if (is("Weir-Stale-Ms")) read_number(head.answer.stale_ms);
        if (is("X-Truncated")) head.answer.truncated = value == "true";
        if (is("X-Warning")) head.answer.warnings += value + "\n";
        if (is("X-Behind")) head.answer.behind = value == "true";
    }
    return Error{Errc::corrupt, "the head is too large"};
}

Result<AnswerHead> read_head(AnswerBytes& bytes) {
    AnswerHead head;
    while (head.answer.status < 200) {  // 100 Continue and its like come before the answer
        const std::string line = TRY(bytes.line());
        head = {};
        if (line.starts_with("HTTP/1.") && line.size() >= 12)
            std::from_chars(line.data() + 9, line.data() + 12, head.answer.status);
        if (head.answer.status < 100) return Error{Errc::corrupt, "no status line"};
        head.closes = line.starts_with("HTTP/1.0");
        TRY(read_fields(bytes, head));
    }
    if (head.answer.status == 204 || head.answer.status == 304) head.body_bytes = 0;
    if (!head.is_chunked && head.body_bytes == to_the_end) head.closes = true;
    return head;
}

// False: `take` wants no more.
Result<bool> take_bytes(AnswerBytes& bytes, std::size_t left, const Client::Take& take) {
    const bool is_open_end = left == to_the_end;
    while (left > 0) {
        const std::string_view piece = TRY(bytes.piece(left));
        if (piece.empty() && is_open_end) return true;
        if (piece.empty()) return Error{Errc::io, "closed by the server"};
        if (!take(piece)) return false;
        if (!is_open_end) left -= piece.size();
    }
    return true;
}

// The same for a whole body. What is said behind it comes into `head`.
Result<bool> take_body(AnswerBytes& bytes, AnswerHead& head, const Client::Take& take) {
    if (!head.is_chunked) return take_bytes(bytes, head.body_bytes, take);
    while (true) {
        const std::string line = TRY(bytes.line());
        std::size_t size = 0;
        const auto [end, failure] = std::from_chars(line.data(), line.data() + line.size(), size, 16);
        if (failure != std::errc() || size == to_the_end) return Error{Errc::corrupt, "no size of a chunk"};
        if (size == 0) {
            TRY(read_fields(bytes, head));
            return true;
        }
        if (!TRY(take_bytes(bytes, size, take))) return false;
        if (!TRY(bytes.line()).empty()) return Error{Errc::corrupt, "no end of a chunk"};
    }
}

Status send_all(Pipe& pipe, std::string_view bytes, std::int64_t silence_ms, int stop_fd) {
    while (!bytes.empty()) {
        bytes.remove_prefix(TRY(pipe.write(bytes)));
        if (!bytes.empty()) TRY(wait_for(pipe.fd(), POLLOUT, silence_ms, stop_fd));
    }
    return {};
}

// httplib does not say why it could not connect, so this asks the kernel again.
std::string why_unanswered(const ServerAddress& address, httplib::Error error) {
    if (error == httplib::Error::Write) return "the connection was lost while sending";
    if (error == httplib::Error::ConnectionTimeout) return "no answer within 5 seconds";
    const Result<Pipe> again = Pipe::connect(address, client_connect_ms);
    return again ? httplib::to_string(error) : again.error().detail;
}

// Of a question whose answer has not come, or not as a whole.
Problem unanswered(const Error& error, Problem problem) {
    if (error.code != Errc::cancelled) return problem;
    return {Exit::interrupted, 0, "", "cancelled", -1};
}

}  // namespace

std::string ServerAddress::authority() const {
    const bool is_v6 = host.find(':') != std::string::npos;
    return (is_v6 ? "[" + host + "]" : host) + ":" + std::to_string(port);
}

std::string ServerAddress::text() const {
    return (trust ? "https://" : "http://") + authority() + prefix;
}

void ServerAddress::turn_to_next() {
    if (others.empty()) return;
    std::vector<ServerAddress> rest = std::exchange(others, {});
    rest.push_back(*this);
    *this = rest.front();
    others.assign(rest.begin() + 1, rest.end());
}

namespace {

Result<ServerAddress> parse_one_server(std::string_view url, const std::string& ca_file) {
    const bool is_https = url.starts_with("https://");
    std::string_view rest = url;
    if (is_https || rest.starts_with("http://")) rest.remove_prefix(rest.find("//") + 2);
    const std::size_t slash = std::min(rest.find('/'), rest.size());
    std::string_view authority = rest.substr(0, slash);
    std::string_view prefix = rest.substr(slash);
    while (prefix.ends_with('/'))
        prefix.remove_suffix(1);
    const bool unsafe =
        std::ranges::any_of(prefix, [](char c) { return c <= ' ' || c == '?' || c == '#' || c == 0x7f; });
    std::string with_port(authority);
    const bool has_port = authority.starts_with('[') ? authority.find("]:") != std::string_view::npos
                                                     : authority.find(':') != std::string_view::npos;
    if (!has_port) with_port += is_https ? ":443" : ":80";
    const Result<os::HostPort> parsed = os::parse_host_port(with_port);
    if (!parsed || parsed.value().port == 0 || unsafe) {
        return Error{Errc::invalid_argument,
                     "expected a server such as http://127.0.0.1:8080, not \"" + std::string(url) + "\""};
    }
    ServerAddress address{parsed.value().host, parsed.value().port, std::string(prefix)};
    if (is_https) address.trust = TRY(tls::Context::client(ca_file));
    return address;
}

}  // namespace

Result<ServerAddress> parse_server(std::string_view url, const std::string& ca_file) {
    ServerAddress first = TRY(parse_one_server(url.substr(0, url.find(',')), ca_file));
    while (url.find(',') != std::string_view::npos) {
        url.remove_prefix(std::min(url.find_first_not_of(' ', url.find(',') + 1), url.size()));
        first.others.push_back(TRY(parse_one_server(url.substr(0, url.find(',')), ca_file)));
        // The key must not travel unencrypted because one node is down.
        if ((first.others.back().trust == nullptr) != (first.trust == nullptr))
            return Error{Errc::invalid_argument, "either all servers of a list use https://, or none does"};
    }
    return first;
}

Exit exit_of_http(int status, std::string_view code) {
    if (code == "disk_full" || code == "io_error" || code == "corrupt") return Exit::disk;
    if (code == "not_leader" || code == "no_quorum") return Exit::conflict;
    if (code == "recovering" || code == "building") return Exit::conflict;
    switch (status) {
        case 401:
        case 403:
            return Exit::unauthorised;
        case 404:
            return Exit::not_found;
        case 409:
        case 412:
            return Exit::conflict;
        case 502:  // a proxy's: weir says it never
            return Exit::unreachable;
        case 408:
        case 504:
            return Exit::timeout;
        default:
            return Exit::failed;
    }
}

Problem not_weir(const ServerAddress& address, const Answer& answer) {
    Problem problem;
    problem.status = answer.status;
    const std::string status = std::to_string(answer.status);
    const bool is_proxy = answer.status == 502 || answer.status == 504;
    problem.detail =
        is_proxy ? "a proxy answers at " + address.text() + " (" + status + "), but the server behind it does not"
                 : address.text() + " answered " + status + " and is not weir";
    if (answer.status == 502) problem.next = "weir serve";
    problem.exit = answer.status == 404 ? Exit::failed : exit_of_http(answer.status, "");
    return problem;
}

Problem problem_of(const ServerAddress& address, const Answer& answer) {
    Problem problem;
    problem.status = answer.status;
    if (const Result<Json> body = parse_json(answer.body); body && body.value().is_object()) {
        problem.code = string_of(member(body.value(), "code"));
        problem.detail = string_of(member(body.value(), "detail"));
        if (problem.detail.empty()) problem.detail = string_of(member(body.value(), "title"));
        problem.position = integer_of(member(body.value(), "position"), -1);
        if (const std::int64_t code = integer_of(member(body.value(), "error_code")); code != 0) {  // of the registry
            problem.code = std::to_string(code);
            problem.detail = string_of(member(body.value(), "message"));
        }
    }
    if (problem.code.empty()) return not_weir(address, answer);
    if (problem.detail.empty()) problem.detail = "the server answered " + std::to_string(answer.status);
    problem.exit = exit_of_http(problem.status, problem.code);
    return problem;
}

Problem problem_of(const Error& error) {
    return {exit_of(error.code), 0, errc_name(error.code), error.detail, -1};
}

Problem cannot_reach(const ServerAddress& address, std::string_view why) {
    Problem problem;
    problem.exit = Exit::unreachable;
    problem.detail = "cannot reach " + address.text() + ": " + std::string(why);
    if (!address.trust) problem.next = "weir serve";
    return problem;
}

std::string error_document(const Problem& problem) {
    Json error = Json::object();
    error["code"] = problem.code;
    error["status"] = problem.status;
    error["detail"] = problem.detail;
    if (problem.position >= 0) error["position"] = problem.position;
    Json document = Json::object();
    document["error"] = std::move(error);
    return to_text(document);
}

Exit report(const Console& console, const Problem& problem) {
    if (console.wants_json) {
        console.write(error_document(problem) + '\n');
        console.flush();
    }
    return tell_problem(console, problem);
}

Exit tell_problem(const Console& console, const Problem& problem) {
    console.error(printable(problem.detail), problem.next);
    return problem.exit;
}

void judge(const ServerAddress& address, bool wants_json, Client::Outcome& out) {
    if (!out.ok()) {
        out.problem = problem_of(address, out.answer);
        out.is_weir = !out.problem.code.empty();
    } else if (wants_json && !looks_like_json(out.answer.body)) {
        out.problem = not_weir(address, out.answer);
        out.is_weir = false;
    }
}

struct Client::State {
    ServerChoice choice;
    std::int64_t read_timeout_ms = read_timeout_ms_default;
    int stop_fd = -1;
    std::optional<Pipe> idle{};                // kept from the last request
    std::unique_ptr<httplib::Client> plain{};  // the same, for ask_plain()

    // Sends the request on `idle` or a new connection, and leaves that in `pipe`. False: no answer can come.
    bool send(const std::string& request, int stop, std::optional<Pipe>& pipe, Outcome& out) {
        // Nothing is due on an idle connection: if it is readable, the server has closed it.
        pollfd closed{idle ? idle->fd() : -1, POLLIN, 0};
        if (idle && ::poll(&closed, 1, 0) == 0) pipe = std::move(idle);
        idle.reset();
        if (!pipe) {
            Result<Pipe> made = Pipe::connect(choice.address, client_connect_ms);
            if (!made) {
                out.problem = cannot_reach(choice.address, made.error().detail);
                return false;
            }
            pipe.emplace(std::move(made).value());
        }
        const Status sent = send_all(*pipe, request, read_timeout_ms, stop);
        // A server that refuses a body answers and closes before it has read all of it: that answer is worth reading.
        if (sent) return true;
        out.problem = unanswered(sent.error(), cannot_reach(choice.address, "the connection was lost while sending"));
        return sent.error().code == Errc::io;
    }

    // Without `take`, the body of a good answer is kept in the outcome, as that of a refusal always is.
    Outcome exchange(const std::string& request, std::string_view wanted_type, const Take* take, bool wants_json) {
        Outcome out;
        const int stop = take != nullptr ? stop_fd : -1;
        const auto lost = [&](const Error& error, const char* why) {
            out.problem = unanswered(error, {Exit::timeout, 0, "", choice.address.text() + ": " + why, -1});
            return out;
        };
        std::optional<Pipe> pipe;
        if (!send(request, stop, pipe, out) || !pipe) return out;
        AnswerBytes bytes(*pipe, read_timeout_ms, stop);
        Result<AnswerHead> head = read_head(bytes);
        if (!head) return out.problem.exit == Exit::unreachable ? out : lost(head.error(), answer_lost);
        out.problem = {};
        out.answer = head.value().answer;
        const bool is_good = out.answer.status >= 200 && out.answer.status < 300;
        if (is_good && !head.value().type.starts_with(wanted_type)) {
            out.answered = true;
            out.is_weir = false;
            out.problem = not_weir(choice.address, out.answer);
            return out;
        }
        std::string body;
        const Take keep = [&](std::string_view piece) {
            body += piece;
            return body.size() <= (is_good ? whole_answer_bytes_max : refused_bytes_max);
        };
        const bool is_streamed = is_good && take != nullptr;
        const Result<bool> taken = take_body(bytes, head.value(), is_streamed ? *take : keep);
        out.answer = head.value().answer;
        out.answer.body = std::move(body);
        if (!taken) {
            return lost(taken.error(), is_streamed ? "the result is incomplete: the query failed or timed out while it "
                                                     "was being sent, or the connection was lost"
                                                   : answer_lost);
        }
        if (is_good && !is_streamed && !taken.value()) {
            out.problem = problem_of(Error{Errc::too_large, choice.address.text() + ": the answer exceeds 1 GiB"});
            return out;
        }
        out.answered = true;
        if (!is_streamed) judge(choice.address, wants_json, out);
        if (taken.value() && !head.value().closes) idle = std::move(pipe);
        return out;
    }

    Outcome ask_plain(std::string_view method, const std::string& path, std::string_view type, const std::string& body,
                      bool wants_json) {
        if (!plain) {
            plain = std::make_unique<httplib::Client>(choice.address.host, choice.address.port);
            plain->set_connection_timeout(std::chrono::milliseconds(client_connect_ms));
            plain->set_keep_alive(true);
            plain->set_tcp_nodelay(true);
            plain->set_url_encode(false);
        }
        plain->set_read_timeout(std::chrono::milliseconds(read_timeout_ms));
        httplib::Request request;
        request.method = method;
        request.path = choice.address.prefix + path;
        request.body = body;
        if (!type.empty()) request.set_header("Content-Type", std::string(type));
        if (!choice.api_key.empty()) request.set_header("Authorization", "Bearer " + choice.api_key);
        const httplib::Result result = plain->send(request);
        Outcome out;
        if (!result) {
            out.problem = result.error() == httplib::Error::Read
                              ? Problem{Exit::timeout, 0, "", choice.address.text() + ": " + answer_lost, -1}
                              : cannot_reach(choice.address, why_unanswered(choice.address, result.error()));
            return out;
        }
        out.answered = true;
        out.answer.status = result->status;
        out.answer.body = result->body;
        for (const auto& [name, number] :
             {std::pair("Retry-After", &out.answer.retry_after_s), std::pair("Weir-Stale-Ms", &out.answer.stale_ms)}) {
            const std::string value = result->get_header_value(name);
            std::from_chars(value.data(), value.data() + value.size(), *number);
        }
        judge(choice.address, wants_json, out);
        return out;
    }

    // httplib takes whole answers over plain HTTP. Over https they go through Pipe, as streamed ones do, so that
    // certificates are verified in one place.
    Outcome ask(std::string_view method, const std::string& path, std::string_view type, const std::string& body) {
        const bool is_text = path == "/readyz" || path == "/metrics";
        return on_any_server([&] {
            if (!choice.address.trust) return ask_plain(method, path, type, body, !is_text);
            return exchange(request_head(choice, path, type, body.size(), method) + body, "", nullptr, !is_text);
        });
    }

    // A request is only repeated if it had no effect: it did not arrive whole, or was answered with 503.
    Outcome on_any_server(const std::function<Outcome()>& attempt) {
        Outcome out = attempt();
        for (std::size_t left = choice.address.others.size(); left > 0; --left) {
            if (out.answered ? out.answer.status != 503 : out.problem.exit != Exit::unreachable) break;
            turn_to_next();
            Outcome next = attempt();
            if (next.answered || !out.answered || next.problem.exit != Exit::unreachable) out = std::move(next);
        }
        return out;
    }

    void turn_to_next() {
        choice.address.turn_to_next();
        idle.reset();
        plain.reset();
    }
};

Client::Client(ServerChoice choice) : state_(std::make_unique<State>(State{std::move(choice)})) {}
Client::~Client() = default;
Client::Client(Client&&) noexcept = default;
Client& Client::operator=(Client&&) noexcept = default;

Client::Outcome Client::get(const std::string& path) {
    return state_->ask("GET", path, "", "");
}

Client::Outcome Client::post(const std::string& path, const std::string& content_type, const std::string& body) {
    return state_->ask("POST", path, content_type, body);
}

Client::Outcome Client::post_once(const std::string& path, const std::string& content_type, const std::string& body,
                                  const std::string& key) {
    std::string request = request_head(state_->choice, path, content_type, body.size());
    request.insert(request.size() - 2, "Idempotency-Key: " + key + "\r\n");
    return state_->exchange(request + body, "", nullptr, true);
}

Client::Outcome Client::put(const std::string& path, const std::string& content_type, const std::string& body) {
    return state_->ask("PUT", path, content_type, body);
}

Client::Outcome Client::remove(const std::string& path) {
    return state_->ask("DELETE", path, "", "");
}

Client::Outcome Client::post_streamed(const std::string& path, const std::string& body, std::string_view wanted_type,
                                      const Take& take) {
    return state_->on_any_server([&] {
        const std::string request = request_head(state_->choice, path, "application/json", body.size()) + body;
        return state_->exchange(request, wanted_type, &take, true);
    });
}

void Client::set_read_timeout_ms(std::int64_t ms) {
    state_->read_timeout_ms = ms;
}

void Client::stop_when_readable(int fd) {
    state_->stop_fd = fd;
}

const ServerChoice& Client::choice() const {
    return state_->choice;
}

void Client::turn_to_next_server() {
    state_->turn_to_next();
}

}  // namespace weir::cli
