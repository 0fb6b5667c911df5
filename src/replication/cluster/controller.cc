#include "cluster/controller.h"

#include "log/entry.h"
#include "obs/log.h"
#include "os/thread.h"

#include <algorithm>
#include <cstdlib>

namespace weir::cluster {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds report_every{100};
// While no report changes. Below the time after which a silent node is missed; the leader's heartbeats go on.
constexpr milliseconds quiet_report_every{400};
constexpr std::int64_t second_us = 1'000'000;
constexpr std::int64_t keep_for_copy_us = 3'600 * second_us;
constexpr std::int64_t cut_off_after_us = 2 * second_us;  // two nodes do not miss a third at the same moment
constexpr std::size_t commits_max = 4'096;
constexpr std::size_t elections_max = 20;

void propose(shard::LocalShard& shard, const log::Section& section) {
    (void)shard.propose({log::encode_section(section), [](LogIndex, const Status&) {}, /*gives_id=*/true});
}

void add_roster(const Roster& roster, std::vector<Member>& peers) {
    for (const consensus::RosterNode& node : roster.nodes)
        if (auto address = os::parse_host_port(node.address)) peers.push_back({node.name, std::move(address).value()});
}

}  // namespace

Controller::Controller(ControllerOptions options, Peers& peers)
    : options_(std::move(options)), peers_(peers), clock_(peers.agreed_clock()) {
    report_.version = options_.version;
    report_.sqlite = options_.sqlite;
    report_.started_at_ms = clock_.wall_ms();
    report_.wal_keep = options_.wal_keep;
    report_.format_max = options_.hello.format_max;
    report_.holds_format = options_.holds_format;
    report_.trouble = "it is starting";
    WriteHealth first;
    first.led_at_us = first.failing_since_us = clock_.monotonic_us();
    write_health_.set(std::make_shared<WriteHealth>(std::move(first)));
    tick();
    thread_ = os::start_thread("weir-controller", [this] {
        while (!stopping_) {
            inbox_.wait_for(clock_.monotonic_us() < busy_until_us_ ? report_every : quiet_report_every);
            for (const auto& one : inbox_.drain())
                one();
            tick();
        }
    });
}

void Controller::stop() {
    stopping_ = true;
    inbox_.close();
    if (thread_.joinable()) thread_.join();
}

void Controller::tell_waiting(Report::Phase phase, std::string for_what) {
    post([this, phase, text = std::move(for_what)] {
        report_.phase = phase;
        report_.trouble = text;
    });
}

void Controller::expect_copy(LogIndex log_end, LogIndex from) {
    post([this, log_end, from] {
        report_.log_end = log_end;
        report_.keep_from = std::max({log_end, from, LogIndex(1)});
        keep_until_us_ = clock_.monotonic_us() + keep_for_copy_us;
    });
}

void Controller::attach(shard::LocalShard& shard, const ClusterIdentity& identity, bool is_new) {
    post([this, &shard, identity, is_new] {
        shard_ = &shard;
        options_.hello.cluster_id = identity.cluster_id;
        options_.hello.home_id = identity.home_id;
        options_.hello.shard = report_.shard = shard.id();
        peers_.set_shard(shard.id(), true);
        waits_for_voters_ = is_new;
    });
}

std::string Controller::leader_name() const {
    const shard::LocalShard* shard = shard_;
    const consensus::NodeId leader = shard == nullptr ? 0 : shard->raft().leader();
    if (leader == 0) return {};
    return leader == shard->raft().self() ? options_.hello.node : peers_.name_of(leader);
}

