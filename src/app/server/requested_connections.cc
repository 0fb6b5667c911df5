// A call between nodes is a Step byte and a payload. The table shows each payload and, after ->, the answer. Lists and
// records are encoded by base/message.h.
//
//   list                 -> all records                  store     a version's file -> why the node cannot use it
//   put, drop  a record                                  discard   a version
//   uses       a name    -> is it in the settings | is the catalog current | its users
//   fetch      versions  -> the files of some of them    look      (answers once the node has applied the records)
#include "server/requested_connections.h"

#include "alert/alerts.h"
#include "base/limits.h"
#include "base/message.h"
#include "base/text.h"
#include "connect/connectors.h"
#include "obs/log.h"
#include "os/thread.h"

#include <algorithm>
#include <future>
#include <utility>

namespace weir::server {
namespace {

using connection::ConnectionState;

constexpr std::chrono::milliseconds follow_catalog_every{250}, follow_first_shard_every{1'000};
constexpr std::int64_t fetch_versions_every_us = 1'000'000;
constexpr std::size_t fetched_versions_bytes_max = 32 * limits::kib;  // an answer may exceed this by one file

Status check_hosts_of(const connection::Connection& made, const connection::Outbound& outbound) {
    for (const os::HostPort& server : TRY(connection::servers_of(made)))
        TRY(connection::check_host(outbound, server));
    return {};
}

void add_node_address(std::vector<os::HostPort>& all, const std::string& text) {
    if (const Result<os::HostPort> address = os::parse_host_port(text)) all.push_back(address.value());
}

// Returns this node's listeners whose addresses are not reported to the other nodes.
std::vector<os::HostPort> untold_listeners(const Settings& settings) {
    std::vector<os::HostPort> all;
    if (settings.postgres.address) all.push_back(*settings.postgres.address);
    for (const tcp::Listener& listener : settings.tcp_listeners)
        all.push_back(listener.address);
    return all;
}

}  // namespace

connection::Connections merged_connections(const connection::Connections& of_settings,
                                           const std::vector<ConnectionRecord>& logged,
                                           const ConnectionFiles::Held& held, const connection::Outbound& outbound) {
    connection::Connections merged = of_settings;
    for (const ConnectionRecord& record : logged) {
        const auto list_as = [&](ConnectionState state, std::string why) {
            merged.unusable.push_back({record.name, record.kind, record.address, record.author, state, std::move(why)});
        };
        const auto file = held.find(record.version);
        if (of_settings.find(record.name) != nullptr) {
            list_as(ConnectionState::clash,
                    "the settings or `weir connection add` have the same name, and are used instead. Remove one of "
                    "the two");
        } else if (file == held.end()) {
            list_as(ConnectionState::missing,
                    concat("this node lacks its secret, which no backup has. Unless another node has it, enter the "
                           "connection again in the page, or with `weir connection set ",
                           record.name, '`'));
        } else if (const Status allowed = check_hosts_of(file->second, outbound); !allowed) {
            list_as(ConnectionState::not_allowed, allowed.error().detail);
        } else {
            connection::Connection& usable = merged.all.emplace_back(file->second);
            usable.outbound = outbound;
            usable.author = record.author;
        }
    }
    return merged;
}

RequestedConnections::RequestedConnections(Parts parts)
    : parts_(std::move(parts)),
      node_(parts_.settings.now()->settings.node_id),
      refusals_(parts_.metrics.counter("weir_outbound_refusals_total",
                                       "Requests to add a connection that were refused because of its host.")),
      files_(parts_.settings.now()->settings.data_dir, parts_.clock.monotonic_us()),
      held_(files_.held()) {
    nodes_.set(std::make_shared<const std::vector<os::HostPort>>(node_addresses()));
    parts_.metrics.on_scrape(
        "weir_outbound_connections", "Connections that were added by requests, by their state on this node.", false,
        [this] {
            const auto present = now();
            std::vector<obs::Metrics::Sample> samples;
            using enum ConnectionState;
            for (const ConnectionState state : {ready, missing, not_allowed, clash}) {
                const auto count = state == ready
                                       ? std::ranges::count(present->all, true, &connection::Connection::is_requested)
                                       : std::ranges::count(present->unusable, state, &connection::Unusable::state);
                samples.push_back({{{"state", std::string(enum_name(state))}}, static_cast<double>(count)});
            }
            return samples;
        });
}

void RequestedConnections::start(cluster::CallThreads& threads, std::vector<os::HostPort> listening) {
    listening_ = std::move(listening);
    nodes_.set(std::make_shared<const std::vector<os::HostPort>>(node_addresses()));
    threads.serve(cluster::ShardCall::connections, [this](std::string_view call) { return answer(call); });
    if (parts_.shards != nullptr) {
        parts_.shards->handle(cluster::ShardCall::connection_files,
                              [this](const std::string&, std::string call, const cluster::Shards::Done& reply) {
                                  wishes_.post({std::move(call), reply});
                              });
    }
    thread_ = os::start_thread("weir-secrets", [this] { run(); });
}

void RequestedConnections::stop() {
    if (!thread_.joinable()) return;
    if (parts_.shards != nullptr) parts_.shards->handle(cluster::ShardCall::connection_files, nullptr);
    wishes_.close();
    thread_.join();
}

// In shard 0 the records come straight from the catalog, so no connector starts before its connection is known.
std::shared_ptr<const connection::Connections> RequestedConnections::now() const {
    Merged next{parts_.settings.now(), records(), held_.get(), nodes_.get(), {}};
    const Settings& settings = next.settings->settings;
    if (next.records.empty()) return settings.connections;
    auto merged = merged_.get();
    if (merged == nullptr || merged->settings != next.settings || merged->records != next.records ||
        merged->held != next.held || merged->nodes != next.nodes) {
        next.connections =
            merged_connections(*settings.connections, next.records, *next.held, {settings.outbound_allow, *next.nodes});
        merged = std::make_shared<const Merged>(std::move(next));
        merged_.set(merged);
    }
    return {merged, &merged->connections};
}

std::vector<std::string> RequestedConnections::names() const {
    const auto present = now();
    std::vector<std::string> all;
    all.reserve(present->all.size());
    for (const connection::Connection& one : present->all)
        all.push_back(one.name);
    for (const connection::Unusable& one : present->unusable)
        if (one.state != ConnectionState::clash) all.push_back(one.name);
    return all;
}

RequestedConnections::Records RequestedConnections::records() const {
    if (!is_in_first_shard()) return *fetched_.get();
    Records all;
    const auto present = parts_.catalog.snapshot();
    for (const auto& [name, object] :
         apply::objects_of(*present->objects, *apply::find_catalog_kind(apply::connection_kind))) {
        const apply::ObjectBody& body = object->body;
        all.push_back({std::string(name), body.at(0), body.at(1), body.at(2), body.at(3), body.at(4)});
    }
    return all;
}

Result<RequestedConnections::Records> RequestedConnections::current_records() const {
    if (is_in_first_shard()) {
        shard::Handle& home = parts_.catalog.home();
        if (!home.ready()) return home.not_ready();
        if (!TRY(home.catch_up(catch_up_patience))) return Error{Errc::recovering, "this node is catching up"};
        return records();
    }
    const Result<std::string> bytes = parts_.shards->ask(cluster::first_shard, cluster::ShardCall::connections,
                                                         {static_cast<char>(Step::list)}, list_patience);
    if (!bytes) return cluster::failed_in(cluster::first_shard, bytes.error());
    Records all;
    MessageReader in(bytes.value());
    in.list(all, [&in](ConnectionRecord& one) { record_fields(in, one); });
    if (!in.ok()) return Error{Errc::corrupt, "shard 0's list of connections cannot be read"};
    return all;
}

Result<std::string> RequestedConnections::answer(std::string_view call) const {
    MessageReader in(call);
    const auto step = static_cast<Step>(in.u8());
    std::string bytes;
    MessageWriter out(bytes);
    if (step == Step::uses) return answer_uses(std::string(call.substr(1)));
    if (step == Step::fetch) {
        std::vector<std::string> versions;
        in(versions);
        for (const std::string& version : versions)
            if (bytes.size() < fetched_versions_bytes_max)
                if (const Result<std::string> file = files_.read(version)) out(file.value());
        return bytes;
    }
    if (step == Step::list && in.ok() && is_in_first_shard()) {
        out.list(TRY(current_records()), [&out](const ConnectionRecord& one) { record_fields(out, one); });
        return bytes;
    }
    ConnectionRecord record;
    record_fields(in, record);
    if (!in.ok() || !is_in_first_shard() || (step != Step::put && step != Step::drop))
        return Error{Errc::corrupt, "another node's call about connections cannot be read"};
    TRY(log_record(step, record));
    return bytes;
}

Result<std::string> RequestedConnections::answer_uses(const std::string& name) const {
    shard::Handle& home = parts_.catalog.home();
    const Result<bool> is_current = home.ready() ? home.catch_up(catch_up_patience) : false;
    const auto loaded = parts_.settings.now();
    const auto present = parts_.catalog.snapshot();
    std::vector<std::string> users;
    if (loaded->settings.alerts.to == name) users.emplace_back("alerts.to");
    for (const auto& [id, object] : *present->objects)
        if (connect::connection_of_object(id.first, object->body) == name ||
            alert::connection_of_object(id.first, object->body) == name)
            users.push_back(id.second);
    std::string bytes;
    MessageWriter out(bytes);
    out(loaded->settings.connections->find(name) != nullptr, is_current && is_current.value(), users);
    return bytes;
}

std::vector<RequestedConnections::NodeAnswer> RequestedConnections::ask_nodes(Step step, const std::string& bytes,
                                                                              std::chrono::milliseconds patience) {
    const std::string call = static_cast<char>(step) + bytes;
    const bool is_for_thread = step >= Step::store;
    const Error silent{Errc::not_leader, "it does not answer"};
    std::vector<NodeAnswer> all;
    std::vector<std::future<Result<std::string>>> awaited;
    const auto expect = [&](NodeAnswer node) -> cluster::Shards::Done {
        const auto told = std::make_shared<std::promise<Result<std::string>>>();
        all.push_back(std::move(node));
        awaited.push_back(told->get_future());
        return [told](Result<std::string> done) { told->set_value(std::move(done)); };
    };
    NodeAnswer own{node_, parts_.catalog.home().id(), parts_.shards == nullptr, silent};
    const auto states = parts_.shards != nullptr ? parts_.shards->states() : nullptr;
    for (std::size_t i = 0; states && i < states->size(); ++i) {
        for (const cluster::NodeState& node : (*states)[i].cluster.nodes) {
            if (node.name == node_) {
                own.is_voter = node.is_voter;
                continue;
            }
            cluster::Shards::Done done = expect({node.name, (*states)[i].id, node.is_voter, silent});
            if (node.role == cluster::NodeRole::away)
                done(silent);
            else
                parts_.shards->call(
                    node.name, is_for_thread ? cluster::ShardCall::connection_files : cluster::ShardCall::connections,
                    call, patience, std::move(done));
        }
    }
    const cluster::Shards::Done done = expect(std::move(own));
    if (!is_for_thread)
        done(answer(call));
    else if (!wishes_.post({call, done}))
        done(Error{Errc::shutting_down, "this node is shutting down"});
    for (std::size_t i = 0; i < all.size(); ++i)
        if (awaited[i].wait_for(patience) == std::future_status::ready) all[i].answer = awaited[i].get();
    return all;
}

void RequestedConnections::run() {
    std::optional<std::vector<std::string>> told;
    for (bool is_last = false; !is_last;) {
        is_last = wishes_.closed();
        std::vector<Wish> wishes, looks;
        wishes_.drain(wishes);
        for (Wish& one : wishes) {
            if (one.call == std::string{static_cast<char>(Step::look)})
                looks.push_back(std::move(one));
            else
                one.done(carry_out(one.call));
        }
        if (std::vector<os::HostPort> addresses = node_addresses(); addresses != *nodes_.get())
            nodes_.set(std::make_shared<const std::vector<os::HostPort>>(std::move(addresses)));
        const Status followed =
            is_last ? Error{Errc::shutting_down, "this node is shutting down"} : follow(!looks.empty());
        held_.set(files_.held());
        for (const Wish& one : looks)
            one.done(followed ? Result<std::string>(std::string()) : followed.error());
        if (std::vector<std::string> present = names(); present != told) parts_.on_names(*(told = std::move(present)));
        wishes_.wait_for(is_in_first_shard() || !has_listed_ ? follow_catalog_every : follow_first_shard_every);
    }
}

Result<std::string> RequestedConnections::carry_out(std::string_view call) {
    MessageReader in(call);
    const auto step = static_cast<Step>(in.u8());
    if (step != Step::store && step != Step::discard)
        return Error{Errc::corrupt, "another node's call about the files of connections cannot be read"};
    call.remove_prefix(1);
    if (step == Step::discard) {
        files_.discard(std::string(call));
        return std::string();
    }
    TRY(files_.store(call, parts_.clock.monotonic_us()));
    held_.set(files_.held());  // before the record can name it
    const Status allowed = check_hosts_of(files_.held()->at(TRY(ConnectionVersion::decode(call)).id),
                                          {parts_.settings.now()->settings.outbound_allow});
    return allowed ? std::string() : allowed.error().detail;
}

// Brings this node's files in line with the records. After an error, the last known records stay in force.
Status RequestedConnections::follow(bool is_asked) {
    const auto versions_of = [](const Records& all) {
        std::set<std::string> versions;
        for (const ConnectionRecord& one : all)
            versions.insert(one.version);
        return versions;
    };
    const std::int64_t now_us = parts_.clock.monotonic_us();
    if (is_in_first_shard() && !parts_.catalog.home().ready()) return parts_.catalog.home().not_ready();
    Records known = records();
    const bool is_unused = has_listed_ && known.empty() && parts_.settings.now()->settings.outbound_allow.empty();
    const bool polls = !is_in_first_shard() && !is_unused;
    if (!files_.compare(versions_of(known), now_us).empty() || is_asked || polls) {
        known = TRY(current_records());
        has_listed_ = true;
        fetched_.set(std::make_shared<const Records>(known));
        for (const std::string& version : files_.compare(versions_of(known), now_us))
            files_.remove(version);
    }
    std::vector<std::string> lacking;
    for (const ConnectionRecord& one : known)
        if (!files_.held()->contains(one.version)) lacking.push_back(one.version);
    if (!lacking.empty() && (is_asked || now_us >= next_fetch_us_)) fetch(lacking);
    return {};
}

void RequestedConnections::fetch(const std::vector<std::string>& versions) {
    const std::int64_t now_us = parts_.clock.monotonic_us();
    next_fetch_us_ = now_us + fetch_versions_every_us;
    std::string call;
    MessageWriter out(call);
    out(versions);
    for (const NodeAnswer& node : ask_nodes(Step::fetch, call, list_patience)) {
        if (!node.answer) continue;
        // A version that cannot be stored stays missing, which the alert sys.connection_unusable reports.
        for (MessageReader in(node.answer.value()); !in.at_end();)
            (void)files_.store(in.bytes(), now_us);
    }
}

// Returns the addresses of the cluster's own listeners. The list is sorted, because any change to it restarts the
// connectors that use a connection added through the API.
std::vector<os::HostPort> RequestedConnections::node_addresses() {
    const auto loaded = parts_.settings.now();
    const Settings& settings = loaded->settings;
    const std::vector<os::HostPort> untold = untold_listeners(settings);
    std::vector<os::HostPort> all = listening_;
    all.insert(all.end(), untold.begin(), untold.end());
    add_node_address(all, settings.http_listen);
    if (settings.kafka.address) all.push_back(*settings.kafka.address);
    if (parts_.shards != nullptr) {
        add_node_address(all, settings.peer_listen);
        std::vector<cluster::Member> members = settings.cluster_nodes.all();
        const auto directory = parts_.shards->directory();
        for (const cluster::ShardRecord& shard : directory->shards)
            members.insert(members.end(), shard.nodes.all().begin(), shard.nodes.all().end());
        for (const cluster::Member& member : members) {
            all.push_back(member.address);
            for (const os::HostPort& own : untold)  // nodes usually have the same settings
                if (!os::is_loopback(own.host)) all.push_back({member.address.host, own.port});
        }
    }
    if (parts_.shards != nullptr && !listening_.empty()) {
        const auto states = parts_.shards->states();
        std::map<std::string, std::vector<os::HostPort>> next;
        for (const cluster::ShardState& shard : *states) {
            for (const cluster::NodeState& node : shard.cluster.nodes) {
                std::vector<os::HostPort>& its = next[node.name];
                add_node_address(its, node.address);
                add_node_address(its, node.kafka);
                if (its.empty() || node.role == cluster::NodeRole::away) its = addresses_[node.name];
                all.insert(all.end(), its.begin(), its.end());
            }
        }
        addresses_ = std::move(next);
    }
    std::ranges::sort(all, {}, &os::HostPort::text);
    all.erase(std::unique(all.begin(), all.end()), all.end());
    return all;
}

}  // namespace weir::server
