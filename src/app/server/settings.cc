#include "server/settings.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "base/text.h"
#include "login/stored.h"
#include "os/address.h"
#include "os/clock.h"
#include "os/usage.h"
#include "server/added_connections.h"
#include "server/first_key.h"
#include "server/root_key.h"
#include "server/settings_parts.h"
#include "server/text_file.h"
#include "tls/context.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <unistd.h>

namespace weir::server {
namespace {

constexpr std::size_t mistakes_told_max = 20;
constexpr std::size_t value_shown_bytes_max = 100;
constexpr std::uint64_t large_requests_bytes = 320 * limits::mib;  // measured: six bodies of 54 MB at once

// WEIR_ names that are no settings: of the client commands, and of the file itself.
constexpr std::array<std::string_view, 5> other_variables{"WEIR_SERVER", "WEIR_CA", "WEIR_API_KEY", "WEIR_API_KEY_FILE",
                                                          "WEIR_CONFIG"};

std::string shown(std::string_view value) {
    const bool cut = value.size() > value_shown_bytes_max;
    return '"' + printable(value.substr(0, value_shown_bytes_max)) + (cut ? "...\"" : "\"");
}

// Where a secret's value may stand in a file of its own, as containers are given them; "" of other settings.
std::string file_variable(const SettingRecord& record) {
    const bool has_secrets = record.type == SettingType::keys || record.type == SettingType::connections;
    return has_secrets ? environment_name(record) + "_FILE" : std::string();
}

// `meant`: "" where nothing is like it. Ignored, such a variable would leave a node open that its owner believes to
// have keys. A slip of two letters counts, and not every name whose letters stand in a longer one, as WEIR_URL's do.
bool is_of_auth(const std::string& name, const std::string& meant) {
    return name.starts_with("WEIR_AUTH_") || name.find("KEY") != std::string::npos ||
           (meant.starts_with("WEIR_AUTH_") && name.size() + 2 >= meant.size());
}

std::vector<std::string> known_variables() {
    std::vector<std::string> known;
    for (const SettingRecord& record : setting_records()) {
        known.push_back(environment_name(record));
        if (std::string name = file_variable(record); !name.empty()) known.push_back(std::move(name));
    }
    for (const std::string_view name : other_variables)
        known.emplace_back(name);
    return known;
}

SettingInput input_from_text(const SettingRecord& record, std::string_view text) {
    if (record.type == SettingType::list) return {.items = parse_list(text)};
    if (record.type != SettingType::keys) return {.text = std::string(trimmed(text))};
    SettingInput input;
    for (const std::string& item : parse_list(text)) {
        const std::size_t first = std::min(item.find(':'), item.size());
        const std::size_t second = std::min(item.find(':', first + 1), item.size());
        const auto part = [&](std::size_t from, std::size_t to) {
            return from < to ? item.substr(from, to - from) : std::string();
        };
        const std::size_t third = std::min(item.find(':', second + 1), item.size());
        input.keys.push_back({part(0, first), part(first + 1, second), part(second + 1, third), input.keys.size() + 1});
        if (third == item.size()) continue;
        std::string streams = part(third + 1, item.size());
        std::ranges::replace(streams, ':', ',');
        KeyInput& key = input.keys.back();
        std::vector<std::string> patterns;
        for (std::string& word : parse_list(streams)) {
            constexpr std::string_view scram = "scram=";
            if (word.starts_with(scram))
                key.scram = word.substr(scram.size());
            else if (const std::size_t equals = word.find('='); equals != std::string::npos)
                key.rates.emplace_back(word.substr(0, equals), word.substr(equals + 1));
            else
                patterns.push_back(std::move(word));
        }
        if ((key.rates.empty() && !key.scram) || !patterns.empty()) key.streams = std::move(patterns);
    }
    return input;
}

// Once the keys are settled: checks the whole of single sign-on, and reads the client's secret.
Status settle_oidc(Settings& settings) {
    auth::Provider& provider = settings.door.oidc;
    if (provider.issuer.empty() && provider.client_id.empty() && provider.groups.empty()) return {};
    if (provider.issuer.empty() || provider.client_id.empty() || provider.groups.empty())
        return Error{Errc::invalid_argument, "single sign-on needs issuer, client_id and groups"};
    if (!auth::has_unlimited_admin(settings.door.keys))
        return Error{
            Errc::invalid_argument,
            "single sign-on needs an admin key without `streams` and `groups` in auth.keys or auth.root_key_file, "
            "and auth.mode must not be none"};
    if (!provider.secret_file.empty()) provider.secret = TRY(read_foreign_secret(provider.secret_file));
    return {};
}

Status load_token_secret(http::AccessRules& door) {
    if (!door.token_secret_file.empty()) door.token_secret = TRY(read_token_secret(door.token_secret_file));
    return {};
}

class Loader {
  public:
    Loader(const TextMap& flags, const TextMap& environment, const ConfigFile& file)
        : flags_(flags), environment_(environment), file_(file) {}

