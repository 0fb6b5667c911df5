// What `weir serve` can be told: one record an option, with its name, type, default, bounds and words. Flags,
// variables, the file's keys, --help, `weir config` and sys.config are all made from this table.
//
// Precedence: flag, then environment (WEIR_SECTION_KEY), then file, then default. A value keeps its origin.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "cluster/members.h"
#include "http/access_rules.h"
#include "kafka/listener.h"
#include "obs/log.h"
#include "postgres/listener.h"
#include "server/config_file.h"
#include "server/setting_values.h"
#include "tcp/listener.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::connection {
struct Connection;
struct Connections;
}  // namespace weir::connection

namespace weir::server {

enum class AuthMode : std::uint8_t { automatic, none, keys };

struct Settings {
    std::string data_dir;
    std::string node_id;
    std::int64_t stop_delay_ms = 0;
    std::string http_listen;          // host:port
    cluster::Members cluster_nodes;   // empty: a single node
    std::string peer_listen;          // host:port; by default this node's address in cluster_nodes
    std::string cluster_secret_file;  // "" none
    std::string cluster_secret;       // cluster.secret, or the content of that file
    std::string cluster_second_secret_file,
        cluster_second_secret;  // the same, for cluster::LinksOptions::second_secret
    std::optional<os::HostPort> cluster_advertise;
    bool cluster_compresses = true;
    std::uint64_t copy_bytes_per_second = 0;  // 0: no limit
    // Its keys are those that count: auth_keys, and the root key's. None: everybody is an admin.
    http::AccessRules door;
    AuthMode auth_mode = AuthMode::automatic;
    std::vector<auth::ApiKey> auth_keys;       // as configured
    std::vector<std::string> all_customers;    // see auth::grant_all_customers()
    std::string root_key_file;                 // "" none
    std::string tls_cert_file, tls_key_file;   // "" none; door.tls is loaded from them
    std::vector<std::string> plaintext_ports;  // "kafka", "postgres"
    std::vector<tcp::Listener> tcp_listeners;
    std::shared_ptr<const connection::Connections> connections;  // never null once the settings are loaded
    std::vector<std::string> outbound_allow;                     // see connection/outbound.h
    kafka::Listener kafka;
    postgres::Listener postgres;
    struct Alerts {
        std::string to;  // a connection; "": none
        std::int64_t every_ms = 0, lag_ms = 0, silent_after_ms = 0;
        std::string public_url;  // ui.public_url
    } alerts;
    struct Archive {
        std::string to;  // a connection; "": there is no archive
        std::int64_t keep_ms = 0, every_ms = 0;
        std::string restore;   // the history that an empty data directory is restored from; "": none
        bool resumes = false;  // such a restore leaves no hold
    } archive;
    std::uint64_t memory_bytes = 0;
    std::uint64_t dedup_memory_bytes = 0;  // a quarter of memory_bytes unless told
    std::uint64_t query_memory_bytes = 0, query_spill_bytes = 0;
    std::uint32_t query_threads = 0;
    std::uint64_t wal_bytes = 0;
    std::uint64_t wal_keep_bytes = 0;
    std::uint64_t apply_lag_bytes = 0;
    std::optional<obs::Level> log_level;  // nullopt: by whether the log goes to a terminal
    bool logs_json = false;
    bool audits_reads = false;
    std::string traces_to;  // a connection; "": none
    std::uint32_t traces_one_in = 0;
    bool hold_format = false;
    bool undeclared_streams = true;
    std::optional<std::int64_t> default_retain_ms;  // see sql/stream_defaults.h
    bool spreads_streams = false;
    bool insecure = false;
    bool is_careful = false;

