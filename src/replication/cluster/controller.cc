#include "cluster/controller.h"

#include "log/entry.h"
#include "obs/log.h"
#include "os/thread.h"

#include <algorithm>
#include <future>

namespace weir::cluster {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds report_every{100};
constexpr milliseconds hand_over_max{1'000};
constexpr milliseconds command_max{5'000};
constexpr std::int64_t second_us = 1'000'000;
constexpr std::int64_t keep_for_copy_us = 3'600 * second_us;
constexpr std::int64_t cut_off_after_us = 2 * second_us;  // two nodes do not miss a third at the same moment
constexpr std::size_t commits_max = 4'096;
constexpr std::size_t elections_max = 20;

std::vector<KnownMember> known_members(const consensus::Membership& members) {
    std::vector<KnownMember> known;
    for (const auto* list : {&members.voters, &members.learners}) {
        for (const auto& member : *list) {
            const std::size_t gap = member.address.find(' ');  // none: a founder that has admitted nobody yet
            if (gap != std::string::npos)
                known.push_back({member.id, member.address.substr(0, gap), member.address.substr(gap + 1)});
        }
    }
    return known;
}

void propose(shard::LocalShard& shard, const log::Section& section) {
    (void)shard.propose({log::encode_section(section), [](LogIndex, const Status&) {}, /*gives_id=*/true});
}

const NodeState& state_of(const ClusterState& state, const std::string& name) {
    return *std::ranges::find(state.nodes, name, &NodeState::name);
}

}  // namespace

Controller::Controller(ControllerOptions options, Peers& peers)
    : options_(std::move(options)),
      peers_(peers),
      clock_(peers.agreed_clock()),
      write_health_(nullptr),
      state_(nullptr) {
    report_.version = options_.version;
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
        std::vector<std::function<void()>> work;
        while (!stopping_) {
            inbox_.wait_for(report_every);
            work.clear();
            inbox_.drain(work);
            for (const auto& one : work)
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

void Controller::attach(shard::LocalShard& shard, std::string cluster_id, bool is_new) {
    post([this, &shard, id = std::move(cluster_id), is_new] {
        shard_ = &shard;
        options_.hello.cluster_id = id;
        waits_for_voters_ = is_new;
    });
}

void Controller::set_http(std::string address) {
    post([this, http = std::move(address)] { report_.http = http; });
}

void Controller::view_built(ObjectId view) {
    post([this, view] { built_views_.insert(view); });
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
        shard->others_applied(cluster_view.others_applied());
        if (shard->raft().leads()) lead(cluster_view);
        if (cluster_view.has_been_removed(shard->raft().self())) options_.removed();
    }
    note_links(cluster_view);
    peers_.send_report(report_);
    publish(cluster_view);
    ticks_.advance(ticks_.value() + 1);
}

void Controller::update_report() {
    const shard::LocalShard& shard = *shard_;
    const bool was_serving = std::exchange(report_.phase, Report::Phase::serving) == Report::Phase::serving;
    report_.trouble = is_leaving_ ? "it is stopping" : shard.trouble();
    if (report_.trouble.empty() && !cut_off_from_.empty()) report_.trouble = "it cannot reach " + cut_off_from_;
    report_.is_disk_full = shard.disk_full();
    report_.leads = shard.raft().leads();
    report_.applied = shard.visible();
    report_.committed = shard.committed();
    report_.log_end = std::max(shard.raft().view()->last_index, report_.committed);
    if (write_health_.get()->has_caught_up || clock_.monotonic_us() > keep_until_us_) report_.keep_from = {};
    std::erase_if(built_views_, [&](ObjectId view) {  // a build may end before its view is shown
        return view.index <= report_.applied && !options_.is_building(view);
    });
    report_.built_views.assign(built_views_.begin(), built_views_.end());
    consensus::Membership members = shard.raft().members_at(report_.committed);
    report_.format = shard.format();
    if (was_serving && members == report_.members && report_.format == options_.hello.format) return;
    options_.hello.format = report_.format;
    options_.hello.membership = known_members(members);
    peers_.links().set_hello(options_.hello);
    report_.members = std::move(members);
}

ClusterView Controller::take_view() const {
    ClusterView cluster_view{options_.hello.node, peers_.seen()};
    cluster_view.nodes.push_back({cluster_view.self, true, "", 0, options_.hello.directory_id, false, report_});
    std::ranges::sort(cluster_view.nodes, {}, &SeenNode::name);
    if (const shard::LocalShard* shard = shard_) {
        const auto view = shard->raft().view();
        cluster_view.members = view->latest;
        cluster_view.progress = view->progress;
        cluster_view.leader = leader_name();
    }
    return cluster_view;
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
        return hand_over(successor, report_.trouble, nullptr);
    }
    // Before any change of membership, so that a new cluster has the newest format when it becomes ready.
    if (report_.format < format_newest && cluster_view.format_waits_for().empty()) return raise_format();
    if (auto change = cluster_view.next_change()) {
        change->proposed = [kind = change->kind, name = member_name(change->member.address)](const Status& proposed) {
            constexpr const char* events[] = {"node_admitted", "node_votes", "node_removed"};
            if (proposed) obs::log(obs::Level::info, events[static_cast<int>(kind)], {{"node", name}});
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
    }
    // A copy has to reach the end of its receiver's log, which may have entries that were never committed.
    const auto needs_entry = [this](const SeenNode& node) {
        return node.is_reachable && node.report.phase == Report::Phase::copying &&
               node.report.log_end > report_.log_end;
    };
    if (std::ranges::any_of(cluster_view.nodes, needs_entry)) propose(shard, log::CatalogDrop{});
}

void Controller::raise_format() {
    shard::LocalShard& shard = *shard_;
    const std::int64_t now_us = clock_.monotonic_us();
    if (!shard.ready() || now_us < next_raise_us_) return;
    next_raise_us_ = now_us + second_us;
    propose(shard, log::RaiseFormat{format_newest});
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
        return std::ranges::none_of(
            state()->nodes, [](const NodeState& node) { return node.role == "follower" && node.problem.empty(); });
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
    health->has_joined |= shard != nullptr && report_.members.is_voter(shard->raft().self()) &&
                          (!waits_for_voters_ || report_.members.voters.size() == cluster_view.nodes.size());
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
    for (NodeState& node : state->nodes)
        node.lag_ms = lag_ms(node, now_us);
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
    if (!elections_.empty() && elections_.front().term == term) return;
    if (cluster_view.leader != leader_name()) return;  // the term is newer than the cluster view
    std::string reason =
        cluster_view.leader == cluster_view.self ? "the cluster started" : "it led when this node started";
    if (!elections_.empty()) {
        const Election& last = elections_.front();
        const SeenNode& before = *cluster_view.node(last.leader);
        // A short term may have passed between two pictures.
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

// ---- commands

Result<std::string> Controller::run(const Command& command) {
    const std::string& name = command.node;
    if (options_.hello.members.find(name) == nullptr)
        return Error{Errc::not_found,
                     "there is no node " + name + " in this cluster: " + options_.hello.members.text()};
    Status sent;
    (void)wait_until(
        [&] {
            sent = send_to_leader(command);
            const bool may_elect = write_health()->may_write.has_value();
            return sent || sent.error().code != Errc::not_leader || !may_elect;
        },
        command_max);
    if (const Status writes = write_health()->may_write; !sent && sent.error().code == Errc::not_leader && !writes) {
        Error error = writes.error();
        if (command.kind == Command::Kind::replace && error.code == Errc::not_leader) {
            error.detail +=
                ". If the data of two nodes is lost for good, run `weir backup create` against the last one, "
                "restore that backup, and grow it to three nodes";
        }
        return error;
    }
    TRY(std::move(sent));
    if (command.kind == Command::Kind::lead) {
        if (wait_until([&] { return state()->leader == name; }, command_max)) return name + " is the leader";
        return Error{Errc::timed_out, name + " has not become the leader: see its lag in `weir status`, and try again"};
    }
    if (state_of(*state(), name).last_contact_ms >= 0 &&
        wait_until([&] { return state_of(*state(), name).role != "away"; }, hand_over_max))
        return name + " gets a copy of the data and then votes again; `weir status` shows its progress";
    return "the old data directory of " + name + " is no longer a member: start " + name + " with an empty one";
}

Status Controller::send_to_leader(const Command& command) {
    const std::string leader = leader_name();
    if (leader.empty()) return Error{Errc::not_leader, "the nodes are electing a leader: try again"};
    if (leader != options_.hello.node) {
        const std::string bytes = static_cast<char>(command.kind) + command.node;
        TRY(peers_.ask(leader, link_message(LinkKind::command, bytes), command_max));
        return {};
    }
    const auto done = std::make_shared<std::promise<Status>>();
    auto future = done->get_future();
    post([this, command, done] { carry_out(command, [done](Status status) { done->set_value(std::move(status)); }); });
    if (future.wait_for(command_max) == std::future_status::ready) return future.get();
    return Error{Errc::timed_out, "the leader did not answer in time"};
}

// Call: kind u8 | the node's name.
void Controller::called(const IncomingCall& call) {
    post([this, call] {
        const auto answer = [this, call](const Status& status) {
            peers_.links().answer(call, status ? Result<std::string>(std::string()) : status.error());
        };
        const std::string& bytes = call.request.bytes;
        if (bytes.empty()) return answer(Error{Errc::invalid_argument, "an empty command"});
        carry_out({static_cast<Command::Kind>(bytes[0]), bytes.substr(1)}, answer);
    });
}

void Controller::carry_out(const Command& command, const std::function<void(Status)>& done) {
    shard::LocalShard* shard = shard_;
    if (shard == nullptr || !shard->raft().leads()) return done(Error{Errc::not_leader, "another node leads now"});
    const ClusterView cluster_view = take_view();
    const std::string& name = command.node;
    const SeenNode* node = cluster_view.node(name);
    if (node == nullptr) return done(Error{Errc::not_found, "the leader does not know a node " + name});
    const auto* member = cluster_view.member(name);
    if (command.kind == Command::Kind::lead) {
        if (name == cluster_view.self) return done({});
        const std::string problem = state_of(cluster_view.state(), name).problem;
        if (!cluster_view.is_working(*node) || !problem.empty())
            return done(Error{Errc::conflict, name + " cannot lead now: " + problem});
        return hand_over(member->id, "an operator asked for it", done);
    }
    if (member == nullptr || !cluster_view.members.is_voter(member->id))
        return done({});  // an empty node may join already
    if (node->is_reachable && cluster_view.is_voter(*node)) {
        return done(Error{Errc::conflict, name + " is running and has its data, so there is nothing to replace. To "
                                                 "replace its machine or disk, stop it first"});
    }
    // The one voter that was left would hold the only copy of what it acknowledges.
    if (cluster_view.members.voters.size() < cluster_view.nodes.size()) {
        return done(Error{Errc::conflict,
                          "another node is still being added or replaced, and the cluster cannot do "
                          "without " +
                              name + " until that one votes: start " + name + " with its data"});
    }
    obs::log(obs::Level::warning, "node_replaced", {{"node", name}});
    shard->tell(replica::message::Change{replica::message::Change::Kind::remove, *member, done});
}

}  // namespace weir::cluster
