// What the table of settings and their loader use from the files beside them. apply_*() and show_*() are as
// SettingRecord::apply and show.
#pragma once

#include "auth/meter.h"
#include "base/result.h"
#include "server/settings.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace weir::server {

// file_settings.cc: which entry of the file is which setting, what type it must have, and what was perhaps meant where
// a name is unknown.
std::string place_in(const ConfigFile& file, std::size_t line);  // "weir.toml:7"

// The entry of a setting; null: the file does not say it.
const FileEntry* entry_of(const ConfigFile& file, const SettingRecord& record);

// What it says, without items of another type: those are `mistakes`, each invalid_argument, whose detail begins with
// file:line and whose position is the line. `lines`: of the items that there are.
struct FileInput {
    SettingInput input;
    std::vector<std::size_t> lines;
    std::vector<Error> mistakes;
};
FileInput input_of(const ConfigFile& file, const FileEntry& entry, const SettingRecord& record);

// Keys and sections that no setting has, each as such an error.
std::vector<Error> unknown_names(const ConfigFile& file);

// connection_settings.cc: outbound.allow, the tables [connections.NAME], and the variable that says the same.
Status apply_outbound_allow(const SettingInput& input, Settings& settings);
Status check_proxy_settings(const http::AccessRules& door, bool is_insecure);
Status check_outbound_allow(const std::vector<std::string>& allow, bool is_insecure);
// The secrets are not read yet, and no error repeats a URL.
Status apply_connections(const SettingInput& input, Settings& settings);
Result<std::vector<FileItem>> named_tables_of(const SettingInput& input);  // of the file, or of a variable
std::string show_connections(const Settings& settings);                    // names and addresses
// Returns a warning for each connection that has a ca_file although its URL rules out TLS.
std::vector<std::string> unused_certificates(const Settings& settings);
// Errors: invalid_argument, which names the connection and the file.
Status read_connection_secrets(Settings& settings);
Status check_alert_connection(const Settings& settings);                          // errors: not_found, invalid_argument
Status check_http_connection(const Settings& settings, const std::string& name);  // errors: not_found, invalid_argument
Status check_archive(const Settings& settings);
bool is_archive_in_data_dir(const Settings& settings);

// hook_settings.cc. apply_hooks() reads the files of the secrets.
Status apply_hooks(const SettingInput& input, Settings& settings);
std::string show_hooks(const Settings& settings);  // names, schemes and streams
Status apply_proxies(const SettingInput& input, Settings& settings);
std::string show_proxies(const Settings& settings);

// tcp_settings.cc: tcp.listeners, and the rate limits that listeners have like keys.
Status apply_listeners(const SettingInput& input, Settings& settings);  // an error names the listener
std::string show_listeners(const Settings& settings);  // the list as the file has it, which a variable takes too
bool is_rate_name(std::string_view name);
// Sets the rate of that name. Errors: invalid_argument.
Status read_rate(std::string_view name, std::string_view value, auth::RateLimit& limit);
// For each rate that is set: `before`, its name, `equals`, its value.
std::string rates_text(const auth::RateLimit& limit, std::string_view before, std::string_view equals);

}  // namespace weir::server
