#include "connection/connection.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/text.h"
#include "connection/mqtt_address.h"

#include <array>
#include <concepts>
#include <initializer_list>
#include <iterator>
#include <utility>

namespace weir::connection {
namespace {

struct Scheme {
    std::string_view name;
    Kind kind;
    const char* options;  // those that the query may have; null: any, because the client or the receiver reads them
};
constexpr const char* catalog_options = "warehouse,token_url,scope,sign,region";
constexpr std::array<Scheme, 20> schemes{{
    {"postgresql", Kind::postgresql, nullptr},
    {"postgres", Kind::postgresql, nullptr},
    {"mysql", Kind::mysql, "tls"},
    {"mariadb", Kind::mysql, "tls"},
    {"mongodb", Kind::mongodb, nullptr},
    {"mongodb+srv", Kind::mongodb, nullptr},
    {"redis", Kind::redis, ""},
    {"rediss", Kind::redis, ""},
    {"s3", Kind::s3, "endpoint,region,addressing_style"},
    {"file", Kind::folder, ""},
    {"http", Kind::webhook, nullptr},
    {"https", Kind::webhook, nullptr},
    {"kafka", Kind::kafka, "tls,mechanism"},
    {"clickhouse", Kind::clickhouse, "tls"},
    {"iceberg+http", Kind::iceberg, catalog_options},
    {"iceberg+https", Kind::iceberg, catalog_options},
    {"smtp", Kind::smtp, "from,to,helo,tls"},
    {"smtps", Kind::smtp, "from,to,helo"},
    {"mqtt", Kind::mqtt, "version"},
    {"mqtts", Kind::mqtt, "version"},
}};

Error bad_url(const std::string& why) {
    return {Errc::invalid_argument, "url " + why};
}

// What follows the first `mark` is taken off `text`.
std::string_view cut_after(std::string_view& text, char mark) {
    const std::size_t at = std::min(text.find(mark), text.size());
    const std::string_view rest = text.substr(std::min(at + 1, text.size()));
    text = text.substr(0, at);
    return rest;
}

Status check_options(const Url& url, const Scheme& scheme) {
    if (scheme.options == nullptr) return {};
    const std::string known = concat(",", scheme.options, ",");
    for (const auto& [name, value] : query_options(url.query)) {
        if (name.empty() || known.find(concat(",", name, ",")) == std::string::npos) {
            return bad_url(concat("has an unknown option; ", url.scheme, ":// has ",
                                  scheme.options[0] == '\0' ? "none" : scheme.options));
        }
    }
    return {};
}

Status check_catalog_url(const Url& url) {
    const std::string token_url = url.option("token_url");
    if (!is_word_with("a" + url.option("sign") + url.option("region"), "-"))
        return bad_url("needs a service and a region of AWS, such as sign=glue&region=eu-central-1");
    if (!url.option("sign").empty() && !url.user.empty())
        return bad_url("can have either a client's id or sign, because the catalog has one way to log in");
    if (token_url.empty()) return {};
    if (url.user.empty()) return bad_url("with token_url needs a client's id: iceberg+https://ID@host");
    if (parse_http_url(token_url)) return {};
    return bad_url("needs a token_url such as https://login.example/oauth/token");
}

// Only what needs no quotes in a header or in a command of SMTP (RFC 5321, 4.1.2).
bool is_mail_address(std::string_view text) {
    constexpr std::size_t address_bytes_max = 254;
    if (text.size() > address_bytes_max) return false;
    const std::string_view domain = cut_after(text, '@');
    return !text.empty() && is_word_with(text, ".!#$%&'*+-/=?^_`{|}~") && !domain.empty() && is_word_with(domain, ".-");
}

Status check_mail_url(const Url& url) {
    if (url.path.size() > 1 || !is_word_with(url.hosts, ".-_:[]"))
        return bad_url("of a mail server has one host and no path: smtp://USER@HOST:587?from=...&to=...");
    if (!is_mail_address(url.option("from")))
        return bad_url("needs the sender's address, in ASCII and without a name: from=weir@example.com");
    const std::vector<std::string> to = mail_recipients(url);
    if (to.empty() || to.size() > recipients_max || !std::ranges::all_of(to, is_mail_address))
        return bad_url(concat("needs 1 to ", recipients_max,
                              " recipients, in ASCII and without names: to=ann@example.com,bob@example.com"));
    const std::string greeting = url.option("helo");
    if (!greeting.empty() && !is_mail_address("a@" + greeting))
        return bad_url("needs a host name after helo, such as helo=weir.example.com");
    const std::string tls = url.option("tls");
    if (!tls.empty() && tls != "true") {
        if (tls != "unverified" && tls != "false") return bad_url("can have tls=true, tls=unverified or tls=false");
        if (!url.user.empty())
            return bad_url(concat("cannot have both a user and tls=", tls,
                                  ", because a login is sent only over TLS with a trusted certificate. Remove tls, and "
                                  "give the connection the server's CA certificate if that is not a public one"));
    }
    if (std::ranges::count(url.query, '&') > 1 + (greeting.empty() ? 0 : 1) + (tls.empty() ? 0 : 1))
        return bad_url("can have from and to only once; put commas between the recipients");
    return {};
}

Status check_parts(const Url& url, Kind kind) {
    const auto is_one_of = [&url](std::string_view option, std::initializer_list<std::string_view> values) {
        return std::ranges::count(values, url.option(option)) > 0;
    };
    if (url.hosts.empty() && kind != Kind::folder && kind != Kind::postgresql) return bad_url("has no host");
    switch (kind) {
        case Kind::folder:
            if (url.hosts.empty() && url.path.size() > 1) return {};
            return bad_url("must name a folder by its whole path: file:///var/export");
        case Kind::mongodb: {
            if (url.path.size() < 2) return bad_url("has no database: mongodb://host/shop");
            // That mechanism asks the machine's metadata service.
            const std::string query = upper_ascii(percent_decoded(url.query));
            return query.find("MONGODB-AWS") == std::string::npos ? Status() : bad_url("cannot use MONGODB-AWS");
        }
        case Kind::redis:
            if (url.path.find_first_not_of("0123456789", 1) == std::string::npos) return {};
            return bad_url("can only have the number of a database as its path: redis://host/2");
        case Kind::s3: {
            if (!is_one_of("addressing_style", {"", "path", "virtual"}))
                return bad_url("can have addressing_style=path or addressing_style=virtual");
            const std::string endpoint = url.option("endpoint");
            if (endpoint.empty()) return {};
            if (const std::optional<HttpUrl> server = parse_http_url(endpoint); server && server->target == "/")
                return {};
            return bad_url("needs an endpoint such as https://s3.example:9000, without a path");
        }
        case Kind::kafka:
            if (!is_one_of("tls", {"", "true", "false"})) return bad_url("can have tls=true or tls=false");
            if (is_one_of("mechanism", {"", "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"})) return {};
            return bad_url("can have the mechanism PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512");
        case Kind::webhook:
            return url.user.empty() ? Status() : bad_url("of a webhook has no user; its requests are signed");
        case Kind::clickhouse:
            if (!is_one_of("tls", {"", "true", "false"})) return bad_url("can have tls=true or tls=false");
            if (url.path.find('/', 1) == std::string::npos) return {};
            return bad_url("can only have a database as its path: clickhouse://host/shop");
        case Kind::iceberg:
            return check_catalog_url(url);
        case Kind::smtp:
            return check_mail_url(url);
        case Kind::mqtt:
            if (!is_one_of("version", {"", "5", "3.1.1"})) return bad_url("can have version=5 or version=3.1.1");
            if (url.path.size() <= 1 && mqtt_address(url.hosts, false)) return {};
            return bad_url("of a broker has one host and no path, because a source names the topics: mqtt://HOST:1883");
        case Kind::mysql:
            if (!is_one_of("tls", {"", "true", "false", "unverified"}))
                return bad_url("can have tls=true, tls=unverified or tls=false");
            if (!url.user.empty() && url.path.find('/', 1) == std::string::npos && is_word_with(url.hosts, ".-_:[]"))
                return {};
            return bad_url("needs a user and one host, and can have a database: mysql://weir@host:3306/shop");
        case Kind::postgresql:
            return {};
    }
    return {};
}

// The fields that a connector's process gets. Writing and reading share this list, so their orders cannot differ.
template <class MaybeConst, class Visitor>
void visit_passed_options(MaybeConst& of, Visitor& visit) {
    visit(of.outbound);
    visit(of.ca_file);
    visit(of.cert_file);
    visit(of.key_file);
    visit(of.credential_process);
    visit(of.kms_key_id);
    visit(of.list_every_ms);
    visit(of.uses_environment);
    visit(of.headers);
    visit(of.token);
    visit(of.batches);
    visit(of.signs_twice);
    visit(of.delivered);
    visit(of.oauth.token_url);
    visit(of.oauth.id);
    visit(of.oauth.secret);
    visit(of.oauth.scope);
    visit(of.storage);
    visit(of.storage_secret);
    visit(of.registry);
    visit(of.registry_secret);
}

// Each value follows its length and a colon, so no value can shift the next.
struct OptionsWriter {
    std::string text;