void Controller::tick() {
    shard::LocalShard* shard = shard_;
    if (shard != nullptr) update_report();
    const ClusterView cluster_view = take_view();
    if (shard != nullptr) {
        shard->tell(cluster_view.log_to_keep());
        shard->tell(replica::message::Archived{cluster_view.archived()});
        shard->others_applied(cluster_view.others_applied());
        shard->set_voters_disks(cluster_view.voters_disks());
        if (report_.leads) lead(cluster_view);
        stop_if_removed(cluster_view);
        follow_scrubs(cluster_view);
        watch_full_disk(cluster_view);
    }
    update_peers(cluster_view);
    note_links(cluster_view);
    peers_.send_report(report_);
    publish(cluster_view);
    if (shard != nullptr && options_.ticked) options_.ticked(cluster_view.roster);
    std::vector<Report> reports;
    reports.reserve(cluster_view.nodes.size());
    for (const SeenNode& node : cluster_view.nodes)
        reports.push_back(node.report);
    const bool is_quiet = reports == last_reports_ && !cluster_view.leader.empty() &&
                          std::ranges::all_of(cluster_view.nodes, &SeenNode::is_reachable);
    if (!is_quiet) busy_until_us_ = clock_.monotonic_us() + 2 * second_us;
    last_reports_ = std::move(reports);
    ticks_.advance(ticks_.value() + 1);
}

void Controller::update_report() {
    const shard::LocalShard& shard = *shard_;
    const bool was_serving = std::exchange(report_.phase, Report::Phase::serving) == Report::Phase::serving;
    report_.trouble = is_leaving_ ? "it is stopping" : shard.trouble();
    if (report_.trouble.empty() && !cut_off_from_.empty()) report_.trouble = "it cannot reach " + cut_off_from_;
    report_.is_disk_full = shard.disk_full();
    report_.disk = shard.disk_health();
    report_.shortfall = shard.disk_shortfall();
    report_.scrub = shard.scrub_state();
    report_.history = shard.history();
    report_.archive = shard.archive_state();
    report_.leads = shard.raft().leads();
    report_.applied = shard.visible();
    if (const LogIndex drop = shard.last_drop(); drop <= report_.applied) report_.dropped_at = drop;
    report_.committed = shard.committed();
    report_.log_end = std::max(shard.raft().view()->last_index, report_.committed);
    if (write_health_.get()->has_caught_up || clock_.monotonic_us() > keep_until_us_) report_.keep_from = {};
    std::erase_if(built_views_, [&](ObjectId view) {  // a build may end before its view is shown
        return view.index <= report_.applied && !options_.is_building(view);
    });
    report_.built_views.assign(built_views_.begin(), built_views_.end());
    consensus::Membership members = shard.raft().members_at(report_.committed);
    report_.format = shard.format();
    // A leader is about to raise it, and must not hand over for this.
    if (report_.format < format_served_min && !report_.leads && report_.trouble.empty())
        report_.trouble = concat("it serves no clients until the data has ", format_text(format_served_min));
    const Format required = std::max(report_.format, format_served_min);
    if (was_serving && members == report_.members && required == options_.hello.format) return;
    options_.hello.format = required;
    options_.hello.membership = known_members(members);
    peers_.links().set_hello(options_.hello);
    report_.members = std::move(members);
}

ClusterView Controller::take_view() const {
    SeenNode own{options_.hello.node, true, "", 0, options_.hello.directory_id, false, report_};
    own.address = options_.hello.address();
    own.clock_offset_ms = peers_.agreed_clock().own_offset_ms();
    const shard::LocalShard* shard = shard_;
    const replica::RaftView raft = shard == nullptr ? replica::RaftView() : *shard->raft().view();
    const ShardId id = peers_.shard();
    ClusterView cluster_view = ClusterView::of(std::move(own), peers_.seen(), raft.latest,
                                               id == ShardId() ? options_.hello.members : options_.shard_nodes());
    cluster_view.shard = id;
    cluster_view.progress = raft.progress;
    cluster_view.leader = leader_name();
    if (shard != nullptr && report_.format < format_newest && options_.shards) cluster_view.shards = options_.shards();
    return cluster_view;
}

