#include "cli/client/client.h"

#include "base/limits.h"
#include "cli/client/pipe.h"
#include "cli/console.h"
#include "cli/detail/json.h"
#include "os/address.h"
#include "tls/context.h"

#include <algorithm>
#include <cerrno>
#include <poll.h>
#include <utility>

namespace weir::cli {
namespace {

constexpr std::int64_t client_connect_ms = 5'000;
constexpr std::size_t refused_bytes_max = limits::mib;
constexpr std::size_t whole_answer_bytes_max = 1024 * limits::mib;
constexpr const char* answer_lost =
    "the connection was lost, or the answer took too long; the server's log may say why";

bool looks_like_json(std::string_view body) {
    const std::size_t first = body.find_first_not_of(" \t\r\n");
    return first != std::string_view::npos && (body[first] == '{' || body[first] == '[');
}

// Of a question whose answer has not come, or not as a whole.
Problem unanswered(const Error& error, Problem problem) {
    if (error.code != Errc::cancelled) return problem;
    return {Exit::interrupted, 0, "", "cancelled", -1};
}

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
        return make_error(Errc::invalid_argument, "expected a server such as http://127.0.0.1:8080, not \"", url, "\"");
    }
    ServerAddress address{parsed.value().host, parsed.value().port, std::string(prefix)};
    if (is_https) address.trust = TRY(tls::Context::client(ca_file));
    return address;
}

}  // namespace

std::string ServerAddress::authority() const {
    const bool is_v6 = host.find(':') != std::string::npos;
    return concat(is_v6 ? "[" + host + "]" : host, ":", port);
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
    if (status == 401 || status == 403) return Exit::unauthorised;
    if (status == 404) return Exit::not_found;
    if (status == 409 || status == 412) return Exit::conflict;
    if (status == 502) return Exit::unreachable;  // a proxy's: weir says it never
    return status == 408 || status == 504 ? Exit::timeout : Exit::failed;
}

Problem not_weir(const ServerAddress& address, const Answer& answer) {
    Problem problem;
    problem.status = answer.status;
    const std::string status = std::to_string(answer.status);
    const bool is_proxy = answer.status == 502 || answer.status == 504;
    problem.detail =
        is_proxy ? concat("a proxy answers at ", address.text(), " (", status, "), but the server behind it does not")
                 : concat(address.text(), " answered ", status, " and is not weir");
    if (answer.status == 502) problem.next = "weir serve";
    problem.exit = answer.status == 404 ? Exit::failed : exit_of_http(answer.status, "");
    return problem;
}

Problem problem_of(const ServerAddress& address, const Answer& answer) {
    Problem problem;
    problem.status = answer.status;
    const Json body = parse_or_null(answer.body);
    problem.code = string_of(member(body, "code"));
    problem.detail = string_of(member(body, "detail"));
    if (problem.detail.empty()) problem.detail = string_of(member(body, "title"));
    problem.position = integer_of(member(body, "position"), -1);
    if (const std::int64_t code = integer_of(member(body, "error_code")); code != 0) {  // of the registry
        problem.code = std::to_string(code);
        problem.detail = string_of(member(body, "message"));
    }
    if (problem.code.empty()) return not_weir(address, answer);
    if (problem.detail.empty()) problem.detail = concat("the server answered ", answer.status);
    problem.exit = exit_of_http(problem.status, problem.code);
    return problem;
}

Problem problem_of(const Error& error) {
    return {exit_of(error.code), 0, errc_name(error.code), error.detail, -1};
}

Problem cannot_reach(const ServerAddress& address, std::string_view why) {
    Problem problem{Exit::unreachable, 0, "", concat("cannot reach ", address.text(), ": ", why)};
    if (!address.trust) problem.next = "weir serve";
    return problem;
}

std::string error_document(const Problem& problem) {
    Json error = {{"code", problem.code}, {"status", problem.status}, {"detail", problem.detail}};
    if (problem.position >= 0) error["position"] = problem.position;
    return "{\"error\":" + to_text(error) + '}';
}

Exit report(const Console& console, const Problem& problem) {
    if (console.wants_json) print_lines(console, error_document(problem));
    return tell_problem(console, problem);
}

Exit tell_problem(const Console& console, const Problem& problem) {
    return console.fail(problem.exit, printable_message(problem.detail), problem.next);
}

Client::Client(ServerChoice choice) : choice_(std::move(choice)) {}
Client::~Client() = default;
Client::Client(Client&&) noexcept = default;
Client& Client::operator=(Client&&) noexcept = default;

// Sends the request on `idle_` or a new connection, and leaves that in `pipe`. False: no answer can come.
bool Client::send(const std::string& request, int stop, std::unique_ptr<Pipe>& pipe, Outcome& out) {
    // Nothing is due on an idle connection: if it is readable, the server has closed it.
    pollfd closed{idle_ ? idle_->fd() : -1, POLLIN, 0};
    if (idle_ && ::poll(&closed, 1, 0) == 0) pipe = std::move(idle_);
    idle_.reset();
    if (!pipe) {
        Result<Pipe> made = Pipe::connect(choice_.address, client_connect_ms);
        if (!made) {
            const bool is_silent = made.error().os_errno == ETIMEDOUT;
            out.problem = cannot_reach(choice_.address, is_silent ? "no answer within 5 seconds" : made.error().detail);
            return false;
        }
        pipe = std::make_unique<Pipe>(std::move(made).value());
    }
    const Status sent = pipe->send_all(request, {read_timeout_ms_, stop});
    // A server that refuses a body answers and closes before it has read all of it: that answer is worth reading.
    if (sent) return true;
    out.problem = unanswered(sent.error(), cannot_reach(choice_.address, "the connection was lost while sending"));
    return sent.error().code == Errc::io;
}

