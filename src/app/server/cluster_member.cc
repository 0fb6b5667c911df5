#include "server/cluster_member.h"

#include "base/format_rules.h"
#include "base/limits.h"
#include "cluster/founding.h"
#include "cluster/roster.h"
#include "definitions/undo_step.h"
#include "http/server.h"
#include "log/entry.h"
#include "obs/log.h"
#include "os/address.h"
#include "os/clock.h"
#include "shard/copy.h"
#include "shard/disk_reserve.h"
#include "store/database.h"

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <utility>
#include <vector>

namespace weir::server {
namespace {

// A stream that an undo copies has its id long before its flow is shown.
bool is_filled_by_undo(const apply::Definitions& present, ObjectId id) {
    const auto undos = apply::objects_of(*present.objects, *apply::find_catalog_kind(apply::undo_kind_name));
    return std::ranges::any_of(undos, [id](const auto& named) {
        const apply::UndoRecord record = apply::UndoRecord::of(named.second->body);
        return record.id == id && record.state == apply::UndoRecord::State::filling;
    });
}

using Phase = cluster::Report::Phase;

constexpr std::uint16_t expression_version = 1;
constexpr int member_look_every_ms = 10;
constexpr int copy_again_after_ms = 1'000;
constexpr int look_up_again_after_ms = 500;
constexpr std::chrono::milliseconds copy_piece_max{30'000};
constexpr std::chrono::milliseconds heal_piece_max{10'000};
constexpr std::chrono::milliseconds first_entry_max{30'000};
constexpr std::int64_t sender_patience_us = 10'000'000;
constexpr std::uint64_t wal_keep_disk_share = 8;
constexpr std::int64_t copy_for_room_again_us = 600'000'000;

Error stopped_early() {
    return {Errc::cancelled, "stopped before this node had joined its cluster"};
}

std::string contradicted(const std::string& node) {
    return "this node has acknowledged entries that the leader does not have, because another node's data directory "
           "was put back to an older copy. Its own files are intact, and may be the only ones with those events. To "
           "continue from them, run `weir node force-reconfigure` on this directory. To give them up, move it away, "
           "start the node with an empty one, and run `weir node replace " +
           node + "`";
}

Result<log::RecoveredShard> read_own_log(os::Disk& disk, const std::string& data_dir, ShardId shard) {
    log::WalContents found;
    TRY(log::read_wal(disk, data_dir + "/wal", found));
    return found.shards[shard];
}

}  // namespace

std::uint64_t log_to_keep(const Settings& settings) {
    std::error_code failed;
    const auto space = std::filesystem::space(settings.data_dir, failed);
    if (failed || space.capacity == 0) return settings.wal_keep_bytes;
    return std::min<std::uint64_t>(settings.wal_keep_bytes, space.capacity / wal_keep_disk_share);
}

ClusterMember::ClusterMember(Settings settings, Identity identity, os::Disk& disk, catalog::LocalCatalog& names)
    : settings_(std::move(settings)), identity_(std::move(identity)), disk_(disk), names_(names) {}

ClusterMember::~ClusterMember() {
    stop();
    close();
}

void ClusterMember::stop() {
    shard_ = nullptr;
    if (shards_) shards_->stop();
    if (controller_) controller_->stop();
    if (leader_proxy_) leader_proxy_->stop();
}

void ClusterMember::close() {
    if (shards_) shards_->close();
    if (peers_) peers_->close();
}

Result<std::unique_ptr<ClusterMember>> ClusterMember::take(const Settings& settings, Identity identity, os::Disk& disk,
                                                           Clock& clock, catalog::LocalCatalog& names,
                                                           const Starting& starting) {
    auto member = std::unique_ptr<ClusterMember>(new ClusterMember(settings, std::move(identity), disk, names));
    const bool is_empty = TRY(member->prepare_directory());
    if (starting.after) member->history_before_ = starting.after->history;
    TRY(member->connect(is_empty, TRY(member->listen(starting)), clock));
    TRY(member->enter(starting));
    return member;
}

// Returns whether the node is empty: in no cluster, and with nothing in its log but the entry that every log begins
// with, and the one that raised the format if it has run alone.
Result<bool> ClusterMember::prepare_directory() {
    if (!identity_.cluster_id.empty()) {
        TRY(install());
        return false;
    }
    const log::RecoveredShard own = TRY(read_own_log(disk_, settings_.data_dir, identity_.shard));
    TRY(make_directory_id(disk_, settings_.data_dir, own.start.incarnation, identity_));
    const bool has_shard = TRY(disk_.exists(shard::shard_dir(settings_.data_dir, identity_.shard)));
    const std::uint64_t entries_when_empty = identity_.format < since::raised_logs ? 1 : 2;
    return own.last_index().value <= entries_when_empty && (own.start.incarnation != 0 || !has_shard);
}

// In a container, a node's name resolves only some time after its start, and may lead to its last address until then.
Result<cluster::Listener> ClusterMember::listen(const Starting& starting) {
    const os::HostPort wanted = TRY(os::parse_host_port(settings_.peer_listen));
    os::SocketAddress literal;
    const bool is_name = !os::parse_literal(wanted, literal);
    for (std::string told;;) {  // until the process is asked to stop
        Result<cluster::Listener> listener = cluster::Listener::open(settings_.peer_listen);
        if (listener && is_name && os::is_loopback(TRY(os::parse_host_port(listener.value().address())).host)) {
            listen_warning_ =
                concat("this node listens on ", listener.value().address(), ", because ", wanted.host,
                       " resolves to that here, and other machines cannot reach it: correct /etc/hosts, or set "
                       "cluster.listen (--peer) to 0.0.0.0:",
                       wanted.port);
            obs::log(obs::Level::warning, "listens_on_loopback", {{"what", listen_warning_}});
        }
        if (listener || !is_name) return listener;
        const Error& error = listener.error();
        if (error.code != Errc::not_found && error.os_errno != EADDRNOTAVAIL) return listener;
        if (std::exchange(told, error.detail) != error.detail)
            starting.waits_for(
                concat("this node's own name, ", wanted.host, ", does not resolve to this machine yet: ", told));
        if (starting.pause(look_up_again_after_ms)) return stopped_early();
    }
}

Status ClusterMember::connect(bool is_empty, cluster::Listener listener, Clock& clock) {
    hello_.node = settings_.node_id;
    hello_.members = settings_.cluster_nodes;
    hello_.advertise = settings_.cluster_advertise;
    hello_.cluster_id = identity_.cluster_id;
    hello_.shard = identity_.shard;
    hello_.home_id = identity_.home_id;
    hello_.directory_id = identity_.directory_id;
    hello_.start = os::random_u64() | 1;
    hello_.entry_version = log::entry_version;
    hello_.format = format_served_min;
    hello_.format_max = format_newest;
    hello_.expression_version = expression_version;
    hello_.dedup_memory_bytes = settings_.dedup_memory_bytes;
    hello_.is_empty = is_empty;
    wal_keep_ = log_to_keep(settings_);

    cluster::LinksOptions links;
    links.hello = hello_;
    links.secret = settings_.cluster_secret;
    links.second_secret = settings_.cluster_second_secret;
    addresses_ = std::make_unique<cluster::AddressBook>(disk_, settings_.data_dir + "/addresses");
    links.known = addresses_->known();
    cluster::Peers::Events events{
        .raft =
            [this](consensus::NodeId from, consensus::NodeId to, std::string&& bytes) {
                shard::LocalShard* shard = shard_;
                if (shard != nullptr && to == own_id_) (void)shard->receive(from, std::move(bytes));
            },
        .behind =
            [this](LogIndex index) {
                const shard::LocalShard* shard = shard_;
                // Until it can read, its history is not complete.
                if (shard == nullptr || !shard->can_read() || shard->committed() >= index) return;
                interrupt(Interruption::Kind::behind,
                          "the leader no longer has the log that this node has missed, or "
                          "this data directory was put back to an older copy",
                          index);
            },
        .called = [this](cluster::IncomingCall call) { on_call(std::move(call)); },
        .changed = [this] { controller_->wake(); },
        .shard_status = [this](const cluster::Link& link, std::string_view bytes) { shards_->on_status(link, bytes); },
        .history =
            [this] {
                const shard::LocalShard* shard = shard_;
                return shard == nullptr ? history_before_ : shard->history();
            }};
    peers_ = TRY(cluster::Peers::open(std::move(links), std::move(listener), std::move(events), clock));
    const auto removed = [this](std::string why) { interrupt(Interruption::Kind::removed, std::move(why)); };
    shards_ = std::make_unique<cluster::ShardSet>(
        cluster::ShardSetOptions{settings_.node_id, settings_.data_dir + "/directory", settings_.spreads_streams,
                                 removed,
                                 [this] {
                                     const shard::LocalShard* shard = shard_;
                                     return shard == nullptr ? shard::EventCounts() : shard->applied_events();
                                 }},
        *peers_, disk_, !identity_.cluster_id.empty());

    cluster::ControllerOptions controller{
        .hello = hello_,
        .version = WEIR_VERSION,
        .sqlite = store::Database::engine_version(),
        .wal_keep = wal_keep_,
        .is_building =
            [this](ObjectId id) {
                const auto present = names_.snapshot();
                return std::ranges::count(present->loose, id, &apply::Definitions::Loose::id) > 0 ||
                       is_filled_by_undo(*present, id) ||
                       std::any_of(present->views.begin(), present->views.end(), [id](const auto& view) {
                           return view.value->replacement == id ||
                                  (view.value->id == id && !view.value->state.is_live());
                       });
            },
        .finish_statements = [this] { names_.finish_abandoned(); },
        .removed = removed,
        .holds_format = settings_.hold_format,
        .compresses = settings_.cluster_compresses,
        .shard_nodes = [this] { return shards_->own_nodes(); },
        .all_nodes = [this] { return shards_->all_nodes(); },
        .ticked =
            [this](const cluster::Roster& roster) {
                shards_->on_tick(roster);
                addresses_->update(settings_.cluster_nodes, peers_->links().status());
            },
        .shards = [this] { return *shards_->states(); },
        .cannot_reach_drop = [this](LogIndex drop) { leave_for_room(drop); }};
    controller_ = std::make_unique<cluster::Controller>(std::move(controller), *peers_);
    leader_proxy_ = cluster::LeaderProxy::make(
        {.start = hello_.start,
         .stream = [this](std::string_view name,
                          ObjectId id) { return catalog::find_stream(*names_.snapshot(), name, id); },
         .answer = http::kept_answer,
         .memory_bytes = settings_.watched_memory_bytes()},
        *peers_, *controller_);
    peers_->start();
    return {};
}

Status ClusterMember::enter(const Starting& starting) {
    using Act = cluster::Decision::Act;
    const bool needs_copy = starting.after && !identity_.cluster_id.empty();
    const std::optional<LogIndex> log_start = needs_copy ? TRY(own_log_start()) : LogIndex();
    LogIndex at_least = needs_copy ? std::max(log_start.value_or(LogIndex()), starting.after->at_least) : LogIndex();
    std::string failed_sender, told;
    const bool is_full = needs_copy && starting.after->kind == Interruption::Kind::full;
    const bool can_serve = needs_copy && log_start && (is_full || starting.after->kind == Interruption::Kind::healing);
    if (is_full) shard::DiskReserve(disk_, settings_.data_dir, limits::disk_reserve_bytes / 3, 0).give();
    const std::int64_t began_us = agreed_clock().monotonic_us();
    for (;;) {  // until the process is asked to stop
        // Give up on the copy and serve, because the other nodes may need this node's vote, and its intact files to
        // repair their own. A full node keeps trying for longer: after a DROP, the sender may still be waiting for its
        // own disk space.
        const std::int64_t now_us = agreed_clock().monotonic_us();
        if (can_serve && !has_removed_files_ &&
            ((!failed_sender.empty() && !is_full) || now_us - began_us > (is_full ? 3 : 1) * sender_patience_us)) {
            if (is_full) put_off_drop_ = starting.after->at_least;
            put_off_until_us_ = now_us + copy_for_room_again_us;
            obs::log(obs::Level::warning, "copy_put_off", {{"why", told}});
            return disk_.remove_tree(shard::incoming_dir(settings_.data_dir));
        }
        const cluster::ShardSet::Layout layout = shards_->layout();
        const ShardId shard = cluster::shard_to_join(hello_, layout.shards);
        peers_->set_shard(shard, !identity_.cluster_id.empty());
        const cluster::Decision decision =
            cluster::decide_in_shard(hello_, peers_->links().status(), shard, layout.shards);
        if (decision.act == Act::refuse) return Error{Errc::conflict, decision.text()};
        if (decision.act == Act::found) return found(shard, layout);
        if (decision.act == Act::serve && !needs_copy) return {};
        std::string waits_for = decision.text();
        int pause_ms = member_look_every_ms;
        if (decision.act != Act::wait) {
            std::vector<cluster::SeenNode> others = peers_->seen();
            std::erase_if(others, [&](const cluster::SeenNode& node) {  // of other shards, and not reached yet
                return !node.is_reachable && std::ranges::any_of(layout.shards, [&](const auto& record) {
                    return record.id != shard && record.nodes.find(node.name) != nullptr;
                });
            });
            if (needs_copy && cluster::all_need_copies(others)) return {};  // nobody has better data
            for (const cluster::SeenNode& node : others) {
                if (std::string odd = cluster::odd_history(settings_.node_id, others, node.report.members);
                    !odd.empty())
                    return Error{Errc::conflict, std::move(odd)};
                if (!log_start && node.report.leads) at_least = std::max(at_least, node.report.log_end);
            }
            // Without its log, only a leader can tell what this node may have acknowledged.
            const auto leads = [](const cluster::SeenNode& node) { return node.is_reachable && node.report.leads; };
            if (!log_start && std::ranges::none_of(others, leads)) others.clear();
            waits_for = needs_copy
                            ? "this node needs a copy, and no other node can send one yet"
                            : "the leader has not admitted this node yet. If it is new to the cluster, run `weir "
                              "node add " +
                                  settings_.node_id +
                                  "` against one of the other nodes, or `weir shard add` for a new shard";
            if (const cluster::SeenNode* sender = cluster::choose_sender(others, address(), failed_sender)) {
                if (identity_.cluster_id.empty()) TRY(change_shard(disk_, settings_.data_dir, shard, identity_));
                Status copied = copy_from(*sender, at_least, !log_start, starting);
                if (copied || copied.error().code == Errc::cancelled) return copied;
                failed_sender = sender->name;
                waits_for =
                    concat("the copy from ", sender->name, " failed and is tried again: ", copied.error().detail);
                pause_ms = copy_again_after_ms;
            }
        }
        if (decision.act == Act::wait && !listen_warning_.empty()) waits_for += '\n' + listen_warning_;
        if (waits_for != told) {
            told = waits_for;
            controller_->tell_waiting(decision.act == Act::wait ? Phase::waiting : Phase::copying, waits_for);
            starting.waits_for(waits_for);
        }
        if (starting.pause(pause_ms)) return stopped_early();
    }
}

// Shard 0 has chosen the cluster id of any other shard, so that it can tell the shard's nodes from older ones.
Status ClusterMember::found(ShardId shard, const cluster::ShardSet::Layout& layout) {
    if (shard != ShardId() && hello_.is_empty) identity_.hash_seed = layout.hash_seed;
    founded_ = {cluster::new_random_id(), identity_.hash_seed, identity_.home_id};
    if (shard != ShardId()) {
        founded_.cluster_id = cluster::find_shard(layout.shards, shard)->cluster_id;
        founded_.home_id = layout.home_id;
    }
    return change_shard(disk_, settings_.data_dir, shard, identity_);
}

// The log holds the node's votes and what it acknowledged, and no copy can bring those back. nullopt: it is damaged,
// and the file `synced` has them.
Result<std::optional<LogIndex>> ClusterMember::own_log_start() const {
    const auto own = read_own_log(disk_, settings_.data_dir, identity_.shard);
    if (!own && own.error().code != Errc::corrupt) return own.error();
    const bool is_lost = !own || own.value().start.incarnation == 0;
    if (is_lost && log::can_restart_wal(disk_, settings_.data_dir + "/wal")) return std::optional<LogIndex>();
    if (!own) {
        return make_error(Errc::corrupt, own.error().detail,
                          ". To mend it: move the data directory away, start the node "
                          "with an empty one, and run `weir node replace ",
                          settings_.node_id, "`");
    }
    TRY(check_log(settings_.node_id, identity_, own.value().start.incarnation));
    return std::optional(own.value().start.checkpoint_index);
}

std::vector<shard::AskSender> ClusterMember::senders() {
    std::vector<shard::AskSender> all;
    for (const cluster::SeenNode& node : peers_->seen()) {
        if (!node.is_reachable || node.report.phase != Phase::serving || node.has_other_history) continue;
        all.emplace_back([this, name = node.name](const shard::CopyRequest& request) {
            return peers_->ask(name, cluster::link_message(cluster::LinkKind::copy, request.encode()), heal_piece_max);
        });
    }
    return all;
}

Status ClusterMember::copy_from(const cluster::SeenNode& sender, LogIndex at_least, bool restarts_log,
                                const Starting& starting) {
    const std::string& data_dir = settings_.data_dir;
    controller_->expect_copy(at_least, sender.report.committed);
    controller_->tell_waiting(Phase::copying, "it is getting a copy from " + sender.name);
    starting.waits_for("this node is getting a copy of the data from " + sender.name);
    std::uint64_t told_percent = 0;
    shard::Download download{
        .dir = shard::incoming_dir(data_dir),
        .name = concat(settings_.node_id, ' ', os::random_u64()),
        .at_least = at_least,
        .own_files = shard::shard_dir(data_dir, identity_.shard),
        .progress =
            [&](std::uint64_t bytes, std::uint64_t total) {
                const std::uint64_t percent = total == 0 ? 0 : bytes * 100 / total;
                if (std::exchange(told_percent, percent) != percent) {
                    controller_->tell_waiting(Phase::copying,
                                              concat("it is getting a copy from ", sender.name, ": ", percent, "% of ",
                                                     total / limits::mib + 1, " MiB"));
                }
                return !starting.pause(total == 0 ? member_look_every_ms : 0);
            },
        .member = address(),
        .before_format = [&](Format format) { return allow_format(disk_, data_dir, format, identity_); }};
    // A node with damage keeps its files, because the others may need them.
    if (starting.after &&
        (starting.after->kind == Interruption::Kind::full || starting.after->kind == Interruption::Kind::behind)) {
        download.before_removing = [this] {
            has_removed_files_ = true;
            obs::log(obs::Level::warning, "files_removed_for_copy",
                     {{"why", "the disk has no room for the copy beside the files that it replaces"}});
        };
    }
    const shard::CopyManifest manifest =
        TRY(shard::download_copy(disk_, download, [&](const shard::CopyRequest& request) {
            const std::int64_t asked_us = agreed_clock().monotonic_us();
            auto answer = peers_->ask(sender.name, cluster::link_message(cluster::LinkKind::copy, request.encode()),
                                      copy_piece_max);
            if (answer && settings_.copy_bytes_per_second > 0) {
                const auto due_ms = static_cast<int>(answer.value().size() * 1000 / settings_.copy_bytes_per_second);
                const auto taken_ms = static_cast<int>((agreed_clock().monotonic_us() - asked_us) / 1000);
                if (starting.pause(std::max(due_ms - taken_ms, 0))) answer = stopped_early();
            }
            return answer;
        }));
    const std::vector<cluster::PeerStatus> peers = peers_->links().status();
    const cluster::Hello& theirs = *std::ranges::find(peers, sender.name, &cluster::PeerStatus::name)->hello;
    const cluster::ClusterIdentity shared{theirs.cluster_id, manifest.hash_seed, theirs.home_id};
    if (shared.cluster_id.empty() || theirs.shard != identity_.shard)
        return make_error(Errc::conflict, sender.name, " is no longer in a cluster");
    if (identity_.cluster_id.empty()) {  // what an empty node has from the time when it ran alone
        TRY(disk_.remove_tree(shard::shard_dir(data_dir, identity_.shard)));
        TRY(disk_.sync_dir(data_dir + "/shards"));
        TRY(disk_.remove_tree(data_dir + "/wal"));
    }
    if (restarts_log) TRY(log::restart_wal(disk_, data_dir + "/wal", identity_.shard, {}));
    TRY(shard::mark_complete(disk_, download.dir, manifest));
    TRY(enter_cluster(disk_, data_dir, shared, hello_.is_empty, identity_));
    TRY(install());
    obs::log(obs::Level::info, "copy_installed",
             {{"from", sender.name},
              {"index", std::to_string(manifest.point.index.value)},
              {"bytes", std::to_string(manifest.bytes())}});
    return {};
}

Status ClusterMember::install() {
    return shard::install_copy(disk_, settings_.data_dir, identity_.shard, {}, incarnation_of(identity_));
}

void ClusterMember::set_up(shard::LocalShardOptions& options, bool may_repair) {
    using Member = cluster::Peers::Member;
    options.wal.wal_bytes += wal_keep_;
    options.replication = shard::Replication{
        .self = address(),
        .wal_keep = wal_keep_,
        .peers = {.send = [this](const Member& to,
                                 std::string&& bytes) { peers_->send_raft(own_id_, to, std::move(bytes)); },
                  .reaches = [this](const Member& to) { return shard_ != nullptr && peers_->reaches(to); },
                  .is_behind =
                      [this](const Member& to, LogIndex index) {
                          if (shard_ != nullptr) peers_->tell_behind(cluster::member_name(to.address), index);
                      },
                  .silent_ms =
                      [this](const Member& of, bool as_leader) {
                          return shard_ == nullptr ? UINT64_MAX : peers_->silent_ms(of, as_leader);
                      },
                  .is_contradicted =
                      [this] { interrupt(Interruption::Kind::removed, contradicted(settings_.node_id)); },
                  .is_congested = [this](const Member& to) { return peers_->is_congested(to); }},
        .check_log = [this](std::uint64_t incarnation) -> Status {
            const std::string wal_dir = settings_.data_dir + "/wal";
            if (incarnation == 0 && !identity_.cluster_id.empty() && log::can_restart_wal(disk_, wal_dir))
                return make_error(Errc::corrupt, "the files of the write-ahead log ", wal_dir, " are missing or empty");
            return check_log(settings_.node_id, identity_, incarnation);
        },
        .start = hello_.start,
        .relayed = [this](const log::Relayed& relayed, LogIndex index,
                          const Status& status) { leader_proxy_->on_relayed(relayed, index, status); },
        .term_applied = [this](Term term) { leader_proxy_->on_term(term); },
        .view_built = [this](ObjectId view) { controller_->view_built(view); },
        .damaged = [this](const Error& error) { interrupt(Interruption::Kind::damaged, error.detail); },
        .senders = [this] { return senders(); },
        .needs_copy =
            [this](const std::string& why) {
                const shard::LocalShard* shard = shard_;
                if (shard != nullptr &&
                    cluster::may_leave_for_copy(address(), peers_->seen(), shard->raft().view()->latest))
                    interrupt(Interruption::Kind::healing, why);
            },
        .name = settings_.node_id};
    if (!may_repair) options.replication->damaged = nullptr;
}

void ClusterMember::attach(shard::LocalShard& shard) {
    own_id_ = shard.raft().self();
    leader_proxy_->attach(shard);
    if (shard.id() != ShardId()) {
        names_.set_claims({[this](const apply::Claim& wanted) { return shards_->claim(wanted); },
                           [this](const std::vector<apply::Claim>& dropped) { (void)shards_->release(dropped); },
                           [this](const std::string& stream) { return shards_->former_masks(stream); },
                           [this](const std::string& stream, const std::string& masks) {
                               return shards_->set_former_masks(stream, masks);
                           }});
    }
    shard_ = &shard;
}

Status ClusterMember::announce() {
    if (std::exchange(is_announced_, true)) return {};
    shard::LocalShard& shard = *shard_;
    if (shard.id() == ShardId()) TRY(cluster::check_list(shard.raft().view()->latest, settings_.cluster_nodes));
    const bool founds = identity_.cluster_id.empty();
    if (founds) {
        // A directory that is in a cluster and has no log counts as lost, so the log comes first.
        if (hello_.is_empty && !shard.wait_visible(LogIndex(1), first_entry_max))
            return Error{Errc::io, "the first entry of the log was not written within 30 s: check the disk"};
        TRY(enter_cluster(disk_, settings_.data_dir, founded_, false, identity_));
        obs::log(obs::Level::info, "cluster_founded", {{"cluster", identity_.cluster_id}});
    }
    const cluster::ClusterIdentity shared{identity_.cluster_id, identity_.hash_seed, identity_.home_id};
    shards_->attach(*leader_proxy_, *controller_, shared);
    controller_->attach(shard, shared, founds && hello_.is_empty);
    return {};
}

void ClusterMember::on_call(cluster::IncomingCall call) {
    const auto kind = static_cast<cluster::LinkKind>(call.request.kind);
    shard::LocalShard* shard = shard_;
    cluster::Links& links = peers_->links();
    if (shard == nullptr) return links.answer(call, make_error(Errc::not_leader, settings_.node_id, " is not serving"));
    if (kind == cluster::LinkKind::shard_call) return shards_->on_call(std::move(call));
    if (kind == cluster::LinkKind::command) return controller_->called(call);
    if (kind != cluster::LinkKind::copy) return leader_proxy_->called(std::move(call));
    shard->ask_for_copy(call.request.bytes,
                        [&links, call](Result<std::string> answer) { links.answer(call, std::move(answer)); });
}

void ClusterMember::leave_for_room(LogIndex drop) {
    const shard::LocalShard* shard = shard_;
    if (shard == nullptr || (drop <= put_off_drop_ && agreed_clock().monotonic_us() < put_off_until_us_)) return;
    if (cluster::may_leave_for_copy(address(), peers_->seen(), shard->raft().view()->latest))
        interrupt(Interruption::Kind::full,
                  concat("its disk is too full for the entries before entry ", drop.value, ", which frees space"),
                  drop);
}

void ClusterMember::interrupt(Interruption::Kind kind, std::string why, LogIndex at_least) {
    if (interruption() != nullptr) return;
    const shard::LocalShard* shard = shard_;
    interruption_.set(std::make_shared<Interruption>(
        Interruption{kind, std::move(why), at_least, shard == nullptr ? log::History() : shard->history()}));
}

}  // namespace weir::server