    Result<LoadedSettings> load() {
        for (Error& error : unknown_names(file_))
            add(std::move(error));
        for (const SettingRecord& record : setting_records())
            take(record);
        take_unknown_variables();
        if (mistakes_.empty()) settle();
        if (!mistakes_.empty()) return Error{Errc::invalid_argument, told()};
        for (std::size_t i = 0; i < setting_records().size(); ++i)
            loaded_.effective[i].value = setting_records()[i].show(loaded_.settings);
        std::ranges::move(unknown_, std::back_inserter(loaded_.warnings));
        return std::move(loaded_);
    }

  private:
    struct Mistake {
        std::int64_t line = -1;  // of the file, -1: elsewhere
        std::string text;
    };
    void add(Error error) { mistakes_.push_back({error.position, std::move(error.detail)}); }
    void add(std::string text) { mistakes_.push_back({-1, std::move(text)}); }
    void check(std::string_view setting, const Status& good) {
        if (!good) add(place_of(setting) + ": " + good.error().detail);
    }

    void take_unknown_variables() {
        const std::vector<std::string> known = known_variables();
        for (const auto& [name, value] : environment_) {
            if (!name.starts_with("WEIR_") || std::ranges::find(known, name) != known.end()) continue;
            const std::string says = "unknown variable " + name, meant = nearest(name, known);
            if (is_of_auth(name, meant))
                add(says + did_you_mean(meant));
            else
                unknown_.push_back(says + " is ignored" + (meant.empty() ? "" : " (did you mean " + meant + "?)"));
        }
    }

    // An empty variable, as a script with a slip gives it, must not take away the keys of the configuration file.
    bool names_a_key(std::string_view value, const std::string& where) {
        if (!parse_list(value).empty()) return true;
        add(where + " contains no API key; without keys, anybody could use the server");
        return false;
    }

    // The variable that says the setting, by its name or by that of a file with the value. Null: none does.
    const TextMap::value_type* variable_of(const SettingRecord& record) {
        const auto variable = environment_.find(environment_name(record));
        const std::string by_file = file_variable(record);
        const auto file = by_file.empty() ? environment_.end() : environment_.find(by_file);
        if (file == environment_.end()) {
            if (variable == environment_.end()) return nullptr;
            const bool is_secret = record.type == SettingType::keys;
            return is_secret && !names_a_key(variable->second, variable->first) ? nullptr : &*variable;
        }
        if (variable != environment_.end()) {
            add(concat(variable->first, " and ", by_file, " are both set; unset one of them"));
            return nullptr;
        }
        Result<std::string> text = read_text_file(file->second, config_bytes_max, "a setting");
        if (!text) {
            add(by_file + ": " + printable(text.error().detail));
            return nullptr;
        }
        if (record.type == SettingType::keys && !names_a_key(text.value(), by_file + ": " + printable(file->second)))
            return nullptr;
        return &*from_files_.insert_or_assign(by_file, std::move(text).value()).first;
    }

