// A connection: the address and the secret of another system, under a name. SQL only names a connection. It comes from
// the server's machine, or from an admin's request (request.h) for a host that the settings allow (outbound.h).
#pragma once

#include "base/enum_names.h"
#include "base/result.h"
#include "connection/outbound.h"
#include "connection/url.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::connection {

inline constexpr std::size_t connections_max = 100, recipients_max = 50;

enum class Kind : std::uint8_t {
    postgresql,
    mongodb,
    redis,
    s3,
    folder,
    webhook,
    kafka,
    clickhouse,
    iceberg,
    smtp,
    mqtt,
    mysql,  // also MariaDB
};
const char* kind_name(Kind kind);

// OAuth2's client credentials (oauth.h).
struct OAuthClient {
    std::string token_url, id, secret, scope;
    bool operator==(const OAuthClient&) const = default;
};

// secrets.cc. Replaces each of `secrets` by "(hidden)", also where it is escaped for JSON or a URL, or is part of
// something in base64.
std::string without_texts(std::string text, const std::vector<std::string>& secrets);

struct Connection {
    std::string name;
    Kind kind = Kind::webhook;
    std::string url;
    Url parts;
    bool is_added = false;  // by `weir connection add`, and not in the settings file
    // Set only if a request created the connection. Its client must then check each address that it connects to.
    std::optional<Outbound> outbound;
    std::string version, author;  // set only if a request created the connection
    std::string secret_file;
    std::string secret;               // the content of that file; "": none
    std::string ca_file;              // certificates to trust; "": the system's
    std::string cert_file, key_file;  // of Kafka and MQTT: the client's certificate; "": none
    // Of S3: a key that can only read, which the Iceberg catalog gives to its clients. "": none.
    std::string reader_key_id, reader_secret_file, reader_secret;
    std::vector<std::string> credential_process;  // of S3: a program that prints keys, and its arguments
    std::string kms_key_id;              // of S3: new files are encrypted with this key; "": as the bucket says
    std::int64_t list_every_ms = 5'000;  // of S3: how often a source lists it while files arrive
    // Over HTTP: the proxy's variables apply, and so do AWS's profiles and metadata services.
    bool uses_environment = false;
    // Of a webhook. `{{token}}` in a header or in `alert_body` stands for the content of `token_file`.
    std::vector<std::string> headers;  // "Name: value"
    std::string token_file, token;
    std::string alert_body;      // a template (webhook.h); "": an alert's message is sent as it is
    bool batches = true;         // false: a request has one row
    bool signs_twice = true;     // with a secret that is base64 (webhook.h)
    std::vector<int> delivered;  // statuses that count as success, besides 2xx
    OAuthClient oauth;
    std::string client_secret_file;

    // Of an Iceberg catalog: the URL of S3 or of a folder, by which its files are reached. "": it hands out keys.
    std::string storage, storage_secret_file, storage_secret;
    // Of Kafka: the URL of its schema registry, and "user:password" for it. "": none.
    std::string registry, registry_secret_file, registry_secret;

    bool is_requested() const { return outbound.has_value(); }
    // Whether the URL rules out TLS, so that certificates to trust would not protect the connection.
    bool rules_out_tls() const;
    // Of an Iceberg catalog: `storage` as a connection of its own. Without one, it is S3 with neither bucket nor key.
    Connection storage_connection() const;
    // What may be shown. It has no query, and of a webhook no path, because tokens stand there.
    std::string address() const;
    // For texts of libraries and servers, which may quote what they were given.
    std::string without_secrets(std::string text) const;
    // What a connector's process needs besides `url` and `secret`, as one text. It has secrets.
    std::string options() const;
    void set_options(std::string_view text);
    bool operator==(const Connection&) const = default;
};

// Errors: invalid_argument; it does not repeat the URL.
Result<Connection> make_connection(std::string name, std::string url);
// The same, but the password of "scheme://user:password@host" becomes its secret.
Result<Connection> make_connection_with_password(std::string name, std::string url);

// The next three return "https://host:port". An empty `endpoint` means Amazon S3.
std::string clickhouse_origin(const Url& url);
std::string aws_origin(std::string_view service, const std::string& region);
std::string s3_origin(const Url& url, const std::string& endpoint, const std::string& region);
bool has_bucket_in_host(const Url& url, const std::string& endpoint);

// Of a mail server: the addresses in the option `to`.
std::vector<std::string> mail_recipients(const Url& url);

enum class ConnectionState : std::uint8_t { ready, missing, not_allowed, clash };
constexpr auto enum_names(ConnectionState /*unused*/) {
    return std::array{"ready", "missing", "not allowed", "clash"};
}

// A connection that a request has made, and that this node cannot use.
struct Unusable {
    std::string name, kind, address, author;
    ConnectionState state = ConnectionState::missing;
    std::string why;  // the reason, and what to do about it
};

struct Connections {
    std::vector<Connection> all;
    std::vector<Unusable> unusable = {};  // a name is also in `all` only if two connections have that name

    const Connection* find(std::string_view name) const {  // null: there is none
        const auto at = std::ranges::find(all, name, &Connection::name);
        return at == all.end() ? nullptr : &*at;
    }
    Result<Connection> named(std::string_view name) const;  // errors: not_found, which says why
};
Error no_connection(std::string_view name);  // not_found

// A connection that can take alerts. Errors: not_found, invalid_argument.
Result<Connection> alert_receiver(const Connections& connections, std::string_view name);

}  // namespace weir::connection
