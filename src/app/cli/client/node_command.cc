#include "cli/client/node_command.h"

#include "base/encodings.h"
#include "cli/command.h"
#include "cli/detail/json.h"
#include "cli/offline/offline.h"

#include <algorithm>
#include <cstdio>
#include <optional>
#include <utility>

namespace weir::cli {
namespace {

using cluster::Availability, cluster::NodeRole;

Cell seconds_for_people(std::int64_t ms) {
    char text[32] = "?";
    if (ms >= 0) std::snprintf(text, sizeof text, "%.1f s", static_cast<double>(ms) / 1000);
    return {Cell::Kind::number, text};
}

// `rows`: one for each node.
RowSet with_shard_column(RowSet rows, const ClusterReport& cluster) {
    if (cluster.shards.size() < 2) return rows;
    rows.names.emplace_back("shard");
    for (std::size_t i = 0; i < cluster.nodes.size(); i++)
        rows.rows[i].push_back(known_number(cluster.nodes[i].shard));
    return rows;
}

RowSet node_rows_for_programs(const ClusterReport& cluster) {
    RowSet rows;
    rows.names = {"name",        "role",   "address",         "version", "voter",  "applied",
                  "lag_entries", "lag_ms", "last_contact_ms", "problem", "change", "warning"};
    for (const ClusterReport::Node& node : cluster.nodes)
        rows.rows.push_back({known_text(node.name), known_text(node.role), known_text(node.address),
                             known_text(node.version), cell_of(Json(node.is_voter)), known_number(node.applied),
                             known_number(node.lag_entries), known_number(node.lag_ms),
                             known_number(node.last_contact_ms), known_text(node.problem), known_text(node.change),
                             known_text(node.warning)});
    return with_shard_column(std::move(rows), cluster);
}

RowSet node_rows_for_people(const ClusterReport& cluster) {
    RowSet rows{.names = {"node", "role", "address", "version", "lag (entries)", "lag (time)", "last contact"}};
    for (const ClusterReport::Node& node : cluster.nodes) {
        const auto text = [](const std::string& said) { return Cell{Cell::Kind::text, said.empty() ? "?" : said}; };
        rows.rows.push_back({text(node.name), text(node.role + (node.change.empty() ? "" : ", " + node.change)),
                             text(node.address), text(node.version),
                             Cell{Cell::Kind::number, node.lag_entries < 0 ? "?" : people_count(node.lag_entries)},
                             seconds_for_people(node.lag_ms), seconds_for_people(node.last_contact_ms)});
    }
    return with_shard_column(std::move(rows), cluster);
}

Exit change_cluster(const Console& console, Client& client, const std::string& path) {
    const Client::Outcome outcome = client.post("/v1/cluster/" + path, "application/json", "");
    if (!outcome.ok()) {
        Problem problem = outcome.problem;
        // Whatever its code, a 503 of these routes means that no majority agreed.
        if (outcome.is_weir && problem.status == 503 && problem.exit == Exit::failed) problem.exit = Exit::conflict;
        return report(console, problem);
    }
    const Result<Json> answer = parse_json(outcome.answer.body);
    if (!answer) return report(console, not_weir(client.choice().address, outcome.answer));
    console.say(printable(string_of(member(answer.value(), "message"))));
    return Exit::ok;
}

Exit act_on_node(const Console& console, Client& client, const std::string& name, const std::string& action) {
    return change_cluster(console, client, concat("nodes/", percent_encoded(name), '/', action));
}

Exit run_shard_list(const Asking& ask) {
    Problem problem;
    const std::optional<ClusterReport> cluster = ask_for_cluster(ask.client, problem);
    if (!cluster) return report(ask.console, problem);
    const bool is_for_people = ask.format == OutputFormat::table;
    RowSet rows{.names = {"shard", "state", "leader", "nodes", "streams", "views"}};
    if (!is_for_people) rows.names.emplace_back("problem");
    std::string problems;
    for (const ClusterReport::Shard& shard : cluster->shards) {
        std::string names;
        for (const ClusterReport::Node& node : cluster->nodes)
            if (node.shard == shard.number) names += (names.empty() ? "" : " ") + node.name;
        rows.rows.push_back({known_number(shard.number), known_text(shard.state), known_text(shard.leader),
                             known_text(names), known_number(shard.streams), known_number(shard.views)});
        if (!is_for_people) rows.rows.back().push_back(known_text(shard.problem));
        if (!shard.problem.empty()) problems += concat("shard ", shard.number, ": ", printable(shard.problem), "\n");
    }
    print_text(ask.console,
               format_rows(rows, ask.format, ask.console.line_width_max()) + (is_for_people ? problems : ""));
    return cluster->accepts_writes() ? Exit::ok : Exit::conflict;
}

}  // namespace

bool ClusterReport::accepts_writes() const {
    if (shards.size() > 1)
        return std::ranges::none_of(shards, [](const Shard& shard) { return shard.is(Availability::unavailable); });
    const auto voters = std::ranges::count_if(nodes, &Node::is_voter);
    const auto present =
        std::ranges::count_if(nodes, [](const Node& node) { return node.is_voter && !node.is(NodeRole::away); });
    return std::ranges::count(nodes, enum_name(NodeRole::leader), &Node::role) > 0 && 2 * present > voters;
}

Result<ClusterReport> parse_cluster(std::string_view body) {
    const Json said = parse_or_null(body);
    if (!member(said, "nodes").is_array()) return Error{Errc::corrupt, "the server's answer is not a list of nodes"};
    ClusterReport cluster;
    cluster.leader = string_of(member(said, "leader"));
    cluster.outlook = string_of(member(said, "outlook"));
    for (const Json& node : member(said, "nodes")) {
        cluster.nodes.push_back({.name = string_of(member(node, "name")),
                                 .role = string_of(member(node, "role")),
                                 .address = string_of(member(node, "address")),
                                 .version = string_of(member(node, "version")),
                                 .is_voter = member(node, "voter") != false,
                                 .applied = integer_of(member(node, "applied")),
                                 .lag_entries = integer_of(member(node, "lag_entries"), -1),
                                 .lag_ms = integer_of(member(node, "lag_ms"), -1),
                                 .last_contact_ms = integer_of(member(node, "last_contact_ms"), -1),
                                 .problem = string_of(member(node, "problem")),
                                 .change = string_of(member(node, "change")),
                                 .warning = string_of(member(node, "warning")),
                                 .shard = integer_of(member(node, "shard")),
                                 .damage = string_of(member(node, "damage")),
                                 .is_scrubbing = member(node, "scrubbing") == true});
    }
    for (const Json& shard : member(said, "shards")) {
        cluster.shards.push_back({integer_of(member(shard, "shard")), string_of(member(shard, "state")),
                                  string_of(member(shard, "leader")), string_of(member(shard, "problem")),
                                  integer_of(member(shard, "streams"), -1), integer_of(member(shard, "views"), -1),
                                  member(shard, "held") == true});
    }
    cluster.answered_by = string_of(member(said, "node"));
    cluster.id = string_of(member(said, "id"));
    for (const Json& name : member(said, "waiting"))
        cluster.waiting.push_back(string_of(name));
    if (const Json& elections = member(said, "elections"); elections.is_array() && !elections.empty()) {
        const Json& last = elections.front();
        cluster.last_election =
            concat(string_of(member(last, "leader")), " at ", string_of(member(last, "time")), ", term ",
                   integer_of(member(last, "term")), " (", string_of(member(last, "reason")), ")");
    }
    return cluster;
}

std::optional<ClusterReport> ask_for_cluster(Client& client, Problem& problem) {
    const Client::Outcome outcome = client.get("/v1/cluster");
    Result<ClusterReport> cluster = parse_cluster(outcome.answer.body);
    if (outcome.ok() && cluster) return std::move(cluster).value();
    problem = outcome.ok() ? not_weir(client.choice().address, outcome.answer) : outcome.problem;
    return std::nullopt;
}

std::string format_cluster(const ClusterReport& cluster, int line_width_max) {
    const auto count = std::ssize(cluster.nodes);
    const std::int64_t away = std::ranges::count(cluster.nodes, enum_name(NodeRole::away), &ClusterReport::Node::role);
    std::string text = concat("cluster: ", count - away, " of ", people_count_of(count, "node"), " up   ",
                              cluster.shards.size() > 1  ? people_count_of(std::ssize(cluster.shards), "shard")
                              : cluster.accepts_writes() ? "leader " + printable(cluster.leader)
                                                         : "no leader",
                              "\n");
    if (!cluster.outlook.empty()) text += printable(cluster.outlook) + "\n";
    if (!cluster.last_election.empty()) text += "last election: " + printable(cluster.last_election) + "\n";
    text += "\n" + format_table(node_rows_for_people(cluster), 0, line_width_max);
    for (const ClusterReport::Node& node : cluster.nodes)
        if (!node.problem.empty()) text += concat(printable(node.name), ": ", printable(node.problem), "\n");
    for (const ClusterReport::Node& node : cluster.nodes)
        if (!node.warning.empty()) text += "warning: " + printable(node.warning) + "\n";
    for (const ClusterReport::Node& node : cluster.nodes) {
        if (!node.damage.empty()) text += concat(printable(node.name), ": ", printable(node.damage), "\n");
        if (node.is_scrubbing) text += printable(node.name) + ": a scrub is running\n";
    }
    for (const std::string& name : cluster.waiting)
        text += concat(printable(name), " is waiting to join: weir node add ", printable(name), "\n");
    return text;
}

Exit run_node_list(const Console& console, Client& client, OutputFormat format) {
    Problem problem;
    const std::optional<ClusterReport> cluster = ask_for_cluster(client, problem);
    if (!cluster) return report(console, problem);
    print_text(console, format == OutputFormat::table ? format_cluster(*cluster, console.line_width_max())
                                                      : format_rows(node_rows_for_programs(*cluster), format));
    return cluster->accepts_writes() ? Exit::ok : Exit::conflict;
}

Exit run_node_replace(const Console& console, Client& client, const std::string& name) {
    return act_on_node(console, client, name, "replace");
}

Exit run_node_transfer_leader(const Console& console, Client& client, const std::string& name) {
    if (!name.empty()) return act_on_node(console, client, name, "lead");
    Problem problem;
    const std::optional<ClusterReport> cluster = ask_for_cluster(client, problem);
    if (!cluster) return report(console, problem);
    const auto asked = std::ranges::find(cluster->nodes, cluster->answered_by, &ClusterReport::Node::name);
    const ClusterReport::Node* best = nullptr;
    for (const ClusterReport::Node& node : cluster->nodes) {
        if (asked != cluster->nodes.end() && node.shard != asked->shard) continue;
        const bool can_lead = node.is(NodeRole::follower) && node.is_voter && node.change.empty();
        if (can_lead && (best == nullptr || node.applied > best->applied)) best = &node;
    }
    if (best != nullptr) return act_on_node(console, client, best->name, "lead");
    console.error(cluster->nodes.size() == 1 ? "this server is not part of a cluster, so no other node can lead"
                                             : "no follower can take over: the other nodes are away or still copying",
                  "weir node ls");
    return Exit::conflict;
}

void declare_node(Command& weir) {
    Command& node = weir.add("node", "manage a cluster's nodes");
    node.help = {
        "ls | add | rm | replace | transfer-leader | scrub | force-reconfigure",
        "  weir node ls                    roles, lag, and what another failure would do\n"
        "  weir node add n4 n5 --vote      from three voters to five; without --vote: replicas\n"
        "  weir node rm n1\n"
        "  weir node replace n3            after n3 lost its disk or was reinstalled\n"
        "  weir node transfer-leader       before maintenance on the leader's machine\n"
        "  weir node scrub                 check all stored data now, and heal what is damaged\n"
        "  weir node force-reconfigure --data /var/lib/weir\n",
        "Run these against any node that is up; all but ls need an admin key if the server has keys. A node that is\n"
        "added or replaced copies all data from the others. force-reconfigure is for a cluster that has lost its\n"
        "majority for good, and works on the directory of a stopped node. Exit code 5: no node has that name;\n"
        "6: the cluster has no majority, or the change is not possible now.\n"};
    auto &name = node.keep<std::string>(), &shard = node.keep<std::string>();
    auto& names = node.keep<std::vector<std::string>>();
    auto &votes = node.keep<bool>(), &is_confirmed = node.keep<bool>();

    Command& list = node.add("ls", "list the nodes with their roles and lag");
    list.with_output().asks([](const Asking& ask) { return run_node_list(ask.console, ask.client, ask.format); });

    Command& add = node.add("add", "add nodes that are running and waiting to join", Effect::write);
    add.required("NAME", &names, "names of the nodes");
    add.flag("--vote", &votes, "make them voters; default: replicas, which do not vote");
    add.option("--shard", &shard, "N", "the shard that they join; default 0");
    add.asks([&](const Asking& ask) {
        std::string action = votes ? "add?vote=true" : "add";
        if (!shard.empty()) action += (votes ? "&shard=" : "?shard=") + percent_encoded(shard);
        for (const std::string& one : names)
            if (const Exit exit = act_on_node(ask.console, ask.client, one, action); exit != Exit::ok) return exit;
        return Exit::ok;
    });

    Command& remove = node.add("rm", "remove a node from the cluster", Effect::destroy);
    remove.required("NAME", &name, "name of the node");
    remove.asks([&](const Asking& ask) { return act_on_node(ask.console, ask.client, name, "remove"); });

    Command& replace = node.add("replace", "readmit a node whose data was lost", Effect::write);
    replace.required("NAME", &name, "name of the node");
    replace.asks([&](const Asking& ask) { return run_node_replace(ask.console, ask.client, name); });

    Command& transfer = node.add("transfer-leader", "make another node the leader", Effect::write);
    transfer.optional("NAME", &name, "new leader; default: the most up-to-date follower");
    transfer.asks([&](const Asking& ask) { return run_node_transfer_leader(ask.console, ask.client, name); });

    auto& gives_up = node.keep<bool>();
    Command& scrub = node.add("scrub", "check all stored data for damage now", Effect::write);
    scrub.flag("--give-up", &gives_up, "go on without the events that cannot be read");
    scrub.asks([&](const Asking& ask) {
        return change_cluster(ask.console, ask.client, gives_up ? "scrub?give_up=true" : "scrub");
    });

    Command& force =
        node.add("force-reconfigure", "make a stopped node the only voter, after a majority was lost", Effect::destroy);
    force.with_data_dir().flag("--yes", &is_confirmed, "do it; default: only print what would happen");
    force.action = [&](const Call& call) { return run_force_reconfigure(call.console, call.data_dir(), is_confirmed); };
}

void declare_shard(Command& weir) {
    Command& shard = weir.add("shard", "list, add and remove a cluster's shards");
    shard.help = {
        "ls | add NAME... | rm N",
        "  weir shard ls\n"
        "  weir shard add n4 n5 n6         three more nodes take more writes and more data\n"
        "  weir shard rm 1\n",
        "A stream lives in one shard, and never moves. New streams go to shard 0, unless CREATE says SHARD 1 or\n"
        "streams.spread is set. Run these against any node that is up; add and rm need an admin key if the server\n"
        "has keys. Exit code 6: a shard accepts no writes, or the change is not possible now.\n"};
    auto& names = shard.keep<std::vector<std::string>>();
    auto& number = shard.keep<std::string>();
    auto& is_lost = shard.keep<bool>();

    shard.add("ls", "list the shards with their nodes and streams").with_output().asks(run_shard_list);

    Command& add = shard.add("add", "make a shard of nodes that are running and waiting to join", Effect::write);
    add.required("NAME", &names, "names of its 3 or 5 nodes");
    add.asks([&](const Asking& ask) {
        std::string nodes;
        for (const std::string& name : names)
            nodes += (nodes.empty() ? "" : ",") + percent_encoded(name);
        return change_cluster(ask.console, ask.client, "shards?nodes=" + nodes);
    });

    Command& remove = shard.add("rm", "remove an empty shard; its nodes stop", Effect::destroy);
    remove.required("N", &number, "number of the shard");
    remove.flag("--force", &is_lost, "its nodes are lost for good: give up its streams");
    remove.asks([&](const Asking& ask) {
        return change_cluster(ask.console, ask.client,
                              "shards/" + percent_encoded(number) + (is_lost ? "/remove?force=true" : "/remove"));
    });
}

}  // namespace weir::cli