    void take(const SettingRecord& record) {
        EffectiveSetting effective{setting_name(record), {}, Origin::built_in, {}};
        const auto flag = record.flag[0] == '\0' ? flags_.end() : flags_.find(record.flag);
        const auto* const variable = variable_of(record);
        const FileEntry* entry = entry_of(file_, record);
        std::string_view text = record.default_text;
        if (flag != flags_.end()) {
            text = flag->second;
            effective.origin = Origin::flag;
            effective.source = record.flag;
        } else if (variable != nullptr) {
            text = variable->second;
            effective.origin = Origin::environment;
            effective.source = variable->first;
        } else if (entry != nullptr) {
            effective.origin = Origin::file;
            effective.source = place_in(file_, entry->value.line);
        }
        if (entry != nullptr) {
            // What the file says must be right even where something else wins: else it breaks on another day.
            Settings other = loaded_.settings;
            apply_file(record, *entry, effective.origin == Origin::file ? loaded_.settings : other);
            const bool names_root = setting_name(record) == "auth.root_key_file" && !entry->value.text.empty();
            if (names_root && effective.origin == Origin::environment && trimmed(text).empty())  // as names_a_key()
                add(concat(effective.source, " is empty, but ", place_in(file_, entry->value.line),
                           " names a file; unset the variable, or remove that line"));
        }
        if (effective.origin != Origin::file) apply_text(record, text, effective);
        loaded_.effective.push_back(std::move(effective));
    }

    void apply_text(const SettingRecord& record, std::string_view text, const EffectiveSetting& effective) {
        const Status applied = record.apply(input_from_text(record, text), loaded_.settings);
        if (applied) return;
        const std::string name = effective.source.empty() ? effective.name : effective.source;
        const bool is_secret = record.type == SettingType::keys || record.type == SettingType::connections;
        add(concat(name, is_secret ? "" : " = " + shown(text), ": expected ", record.allowed, applied.error().detail));
    }

    void apply_file(const SettingRecord& record, const FileEntry& entry, Settings& settings) {
        FileInput found = input_of(file_, entry, record);
        const bool is_list = entry.value.kind == FileKind::list || !entry.items.empty();
        if (!found.mistakes.empty() && !is_list) return add(std::move(found.mistakes.front()));
        for (Error& error : found.mistakes)
            add(std::move(error));
        // Of a list every item is told that is wrong: it goes, and the others are looked at again.
        for (std::size_t told = 0; told < mistakes_told_max; ++told) {
            const Status applied = record.apply(found.input, settings);
            if (applied) return;
            const auto item = static_cast<std::size_t>(applied.error().position);
            const bool has_item = is_list && item < found.lines.size();
            const std::size_t line = has_item ? found.lines[item] : entry.value.line;
            std::string value;
            if (!is_list) value = " = " + shown(entry.value.text);
            if (item < found.input.items.size()) value = " = " + shown(found.input.items[item]);
            mistakes_.push_back(
                {static_cast<std::int64_t>(line), concat(place_in(file_, line), ": ", setting_name(record), value,
                                                         ": expected ", record.allowed, applied.error().detail)});
            if (!has_item || !found.input.tables.empty()) return;  // an error about a table counts those before it
            const auto at = static_cast<std::ptrdiff_t>(item);
            found.lines.erase(found.lines.begin() + at);
            if (item < found.input.items.size()) found.input.items.erase(found.input.items.begin() + at);
            if (item < found.input.keys.size()) found.input.keys.erase(found.input.keys.begin() + at);
        }
    }

