#include "cluster/cluster_view.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::cluster {
namespace {

// As n1 sees it, which leads: three voters that serve and are up to date. Node nK has the id K and the directory dK.
ClusterView healthy_view() {
    ClusterView view{"n1", {}};
    view.leader = "n1";
    view.members.voters = {{1, "n1 d1"}, {2, "n2 d2"}, {3, "n3 d3"}};
    for (const auto& member : view.members.voters) {
        SeenNode node{member_name(member.address), true, "no answer", 0, "d" + std::to_string(member.id)};
        node.report.phase = Report::Phase::serving;
        node.report.leads = member.id == 1;
        node.report.log_end = node.report.committed = node.report.applied = LogIndex(100);
        node.report.wal_keep = 1'000;
        node.report.members = view.members;
        view.nodes.push_back(node);
        if (member.id > 1) view.progress.push_back({member.id, true, LogIndex(100), 1, true});
    }
    return view;
}

void wipe(SeenNode& node) {
    node.directory_id = "new";
    node.is_new = true;
    node.report = {};
}

std::string next_change_of(const ClusterView& view) {
    constexpr const char* kinds[] = {"add ", "promote ", "remove ", "roster"};
    const auto change = view.next_change();
    return change ? kinds[static_cast<int>(change->kind)] + change->member.address : "none";
}

std::string roles_of(const ClusterView& view) {
    std::string roles;
    for (const NodeState& node : view.state().nodes)
        roles += concat(roles.empty() ? "" : " ", enum_name(node.role));
    return roles;
}

}  // namespace

