// The table of settings: names, bounds, words, and what a good value becomes.
#include "auth/scram.h"
#include "base/ascii.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "login/oidc.h"
#include "os/address.h"
#include "record/json.h"
#include "record/stream.h"
#include "record/time.h"
#include "server/root_key.h"
#include "server/settings.h"
#include "server/settings_parts.h"

#include <algorithm>
#include <array>

namespace weir::server {
namespace {

using Door = http::AccessRules;

constexpr std::size_t keys_max = 256;
constexpr std::ptrdiff_t label_letters_max = 40;
constexpr std::array<std::string_view, 4> level_names{"debug", "info", "warning", "error"};  // in the order of Level

// The value is not what `allowed` says, and nothing more is to be said.
Error not_allowed(std::string more = {}, std::int64_t item = -1) {
    return Error{Errc::invalid_argument, std::move(more), 0, item};
}

Status allowed_if(bool is_allowed) {
    return is_allowed ? Status() : not_allowed();
}

// The value that these members lead to: value_at<&Settings::kafka, &kafka::Listener::uses_tls>(settings).
template <auto... members>
auto& value_at(auto& settings) {
    return (settings.*....*members);  // a fold over the operator .*
}

bool is_any_text(std::string_view) {
    return true;
}

// A zero would end it early.
bool is_path(std::string_view text) {
    return text.find('\0') == std::string_view::npos;
}

bool is_folder(std::string_view text) {
    return !text.empty() && is_path(text);
}

bool is_address(std::string_view text) {
    return os::parse_host_port(text).has_value();
}

bool is_version(std::string_view text) {
    return text.find_first_not_of("0123456789.") == text.npos && std::ranges::count(text, '.') == 2;
}

bool is_base_path(std::string_view text) {
    return text.empty() || (http::is_plain_path(text) && !text.ends_with('/'));
}

bool is_issuer(std::string_view text) {
    return text.empty() || (login::is_safe_url(text) && text.find('?') == text.npos);
}

bool is_public_url(std::string_view text) {
    const bool has_scheme = text.starts_with("http://") || text.starts_with("https://");
    return text.empty() || (has_scheme && !text.ends_with("//") && percent_encoded(text, ":/[]%") == text);
}

bool is_label(std::string_view text) {
    const auto letters =
        std::ranges::count_if(text, [](char c) { return (static_cast<unsigned char>(c) & 0xc0) != 0x80; });
    return letters <= label_letters_max && record::is_utf8(text) && printable(text) == text;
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

template <bool (*is_good)(std::string_view), auto... members>
Status apply_text(const SettingInput& input, Settings& settings) {
    if (!is_good(input.text)) return not_allowed();
    value_at<members...>(settings) = input.text;
    return {};
}

template <bool (*is_good)(std::string_view), auto... members>
constexpr SettingRecord text_record(const char* section, const char* key, const char* default_text, const char* help,
                                    const char* allowed, bool reloads = false) {
    const auto show = [](const Settings& s) { return value_at<members...>(s); };
    return {section, key,    SettingType::text, "", "", default_text, help, allowed, apply_text<is_good, members...>,
            show,    reloads};
}

template <std::uint64_t least, auto... members>
constexpr SettingRecord size_record(const char* section, const char* key, const char* default_text, const char* help,
                                    const char* allowed) {
    const auto apply = [](const SettingInput& input, Settings& s) {
        return apply_size(input, least, value_at<members...>(s));
    };
    const auto show = [](const Settings& s) { return size_text(value_at<members...>(s)); };
    return {section, key, SettingType::size, "", "", default_text, help, allowed, apply, show};
}

template <auto... members>
constexpr SettingRecord switch_record(const char* section, const char* key, const char* flag, const char* default_text,
                                      const char* help, bool reloads = false) {
    const auto apply = [](const SettingInput& input, Settings& s) {
        const Result<bool> yes = parse_bool(input.text);
        if (yes) value_at<members...>(s) = yes.value();
        return allowed_if(yes.has_value());
    };
    const auto show = [](const Settings& s) { return std::string(value_at<members...>(s) ? "true" : "false"); };
    return {section, key, SettingType::boolean, flag, "", default_text, help, "true or false", apply, show, reloads};
}

template <std::int64_t kafka::Listener::*span_ms>
constexpr SettingRecord group_span_record(const char* key, const char* default_text, const char* help) {
    const auto apply = [](const SettingInput& input, Settings& s) -> Status {
        const auto ms = record::parse_duration_ms(input.text);
        if (!ms || *ms < 50 || *ms > 1'800'000) return not_allowed();
        s.kafka.*span_ms = *ms;
        return {};
    };
    const auto show = [](const Settings& s) { return record::format_duration(s.kafka.*span_ms); };
    return {"kafka", key, SettingType::text, "", "", default_text, help, "a duration from 50ms to 30m", apply, show};
}

template <std::int64_t Settings::Alerts::*span_ms>
constexpr SettingRecord alert_span_record(const char* key, const char* default_text, const char* help) {
    const auto apply = [](const SettingInput& input, Settings& s) -> Status {
        const auto ms = record::parse_duration_ms(input.text);
        if (!ms || *ms < 10 || *ms > 30 * std::int64_t{86'400'000}) return not_allowed();
        s.alerts.*span_ms = *ms;
        return {};
    };
    const auto show = [](const Settings& s) { return record::format_duration(s.alerts.*span_ms); };
    return {"alerts", key, SettingType::text, "", "", default_text, help, "a duration from 10ms to 30d", apply,
            show,     true};
}

template <std::int64_t Settings::Archive::*span_ms, std::int64_t least_ms, std::int64_t most_ms>
constexpr SettingRecord archive_span_record(const char* key, const char* default_text, const char* help,
                                            const char* allowed) {
    const auto apply = [](const SettingInput& input, Settings& s) -> Status {
        const auto ms = record::parse_duration_ms(input.text);
        if (!ms || *ms < least_ms || *ms > most_ms) return not_allowed();
        s.archive.*span_ms = *ms;
        return {};
    };
    const auto show = [](const Settings& s) { return record::format_duration(s.archive.*span_ms); };
    return {"archive", key, SettingType::text, "", "", default_text, help, allowed, apply, show};
}

template <auto listener>
Status apply_port(const SettingInput& input, Settings& settings) {
    std::optional<os::HostPort>& out = (settings.*listener).address;
    out.reset();
    if (input.text == "off") return {};
    Result<os::HostPort> address = os::parse_host_port(input.text);
    if (!address) return not_allowed();
    out = std::move(address).value();
    return {};
}

Status apply_postgres_timeout(const SettingInput& input, Settings& settings) {
    const auto ms = record::parse_duration_ms(input.text);
    if (!ms || *ms < 100 || *ms > 86'400'000) return not_allowed();
    settings.postgres.timeout_ms = *ms;
    return {};
}

Status apply_postgres_auth(const SettingInput& input, Settings& settings) {
    settings.postgres.uses_scram = input.text == "scram";
    return allowed_if(settings.postgres.uses_scram || input.text == "password");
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

Status apply_kafka_partitions(const SettingInput& input, Settings& settings) {
    const std::int32_t count = number_from<std::int32_t>(input.text).value_or(0);
    if (count < 1 || count > limits::partitions_max) return not_allowed();
    settings.kafka.partitions = count;
    return {};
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
template <auto secret>
Status apply_cluster_secret(const SettingInput& input, Settings& settings) {
    settings.*secret = trimmed(std::string_view(input.text).substr(0, input.text.find_last_not_of("\r\n") + 1));
    return {};
}

Status apply_compression(const SettingInput& input, Settings& settings) {
    settings.cluster_compresses = input.text == "lz4";
    return allowed_if(settings.cluster_compresses || input.text == "none");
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

Status apply_plaintext_ports(const SettingInput& input, Settings& settings) {
    for (std::size_t i = 0; i < input.items.size(); ++i)
        if (input.items[i] != "kafka" && input.items[i] != "postgres")
            return not_allowed("", static_cast<std::int64_t>(i));
    settings.plaintext_ports = input.items;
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

Status apply_auth_mode(const SettingInput& input, Settings& settings) {
    settings.auth_mode = AuthMode::automatic;
    if (input.text == "none") settings.auth_mode = AuthMode::none;
    if (input.text == "keys") settings.auth_mode = AuthMode::keys;
    return allowed_if(settings.auth_mode != AuthMode::automatic || input.text == "auto");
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
        const auto wrong = [&](const std::string& why) {
            return not_allowed(
                concat("; the key ", is_name(key.name) ? key.name : concat("number ", key.number), ' ', why),
                static_cast<std::int64_t>(i));
        };
        if (i >= keys_max) return wrong(concat("is one too many, because the limit is ", keys_max));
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
        if (const Status good = key.scram ? auth::check_scram_verifier(*key.scram, *digest) : Status(); !good)
            return wrong("has a wrong scram: " + good.error().detail);
        keys.push_back({key.name, *digest, *role, scope.value(), groups.value(), limit, key.scram.value_or("")});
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

Status apply_all_customers(const SettingInput& input, Settings& settings) {
    for (std::size_t i = 0; i < input.items.size(); ++i)
        if (!input.items[i].starts_with(login::oidc_prefix) && !is_name(input.items[i]))
            return not_allowed({}, static_cast<std::int64_t>(i));
    settings.all_customers = input.items;
    return {};
}

template <std::string auth::Provider::*text, bool (*is_good)(std::string_view) = is_path>
constexpr SettingRecord oidc_record(const char* key, const char* default_text, const char* help, const char* allowed) {
    return text_record<is_good, &Settings::door, &Door::oidc, text>("auth.oidc", key, default_text, help, allowed,
                                                                    true);
}

Status apply_oidc_scopes(const SettingInput& input, Settings& settings) {
    settings.door.oidc.scopes = input.items;
    return {};
}

// A group is "NAME=ROLE", and then ":STREAM" for each stream that it is limited to.
Status apply_oidc_groups(const SettingInput& input, Settings& settings) {
    std::vector<auth::ApiKey> groups;
    for (const std::string& item : input.items) {
        const auto wrong = [&groups](std::string why) { return not_allowed(std::move(why), std::ssize(groups)); };
        const std::size_t equals = item.rfind('=');
        if (equals == std::string::npos || equals == 0) return wrong("");
        std::string rights = item.substr(equals + 1);
        const std::size_t colon = rights.find(':');
        const auto role = auth::parse_role(rights.substr(0, colon));
        if (!role || *role == auth::Role::sender) return wrong("; the role is reader, writer or admin");
        std::ranges::replace(rights, ':', ',');
        const auto scope = colon == std::string::npos ? sql::StreamScope() : login::scope_of(rights.substr(colon + 1));
        if (!scope) return wrong("; " + scope.error().detail);
        groups.push_back({item.substr(0, equals), {}, *role, scope.value(), scope.value()});
    }
    settings.door.oidc.groups = std::move(groups);
    return {};
}

std::string show_oidc_groups(const Settings& settings) {
    std::vector<std::string> items;
    for (const auth::ApiKey& group : settings.door.oidc.groups)
        items.push_back(group.name + '=' + auth::role_name(group.role) +
                        (group.streams.is_limited() ? ':' + group.streams.text(":") : ""));
    return list_text(items);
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

Status apply_query_spill(const SettingInput& input, Settings& settings) {
    settings.query_spill_bytes = 0;
    return input.text == "off" ? Status() : apply_size(input, 16 * limits::mib, settings.query_spill_bytes);
}

Status apply_query_threads(const SettingInput& input, Settings& settings) {
    constexpr std::uint32_t threads_max = 64;
    settings.query_threads = number_from<std::uint32_t>(input.text).value_or(UINT32_MAX);
    return allowed_if(settings.query_threads <= threads_max);
}

Status apply_fsync(const SettingInput& input, Settings& /*settings*/) {
    return allowed_if(input.text == "quorum");
}

Status apply_undeclared(const SettingInput& input, Settings& settings) {
    if (input.text != "allow" && input.text != "deny") return not_allowed();
    settings.undeclared_streams = input.text == "allow";
    return {};
}

Status apply_default_retain(const SettingInput& input, Settings& settings) {
    settings.default_retain_ms.reset();
    if (input.text.empty()) return {};
    if (same_text(input.text, "forever")) {
        settings.default_retain_ms = record::retain_forever_ms;
        return {};
    }
    const std::int64_t ms = record::parse_duration_ms(input.text).value_or(0);
    if (ms < 1000 || ms > 3650LL * 86'400'000) return not_allowed();
    settings.default_retain_ms = ms;
    return {};
}

Status apply_colour(const SettingInput& input, Settings& settings) {
    constexpr std::array<std::string_view, 6> colours{"none", "red", "orange", "green", "blue", "violet"};
    if (std::ranges::find(colours, input.text) == colours.end()) return not_allowed();
    settings.door.colour = input.text == "none" ? "" : input.text;
    return {};
}

Status apply_log_level(const SettingInput& input, Settings& settings) {
    const auto name = std::ranges::find(level_names, input.text);
    settings.log_level.reset();
    if (name != level_names.end()) settings.log_level = static_cast<obs::Level>(name - level_names.begin());
    return allowed_if(settings.log_level || input.text == "auto");
}

std::string show_log_level(const Settings& settings) {
    return std::string(settings.log_level ? level_names.at(static_cast<std::size_t>(*settings.log_level)) : "auto");
}

Status apply_log_format(const SettingInput& input, Settings& settings) {
    settings.logs_json = input.text == "json";
    return allowed_if(settings.logs_json || input.text == "text");
}

Status apply_traces_one_in(const SettingInput& input, Settings& settings) {
    const auto number = number_from<std::uint32_t>(input.text);
    settings.traces_one_in = number.value_or(0);
    return allowed_if(number.has_value());
}

Status apply_stop_delay(const SettingInput& input, Settings& settings) {
    const auto ms = record::parse_duration_ms(input.text);
    if (!ms || *ms > 60'000) return not_allowed();
    settings.stop_delay_ms = *ms;
    return {};
}

// In the order of --help, `weir config print` and sys.config.
constexpr std::array records{
    SettingRecord{"node", "data_dir", SettingType::text, "--data", "DIR", "./weir-data", "directory for all data",
                  "a folder", apply_text<is_folder, &Settings::data_dir>, [](const Settings& s) { return s.data_dir; }},
    SettingRecord{"node", "id", SettingType::text, "--node-id", "NAME", "n1", "name of this node",
                  "1 to 64 of the characters A-Z a-z 0-9 - _ .", apply_text<is_name, &Settings::node_id>,
                  [](const Settings& s) { return s.node_id; }},
    SettingRecord{"node", "stop_delay", SettingType::text, "", "", "0s",
                  "how long the server keeps serving after SIGTERM, until a load balancer has removed it",
                  "a duration from 0s to 1m", apply_stop_delay,
                  [](const Settings& s) { return record::format_duration(s.stop_delay_ms); }},
    SettingRecord{"http", "listen", SettingType::address, "--http", "HOST:PORT", "127.0.0.1:8080",
                  "HTTP address; port 0 picks one", "an address such as 127.0.0.1:8080 or [::1]:8080",
                  apply_text<is_address, &Settings::http_listen>, [](const Settings& s) { return s.http_listen; }},
    switch_record<&Settings::insecure>("", "insecure", "--insecure", "false",
                                       "allow a non-loopback address or a proxy without API keys"),
    switch_record<&Settings::is_careful>("", "careful", "", "false",
                                         "refuse changes, definitions and tokens' queries that have a doubt"),
    SettingRecord{"http", "hosts", SettingType::list, "", "", "",
                  "host names that clients may use, besides localhost and IP addresses", "host names, without http://",
                  apply_hosts, [](const Settings& s) { return list_text(s.door.hosts); }, true},
    SettingRecord{"http", "origins", SettingType::list, "", "", "", "origins of other web pages that may use the API",
                  "origins such as https://app.example.com, without a path", apply_origins,
                  [](const Settings& s) { return list_text(s.door.origins); }, true},
    SettingRecord{"http", "proxies", SettingType::list, "", "", "",
                  "proxies whose X-Forwarded-For is trusted for hooks and public keys",
                  "IP addresses or networks such as 10.0.0.0/8", apply_proxies, show_proxies, true},
    text_record<is_base_path, &Settings::door, &Door::base_path>(
        "http", "base_path", "", "path prefix that a proxy forwards unchanged",
        "a path such as /weir, of the characters A-Z a-z 0-9 - _ . ~ /, without a trailing slash", true),
    text_record<is_version, &Settings::door, &Door::elasticsearch_version>(
        "http", "elasticsearch_version", "8.19.0", "version that /es reports to Elasticsearch senders",
        "a version such as 9.1.0", true),
    text_record<is_path, &Settings::tls_cert_file>(
        "tls", "cert_file", "", "certificate chain of the server; switches HTTP to HTTPS", "a PEM file", true),
    text_record<is_path, &Settings::tls_key_file>("tls", "key_file", "", "private key of the certificate",
                                                  "a PEM file without a passphrase", true),
    SettingRecord{"tls", "plaintext_ports", SettingType::list, "", "", "",
                  "ports that may take API keys without TLS although there is a certificate", "kafka or postgres",
                  apply_plaintext_ports, [](const Settings& s) { return list_text(s.plaintext_ports); }},
    SettingRecord{"tcp", "listeners", SettingType::listeners, "", "", "[]",
                  "ports that take lines of JSON or syslog, each for one stream",
                  R"(listeners such as [{ address = "127.0.0.1:5514", stream = "logs", format = "syslog" }])",
                  apply_listeners, show_listeners},
    SettingRecord{"kafka", "listen", SettingType::address, "--kafka", "HOST:PORT", "off", "address for Kafka clients",
                  "an address such as 127.0.0.1:9092, or off", apply_port<&Settings::kafka>,
                  [](const Settings& s) { return s.kafka.address ? s.kafka.address->text() : "off"; }},
    SettingRecord{"kafka", "advertise", SettingType::address, "", "", "",
                  "address that Kafka clients are told to use; default: the one that they reached",
                  "an address that clients can reach, such as kafka.example.com:9092", apply_kafka_advertise,
                  [](const Settings& s) { return s.kafka.advertise ? s.kafka.advertise->text() : std::string(); }},
    switch_record<&Settings::kafka, &kafka::Listener::uses_tls>("kafka", "tls", "", "false",
                                                                "use the certificate of [tls] on the Kafka port"),
    SettingRecord{"kafka", "partitions", SettingType::integer, "", "", "1",
                  "partitions of a topic whose creator does not say", "a number from 1 to 256", apply_kafka_partitions,
                  [](const Settings& s) { return std::to_string(s.kafka.partitions); }},
    size_record<limits::mib, &Settings::kafka, &kafka::Listener::transaction_bytes>(
        "kafka", "transaction_bytes", "4GiB", "disk space for the records of one open transaction",
        "a size such as 4GiB, at least 1MiB"),
    size_record<limits::mib, &Settings::kafka, &kafka::Listener::staged_bytes>(
        "kafka", "staged_bytes", "16GiB", "disk space for the records of all open transactions",
        "a size such as 16GiB, at least 1MiB"),
    group_span_record<&kafka::Listener::group_session_timeout_ms>(
        "group_session_timeout", "45s", "a consumer with group.protocol=consumer is removed after this much silence"),
    group_span_record<&kafka::Listener::group_heartbeat_interval_ms>("group_heartbeat_interval", "5s",
                                                                     "how often such a consumer sends a heartbeat"),
    SettingRecord{"postgres", "listen", SettingType::address, "--postgres", "HOST:PORT", "off",
                  "address for PostgreSQL clients", "an address such as 127.0.0.1:5432, or off",
                  apply_port<&Settings::postgres>,
                  [](const Settings& s) { return s.postgres.address ? s.postgres.address->text() : "off"; }},
    switch_record<&Settings::postgres, &postgres::Listener::uses_tls>(
        "postgres", "tls", "", "true", "require TLS on the PostgreSQL port if [tls] has a certificate"),
    SettingRecord{"postgres", "auth", SettingType::choice, "", "", "password",
                  "how PostgreSQL clients prove their API key", "password or scram", apply_postgres_auth,
                  [](const Settings& s) { return std::string(s.postgres.uses_scram ? "scram" : "password"); }},
    switch_record<&Settings::postgres, &postgres::Listener::is_strict>(
        "postgres", "strict", "", "false", "begin each PostgreSQL session with weir.strict on"),
    SettingRecord{"postgres", "timeout", SettingType::text, "", "", "1m",
                  "time limit of a statement on the PostgreSQL port", "a duration from 100ms to 1d",
                  apply_postgres_timeout,
                  [](const Settings& s) { return record::format_duration(s.postgres.timeout_ms); }},
    size_record<limits::mib, &Settings::postgres, &postgres::Listener::spool_bytes>(
        "postgres", "spool_bytes", "1GiB", "disk space for results that PostgreSQL clients have not read yet",
        "a size such as 1GiB, at least 1MiB"),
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
                  "the secret that all nodes share, instead of a file", "at least 20 characters",
                  apply_cluster_secret<&Settings::cluster_secret>,
                  [](const Settings& s) {
                      return std::string(s.cluster_secret.empty() || !s.cluster_secret_file.empty() ? "" : "(hidden)");
                  }},
    text_record<is_path, &Settings::cluster_secret_file>("cluster", "secret_file", "",
                                                         "file with the secret that all nodes share",
                                                         "a file that only its owner can read"),
    SettingRecord{"cluster", "second_secret", SettingType::text, "", "", "", "the second secret, instead of a file",
                  "at least 20 characters", apply_cluster_secret<&Settings::cluster_second_secret>,
                  [](const Settings& s) {
                      return std::string(
                          s.cluster_second_secret.empty() || !s.cluster_second_secret_file.empty() ? "" : "(hidden)");
                  }},
    text_record<is_path, &Settings::cluster_second_secret_file>(
        "cluster", "second_secret_file", "", "file with a secret that other nodes may have, while it is replaced",
        "a file that only its owner can read"),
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
    SettingRecord{"auth", "all_customers", SettingType::list, "", "", "",
                  "the keys, and the groups as oidc:GROUP, that may read the rows of all customers",
                  "names of keys, or entries such as oidc:analysts", apply_all_customers,
                  [](const Settings& s) { return list_text(s.all_customers); }, true},
    text_record<is_path, &Settings::root_key_file>("auth", "root_key_file", "",
                                                   "file with the API key of one more admin, in plain text",
                                                   "a file that only its owner can read", true),
    text_record<is_path, &Settings::door, &Door::token_secret_file>(
        "auth", "token_secret_file", "", "file with the secret that signs tokens; a single node creates its own",
        "a file with 64 hex digits that only its owner can read", true),
    oidc_record<&auth::Provider::issuer, is_issuer>("issuer", "", "the OpenID Connect provider for single sign-on",
                                                    "an https URL, or an http URL of this machine"),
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
    SettingRecord{"outbound", "allow", SettingType::list, "", "", "",
                  "hosts that admins may add connections to, in the page or by a request",
                  "entries such as hooks.slack.com, *.db.internal:5432 or 10.0.3.0/24, or *", apply_outbound_allow,
                  [](const Settings& s) { return list_text(s.outbound_allow); }, true},
    SettingRecord{"", "hooks", SettingType::connections, "", "", "", "addresses that take signed webhooks",
                  "a table [hooks.NAME] for each, with stream, scheme and secret_file", apply_hooks, show_hooks, true},
    text_record<is_any_text, &Settings::alerts, &Settings::Alerts::to>(
        "alerts", "to", "", "the connection that built-in alerts are sent to",
        "the name of a webhook or mail connection", true),
    alert_span_record<&Settings::Alerts::every_ms>("every", "10s", "how often built-in alerts are checked"),
    alert_span_record<&Settings::Alerts::lag_ms>("lag", "5m",
                                                 "alert when a view, consumer group or sink lags by more than this"),
    alert_span_record<&Settings::Alerts::silent_after_ms>(
        "silent_after", "10m", "alert when a stream with regular events has had none for this long"),
    text_record<is_any_text, &Settings::archive, &Settings::Archive::to>("archive", "to", "",
                                                                         "the connection that gets a continuous backup",
                                                                         "the name of a connection to S3 or a folder"),
    archive_span_record<&Settings::Archive::keep_ms, 1'000, 3'650 * std::int64_t{86'400'000}>(
        "keep", "7d", "how far back a restore from the archive can go", "a duration from 1s to 3650d"),
    archive_span_record<&Settings::Archive::every_ms, 100, 30'000>(
        "every", "2s", "the time between two uploads of the log", "a duration from 100ms to 30s"),
    text_record<is_path, &Settings::archive, &Settings::Archive::restore>(
        "archive", "restore", "", "the history from which a node with an empty data directory restores itself",
        "the id of a history in `weir archive ls`"),
    switch_record<&Settings::archive, &Settings::Archive::resumes>(
        "archive", "resume", "", "false", "a node that has restored itself does not wait on hold"),
    SettingRecord{"limits", "memory", SettingType::size, "", "", "512MiB", "memory budget for caches and queues",
                  "a size such as 512MiB, at least 64MiB", apply_memory,
                  [](const Settings& s) { return size_text(s.memory_bytes); }},
    SettingRecord{"limits", "dedup_memory", SettingType::size, "", "", "memory/4",
                  "part of the memory budget for finding duplicates",
                  "memory/4, or a size such as 128MiB, at least 4MiB", apply_dedup_memory,
                  [](const Settings& s) { return size_text(s.dedup_memory_bytes); }},
    size_record<memory_min, &Settings::query_memory_bytes>(
        "limits", "query_memory", "512MiB", "memory of each query's process", "a size such as 512MiB, at least 64MiB"),
    SettingRecord{"limits", "query_spill", SettingType::size, "", "", "16GiB",
                  "disk space for the sorts, groups and joins of queries, and for unread HTTP results",
                  "off, or a size such as 16GiB, at least 16MiB", apply_query_spill,
                  [](const Settings& s) { return s.query_spill_bytes == 0 ? "off" : size_text(s.query_spill_bytes); }},
    SettingRecord{"limits", "query_threads", SettingType::integer, "", "", "0",
                  "threads of each query; 0: one for each core, up to 16", "a number from 0 to 64", apply_query_threads,
                  [](const Settings& s) { return std::to_string(s.query_threads); }},
    size_record<wal_bytes_min, &Settings::wal_bytes>("storage", "wal_bytes", "1GiB",
                                                     "start a checkpoint when the write-ahead log reaches this size",
                                                     "a size such as 1GiB, at least 256MiB"),
    size_record<limits::entry_bytes_max, &Settings::apply_lag_bytes>(
        "storage", "apply_lag_bytes", "1GiB", "pause ingest when tables lag behind the log by more than this",
        "a size such as 1GiB, at least 80MiB"),
    size_record<limits::mib, &Settings::wal_keep_bytes>(
        "storage", "wal_keep", "4GiB",
        "recent log that each node of a cluster keeps, so that a node that was away can catch up without a copy",
        "a size such as 4GiB, at least 1MiB"),
    SettingRecord{"storage", "fsync", SettingType::choice, "", "", "quorum",
                  "when events are acknowledged; quorum: once a majority of the nodes have them on disk",
                  "quorum: nothing is acknowledged before it is on the disks of a majority", apply_fsync,
                  [](const Settings&) { return std::string("quorum"); }},
    switch_record<&Settings::hold_format>(
        "storage", "hold_format", "", "false",
        "keep the present data format after an upgrade, so that the older version can still be started"),
    SettingRecord{"streams", "undeclared", SettingType::choice, "", "", "allow",
                  "whether the first event for an unknown stream creates it", "allow or deny", apply_undeclared,
                  [](const Settings& s) { return std::string(s.undeclared_streams ? "allow" : "deny"); }},
    SettingRecord{"streams", "retain", SettingType::text, "", "", "",
                  "the RETAIN of a new stream or topic that has none; without it, streams are kept forever and topics "
                  "for 7 days",
                  "a duration from 1s to 3650d, or forever", apply_default_retain,
                  [](const Settings& s) {
                      return s.default_retain_ms ? lower_ascii(record::format_duration(*s.default_retain_ms))
                                                 : std::string();
                  }},
    switch_record<&Settings::spreads_streams>(
        "streams", "spread", "", "false",
        "put a new stream into the shard with the fewest streams, instead of shard 0"),
    SettingRecord{"log", "level", SettingType::choice, "", "", "auto",
                  "least level that is logged; auto is warning on a terminal, otherwise info",
                  "auto, debug, info, warning or error", apply_log_level, show_log_level, true},
    SettingRecord{"log", "format", SettingType::choice, "", "", "text", "form of the log's lines", "text or json",
                  apply_log_format, [](const Settings& s) { return std::string(s.logs_json ? "json" : "text"); }},
    switch_record<&Settings::audits_reads>("audit", "reads", "", "false",
                                           "also count queries and tails in sys.audit, by key and stream", true),
    text_record<is_path, &Settings::traces_to>(
        "traces", "to", "", "connection to an OTLP/HTTP endpoint that gets spans", "the name of a connection"),
    SettingRecord{"traces", "one_in", SettingType::integer, "", "", "100",
                  "trace one in this many requests that have no traceparent; 0: none", "a whole number from 0",
                  apply_traces_one_in, [](const Settings& s) { return std::to_string(s.traces_one_in); }},
    text_record<is_label, &Settings::door, &Door::label>(
        "ui", "label", "", "name shown on every screen of the web UI, such as prod or test",
        "up to 40 characters on one line", true),
    text_record<is_public_url, &Settings::alerts, &Settings::Alerts::public_url>(
        "ui", "public_url", "", "the address at which people open the web UI, for the links in alerts",
        "an http or https URL without a query, such as https://weir.example.com", true),
    SettingRecord{"ui", "colour", SettingType::choice, "", "", "none", "colour of the band at the top of the web UI",
                  "none, red, orange, green, blue or violet", apply_colour,
                  [](const Settings& s) { return s.door.colour.empty() ? "none" : s.door.colour; }, true},
    switch_record<&Settings::door, &Door::page_reads_only>("ui", "read_only", "", "false",
                                                           "make the web UI read-only, even for admin keys", true),
};

}  // namespace

std::span<const SettingRecord> setting_records() {
    return records;
}

std::string setting_name(const SettingRecord& record) {
    return record.section[0] == '\0' ? record.key : concat(record.section, ".", record.key);
}

std::string environment_name(const SettingRecord& record) {
    std::string name = "WEIR_" + upper_ascii(setting_name(record));
    std::ranges::replace(name, '.', '_');
    return name;
}

}  // namespace weir::server