    // What no single record can decide.
    void settle() {
        Settings& settings = loaded_.settings;
        if (settings.dedup_memory_bytes == 0)
            settings.dedup_memory_bytes = std::max<std::uint64_t>(settings.memory_bytes / 4, limits::dedup_memory_min);
        if (settings.dedup_memory_bytes > settings.memory_bytes)
            add(place_of("limits.dedup_memory") + " is larger than limits.memory, which includes it");
        const double wanted =
            static_cast<double>(settings.memory_bytes) + static_cast<double>(settings.query_memory_bytes);
        if (const auto there = static_cast<double>(os::memory_of_this_machine()); there > 0 && wanted > there)
            loaded_.warnings.push_back(concat("limits.memory and limits.query_memory add up to ", people_bytes(wanted),
                                              ", but this machine or container has only ", people_bytes(there),
                                              "; lower them, or the kernel may kill the server"));
        if (settings.memory_bytes < large_requests_bytes)
            loaded_.warnings.push_back(concat(
                place_of("limits.memory"), " limits caches and queues, but large requests can briefly need another ",
                people_bytes(static_cast<double>(large_requests_bytes)), "; allow the server's process at least ",
                people_bytes(static_cast<double>(settings.memory_bytes + large_requests_bytes))));
        settle_keys();
        settle_all_customers();
        check("auth.token_secret_file", load_token_secret(settings.door));
        if (const Status good = settle_oidc(settings); !good) add("auth.oidc: " + good.error().detail);
        if (const std::string& ca_file = settings.door.oidc.ca_file; !ca_file.empty()) {
            if (const auto trust = tls::Context::client(ca_file); !trust)
                loaded_.warnings.push_back(concat(place_of("auth.oidc.ca_file"), ": ", printable(trust.error().detail),
                                                  "; single sign-on will not work"));
        }
        settle_tls();
        settle_listener();
        settings.door.is_insecure = settings.insecure;
        if (const Status safe = check_proxy_settings(settings.door, settings.insecure); !safe && mistakes_.empty())
            add(safe.error().detail);
        settle_kafka();
        settle_postgres();
        settle_cluster();
        std::ranges::copy(read_added_connections(settings), std::back_inserter(loaded_.warnings));
        std::ranges::copy(unused_certificates(settings), std::back_inserter(loaded_.warnings));
        check("outbound.allow", check_outbound_allow(settings.outbound_allow, settings.insecure));
        check("alerts.to", check_alert_connection(settings));
        check("traces.to", check_http_connection(settings, settings.traces_to));
        check("archive.to", check_archive(settings));
        if (!settings.archive.restore.empty() && (settings.archive.to.empty() || settings.is_clustered()))
            add(place_of("archive.restore") + " is only for a single node that has archive.to");
        if (is_archive_in_data_dir(settings))
            loaded_.warnings.push_back(place_of("archive.to") +
                                       " names a folder inside node.data_dir, so the archive is lost together with the "
                                       "data. Use another disk or a bucket");
        check("connections", read_connection_secrets(settings));
    }

    void settle_keys() {
        Settings& settings = loaded_.settings;
        if (settings.auth_mode == AuthMode::none) {
            if (!settings.auth_keys.empty() || !settings.root_key_file.empty())
                loaded_.warnings.push_back(place_of("auth.mode") +
                                           " is none, so the configured API keys are not required");
            return;
        }
        settings.door.keys = settings.auth_keys;
        if (!settings.root_key_file.empty()) {
            Result<auth::ApiKey> root = read_root_key(settings.root_key_file);
            if (!root) return add(place_of("auth.root_key_file") + ": " + root.error().detail);
            settings.door.keys.push_back(std::move(root).value());
        }
        if (!auth::has_unlimited_admin(settings.door.keys)) settle_first_key();
        if (settings.auth_mode == AuthMode::keys && settings.door.keys.empty())
            add(place_of("auth.mode") + " is keys, but no key is configured: set auth.keys or auth.root_key_file");
        if (!settings.door.keys.empty() && !auth::has_unlimited_admin(settings.door.keys))
            loaded_.warnings.push_back(
                place_of("auth.keys") +
                " has no admin key without `streams` and `groups`, so `weir key add`, stored keys and "
                "single sign-on will not work; without an admin for all streams, neither will backups, "
                "node commands and `weir config reload` (SIGHUP still reloads)");
    }