    void operator()(const std::string& value) { text += concat(value.size(), ':', value); }
    void operator()(std::int64_t value) { (*this)(std::to_string(value)); }
    void operator()(const std::optional<Outbound>& rules) {
        (*this)(rules.has_value());
        if (rules) (*this)(rules->encode());
    }
    template <class Item>
    void operator()(const std::vector<Item>& items) {
        (*this)(std::ssize(items));
        for (const Item& item : items)
            (*this)(item);
    }
};

struct OptionsReader {
    std::string_view rest;

    std::string_view next() {
        std::string_view length = rest;
        rest = cut_after(length, ':');
        const std::string_view value = rest.substr(0, leading_number<std::size_t>(length));
        rest.remove_prefix(value.size());
        return value;
    }
    void operator()(std::string& value) { value = next(); }
    template <std::integral Number>
    void operator()(Number& value) {
        value = static_cast<Number>(leading_number<std::int64_t>(next()));
    }
    void operator()(std::optional<Outbound>& rules) {
        rules = next() == "0" ? std::nullopt : std::optional(Outbound::decode(next()));
    }
    template <class Item>
    void operator()(std::vector<Item>& items) {
        items.resize(leading_number<std::size_t>(next()));
        for (Item& item : items)
            (*this)(item);
    }
};

}  // namespace

const char* kind_name(Kind kind) {
    constexpr std::array names{"postgresql", "mongodb",    "redis",   "s3",   "folder", "webhook",
                               "kafka",      "clickhouse", "iceberg", "smtp", "mqtt",   "mysql"};
    return names.at(static_cast<std::size_t>(kind));
}

std::vector<std::string> mail_recipients(const Url& url) {
    const std::string list = url.option("to");
    std::vector<std::string> all;
    for (std::string_view rest = list; !rest.empty();) {
        std::string_view address = rest;
        rest = cut_after(address, ',');
        if (std::ranges::count(all, address) == 0) all.emplace_back(address);
    }
    return all;
}

Connection Connection::storage_connection() const {
    Result<Connection> made = make_connection(name, storage);
    Connection store = made ? std::move(made).value() : Connection();
    if (store.url.empty()) store.kind = Kind::s3;
    if (store.url.empty() && !parts.option("region").empty()) store.parts.query = "region=" + parts.option("region");
    store.secret = storage_secret;
    store.ca_file = ca_file;
    store.credential_process = credential_process;
    store.kms_key_id = kms_key_id;
    store.uses_environment = uses_environment;
    return store;
}

std::string Connection::address() const {
    return concat(parts.scheme, "://", parts.hosts, kind == Kind::webhook ? "" : parts.path);
}

std::string Connection::without_secrets(std::string text) const {
    const bool has_token = kind == Kind::webhook && parts.path.size() > 1;
    const std::string registry_password = registry_secret.substr(registry_secret.find(':') + 1);
    std::vector<std::string> secrets{secret,          storage_secret,    reader_secret,
                                     registry_secret, registry_password, oauth.secret,
                                     token,           parts.query,       has_token ? parts.path : ""};
    // A request has no token_file, so its tokens stand in the headers: "Authorization: Bearer TOKEN".
    constexpr std::size_t token_bytes_min = 6;
    for (const std::string& header : headers) {
        const std::string_view value = trimmed(std::string_view(header).substr(header.find(':') + 1));
        for (const std::string_view part : {value, value.substr(value.rfind(' ') + 1)})
            if (is_requested() && part.size() >= token_bytes_min) secrets.emplace_back(part);
    }
    return without_texts(std::move(text), secrets);
}

std::string Connection::options() const {
    OptionsWriter writer;
    visit_passed_options(*this, writer);
    return std::move(writer.text);
}

void Connection::set_options(std::string_view text) {
    OptionsReader reader{text};
    visit_passed_options(*this, reader);
}

Result<Connection> make_connection(std::string name, std::string url) {
    Connection made;
    made.parts = TRY(split_url(url));
    const auto scheme = std::ranges::find(schemes, made.parts.scheme, &Scheme::name);
    if (scheme == schemes.end())
        return bad_url(
            "must begin with postgresql, mysql, mariadb, mongodb, redis, rediss, s3, file, http, https, kafka, "
            "mqtt, mqtts, clickhouse, iceberg+http, iceberg+https, smtp or smtps, then ://");
    TRY(check_options(made.parts, *scheme));
    TRY(check_parts(made.parts, scheme->kind));
    made.name = std::move(name);
    made.kind = scheme->kind;
    made.url = std::move(url);
    return made;
}

Result<Connection> make_connection_with_password(std::string name, std::string url) {
    std::string password = take_password(url);
    Connection made = TRY(make_connection(std::move(name), std::move(url)));
    if (std::ranges::any_of(password, [](unsigned char c) { return c < ' '; }))
        return Error{Errc::invalid_argument, "the password contains a control character"};
    made.secret = std::move(password);
    return made;
}

bool Connection::rules_out_tls() const {
    switch (kind) {
        case Kind::postgresql:
            return parts.option("sslmode") == "disable";
        case Kind::mysql:
        case Kind::smtp:
            return parts.option("tls") == "false";
        case Kind::clickhouse:
            return parts.option("tls") != "true";
        case Kind::redis:
            return parts.scheme != "rediss";
        case Kind::webhook:
            return parts.scheme != "https";
        case Kind::s3:
            return parts.option("endpoint").starts_with("http://");
        case Kind::iceberg:
            return parts.scheme != "iceberg+https";
        case Kind::folder:
            return true;
        case Kind::mongodb:
        case Kind::kafka:
        case Kind::mqtt:
            return false;  // certificates to trust switch TLS on
    }
    return false;
}

std::string clickhouse_origin(const Url& url) {
    const bool is_tls = url.option("tls") == "true";
    const bool has_port =
        url.hosts.find(':', url.hosts.starts_with('[') ? url.hosts.find(']') : 0) != std::string::npos;
    const char* const port = is_tls ? ":8443" : ":8123";
    return concat(is_tls ? "https://" : "http://", url.hosts, has_port ? "" : port);
}

bool has_bucket_in_host(const Url& url, const std::string& endpoint) {
    if (const std::string style = url.option("addressing_style"); !style.empty()) return style == "virtual";
    // A bucket name with a dot would not match Amazon's wildcard certificate.
    return endpoint.empty() && url.hosts.find('.') == std::string::npos;
}

std::string aws_origin(std::string_view service, const std::string& region) {
    return concat("https://", service, '.', region, ".amazonaws.com", region.starts_with("cn-") ? ".cn" : "");
}

std::string s3_origin(const Url& url, const std::string& endpoint, const std::string& region) {
    std::string origin = endpoint.empty() ? aws_origin("s3", region) : endpoint;
    if (const std::size_t scheme_end = origin.find("://");
        scheme_end != std::string::npos && has_bucket_in_host(url, endpoint))
        origin.insert(scheme_end + 3, url.hosts + '.');
    return origin;
}

Result<Connection> Connections::named(std::string_view name) const {
    if (const Connection* const found = find(name)) return *found;
    if (const auto listed = std::ranges::find(unusable, name, &Unusable::name); listed != unusable.end())
        return make_error(Errc::not_found, "the connection ", name, " cannot be used: ", listed->why);
    return no_connection(name);
}

Result<Connection> alert_receiver(const Connections& connections, std::string_view name) {
    Connection found = TRY(connections.named(name));
    if (found.kind == Kind::webhook || found.kind == Kind::smtp) return found;
    return make_error(Errc::invalid_argument, "alerts go to a webhook or a mail server, but the connection ", name,
                      " is ", kind_name(found.kind), "; its url must begin with http or https, or with smtp or smtps");
}

Error no_connection(std::string_view name) {
    const std::string shown = printable(name.substr(0, 100));
    return {Errc::not_found,
            concat("there is no connection named ", shown, ": on every node, run `weir connection add ", shown,
                   "` or add [connections.", shown, "] to the settings")};
}

}  // namespace weir::connection
