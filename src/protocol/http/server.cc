#include "http/server.h"

#include "base/check.h"
#include "cluster/shard_calls.h"
#include "http/detail/call.h"
#include "http/detail/loop.h"
#include "http/detail/mailbox.h"
#include "http/detail/workers.h"
#include "http/live/live_server.h"
#include "os/thread.h"

#include <thread>
#include <utility>

namespace weir::http {
namespace {

// Members in the order of their making; what is below uses what is above.
class HttpServer : public Server {
  public:
    HttpServer(ServerOptions options, ServerParts parts, const statement::Context& statements)
        : options_(std::move(options)),
          parts_(parts),
          context_{options_, parts_, statements.stopping, statements, {}} {}
    ~HttpServer() override { stop(0); }

    Status listen() {
        mailbox_ = TRY(Mailbox::make());
        live_ = std::make_unique<LiveServer>(options_, parts_, *mailbox_);
        loop_ = TRY(Loop::open(options_, parts_, context_.statements.auth, *live_, mailbox_));
        context_.address = loop_->address();
        return {};
    }

    void start() override {
        CHECK(!thread_.joinable() && !stopped_);
        workers_ = std::make_unique<Workers>(context_, mailbox_, options_.pool_threads, options_.pool_waiting_max);
        live_->start();
        calls_.serve(cluster::ShardCall::streams,
                     [this](std::string_view call) { return answer_streams(context_, call); });
        thread_ = os::start_thread("weir-http", [this] { loop_->run(*workers_); });
    }

    void change(AccessRules rules) override {
        mailbox_->post(RulesChanged{std::make_shared<const AccessRules>(std::move(rules))});
    }

    void stop(std::int64_t drain_ms) override {
        if (std::exchange(stopped_, true)) return;
        if (thread_.joinable()) {
            loop_->stop(drain_ms);
            thread_.join();
        }
        context_.statements.stopping.store(true);  // what the workers still do has no reader any more
        // Before the workers are joined: a query whose client has gone would hold them up to its own deadline.
        if (workers_) parts_.queries.stop();
        if (workers_ && parts_.own_queries != nullptr) parts_.own_queries->stop();
        if (workers_ && parts_.tail_queries != nullptr) parts_.tail_queries->stop();
        calls_.stop();
        workers_.reset();
        loop_.reset();
        live_.reset();  // behind the loop, whose connections speak to it
    }

    std::string address() const override { return context_.address; }

  private:
    ServerOptions options_;
    ServerParts parts_;
    RouteContext context_;
    std::shared_ptr<Mailbox> mailbox_;
    std::unique_ptr<LiveServer> live_;
    std::unique_ptr<Loop> loop_;
    std::unique_ptr<Workers> workers_;
    cluster::CallThreads calls_{options_.shards, options_.pool_threads};
    std::jthread thread_;
    bool stopped_ = false;
};

}  // namespace

Result<std::unique_ptr<Server>> Server::open(ServerOptions options, ServerParts parts,
                                             const statement::Context& statements) {
    auto server = std::make_unique<HttpServer>(std::move(options), parts, statements);
    TRY(server->listen());
    return std::unique_ptr<Server>(std::move(server));
}

}  // namespace weir::http