void Controller::stop_if_removed(const ClusterView& cluster_view) const {
    const std::string advice = "move it away and start the node with an empty one";
    if (const std::string forced = cluster_view.newer_log_at(); !forced.empty()) {
        options_.removed(concat(forced,
                                " has a newer log of this cluster, since `weir node force-reconfigure`, so this data ",
                                "directory cannot be used any more: ", advice));
    } else if (std::string odd = odd_history(cluster_view.self, cluster_view.nodes, cluster_view.members);
               !odd.empty()) {
        options_.removed(std::move(odd));
    } else if (cluster_view.has_been_removed(shard_.load()->raft().self())) {
        options_.removed(
            concat("`weir node rm` or `weir node replace` has removed this data directory from the cluster. To "
                   "use ",
                   cluster_view.self, " again, ", advice));
    }
}

// `weir node scrub` is for all nodes of the shard.
void Controller::follow_scrubs(const ClusterView& cluster_view) {
    for (const SeenNode& node : cluster_view.nodes) {
        const std::int64_t asked_at_ms = node.report.scrub.asked_at_ms;
        if (node.name == cluster_view.self || asked_at_ms <= std::max(scrub_asked_at_ms_, report_.started_at_ms))
            continue;
        scrub_asked_at_ms_ = asked_at_ms;
        shard_.load()->scrub(shard::ScrubAsk::by_peer);
    }
}

// The disk reserve lets a full node reach a DROP that is only a few entries ahead. But the other nodes keep writing
// while it is full, so the entries before the DROP may not fit at all. This function reports a node that is stuck.
void Controller::watch_full_disk(const ClusterView& cluster_view) {
    constexpr std::int64_t stuck_us = 5 * second_us;
    const LogIndex drop = cluster_view.drop_ahead(shard_.load()->checkpointed());
    const std::int64_t now_us = clock_.monotonic_us();
    if (std::exchange(progress_index_, report_.applied) != report_.applied || drop.value == 0) progressed_us_ = now_us;
    if (now_us - progressed_us_ >= stuck_us && options_.cannot_reach_drop) options_.cannot_reach_drop(drop);
}

// A node without a log of its own connects to the nodes that the others know, because the leader must meet it.
void Controller::update_peers(const ClusterView& cluster_view) {
    std::vector<Member> wanted;
    if (shard_ != nullptr) {
        add_roster(cluster_view.members.roster, wanted);
        std::vector<std::string> voters;
        for (const SeenNode& node : cluster_view.nodes)
            if (node.role == Role::voter || cluster_view.is_voter(node)) voters.push_back(node.name);
        peers_.set_voters(std::move(voters));
        peers_.compress(options_.compresses);
    } else {
        for (const SeenNode& node : peers_.seen())
            add_roster(node.report.members.roster, wanted);
        for (const PeerStatus& peer : wanted.empty() ? peers_.links().status() : std::vector<PeerStatus>()) {
            if (peer.is_connected && !peer.hello->cluster_id.empty())
                wanted.insert(wanted.end(), peer.hello->members.all().begin(), peer.hello->members.all().end());
        }
    }
    if (options_.all_nodes) {
        const std::vector<Member> others = options_.all_nodes();
        wanted.insert(wanted.begin(), others.begin(), others.end());  // a later address of the same node counts
    }
    if (wanted != wanted_peers_) peers_.links().set_peers(wanted_peers_ = std::move(wanted));
}

void Controller::note_links(const ClusterView& cluster_view) {
    report_.reaches.clear();
    for (const SeenNode& node : cluster_view.nodes)
        if (node.is_reachable && node.name != cluster_view.self) report_.reaches.push_back(node.name);
    const std::int64_t now_us = clock_.monotonic_us();
    cut_off_from_ = cluster_view.cut_off_from();
    if (cut_off_from_.empty()) links_fine_at_us_ = now_us;
    if (now_us - links_fine_at_us_ < cut_off_after_us) cut_off_from_.clear();
}