TEST_CASE("view: a leader without an archive is a failure while another node has one, which keeps its log") {
    using Phase = shard::ArchiveState::Phase;
    ClusterView view = healthy_view();
    CHECK(view.state().archive == shard::ArchiveState());
    view.nodes[1].report.archive = {Phase::starting, 40, 7'000};
    const shard::ArchiveState failing = view.state().archive.value_or(shard::ArchiveState());
    CHECK(failing.error.starts_with("the leader n1 has no archive.to, but n2 has"));
    CHECK(failing.lag_ms == 7'000);
    CHECK(view.archived() == LogIndex());

    view.nodes[0].report.archive = {Phase::running, 90};
    CHECK(view.state().archive == view.nodes[0].report.archive);
    CHECK(view.archived() == LogIndex(90));
    CHECK(view.state().nodes[1].warning.empty());
    CHECK(view.state().nodes[2].warning.starts_with("n3 has no archive.to"));
}

TEST_CASE("view: writes need two working voters, and the refusal names the missing ones") {
    ClusterView p = healthy_view();
    CHECK(p.state().is_highly_available);
    CHECK(roles_of(p) == "leader follower follower");
    p.nodes[1].is_reachable = false;
    CHECK(p.may_write());
    CHECK(!p.state().is_highly_available);
    p.nodes[2].report.phase = Report::Phase::copying;
    p.nodes[2].report.trouble = "it is getting a copy";
    const Status refused = p.may_write();
    REQUIRE(!refused);
    CHECK(refused.error().code == Errc::not_leader);
    CHECK(refused.error().detail.find("n2 (no answer), n3 (it is getting a copy)") != std::string::npos);
    CHECK(roles_of(p) == "leader away copying");
    CHECK(p.state().outlook.starts_with("Writes have stopped"));
}

TEST_CASE("view: the format is raised only when every node can read it, absent ones and learners too") {
    ClusterView upgraded = healthy_view();
    CHECK(upgraded.state().format_waits_for == "n1 runs an older version");
    for (SeenNode& node : upgraded.nodes)
        node.report.format_max = format_newest;
    const auto waits_for = [&upgraded](auto&& change) {
        ClusterView changed = upgraded;
        change(changed);
        return changed.format_waits_for();
    };
    const std::string n3_is_away =
        "n3 is away. If its data is lost, start it with an empty data directory and run `weir node replace n3`";
    CHECK(waits_for([](ClusterView&) {}).empty());
    CHECK(waits_for([](ClusterView& v) { v.nodes[2].is_reachable = false; }) == n3_is_away);
    CHECK(waits_for([](ClusterView& v) { v.nodes[2].directory_id = "new"; }) == n3_is_away);
    CHECK(waits_for([](ClusterView& v) { v.nodes[1].report.holds_format = true; }) == "n2 has storage.hold_format set");
    CHECK(waits_for([](ClusterView& v) { v.members.learners = {{4, "n4 d4"}}; }) == "n4 is not in this node's list");
    CHECK(waits_for([](ClusterView& v) { v.members.voters = {{1, "self"}}; }).empty());  // a founder

    CHECK(upgraded.state().format == Format::v2);
    upgraded.nodes[1].report.format = format_newest;
    upgraded.nodes[2].is_reachable = false;
    CHECK(upgraded.state().format == format_newest);
    CHECK(upgraded.state().format_waits_for.empty());
}

TEST_CASE("view: the format waits for the nodes of other shards, and a new shard follows them") {
    ClusterView view = healthy_view();
    for (SeenNode& node : view.nodes)
        node.report.format_max = format_newest;
    view.shards = {{ShardId(1), Availability::ready}};
    CHECK(view.format_waits_for() == "shard 1 is away");
    NodeState& other = view.shards[0].cluster.nodes.emplace_back(NodeState{"n4", "", NodeRole::away, ""});
    CHECK(view.format_waits_for().starts_with("n4 is away. "));
    CHECK(view.format_wanted() == format_served_min);

    other.role = NodeRole::leader;
    other.version = "0.9.0";
    other.format = other.format_max = format_served_min;
    CHECK(view.format_waits_for() == "n4 runs an older version");
    CHECK(view.format_wanted() == format_served_min);
    other.format_max = format_newest;
    other.holds_format = true;
    CHECK(view.format_waits_for() == "n4 has storage.hold_format set");
    other.format = format_newest;
    CHECK(view.format_wanted() == format_newest);
    other.format = format_served_min;
    other.holds_format = false;
    CHECK(view.format_wanted() == format_newest);
}

TEST_CASE("view: writes need room on two working voters") {
    ClusterView p = healthy_view();
    p.nodes[0].report.is_disk_full = true;
    CHECK(p.may_write());
    CHECK(!p.state().is_highly_available);
    p.nodes[2].is_reachable = false;
    const Status refused = p.may_write();
    REQUIRE(!refused);
    CHECK(refused.error().code == Errc::disk_full);
}

TEST_CASE("view: a leader in trouble hands over to the most advanced voter that has none") {
    ClusterView p = healthy_view();
    CHECK(p.successor() == 0);
    p.nodes[0].report.trouble = "its disk is full";
    p.nodes[1].report.applied = LogIndex(99);
    CHECK(p.successor() == 3);
    p.progress[1].is_caught_up = false;
    CHECK(p.successor() == 2);
    p.nodes[1].report.trouble = "its disk is full";
    CHECK(p.successor() == 0);
}

TEST_CASE("view: a founder admits empty nodes, and promotes the first when the second can follow") {
    ClusterView p = healthy_view();
    const ClusterView full = p;
    p.members = {{{1, "1"}}};  // a single node's log has no name for it
    p.nodes[1].report = p.nodes[2].report = {};
    CHECK(p.may_write());
    CHECK(p.state().outlook.starts_with("Not yet highly available"));
    CHECK(next_change_of(p) == "none");  // they have data of their own
    p.nodes[1].is_new = p.nodes[2].is_new = true;
    CHECK(next_change_of(p) == "add n2 d2");
    p.members = {{{1, "n1 d1"}}, {{2, "n2 d2"}}};
    CHECK(next_change_of(p) == "add n3 d3");
    p.members.learners.push_back({3, "n3 d3"});
    p.nodes[1] = full.nodes[1];
    CHECK(next_change_of(p) == "none");
    p.nodes[2] = full.nodes[2];
    p.progress[1].is_caught_up = false;
    CHECK(next_change_of(p) == "none");
    p.progress[1].is_caught_up = true;
    CHECK(next_change_of(p) == "promote n2 d2");
    p.members = {{{1, "n1 d1"}, {2, "n2 d2"}}, {{3, "n3 d3"}}};
    CHECK(next_change_of(p) == "promote n3 d3");
    CHECK(next_change_of(full) == "none");
}

TEST_CASE("view: a wiped voter waits for the operator, and a wiped learner does not") {
    ClusterView p = healthy_view();
    wipe(p.nodes[2]);
    CHECK(!p.is_voter(p.nodes[2]));
    CHECK(next_change_of(p) == "none");
    CHECK(p.state().nodes[2].problem == "it has lost its data: run `weir node replace n3`");
    p.members = {{{1, "n1 d1"}, {2, "n2 d2"}}, {{3, "n3 d3"}}};
    CHECK(next_change_of(p) == "remove n3 d3");
    p.members.learners.clear();
    CHECK(next_change_of(p) == "add n3 new");
}

TEST_CASE("view: all nodes keep the smallest wal_keep, and the log for a node that gets a copy") {
    ClusterView p = healthy_view();
    p.nodes[1].report.wal_keep = 500;
    p.nodes[2].report.wal_keep = 0;  // it has never reported
    CHECK(p.log_to_keep().bytes == 500);
    CHECK(p.log_to_keep().from == LogIndex(0));
    p.nodes[1].report.keep_from = LogIndex(40);
    p.nodes[2].report.keep_from = LogIndex(30);
    CHECK(p.log_to_keep().from == LogIndex(30));
    p.nodes[2].last_contact_ms = 60'001;
    CHECK(p.log_to_keep().from == LogIndex(40));
    p.nodes[0].report.is_disk_full = true;
    CHECK(p.log_to_keep().from == LogIndex(0));
}

TEST_CASE("view: ingest is paced by the most advanced other voter, and by nobody if there is none") {
    ClusterView p = healthy_view();
    p.nodes[1].report.applied = LogIndex(60);
    p.nodes[2].report.applied = LogIndex(70);
    CHECK(p.others_applied() == LogIndex(70));
    CHECK(p.state().nodes[1].lag_entries == 40);
    p.nodes[2].report.trouble = "its disk is full";
    CHECK(p.others_applied() == LogIndex(60));
    p.nodes[1].is_reachable = false;
    CHECK(p.others_applied() == LogIndex(UINT64_MAX));
}

TEST_CASE("view: a full follower learns of a drop from a node that has its room back") {
    ClusterView p = healthy_view();
    p.self = "n3";
    p.nodes[0].report.dropped_at = LogIndex(90);
    CHECK(p.drop_ahead(LogIndex(50)) == LogIndex());
    p.nodes[2].report.is_disk_full = true;
    CHECK(p.drop_ahead(LogIndex(50)) == LogIndex(90));
    CHECK(p.drop_ahead(LogIndex(90)) == LogIndex());
    p.nodes[0].report.trouble = "its disk is full";
    CHECK(p.drop_ahead(LogIndex(50)) == LogIndex());
}

TEST_CASE("view: the disk of a voter that is away, or whose disk hangs, is unknown") {
    ClusterView p = healthy_view();
    p.nodes[1].is_reachable = false;
    p.nodes[2].report.disk = shard::DiskHealth::hung;
    REQUIRE(p.voters_disks().size() == 3);
    CHECK(std::ranges::count(p.voters_disks(), true, &apply::VoterDisk::is_present) == 1);
}

TEST_CASE("view: a view goes live when every voter that keeps up has built it") {
    ClusterView p = healthy_view();
    const ObjectId first{ShardId(0), LogIndex(3)}, second{ShardId(0), LogIndex(4)};
    p.nodes[0].report.built_views = {first, second};
    p.nodes[1].report.built_views = {second};
    CHECK(p.views_to_go_live().empty());
    p.progress[1].is_caught_up = false;
    CHECK(p.views_to_go_live() == std::vector{second});
    p.nodes[1].is_reachable = false;
    CHECK(p.views_to_go_live() == std::vector{first, second});
}

TEST_CASE("view: a node is removed if a later membership lacks it, not if an earlier one does") {
    ClusterView p = healthy_view();
    p.nodes[1].report.members = {{{1, "n1 d1"}, {2, "n2 d2"}}};
    CHECK(!p.has_been_removed(3));
    p.nodes[1].report.members.removed_id = 3;
    CHECK(p.has_been_removed(3));
    CHECK(!p.has_been_removed(1));
    CHECK(!p.has_been_removed(4));
}

TEST_CASE("view: `node rm` leaves three voters and a majority that is up, and promotes a replica if it must") {
    const Members list = Members::parse("n1@a:1,n2@b:1,n3@c:1").value();
    std::vector<SeenNode> others = healthy_view().nodes;
    const SeenNode own = others.front();
    others.front() = {"n4", true, "", 0, "d4", true};
    others.front().address = os::HostPort{"d", 1};
    consensus::Membership members = healthy_view().members;
    const auto after = [&](Command::Kind kind, const char* name) {
        return ClusterView::of(own, others, members, list).roster_after({kind, name});
    };
    CHECK(ClusterView::of(own, others, members, list).state().waiting == std::vector<std::string>{"n4"});
    CHECK(next_change_of(ClusterView::of(own, others, members, list)) == "none");
    CHECK(after(Command::Kind::remove, "n3").error().code == Errc::conflict);
    CHECK(after(Command::Kind::add_voter, "n5").error().code == Errc::not_found);

    members.roster = after(Command::Kind::add_replica, "n4").value();
    CHECK(next_change_of(ClusterView::of(own, others, members, list)) == "add n4 d4");
    members.learners = {{4, "n4 d4"}};
    others.front().report.phase = Report::Phase::serving;
    others.front().report.wal_keep = 1;
    CHECK(ClusterView::of(own, others, members, list).log_to_keep().bytes == 1'000);
    CHECK(find_node(after(Command::Kind::remove, "n3").value(), "n4")->role == Role::voter);

    others[0].is_reachable = false;
    CHECK(after(Command::Kind::remove, "n3").error().code == Errc::conflict);
    members.roster = after(Command::Kind::add_voter, "n4").value();
    others[1].is_reachable = false;
    CHECK(after(Command::Kind::remove, "n3").error().detail.find("no majority") != std::string::npos);
    CHECK(after(Command::Kind::remove, "n2"));
}

TEST_CASE("a node with damage leaves for a copy only if a majority stays, and never with another one") {
    std::vector<SeenNode> all = healthy_view().nodes;
    const auto leaves = [&all](std::size_t self) {
        std::vector<SeenNode> others = all;
        others.erase(others.begin() + static_cast<std::ptrdiff_t>(self));
        return may_leave_for_copy(member_address(all[self].name, all[self].directory_id), others,
                                  healthy_view().members);
    };
    const auto damage = [&all](std::size_t node) {
        all[node].report.scrub.damaged_files = 1;
        all[node].report.trouble = shard::damage_problem;
    };
    damage(1);
    CHECK(leaves(1));
    damage(0);
    CHECK((leaves(0) && !leaves(1)));
    all[0].report.phase = Report::Phase::copying;
    CHECK(!leaves(1));
    all[0] = healthy_view().nodes[0];
    all[2].is_reachable = false;
    CHECK(!leaves(1));
    all[2].is_reachable = true;
    damage(0);
    damage(2);
    CHECK((!leaves(0) && !leaves(1) && !leaves(2)));
}

TEST_CASE("choose_sender: a follower that knows the receiver and is up to date, else whoever can") {
    std::vector<SeenNode> others = healthy_view().nodes;
    others.pop_back();
    const auto chosen = [&others](const std::string& address = "n3 d3", std::string_view avoid = "") {
        const SeenNode* sender = choose_sender(others, address, avoid);
        return sender != nullptr ? sender->name : "nobody";
    };
    CHECK(chosen() == "n2");
    CHECK(chosen("n3 d3", "n2") == "n1");
    CHECK(chosen("n3 new") == "nobody");
    others[0].report.members.learners = {{4, "n3 new"}};
    CHECK(chosen("n3 new", "n1") == "n1");
    others[0].report.applied = others[0].report.committed = LogIndex(20'000);
    CHECK(chosen() == "n1");
    others[0].report.trouble = "its disk is full";
    CHECK(chosen() == "n2");
    others[1].report.phase = Report::Phase::copying;
    CHECK(chosen() == "n1");
    others[0].is_reachable = false;
    CHECK(chosen() == "nobody");
}

}  // namespace weir::cluster
