// The HTTP client of the commands: one request at a time, blocking. What streams (produce, bench) uses
// cli/client/pipe.h instead.
//
// Owner: one thread.
#pragma once

#include "base/result.h"
#include "cli/exit_code.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::tls {
class Context;
}

namespace weir::cli {

struct Console;
class Pipe;

inline constexpr const char* default_server = "http://127.0.0.1:8080";

struct ServerAddress {
    std::string host;  // no brackets
    std::uint16_t port = 80;
    std::string prefix;                           // "" or "/weir": a proxy's path, without the last '/'
    std::shared_ptr<const tls::Context> trust{};  // of https: whose certificates are accepted; null: plain HTTP
    std::vector<ServerAddress> others{};          // nodes of the same cluster, in the order in which they are tried
    void turn_to_next();                          // this one becomes the last of `others`
    std::string authority() const;                // "127.0.0.1:8080"
    std::string text() const;                     // "http://127.0.0.1:8080"
};
// "http[s]://host[:port][/prefix]", "host:port", or several with commas between them.
// An https server must have a certificate for its host that is signed
// by one in the PEM file `ca_file`, or by one of the system's if that is "". Errors: invalid_argument.
Result<ServerAddress> parse_server(std::string_view url, const std::string& ca_file = {});

struct ServerChoice {
    ServerAddress address;
    std::string api_key;  // "" none
};

struct Answer {
    int status = 0;
    std::string body;
    std::int64_t retry_after_s = -1;  // -1: not said
    std::int64_t stale_ms = -1;       // Weir-Stale-Ms, from a node without a majority; -1: not said
    bool truncated = false;           // X-Truncated
    bool behind = false;              // X-Behind
    std::string warnings = {};        // X-Warning, one a line
    std::string created = {};         // Weir-Created: "retain=7d"
    std::string stream = {};          // Weir-Stream: "CLUSTER/STREAM"
};

// What a server said that was not 2xx, or why it could not be asked.
struct Problem {
    Exit exit = Exit::failed;
    int status = 0;              // 0: no answer
    std::string code;            // of application/problem+json, "" where there was none
    std::string detail;          // for people
    std::int64_t position = -1;  // byte offset in the SQL text
    std::string next{};          // a command to try; "" none
};
// Reads a problem+json body; with any other body it is not_weir().
Problem problem_of(const ServerAddress& address, const Answer& answer);
// Of an error that never left this process.
Problem problem_of(const Error& error);
// Something answers at the address that does not speak as weir does: another program, or a proxy in front of it. A 404
// of such a one is no `not_found`; a 502 or 504 says that it is a proxy, and what is behind it away.
Problem not_weir(const ServerAddress& address, const Answer& answer);
Problem cannot_reach(const ServerAddress& address, std::string_view why);
// {"error": {"code", "status", "detail", "position"}}, without a line feed.
std::string error_document(const Problem& problem);
// Tells people what went wrong and, where no server answers, what to do. Returns problem.exit.
Exit tell_problem(const Console& console, const Problem& problem);
// The same; and for programs, where they want JSON, the document: the command has written nothing else.
Exit report(const Console& console, const Problem& problem);
// The exit code of an HTTP status and a problem's code.
Exit exit_of_http(int status, std::string_view code);

class Client {
  public:
    explicit Client(ServerChoice choice);
    ~Client();
    Client(Client&&) noexcept;
    Client& operator=(Client&&) noexcept;

    // `path` starts with '/', query included. A Problem of status 0 means that no answer came.
    struct Outcome {
        bool answered = false;
        Answer answer;
        bool is_weir = true;  // false: the body is none that weir sends
        Problem problem;      // filled unless ok()
        bool ok() const { return answered && is_weir && answer.status >= 200 && answer.status < 300; }
    };
    // An answer that is not JSON is not weir's, but for those of /readyz.
    Outcome get(const std::string& path) { return ask("GET", path, "", ""); }
    Outcome post(const std::string& path, const std::string& type, const std::string& body) {
        return ask("POST", path, type, body);
    }
    // With an Idempotency-Key, so that it may be repeated after any failure.
    Outcome post_once(const std::string& path, const std::string& content_type, const std::string& body,
                      const std::string& key);
    Outcome put(const std::string& path, const std::string& type, const std::string& body) {
        return ask("PUT", path, type, body);
    }
    Outcome remove(const std::string& path) { return ask("DELETE", path, "", ""); }

    // JSON to `path`; the body of a good answer goes to `take` as it comes, so that it may be of any size, and is in no
    // Outcome. `take` returns false to hear no more, which is no fault. An answer of another type than `wanted_type` is
    // not weir's; one that breaks off is no good one, whatever was taken of it.
    using Take = std::function<bool(std::string_view piece)>;
    Outcome post_streamed(const std::string& path, const std::string& body, std::string_view wanted_type,
                          const Take& take);
    Outcome get_streamed(const std::string& path, std::string_view wanted_type, const Take& take);

    // Longest silence of the server, default 60 s: a query with a longer deadline needs more.
    void set_read_timeout_ms(std::int64_t ms) { read_timeout_ms_ = ms; }
    // post_streamed() gives up when there is something to read, with the exit `interrupted`: the connection ends, which
    // the server takes as the end of the query.
    void stop_when_readable(int fd) { stop_fd_ = fd; }
    // With several servers, a request goes to the next one if this one cannot be reached or answers 503.
    const ServerChoice& choice() const { return choice_; }
    void turn_to_next_server();

  private:
    bool send(const std::string& request, int stop, std::unique_ptr<Pipe>& pipe, Outcome& out);
    Outcome exchange(const std::string& request, std::string_view wanted_type, const Take* take, bool wants_json);
    Outcome ask(std::string_view method, const std::string& path, std::string_view type, const std::string& body);
    Outcome on_any_server(const std::function<Outcome()>& attempt);

    ServerChoice choice_;
    std::int64_t read_timeout_ms_ = 60'000;
    int stop_fd_ = -1;
    std::unique_ptr<Pipe> idle_;  // kept from the last request
};

// Sends DELETE, and reports a failure.
Exit run_remove(const Console& console, Client& client, const std::string& path);

}  // namespace weir::cli