    void settle_all_customers() {
        Settings& settings = loaded_.settings;
        for (auth::ApiKey& key : settings.door.keys)
            auth::grant_all_customers(settings.all_customers, key);
        for (auth::ApiKey& group : settings.door.oidc.groups)
            auth::grant_all_customers(settings.all_customers, group, login::oidc_prefix);
        for (const std::string& name : settings.all_customers)
            if (name.starts_with(login::oidc_prefix) &&
                std::ranges::count(settings.door.oidc.groups, name.substr(login::oidc_prefix.size()),
                                   &auth::ApiKey::name) == 0)
                add(concat(place_of("auth.all_customers"), ": ", printable(name),
                           " names no group of auth.oidc.groups"));
    }

    void settle_first_key() {
        Settings& settings = loaded_.settings;
        const Result<std::optional<auth::ApiKey>> first = read_first_key(settings.data_dir);
        if (!first) return add(first.error().detail);
        const std::optional<auth::ApiKey>& key = first.value();
        if (!key) return;
        if (std::ranges::count(settings.door.keys, key->name, &auth::ApiKey::name) > 0)
            return add(concat(place_of("auth.keys"), ": ", key->name, " is the name of this server's first key"));
        if (settings.is_clustered())
            return add(concat("only this node has the first key (", key->name,
                              "), so the other nodes of a cluster would be open: put an admin key from "
                              "`weir key create` into the settings of every node"));
        settings.door.keys.push_back(*key);
    }

    void settle_tls() {
        Settings& settings = loaded_.settings;
        if (settings.tls_cert_file.empty() && settings.tls_key_file.empty()) {
            if (std::ranges::any_of(settings.tcp_listeners, &tcp::Listener::uses_tls))
                add(place_of("tcp.listeners") + ": a listener with tls = true needs tls.cert_file and tls.key_file");
            return;
        }
        if (settings.tls_key_file.empty()) return add(place_of("tls.cert_file") + " needs tls.key_file as well");
        if (settings.tls_cert_file.empty()) return add(place_of("tls.key_file") + " needs tls.cert_file as well");
        const Result<tls::ContextPtr> context = tls::Context::server(settings.tls_cert_file, settings.tls_key_file);
        if (!context) {
            const bool is_key = context.error().subject == settings.tls_key_file;
            return add(place_of(is_key ? "tls.key_file" : "tls.cert_file") + ": " + printable(context.error().detail));
        }
        settings.door.tls = context.value();
        const std::string_view fault = context.value()->certificate().fault_at(os::RealClock().wall_ms());
        if (!fault.empty())
            loaded_.warnings.push_back(
                concat(place_of("tls.cert_file"), ": the certificate ", fault, ", so clients will refuse it"));
    }

    void settle_listener() {
        const Settings& settings = loaded_.settings;
        const Result<os::HostPort> http = os::parse_host_port(settings.http_listen);
        if (!http || os::is_loopback(http.value().host)) return;
        const std::string where = place_of("http.listen") + " = " + settings.http_listen;
        if (!settings.door.keys.empty()) {
            if (!settings.tls_cert_file.empty()) return;
            loaded_.warnings.push_back(where +
                                       ": API keys are sent to this address unencrypted; unless the network is "
                                       "trusted, set tls.cert_file and tls.key_file");
        } else if (!settings.insecure && mistakes_.empty()) {
            add(where +
                ": other machines can reach this address and there are no API keys, so anybody could read and drop "
                "everything. Set auth.keys ([auth] keys in the file of --config, or WEIR_AUTH_KEYS), listen on "
                "127.0.0.1, or set insecure = true (--insecure, "
                "WEIR_INSECURE=true) if the network is trusted");
        }
    }

