#include "server/connection_settings.h"

#include "base/text.h"
#include "server/root_key.h"

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <utility>
#include <vector>

namespace weir::server {
namespace {

Error bad_connection(std::string why) {
    return {Errc::invalid_argument, std::move(why)};
}

Result<connection::Connection> read_connection(const FileItem& table) {
    if (!is_name(table.value.text)) return bad_connection("a name has 1 to 64 of the characters A-Z a-z 0-9 - _ .");
    if (table.value.kind != FileKind::table) return bad_connection("it must be a table: [connections.NAME]");
    TextMap fields{
        {"url", ""}, {"secret_file", ""}, {"ca_file", ""}, {"reader_key_id", ""}, {"reader_secret_file", ""}};
    for (const FileField& field : table.fields) {
        if (!fields.contains(field.key))
            return bad_connection("unknown key " + printable(field.key) +
                                  "; there are url, secret_file, ca_file, reader_key_id and reader_secret_file");
        if (field.value.kind != FileKind::text || field.value.text.find('\0') != std::string::npos)
            return bad_connection(field.key + " must be a string");
        fields[field.key] = field.value.text;
    }
    if (fields["url"].empty()) return bad_connection("url is missing");
    connection::Connection made = TRY(connection::make_connection(table.value.text, fields["url"]));
    made.secret_file = fields["secret_file"];
    made.ca_file = fields["ca_file"];
    made.reader_key_id = fields["reader_key_id"];
    made.reader_secret_file = fields["reader_secret_file"];
    if (made.reader_key_id.empty() != made.reader_secret_file.empty())
        return bad_connection("set both reader_key_id and reader_secret_file, or neither");
    if (!made.reader_key_id.empty() && made.kind != connection::Kind::s3)
        return bad_connection("only a connection to S3 can have reader_key_id and reader_secret_file");
    return made;
}

Result<std::string> connection_secret(const std::string& place, const std::string& file) {
    if (file.empty()) return std::string();
    Result<std::string> secret = read_key_file(file);
    if (!secret) return bad_connection(place + ": " + secret.error().detail);
    return secret;
}

}  // namespace

Status apply_connections(const SettingInput& input, Settings& settings) {
    std::vector<FileItem> tables = input.tables;
    if (!input.text.empty()) {
        const Result<ConfigFile> file = parse_config("connections = " + input.text, "");
        if (!file || file.value().entries.size() != 1 || file.value().entries[0].value.kind != FileKind::table)
            return bad_connection("; this is not an inline table in TOML");
        tables = file.value().entries[0].items;
    }
    auto connections = std::make_shared<connection::Connections>();
    for (const FileItem& table : tables) {
        const bool is_full = connections->all.size() == connection::connections_max;
        auto read = is_full ? bad_connection("there can be at most 100 connections") : read_connection(table);
        if (!read) {
            return Error{Errc::invalid_argument, "; " + printable(table.value.text) + ": " + read.error().detail, 0,
                         static_cast<std::int64_t>(connections->all.size())};
        }
        connections->all.push_back(std::move(read).value());
    }
    settings.connections = std::move(connections);
    return {};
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
        one.secret = TRY(connection_secret("secret_file of " + one.name, one.secret_file));
        one.reader_secret = TRY(connection_secret("reader_secret_file of " + one.name, one.reader_secret_file));
    }
    const char* const from_variable = std::getenv("AWS_SECRET_ACCESS_KEY");
    for (const connection::Connection& one : connections->all) {
        if (one.reader_secret.empty()) continue;
        if (std::ranges::count(connections->all, one.reader_secret, &connection::Connection::secret) > 0 ||
            (from_variable != nullptr && one.reader_secret == from_variable))
            return bad_connection("reader_secret_file of " + one.name +
                                  " has a secret that sinks write with, and the Iceberg catalog would give it to every "
                                  "reader; use a key that can only read");
    }
    settings.connections = std::move(connections);
    return {};
}

}  // namespace weir::server
