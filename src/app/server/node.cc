#include "server/node.h"

#include "alert/alerts.h"
#include "base/check.h"
#include "base/limits.h"
#include "catalog/trial.h"
#include "cluster/token_secrets.h"
#include "connect/archiver.h"
#include "connect/connectors.h"
#include "connect/source_faults.h"
#include "http/starting_server.h"
#include "intake/lines.h"
#include "login/keyring.h"
#include "obs/log.h"
#include "os/address.h"
#include "os/clock.h"
#include "os/heap.h"
#include "os/priority.h"
#include "os/process.h"
#include "record/time.h"
#include "server/data_directory.h"
#include "server/first_key.h"
#include "server/format_gate.h"
#include "server/health_table.h"
#include "server/identity.h"
#include "server/protected_table.h"
#include "server/requested_connections.h"
#include "server/resume.h"
#include "server/root_key.h"
#include "server/server_tables.h"
#include "shard/copy.h"
#include "statement/other_shards.h"
#include "statement/outdated_sql.h"
#include "statement/refresher.h"
#include "statement/schemas.h"
#include "statement/sink_state.h"
#include "store/database.h"
#include "tls/context.h"

#include <algorithm>
#include <array>
#include <optional>
#include <unistd.h>
#include <utility>

namespace weir::server {
namespace {

constexpr std::int64_t drain_ms = 5'000;
constexpr std::int64_t quiet_wait_us = 1'000'000;  // for the format. A shorter wait is part of an ordinary start
constexpr std::size_t shard_call_threads = 5;
constexpr std::uint64_t tail_worker_bytes = 256ull << 20;
constexpr std::uint64_t open_files_wanted = 16'384;  // connections_max and some thousand of the log
constexpr std::uint64_t open_files_min = 64;         // fewer are gone with the first clients, and the log with them
constexpr std::uint64_t other_files = 128;           // databases, dedup runs, workers

// Null: queries do not spill.
std::shared_ptr<query::SpillBudget> make_spill_budget(obs::Metrics& metrics, const Settings& settings) {
    auto budget = std::make_shared<query::SpillBudget>();
    budget->dir = settings.data_dir;
    budget->bytes_max = settings.query_spill_bytes;
    register_spill_metrics(metrics, budget);
    return budget->bytes_max > 0 ? budget : nullptr;
}

// All arguments outlive the result, which outlives every scrape.
std::unique_ptr<query::Compactor> start_compactor(const shard::LocalShard& shard, const catalog::Catalog& catalog,
                                                  std::uint64_t memory_bytes, os::Disk& disk, Clock& clock,
                                                  obs::Metrics& metrics) {
    query::CompactorOptions options;
    options.shard_dir = shard.data_dir();
    // They need more CPU time than ingest itself, but give way to it. Each may take 64 MiB.
    const std::size_t cores =
        std::max<std::size_t>(os::usable_cores() / 2, std::min<std::size_t>(os::usable_cores(), 2));
    options.threads = std::clamp<std::size_t>(memory_bytes / (256 * limits::mib), 1, cores);
    options.shard = [&shard, &catalog] {
        const bool has_time = shard.can_read() && shard.backlog_bytes() < limits::apply_queue_bytes_max / 2;
        return query::CompactorOptions::Shard{has_time, shard.visible(), shard.checkpointed(),
                                              shard.plain_logged_bytes(), catalog.snapshot()};
    };
    auto compactor = query::Compactor::make(std::move(options), disk, clock);
    register_compactor_metrics(metrics, compactor->counters());
    compactor->start();
    return compactor;
}

alert::Reloadable alert_settings(const Settings& settings, const login::InForce& keys,
                                 const RequestedConnections& connections) {
    const Settings::Alerts& said = settings.alerts;
    alert::Reloadable now{
        {said.to, said.every_ms, said.lag_ms, said.silent_after_ms}, connections.now(), settings.door.label};
    now.public_url = said.public_url;
    if (settings.door.tls) now.certificate_expires_ms = settings.door.tls->certificate().valid_until_ms;
    for (const login::Listed& one : keys.listed) {
        if (one.origin == "catalog" && one.expires_at_ms != 0)
            now.expiring_keys.push_back({one.key.name, one.created_at_ms, one.expires_at_ms});
        if (one.as_public && one.state == login::KeyState::active) now.public_keys.push_back(one.key);
    }
    return now;
}

auth::ExpiredKeys expired_keys_of(const login::InForce& keys) {
    auth::ExpiredKeys expired;
    for (const login::Listed& one : keys.listed)
        if (one.state == login::KeyState::expired)
            expired.push_back({one.key.name, one.key.sha256, record::format_rfc3339(one.expires_at_ms)});
    return expired;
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

Status check_not_falling_open(os::Disk& disk, const Settings& settings) {
    if (!settings.door.keys.empty() || settings.auth_mode == AuthMode::none ||
        !TRY(disk.exists(stored_keys_file(settings.data_dir))))
        return {};
    return make_error(Errc::conflict, settings.data_dir,
                      " has stored API keys, but the settings have no key, so anybody could read and "
                      "drop everything: start with the settings that have your admin key, or set "
                      "auth.mode = \"none\" if you want that");
}

Status note_stored_keys(os::Disk& disk, const Settings& settings, const login::InForce& now) {
    if (now.keys.empty() || std::ranges::count(now.listed, "catalog", &login::Listed::origin) == 0 ||
        TRY(disk.exists(stored_keys_file(settings.data_dir))))
        return {};
    return os::replace_file(disk, stored_keys_file(settings.data_dir), "");
}

}  // namespace

// What the steps of start() hand on to each other.
struct Node::Opening {
    const Settings& settings;
    const Starting& starting;
    std::uint64_t files = 0, log_files = 0;  // that may be open
    Identity identity = {};
    std::unique_ptr<http::StartingServer> waiting = {};  // has the HTTP port until the door opens, if the node waits

