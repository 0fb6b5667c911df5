// The tables [hooks.NAME] of the settings, the setting http.proxies, and sys.hooks.
#include "auth/hook.h"
#include "base/ascii.h"
#include "base/enum_names.h"
#include "base/text.h"
#include "http/access_rules.h"
#include "server/root_key.h"
#include "server/server_tables.h"
#include "server/setting_values.h"
#include "server/settings_parts.h"
#include "sql/relation_statements.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <map>
#include <utility>

namespace weir::server {
namespace {

using HookTexts = std::map<std::string, std::string>;

constexpr std::array hmac_keys{"header",           "prefix",    "separator", "signed",  "timestamp_header",
                               "timestamp_prefix", "id_header", "hash",      "encoding"};

Error bad_hook(std::string why) {
    return {Errc::invalid_argument, std::move(why)};
}

// Reads the rate limits into `hook`, and returns the other keys.
Result<HookTexts> hook_texts(const FileItem& table, auth::Hook& hook) {
    std::vector<std::string> known{"stream", "scheme", "secret", "secret_file", "second_secret", "second_secret_file"};
    known.insert(known.end(), hmac_keys.begin(), hmac_keys.end());
    HookTexts texts;
    for (const FileField& field : table.fields) {
        if (is_rate_name(field.key)) {
            TRY(read_rate(field.key, field.value.text, hook.limit));
            continue;
        }
        if (std::ranges::count(known, field.key) == 0)
            return bad_hook(concat("unknown key ", printable(field.key), "; there are ", list_text(known),
                                   ", events_per_second and bytes_per_second"));
        if (field.value.kind != FileKind::text) return bad_hook(field.key + " must be a string");
        texts[field.key] = field.value.text;
    }
    return texts;
}

Result<auth::SignatureFormat> read_hmac_format(HookTexts& texts) {
    const std::map<std::string, os::Hash> hashes{{"", os::Hash::sha256},
                                                 {"sha1", os::Hash::sha1},
                                                 {"sha256", os::Hash::sha256},
                                                 {"sha384", os::Hash::sha384},
                                                 {"sha512", os::Hash::sha512}};
    const std::string& encoding = texts["encoding"];
    if (!hashes.contains(texts["hash"])) return bad_hook("hash must be sha1, sha256, sha384 or sha512");
    if (!encoding.empty() && encoding != "hex" && encoding != "base64")
        return bad_hook("encoding must be hex or base64");
    auth::SignatureFormat format{.header = texts["header"],
                                 .prefix = texts["prefix"],
                                 .separator = texts["separator"],
                                 .timestamp_header = texts["timestamp_header"],
                                 .timestamp_prefix = texts["timestamp_prefix"],
                                 .id_header = texts["id_header"],
                                 .hash = hashes.at(texts["hash"]),
                                 .is_base64 = encoding == "base64"};
    if (texts.contains("signed")) format.signed_text = texts["signed"];
    TRY(auth::check_signature_format(format));
    return format;
}

// Returns "" if the table has neither `key` nor its file.
Result<std::string> read_hook_secret(HookTexts& texts, const std::string& key, auth::HookScheme scheme) {
    const std::string file_key = key + "_file";
    if (texts.contains(key) && texts.contains(file_key)) return bad_hook(concat("set either ", key, " or ", file_key));
    if (!texts.contains(key) && !texts.contains(file_key)) return std::string();
    Result<std::string> secret = texts.contains(key) ? texts[key] : read_foreign_secret(texts[file_key]);
    if (!secret) return bad_hook(concat(file_key, ": ", secret.error().detail));
    if (const Status good = auth::check_hook_secret(scheme, secret.value()); !good)
        return bad_hook(concat(texts.contains(key) ? key : file_key, ": ", good.error().detail));
    return secret;
}

Result<auth::Hook> read_hook(const FileItem& table) {
    if (!is_name(table.value.text)) return bad_hook("a name has 1 to 64 of the characters A-Z a-z 0-9 - _ .");
    if (table.value.kind != FileKind::table) return bad_hook("it must be a table: [hooks.NAME]");
    auth::Hook hook{table.value.text};
    HookTexts texts = TRY(hook_texts(table, hook));
    hook.stream = texts["stream"];
    if (hook.stream.empty()) return bad_hook("stream is missing");
    if (const Status good = sql::check_name(hook.stream); !good)
        return bad_hook("stream: " + printable(good.error().detail));
    const auto scheme = parse_enum<auth::HookScheme>(texts["scheme"]);
    if (!scheme) return bad_hook("scheme must be standard, stripe, github, shopify, sendgrid, slack, twilio or hmac");
    hook.scheme = *scheme;
    for (const char* key : hmac_keys)
        if (hook.scheme != auth::HookScheme::hmac && texts.contains(key))
            return bad_hook(concat("only the scheme hmac can have ", key));
    if (hook.scheme == auth::HookScheme::hmac) hook.format = TRY(read_hmac_format(texts));
    hook.secrets[0] = TRY(read_hook_secret(texts, "secret", hook.scheme));
    hook.secrets[1] = TRY(read_hook_secret(texts, "second_secret", hook.scheme));
    if (hook.secrets[0].empty()) return bad_hook("secret_file or secret is missing");
    return hook;
}

}  // namespace

Status apply_hooks(const SettingInput& input, Settings& settings) {
    const std::vector<FileItem> tables = TRY(named_tables_of(input));
    std::vector<auth::Hook> hooks;
    for (const FileItem& table : tables) {
        auto read = hooks.size() == auth::hooks_max ? bad_hook("there can be at most 100 hooks") : read_hook(table);
        if (!read)
            return Error{Errc::invalid_argument, concat("; ", printable(table.value.text), ": ", read.error().detail),
                         0, std::ssize(hooks)};
        hooks.push_back(std::move(read).value());
    }
    settings.door.hooks = std::move(hooks);
    return {};
}

std::string show_hooks(const Settings& settings) {
    std::vector<std::string> shown;
    shown.reserve(settings.door.hooks.size());
    for (const auth::Hook& hook : settings.door.hooks)
        shown.push_back(concat(hook.name, '=', enum_name(hook.scheme), ':', hook.stream));
    return list_text(shown);
}

Status apply_proxies(const SettingInput& input, Settings& settings) {
    std::vector<os::Network> proxies;
    for (const std::string& item : input.items) {
        Result<os::Network> network = os::Network::parse(item);
        if (!network) return Error{Errc::invalid_argument, "; it " + network.error().detail, 0, std::ssize(proxies)};
        proxies.push_back(std::move(network).value());
    }
    settings.door.proxies = std::move(proxies);
    return {};
}

Status check_proxy_settings(const http::AccessRules& door, bool is_insecure) {
    if (is_insecure || !door.keys.empty() || (door.hosts.empty() && door.proxies.empty())) return {};
    return make_error(Errc::invalid_argument, door.hosts.empty() ? "http.proxies" : "http.hosts",
                      " is for clients on other machines, and there are no API keys, so anybody could read and drop "
                      "everything. Set auth.keys, or start with insecure = true (--insecure, WEIR_INSECURE=true) if "
                      "the network is trusted or the proxy authenticates its clients");
}

std::string show_proxies(const Settings& settings) {
    std::vector<std::string> shown;
    shown.reserve(settings.door.proxies.size());
    for (const os::Network& network : settings.door.proxies)
        shown.push_back(network.text());
    return list_text(shown);
}

query::ServerTable hooks_table(std::function<std::vector<auth::Hook>()> hooks, const obs::Metrics& metrics) {
    const auto rows_now = [hooks = std::move(hooks), &metrics] {
        query::OwnedRows rows;
        for (const auth::Hook& hook : hooks()) {
            auto& row = rows.emplace_back();
            for (const std::string& text :
                 {hook.name, hook.stream, std::string(enum_name(hook.scheme)), "/v1/hooks/" + hook.name})
                row.push_back(query::text_or_null(text));
            row.push_back(query::number_or_null(hook.secrets[1].empty() ? 1 : 2));
            for (const char* outcome :
                 {"accepted", "failed", "rate_limited", "no_signature", "wrong_signature", "old_timestamp"}) {
                const auto count =
                    metrics.read(http::hook_requests_metric, {{"hook", hook.name}, {"outcome", outcome}});
                row.push_back(query::number_or_null(std::llround(count.value)));
            }
            for (const char* secret : {"first", "second"}) {
                const auto at = metrics.read(http::hook_verified_metric, {{"hook", hook.name}, {"secret", secret}});
                row.push_back(at.found ? query::number_or_null(std::llround(at.value * 1000)) : query::OwnedValue());
            }
        }
        return rows;
    };
    return {"sys.hooks", query::RowsFrom::this_node,
            query::typed_columns("name TEXT, stream TEXT, scheme TEXT, path TEXT, secrets INTEGER, accepted INTEGER, "
                                 "failed INTEGER, rate_limited INTEGER, no_signature INTEGER, wrong_signature INTEGER, "
                                 "old_timestamp INTEGER, verified_at TIMESTAMP, second_verified_at TIMESTAMP"),
            rows_now};
}

}  // namespace weir::server
