// The server as one value. Members stand in start order; destruction is the stop order.
#pragma once

#include "base/result.h"
#include "catalog/local_catalog.h"
#include "cluster/shard_calls.h"
#include "feed/feed.h"
#include "http/server.h"
#include "obs/metrics.h"
#include "os/clock.h"
#include "os/disk.h"
#include "os/real_disk.h"
#include "postgres/server.h"
#include "query/compactor.h"
#include "query/pool.h"
#include "server/activity_writer.h"
#include "server/cluster_member.h"
#include "server/current_settings.h"
#include "server/doors.h"
#include "server/node_metrics.h"
#include "server/reloader.h"
#include "server/sampler.h"
#include "server/settings.h"
#include "server/tracer.h"
#include "shard/local_shard.h"

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace weir::alert {
class Alerts;
}

namespace weir::connect {
class Archiver;
class Connectors;
class MemoryBudget;
struct Parts;
}  // namespace weir::connect

namespace weir::login {
class Keyring;
struct InForce;
}  // namespace weir::login

namespace weir::statement {
class Refresher;
class SchemaCopier;
}  // namespace weir::statement

namespace weir::server {

class FirstKeyOffer;
class RequestedConnections;

class Node {
  public:
    // Opens everything and listens; reads its log in the background: ready() says when it serves. Data of an older
    // format than format_served_min is read and raised first.
    // `is_reload_due` is asked just before the ports open: a start can take hours, and keys may be revoked during it.
    // `test_clock` replaces the real one, and outlives the node. Only TestNode has one.
    // Errors: conflict (another process has the directory), io (address in use), corrupt, invalid_argument, disk_full,
    // cancelled (by `starting.pause`, or after `starting.interrupted`).
    static Result<std::unique_ptr<Node>> start(const LoadedSettings& loaded, ReadSettings read_again,
                                               const Starting& starting, const std::function<bool()>& is_reload_due,
                                               Clock* test_clock = nullptr);
    ~Node();  // drains, checkpoints, stops

    // A single node is ready even with a full disk. A node of a cluster is ready once it has joined and caught up.
    bool ready() const;
    std::shared_ptr<const Interruption> interruption() const { return member_ ? member_->interruption() : nullptr; }
    LoadedSettings settings() const { return *settings_.now(); }
    std::string http_address() const { return http_->address(); }
    const tcp::Server* tcp_server() const { return tcp_.get(); }
    const kafka::Server* kafka_server() const { return kafka_.get(); }
    const postgres::Server* postgres_server() const { return postgres_.get(); }
    catalog::Catalog& own_catalog() { return *catalog_; }
    const statement::Context& statements() const { return *statements_; }
    void reload() { reloader_->ask(); }  // has the settings read again; the log tells what came of it

  private:
    struct Opening;
    Node(const LoadedSettings& loaded, Clock* test_clock);

    // The steps of start(), in their order.
    Status open_directory(Opening& opening);  // and waits for its place in a cluster
    void make_metrics(const Opening& opening);
    void make_pools(const Opening& opening);
    Status open_shard(const Opening& opening);
    Status wait_for_format(Opening& opening);  // see format_gate.h
    void make_services(const Opening& opening);
    Status open_doors(Opening& opening);
    Status serve();

    void change_access(const login::InForce& now);  // keys and certificate, in every door
    Clock& clock() { return member_ ? member_->agreed_clock() : clock_; }
    cluster::ShardSet* shards() const { return member_ ? &member_->shards() : nullptr; }
    cluster::ClusterState cluster_state() const;
    std::vector<cluster::ShardState> shard_states() const;
    connect::Parts connector_parts();
    void start_archiver();

    CurrentSettings settings_;
    std::string shown_host_;
    cluster::NodeState self_;  // gets its address when the door is open
    bool holds_format_ = false;
    std::unique_ptr<os::Disk> disk_;
    os::RealClock real_clock_;
    Clock& clock_;
    std::unique_ptr<os::DirLock> lock_;         // nobody else touches the directory
    std::unique_ptr<auth::Activity> activity_;  // usage and audit rows of all doors
    std::unique_ptr<obs::Metrics> metrics_;
    std::unique_ptr<obs::History> history_;
    std::unique_ptr<catalog::LocalCatalog> catalog_;
    std::unique_ptr<query::Pool> queries_;            // worker processes, made when the first query comes
    std::unique_ptr<query::Pool> own_queries_;        // one for lists and SHOW
    std::unique_ptr<query::Pool> tail_queries_;       // one more, for the expressions of filtered tails
    std::unique_ptr<query::Pool> alert_queries_;      // and one for alerts
    std::unique_ptr<query::Pool> refresh_queries_;    // and one for views with REFRESH EVERY
    std::unique_ptr<query::ShortReads> short_reads_;  // pages of views, for the door's loop
    std::unique_ptr<ClusterMember> member_;           // links to the other nodes; null: this node is alone
    std::unique_ptr<shard::LocalShard> shard_;        // log, consensus, apply: everything durable
    std::unique_ptr<query::Compactor> compactor_;     // column files and compressed segments
    feed::Feed feed_;                                 // its commits, for everything that follows them
    std::unique_ptr<ActivityWriter> activity_writer_;
    std::unique_ptr<Tracer> tracer_;  // null: traces are off
    intake::Ledger ledger_;           // memory that both doors hold
    std::shared_ptr<connect::MemoryBudget> sink_memory_;
    std::unique_ptr<RequestedConnections> connections_;
    std::shared_ptr<connect::Connectors> connectors_;  // sinks and sources, while this node leads
    std::unique_ptr<connect::Archiver> archiver_;      // null: there is no archive
    std::unique_ptr<login::Keyring> keyring_;          // changes the doors' keys
    std::unique_ptr<FirstKeyOffer> first_key_;
    std::vector<auth::ApiKey> keys_;  // those that it told last; of its thread
    std::unique_ptr<auth::Authenticator> auth_;
    std::atomic<bool> stopping_{false};
    std::unique_ptr<statement::Context> statements_;  // for the doors, alerts and other shards
    std::unique_ptr<statement::Refresher> refresher_;
    std::unique_ptr<tcp::Server> tcp_;            // null: there are no listeners
    std::unique_ptr<kafka::Server> kafka_;        // null: the port is off
    std::unique_ptr<postgres::Server> postgres_;  // the same
    std::unique_ptr<http::Server> http_;          // the door opens last
    std::shared_ptr<alert::Alerts> alerts_;
    std::unique_ptr<Reloader> reloader_;
    std::unique_ptr<cluster::CallThreads> shard_calls_;
    std::unique_ptr<statement::SchemaCopier> schema_copier_;
    std::unique_ptr<Sampler> sampler_;  // reads metrics of all of them
};

}  // namespace weir::server