    void answer_with(const std::string& reason, Clock& clock) {
        // If the port is taken, the HTTP server reports that later.
        if (!waiting)
            if (auto opened = http::StartingServer::open(settings.http_listen, settings.door, clock))
                waiting = std::move(opened).value();
        if (waiting) waiting->set_reason(reason);
    }
};

Node::Node(const LoadedSettings& loaded, Clock* test_clock)
    : settings_(loaded), clock_(test_clock != nullptr ? *test_clock : real_clock_) {}

Result<std::unique_ptr<Node>> Node::start(const LoadedSettings& loaded, ReadSettings read_again,
                                          const Starting& starting, const std::function<bool()>& is_reload_due,
                                          Clock* test_clock) {
    os::begin_heap();
    const std::uint64_t files = os::raise_open_files();
    if (files > 0 && files < open_files_min)
        return make_error(Errc::unsupported, "this process may have ", files, " files open and needs ", open_files_min,
                          " at least: ulimit -n 65536");
    if (files < open_files_wanted) {
        obs::log(obs::Level::warning, "few_open_files",
                 {{"limit", std::to_string(files)},
                  {"wanted", std::to_string(open_files_wanted)},
                  {"try", "ulimit -n 65536"}});
    }
    auto node = std::unique_ptr<Node>(new Node(loaded, test_clock));
    Opening opening{loaded.settings, starting, files, std::clamp<std::uint64_t>(files / 8, 32, 8'192)};
    TRY(node->open_directory(opening));
    node->make_metrics(opening);
    node->make_pools(opening);
    TRY(node->open_shard(opening));
    TRY(node->wait_for_format(opening));
    if (is_reload_due()) (void)reload_settings(node->settings_, read_again);  // after a mistake, the old ones stay
    node->make_services(opening);
    TRY(node->open_doors(opening));
    node->reloader_ = std::make_unique<Reloader>(node->settings_, *node->activity_, std::move(read_again),
                                                 [n = node.get()] { n->keyring_->reload(); });
    TRY(node->serve());
    return node;
}

bool Node::ready() const {
    return keyring_->has_started() &&
           (member_ ? catalog_->home().serves_writes().has_value() : catalog_->home().ready());
}

Status Node::open_directory(Opening& opening) {
    const Settings& settings = opening.settings;
    disk_ = os::make_real_disk([this](const Error& error) {
        if (shard_) shard_->suspect(error);
    });
    TRY(check_new_directory(settings.data_dir));
    TRY(disk_->make_dirs(settings.data_dir));
    lock_ = std::make_unique<os::DirLock>(TRY(os::DirLock::take(settings.data_dir)));
    TRY(restore_identity(*disk_, settings.data_dir));
    if (TRY(has_only_identity(*disk_, settings.data_dir))) {
        obs::log(obs::Level::warning, "data_missing",
                 {{"data", settings.data_dir},
                  {"what", "weir.identity is there, wal and shards are not: this node begins without events"},
                  {"try", "if it had any, stop it and restore the folder from a backup"}});
    }
    if (TRY(is_half_restored(*disk_, settings.data_dir)))
        return make_error(Errc::conflict, "a restore to ", settings.data_dir,
                          " was interrupted: run `weir backup restore` or `weir archive restore` again");
    TRY(check_not_falling_open(*disk_, settings));
    opening.identity = TRY(load_identity(*disk_, settings.data_dir, settings.is_clustered() ? settings.node_id : ""));
    if (settings.hold_format) TRY(check_held_format(*disk_, settings.data_dir, opening.identity));
    catalog_ = catalog::LocalCatalog::make(settings.undeclared_streams);
    catalog_->set_clock(clock_);
    catalog_->set_retain_setting(settings.default_retain_ms);
    catalog_->set_fault_finder(
        [this, sources = std::make_shared<connect::SourceFaults>()](const catalog::CatalogSnapshot& present) {
            const auto loaded = settings_.now();
            const Settings& now = loaded->settings;
            catalog::Findings found = sources->find(present, now.alerts.lag_ms, current_log(catalog_->home().logs()));
            if (now.is_clustered()) catalog::add_rows_of_other_nodes(present, now.node_id, found.faults);
            return found;
        });
    if (settings.is_clustered()) {
        opening.answer_with("this node is starting", clock_);
        Starting told = opening.starting;
        told.waits_for = [&](const std::string& what) {
            opening.answer_with("waiting: " + what, clock_);
            opening.starting.waits_for(what);
        };
        member_ = TRY(ClusterMember::take(settings, opening.identity, *disk_, clock_, *catalog_, told));
        opening.answer_with("this node is opening its data", clock_);
        opening.identity = member_->identity();
    } else if (!opening.identity.cluster_id.empty()) {
        return make_error(Errc::conflict, settings.data_dir,
                          " belongs to a cluster: start this node with its --node-id and --cluster. To "
                          "make a single node of it, run `weir backup create` and restore that backup. If the other "
                          "nodes are lost for good, keep the whole list in --cluster, and run "
                          "`weir node force-reconfigure` first");
    }
    self_ = {.name = settings.node_id,
             .address = {},
             .role = cluster::NodeRole::leader,
             .version = WEIR_VERSION,
             .started_at_ms = clock().wall_ms(),
             .sqlite = store::Database::engine_version()};
    holds_format_ = settings.hold_format;
    return {};
}

cluster::ClusterState Node::cluster_state() const {
    if (member_) return *member_->controller().state();
    cluster::ClusterState alone{self_.name, {self_}};
    alone.nodes[0].shard = shard_->id();
    alone.nodes[0].applied = shard_->visible().value;
    alone.nodes[0].scrub = shard_->scrub_state();
    if (alone.nodes[0].scrub.damaged_files > 0) alone.nodes[0].problem = shard::damage_problem;
    if (shard_->disk_hangs()) alone.nodes[0].problem = shard_->trouble();
    alone.nodes[0].connections = connections_->names();
    alone.nodes[0].disk = shard_->disk_health();
    alone.nodes[0].is_disk_full = shard_->disk_full();
    alone.archive = shard_->archive_state();
    alone.format = alone.nodes[0].format = shard_->format();
    if (holds_format_ && alone.format < format_newest) alone.format_waits_for = "storage.hold_format is set";
    return alone;
}

std::vector<cluster::ShardState> Node::shard_states() const {
    if (member_) return cluster::with_token_secret_warnings(*member_->shards().states());
    cluster::ShardState alone{catalog_->home().id(), cluster::Availability::ready};
    alone.cluster = cluster_state();
    alone.count(*catalog_->snapshot());
    return {alone};
}

connect::Parts Node::connector_parts() {
    const auto connections = [this] { return connections_->now(); };
    const auto last_removal = [this](ObjectId relation) {
        const apply::LastRemoval last = shard_->last_removal(relation);
        return std::pair(last.index, last.is_waiting);
    };
    connect::Parts parts{*catalog_,   feed_,      *metrics_,    *disk_,       clock(),
                         connections, self_.name, sink_memory_, last_removal, settings_.now()->settings.archive.to};
    parts.spared_bytes = [this](ObjectId stream) { return shard_->spared_bytes(stream); };
    return parts;
}

void Node::start_archiver() {
    const auto loaded = settings_.now();
    const Settings& settings = loaded->settings;
    if (settings.archive.to.empty()) return;
    const auto connection = [this, name = settings.archive.to] {
        return settings_.now()->settings.connections->named(name);
    };
    const auto home_id = [this] { return cluster::is_sharded(shards()) ? shards()->home_id() : std::string(); };
    archiver_ = std::make_unique<connect::Archiver>(connect::ArchiveParts{
        *catalog_, *shard_, *metrics_, *disk_, clock(), connection, home_id, [this] { return cluster_state().archive; },
        settings.data_dir + "/wal", WEIR_VERSION, settings.archive.every_ms});
}

void Node::make_metrics(const Opening& opening) {
    metrics_ = std::make_unique<obs::Metrics>();
    activity_ = std::make_unique<auth::Activity>(clock());
    register_key_metrics(*metrics_, *activity_);
    register_machine(*metrics_, *disk_, opening.settings.data_dir);
    history_ = std::make_unique<obs::History>(*metrics_, obs::node_series());
}

void Node::make_pools(const Opening& opening) {
    sink_memory_ = std::make_shared<connect::MemoryBudget>(opening.settings.memory_bytes / 4);
    query::PoolOptions pool;
    pool.shard_dir = shard::shard_dir(opening.settings.data_dir, opening.identity.shard);
    pool.fingerprint_key = {opening.identity.hash_seed};
    pool.workers_max = http::ServerOptions().pool_threads;  // who may run is decided at the door
    pool.worker_memory_bytes = opening.settings.query_memory_bytes;
    pool.worker_threads = opening.settings.query_threads;
    pool.spill = make_spill_budget(*metrics_, opening.settings);
    pool.server_tables = {config_table([this] { return settings_.now()->effective; }),
                          protected_table(*catalog_),
                          statement::outdated_sql_table([this]() -> const auto& { return *statements_; }),
                          nodes_table([this] { return shard_states(); }),
                          shards_table([this] { return shard_states(); }),
                          metrics_table(*metrics_),
                          storage_table(pool.shard_dir, opening.settings.data_dir),
                          health_table(*catalog_),
                          undecoded_table(*catalog_),
                          keys_table([this] { return keyring_->now(); }),
                          hooks_table([this] { return settings_.now()->settings.door.hooks; }, *metrics_),
                          history_table(*history_, clock(), last_hour),
                          history_table(*history_, clock(), last_day)};
    for (query::ServerTable& table : connect::connector_tables(connector_parts()))
        pool.server_tables.push_back(std::move(table));
    for (query::ServerTable& table : alert::Alerts::tables([this]() -> const auto& { return *alerts_; }))
        pool.server_tables.push_back(std::move(table));
    pool.server_tables.push_back(postgres::sessions_table([this] { return postgres_server(); }));
    pool.server_tables.push_back(
        deletions_table([this] { return catalog_->snapshot()->objects; }, [this] { return cluster_state(); }));
    pool.server_tables.push_back(archive_table([this] { return catalog_->snapshot()->objects; },
                                               [this] { return cluster_state(); }, opening.identity.shard));
    pool.server_tables.push_back(list_table(pool.server_tables));
    pool.on_damaged_column_file = [this] { compactor_->check_column_files(); };
    pool.on_scan = [this](ObjectId stream, bool searches_text) {
        compactor_->want_column_files(stream, searches_text);
    };
    pool.on_damage = [this](const Error& error) { disk_->report_damage(error); };
    queries_ = query::Pool::make(pool);
    pool.workers_max = 1;
    own_queries_ = query::Pool::make(pool);
    alert_queries_ = query::Pool::make(pool);
    pool.server_tables.clear();
    query::PoolOptions refreshes = pool;  // with half of the threads that a query has
    const std::size_t threads = pool.worker_threads > 0 ? pool.worker_threads : os::usable_cores();
    refreshes.worker_threads = static_cast<std::uint32_t>(std::clamp<std::size_t>(threads / 2, 1, 8));
    refresh_queries_ = query::Pool::make(std::move(refreshes));
    pool.spill = nullptr;
    pool.worker_memory_bytes = tail_worker_bytes;
    tail_queries_ = query::Pool::make(pool);
}

Status Node::open_shard(const Opening& opening) {
    const Settings& settings = opening.settings;
    const Identity& identity = opening.identity;
    catalog::Trial::remove_leftovers(*disk_, shard::shard_dir(settings.data_dir, identity.shard));
    shard::LocalShardOptions shard;
    shard.hold_readers = [pools = std::array{queries_.get(), own_queries_.get(), tail_queries_.get(),
                                             alert_queries_.get(), refresh_queries_.get()}](bool on) {
        for (query::Pool* each : pools)
            each->hold(on);
    };
    shard.shard = identity.shard;
    shard.data_dir = settings.data_dir;
    shard.dedup_memory = settings.dedup_memory_bytes;
    shard.views_cache_bytes = settings.memory_bytes / 16 * 3;
    shard.memory_bytes = settings.watched_memory_bytes();
    shard.apply_lag_bytes = settings.apply_lag_bytes;
    shard.wal.wal_bytes = settings.wal_bytes;
    shard.wal.notes_synced = shard.scrubs = true;
    shard.probe_file = settings.data_dir + "/LOCK";
    shard.wal.may_lose_end = member_ != nullptr;
    shard.log_files_max = opening.log_files;
    shard.defers_rows = true;
    shard.expires = &clock_ == &real_clock_;  // expiry follows checkpoints, so a test would depend on its own speed
    shard.incarnation = incarnation_of(identity);
    shard.seed = os::random_u64();
    shard.fingerprint_key = {identity.hash_seed};
    if (!member_) shard.raises_format_to = settings.hold_format ? format_served_min : format_newest;
    if (identity.format < format_newest) {
        shard.before_format = [&disk = *disk_, dir = settings.data_dir](Format format) -> Status {
            Identity stored = TRY(load_identity(disk, dir));  // it may have entered a cluster since
            return allow_format(disk, dir, format, stored);
        };
    }
    shard.heal_identity = [&disk = *disk_, dir = settings.data_dir]() -> Status {
        TRY(restore_identity(disk, dir));
        return copy_identity(disk, dir);
    };
    if (!settings.archive.to.empty()) {
        shard.archive_wal_bytes = log_to_keep(settings);
        shard.archive_keep_ms = settings.archive.keep_ms;
        if (!member_) shard.wal.wal_bytes += shard.archive_wal_bytes;  // a cluster adds the same for its nodes
    }
    if (member_) member_->set_up(shard, opening.starting.may_repair);
    shard_ = TRY(shard::LocalShard::open(std::move(shard), *disk_, clock(), *metrics_,
                                         [this, all = shards()](std::shared_ptr<const apply::Definitions> definitions) {
                                             if (all != nullptr) all->on_definitions(definitions);
                                             catalog_->on_definitions(std::move(definitions));
                                         }));
    (void)copy_identity(*disk_, settings.data_dir);  // on a full disk, a later scrub does it
    if (member_) member_->attach(*shard_);
    catalog_->attach(member_ ? member_->port() : *shard_);
    shard_->start();
    register_stream_metrics(*metrics_, catalog_->home(), clock_);
    register_group_metrics(*metrics_, *shard_, clock_);
    register_health_metrics(*metrics_, *catalog_);
    short_reads_ = query::ShortReads::make(shard::shard_dir(settings.data_dir, identity.shard), *disk_, clock());
    return {};
}

Status Node::wait_for_format(Opening& opening) {
    if (shard_->format() >= format_served_min) return {};
    if (member_) TRY(member_->announce());  // only a leader raises it
    const Starting& starting = opening.starting;
    const std::int64_t tell_from_us = real_clock_.monotonic_us() + quiet_wait_us;
    std::optional<std::string> told;
    for (Format own; (own = shard_->format()) < format_served_min;) {  // until the process is asked to stop
        if (const auto why = interruption()) {
            starting.interrupted(*why);
            return Error{Errc::cancelled, why->why};
        }
        const bool is_long = real_clock_.monotonic_us() >= tell_from_us;
        if (is_long) {
            const cluster::ClusterState state =
                member_ ? *member_->controller().state() : cluster::ClusterState{self_.name, {self_}};
            const std::string obstacle = format_obstacle(own, state, shard_->disk_full());
            if (std::exchange(told, obstacle) != obstacle) {
                opening.answer_with(obstacle.empty() ? shard_->not_ready().detail : "waiting: " + obstacle, clock_);
                if (!obstacle.empty()) starting.waits_for(obstacle);
            }
        }
        if (starting.pause(is_long ? 50 : 1)) return Error{Errc::cancelled, "stopped before the format was raised"};
    }
    return {};
}

void Node::make_services(const Opening& opening) {
    CHECK(shard_->format() >= format_served_min);
    compactor_ = start_compactor(*shard_, *catalog_, opening.settings.memory_bytes, *disk_, clock_, *metrics_);
    const auto now = settings_.now();
    const auto test = [this](const connection::Connection& to) { return connectors_->test(to); };
    const auto tell_names = [this](const std::vector<std::string>& names) {
        if (member_) member_->controller().set_connections(names);
    };
    connections_ = std::make_unique<RequestedConnections>(
        RequestedConnections::Parts{settings_, *catalog_, shards(), *activity_, *metrics_, clock(), test, tell_names});
    connectors_ = std::make_shared<connect::Connectors>(connector_parts(), *shard_);
    activity_->set_audits_reads(now->settings.audits_reads);
    activity_writer_ = std::make_unique<ActivityWriter>(*activity_, *catalog_, clock(), self_.name);
    if (!opening.settings.traces_to.empty()) tracer_ = std::make_unique<Tracer>(settings_, *metrics_, clock());
    first_key_ = std::make_unique<FirstKeyOffer>(*disk_, now->settings);
    const auto trusted = [this] {
        const auto loaded = settings_.now();
        return login::Trusted{loaded->settings.door.keys, loaded->settings.door.oidc, first_key_name(loaded->settings),
                              loaded->settings.all_customers};
    };
    keyring_ =
        std::make_unique<login::Keyring>(login::Parts{*catalog_, shards(), *activity_, *metrics_, clock(), self_.name,
                                                      trusted, std::bind_front(&Node::change_access, this)});
    catalog_->set_public_key_finder([this](std::string_view stream) {
        const auto keys = keyring_->now();
        for (const login::Listed& one : keys->listed)
            if (one.as_public && one.state != login::KeyState::expired && one.key.streams.has(stream))
                return one.key.name;
        return std::string();
    });
    auth_ = std::make_unique<auth::Authenticator>(now->settings.door.keys, *metrics_, clock(), activity_.get());
    statements_ = std::make_unique<statement::Context>(statement::Context{
        *catalog_, *queries_, *own_queries_, clock(), *auth_, stopping_, [this] { return cluster_state().leader; },
        [this](const sql::ChangeConnector& change) { return connectors_->change(change); },
        [this](const sql::ChangeAlert& change, const auth::Caller& caller) { return alerts_->change(change, caller); },
        shards(), disk_.get()});
    statements_->is_careful = now->settings.is_careful;
    statements_->insert = [this](const record::StreamPtr& stream, std::string body, std::span<const PartitionNo> from,
                                 bool is_dry_run) {
        return intake::insert({*catalog_, *metrics_, clock()}, stream, std::move(body), from, is_dry_run);
    };
    statements_->append_once = [this](const record::StreamPtr& stream, std::string batch,
                                      std::span<const PartitionNo> from, std::int64_t number) {
        return intake::append_once({*catalog_, *metrics_, clock()}, stream, std::move(batch), from, number);
    };
    statements_->replace_rows = [this](const record::StreamPtr& table, std::string lines, replica::RowsRead read) {
        return intake::replace_rows({*catalog_, *metrics_, clock()}, table, std::move(lines), std::move(read));
    };
    statements_->decode = [this](const record::StreamPtr& stream, std::string lines) {
        return intake::decode_lines({*catalog_, *metrics_, clock()}, stream, std::move(lines), true);
    };
    statements_->keep_decoder = [this] { return intake::keep_decoder({*catalog_, *metrics_, clock()}); };
    catalog_->is_mirror = connect::is_mirror;
    statements_->connectors_of = [this](ObjectId id) { return connect::copies_in_connectors(*catalog_, id); };
    statements_->sinks_of = std::bind_front(connect::sink_states, connector_parts());
    statements_->cluster_state = [this] { return cluster_state(); };
    statements_->declared = [](const catalog::CatalogSnapshot& present) {
        std::vector<statement::Declared> all = connect::declared_connectors(present);
        for (statement::Declared& one : alert::declared_alerts(present))
            all.push_back(std::move(one));
        return all;
    };
    const auto watch = [this, subscriber = feed_.new_subscriber()](log::Watch&& wanted) {
        feed_.watch(subscriber, catalog_->home(), std::move(wanted));
    };
    refresher_ = std::make_unique<statement::Refresher>(
        statement::Refresher::Parts{*statements_, *refresh_queries_, *shard_, *metrics_, watch});
    statements_->wake_refresher = [this] { refresher_->wake(); };
    statements_->make_trial = [this](statement::Context& trial) {
        trial.catalog.is_mirror = connect::is_mirror;
        trial.change_connector = [this, &trial](const sql::ChangeConnector& change) {
            return connectors_->change(change, &trial.catalog);
        };
        trial.change_alert = [this, &trial](const sql::ChangeAlert& change, const auth::Caller& caller) {
            return alerts_->try_change(trial, change, caller);
        };
    };
}

Status Node::open_doors(Opening& opening) {
    const Settings& settings = opening.settings;
    const auto now = settings_.now();
    Doors doors{now->settings.door.keys, now->settings.door.tls, {}, [this] { return cluster_state(); }};
    doors.memory.memory_bytes = settings.watched_memory_bytes();
    // Clients can take what is left, and no file that the log needs.
    doors.connections_left = std::clamp<std::uint64_t>(
        opening.files - std::min(opening.files, opening.log_files + other_files), 16, limits::connections_max);
    tcp_ = TRY(open_tcp_server(settings, doors, {*catalog_, *metrics_, clock(), shards()}, ledger_, *activity_));
    kafka_ =
        TRY(open_kafka_server(settings, doors, {*catalog_, *metrics_, *disk_, clock(), feed_, ledger_, activity_.get()},
                              *shard_, member_.get()));
    if (settings.postgres.address)
        postgres_ = TRY(postgres::Server::open({settings.postgres, doors.certificate, doors.keys, settings.data_dir,
                                                doors.take_connections(postgres::files_max)},
                                               *statements_, *metrics_, *disk_));

    http::ServerOptions http;
    http.listen = settings.http_listen;
    if (opening.waiting) http.socket = opening.waiting->hand_over();
    shown_host_ = shown_host(settings);
    http.rules = allowing_host(now->settings.door, shown_host_);
    http.memory = doors.memory;
    http.connections_max = doors.connections_left;
    http.undeclared_streams = settings.undeclared_streams;
    http.node_id = settings.node_id;
    http.version = WEIR_VERSION;
    http.cluster_state = doors.cluster_state;
    http.shards = shards();
    http.keyring = keyring_.get();
    if (!settings.is_clustered()) http.own_token_secret = own_token_secret(settings.data_dir);
    http.first_key_token_file = [this] { return first_key_->token_file(settings_.now()->settings); };
    http.make_first_key = [this](std::string_view token, const std::string& name) {
        return first_key_->redeem(settings_.now()->settings, token, name, *keyring_, [this]() -> Status {
            TRY(reloader_->reload());
            if (!settings_.now()->settings.door.keys.empty()) return {};
            return Error{Errc::conflict, "auth.mode or node.data_dir has changed in the settings; restart the server"};
        });
    };
    if (member_) http.cluster_command = [this](const auto& command) { return shards()->run(command); };
    http.scrub = [this](shard::ScrubAsk why) { shard_->scrub(why); };
    http.reload = [this] { return reloader_->reload(); };
    http.load_table = std::bind_front(&connect::Connectors::load_table, connectors_.get());
    http.resume = std::bind_front(resume, std::cref(*statements_), std::ref(*connectors_));
    http.test_connection = [this](const std::string& name) { return connectors_->test(name); };
    http.set_connection = std::bind_front(&RequestedConnections::set, connections_.get());
    http.remove_connection = std::bind_front(&RequestedConnections::remove, connections_.get());
    if (tracer_) {
        http.on_trace = [this](http::IngestTrace&& trace) { tracer_->add(std::move(trace)); };
        http.trace_one_in = settings.traces_one_in;
    }
    http_ =
        TRY(http::Server::open(std::move(http),
                               {*catalog_, *queries_, *metrics_, *disk_, clock(), tail_queries_.get(), history_.get(),
                                own_queries_.get(), short_reads_.get(), &ledger_, &feed_, activity_.get()},
                               *statements_));
    self_.address = with_host(http_->address(), shown_host_);
    return {};
}

void Node::change_access(const login::InForce& now) {
    const auto loaded = settings_.now();
    if (const Status noted = note_stored_keys(*disk_, loaded->settings, now); !noted)
        obs::log(obs::Level::warning, "stored_keys_not_noted", {{"error", noted.error().detail}});
    first_key_->follow(loaded->settings);
    for (const auth::ApiKey& key : keys_)
        if (!auth::is_still_valid(key.name, keys_, now.keys)) queries_->log().disown(key.name);
    keys_ = now.keys;
    activity_->set_expired_keys(expired_keys_of(now));
    std::set<std::string> callers;
    for (const login::Listed& row : now.listed)
        callers.insert(row.key.name);
    for (const auth::Hook& hook : loaded->settings.door.hooks)
        callers.insert("hook:" + hook.name);
    activity_->set_callers(std::move(callers));
    http::AccessRules rules = allowing_host(loaded->settings.door, shown_host_);
    rules.keys = now.keys;
    rules.logins = now.logins;
    rules.public_keys = now.public_keys;
    if (tcp_) tcp_->set_certificate(rules.tls);
    if (kafka_) kafka_->change(rules.keys, rules.tls);
    if (postgres_) postgres_->change(rules.keys, rules.tls);
    if (member_) member_->controller().set_token_secret_print(cluster::token_secret_print(rules.token_secret));
    http_->change(std::move(rules));
}

Status Node::serve() {
    const cluster::ReadState state = [this] { return cluster_state(); };
    alerts_ = std::make_shared<alert::Alerts>(
        alert::Parts{*statements_, *alert_queries_, *shard_, feed_, *metrics_, *disk_, self_.name, state,
                     [this] { return alert_settings(settings_.now()->settings, *keyring_->now(), *connections_); },
                     connect::connector_tables(connector_parts()), [this] { return shard_->logged_bytes(); }});
    register_cluster_metrics(*metrics_, self_.name, state);
    register_cluster_events(*metrics_, *shard_, shards());
    register_shard_states(*metrics_, [this] { return shard_states(); });
    if (member_) {
        member_->controller().set_http(http_->address());
        member_->controller().set_token_secret_print(
            cluster::token_secret_print(settings_.now()->settings.door.token_secret));
        member_->controller().set_connections(connections_->names());
        TRY(member_->announce());
    }
    shard_calls_ = std::make_unique<cluster::CallThreads>(shards(), shard_call_threads);
    statement::serve_other_shards(*statements_, *shard_calls_);
    schema_copier_ = std::make_unique<statement::SchemaCopier>(*statements_, self_.name);
    keyring_->start(*shard_calls_);
    std::vector<os::HostPort> listening{TRY(os::parse_host_port(http_->address()))};
    if (kafka_) listening.push_back(kafka_->address());
    if (postgres_) listening.push_back(postgres_->address());
    connections_->start(*shard_calls_, std::move(listening));
    http_->start();
    if (tcp_) tcp_->start();
    if (kafka_) kafka_->start();
    if (postgres_) postgres_->start();
    alerts_->start();
    start_archiver();
    sampler_ = std::make_unique<Sampler>(*history_, clock());
    return {};
}

Node::~Node() {
    sampler_.reset();
    if (keyring_) keyring_->stop();
    if (connections_) connections_->stop();
    if (alerts_) alerts_->stop();
    if (refresher_) refresher_->stop();
    if (connectors_) connectors_->stop();
    if (compactor_) compactor_->stop();
    if (member_) member_->controller().step_down();  // first, so that clients of the other nodes wait for no election
    if (tcp_) tcp_->stop(drain_ms);
    if (kafka_) kafka_->stop(drain_ms);
    if (postgres_) postgres_->stop(drain_ms);
    if (http_) http_->stop(drain_ms);
    schema_copier_.reset();
    shard_calls_.reset();
    tracer_.reset();
    if (activity_writer_) activity_writer_->stop();
    for (query::Pool* pool :
         {queries_.get(), own_queries_.get(), tail_queries_.get(), alert_queries_.get(), refresh_queries_.get()})
        if (pool != nullptr) pool->stop();
    if (archiver_) archiver_->stop();  // after everything that logs
    if (member_) member_->stop();
    if (shard_) shard_->stop();
    if (member_) member_->close();
}

}  // namespace weir::server
