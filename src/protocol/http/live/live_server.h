// The thread of everybody who follows something (tails.h), and how the loop and the shards reach it.
//
// It is apart from the loop because it reads files and SQLite; apart from the control plane's pool because a tail lives
// for days and a pool has five threads.
// Owner: start() and the destructor: the main thread; the rest is for the loop.
#pragma once

#include "feed/feed.h"
#include "http/live/filter_thread.h"
#include "http/live/tails.h"
#include "os/inbox.h"

#include <functional>
#include <memory>
#include <string>
#include <thread>

namespace weir::http {

class LiveServer {
  public:
    LiveServer(const ServerOptions& options, ServerParts parts, Mailbox& mailbox);  // all outlive it
    ~LiveServer();
    void start();
    void open(LiveOpen&& open);
    // A WebSocket's message; its `flow` counts what has not been looked at.
    void text(ConnectionId connection, const std::shared_ptr<Flow>& flow, std::string&& message);
    // Any thread: Flow's wake.
    void credited(ConnectionId id) {
        (void)inbox_->post([id](Tails& tails) { tails.credited(id); });
    }
    void stop() { (void)inbox_->post(&Tails::stop); }  // an end to each tail; later ones are turned away

  private:
    using Task = std::function<void(Tails&)>;

    void run();
    void watch(shard::Handle& port, std::uint64_t number, std::set<ObjectId> views);

    // Changes count as bytes, the rest is bounded by connections and Flow. A shard may tell of changes after this
    // object has gone, so it holds the inbox too.
    std::shared_ptr<os::Inbox<Task>> inbox_;
    feed::Feed own_feed_;  // unless ServerParts has one
    feed::Feed& feed_;
    feed::SubscriberId subscriber_;
    Tails tails_;
    FilterThread filter_;
    std::jthread thread_;
};

}  // namespace weir::http
