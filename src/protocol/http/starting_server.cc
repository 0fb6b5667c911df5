#include "http/starting_server.h"

#include "http/detail/parser.h"
#include "http/detail/problem.h"
#include "http/foreign/request.h"
#include "net/loop.h"
#include "os/thread.h"

#include <cstdint>
#include <fcntl.h>
#include <string_view>
#include <thread>
#include <unordered_map>
#include <utility>

namespace weir::http {
namespace {

constexpr std::size_t visitors_max = 256;
constexpr std::int64_t visit_us_max = 10'000'000;
constexpr std::int64_t hand_over_ms = 200;  // for requests of connections that are already accepted

class StartingProtocol final : public StartingServer, private net::Protocol {
  public:
    StartingProtocol(std::string base_path, Clock& clock) : base_path_(std::move(base_path)), clock_(clock) {}
    ~StartingProtocol() override { stop(0); }

    Status listen(const std::string& address, const tls::ContextPtr& certificate) {
        net::Bound bound = TRY(net::bind_port(TRY(os::parse_host_port(address)), false));
        socket_ = net::Socket(::fcntl(bound.tcp.descriptor(), F_DUPFD_CLOEXEC, 0));
        loop_ = TRY(net::Loop::open({visitors_max, certificate}, *this, clock_));
        loop_->serve(std::move(bound), {.uses_tls = certificate != nullptr, .awaits_uploads = true});
        thread_ = os::start_thread("weir-starting", [this] { loop_->run(); });
        return {};
    }
    void set_reason(std::string reason) override {
        loop_->post([this, text = std::move(reason)] { reason_ = text; });
    }
    int hand_over() override {
        stop(hand_over_ms);
        return socket_.descriptor();
    }

  private:
    struct Visit {
        net::Connection* connection = nullptr;
        std::int64_t since_us = 0;
        RequestParser parser;
        std::string pending;
    };

    void stop(std::int64_t drain_ms) {
        if (!thread_.joinable()) return;
        loop_->stop(drain_ms);
        thread_.join();
    }

    Answer answer_to(const RequestHead& head) const {
        if (head.path() == "/livez") return {.content_type = "text/plain; charset=utf-8", .body = "ok\n"};
        const Problem problem = problem_of({Errc::recovering, reason_});
        const auto foreign = ForeignRequest::of(match_route(head.method, head.path()).route, head);
        return foreign ? foreign->refusal(problem) : answer_of(problem);
    }

    void on_open(net::Connection& connection) override {
        Visit& visit = visits_[connection.id()];
        visit.connection = &connection;
        visit.since_us = clock_.monotonic_us();
    }
    // One request a connection, so that none is open when the real server takes over.
    void on_bytes(net::Connection& connection, std::string_view bytes) override {
        Visit& visit = visits_.at(connection.id());
        const RequestParser::Put put = visit.parser.put(visit.pending.append(bytes));
        visit.pending.erase(0, put.consumed);
        if (put.step == ParseStep::need_more) return;
        const bool is_valid = put.step != ParseStep::failed;
        if (is_valid) visit.parser.drop_prefix(base_path_);
        if (is_valid && retries_only_after_close(visit.parser.head())) return connection.finish();
        const std::string date = http_date(clock_.wall_ms());
        connection.write(whole_answer(is_valid ? answer_to(visit.parser.head()) : answer_of(visit.parser.failure()),
                                      {.keep_alive = false, .date = date, .headers = interface_lines},
                                      is_valid && visit.parser.head().method == "HEAD"));
        connection.finish();
    }
    void on_end(net::Connection& connection, bool /*is_cut*/) override { connection.close(); }
    void on_progress(net::Connection& connection) override { connection.set_reading(true); }
    void on_closed(net::Connection& connection) override { visits_.erase(connection.id()); }
    void on_tick() override {
        for (const auto& [id, visit] : visits_)
            if (clock_.monotonic_us() - visit.since_us > visit_us_max) visit.connection->finish();
    }
    void on_drain() override {}

    const std::string base_path_;
    Clock& clock_;
    // Owner of these two: weir-starting.
    std::string reason_ = "this node is starting";
    std::unordered_map<std::uint64_t, Visit> visits_;
    net::Socket socket_;
    std::unique_ptr<net::Loop> loop_;
    std::jthread thread_;
};

}  // namespace

Result<std::unique_ptr<StartingServer>> StartingServer::open(const std::string& listen, const AccessRules& rules,
                                                             Clock& clock) {
    auto server = std::make_unique<StartingProtocol>(rules.base_path, clock);
    TRY(server->listen(listen, rules.tls));
    return std::unique_ptr<StartingServer>(std::move(server));
}

}  // namespace weir::http
