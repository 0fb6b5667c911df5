#include "http/live/live_server.h"

#include "os/thread.h"

#include <atomic>
#include <chrono>
#include <utility>
#include <vector>

namespace weir::http {
namespace {

constexpr std::size_t changes_bytes_max = 8u << 20;
constexpr std::int64_t wait_us_max = 500'000;  // the clock may be another than the one that waits

}  // namespace

LiveServer::LiveServer(const ServerOptions& options, ServerParts parts, Mailbox& mailbox)
    : inbox_(std::make_shared<os::Inbox<Task>>(changes_bytes_max)),
      feed_(parts.feed != nullptr ? *parts.feed : own_feed_),
      subscriber_(feed_.new_subscriber()),
      tails_(options, parts, {mailbox, filter_, std::bind_front(&LiveServer::watch, this)}),
      filter_(parts, [inbox = inbox_](FilterDone&& done) {
          (void)inbox->post([step = std::move(done)](Tails& tails) mutable { tails.filtered(std::move(step)); });
      }) {}

LiveServer::~LiveServer() {
    inbox_->close();
    if (thread_.joinable()) thread_.join();
}

void LiveServer::start() {
    thread_ = os::start_thread("weir-live", [this] { run(); });
}

void LiveServer::open(LiveOpen&& open) {
    (void)inbox_->post([asked = std::move(open)](Tails& tails) mutable { tails.open(std::move(asked)); });
}

void LiveServer::text(ConnectionId connection, const std::shared_ptr<Flow>& flow, std::string&& message) {
    flow->incoming.fetch_add(message.size() + Flow::message_cost);
    auto task = [connection, said = std::move(message)](Tails& tails) mutable {
        tails.text(connection, std::move(said));
    };
    static_assert(sizeof(Task) + sizeof task <= Flow::message_cost);
    (void)inbox_->post(std::move(task));
}

void LiveServer::run() {
    std::vector<Task> tasks;
    std::int64_t wait_us = 0;
    while (true) {
        if (wait_us > 0) inbox_->wait_for(std::chrono::microseconds(std::min(wait_us, wait_us_max)));
        tasks.clear();
        inbox_->drain(tasks);
        for (const Task& task : tasks)
            task(tails_);
        if (inbox_->closed()) return;
        wait_us = tails_.step();
    }
}

void LiveServer::watch(shard::Handle& port, std::uint64_t number, std::set<ObjectId> views) {
    log::Watch watch;
    if (number == 0) return feed_.watch(subscriber_, port, std::move(watch));
    watch.number = number;
    watch.views = std::move(views);
    watch.told = [inbox = inbox_, shard = port.id(),
                  lost = std::make_shared<std::atomic<bool>>(false)](log::Changes&& changes) {
        const std::size_t bytes = changes.bytes();
        Task tell = [shard, news = std::move(changes)](Tails& tails) mutable { tails.changed(shard, std::move(news)); };
        if (inbox->post(std::move(tell), bytes) || lost->exchange(true)) return;
        // The changes found no room.
        (void)inbox->post([shard, lost](Tails& tails) {
            lost->store(false);  // before looking: what is lost from here on is said again
            tails.lost_changes(shard);
        });
    };
    feed_.watch(subscriber_, port, std::move(watch));
}

}  // namespace weir::http
