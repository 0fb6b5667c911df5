// This node as a member of a cluster: how it gets in, and what connects its shard and its doors to the other
// nodes.
//
//   take() --> founds the cluster, as its only voter      --> set_up(), the shard opens, attach()
//          --> is new, damaged or behind: gets a copy     -/
//          --> is a member with its data                  -/
//
// take() lasts as long as the others need to come up the first time, or as a copy takes. Until then the node has no
// shard, so it neither votes nor acknowledges. The member outlives the shard.
#pragma once

#include "base/clock.h"
#include "base/result.h"
#include "catalog/local_catalog.h"
#include "cluster/address_book.h"
#include "cluster/controller.h"
#include "cluster/leader_proxy.h"
#include "cluster/peers.h"
#include "cluster/shard_set.h"
#include "os/disk.h"
#include "os/snapshot.h"
#include "server/identity.h"
#include "server/settings.h"
#include "shard/local_shard.h"

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace weir::server {

// Why a node of a cluster cannot go on with the data that it has.
struct Interruption {
    // removed: no copy helps. healing: it can serve with its damage, and does so again if it gets no copy.
    // full: its disk has no room for the entries that precede an entry that frees space. It also serves again if it
    // gets no copy, unless it has removed files to make room for the copy.
    enum class Kind : std::uint8_t { behind, damaged, removed, healing, full };
    Kind kind = Kind::behind;
    std::string why;
    LogIndex at_least = {};     // that the copy must reach
    log::History history = {};  // the node's own: no copy with another one may replace it
};

// What a start needs of the process that runs it.
struct Starting {
    std::function<bool(int ms)> pause;                  // waits up to so long; true: the process is asked to stop
    std::function<void(const std::string&)> waits_for;  // a sentence for the operator, whenever it changes
    std::optional<Interruption> after = std::nullopt;   // of the node that ran before in this process: get a copy
    bool may_repair = true;                             // false: it has had a copy for damage already
    // The shard ran, and cannot go on with its data. The start ends.
    std::function<void(const Interruption&)> interrupted = nullptr;
};

// Returns how much log this node keeps for others or for the archive: storage.wal_keep, or less on a small disk.
std::uint64_t log_to_keep(const Settings& settings);

class ClusterMember {
  public:
    // `names` and the arguments by reference outlive the member.
    // Errors: conflict (refused: the detail says what to do), cancelled, corrupt, io, invalid_argument.
    static Result<std::unique_ptr<ClusterMember>> take(const Settings& settings, Identity identity, os::Disk& disk,
                                                       Clock& clock, catalog::LocalCatalog& names,
                                                       const Starting& starting);
    ~ClusterMember();

    const Identity& identity() const { return identity_; }
    Clock& agreed_clock() { return peers_->agreed_clock(); }
    cluster::Controller& controller() { return *controller_; }
    cluster::ShardSet& shards() { return *shards_; }
    shard::Handle& port() { return *leader_proxy_; }
    void set_up(shard::LocalShardOptions& options, bool may_repair);
    void attach(shard::LocalShard& shard);  // before it starts
    Status announce();                      // once it runs: from the first call on, the others count on this node
    std::shared_ptr<const Interruption> interruption() const { return interruption_.get(); }  // null: none

    void stop();   // before the shard stops: nothing reaches it any more
    void close();  // after that, and before it is destroyed

  private:
    ClusterMember(Settings settings, Identity identity, os::Disk& disk, catalog::LocalCatalog& names);
    Result<bool> prepare_directory();
    Result<cluster::Listener> listen(const Starting& starting);
    Status connect(bool is_empty, cluster::Listener listener, Clock& clock);
    Status enter(const Starting& starting);
    Status found(ShardId shard, const cluster::ShardSet::Layout& layout);
    Result<std::optional<LogIndex>> own_log_start() const;
    std::vector<shard::AskSender> senders();
    Status copy_from(const cluster::SeenNode& sender, LogIndex at_least, bool restarts_log, const Starting& starting);
    Status install();
    void on_call(cluster::IncomingCall call);
    void interrupt(Interruption::Kind kind, std::string why, LogIndex at_least = {});
    void leave_for_room(LogIndex drop);
    std::string address() const { return cluster::member_address(settings_.node_id, identity_.directory_id); }

    const Settings settings_;
    Identity identity_;
    os::Disk& disk_;
    catalog::LocalCatalog& names_;
    std::uint64_t wal_keep_ = 0;
    std::string listen_warning_;  // "": other machines can reach the listener, or need not
    cluster::Hello hello_;
    cluster::ClusterIdentity founded_;                // what the cluster will be, if this node founds it
    std::atomic<shard::LocalShard*> shard_{nullptr};  // from attach() to stop()
    std::atomic<consensus::NodeId> own_id_{0};
    os::Snapshot<Interruption> interruption_{nullptr};
    log::History history_before_;  // of the node that ran before in this process, while it waits for a copy
    bool is_announced_ = false;
    bool has_removed_files_ = false;  // the shard's files were removed to make room for a copy
    // After a failed copy, a full node does not try again for entries up to `put_off_drop_` until `put_off_until_us_`.
    // Both are set before the shard runs.
    LogIndex put_off_drop_;
    std::int64_t put_off_until_us_ = 0;
    std::unique_ptr<cluster::AddressBook> addresses_;
    std::unique_ptr<cluster::Peers> peers_;
    std::unique_ptr<cluster::ShardSet> shards_;
    std::unique_ptr<cluster::Controller> controller_;
    std::unique_ptr<cluster::LeaderProxy> leader_proxy_;
};

}  // namespace weir::server
