// The tables [connections.NAME] of the settings, and the secrets that they name.
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/text.h"
#include "connection/connection.h"
#include "connection/environment.h"
#include "connection/webhook.h"
#include "os/address.h"
#include "record/time.h"
#include "server/root_key.h"
#include "server/settings_parts.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <memory>
#include <system_error>
#include <utility>
#include <vector>

namespace weir::server {
namespace {

Error bad_connection(std::string why) {
    return {Errc::invalid_argument, std::move(why)};
}

bool is_plain_text(const FileScalar& value) {
    return value.kind == FileKind::text && value.text.find('\0') == std::string::npos;
}

Status read_delivered(const FileField& field, connection::Connection& made) {
    const auto is_status = [](const FileScalar& item) {
        const int status = leading_number<int>(item.text);
        return item.kind == FileKind::integer && status >= 300 && status < 500 && status != 408 && status != 429;
    };
    if (field.value.kind != FileKind::list || !std::ranges::all_of(field.items, is_status))
        return bad_connection(
            "delivered must be a list of statuses from 300 to 499, except 408 and 429, such as [409]");
    for (const FileScalar& item : field.items)
        made.delivered.push_back(leading_number<int>(item.text));
    return {};
}

Status check_connection_kind(const std::string& key, connection::Kind kind) {
    const bool is_webhook = kind == connection::Kind::webhook, is_s3 = kind == connection::Kind::s3;
    const bool is_of_catalog = key == "storage" || key == "storage_secret_file";
    const bool is_of_oauth = key == "token_url" || key == "client_id" || key == "client_secret_file" || key == "scope";
    if (kind == connection::Kind::iceberg && (is_of_catalog || key == "headers" || key == "credential_process" ||
                                              key == "kms_key_id" || key == "use_environment"))
        return {};
    if (kind == connection::Kind::clickhouse && key == "use_environment") return {};
    if (kind == connection::Kind::smtp && is_of_oauth) return {};
    if (kind != connection::Kind::kafka && (key == "registry" || key == "registry_secret_file"))
        return bad_connection("only a connection to Kafka can have " + key);
    if (kind != connection::Kind::mqtt && kind != connection::Kind::kafka && (key == "cert_file" || key == "key_file"))
        return bad_connection("only a connection to Kafka or to an MQTT broker can have " + key);
    if (is_of_catalog) return bad_connection("only a connection to an Iceberg catalog can have " + key);
    if (!is_webhook && (key == "headers" || key == "token_file" || key == "batch" || key == "alert_body" ||
                        key == "delivered" || key == "second_signature"))
        return bad_connection("only a webhook can have " + key);
    if (!is_webhook && is_of_oauth)
        return bad_connection("only a connection whose url begins with http or https, or a mail server, can have " +
                              key);
    if (!is_s3 && (key == "credential_process" || key == "kms_key_id" || key == "list_every"))
        return bad_connection("only a connection to S3 can have " + key);
    if (!is_s3 && !is_webhook && key == "use_environment")
        return bad_connection("only a webhook or a connection to S3 can have " + key);
    return {};
}

Status read_connection_field(const FileField& field, connection::Connection& made) {
    const std::string& key = field.key;
    const std::map<std::string, std::string*> texts{{"url", &made.url},
                                                    {"secret_file", &made.secret_file},
                                                    {"ca_file", &made.ca_file},
                                                    {"cert_file", &made.cert_file},
                                                    {"key_file", &made.key_file},
                                                    {"reader_key_id", &made.reader_key_id},
                                                    {"reader_secret_file", &made.reader_secret_file},
                                                    {"token_file", &made.token_file},
                                                    {"token_url", &made.oauth.token_url},
                                                    {"client_id", &made.oauth.id},
                                                    {"client_secret_file", &made.client_secret_file},
                                                    {"scope", &made.oauth.scope},
                                                    {"kms_key_id", &made.kms_key_id},
                                                    {"registry", &made.registry},
                                                    {"registry_secret_file", &made.registry_secret_file},
                                                    {"storage", &made.storage},
                                                    {"storage_secret_file", &made.storage_secret_file},
                                                    {"alert_body", &made.alert_body}};
    const std::map<std::string, bool*> switches{
        {"batch", &made.batches}, {"use_environment", &made.uses_environment}, {"second_signature", &made.signs_twice}};
    TRY(check_connection_kind(key, made.kind));
    if (key == "delivered") return read_delivered(field, made);
    if (switches.contains(key)) {
        if (field.value.kind != FileKind::boolean) return bad_connection(key + " must be true or false");
        *switches.at(key) = field.value.text == "true";
    } else if (key == "list_every") {
        made.list_every_ms = record::parse_duration_ms(field.value.text).value_or(0);
        if (field.value.kind != FileKind::text || made.list_every_ms < 100 || made.list_every_ms > 86'400'000)
            return bad_connection("list_every must be a duration from \"100ms\" to \"1d\"");
    } else if (key == "headers" || key == "credential_process") {
        if (field.value.kind != FileKind::list || !std::ranges::all_of(field.items, is_plain_text))
            return bad_connection(key + " must be a list of strings");
        for (const FileScalar& item : field.items)
            (key == "headers" ? made.headers : made.credential_process).push_back(item.text);
    } else if (texts.contains(key)) {
        if (!is_plain_text(field.value)) return bad_connection(key + " must be a string");
        *texts.at(key) = field.value.text;
    } else {
        return bad_connection(
            "unknown key " + printable(key) +
            "; there are url, secret_file, ca_file, cert_file, key_file, reader_key_id, reader_secret_file, "
            "credential_process, use_environment, kms_key_id, list_every, headers, token_file, batch, "
            "token_url, client_id, client_secret_file, scope, registry, registry_secret_file, storage, "
            "storage_secret_file, delivered, second_signature and alert_body");
    }
    return {};
}

Status check_catalog_settings(const connection::Connection& made) {
    if (!made.parts.user.empty() && made.secret_file.empty())
        return bad_connection("a client's id in url needs its secret in secret_file");
    if (!made.parts.option("sign").empty() && !(made.secret_file.empty() && made.headers.empty()))
        return bad_connection("with sign, the key of `storage` signs the requests; remove secret_file and headers");
    if (made.storage.empty())
        return made.storage_secret_file.empty() ? Status() : bad_connection("storage_secret_file needs storage");
    const auto storage = connection::make_connection("", made.storage);
    if (!storage) return bad_connection("storage: " + storage.error().detail);
    if (storage.value().kind == connection::Kind::s3 || storage.value().kind == connection::Kind::folder) return {};
    return bad_connection("storage must begin with s3:// or file://");
}

Status check_registry_settings(const connection::Connection& made) {
    if (made.registry.empty())
        return made.registry_secret_file.empty() ? Status() : bad_connection("registry_secret_file needs registry");
    const auto registry = connection::make_connection("", made.registry);
    if (registry && registry.value().kind == connection::Kind::webhook && registry.value().parts.user.empty())
        return {};
    return bad_connection("registry must be an http:// or https:// URL. Put user:password into registry_secret_file");
}

Status check_mail_login(const connection::Connection& made) {
    const int secrets = (made.secret_file.empty() ? 0 : 1) + (made.oauth.id.empty() ? 0 : 1);
    if (secrets == (made.parts.user.empty() ? 0 : 1)) return {};
    return bad_connection("a login at a mail server needs a user in url, and either secret_file or token_url");
}

Result<connection::Connection> read_connection(const FileItem& table) {
    if (!is_name(table.value.text)) return bad_connection("a name has 1 to 64 of the characters A-Z a-z 0-9 - _ .");
    if (table.value.kind != FileKind::table) return bad_connection("it must be a table: [connections.NAME]");
    const auto url = std::ranges::find(table.fields, "url", &FileField::key);
    if (url == table.fields.end() || (is_plain_text(url->value) && url->value.text.empty()))
        return bad_connection("url is missing");
    if (!is_plain_text(url->value)) return bad_connection("url must be a string");
    connection::Connection made = TRY(connection::make_connection(table.value.text, url->value.text));
    for (const FileField& field : table.fields)
        TRY(read_connection_field(field, made));
    TRY(connection::check_webhook_settings(made));
    TRY(check_registry_settings(made));
    if (made.kind == connection::Kind::smtp) TRY(check_mail_login(made));
    if (!made.credential_process.empty() && !made.credential_process[0].starts_with('/'))
        return bad_connection("credential_process must begin with the whole path of a program");
    const bool is_catalog = made.kind == connection::Kind::iceberg;
    if (is_catalog) TRY(check_catalog_settings(made));
    const bool has_key =
        is_catalog ? !made.storage_secret_file.empty() : !made.secret_file.empty() || !made.parts.user.empty();
    if (!made.credential_process.empty() && has_key)
        return bad_connection("use either credential_process, or a key in url and secret_file");
    if (!made.kms_key_id.empty() && !os::is_host_text(made.kms_key_id))
        return bad_connection("kms_key_id must be the id, alias or ARN of a key, without spaces");
    if (!made.kms_key_id.empty() && !made.uses_environment)
        return bad_connection("kms_key_id needs use_environment = true");
    if (made.cert_file.empty() != made.key_file.empty())
        return bad_connection("set both cert_file and key_file, or neither");
    if (made.reader_key_id.empty() != made.reader_secret_file.empty())
        return bad_connection("set both reader_key_id and reader_secret_file, or neither");
    if (!made.reader_key_id.empty() && made.kind != connection::Kind::s3)
        return bad_connection("only a connection to S3 can have reader_key_id and reader_secret_file");
    return made;
}

Result<std::string> connection_secret(const std::string& place, const std::string& file) {
    if (file.empty()) return std::string();
    Result<std::string> secret = read_foreign_secret(file);
    if (!secret) return bad_connection(place + ": " + secret.error().detail);
    return secret;
}

// Parses the text of WEIR_CONNECTIONS. TOML allows no line breaks between the keys of an inline table, but people write
// them in the YAML of Helm and Compose.
Result<ConfigFile> parse_inline_connections(const std::string& table) {
    std::string text = "connections = " + table;
    if (Result<ConfigFile> file = parse_config(text, "")) return file;
    std::ranges::replace(text, '\n', ' ');
    return parse_config(text, "");
}

}  // namespace

Result<std::vector<FileItem>> named_tables_of(const SettingInput& input) {
    if (input.text.empty()) return input.tables;
    const Result<ConfigFile> file = parse_inline_connections(input.text);
    if (!file || file.value().entries.size() != 1 || file.value().entries[0].value.kind != FileKind::table)
        return bad_connection("; this is not an inline table in TOML");
    return file.value().entries[0].items;
}

Status apply_connections(const SettingInput& input, Settings& settings) {
    const std::vector<FileItem> tables = TRY(named_tables_of(input));
    auto connections = std::make_shared<connection::Connections>();
    for (const FileItem& table : tables) {
        const bool is_full = connections->all.size() == connection::connections_max;
        auto read = is_full ? bad_connection("there can be at most 100 connections") : read_connection(table);
        if (!read) {
            return Error{Errc::invalid_argument, concat("; ", printable(table.value.text), ": ", read.error().detail),
                         0, std::ssize(connections->all)};
        }
        connections->all.push_back(std::move(read).value());
    }
    settings.connections = std::move(connections);
    return {};
}

Status apply_outbound_allow(const SettingInput& input, Settings& settings) {
    constexpr std::size_t entries_max = 200;
    for (std::size_t i = 0; i < input.items.size(); ++i) {
        const Status good = i < entries_max ? connection::check_allow_entry(input.items[i])
                                            : bad_connection(concat("there can be at most ", entries_max, " entries"));
        if (good) continue;
        const std::string& why = good.error().detail;
        return Error{Errc::invalid_argument, why.empty() ? "" : "; " + why, 0, static_cast<std::int64_t>(i)};
    }
    settings.outbound_allow = input.items;
    return {};
}

Status check_outbound_allow(const std::vector<std::string>& allow, bool is_insecure) {
    if (!is_insecure || std::ranges::none_of(allow, connection::allows_every_host)) return {};
    return bad_connection(
        "with insecure = true, anybody could make the server connect to every host; list the hosts in outbound.allow");
}

std::vector<std::string> unused_certificates(const Settings& settings) {
    std::vector<std::string> warnings;
    if (settings.connections == nullptr) return warnings;
    for (const connection::Connection& one : settings.connections->all)
        if (!one.ca_file.empty() && one.rules_out_tls())
            warnings.push_back(concat("the connection ", one.name,
                                      " has a ca_file, but it is not encrypted, because its url does not use TLS. Use "
                                      "a URL such as https://, rediss:// or clickhouse://HOST?tls=true"));
    return warnings;
}

std::string show_connections(const Settings& settings) {
    std::vector<std::string> shown;
    if (settings.connections == nullptr) return {};
    for (const connection::Connection& one : settings.connections->all)
        shown.push_back(one.name + '=' + one.address());
    return list_text(shown);
}

Status read_connection_secrets(Settings& settings) {
    auto connections = std::make_shared<connection::Connections>(*settings.connections);
    for (connection::Connection& one : connections->all) {
        if (one.is_added) continue;
        one.secret = TRY(connection_secret("secret_file of " + one.name, one.secret_file));
        one.reader_secret = TRY(connection_secret("reader_secret_file of " + one.name, one.reader_secret_file));
        one.storage_secret = TRY(connection_secret("storage_secret_file of " + one.name, one.storage_secret_file));
        one.registry_secret = TRY(connection_secret("registry_secret_file of " + one.name, one.registry_secret_file));
        one.oauth.secret = TRY(connection_secret("client_secret_file of " + one.name, one.client_secret_file));
        one.token = TRY(connection_secret("token_file of " + one.name, one.token_file));
    }
    const std::string from_variable = connection::process_variable("AWS_SECRET_ACCESS_KEY");
    for (const connection::Connection& one : connections->all) {
        if (one.reader_secret.empty()) continue;
        if (std::ranges::count(connections->all, one.reader_secret, &connection::Connection::secret) > 0 ||
            std::ranges::count(connections->all, one.reader_secret, &connection::Connection::storage_secret) > 0 ||
            one.reader_secret == from_variable)
            return bad_connection("reader_secret_file of " + one.name +
                                  " has a secret that sinks write with, and the Iceberg catalog would give it to every "
                                  "reader; use a key that can only read");
    }
    settings.connections = std::move(connections);
    return {};
}

Result<connection::Connection> load_connection(const TextMap& environment, const ConfigFile& file,
                                               const std::string& name) {
    TextMap variables;
    if (const auto at = environment.find("WEIR_CONNECTIONS"); at != environment.end()) variables.insert(*at);
    ConfigFile part{file.path, {}, file.entries};
    std::erase_if(part.entries,
                  [](const FileEntry& entry) { return !entry.section.empty() || entry.key != "connections"; });
    for (FileEntry& entry : part.entries)
        std::erase_if(entry.items, [&name](const FileItem& table) { return table.value.text != name; });
    const auto loaded = TRY(load_settings({}, variables, part));
    if (const connection::Connection* const found = loaded.settings.connections->find(name)) return *found;
    return make_error(Errc::not_found, "there is no connection named ", printable(name.substr(0, 100)),
                      file.path.empty() ? "" : concat(" in ", printable(file.path)),
                      ". This command reads the archive itself, and cannot use a server's connections: name a file "
                      "that has the connection with --config, or set WEIR_CONNECTIONS");
}

Status check_archive_connection(const connection::Connection& connection) {
    if (connection.kind != connection::Kind::s3 && connection.kind != connection::Kind::folder)
        return bad_connection("an archive needs a connection to S3 or to a folder, and " + connection.name +
                              " is neither");
    if (connection.reader_key_id.empty()) return {};
    return bad_connection("the connection " + connection.name +
                          " has a reader_key_id, and whoever gets that key could read all data in the archive. Add a "
                          "connection without one");
}

Status check_archive(const Settings& settings) {
    if (settings.archive.to.empty()) return {};
    return check_archive_connection(TRY(settings.connections->named(settings.archive.to)));
}

bool is_archive_in_data_dir(const Settings& settings) {
    const connection::Connection* to = settings.connections->find(settings.archive.to);
    if (to == nullptr || to->kind != connection::Kind::folder) return false;
    const auto resolved = [](const std::string& path) {
        std::error_code ignored;
        return (std::filesystem::weakly_canonical(std::filesystem::absolute(path, ignored), ignored) / "").string();
    };
    const std::string data_dir = resolved(settings.data_dir);
    return !data_dir.empty() && resolved(percent_decoded(to->parts.path)).starts_with(data_dir);
}

Status check_alert_connection(const Settings& settings) {
    if (settings.alerts.to.empty()) return {};
    // The connection may be added later through the API. Until then, the alert sys.connection_missing reports it.
    if (!settings.outbound_allow.empty() && settings.connections->find(settings.alerts.to) == nullptr) return {};
    TRY(connection::alert_receiver(*settings.connections, settings.alerts.to));
    return {};
}

Status check_http_connection(const Settings& settings, const std::string& name) {
    if (name.empty()) return {};
    const connection::Connection* to = settings.connections->find(name);
    if (to == nullptr) return connection::no_connection(name);
    if (to->kind == connection::Kind::webhook) return {};
    return make_error(Errc::invalid_argument, "the url of the connection ", to->name, " must begin with http or https");
}

}  // namespace weir::server