    // A node that lists only itself is alone, unless it advertises an address for others to join it.
    bool is_clustered() const {
        return cluster_nodes.size() > (cluster_nodes.find(node_id) != nullptr && !cluster_advertise ? 1 : 0);
    }
    // What os::FreeMemory compares the process with. A small setting only makes caches smaller. A sixteenth is for what
    // happens between two measurements, and in a cluster two more are for entries on their way to the followers.
    std::size_t watched_memory_bytes() const {
        return std::max<std::size_t>(memory_bytes, limits::memory_default) / 16 * (is_clustered() ? 13 : 15);
    }
};

enum class SettingType : std::uint8_t {
    text,
    size,
    integer,
    boolean,
    choice,
    address,
    list,
    keys,
    listeners,
    connections  // tables by name: also the hooks
};

// One key of auth.keys, unchecked.
struct KeyInput {
    std::string name{}, role{}, sha256{};
    std::size_t number = 1;                                    // its place among them, from 1
    std::optional<std::vector<std::string>> streams{};         // absent: all
    std::optional<std::vector<std::string>> groups{};          // absent: the same patterns as `streams`
    std::vector<std::pair<std::string, std::string>> rates{};  // name and value
    std::optional<std::string> scram{};
};
// A value as it came, by the record's type.
struct SettingInput {
    std::string text{};                // all but list and keys
    std::vector<std::string> items{};  // list
    std::vector<KeyInput> keys{};      // keys
    std::vector<FileItem> tables{};    // listeners and connections in the file; those of a variable are `text`
};

struct SettingRecord {
    const char* section;  // "" for a key outside of all sections
    const char* key;
    SettingType type;
    const char* flag;          // "--data", or "" where there is none
    const char* argument;      // "DIR", "" for a switch
    const char* default_text;  // as a user would write it in a variable
    const char* help;          // one line
    const char* allowed;       // what a value may be, behind "expected"
    // The first mistake. Errors: invalid_argument; its detail adds to `allowed` ("" nothing). Of a list: position = the
    // item, from 0.
    Status (*apply)(const SettingInput& input, Settings& settings);
    std::string (*show)(const Settings& settings);  // the value in effect; never a secret
    bool reloads = false;                           // may change while a node runs
};

std::span<const SettingRecord> setting_records();
std::string setting_name(const SettingRecord& record);      // "limits.memory"
std::string environment_name(const SettingRecord& record);  // "WEIR_LIMITS_MEMORY"

enum class Origin : std::uint8_t { built_in, file, environment, flag };
const char* origin_name(Origin origin);  // "default", "file", "env", "flag"

struct EffectiveSetting {
    std::string name;   // "limits.memory"
    std::string value;  // in effect; never a secret
    Origin origin = Origin::built_in;
    std::string source = {};  // "weir.toml:7", "WEIR_LIMITS_MEMORY", "--data", "" the default
};

struct LoadedSettings {
    Settings settings;
    std::vector<EffectiveSetting> effective;  // in the records' order
    std::vector<std::string> warnings;        // unknown WEIR_ variables, keys that travel in the clear
};

// Reads them again from where they came: the same flags and variables, and the file as it is now.
using ReadSettings = std::function<Result<LoadedSettings>()>;

using TextMap = std::map<std::string, std::string, std::less<>>;

// `flags`: by flag ("--data"), values as given, "true" for a switch. `environment`: every variable; others than WEIR_
// are ignored. Reads the files that auth.root_key_file and WEIR_AUTH_KEYS_FILE name. Errors: invalid_argument; the
// detail has a line for each mistake, which names the flag, the variable or file:line, the key, the value (not of keys)
// and what is expected. An unknown WEIR_ variable is a warning, but a mistake where it seems to be about API keys.
Result<LoadedSettings> load_settings(const TextMap& flags, const TextMap& environment, const ConfigFile& file = {});

// Reads one connection with its secrets, and no other setting. Those may name files that only a server has.
// Errors: invalid_argument, not_found.
Result<connection::Connection> load_connection(const TextMap& environment, const ConfigFile& file,
                                               const std::string& name);
// Errors: invalid_argument, if an archive cannot be there.
Status check_archive_connection(const connection::Connection& connection);

void use_log_level(const Settings& settings);  // for this process

TextMap process_environment();
std::string variable_of(const TextMap& environment, std::string_view name);  // "": it is not set

}  // namespace weir::server
