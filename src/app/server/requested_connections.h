// Gives all nodes the connections that were added through the HTTP API. Their secrets never enter the log.
//
//   1. The node that gets the request checks and tests the connection, and gives it a random version.
//   2. It sends the version to all nodes (connection_files.h). A majority of shard 0's voters must store it.
//   3. It logs a record in shard 0: the name, the kind, the address, the hosts, the version and the author.
//   4. The thread weir-secrets of each node follows the records. It fetches a version that it lacks from the other
//      nodes, and deletes replaced versions. A node of another shard asks shard 0 for the records every second.
//
// A node uses only the version that the record names. connection_changes.cc has the first three steps.
// Thread-safe. set() and remove() block.
#pragma once

#include "auth/activity.h"
#include "catalog/catalog.h"
#include "cluster/shard_calls.h"
#include "http/server.h"
#include "obs/metrics.h"
#include "os/inbox.h"
#include "os/snapshot.h"
#include "server/connection_files.h"
#include "server/current_settings.h"

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

namespace weir::server {

// A catalog object (definitions/kinds/connection.cc).
struct ConnectionRecord {
    std::string name, kind, address, hosts, version, author;
    bool operator==(const ConnectionRecord&) const = default;
};
void record_fields(auto& wire, auto& record) {
    wire(record.name, record.kind, record.address, record.hosts, record.version, record.author);
}

// Returns the connections from the settings, plus the connections in `logged` that this node can use. The rest of
// `logged` is listed as unusable.
connection::Connections merged_connections(const connection::Connections& of_settings,
                                           const std::vector<ConnectionRecord>& logged,
                                           const ConnectionFiles::Held& held, const connection::Outbound& outbound);

class RequestedConnections {
  public:
    // Everything that these members refer to must outlive this object.
    struct Parts {
        const CurrentSettings& settings;
        catalog::Catalog& catalog;
        cluster::Shards* shards;  // null: this node is alone
        auth::Activity& activity;
        obs::Metrics& metrics;
        Clock& clock;
        std::function<Result<std::string>(const connection::Connection&)> test;
        std::function<void(const std::vector<std::string>&)> on_names;  // on weir-secrets, when names() changes
    };

    explicit RequestedConnections(Parts parts);  // reads the files
    ~RequestedConnections() { stop(); }
    // `listening`: this node's addresses, with their real ports. Stop `threads` before this is destroyed.
    void start(cluster::CallThreads& threads, std::vector<os::HostPort> listening);
    void stop();

    // Returns all connections, including those from the settings. Never waits for the disk or for another node.
    std::shared_ptr<const connection::Connections> now() const;
    std::vector<std::string> names() const;  // includes the unusable connections

    // Errors: invalid_argument; forbidden (connection/outbound.h); conflict (the name is in a node's settings, it is in
    // use as another kind, or the test has failed); not_leader; those of Catalog::put_object().
    Result<http::ConnectionOutcome> set(const auth::Caller& by, const std::string& name,
                                        const http::ConnectionWish& wish);
    // Errors: not_found, conflict (it is in use, or in the settings), and those of set().
    Result<http::ConnectionOutcome> remove(const auth::Caller& by, const std::string& name);

  private:
    using Records = std::vector<ConnectionRecord>;
    // The first byte of a call. `store` and later steps run on weir-secrets, and travel as ShardCall::connection_files.
    enum class Step : std::uint8_t { list, put, drop, uses, fetch, store, discard, look };
    struct Wish {
        std::string call;
        cluster::Shards::Done done;
    };
    struct Merged {
        std::shared_ptr<const LoadedSettings> settings;
        Records records;
        std::shared_ptr<const ConnectionFiles::Held> held;
        std::shared_ptr<const std::vector<os::HostPort>> nodes;
        connection::Connections connections;
    };
    struct NodeAnswer {
        std::string node;
        ShardId shard;
        bool is_voter = true;
        Result<std::string> answer;
    };
    struct Uses {
        std::vector<std::string> users = {};
        std::vector<std::string> in_settings_of = {};  // the nodes whose settings have this name
        bool is_in_all_settings = true;
        Status is_complete = {};  // an error unless every shard has reported its users
    };
    static constexpr std::chrono::milliseconds catch_up_patience{1'500}, list_patience{3'000}, node_patience{10'000};

    bool is_in_first_shard() const { return parts_.shards == nullptr || parts_.shards->own() == cluster::first_shard; }
    Records records() const;
    Result<Records> current_records() const;  // like records(), but up to date with shard 0
    Result<std::string> answer(std::string_view call) const;
    Result<std::string> answer_uses(const std::string& name) const;
    // Asks all nodes at once. A node that is away is not called, and its answer is an error.
    std::vector<NodeAnswer> ask_nodes(Step step, const std::string& bytes, std::chrono::milliseconds patience);

    // These methods run on the thread weir-secrets.
    void run();
    Result<std::string> carry_out(std::string_view call);
    Status follow(bool is_asked);
    void fetch(const std::vector<std::string>& versions);
    std::vector<os::HostPort> node_addresses();

    // connection_changes.cc
    Result<std::optional<ConnectionRecord>> current_record(const std::string& name) const;
    Uses uses_of(const std::string& name);
    Result<std::string> check_reachable(const ConnectionVersion& version, bool is_tested) const;
    Status hand_over(const ConnectionVersion& version, std::vector<std::string>& warnings);
    Status log_record(Step step, const ConnectionRecord& record) const;
    Status commit(const auth::Caller& by, Step step, const ConnectionRecord& record, const std::string& detail,
                  std::vector<std::string>& warnings);

    const Parts parts_;
    const std::string node_;
    const obs::Counter refusals_;
    ConnectionFiles files_;  // owned by weir-secrets
    os::Snapshot<ConnectionFiles::Held> held_;
    os::Snapshot<Records> fetched_{std::make_shared<const Records>()};  // the records, on nodes outside shard 0
    os::Snapshot<std::vector<os::HostPort>> nodes_{nullptr};
    mutable os::Snapshot<Merged> merged_{nullptr};
    // After start(), only the thread weir-secrets uses the next four members.
    std::vector<os::HostPort> listening_;
    std::map<std::string, std::vector<os::HostPort>> addresses_;  // by node; kept while the node is away
    std::int64_t next_fetch_us_ = 0;
    bool has_listed_ = false;
    os::Inbox<Wish> wishes_{0};  // holds at most one call for each waiting thread in the cluster
    std::jthread thread_;
};

}  // namespace weir::server
