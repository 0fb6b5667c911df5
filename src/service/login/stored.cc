#include "login/stored.h"

#include "base/ascii.h"
#include "base/json.h"
#include "base/json_text.h"
#include "base/message.h"
#include "base/number_text.h"
#include "base/text.h"
#include "definitions/archive_objects.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <utility>

namespace weir::login {
namespace {

// Returns a text from the member `details` of a stored key, or "".
std::string key_detail(const apply::ObjectBody& body, const char* name) {
    const Json details = json_or_null<Json>(body[7]);
    const auto found = details.find(name);
    return found != details.end() && found->is_string() ? found->get<std::string>() : std::string();
}

// nullopt: this version does not understand it, so it gives no rights.
std::optional<auth::ApiKey> key_of(const std::string& name, const apply::ObjectBody& body) {
    const auto digest = os::parse_digest(body[0]);
    const auto role = body[1] == auth::public_role ? auth::Role::sender : auth::parse_role(body[1]);
    const auto streams = body[2].empty() ? sql::StreamScope() : scope_of(body[2]);
    const auto groups = body[3].empty() ? sql::StreamScope() : scope_of(body[3]);
    if (!digest || !role || !streams || !groups) return std::nullopt;
    const auth::RateLimit limit{static_cast<std::uint64_t>(leading_number<std::int64_t>(body[4])),
                                static_cast<std::uint64_t>(leading_number<std::int64_t>(body[5]))};
    return auth::ApiKey{name,
                        *digest,
                        *role,
                        streams.value(),
                        groups.value(),
                        limit,
                        key_detail(body, "scram"),
                        key_detail(body, "strict") == "on",
                        key_detail(body, "careful") == "on",
                        key_detail(body, "all_customers") == "on",
                        key_detail(body, "per_customer") == "on"};
}

std::string digest_of_rights(const std::string& origin, const auth::ApiKey& key) {
    return os::hex_of(os::Sha256().of(origin + '\n' + key.name + '\n' + auth::role_name(key.role) + '\n' +
                                      key.streams.text(",") + '\n' + key.groups.text(",")));
}

void add_stored_keys(const Trusted& trusted, const Stored& stored, std::int64_t now_ms, InForce& out) {
    const bool has_admin = auth::has_unlimited_admin(trusted.keys);
    for (const auto& [name, object] : stored) {
        auto key = name.first == key_kind ? key_of(name.second, object->body) : std::nullopt;
        if (!key || key->name == trusted.first_key) continue;
        auth::grant_all_customers(trusted.all_customers, *key);
        Listed row{.key = *key, .origin = "catalog", .created_at_ms = object->created_at_ms};
        row.made_by = key_detail(object->body, "made_by");
        row.expires_at_ms = leading_number<std::int64_t>(object->body[6]);
        if (object->body[1] == auth::public_role) {
            const auto rate = leading_number<std::int64_t>(key_detail(object->body, "per_address"));
            row.as_public = auth::PublicKey{*key, comma_list(key_detail(object->body, "origins")),
                                            static_cast<std::uint64_t>(std::max<std::int64_t>(rate, 1))};
        }
        if (row.expires_at_ms != 0 && row.expires_at_ms <= now_ms)
            row.state = KeyState::expired;
        else if (!has_admin)
            row.why_off = "the settings have no unlimited admin key";
        else if (std::ranges::count(trusted.keys, key->name, &auth::ApiKey::name) > 0)
            row.why_off = "a key in the settings has this name";
        else if (row.as_public)
            out.public_keys.push_back(*row.as_public);
        else
            out.keys.push_back(*key);
        if (!row.why_off.empty()) row.state = KeyState::off;
        if (row.expires_at_ms > now_ms) out.until_ms = std::min(out.until_ms, row.expires_at_ms);
        out.listed.push_back(std::move(row));
    }
}

void add_logins(const Trusted& trusted, const Stored& stored, std::int64_t now_ms, InForce& out) {
    std::map<std::string, const auth::ApiKey*> rights;
    for (const auth::ApiKey& key : out.keys)
        rights[basis_of(key)] = &key;
    if (!trusted.provider.issuer.empty() && auth::has_unlimited_admin(trusted.keys))
        for (const auth::ApiKey& group : trusted.provider.groups)
            rights[basis_of(trusted.provider, group)] = &group;
    // A user whose groups have changed can have logins with different rights, and gets a row for each.
    std::map<std::pair<std::string, std::string>, std::size_t> rows;
    for (std::size_t i = 0; i < out.listed.size(); ++i)
        rows[{out.listed[i].key.name, basis_of(out.listed[i].key)}] = i;
    for (const auto& [name, object] : stored) {
        if (name.first != login_kind) continue;
        const StoredLogin one = StoredLogin::of(object->body);
        const auto token = os::parse_digest(name.second);
        const auto found = rights.find(one.basis);
        if (!token || found == rights.end() || one.expires_at_ms <= now_ms) continue;
        out.until_ms = std::min(out.until_ms, one.expires_at_ms);
        auth::Login login{*token, *found->second, one.user};
        login.key.name = one.caller;
        const auto [at, is_new] = rows.try_emplace({one.caller, one.basis}, out.listed.size());
        if (is_new) out.listed.push_back({.key = login.key, .origin = "oidc", .user = one.user});
        Listed& row = out.listed[at->second];
        ++row.logins;
        if (row.origin == "oidc") row.expires_at_ms = std::max(row.expires_at_ms, one.expires_at_ms);
        out.logins.push_back(std::move(login));
    }
    std::ranges::sort(out.logins, {}, &auth::Login::token);
}

}  // namespace

InForce in_force(const Trusted& trusted, const Stored& stored, std::int64_t now_ms) {
    InForce out;
    out.keys = trusted.keys;
    for (const auth::ApiKey& key : trusted.keys)
        out.listed.push_back({key, key.name == trusted.first_key ? "first" : "settings"});
    add_stored_keys(trusted, stored, now_ms, out);
    add_logins(trusted, stored, now_ms, out);
    return out;
}

Stored stored_in(const apply::ObjectMap& objects) {
    Stored stored;
    for (const std::string_view kind : {key_kind, login_kind}) {
        if (kind == key_kind && apply::is_held(objects)) continue;
        for (auto at = objects.lower_bound({std::string(kind), {}}); at != objects.end() && at->first.first == kind;
             ++at)
            stored.push_back(*at);
    }
    return stored;
}

// {kind | name | created_at i64 | count u8, members}
std::string encode(const Stored& stored) {
    std::string bytes;
    MessageWriter out(bytes);
    for (const auto& [name, object] : stored) {
        const std::size_t count = apply::stored_members(*apply::find_catalog_kind(name.first), object->body);
        out(name.first, name.second, object->created_at_ms, static_cast<std::uint8_t>(count));
        for (std::size_t i = 0; i < count; ++i)
            out(object->body[i]);
    }
    return bytes;
}

Result<Stored> decode(std::string_view bytes) {
    Stored stored;
    for (WireReader in(bytes); !in.at_end();) {
        apply::ObjectName name{in.bytes(), in.bytes()};
        apply::CatalogObject object;
        object.created_at_ms = in.i64();
        object.body.resize(in.u8());
        std::ranges::generate(object.body, [&in] { return in.bytes(); });
        if (!in.ok() || (name.first != key_kind && name.first != login_kind) ||
            apply::find_catalog_kind(name.first)->members.size() < object.body.size())
            return Error{Errc::corrupt, "another node has sent keys that this version cannot read"};
        object.body.resize(apply::find_catalog_kind(name.first)->members.size());
        stored.emplace_back(std::move(name), std::make_shared<const apply::CatalogObject>(std::move(object)));
    }
    return stored;
}

apply::ObjectBody key_body(const auth::ApiKey& key, std::int64_t expires_at_ms, std::string_view made_by) {
    return {os::hex_of(key.sha256),
            auth::role_name(key.role),
            key.streams.text(","),
            key.groups.text(","),
            std::to_string(key.limit.events_per_second),
            std::to_string(key.limit.bytes_per_second),
            std::to_string(expires_at_ms),
            json_object({{"made_by", made_by},
                         {"scram", key.scram},
                         JsonMember("strict", "on").only_if(key.is_strict),
                         JsonMember("careful", "on").only_if(key.is_careful),
                         JsonMember("all_customers", "on").only_if(key.reads_all_customers),
                         JsonMember("per_customer", "on").only_if(key.is_per_customer)})};
}

apply::ObjectBody public_key_body(const auth::PublicKey& key, std::int64_t expires_at_ms, std::string_view made_by) {
    apply::ObjectBody body = key_body(key.key, expires_at_ms);
    body[1] = auth::public_role;
    body[7] = json_object({{"made_by", made_by},
                           {"origins", join_with(key.origins, ",")},
                           {"per_address", std::to_string(key.per_address)}});
    return body;
}

std::vector<std::string> comma_list(std::string_view text) {
    std::vector<std::string> items;
    while (!text.empty()) {
        const std::string_view one = text.substr(0, text.find(','));
        text.remove_prefix(std::min(one.size() + 1, text.size()));
        items.emplace_back(trimmed(one));
    }
    return items;
}

Result<sql::StreamScope> scope_of(std::string_view text) {
    return sql::StreamScope::of(comma_list(text));
}

StoredLogin StoredLogin::of(const apply::ObjectBody& body) {
    return {body[0], body[1], body[2], leading_number<std::int64_t>(body[3])};
}

std::string basis_of(const auth::ApiKey& key) {
    return digest_of_rights(os::hex_of(key.sha256), key);
}

std::string basis_of(const auth::Provider& provider, const auth::ApiKey& group) {
    return digest_of_rights(provider.issuer + '\n' + provider.client_id + '\n' + provider.groups_claim, group);
}

}  // namespace weir::login