    void settle_kafka() {
        const Settings& settings = loaded_.settings;
        const kafka::Listener& port = settings.kafka;
        if (!port.address) return;
        if (port.uses_tls && settings.tls_cert_file.empty())
            add(place_of("kafka.tls") + " needs tls.cert_file and tls.key_file");
        if (port.group_heartbeat_interval_ms >= port.group_session_timeout_ms)
            add(place_of("kafka.group_heartbeat_interval") + " must be shorter than kafka.group_session_timeout");
        settle_port("kafka", *port.address, port.uses_tls ? "" : "kafka.tls", "topic");
    }

    void settle_postgres() {
        const postgres::Listener& port = loaded_.settings.postgres;
        const bool has_certificate = !loaded_.settings.tls_cert_file.empty();
        const char* missing = !has_certificate ? "tls.cert_file and tls.key_file" : port.uses_tls ? "" : "postgres.tls";
        if (port.address) settle_port("postgres", *port.address, port.uses_scram ? "" : missing, "stream");
    }

    // `missing`: the settings that would switch TLS on; empty: no key travels in the clear.
    void settle_port(const std::string& port, const os::HostPort& address, const std::string& missing,
                     const char* noun) {
        const Settings& settings = loaded_.settings;
        if (os::is_loopback(address.host)) return;
        const std::string where = place_of(port + ".listen") + " = " + address.text();
        if (!settings.door.keys.empty() && !missing.empty() && !settings.tls_cert_file.empty()) {
            if (std::ranges::count(settings.plaintext_ports, port) == 0)
                add(concat(where, ": the server has a certificate, but this port would take API keys unencrypted. Set ",
                           missing, " = true and switch its clients to TLS, or set tls.plaintext_ports = [\"", port,
                           "\"] if the network is trusted"));
        } else if (!settings.door.keys.empty() && !missing.empty()) {
            loaded_.warnings.push_back(
                where + ": API keys are sent to this address unencrypted; unless the network is trusted, set " +
                missing);
        } else if (settings.door.keys.empty() && !settings.insecure && mistakes_.empty()) {
            add(concat(
                where,
                ": other machines can reach this address and there are no API keys, so anybody could read and delete "
                "every ",
                noun,
                ". Set auth.keys, listen on 127.0.0.1, or set insecure = true (--insecure) if the network "
                "is trusted"));
        }
    }

    // Validates the setting `name`, or reads the secret from its file. Returns whether one of the two is set.
    bool read_cluster_secret(const std::string& name, const std::string& file, std::string& secret) {
        if (secret.empty() && file.empty()) return false;
        if (!secret.empty() && !file.empty()) {
            add(concat(place_of(name), " and ", place_of(name + "_file"), " are both set: remove one"));
        } else if (file.empty()) {
            if (secret.size() < secret_bytes_min)
                add(place_of(name) + " can be guessed: use at least 20 characters (openssl rand -hex 32)");
        } else if (Result<std::string> read = read_secret_file(file)) {
            secret = std::move(read).value();
        } else {
            add(place_of(name + "_file") + ": " + read.error().detail);
        }
        return true;
    }