void Controller::lead(const ClusterView& cluster_view) {
    shard::LocalShard& shard = *shard_;
    const std::int64_t now_us = clock_.monotonic_us();
    if (const consensus::NodeId successor = cluster_view.successor(); successor != 0 && now_us >= next_hand_over_us_) {
        next_hand_over_us_ = now_us + 2 * second_us;  // an attempt that fails holds writes up
        const char* const why =
            report_.disk == shard::DiskHealth::slow ? "its disk is slow" : "it is leaving the cluster";
        return hand_over(successor, report_.trouble.empty() ? why : report_.trouble, nullptr);
    }
    // Only a leader can tell when a copy is as new as everything that such a node may have acknowledged.
    for (const SeenNode& node : cluster_view.nodes)
        if (node.is_reachable && node.lost_up_to.value != 0 && shard.ready())
            peers_.tell_behind(node.name, std::max(node.lost_up_to, report_.log_end));
    // Before any change of membership, so that a new cluster has the newest format when it becomes ready.
    if (const Format wanted = cluster_view.format_wanted(); report_.format < wanted) return raise_format(wanted);
    if (auto change = cluster_view.next_change()) {
        change->proposed = [kind = change->kind, name = member_name(change->member.address)](const Status& proposed) {
            constexpr const char* events[] = {"node_admitted", "node_votes", "node_removed"};
            if (proposed && kind != replica::message::Change::Kind::roster)
                obs::log(obs::Level::info, events[static_cast<int>(kind)], {{"node", name}});
        };
        shard.tell(std::move(*change));
    }
    if (!shard.ready()) return;
    if (now_us >= next_second_us_) {
        next_second_us_ = now_us + second_us;
        proposed_live_.clear();
        options_.finish_statements();
    }
    for (const ObjectId view : cluster_view.views_to_go_live()) {
        if (std::ranges::count(proposed_live_, view) > 0) continue;
        proposed_live_.push_back(view);
        propose(shard, log::ViewLive{view});
        propose(shard, log::ViewLive{});
    }
}

void Controller::raise_format(Format wanted) {
    shard::LocalShard& shard = *shard_;
    const std::int64_t now_us = clock_.monotonic_us();
    if (!shard.ready() || (wanted == raising_to_ && now_us < next_raise_us_)) return;
    raising_to_ = wanted;
    next_raise_us_ = now_us + second_us;
    propose(shard, log::RaiseFormat{wanted});
}

void Controller::hand_over(consensus::NodeId to, std::string reason, std::function<void(Status)> begun) {
    shard::LocalShard& shard = *shard_;
    report_.handed_over = shard.raft().term();
    report_.hand_over_reason = std::move(reason);
    peers_.send_report(report_);  // before the election, so that the others know its reason
    shard.tell(replica::message::HandOver{to, std::move(begun)});
}

void Controller::step_down() {
    post([this] {
        is_leaving_ = true;
        next_hand_over_us_ = 0;
    });
    const auto has_no_successor = [this] {
        return std::ranges::none_of(state()->nodes, [](const NodeState& node) {
            return node.role == NodeRole::follower && node.problem.empty();
        });
    };
    (void)wait_until([&] { return state()->leader != options_.hello.node || has_no_successor(); }, hand_over_max);
}

bool Controller::wait_until(const std::function<bool()>& condition, milliseconds timeout) {
    const std::int64_t until_us = clock_.monotonic_us() + timeout.count() * 1000;
    while (!condition()) {
        if (stopping_ || clock_.monotonic_us() >= until_us) return false;
        (void)ticks_.wait_for(ticks_.value() + 1, report_every);
    }
    return true;
}

// ---- what is shown

