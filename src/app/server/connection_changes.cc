// Handles PUT and DELETE /v1/connections/NAME on the node that receives the request.
#include "base/message.h"
#include "base/reason.h"
#include "base/text.h"
#include "os/digest.h"
#include "server/added_connections.h"
#include "server/requested_connections.h"

#include <algorithm>
#include <set>
#include <utility>

namespace weir::server {
namespace {

constexpr std::chrono::milliseconds log_record_patience{35'000};

std::string hosts_text(const std::vector<os::HostPort>& servers) {
    std::vector<std::string> texts;
    texts.reserve(servers.size());
    for (const os::HostPort& server : servers)
        texts.push_back(server.text());
    return join_with(texts, ",");
}

Error is_in_settings(const std::string& name, const std::vector<std::string>& nodes) {
    return make_error(Errc::conflict, "the connection ", name, " comes from the settings or `weir connection add` on ",
                      join_with(nodes, ", "), ", so a request cannot change it. Change it there, or use another name");
}

Error is_in_use(const std::string& name, const std::vector<std::string>& users, const std::string& so) {
    return make_error(Errc::conflict, "the connection ", name, " is used by ", printable(join_with(users, ", ")),
                      ", so ", so, ". Drop those first");
}

}  // namespace

Result<std::optional<ConnectionRecord>> RequestedConnections::current_record(const std::string& name) const {
    TRY(check_connection_name(name));
    const Records all = TRY(current_records());
    const auto found = std::ranges::find(all, name, &ConnectionRecord::name);
    return found == all.end() ? std::nullopt : std::optional(*found);
}

RequestedConnections::Uses RequestedConnections::uses_of(const std::string& name) {
    Uses uses;
    std::set<std::string> users;
    std::set<ShardId> heard;
    const std::vector<NodeAnswer> answers = ask_nodes(Step::uses, name, list_patience);
    for (const NodeAnswer& node : answers) {
        bool has_it = false, is_current = false;
        std::vector<std::string> its;
        if (node.answer) MessageReader(node.answer.value())(has_it, is_current, its);
        if (has_it) uses.in_settings_of.push_back(node.node);
        uses.is_in_all_settings = uses.is_in_all_settings && has_it;
        if (!is_current) continue;
        heard.insert(node.shard);
        users.insert(its.begin(), its.end());
    }
    for (const NodeAnswer& node : answers)
        if (!heard.contains(node.shard))
            uses.is_complete = make_error(Errc::not_leader, "shard ", node.shard.value,
                                          " cannot say whether it uses the connection; try again when it is back");
    std::ranges::sort(uses.in_settings_of);
    uses.users.assign(users.begin(), users.end());
    return uses;
}

// Returns what the test has found.
Result<std::string> RequestedConnections::check_reachable(const ConnectionVersion& version, bool is_tested) const {
    connection::Connection made = TRY(files_.open(version));
    made.outbound = {parts_.settings.now()->settings.outbound_allow, *nodes_.get()};
    Result<std::string> found = is_tested ? parts_.test(made) : std::string();
    files_.remove_ca(version.id);
    return found;
}

Status RequestedConnections::hand_over(const ConnectionVersion& version, std::vector<std::string>& warnings) {
    std::size_t voters = 0, stored = 0;
    std::vector<std::string> failures;
    for (const NodeAnswer& node : ask_nodes(Step::store, version.encode(), node_patience)) {
        const std::size_t counts = node.shard == cluster::first_shard && node.is_voter ? 1 : 0;
        voters += counts;
        if (!node.answer) {
            failures.push_back(concat(node.node, ": ", node.answer.error().detail));
            continue;
        }
        stored += counts;
        if (!node.answer.value().empty())
            warnings.push_back(concat(node.node, " cannot use it: ", node.answer.value()));
    }
    if (2 * stored > voters) return {};
    ask_nodes(Step::discard, version.id, list_patience);
    return make_error(Errc::not_leader, "nothing was changed, because too few nodes have stored the connection (",
                      join_with(failures, "; "), ')');
}

Status RequestedConnections::log_record(Step step, const ConnectionRecord& record) const {
    if (!is_in_first_shard()) {
        std::string call;
        MessageWriter out(call);
        out(step);
        record_fields(out, record);
        TRY(parts_.shards->ask(cluster::first_shard, cluster::ShardCall::connections, call, log_record_patience));
        return {};
    }
    const apply::CatalogKind& kind = *apply::find_catalog_kind(apply::connection_kind);
    TRY(step == Step::put
            ? parts_.catalog.put_object(kind, record.name,
                                        {record.kind, record.address, record.hosts, record.version, record.author})
            : parts_.catalog.drop_object(kind, record.name));
    return {};
}

// Logs the record, audits the change, and waits until the nodes have applied it.
Status RequestedConnections::commit(const auth::Caller& by, Step step, const ConnectionRecord& record,
                                    const std::string& detail, std::vector<std::string>& warnings) {
    const char* const action = step == Step::put ? "set_connection" : "remove_connection";
    Status logged = log_record(step, record);
    if (!logged) {
        if (logged.error().code == Errc::timed_out)
            parts_.activity.note_change(by, action, record.name, "outcome unknown: " + detail);
        // After other errors the record may still be committed, so the files stay until they expire after an hour.
        if (logged.error().code == Errc::too_large) ask_nodes(Step::discard, record.version, list_patience);
        return logged;
    }
    parts_.activity.note_change(by, action, record.name, detail);
    parts_.activity.store();
    std::vector<std::string> behind;
    for (const NodeAnswer& node : ask_nodes(Step::look, {}, node_patience))
        if (!node.answer) behind.push_back(node.node);
    if (!behind.empty())
        warnings.push_back(join_with(behind, ", ") + " did not confirm, and will follow when back in the cluster");
    return {};
}

Result<http::ConnectionOutcome> RequestedConnections::set(const auth::Caller& by, const std::string& name,
                                                          const http::ConnectionWish& wish) {
    const ConnectionVersion version{os::random_secret(), name, {wish.url, wish.secret, wish.headers, wish.ca}};
    TRY(check_connection_name(name));
    const connection::Connection made = TRY(connection::requested_connection(name, version.request));
    const std::vector<os::HostPort> servers = TRY(connection::servers_of(made));
    const connection::Outbound outbound{parts_.settings.now()->settings.outbound_allow, *nodes_.get()};
    for (const os::HostPort& server : servers) {
        // A host name that does not resolve is accepted here. The test and each later connect check it again.
        const auto checked = connection::checked_addresses(outbound, server);
        if (checked || checked.error().code != Errc::forbidden) continue;
        refusals_.add();
        return checked.error();
    }
    const ConnectionRecord record{name, kind_name(made.kind), made.address(), hosts_text(servers), version.id, by.name};
    const std::optional<ConnectionRecord> old = TRY(current_record(name));
    Uses uses = uses_of(name);
    if (!uses.in_settings_of.empty()) return is_in_settings(name, uses.in_settings_of);
    if (old && old->kind != record.kind) {
        TRY(std::move(uses.is_complete));
        if (!uses.users.empty()) return is_in_use(name, uses.users, "it must stay of the kind " + old->kind);
    }
    http::ConnectionOutcome outcome{record.kind, record.address, old.has_value(), uses.users};
    outcome.found = TRY(check_reachable(version, wish.is_tested));
    if (wish.is_dry_run) return outcome;
    TRY(hand_over(version, outcome.warnings));
    const std::string before = old ? concat(", was ", old->kind, " at ", old->hosts) : "";
    TRY(commit(by, Step::put, record, concat(record.kind, " at ", record.hosts, before), outcome.warnings));
    return outcome;
}

Result<http::ConnectionOutcome> RequestedConnections::remove(const auth::Caller& by, const std::string& name) {
    const std::optional<ConnectionRecord> old = TRY(current_record(name));
    Uses uses = uses_of(name);
    if (!old && !uses.in_settings_of.empty()) return is_in_settings(name, uses.in_settings_of);
    if (!old) return make_error(Errc::not_found, "there is no connection named ", name);
    // If every node's settings have this name, they take precedence, so nothing uses the connection being removed.
    if (!uses.is_in_all_settings) {
        TRY(std::move(uses.is_complete));
        if (!uses.users.empty()) return is_in_use(name, uses.users, "it cannot be removed");
    }
    http::ConnectionOutcome outcome{old->kind, old->address, true};
    TRY(commit(by, Step::drop, *old, concat("was ", old->kind, " at ", old->hosts), outcome.warnings));
    return outcome;
}

}  // namespace weir::server