    void settle_cluster() {
        Settings& settings = loaded_.settings;
        const cluster::Members& nodes = settings.cluster_nodes;
        if (nodes.size() == 0) {
            for (const auto& [name, is_set] : {std::pair{"cluster.listen", !settings.peer_listen.empty()},
                                               {"cluster.advertise", settings.cluster_advertise.has_value()},
                                               {"cluster.secret", !settings.cluster_secret.empty()},
                                               {"cluster.secret_file", !settings.cluster_secret_file.empty()}})
                if (is_set) loaded_.warnings.push_back(place_of(name) + " has no effect without cluster.nodes");
            return;
        }
        const cluster::Member* self = nodes.find(settings.node_id);
        const std::string joins_later = ". A node that joins an existing cluster sets --advertise (cluster.advertise)";
        if (self == nullptr && !settings.cluster_advertise)
            return add(concat(place_of("cluster.nodes"), " does not list this node, ", settings.node_id,
                              ": set its name with --node-id (node.id)", joins_later));
        if (!nodes.can_found() && !settings.cluster_advertise)
            return add(concat(place_of("cluster.nodes"), " lists ", nodes.size(),
                              " nodes: a new cluster has three or five, and a single node needs no list", joins_later));
        if (settings.peer_listen.empty())
            settings.peer_listen = (settings.cluster_advertise ? *settings.cluster_advertise : self->address).text();
        const bool has_second = read_cluster_secret("cluster.second_secret", settings.cluster_second_secret_file,
                                                    settings.cluster_second_secret);
        if (read_cluster_secret("cluster.secret", settings.cluster_secret_file, settings.cluster_secret)) return;
        if (has_second) return add("a second secret needs a first one: set cluster.secret_file");
        const Result<os::HostPort> listen = os::parse_host_port(settings.peer_listen);
        const bool is_local = listen && os::is_loopback(listen.value().host) &&
                              os::is_loopback(settings.cluster_advertise.value_or(listen.value()).host) &&
                              std::ranges::all_of(nodes.all(), [](const cluster::Member& member) {
                                  return os::is_loopback(member.address.host);
                              });
        if (!is_local)
            add(place_of("cluster.nodes") +
                ": other machines can reach these addresses, so all nodes need the same secret: create one with "
                "`openssl rand -hex 32`, store it in a file with mode 0600 on each node, and set cluster.secret_file "
                "(WEIR_CLUSTER_SECRET_FILE) to its path");
    }

    // Where a setting's value came from: "--http", "WEIR_HTTP_LISTEN", "weir.toml:3: http.listen".
    std::string place_of(std::string_view name) const {
        const auto found = std::ranges::find(loaded_.effective, name, &EffectiveSetting::name);
        if (found == loaded_.effective.end() || found->source.empty()) return std::string(name);
        return found->origin == Origin::file ? found->source + ": " + found->name : found->source;
    }

    std::string told() {
        std::ranges::stable_sort(mistakes_, {}, &Mistake::line);
        std::string text;
        for (std::size_t i = 0; i < std::min(mistakes_.size(), mistakes_told_max); ++i)
            text += (i > 0 ? "\n" : "") + mistakes_[i].text;
        if (mistakes_.size() > mistakes_told_max)
            text += concat("\nand ", mistakes_.size() - mistakes_told_max, " more");
        return text;
    }

    const TextMap& flags_;
    const TextMap& environment_;
    const ConfigFile& file_;
    TextMap from_files_;                // by variable: what the files hold that variables name
    std::vector<std::string> unknown_;  // warnings about variables
    LoadedSettings loaded_;
    std::vector<Mistake> mistakes_;
};

}  // namespace

const char* origin_name(Origin origin) {
    return std::array{"default", "file", "env", "flag"}.at(static_cast<std::size_t>(origin));
}

Result<LoadedSettings> load_settings(const TextMap& flags, const TextMap& environment, const ConfigFile& file) {
    return Loader(flags, environment, file).load();
}

// Somebody at a terminal wants to see the banner; a log file keeps every line.
void use_log_level(const Settings& settings) {
    const bool is_watched = !settings.logs_json && ::isatty(STDERR_FILENO) != 0;
    obs::set_log_level(settings.log_level.value_or(is_watched ? obs::Level::warning : obs::Level::info));
}

std::string variable_of(const TextMap& environment, std::string_view name) {
    const auto variable = environment.find(name);
    return variable == environment.end() ? std::string() : variable->second;
}

TextMap process_environment() {
    TextMap variables;
    for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
        const std::string_view text = *entry;
        const std::size_t equals = text.find('=');
        if (equals != std::string_view::npos) variables.emplace(text.substr(0, equals), text.substr(equals + 1));
    }
    return variables;
}

}  // namespace weir::server