// Without `take`, the body of a good answer is kept in the outcome, as that of a refusal always is.
Client::Outcome Client::exchange(const std::string& request, std::string_view wanted_type, const Take* take,
                                 bool wants_json) {
    Outcome out;
    const int stop = take != nullptr ? stop_fd_ : -1;
    const auto lost = [&](const Error& error, const char* why) {
        out.problem = unanswered(error, {Exit::timeout, 0, "", choice_.address.text() + ": " + why, -1});
        return out;
    };
    std::unique_ptr<Pipe> pipe;
    if (!send(request, stop, pipe, out) || !pipe) return out;
    AnswerParser parser;
    if (const Status read = pipe->receive_head(parser, {read_timeout_ms_, stop}); !read)
        return out.problem.exit == Exit::unreachable ? out : lost(read.error(), answer_lost);
    const Answer& head = parser.head();
    out.problem = {};
    out.answer = head;
    const bool is_good = out.answer.status >= 200 && out.answer.status < 300;
    if (is_good && !parser.head().type.starts_with(wanted_type)) {
        out.answered = true;
        out.is_weir = false;
        out.problem = not_weir(choice_.address, out.answer);
        return out;
    }
    std::string body;
    const Take keep = [&](std::string_view piece) {
        body += piece;
        return body.size() <= (is_good ? whole_answer_bytes_max : refused_bytes_max);
    };
    const bool is_streamed = is_good && take != nullptr;
    const Result<bool> taken = pipe->receive_body(parser, {read_timeout_ms_, stop}, is_streamed ? *take : keep);
    out.answer = head;  // with its trailers
    out.answer.body = std::move(body);
    if (!taken) {
        return lost(taken.error(),
                    is_streamed ? "the result is incomplete: the query failed or timed out while it "
                                  "was being sent, or the connection was lost; SHOW QUERIES has the query's error"
                                : answer_lost);
    }
    if (is_good && !is_streamed && !taken.value()) {
        out.problem = problem_of(make_error(Errc::too_large, choice_.address.text(), ": the answer exceeds 1 GiB"));
        return out;
    }
    out.answered = true;
    if (!is_good) {
        out.problem = problem_of(choice_.address, out.answer);
        out.is_weir = !out.problem.code.empty();
    } else if (!is_streamed && wants_json && !looks_like_json(out.answer.body)) {
        out.problem = not_weir(choice_.address, out.answer);
        out.is_weir = false;
    }
    if (taken.value() && !parser.head().closes) idle_ = std::move(pipe);
    return out;
}

Client::Outcome Client::ask(std::string_view method, const std::string& path, std::string_view type,
                            const std::string& body) {
    const bool is_text = path == "/readyz" || path == "/metrics";
    return on_any_server(
        [&] { return exchange(request_head(choice_, path, type, body.size(), method) + body, "", nullptr, !is_text); });
}

// A request is only repeated if it had no effect: it did not arrive whole, or was answered with 503.
Client::Outcome Client::on_any_server(const std::function<Outcome()>& attempt) {
    Outcome out = attempt();
    for (std::size_t left = choice_.address.others.size(); left > 0; --left) {
        if (out.answered ? out.answer.status != 503 : out.problem.exit != Exit::unreachable) break;
        turn_to_next_server();
        Outcome next = attempt();
        if (next.answered || !out.answered || next.problem.exit != Exit::unreachable) out = std::move(next);
    }
    return out;
}

Client::Outcome Client::post_once(const std::string& path, const std::string& content_type, const std::string& body,
                                  const std::string& key) {
    std::string request = request_head(choice_, path, content_type, body.size());
    request.insert(request.size() - 2, "Idempotency-Key: " + key + "\r\n");
    return exchange(request + body, "", nullptr, true);
}

Client::Outcome Client::post_streamed(const std::string& path, const std::string& body, std::string_view wanted_type,
                                      const Take& take) {
    return on_any_server([&] {
        return exchange(request_head(choice_, path, "application/json", body.size()) + body, wanted_type, &take, true);
    });
}

Client::Outcome Client::get_streamed(const std::string& path, std::string_view wanted_type, const Take& take) {
    return on_any_server([&] { return exchange(request_head(choice_, path, "", 0, "GET"), wanted_type, &take, true); });
}

void Client::turn_to_next_server() {
    choice_.address.turn_to_next();
    idle_.reset();
}

Exit run_remove(const Console& console, Client& client, const std::string& path) {
    const Client::Outcome answer = client.remove(path);
    return answer.ok() ? Exit::ok : report(console, answer.problem);
}

}  // namespace weir::cli