void Controller::publish(const ClusterView& cluster_view) {
    const std::int64_t now_us = clock_.monotonic_us();
    auto health = std::make_shared<WriteHealth>(*write_health_.get());
    const bool could_write = health->may_write.has_value();
    health->may_write = cluster_view.may_write();
    if (could_write && !health->may_write) health->failing_since_us = now_us;
    const bool has_majority = health->may_write || health->may_write.error().code == Errc::disk_full;
    const LogIndex committed = cluster_view.known_committed();
    if (has_majority && !cluster_view.leader.empty()) {
        health->led_at_us = now_us;
        health->was_led = true;
        health->has_caught_up |= report_.applied >= std::min(committed, committed_before(now_us - second_us));
    }
    const shard::LocalShard* shard = shard_;
    if (shard != nullptr) {
        const auto voters = std::ranges::count(cluster_view.nodes, Role::voter, &SeenNode::role);
        const bool has_role = report_.members.is_voter(shard->raft().self()) ||
                              cluster_view.is_replica(*cluster_view.node(cluster_view.self));
        health->has_joined |= has_role && (!waits_for_voters_ || std::ssize(report_.members.voters) >= voters);
    }
    health->known_end = cluster_view.known_end();
    write_health_.set(std::move(health));

    if (has_majority && (commits_.empty() || commits_.back().first < committed))
        commits_.emplace_back(committed, now_us);
    if (commits_.size() > commits_max) {  // older times get coarser
        std::size_t at = 0;
        std::erase_if(commits_, [&at](const auto&) { return ++at % 2 == 0 && at < commits_max / 2; });
    }
    note_election(cluster_view);
    auto state = std::make_shared<ClusterState>(cluster_view.state());
    state->elections = elections_;
    state->election_count = election_count_;
    state->replication_sent_bytes = peers_.sent_bytes();
    for (NodeState& node : state->nodes) {
        node.lag_ms = lag_ms(node, now_us);
        if (node.warning.empty() || std::abs(node.clock_offset_ms) < clock_offset_ms_max)
            warned_.erase(node.name);
        else if (warned_.insert(node.name).second)
            obs::log(obs::Level::warning, "clock_differs", {{"node", node.name}, {"what", node.warning}});
    }
    state_.set(std::move(state));
}

// UINT64_MAX if nothing was known then.
LogIndex Controller::committed_before(std::int64_t at_us) const {
    const auto after = std::ranges::upper_bound(commits_, at_us, {}, &decltype(commits_)::value_type::second);
    return after == commits_.begin() ? LogIndex(UINT64_MAX) : std::prev(after)->first;
}

std::int64_t Controller::lag_ms(const NodeState& node, std::int64_t now_us) const {
    if (node.last_contact_ms < 0) return -1;
    const auto first =
        std::ranges::upper_bound(commits_, LogIndex(node.applied), {}, &decltype(commits_)::value_type::first);
    return first == commits_.end() ? 0 : (now_us - first->second) / 1000;
}

void Controller::note_election(const ClusterView& cluster_view) {
    if (cluster_view.leader.empty()) return;
    const std::uint64_t term = shard_.load()->raft().term().value;
    const bool is_known_term = !elections_.empty() && elections_.front().term == term;
    if (is_known_term && elections_.front().leader == cluster_view.leader) return;
    if (cluster_view.leader != leader_name()) return;  // the term is newer than the cluster view
    // A follower can name the old leader in a new term, until it hears from the winner.
    if (is_known_term) elections_.erase(elections_.begin());
    std::string reason =
        cluster_view.leader == cluster_view.self ? "the cluster started" : "it led when this node started";
    if (!elections_.empty()) {
        const Election& last = elections_.front();
        const SeenNode* known = cluster_view.node(last.leader);
        const SeenNode before = known != nullptr ? *known : SeenNode{last.leader};
        if (!is_known_term) election_count_++;
        // A short term may have passed between two views.
        const SeenNode& giver = *std::ranges::max_element(
            cluster_view.nodes, {}, [](const SeenNode& node) { return node.report.handed_over.value; });
        if (giver.report.handed_over.value >= last.term && giver.report.handed_over.value < term)
            reason = giver.name + " handed over because " + giver.report.hand_over_reason;
        else if (!before.is_reachable || before.report.started_at_ms > last.at_ms)
            reason = last.leader + " was lost";
        else if (!before.report.trouble.empty())
            reason = last.leader + " stepped down because " + before.report.trouble;
        else
            reason = last.leader + " did not reach a majority in time";
    }
    elections_.insert(elections_.begin(), {clock_.wall_ms(), term, cluster_view.leader, reason});
    if (elections_.size() > elections_max) elections_.pop_back();
    obs::log(obs::Level::info, "leader_elected",
             {{"leader", cluster_view.leader}, {"term", std::to_string(term)}, {"why", reason}});
}

}  // namespace weir::cluster
