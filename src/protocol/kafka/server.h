// The Kafka port. A topic is a stream, and the leader of its shard leads all its partitions. The leader of shard 0
// coordinates all groups.
//
//   net/ --> connections --> the table of requests --> requests/ --> broker --> catalog, shard, files
//
// Owner: the thread weir-kafka. open(), start() and stop() are for the main thread.
#pragma once

#include "auth/api_key.h"
#include "base/clock.h"
#include "base/ids.h"
#include "base/result.h"
#include "catalog/catalog.h"
#include "cluster/state.h"
#include "feed/feed.h"
#include "intake/budget.h"
#include "kafka/listener.h"
#include "obs/metrics.h"
#include "os/disk.h"
#include "tls/context.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

namespace weir::auth {
class Activity;
}

namespace weir::cluster {
class Shards;
}

namespace weir::kafka {

inline constexpr std::size_t connections_max = 4'096;

struct Leadership {
    Term term;
    bool is_here = false;
    std::string leader;  // the node's name; "": none is known
    std::int32_t epoch() const { return static_cast<std::int32_t>(term.value); }
};

struct Options {
    Listener listener;               // has an address
    tls::ContextPtr certificate;     // needed if the listener uses TLS
    std::vector<auth::ApiKey> keys;  // at first. None: everybody may do everything
    bool undeclared_streams = true;
    intake::Limits memory;
    std::size_t connections_max = kafka::connections_max;  // above: accepted and closed
    std::string node_id;
    std::function<Leadership()> leadership;  // cheap, and for any thread
    cluster::ReadState cluster_state;
    cluster::Shards* shards = nullptr;  // null: this node is alone
};

// All of them outlive the server. The shard stops before the server is destroyed, because it holds callbacks.
struct Parts {
    catalog::Catalog& catalog;
    obs::Metrics& metrics;
    os::Disk& disk;
    Clock& clock;
    feed::Feed& feed;
    intake::Ledger& ledger;
    auth::Activity* activity = nullptr;  // shared with other doors; null: the port has its own
};

class Connections;

class Server {
  public:
    // Binds the port, but does not serve before start(). Errors: io, invalid_argument.
    static Result<std::unique_ptr<Server>> open(Options options, const Parts& parts);
    ~Server();

    void start();
    const os::HostPort& address() const { return address_; }  // with the real port
    // Closes the connections whose key is gone or has changed. The certificate is for new ones. Any thread.
    void change(std::vector<auth::ApiKey> keys, tls::ContextPtr certificate);
    // Stops accepting, and answers the requests that have begun. Gives up after `drain_ms`.
    void stop(std::int64_t drain_ms);

  private:
    Server(std::unique_ptr<Connections> connections, os::HostPort address);

    std::unique_ptr<Connections> connections_;
    os::HostPort address_;
    std::jthread thread_;
};

}  // namespace weir::kafka
