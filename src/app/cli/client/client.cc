#include "cli/client/client.h"

#include "base/limits.h"
#include "cli/client/pipe.h"
#include "cli/console.h"
#include "cli/detail/json.h"
#include "os/address.h"
#include "server/settings.h"
#include "tls/context.h"

#include <algorithm>
#include <cerrno>
#include <optional>
#include <poll.h>
#include <utility>

namespace weir::cli {
namespace {

constexpr std::int64_t client_connect_ms = 5'000;
constexpr std::int64_t read_timeout_ms_default = 60'000;
constexpr std::size_t refused_bytes_max = limits::mib;
constexpr std::size_t whole_answer_bytes_max = 1024 * limits::mib;
constexpr const char* answer_lost = "the connection was lost, or the answer took too long";

bool looks_like_json(std::string_view body) {
    const std::size_t first = body.find_first_not_of(" \t\r\n");
    return first != std::string_view::npos && (body[first] == '{' || body[first] == '[');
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
    std::optional<Pipe> idle{};  // kept from the last request

    // Sends the request on `idle` or a new connection, and leaves that in `pipe`. False: no answer can come.
    bool send(const std::string& request, int stop, std::optional<Pipe>& pipe, Outcome& out) {
        // Nothing is due on an idle connection: if it is readable, the server has closed it.
        pollfd closed{idle ? idle->fd() : -1, POLLIN, 0};
        if (idle && ::poll(&closed, 1, 0) == 0) pipe = std::move(idle);
        idle.reset();
        if (!pipe) {
            Result<Pipe> made = Pipe::connect(choice.address, client_connect_ms);
            if (!made) {
                out.problem =
                    cannot_reach(choice.address, made.error().os_errno == ETIMEDOUT ? "no answer within 5 seconds"
                                                                                    : made.error().detail);
                return false;
            }
            pipe.emplace(std::move(made).value());
        }
        const Status sent = pipe->send_all(request, {read_timeout_ms, stop});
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
        AnswerParser parser;
        if (const Status read = pipe->receive_head(parser, {read_timeout_ms, stop}); !read)
            return out.problem.exit == Exit::unreachable ? out : lost(read.error(), answer_lost);
        const Answer& head = parser.head();
        out.problem = {};
        out.answer = head;
        const bool is_good = out.answer.status >= 200 && out.answer.status < 300;
        if (is_good && !parser.head().type.starts_with(wanted_type)) {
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
        const Result<bool> taken = pipe->receive_body(parser, {read_timeout_ms, stop}, is_streamed ? *take : keep);
        out.answer = head;  // with its trailers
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
        if (taken.value() && !parser.head().closes) idle = std::move(pipe);
        return out;
    }

    Outcome ask(std::string_view method, const std::string& path, std::string_view type, const std::string& body) {
        const bool is_text = path == "/readyz" || path == "/metrics";
        return on_any_server([&] {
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
