// This node's part among several shards (shards.h). Every node has a link to every other one.
//
//   shard_set.cc        statuses, calls, and the copy of the directory
//   shard_names.cc      claims (definitions/claims.h), and what a shard's leader keeps true in shard 0
//   shard_commands.cc   `weir shard add|rm`, and commands for the nodes of another shard
//
// In a cluster that never had a second shard nothing is sent or stored, and the thread sleeps.
//
// Owner: the thread weir-shards has the directory. Public methods are thread-safe.
#pragma once

#include "cluster/controller.h"
#include "cluster/founding.h"
#include "cluster/peers.h"
#include "cluster/shard_status.h"
#include "cluster/shards.h"
#include "definitions/claims.h"
#include "definitions/definitions.h"
#include "os/disk.h"
#include "os/inbox.h"
#include "os/progress.h"
#include "os/snapshot.h"
#include "shard/handle.h"

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

namespace weir::cluster {

struct ShardSetOptions {
    std::string node;
    std::string cache_path;  // of the directory's copy
    bool spreads = false;    // streams.spread
    std::function<void(std::string why)> removed;
    std::function<shard::EventCounts()> applied_events;  // of this node's shard, once it is attached
};

constexpr std::chrono::milliseconds directory_call_max{5'000};

class ShardSet final : public Shards {
  public:
    // `peers` and `disk` outlive the object. `is_member`: the node is in a cluster, with the shard of `peers`.
    ShardSet(ShardSetOptions options, Peers& peers, os::Disk& disk, bool is_member);
    ~ShardSet() override { stop(); }
    // Once the shard is open. Both outlive stop().
    void attach(shard::Handle& port, Controller& controller, ClusterIdentity identity);
    void stop();                        // before the shard stops
    void close() { links_->revoke(); }  // before the links close

    ShardId own() const override { return peers_.shard(); }
    bool is_sharded() const override { return is_sharded_; }
    std::shared_ptr<const Directory> directory() const override { return directory_.get(); }
    using Shards::call, Shards::refresh;
    void refresh(std::function<void(Status)> done) override;
    Result<ShardId> place(std::string_view name, const Wish& wish) const override;
    std::shared_ptr<const std::vector<ShardState>> states() const override;
    Result<std::string> node_of(ShardId shard) const override;
    void call(std::string_view node, ShardCall kind, std::string request, std::chrono::milliseconds timeout,
              Done done) override;
    void handle(ShardCall kind, Handler handler) override;
    std::string home_id() const override;
    // What the other shards have applied while this node heard from them. Any thread.
    shard::EventCounts others_events() const { return *others_events_.get(); }

    // For a node that is in no cluster yet: the shards as the others tell them. `home_id` "": nobody has.
    struct Layout {
        ShardRecords shards;
        std::string home_id;
        std::uint64_t hash_seed = 0;
    };
    Layout layout() const;

    void on_definitions(std::shared_ptr<const apply::Definitions> definitions);  // the apply thread
    // The thread weir-links. A status without bytes: the link has ended.
    void on_status(const Link& link, std::string_view bytes);
    void on_call(IncomingCall incoming);
    // The thread weir-controller.
    void on_tick(const Roster& roster);
    Members own_nodes() const;              // as the directory has them
    std::vector<Member> all_nodes() const;  // to stay connected to

    // For the catalog of a shard other than 0. Both block. Errors: those of Claim::take(), not_leader.
    Status claim(const apply::Claim& wanted);
    Status release(const std::vector<apply::Claim>& dropped);
    // These read and write shard 0's objects of definitions/masked_names.h, and block. Errors: not_leader, recovering.
    Result<std::string> former_masks(std::string_view stream);
    Status set_former_masks(std::string_view stream, const std::string& masks);

    Result<std::string> run(const Command& command);  // see RunCommand

  private:
    struct Heard {
        ShardStatus status;
        std::int64_t at_us = 0;
    };
    using HeardByNode = std::map<std::string, std::shared_ptr<const Heard>, std::less<>>;
    // A value that other threads borrow; revoke() waits until they are done with it.
    template <class T>
    class Lent {
      public:
        std::shared_ptr<const T> borrow() const { return value_.get(); }
        void lend(T value) {
            revoke();
            returned_ = std::make_shared<os::Progress>();
            value_.set({new T(std::move(value)), [returned = returned_](const T* last) {
                            delete last;
                            returned->advance(1);
                        }});
        }
        void revoke() {
            value_.set(nullptr);
            while (returned_ != nullptr && !returned_->wait_for(1, std::chrono::seconds(1))) {
            }  // none blocks
        }

      private:
        os::Snapshot<T> value_{nullptr};
        std::shared_ptr<os::Progress> returned_;
    };
    struct Attached {
        shard::Handle* port = nullptr;
        Controller* controller = nullptr;
        ClusterIdentity identity;
    };

    void count_events(const ShardStatus& before, const ShardStatus& now);
    void work();
    Status update_directory(bool must_be_current);
    void build_directory();
    Status pull_directory();
    void borrow_names();
    void set_directory(Directory next, std::string encoded = {});  // "": it is encoded here
    Error stopping() const { return make_error(Errc::shutting_down, options_.node, " is stopping"); }
    void stop_if_removed() const;
    void answer_directory(const std::string& known, const Done& reply);
    void answer_copy(const std::string& bytes, const Done& reply);
    ShardRecords records() const;
    ShardRecord own_record(const ShardRecords& known) const;
    ShardState own_state() const;
    const HeardByNode::value_type* best_of(const HeardByNode& heard, ShardId shard) const;  // null: none

    // shard_names.cc
    void propose(const log::ObjectPut& put, const Done& done);  // to this node's shard
    Status put_here(const log::ObjectPut& put);
    Status put_at_home(const log::ObjectPut& put);
    void answer_change(const std::string& bytes, const Done& reply);
    void report_nodes();
    void settle_claims();

    // shard_commands.cc
    Result<ShardRecord> record_for(const std::string& names) const;
    Result<std::string> add_shard(const std::string& names);
    Result<std::string> remove_shard(ShardId id, bool is_lost);
    bool is_running(ShardId id) const { return id == own() || node_of(id).has_value(); }  // one of its nodes serves
    bool wait_until(const std::function<bool()>& condition, std::chrono::milliseconds timeout);

    const ShardSetOptions options_;
    Peers& peers_;
    os::Disk& disk_;
    Clock& clock_;
    const std::shared_ptr<Lent<Links*>> links_ = std::make_shared<Lent<Links*>>();  // replies may outlive this object
    std::array<Lent<Handler>, 24> handlers_;                                        // by ShardCall
    os::Snapshot<Attached> attached_{nullptr};
    std::atomic<bool> is_sharded_{false}, was_sharded_{false}, stopping_{false};
    os::Snapshot<apply::Definitions> definitions_{std::make_shared<apply::Definitions>()};
    os::Snapshot<Directory> directory_{std::make_shared<Directory>()};
    std::atomic<std::uint64_t> directory_print_{0};
    os::Snapshot<HeardByNode> heard_{std::make_shared<HeardByNode>()};
    os::Snapshot<shard::EventCounts> others_events_{std::make_shared<shard::EventCounts>()};
    os::Snapshot<Members> roster_nodes_{std::make_shared<Members>()};
    std::atomic<std::uint32_t> contested_{0};  // names that another shard has too
    os::Inbox<std::function<void(Status)>> refreshes_{SIZE_MAX};
    os::Inbox<std::function<void()>> tasks_{SIZE_MAX};

    // weir-shards
    std::string encoded_;  // the directory
    bool is_saved_ = true;
    std::shared_ptr<const apply::Definitions> built_from_;
    std::set<std::string> unsettled_, contested_keys_;  // keys of claims, as of the last settle_claims()
    std::int64_t settle_at_us_ = 0;
    // weir-controller
    std::string told_;  // what mattered in the last status
    std::int64_t tell_at_us_ = 0;

    std::jthread thread_;
};

}  // namespace weir::cluster
