#include "sim/machine.h"

#include "durable/stored_files.h"
#include "shard/heal.h"

#include <algorithm>
#include <utility>

namespace weir::sim {
namespace {

using Phase = cluster::Report::Phase;

constexpr std::array<const char*, machines_count> names = {"n0", "n1", "n2", "n3", "n4"};
constexpr const char* founders = "n0@n0:1,n1@n1:1,n2@n2:1";
constexpr const char* member_file = "d/member";  // stands for the cluster's id in weir.identity
constexpr std::int64_t tick_us = 100'000;
constexpr std::int64_t reachable_within_us = 1'000'000;

std::size_t number_of(std::string_view name) {
    return static_cast<std::size_t>(name.at(1) - '0');
}

os::SimDiskOptions disk_options(std::uint64_t seed) {
    const double survival = seed % 4 == 0 ? 0.0 : 0.5;
    return {.sector_survival = survival, .name_survival = survival};
}

}  // namespace

Machine::Machine(std::size_t number, std::uint64_t seed, std::uint64_t keep_bytes, Network& network, Outputs outputs)
    : world(seed * 7 + number, disk_options(seed), Guard::none, names[number]),
      number_(number),
      keep_bytes_(keep_bytes),
      network_(network),
      outputs_(std::move(outputs)) {
    // SQLite's commits are most of what a history costs.
    world.early_rows_chance = 0.01;
    world.tune = [this](replica::AdmissionOptions&, log::WalOptions& wal, apply::ApplyOptions& apply) {
        wal.notes_synced = may_be_damaged;
        apply.rows_every_us = 400'000;
        apply.checkpoint_every_us = 700'000;
    };
}

void Machine::found(bool is_alone) {
    founds_ = true;
    is_alone_ = is_alone;
}

std::string Machine::address() const {
    return cluster::member_address(names[number_], std::to_string(directory_));
}

void Machine::start() {
    is_up_ = true;
    is_killed_ = is_behind_ = world.dead = false;
    copy_must_reach_ = {};
    own_ = {.name = names[number_], .is_reachable = true, .directory_id = std::to_string(directory_)};
    own_.report.wal_keep = keep_bytes_;
    own_.report.format = Format::v3;
    own_.address = os::HostPort{own_.name, 1};
    for (std::size_t i = 0; i < machines_count; i++)
        peers_[i] = {{names[i]}};
    machines_by_id_.clear();
    network_.disconnect(number_);
}

void Machine::end() {
    // First: what destructors still write must not arrive.
    lost_power_ = world.power_is_cut();
    world.power_is_cut() ? world.real_disk.crash() : world.real_disk.kill_process();
    world.cut_at = 0;
    node_.reset();
    is_up_ = false;
    counts_.crashes++;
}

void Machine::wipe() {
    world.cut_at = 0;
    if (!world.disk.remove_tree(data_dir) || !world.disk.sync_dir(".")) world.fail("the disk cannot be wiped");
    directory_++;
    older_files_.clear();
    founds_ = false;
}

// After a power cut the file `synced` may be behind the log, and then damage at its end looks like a torn write.
std::string Machine::damage(Prng& prng) {
    if (lost_power_ || own_.is_new || is_behind_) return {};
    world.cut_at = 0;
    const Result<std::string> done = spoil_files(prng);
    was_damaged_ = true;
    return done ? done.value() : std::string();
}

Result<std::string> Machine::spoil_files(Prng& prng) {
    os::SimDisk& disk = world.real_disk;
    const std::string shard = std::string(shard_dir) + '/';
    TRY(TRY(disk.open(std::string(wal_dir) + "/synced", os::OpenMode::write))->sync());
    TRY(disk.sync_dir(wal_dir));
    std::vector<std::string> files = TRY(apply::files_below(disk, shard_dir));
    const std::uint64_t dice = prng.below(6);
    if (dice == 0 && older_files_.empty()) {
        for (const std::string& path : files)
            older_files_[shard + path] = TRY(os::read_file(disk, shard + path, SIZE_MAX));
        return std::string();
    }
    if (dice == 0) {
        TRY(disk.remove_tree(shard_dir));
        for (const auto& [path, bytes] : std::exchange(older_files_, {})) {
            TRY(disk.make_dirs(os::parent_of(path)));
            TRY(os::replace_file(disk, path, bytes));
        }
        return std::string("folders put back");
    }
    if (dice == 1 || dice == 4) {
        std::erase_if(files,
                      [](const std::string& path) { return !path.ends_with(".log") && !path.ends_with(".jnl"); });
        if (files.empty()) return std::string();
        const std::string path = shard + files[prng.below(files.size())];
        const auto file = TRY(disk.open(path, os::OpenMode::write));
        const std::uint64_t bytes = TRY(file->size());
        if (bytes == 0) return std::string();
        if (dice == 1) TRY(file->truncate(prng.below(bytes)));
        TRY(file->sync());
        if (dice == 1) return std::string("cut files");
        disk.flip_bit(path, prng.below(bytes * 8));
        return std::string("flipped bits in segments and journals");
    }
    log::WalContents wal;
    TRY(log::read_wal(disk, wal_dir, wal));
    const std::vector<log::RecoveredEntry>& entries = wal.shards[ShardId(0)].entries;
    if (entries.empty()) return std::string();
    const log::WalPlace& place = (dice == 2 ? entries.back() : entries[prng.below(entries.size())]).place;
    const std::string path = std::string(wal_dir) + '/' + std::to_string(place.slot) + ".wal";
    if (dice == 5) {
        TRY(disk.remove(path));
        TRY(disk.sync_dir(wal_dir));
        return std::string("deleted logs");
    }
    disk.flip_bit(path, place.offset * 8 + prng.below((place.length + std::uint64_t{28}) * 8));
    return std::string("flipped bits");
}

Status Machine::spoil_open_log(bool cuts) {
    for (const std::string& name : TRY(world.real_disk.list(wal_dir))) {
        const std::string path = std::string(wal_dir) + '/' + name;
        if (!name.ends_with(".wal")) continue;
        TRY(cuts ? TRY(world.real_disk.open(path, os::OpenMode::write))->truncate(100) : world.real_disk.remove(path));
    }
    return {};
}

// What shard::Scrubber does with a thread. Here a copy heals whatever it finds.
Status Machine::scrub() {
    for (const apply::StoredFile& file : TRY(apply::list_stored_files(*node_->state)))
        TRY(apply::check_copied_file(world.disk, shard_dir, file));
    return {};
}

void Machine::heal() {
    next_heal_us_ = world.clock.mono_us + 10 * tick_us;
    const auto files = apply::list_stored_files(*node_->state);
    if (!files) return world.on_error("scrub", files.error());
    const bool is_known = std::exchange(own_.report.scrub.damaged_files, 0) > 0;
    bool needs_copy = false;
    for (const apply::StoredFile& file : files.value()) {
        if (file.kind != apply::StoredFile::Kind::segment) continue;
        const Status checked = apply::check_stored_file(world.disk, shard_dir, file);
        if (checked || checked.error().code != Errc::corrupt) continue;
        const std::string scratch = std::string(shard_dir) + ".outgoing/scrub";
        const auto state = [&] { return node_->applier->partition_state(file.stream, file.partition); };
        const auto adopt = [&](const std::vector<log::SegmentState>& segments) -> Status {
            TRY(node_->applier->adopt_healed(file.stream, file.partition, scratch, segments));
            (segments.empty() ? counts_.restored : counts_.taken_rewritten)++;
            return {};
        };
        const Status healed =
            shard::heal_segment(world.disk, {shard_dir, scratch, 0, outputs_.senders(), state, adopt}, file);
        (void)world.disk.remove_tree(scratch);
        if (world.power_is_cut()) return;
        own_.report.scrub.damaged_files += healed ? 0 : 1;
        needs_copy = needs_copy || (!healed && healed.error().code != Errc::building);
    }
    if (!needs_copy || !is_known || !cluster::may_leave_for_copy(address(), others(), node_->raft->view()->latest))
        return;
    is_behind_ = true;
    counts_.copies_for_damage++;
}

void Machine::step(std::uint64_t choice) {
    if (is_up_ && is_ending() && !is_entering_) end();
    if (!is_up_ || is_ending()) {
        world.clock.advance_ms(2);
        return;
    }
    receive();
    if (world.clock.mono_us >= next_tick_us_ && !is_alone_) tick();
    if (heals_segments && node_ && node_->applier->recovered() && world.clock.mono_us >= next_heal_us_) return heal();
    if (node_ && is_behind_) node_.reset();  // it neither votes nor acknowledges until it has its copy
    if (node_) {
        node_->step(choice);
        return;
    }
    world.clock.advance_ms(2);
    if (is_entering_ || world.clock.mono_us < next_try_us_) return;
    next_try_us_ = world.clock.mono_us + tick_us;
    is_entering_ = true;
    if (const Status entered = enter(); !entered) world.on_error("start", entered.error());
    is_entering_ = false;
}

void Machine::receive() {
    for (std::size_t from = 0; from < machines_count; from++) {
        while (auto packet = network_.receive(from, number_)) {
            if (const auto* report = std::get_if<ReportPacket>(&*packet)) {
                peers_[from] = {**report, world.clock.mono_us};
            } else if (const auto* behind = std::get_if<BehindPacket>(&*packet)) {
                if (!node_ || node_->raft->committed() >= behind->log_start) continue;
                is_behind_ = true;
                copy_must_reach_ = behind->log_start;
            } else if (auto& raft = std::get<RaftPacket>(*packet); node_ && raft.to == node_->raft->self()) {
                machines_by_id_[raft.from] = from;
                node_->to_raft.push_back(replica::message::FromPeer{raft.from, std::move(raft.bytes)});
            }
        }
    }
}

// ---- before the shard runs ------------------------------------------------------------------------------------------

// One attempt. It is no error that the node has to wait.
Status Machine::enter() {
    const bool is_member = TRY(world.disk.exists(member_file));
    own_.is_new = !is_member && !founds_;
    if (!own_.is_new && !is_behind_) {
        Status opened = is_member ? install() : Status();
        if (opened) opened = open_node();
        if (opened && was_damaged_) opened = scrub();
        if (opened || opened.error().code != Errc::corrupt || !was_damaged_ || is_ending()) return opened;
        node_.reset();
        is_behind_ = true;
    }
    own_.report.phase = Phase::copying;
    own_.report.members = {};
    const std::vector<cluster::SeenNode> seen = others();
    if (is_member && cluster::all_need_copies(seen)) return open_node();
    const cluster::SeenNode* sender = cluster::choose_sender(seen, address(), failed_sender_);
    if (sender == nullptr) return {};
    failed_sender_ = sender->name;
    const Status copied = copy_from(number_of(sender->name));
    if (!copied) {
        counts_.failed_copies++;
        // Only a node that is down is damaged, so a wrong checksum is a finding.
        return copied.error().code == Errc::corrupt || copied.error().code == Errc::conflict ? copied : Status();
    }
    failed_sender_.clear();
    own_.is_new = false;
    counts_.copies++;
    counts_.copies_when_behind += is_behind_ ? 1 : 0;
    return open_node();
}

Status Machine::copy_from(std::size_t sender) {
    log::WalContents own;
    const Status read = log::read_wal(world.disk, wal_dir, own);
    const bool restarts_log = was_damaged_ && !own_.is_new && (!read || own.shards.empty());
    if (restarts_log) {
        const auto leads = [](const Peer& peer) { return peer.seen.report.leads; };
        if (std::ranges::none_of(peers_, leads)) return Error{Errc::not_leader, "no node leads"};
        for (const Peer& peer : peers_)
            if (leads(peer)) copy_must_reach_ = std::max(copy_must_reach_, peer.seen.report.committed);
    } else {
        TRY(Status(read));
    }
    const LogIndex at_least = std::max(own.shards[ShardId(0)].start.checkpoint_index, copy_must_reach_);
    own_.report.log_end = at_least;
    own_.report.keep_from = std::max({at_least, peers_[sender].seen.report.committed, LogIndex(1)});
    outputs_.copy_begins(sender);
    const std::int64_t until_us = world.clock.mono_us + 3'000'000;  // the machines around this call wait for its end
    const shard::Download download{
        .dir = shard::incoming_dir(data_dir),
        .name = std::to_string(world.prng.next()),
        .at_least = at_least,
        .own_files = shard_dir,
        .progress = [&](std::uint64_t,
                        std::uint64_t total) { return !is_ending() && (total > 0 || world.clock.mono_us < until_us); },
        .member = address()};
    const shard::CopyManifest manifest =
        TRY(shard::download_copy(world.disk, download, [&](const shard::CopyRequest& request) {
            return outputs_.ask_for_copy(sender, request);
        }));
    if (restarts_log) TRY(log::restart_wal(world.disk, wal_dir, ShardId(0), small_wal));
    TRY(shard::mark_complete(world.disk, download.dir, manifest));
    if (own_.is_new) TRY(os::replace_file(world.disk, member_file, ""));
    return install();
}

Status Machine::install() {
    return shard::install_copy(world.disk, data_dir, ShardId(0), small_wal, directory_);
}

Status Machine::open_node() {
    is_behind_ = false;
    built_views_.clear();
    network_.disconnect(number_);
    world.seat = is_alone_ ? std::nullopt : std::optional(seat());
    node_ = std::make_unique<Node>(world);
    TRY(node_->open());
    if (founds_ && !TRY(world.disk.exists(member_file))) TRY(os::replace_file(world.disk, member_file, ""));
    next_tick_us_ = 0;
    return {};
}

Seat Machine::seat() {
    const auto send = [this](const Member& to, Packet packet) {
        if (const std::size_t machine = machine_of(to); machine < machines_count && !is_ending())
            network_.send(number_, machine, std::move(packet));
    };
    // The raft loop is still being made when it sends its first messages, and then reaches nobody.
    return {.address = address(),
            .keep_bytes = keep_bytes_,
            .peers = {.send =
                          [this, send](const Member& to, std::string&& bytes) {
                              send(to, RaftPacket{node_->raft->self(), to.id, std::move(bytes)});
                          },
                      .reaches = [this](const Member& to) { return node_->raft && machine_of(to) < machines_count; },
                      .is_behind = [send](const Member& to, LogIndex log_start) { send(to, BehindPacket{log_start}); },
                      .silent_ms = [this](const Member& of, bool as_leader) { return silent_ms(of, as_leader); },
                      .is_contradicted = [this] { world.fail("a leader lacks a committed entry"); }},
            .view_built = [this](ObjectId view) { built_views_.insert(view); },
            .applied = outputs_.applied};
}

std::size_t Machine::machine_of(const Member& member) const {
    const auto known = machines_by_id_.find(member.id);
    if (member.address.empty() && known == machines_by_id_.end()) return machines_count;
    const std::size_t machine = member.address.empty() ? known->second : number_of(member.address);
    return peers_[machine].seen.report.phase == Phase::serving ? machine : machines_count;
}

// Reports stand for all bytes. Unlike a real link, the network can fail in one direction, so they count only from a
// node that hears this one.
std::uint64_t Machine::silent_ms(const Member& of, bool as_leader) const {
    const std::size_t machine = machine_of(of);
    if (machine == machines_count) return UINT64_MAX;
    const cluster::Report& report = peers_[machine].seen.report;
    const std::int64_t silent_us = world.clock.mono_us - peers_[machine].heard_us;
    const bool counts = silent_us < reachable_within_us && (report.leads || !as_leader) &&
                        std::ranges::count(report.reaches, own_.name) > 0;
    return counts ? static_cast<std::uint64_t>(silent_us / 1000) : UINT64_MAX;
}

// ---- the controller
// ----------------------------------------------------------------------------------------------------

std::vector<cluster::SeenNode> Machine::others() const {
    std::vector<cluster::SeenNode> all;
    for (std::size_t i = 0; i < machines_count; i++) {
        if (i == number_ || (i >= cluster::voters_min && !peers_[i].seen.is_reachable)) continue;
        const std::int64_t silent_us = world.clock.mono_us - peers_[i].heard_us;
        all.push_back(peers_[i].seen);
        if (all.back().is_reachable) all.back().last_contact_ms = silent_us / 1000;
        all.back().is_reachable = all.back().is_reachable && silent_us < reachable_within_us;
    }
    return all;
}

cluster::ClusterView Machine::view() const {
    static const cluster::Members list = cluster::Members::parse(founders).value();
    const auto raft = node_->raft->view();
    cluster::ClusterView cluster_view = cluster::ClusterView::of(own_, others(), raft->latest, list);
    cluster_view.progress = raft->progress;
    return cluster_view;
}

void Machine::tick() {
    next_tick_us_ = world.clock.mono_us + tick_us;
    if (node_) {
        update_report();
        const cluster::ClusterView cluster_view = view();
        if (cluster_view.may_write() && node_->raft->leader() != 0 &&
            node_->applier->applied() >= cluster_view.known_committed())
            own_.report.keep_from = {};
        node_->to_raft.push_back(cluster_view.log_to_keep());
        node_->admission->others_applied(cluster_view.others_applied());
        if (node_->raft->leads()) lead(cluster_view);
        if (!may_be_removed && cluster_view.has_been_removed(node_->raft->self()))
            world.fail("a node that has its data was removed");
    }
    const auto report = std::make_shared<const cluster::SeenNode>(own_);
    for (std::size_t to = 0; to < machines_count; to++)
        if (to != number_) network_.send(number_, to, report);
}

void Machine::update_report() {
    cluster::Report& report = own_.report;
    report.phase = Phase::serving;
    report.leads = node_->raft->leads();
    report.reaches.clear();
    for (const cluster::SeenNode& other : others())
        if (other.is_reachable) report.reaches.push_back(other.name);
    report.applied = node_->applier->visible();
    report.committed = node_->raft->committed();
    report.log_end = std::max(node_->raft->view()->last_index, report.committed);
    report.members = node_->raft->members_at(report.committed);
    std::erase_if(built_views_, [&](ObjectId id) {
        if (!node_->definitions || id.index > report.applied) return false;
        const auto is_built = [id](const auto& flow) {
            return flow.value->replacement == id || (flow.value->id == id && !flow.value->state.is_live());
        };
        const bool is_loose = std::ranges::count(node_->definitions->loose, id, &apply::Definitions::Loose::id) > 0;
        return !is_loose && std::ranges::none_of(node_->definitions->views, is_built);
    });
    report.built_views.assign(built_views_.begin(), built_views_.end());
}

void Machine::lead(const cluster::ClusterView& cluster_view) {
    using Change = replica::message::Change;
    if (const consensus::NodeId successor = cluster_view.successor())
        node_->to_raft.push_back(replica::message::HandOver{successor});
    if (auto change = cluster_view.next_change()) node_->to_raft.push_back(std::move(*change));
    for (const cluster::SeenNode& node : cluster_view.nodes) {
        if (!node.is_reachable) continue;
        // What the operator asks for with `weir node replace`.
        const Member* member = cluster_view.member(node.name);
        if (node.is_new && member != nullptr && cluster_view.members.is_voter(member->id) &&
            !cluster_view.is_voter(node)) {
            const auto count = [this](const Status& proposed) { counts_.replaced += proposed ? 1 : 0; };
            node_->to_raft.push_back(Change{Change::Kind::remove, *member, count});
        }
    }
    if (!node_->ready()) return;
    for (const ObjectId view : cluster_view.views_to_go_live())
        node_->control(log::ViewLive{view}, true);
}

}  // namespace weir::sim
