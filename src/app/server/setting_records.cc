// The table of settings: names, bounds, words, and what a good value becomes.
#include "base/ascii.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/text.h"
#include "os/address.h"
#include "record/json.h"
#include "record/time.h"
#include "server/connection_settings.h"
#include "server/monitor_settings.h"
#include "server/oidc_settings.h"
#include "server/root_key.h"
#include "server/settings.h"
#include "server/tcp_settings.h"
#include "sql/tokens.h"

#include <algorithm>
#include <array>

namespace weir::server {
namespace {

constexpr std::size_t keys_max = 256;
constexpr std::ptrdiff_t label_letters_max = 40;

// The value is not what `allowed` says, and nothing more is to be said.
Error not_allowed(std::string more = {}, std::int64_t item = -1) {
    return Error{Errc::invalid_argument, std::move(more), 0, item};
}

// A zero would end it early.
bool is_path(std::string_view text) {
    return text.find('\0') == std::string_view::npos;
}

std::string size_text(std::uint64_t bytes) {
    return sql::format_size(static_cast<std::int64_t>(bytes));
}

Status apply_size(const SettingInput& input, std::uint64_t least, std::uint64_t& out) {
    const Result<std::uint64_t> bytes = parse_size(input.text);
    if (!bytes || bytes.value() < least) return not_allowed();
    out = bytes.value();
    return {};
}

Status apply_switch(const SettingInput& input, bool& out) {
    const Result<bool> yes = parse_bool(input.text);
    if (!yes) return not_allowed();
    out = yes.value();
    return {};
}

template <std::int64_t Settings::Alerts::*span_ms>
Status apply_alert_span(const SettingInput& input, Settings& settings) {
    const auto ms = record::parse_duration_ms(input.text);
    if (!ms || *ms < 10 || *ms > 30 * std::int64_t{86'400'000}) return not_allowed();
    settings.alerts.*span_ms = *ms;
    return {};
}

Status apply_alerts_to(const SettingInput& input, Settings& settings) {
    settings.alerts.to = input.text;
    return {};
}

Status apply_data_dir(const SettingInput& input, Settings& settings) {
    if (input.text.empty() || !is_path(input.text)) return not_allowed();
    settings.data_dir = input.text;
    return {};
}

Status apply_node_id(const SettingInput& input, Settings& settings) {
    if (!is_name(input.text)) return not_allowed();
    settings.node_id = input.text;
    return {};
}

Status apply_http_listen(const SettingInput& input, Settings& settings) {
    if (!os::parse_host_port(input.text)) return not_allowed();
    settings.http_listen = input.text;
    return {};
}

Status apply_listeners(const SettingInput& input, Settings& settings) {
    auto listeners = input.tables.empty() ? parse_listeners(input.text) : read_listeners(input.tables);
    if (!listeners) return not_allowed("; " + listeners.error().detail, listeners.error().position);
    settings.tcp_listeners = std::move(listeners).value();
    return {};
}

Status apply_port(const SettingInput& input, std::optional<os::HostPort>& out) {
    out.reset();
    if (input.text == "off") return {};
    Result<os::HostPort> address = os::parse_host_port(input.text);
    if (!address) return not_allowed();
    out = std::move(address).value();
    return {};
}

Status apply_postgres_listen(const SettingInput& input, Settings& settings) {
    return apply_port(input, settings.postgres.address);
}

Status apply_postgres_tls(const SettingInput& input, Settings& settings) {
    return apply_switch(input, settings.postgres.uses_tls);
}

Status apply_postgres_timeout(const SettingInput& input, Settings& settings) {
    const auto ms = record::parse_duration_ms(input.text);
    if (!ms || *ms < 100 || *ms > 86'400'000) return not_allowed();
    settings.postgres.timeout_ms = *ms;
    return {};
}

Status apply_postgres_spool(const SettingInput& input, Settings& settings) {
    return apply_size(input, limits::mib, settings.postgres.spool_bytes);
}

Status apply_kafka_listen(const SettingInput& input, Settings& settings) {
    return apply_port(input, settings.kafka.address);
}

Status apply_kafka_advertise(const SettingInput& input, Settings& settings) {
    settings.kafka.advertise.reset();
    if (input.text.empty()) return {};
    const Result<os::HostPort> address = os::parse_host_port(input.text);
    if (!address || address.value().port == 0 || address.value().host == "0.0.0.0" || address.value().host == "::")
        return not_allowed();
    settings.kafka.advertise = address.value();
    return {};
}

Status apply_kafka_tls(const SettingInput& input, Settings& settings) {
    return apply_switch(input, settings.kafka.uses_tls);
}

Status apply_kafka_partitions(const SettingInput& input, Settings& settings) {
    const std::int32_t count = number_from<std::int32_t>(input.text).value_or(0);
    if (count < 1 || count > limits::partitions_max) return not_allowed();
    settings.kafka.partitions = count;
    return {};
}

Status apply_kafka_transaction_bytes(const SettingInput& input, Settings& settings) {
    return apply_size(input, limits::mib, settings.kafka.transaction_bytes);
}

Status apply_kafka_staged_bytes(const SettingInput& input, Settings& settings) {
    return apply_size(input, limits::mib, settings.kafka.staged_bytes);
}

Status apply_cluster_nodes(const SettingInput& input, Settings& settings) {
    settings.cluster_nodes = {};
    if (input.items.empty()) return {};
    Result<cluster::Members> nodes = cluster::Members::parse(input.items);
    // Without its position, or the list would be checked again without the wrong node and be too short.
    if (!nodes) return not_allowed("; " + nodes.error().detail);
    settings.cluster_nodes = std::move(nodes).value();
    return {};
}

std::string show_cluster_nodes(const Settings& settings) {
    std::vector<std::string> nodes;
    for (const cluster::Member& member : settings.cluster_nodes.all())
        nodes.push_back(member.text());
    return list_text(nodes);
}

Status apply_peer_listen(const SettingInput& input, Settings& settings) {
    if (!input.text.empty() && !os::parse_host_port(input.text)) return not_allowed();
    settings.peer_listen = input.text;
    return {};
}

Status apply_advertise(const SettingInput& input, Settings& settings) {
    settings.cluster_advertise.reset();
    if (input.text.empty()) return {};
    const Result<cluster::Members> self = cluster::Members::parse("node@" + input.text);
    if (!self || self.value().size() != 1) return not_allowed();
    settings.cluster_advertise = self.value().all().front().address;
    return {};
}

// Checked by load_settings(), whose message does not repeat the value.
Status apply_cluster_secret(const SettingInput& input, Settings& settings) {
    settings.cluster_secret = trimmed(std::string_view(input.text).substr(0, input.text.find_last_not_of("\r\n") + 1));
    return {};
}

Status apply_compression(const SettingInput& input, Settings& settings) {
    settings.cluster_compresses = input.text == "lz4";
    return settings.cluster_compresses || input.text == "none" ? Status() : not_allowed();
}

Status apply_copy_rate(const SettingInput& input, Settings& settings) {
    settings.copy_bytes_per_second = 0;
    return input.text.empty() ? Status() : apply_size(input, limits::mib, settings.copy_bytes_per_second);
}

Status apply_hosts(const SettingInput& input, Settings& settings) {
    for (std::size_t i = 0; i < input.items.size(); ++i) {
        const std::string& host = input.items[i];
        if (is_host(host)) continue;
        const bool is_quoted = host.find_first_of("\"'") != std::string::npos;  // as the file has them
        return not_allowed(
            is_quoted ? "; in a variable, write them without brackets and quotes: a.example,b.example" : "",
            static_cast<std::int64_t>(i));
    }
    settings.door.hosts = input.items;
    return {};
}

Status apply_origins(const SettingInput& input, Settings& settings) {
    for (std::size_t i = 0; i < input.items.size(); ++i) {
        const std::string& origin = input.items[i];
        const std::size_t scheme = origin.starts_with("http://") ? 7 : origin.starts_with("https://") ? 8 : 0;
        if (scheme == 0 || scheme == origin.size() || !os::is_host_text(origin) ||
            origin.find_first_of("/,", scheme) != std::string::npos)
            return not_allowed({}, static_cast<std::int64_t>(i));
    }
    settings.door.origins = input.items;
    return {};
}

Status apply_elasticsearch_version(const SettingInput& input, Settings& settings) {
    const std::string& version = input.text;
    if (version.find_first_not_of("0123456789.") != version.npos || std::ranges::count(version, '.') != 2)
        return not_allowed();
    settings.door.elasticsearch_version = version;
    return {};
}

Status apply_base_path(const SettingInput& input, Settings& settings) {
    const std::string& path = input.text;
    if (!path.empty() && (!http::is_plain_path(path) || path.ends_with('/'))) return not_allowed();
    settings.door.base_path = path;
    return {};
}

Status apply_auth_mode(const SettingInput& input, Settings& settings) {
    for (const auto& [word, mode] : {std::pair{"auto", AuthMode::automatic}, std::pair{"none", AuthMode::none},
                                     std::pair{"keys", AuthMode::keys}}) {
        if (input.text != word) continue;
        settings.auth_mode = mode;
        return {};
    }
    return not_allowed();
}

// What is in force; without keys what was said, so that a printed file does not switch off keys that it gets later.
std::string show_auth_mode(const Settings& settings) {
    if (!settings.door.keys.empty()) return "keys";
    return settings.auth_mode == AuthMode::none ? "none" : "auto";
}

Status apply_keys(const SettingInput& input, Settings& settings) {
    std::vector<auth::ApiKey> keys;
    for (std::size_t i = 0; i < input.keys.size(); ++i) {
        const KeyInput& key = input.keys[i];
        const auto wrong = [&](std::string why) {
            return not_allowed("; the key " + (is_name(key.name) ? key.name : "number " + std::to_string(key.number)) +
                                   ' ' + std::move(why),
                               static_cast<std::int64_t>(i));
        };
        if (i >= keys_max) return wrong("is one too many");
        if (!is_name(key.name)) return wrong("has no good name");
        if (key.name == root_key_name) return wrong("has the name of the key in auth.root_key_file");
        const auto role = auth::parse_role(key.role);
        if (!role) return wrong("has no good role (admin, writer, reader or sender)");
        const auto digest = os::parse_digest(key.sha256);
        if (!digest) return wrong("has no good sha256 (what `printf %s KEY | sha256sum` prints)");
        for (const auth::ApiKey& other : keys) {
            if (other.name == key.name) return wrong("is there twice");
            if (other.sha256 == *digest) return wrong("is the same key as " + other.name);
        }
        const Result<sql::StreamScope> scope = key.streams ? sql::StreamScope::of(*key.streams) : sql::StreamScope();
        if (!scope) return wrong("has wrong streams: " + scope.error().detail);
        const Result<sql::StreamScope> groups = key.groups ? sql::StreamScope::of(*key.groups) : scope;
        if (!groups) return wrong("has wrong groups: list 1 to 100 names, or prefixes followed by *, such as shop-*");
        auth::RateLimit limit;
        for (const auto& [name, value] : key.rates)
            if (const Status good = read_rate(name, value, limit); !good)
                return wrong("has a wrong rate limit: " + good.error().detail);
        keys.push_back({key.name, *digest, *role, scope.value(), groups.value(), limit});
    }
    settings.auth_keys = std::move(keys);
    return {};
}

std::string show_keys(const Settings& settings) {
    std::vector<std::string> keys;
    for (const auth::ApiKey& key : settings.auth_keys)
        keys.push_back(key.name + ':' + auth::role_name(key.role) +
                       (key.streams.is_limited() ? ':' + key.streams.text(":") : "") + rates_text(key.limit, ":", "="));
    return list_text(keys);
}

template <std::string auth::Provider::*Text>
constexpr SettingRecord oidc_record(const char* key, const char* default_text, const char* help, const char* allowed) {
    const auto apply = [](const SettingInput& input, Settings& settings) {
        settings.door.oidc.*Text = input.text;
        return input.text.empty() || is_path(input.text) ? Status() : not_allowed();
    };
    return {"auth.oidc",  key,  SettingType::text, "",    "",
            default_text, help, allowed,           apply, [](const Settings& s) { return s.door.oidc.*Text; },
            true};
}

template <std::string Settings::*Path>
Status apply_path(const SettingInput& input, Settings& settings) {
    if (!is_path(input.text)) return not_allowed();
    settings.*Path = input.text;
    return {};
}

constexpr std::uint64_t memory_min = 64 * limits::mib;
constexpr std::uint64_t memory_max = std::uint64_t{1} << 47;  // what a process can address
// Fewer than four files leave nothing to reuse while a checkpoint runs.
constexpr std::uint64_t wal_bytes_min = 4 * limits::wal_file_bytes;
// The words of the table below say these numbers.
static_assert(memory_min == 64 * limits::mib && limits::dedup_memory_min == 4 * limits::mib);
static_assert(wal_bytes_min == 256 * limits::mib && limits::entry_bytes_max == 80 * limits::mib);

Status apply_memory(const SettingInput& input, Settings& settings) {
    TRY(apply_size(input, memory_min, settings.memory_bytes));
    return settings.memory_bytes <= memory_max ? Status() : not_allowed(" and at most 128TiB");
}

Status apply_dedup_memory(const SettingInput& input, Settings& settings) {
    if (input.text == "memory/4") return {};  // settled once every value is known
    return apply_size(input, limits::dedup_memory_min, settings.dedup_memory_bytes);
}

Status apply_query_memory(const SettingInput& input, Settings& settings) {
    return apply_size(input, memory_min, settings.query_memory_bytes);
}

Status apply_query_spill(const SettingInput& input, Settings& settings) {
    settings.query_spill_bytes = 0;
    return input.text == "off" ? Status() : apply_size(input, 16 * limits::mib, settings.query_spill_bytes);
}

Status apply_wal_bytes(const SettingInput& input, Settings& settings) {
    return apply_size(input, wal_bytes_min, settings.wal_bytes);
}

Status apply_lag_bytes(const SettingInput& input, Settings& settings) {
    return apply_size(input, limits::entry_bytes_max, settings.apply_lag_bytes);
}

Status apply_wal_keep(const SettingInput& input, Settings& settings) {
    return apply_size(input, limits::mib, settings.wal_keep_bytes);
}

Status apply_hold_format(const SettingInput& input, Settings& settings) {
    return apply_switch(input, settings.hold_format);
}

Status apply_fsync(const SettingInput& input, Settings& /*settings*/) {
    return input.text == "quorum" ? Status() : not_allowed();
}

Status apply_spread(const SettingInput& input, Settings& settings) {
    return apply_switch(input, settings.spreads_streams);
}

Status apply_undeclared(const SettingInput& input, Settings& settings) {
    if (input.text != "allow" && input.text != "deny") return not_allowed();
    settings.undeclared_streams = input.text == "allow";
    return {};
}

Status apply_label(const SettingInput& input, Settings& settings) {
    const std::string& text = input.text;
    const auto letters =
        std::ranges::count_if(text, [](char c) { return (static_cast<unsigned char>(c) & 0xc0) != 0x80; });
    if (letters > label_letters_max || !record::is_utf8(text) || printable(text) != text) return not_allowed();
    settings.door.label = text;
    return {};
}

Status apply_colour(const SettingInput& input, Settings& settings) {
    constexpr std::array<std::string_view, 6> colours{"none", "red", "orange", "green", "blue", "violet"};
    if (std::ranges::find(colours, input.text) == colours.end()) return not_allowed();
    settings.door.colour = input.text == "none" ? "" : input.text;
    return {};
}

Status apply_read_only(const SettingInput& input, Settings& settings) {
    return apply_switch(input, settings.door.page_reads_only);
}

Status apply_audit_reads(const SettingInput& input, Settings& settings) {
    return apply_switch(input, settings.audits_reads);
}

Status apply_insecure(const SettingInput& input, Settings& settings) {
    return apply_switch(input, settings.insecure);
}

// In the order of --help, `weir config print` and sys.config.
constexpr std::array records{
    SettingRecord{"node", "data_dir", SettingType::text, "--data", "DIR", "./weir-data", "directory for all data",
                  "a folder", apply_data_dir, [](const Settings& s) { return s.data_dir; }},
    SettingRecord{"node", "id", SettingType::text, "--node-id", "NAME", "n1", "name of this node",
                  "1 to 64 of the characters A-Z a-z 0-9 - _ .", apply_node_id,
                  [](const Settings& s) { return s.node_id; }},
    SettingRecord{"http", "listen", SettingType::address, "--http", "HOST:PORT", "127.0.0.1:8080",
                  "HTTP address; port 0 picks one", "an address such as 127.0.0.1:8080 or [::1]:8080",
                  apply_http_listen, [](const Settings& s) { return s.http_listen; }},
    SettingRecord{"", "insecure", SettingType::boolean, "--insecure", "", "false",
                  "allow a non-loopback address without API keys", "true or false", apply_insecure,
                  [](const Settings& s) { return std::string(s.insecure ? "true" : "false"); }},
    SettingRecord{"http", "hosts", SettingType::list, "", "", "",
                  "host names that clients may use, besides localhost and IP addresses", "host names, without http://",
                  apply_hosts, [](const Settings& s) { return list_text(s.door.hosts); }, true},
    SettingRecord{"http", "origins", SettingType::list, "", "", "", "origins of other web pages that may use the API",
                  "origins such as https://app.example.com, without a path", apply_origins,
                  [](const Settings& s) { return list_text(s.door.origins); }, true},
    SettingRecord{"http", "base_path", SettingType::text, "", "", "", "path prefix that a proxy forwards unchanged",
                  "a path such as /weir, of the characters A-Z a-z 0-9 - _ . ~ /, without a trailing slash",
                  apply_base_path, [](const Settings& s) { return s.door.base_path; }, true},
    SettingRecord{"http", "elasticsearch_version", SettingType::text, "", "", "8.19.0",
                  "version that /es reports to Elasticsearch senders", "a version such as 9.1.0",
                  apply_elasticsearch_version, [](const Settings& s) { return s.door.elasticsearch_version; }, true},
    SettingRecord{"tls", "cert_file", SettingType::text, "", "", "",
                  "certificate chain of the server; switches HTTP to HTTPS", "a PEM file",
                  apply_path<&Settings::tls_cert_file>, [](const Settings& s) { return s.tls_cert_file; }, true},
    SettingRecord{"tls", "key_file", SettingType::text, "", "", "", "private key of the certificate",
                  "a PEM file without a passphrase", apply_path<&Settings::tls_key_file>,
                  [](const Settings& s) { return s.tls_key_file; }, true},
    SettingRecord{"tcp", "listeners", SettingType::listeners, "", "", "[]",
                  "ports that take lines of JSON or syslog, each for one stream",
                  R"(listeners such as [{ address = "127.0.0.1:5514", stream = "logs", format = "syslog" }])",
                  apply_listeners, [](const Settings& s) { return listeners_text(s.tcp_listeners); }},
    SettingRecord{"kafka", "listen", SettingType::address, "--kafka", "HOST:PORT", "off", "address for Kafka clients",
                  "an address such as 127.0.0.1:9092, or off", apply_kafka_listen,
                  [](const Settings& s) { return s.kafka.address ? s.kafka.address->text() : "off"; }},
    SettingRecord{"kafka", "advertise", SettingType::address, "", "", "",
                  "address that Kafka clients are told to use; default: the one that they reached",
                  "an address that clients can reach, such as kafka.example.com:9092", apply_kafka_advertise,
                  [](const Settings& s) { return s.kafka.advertise ? s.kafka.advertise->text() : std::string(); }},
    SettingRecord{"kafka", "tls", SettingType::boolean, "", "", "false",
                  "use the certificate of [tls] on the Kafka port", "true or false", apply_kafka_tls,
                  [](const Settings& s) { return std::string(s.kafka.uses_tls ? "true" : "false"); }},
    SettingRecord{"kafka", "partitions", SettingType::integer, "", "", "1",
                  "partitions of a topic whose creator does not say", "a number from 1 to 256", apply_kafka_partitions,
                  [](const Settings& s) { return std::to_string(s.kafka.partitions); }},
    SettingRecord{"kafka", "transaction_bytes", SettingType::size, "", "", "4GiB",
                  "disk space for the records of one open transaction", "a size such as 4GiB, at least 1MiB",
                  apply_kafka_transaction_bytes,
                  [](const Settings& s) { return size_text(s.kafka.transaction_bytes); }},
    SettingRecord{"kafka", "staged_bytes", SettingType::size, "", "", "16GiB",
                  "disk space for the records of all open transactions", "a size such as 16GiB, at least 1MiB",
                  apply_kafka_staged_bytes, [](const Settings& s) { return size_text(s.kafka.staged_bytes); }},
    SettingRecord{"postgres", "listen", SettingType::address, "--postgres", "HOST:PORT", "off",
                  "address for PostgreSQL clients", "an address such as 127.0.0.1:5432, or off", apply_postgres_listen,
                  [](const Settings& s) { return s.postgres.address ? s.postgres.address->text() : "off"; }},
    SettingRecord{"postgres", "tls", SettingType::boolean, "", "", "true",
                  "require TLS on the PostgreSQL port if [tls] has a certificate", "true or false", apply_postgres_tls,
                  [](const Settings& s) { return std::string(s.postgres.uses_tls ? "true" : "false"); }},
    SettingRecord{"postgres", "timeout", SettingType::text, "", "", "1m",
                  "time limit of a statement on the PostgreSQL port", "a duration from 100ms to 1d",
                  apply_postgres_timeout,
                  [](const Settings& s) { return record::format_duration(s.postgres.timeout_ms); }},
    SettingRecord{"postgres", "spool_bytes", SettingType::size, "", "", "1GiB",
                  "disk space for results that PostgreSQL clients have not read yet",
                  "a size such as 1GiB, at least 1MiB", apply_postgres_spool,
                  [](const Settings& s) { return size_text(s.postgres.spool_bytes); }},
    SettingRecord{"cluster", "nodes", SettingType::list, "--cluster", "NODES", "",
                  "nodes of the cluster, as NAME@HOST:PORT,...",
                  "three nodes such as n1@10.0.0.1:7400,n2@10.0.0.2:7400,n3@10.0.0.3:7400", apply_cluster_nodes,
                  show_cluster_nodes},
    SettingRecord{"cluster", "listen", SettingType::address, "--peer", "HOST:PORT", "",
                  "address for other nodes; default from --cluster", "an address such as 0.0.0.0:7400 or [::]:7400",
                  apply_peer_listen, [](const Settings& s) { return s.peer_listen; }},
    SettingRecord{"cluster", "advertise", SettingType::address, "--advertise", "HOST:PORT", "",
                  "own address, for a node that joins later",
                  "an address that other nodes can reach, such as 10.0.0.4:7400", apply_advertise,
                  [](const Settings& s) { return s.cluster_advertise ? s.cluster_advertise->text() : std::string(); }},
    SettingRecord{"cluster", "secret", SettingType::text, "", "", "",
                  "the secret that all nodes share, instead of a file", "at least 20 characters", apply_cluster_secret,
                  [](const Settings& s) {
                      return std::string(s.cluster_secret.empty() || !s.cluster_secret_file.empty() ? "" : "(hidden)");
                  }},
    SettingRecord{"cluster", "secret_file", SettingType::text, "", "", "", "file with the secret that all nodes share",
                  "a file that only its owner can read", apply_path<&Settings::cluster_secret_file>,
                  [](const Settings& s) { return s.cluster_secret_file; }},
    SettingRecord{"cluster", "compression", SettingType::choice, "", "", "lz4",
                  "how the leader compresses events that it sends to other machines", "lz4 or none", apply_compression,
                  [](const Settings& s) { return std::string(s.cluster_compresses ? "lz4" : "none"); }},
    SettingRecord{
        "cluster", "copy_rate", SettingType::size, "", "", "",
        "most that this node fetches per second while it gets a copy; default: no limit",
        "a size such as 50MiB, at least 1MiB", apply_copy_rate,
        [](const Settings& s) { return s.copy_bytes_per_second == 0 ? "" : size_text(s.copy_bytes_per_second); }},
    SettingRecord{"auth", "mode", SettingType::choice, "", "", "auto",
                  "whether API keys are required; auto requires them if any are configured", "none, keys or auto",
                  apply_auth_mode, show_auth_mode, true},
    SettingRecord{
        "auth", "keys", SettingType::keys, "", "", "",
        "API keys, each name:role:sha256[:stream...]; roles are sender, reader, writer, admin",
        "keys with a name (of A-Z a-z 0-9 - _ .), a role (sender, reader, writer or admin) and a sha256 (64 hex "
        "digits)",
        apply_keys, show_keys, true},
    SettingRecord{"auth", "root_key_file", SettingType::text, "", "", "",
                  "file with the API key of one more admin, in plain text", "a file that only its owner can read",
                  apply_path<&Settings::root_key_file>, [](const Settings& s) { return s.root_key_file; }, true},
    SettingRecord{"auth.oidc", "issuer", SettingType::text, "", "", "",
                  "the OpenID Connect provider for single sign-on", "an https URL, or an http URL of this machine",
                  apply_oidc_issuer, [](const Settings& s) { return s.door.oidc.issuer; }, true},
    oidc_record<&auth::Provider::client_id>("client_id", "", "this server's name at the provider", "a client id"),
    oidc_record<&auth::Provider::secret_file>("client_secret_file", "", "file with the client's secret",
                                              "a file that only its owner can read"),
    oidc_record<&auth::Provider::ca_file>(
        "ca_file", "", "certificates to trust for the provider, instead of the system's", "a PEM file"),
    SettingRecord{"auth.oidc", "scopes", SettingType::list, "", "", "profile, email",
                  "scopes to ask for, besides openid", "names of scopes", apply_oidc_scopes,
                  [](const Settings& s) { return list_text(s.door.oidc.scopes); }, true},
    oidc_record<&auth::Provider::groups_claim>("groups_claim", "groups", "the claim that lists a user's groups",
                                               "the name of a claim"),
    SettingRecord{"auth.oidc", "groups", SettingType::list, "", "", "",
                  "the rights of each group; a user's first match decides",
                  "entries such as ops=admin or shop=reader:shop_*:returns", apply_oidc_groups, show_oidc_groups, true},
    SettingRecord{"", "connections", SettingType::connections, "", "", "",
                  "other systems that sinks, sources and alerts can name",
                  "a table [connections.NAME] for each, with url and optional keys such as secret_file",
                  apply_connections, show_connections, true},
    SettingRecord{"alerts", "to", SettingType::text, "", "", "", "the connection that built-in alerts are sent to",
                  "the name of a webhook connection", apply_alerts_to, [](const Settings& s) { return s.alerts.to; },
                  true},
    SettingRecord{"alerts", "every", SettingType::text, "", "", "10s", "how often built-in alerts are checked",
                  "a duration from 10ms to 30d", apply_alert_span<&Settings::Alerts::every_ms>,
                  [](const Settings& s) { return record::format_duration(s.alerts.every_ms); }, true},
    SettingRecord{"alerts", "lag", SettingType::text, "", "", "5m",
                  "alert when a view, consumer group or sink lags by more than this", "a duration from 10ms to 30d",
                  apply_alert_span<&Settings::Alerts::lag_ms>,
                  [](const Settings& s) { return record::format_duration(s.alerts.lag_ms); }, true},
    SettingRecord{"alerts", "silent_after", SettingType::text, "", "", "10m",
                  "alert when a stream with regular events has had none for this long", "a duration from 10ms to 30d",
                  apply_alert_span<&Settings::Alerts::silent_after_ms>,
                  [](const Settings& s) { return record::format_duration(s.alerts.silent_after_ms); }, true},
    SettingRecord{"limits", "memory", SettingType::size, "", "", "512MiB", "memory budget for caches and queues",
                  "a size such as 512MiB, at least 64MiB", apply_memory,
                  [](const Settings& s) { return size_text(s.memory_bytes); }},
    SettingRecord{"limits", "dedup_memory", SettingType::size, "", "", "memory/4",
                  "part of the memory budget for finding duplicates",
                  "memory/4, or a size such as 128MiB, at least 4MiB", apply_dedup_memory,
                  [](const Settings& s) { return size_text(s.dedup_memory_bytes); }},
    SettingRecord{"limits", "query_memory", SettingType::size, "", "", "512MiB", "memory of each query's process",
                  "a size such as 512MiB, at least 64MiB", apply_query_memory,
                  [](const Settings& s) { return size_text(s.query_memory_bytes); }},
    SettingRecord{"limits", "query_spill", SettingType::size, "", "", "16GiB",
                  "disk space for the sorts and joins of all running queries",
                  "off, or a size such as 16GiB, at least 16MiB", apply_query_spill,
                  [](const Settings& s) { return s.query_spill_bytes == 0 ? "off" : size_text(s.query_spill_bytes); }},
    SettingRecord{"storage", "wal_bytes", SettingType::size, "", "", "1GiB",
                  "start a checkpoint when the write-ahead log reaches this size",
                  "a size such as 1GiB, at least 256MiB", apply_wal_bytes,
                  [](const Settings& s) { return size_text(s.wal_bytes); }},
    SettingRecord{"storage", "apply_lag_bytes", SettingType::size, "", "", "1GiB",
                  "pause ingest when tables lag behind the log by more than this",
                  "a size such as 1GiB, at least 80MiB", apply_lag_bytes,
                  [](const Settings& s) { return size_text(s.apply_lag_bytes); }},
    SettingRecord{
        "storage", "wal_keep", SettingType::size, "", "", "4GiB",
        "recent log that each node of a cluster keeps, so that a node that was away can catch up without a copy",
        "a size such as 4GiB, at least 1MiB", apply_wal_keep,
        [](const Settings& s) { return size_text(s.wal_keep_bytes); }},
    SettingRecord{"storage", "fsync", SettingType::choice, "", "", "quorum",
                  "when events are acknowledged; quorum: once a majority of the nodes have them on disk",
                  "quorum: nothing is acknowledged before it is on the disks of a majority", apply_fsync,
                  [](const Settings&) { return std::string("quorum"); }},
    SettingRecord{"storage", "hold_format", SettingType::boolean, "", "", "false",
                  "keep the present data format after an upgrade, so that the older version can still be started",
                  "true or false", apply_hold_format,
                  [](const Settings& s) { return std::string(s.hold_format ? "true" : "false"); }},
    SettingRecord{"streams", "undeclared", SettingType::choice, "", "", "allow",
                  "whether the first event for an unknown stream creates it", "allow or deny", apply_undeclared,
                  [](const Settings& s) { return std::string(s.undeclared_streams ? "allow" : "deny"); }},
    SettingRecord{"streams", "spread", SettingType::boolean, "", "", "false",
                  "put a new stream into the shard with the fewest streams, instead of shard 0", "true or false",
                  apply_spread, [](const Settings& s) { return std::string(s.spreads_streams ? "true" : "false"); }},
    SettingRecord{"log", "level", SettingType::choice, "", "", "auto",
                  "least level that is logged; auto is warning on a terminal, otherwise info",
                  "auto, debug, info, warning or error", apply_log_level, show_log_level, true},
    SettingRecord{"log", "format", SettingType::choice, "", "", "text", "form of the log's lines", "text or json",
                  apply_log_format, [](const Settings& s) { return std::string(s.logs_json ? "json" : "text"); }},
    SettingRecord{"audit", "reads", SettingType::boolean, "", "", "false",
                  "also count queries and tails in sys.audit, by key and stream", "true or false", apply_audit_reads,
                  [](const Settings& s) { return std::string(s.audits_reads ? "true" : "false"); }, true},
    SettingRecord{"traces", "to", SettingType::text, "", "", "", "connection to an OTLP/HTTP endpoint that gets spans",
                  "the name of a connection", apply_path<&Settings::traces_to>,
                  [](const Settings& s) { return s.traces_to; }},
    SettingRecord{"traces", "one_in", SettingType::integer, "", "", "100",
                  "trace one in this many requests that have no traceparent; 0: none", "a whole number from 0",
                  apply_traces_one_in, [](const Settings& s) { return std::to_string(s.traces_one_in); }},
    SettingRecord{"ui", "label", SettingType::text, "", "", "",
                  "name shown on every screen of the web UI, such as prod or test", "up to 40 characters on one line",
                  apply_label, [](const Settings& s) { return s.door.label; }, true},
    SettingRecord{"ui", "colour", SettingType::choice, "", "", "none", "colour of the band at the top of the web UI",
                  "none, red, orange, green, blue or violet", apply_colour,
                  [](const Settings& s) { return s.door.colour.empty() ? "none" : s.door.colour; }, true},
    SettingRecord{"ui", "read_only", SettingType::boolean, "", "", "false",
                  "make the web UI read-only, even for admin keys", "true or false", apply_read_only,
                  [](const Settings& s) { return std::string(s.door.page_reads_only ? "true" : "false"); }, true},
};

}  // namespace

const char* setting_type_in_file(SettingType type) {
    switch (type) {
        case SettingType::size:
            return "a size in quotes, with its unit";
        case SettingType::integer:
            return "an integer";
        case SettingType::boolean:
            return "a boolean";
        case SettingType::list:
            return "a list of strings";
        case SettingType::keys:
        case SettingType::listeners:
            return "a list of tables";
        case SettingType::connections:
            return "tables";
        case SettingType::text:
        case SettingType::choice:
        case SettingType::address:
            return "a string";
    }
    return "a string";
}

std::span<const SettingRecord> setting_records() {
    return records;
}

std::string setting_name(const SettingRecord& record) {
    return record.section[0] == '\0' ? record.key : std::string(record.section) + "." + record.key;
}

std::string environment_name(const SettingRecord& record) {
    std::string name = "WEIR_" + upper_ascii(setting_name(record));
    std::ranges::replace(name, '.', '_');
    return name;
}

}  // namespace weir::server
