#include "server/node.h"

#include "alert/alerts.h"
#include "base/limits.h"
#include "connect/connectors.h"
#include "http/starting_server.h"
#include "obs/log.h"
#include "os/address.h"
#include "os/clock.h"
#include "os/heap.h"
#include "os/process.h"
#include "os/usage.h"
#include "server/cluster_metrics.h"
#include "server/compaction.h"
#include "server/identity.h"
#include "server/server_tables.h"
#include "server/stream_metrics.h"
#include "shard/copy.h"
#include "store/database.h"
#include "tls/context.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdio>
#include <string_view>
#include <unistd.h>
#include <utility>

namespace weir::server {
namespace {

constexpr std::int64_t drain_ms = 5'000;
constexpr std::uint64_t tail_worker_bytes = 256ull << 20;
constexpr std::uint64_t open_files_wanted = 16'384;  // connections_max and some thousand of the log
constexpr std::uint64_t open_files_min = 64;         // fewer are gone with the first clients, and the log with them
constexpr std::uint64_t other_files = 128;           // databases, dedup runs, workers

// What the machine says of this process and its disk.
void register_machine(obs::Metrics& metrics, os::Disk& disk, const std::string& data_dir) {
    const auto one = [&metrics](const char* name, const char* help, bool is_counter, auto read) {
        metrics.on_scrape(name, help, is_counter, [read] {
            return std::vector<obs::Metrics::Sample>{{{}, static_cast<double>(read())}};
        });
    };
    one("process_resident_memory_bytes", "Resident memory of the server process, without its query workers.", false,
        [] { return os::usage_of_this_process().resident_bytes; });
    one("process_cpu_seconds_total", "User and system CPU time of the server process.", true,
        [] { return static_cast<double>(os::usage_of_this_process().cpu_us) / 1e6; });
    one("weir_disk_free_bytes", "Free space on the disk of the data directory.", false, [&disk, data_dir] {
        const auto free_bytes = disk.free_bytes(data_dir);
        return free_bytes ? static_cast<double>(free_bytes.value()) : std::nan("");
    });
}

alert::Reloadable alert_settings(const Settings& settings) {
    const Settings::Alerts& said = settings.alerts;
    alert::Reloadable now{
        {said.to, said.every_ms, said.lag_ms, said.silent_after_ms}, settings.connections, settings.door.label};
    if (settings.door.tls) now.certificate_expires_ms = settings.door.tls->certificate().valid_until_ms;
    return now;
}

// No client can connect to 0.0.0.0, so the status shows this host instead. "": it shows the address as it is.
std::string shown_host(const Settings& settings) {
    const Result<os::HostPort> bound = os::parse_host_port(settings.http_listen);
    if (!bound || (bound.value().host != "0.0.0.0" && bound.value().host != "::")) return {};
    if (settings.is_clustered()) {
        if (settings.cluster_advertise) return settings.cluster_advertise->host;
        return settings.cluster_nodes.find(settings.node_id)->address.host;
    }
    std::array<char, 256> name{};
    return ::gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "";
}

std::string with_host(const std::string& address, const std::string& host) {
    const Result<os::HostPort> bound = os::parse_host_port(address);
    return bound && !host.empty() ? os::HostPort{host, bound.value().port}.text() : address;
}

http::AccessRules allowing_host(http::AccessRules rules, const std::string& host) {
    if (!host.empty()) rules.hosts.push_back(host);
    return rules;
}

}  // namespace

Result<std::unique_ptr<Node>> Node::start(const LoadedSettings& loaded, ReadSettings read_again,
                                          const Starting& starting, const std::function<bool()>& is_reload_due) {
    const Settings& settings = loaded.settings;
    os::begin_heap();
    const std::uint64_t files = os::raise_open_files();
    if (files > 0 && files < open_files_min)
        return Error{Errc::unsupported, "this process may have " + std::to_string(files) + " files open and needs " +
                                            std::to_string(open_files_min) + " at least: ulimit -n 65536"};
    if (files < open_files_wanted) {
        obs::log(obs::Level::warning, "few_open_files",
                 {{"limit", std::to_string(files)},
                  {"wanted", std::to_string(open_files_wanted)},
                  {"try", "ulimit -n 65536"}});
    }
    const std::uint64_t log_files = std::clamp<std::uint64_t>(files / 8, 32, 8'192);
    auto node = std::unique_ptr<Node>(new Node(loaded));
    node->disk_ = os::make_real_disk();
    TRY(node->disk_->make_dirs(settings.data_dir));
    node->lock_ = std::make_unique<os::DirLock>(TRY(os::DirLock::take(settings.data_dir)));
    if (TRY(has_only_identity(*node->disk_, settings.data_dir))) {
        obs::log(obs::Level::warning, "data_missing",
                 {{"data", settings.data_dir},
                  {"what", "weir.identity is there, wal and shards are not: this node begins without events"},
                  {"try", "if it had any, stop it and restore the folder from a backup"}});
    }
    if (TRY(is_half_restored(*node->disk_, settings.data_dir)))
        return Error{Errc::conflict,
                     "a restore to " + settings.data_dir + " was interrupted: run `weir backup restore` again"};
    Identity identity = TRY(load_identity(*node->disk_, settings.data_dir));
    node->catalog_ = catalog::LocalCatalog::make(settings.undeclared_streams);
    std::unique_ptr<http::StartingServer> waiting;
    if (settings.is_clustered()) {
        // If the port is taken, the HTTP server reports that below.
        if (auto opened = http::StartingServer::open(settings.http_listen, settings.door, node->clock_))
            waiting = std::move(opened).value();
        Starting told = starting;
        told.waits_for = [&](const std::string& what) {
            if (waiting) waiting->set_reason("waiting: " + what);
            starting.waits_for(what);
        };
        node->member_ = TRY(ClusterMember::take(settings, identity, *node->disk_, node->clock_, *node->catalog_, told));
        if (waiting) waiting->set_reason("this node is opening its data");
        identity = node->member_->identity();
    } else if (!identity.cluster_id.empty()) {
        return Error{Errc::conflict, settings.data_dir +
                                         " belongs to a cluster: start this node with its --node-id and --cluster. To "
                                         "make a single node of it, run `weir backup create` and restore that backup"};
    }
    Clock& clock = node->member_ ? node->member_->agreed_clock() : node->clock_;
    const std::uint64_t hash_seed = identity.hash_seed;
    node->metrics_ = std::make_unique<obs::Metrics>();
    node->activity_ = std::make_unique<auth::Activity>(clock);
    register_key_metrics(*node->metrics_, *node->activity_);
    register_machine(*node->metrics_, *node->disk_, settings.data_dir);
    node->history_ = std::make_unique<obs::History>(*node->metrics_, obs::node_series());

    query::PoolOptions pool;
    pool.shard_dir = shard::shard_dir(settings.data_dir, identity.shard);
    pool.fingerprint_key = {hash_seed};
    // Told where its door listens once that is open.
    const auto self = std::make_shared<cluster::NodeState>();
    *self = {.name = settings.node_id,
             .address = {},
             .role = "leader",
             .version = WEIR_VERSION,
             .started_at_ms = clock.wall_ms(),
             .sqlite = store::Database::engine_version()};
    const cluster::ReadState state = [n = node.get(), self, holds = settings.hold_format] {
        if (n->member_) return *n->member_->controller().state();
        cluster::ClusterState alone{self->name, {*self}};
        alone.nodes[0].shard = n->shard_->id();
        alone.nodes[0].applied = n->shard_->visible().value;
        alone.format = alone.nodes[0].format = n->shard_->format();
        if (holds && alone.format < format_newest) alone.format_waits_for = "storage.hold_format is set";
        return alone;
    };
    cluster::ShardSet* const shards = node->member_ ? &node->member_->shards() : nullptr;
    const cluster::ReadShards shard_states = [shards, state, &names = *node->catalog_] {
        if (shards != nullptr) return *shards->states();
        cluster::ShardState alone{names.home().id(), "ready"};
        alone.cluster = state();
        alone.count(*names.snapshot());
        return std::vector{alone};
    };
    pool.workers_max = http::ServerOptions().pool_threads;  // who may run is decided at the door
    pool.server_tables = {config_table([&now = node->settings_] { return now.now()->effective; }),
                          nodes_table(shard_states),
                          shards_table(shard_states),
                          metrics_table(*node->metrics_),
                          history_table(*node->history_, clock, last_hour),
                          history_table(*node->history_, clock, last_day)};
    const auto connections = [&now = node->settings_] { return now.now()->settings.connections; };
    const connect::Parts connector_parts{*node->catalog_,
                                         node->feed_,
                                         *node->metrics_,
                                         *node->disk_,
                                         clock,
                                         connections,
                                         settings.node_id,
                                         std::make_shared<connect::MemoryBudget>(settings.memory_bytes / 4)};
    for (query::ServerTable& table : connect::connector_tables(connector_parts))
        pool.server_tables.push_back(std::move(table));
    pool.server_tables.push_back(alert::Alerts::table([n = node.get()]() -> const auto& { return *n->alerts_; }));
    pool.server_tables.push_back(list_table(pool.server_tables));
    pool.on_damaged_column_file = [n = node.get()] { n->compactor_->check_column_files(); };
    node->queries_ = query::Pool::make(pool);
    pool.workers_max = 1;
    node->own_queries_ = query::Pool::make(pool);
    node->alert_queries_ = query::Pool::make(pool);
    pool.server_tables.clear();
    pool.worker_memory_bytes = tail_worker_bytes;
    node->tail_queries_ = query::Pool::make(pool);

    const std::size_t memory_bytes = settings.watched_memory_bytes();
    shard::LocalShardOptions shard;
    shard.hold_readers = [pools = std::array{node->queries_.get(), node->own_queries_.get(), node->tail_queries_.get(),
                                             node->alert_queries_.get()}](bool on) {
        for (query::Pool* each : pools)
            each->hold(on);
    };
    shard.shard = identity.shard;
    shard.data_dir = settings.data_dir;
    shard.dedup_memory = settings.dedup_memory_bytes;
    shard.views_cache_bytes = settings.memory_bytes / 16 * 3;
    shard.memory_bytes = memory_bytes;
    shard.apply_lag_bytes = settings.apply_lag_bytes;
    shard.wal.wal_bytes = settings.wal_bytes;
    shard.log_files_max = log_files;
    shard.incarnation = incarnation_of(identity);
    shard.seed = os::random_u64();
    shard.fingerprint_key = {hash_seed};
    shard.raises_format = !node->member_ && !settings.hold_format;
    if (identity.format < format_newest) {
        shard.before_format = [&disk = *node->disk_, dir = settings.data_dir](Format format) -> Status {
            Identity stored = TRY(load_identity(disk, dir));  // it may have entered a cluster since
            return allow_format(disk, dir, format, stored);
        };
    }
    if (node->member_) node->member_->set_up(shard, starting.may_repair);
    auto* catalog = node->catalog_.get();
    node->shard_ =
        TRY(shard::LocalShard::open(std::move(shard), *node->disk_, clock, *node->metrics_,
                                    [catalog, shards](std::shared_ptr<const apply::Definitions> definitions) {
                                        if (shards != nullptr) shards->on_definitions(definitions);
                                        catalog->on_definitions(std::move(definitions));
                                    }));
    if (node->member_) node->member_->attach(*node->shard_);
    catalog->attach(node->member_ ? node->member_->port() : *node->shard_);
    node->compactor_ = start_compactor(*node->shard_, *node->disk_, node->clock_, *node->metrics_);
    node->shard_->start();
    register_stream_metrics(*node->metrics_, catalog->home(), node->clock_);
    register_group_metrics(*node->metrics_, *node->shard_, node->clock_);

    node->short_reads_ = query::ShortReads::make(pool.shard_dir, *node->disk_, clock);
    http::ServerOptions http;
    http.listen = settings.http_listen;
    if (waiting) http.socket = waiting->hand_over();
    if (is_reload_due()) (void)reload_settings(node->settings_, read_again);  // after a mistake, the old ones stay
    const std::string host = shown_host(settings);
    http.rules = allowing_host(node->settings_.now()->settings.door, host);
    http.memory.memory_bytes = memory_bytes;
    http.undeclared_streams = settings.undeclared_streams;
    http.node_id = settings.node_id;
    http.version = WEIR_VERSION;
    http.cluster_state = state;
    http.shards = shards;
    if (shards != nullptr) http.cluster_command = [shards](const auto& command) { return shards->run(command); };
    // Clients can take what is left, and no file that the log needs.
    http.connections_max =
        std::clamp<std::uint64_t>(files - std::min(files, log_files + other_files), 16, limits::connections_max);
    http.reload = [n = node.get()] { return n->reloader_->reload(); };
    node->connectors_ = std::make_shared<connect::Connectors>(connector_parts, *node->shard_);
    http.change_connector = [&all = *node->connectors_](const sql::ChangeConnector& change) {
        return all.change(change);
    };
    http.change_alert = [n = node.get()](const sql::ChangeAlert& change, const auth::Caller& caller) {
        return n->alerts_->change(change, caller);
    };
    http.load_table = std::bind_front(&connect::Connectors::load_table, node->connectors_.get());
    http.test_connection = [&all = *node->connectors_](const std::string& name) { return all.test(name); };
    auth::Activity& activity = *node->activity_;
    activity.set_audits_reads(node->settings_.now()->settings.audits_reads);
    node->activity_writer_ = std::make_unique<ActivityWriter>(activity, *node->catalog_, clock, settings.node_id);
    if (!settings.traces_to.empty()) {
        node->tracer_ = std::make_unique<Tracer>(node->settings_, *node->metrics_, clock);
        http.on_trace = [&tracer = *node->tracer_](http::IngestTrace&& trace) { tracer.add(std::move(trace)); };
        http.trace_one_in = settings.traces_one_in;
    }
    node->tcp_ = TRY(
        open_tcp_server(settings, http, {*node->catalog_, *node->metrics_, clock, shards}, node->ledger_, activity));
    node->kafka_ = TRY(open_kafka_server(
        settings, http, {*node->catalog_, *node->metrics_, *node->disk_, clock, node->feed_, node->ledger_, &activity},
        *node->shard_, node->member_.get()));
    node->http_ =
        TRY(http::Server::open(http, {*node->catalog_, *node->queries_, *node->metrics_, *node->disk_, clock,
                                      node->tail_queries_.get(), node->history_.get(), node->own_queries_.get(),
                                      node->short_reads_.get(), &node->ledger_, &node->feed_, &activity}));
    node->reloader_ = std::make_unique<Reloader>(node->settings_, activity, std::move(read_again),
                                                 [n = node.get(), host](http::AccessRules rules) {
                                                     if (n->tcp_) n->tcp_->set_certificate(rules.tls);
                                                     if (n->kafka_) n->kafka_->change(rules.keys, rules.tls);
                                                     n->http_->change(allowing_host(std::move(rules), host));
                                                 });
    self->address = with_host(node->http_->address(), host);
    node->alerts_ = std::make_shared<alert::Alerts>(alert::Parts{
        node->http_->statements(), *node->alert_queries_, *node->shard_, node->feed_, *node->metrics_, *node->disk_,
        settings.node_id, state, [&now = node->settings_] { return alert_settings(now.now()->settings); },
        connect::connector_tables(connector_parts)});
    register_cluster_metrics(*node->metrics_, settings.node_id, state);
    register_cluster_events(*node->metrics_, *node->shard_, shards);
    register_shard_states(*node->metrics_, shard_states);
    if (node->member_) {
        node->member_->controller().set_http(node->http_->address());
        TRY(node->member_->announce());
    }
    node->http_->start();
    if (node->tcp_) node->tcp_->start();
    if (node->kafka_) node->kafka_->start();
    node->alerts_->start();
    node->sampler_ = std::make_unique<Sampler>(*node->history_, clock);
    return node;
}

Node::~Node() {
    sampler_.reset();
    if (alerts_) alerts_->stop();
    if (connectors_) connectors_->stop();
    if (compactor_) compactor_->stop();
    if (member_) member_->controller().step_down();  // first, so that clients of the other nodes wait for no election
    if (tcp_) tcp_->stop(drain_ms);
    if (kafka_) kafka_->stop(drain_ms);
    if (http_) http_->stop(drain_ms);
    tracer_.reset();
    if (activity_writer_) activity_writer_->stop();
    for (query::Pool* pool : {queries_.get(), own_queries_.get(), tail_queries_.get(), alert_queries_.get()})
        if (pool != nullptr) pool->stop();
    if (member_) member_->stop();
    if (shard_) shard_->stop();
    if (member_) member_->close();
}

}  // namespace weir::server
