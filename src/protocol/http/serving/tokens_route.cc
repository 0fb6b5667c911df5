// POST /v1/tokens: a key makes a token for one customer (auth/token.h).
#include "auth/activity.h"
#include "auth/origins.h"
#include "base/text.h"
#include "base/utf8.h"
#include "cluster/shards.h"
#include "http/detail/json_object.h"
#include "http/detail/read_wait.h"
#include "http/detail/result_writer.h"
#include "http/detail/sql_request.h"
#include "http/live/token_tails.h"
#include "http/serving/endpoint.h"
#include "http/serving/token_check.h"
#include "login/keyring.h"
#include "record/time.h"
#include "sql/served_query.h"
#include "statement/customers.h"
#include "statement/doubts.h"
#include "statement/other_shards.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace weir::http {
namespace {

constexpr std::size_t token_targets_max = 32, token_fixed_max = 8, fixed_value_bytes_max = 256;
constexpr std::int64_t token_lifetime_ms_usual = 3'600'000, token_lifetime_ms_max = 30 * std::int64_t{86'400'000};
constexpr std::uint32_t token_rate_usual = 20, token_rate_max = 1'000'000;

Result<std::vector<std::string>> strings_of_member(const Json& value, const std::string& name) {
    if (!value.is_array() || !std::ranges::all_of(value, [](const Json& one) { return one.is_string(); }))
        return bad_input(name + " must be an array of strings");
    std::vector<std::string> all;
    for (const Json& one : value)
        all.push_back(one.get<std::string>());
    return all;
}

// Returns "" for a value that a token cannot fix.
std::string fixed_text(const Json& value) {
    if (value.is_number_integer() || value.is_boolean()) return json_text(value);
    const std::string text = value.is_string() ? value.get<std::string>() : "";
    return text.size() <= fixed_value_bytes_max ? text : "";
}

// A backend that has lost its customer's id sends {}, [], null or "". None of them may open all rows.
Result<std::vector<auth::Grant::Fixed>> fixed_parameters(const Json& value) {
    std::vector<auth::Grant::Fixed> all;
    if (value.is_string() && value.get<std::string>() == "none") return all;
    if (!value.is_object() || value.empty() || value.size() > token_fixed_max)
        return bad_input(concat("parameters must be an object with 1 to ", token_fixed_max,
                                " values to fix, or \"none\" if the holder may choose all of them"));
    for (const auto& item : value.items()) {
        const Json& one = item.value();
        const bool is_list = one.is_array() && !one.empty() &&
                             std::ranges::none_of(one, [](const Json& element) { return fixed_text(element).empty(); });
        const std::string text = is_list ? json_text(one) : fixed_text(one);
        if (text.empty())
            return bad_input(concat("parameter ", printable(item.key().substr(0, 100)),
                                    " must be an integer, a boolean, a string of 1 to ", fixed_value_bytes_max,
                                    " bytes, or an array of one or more of these"));
        all.push_back({item.key(), text, is_list});
    }
    return all;
}

// A backend that has lost its customer's id may send [], null or "". As in fixed_parameters(), such values are refused,
// because a token without customers would not be limited to any customer's rows.
Result<std::vector<std::string>> customers_of_member(const Json& value) {
    std::vector<std::string> all;
    for (const Json& one : value.is_array() ? value : Json::array())
        all.push_back(one.is_boolean() ? "" : fixed_text(one));
    const Result<sql::StreamScope> scope = sql::StreamScope().for_customers(std::move(all));
    if (scope) return scope.value().customers();
    return bad_input(concat("customers must be an array of 1 to ", sql::StreamScope::customers_max,
                            " integers, or strings of 1 to ", sql::StreamScope::customer_bytes_max, " bytes"));
}

Status read_token_member(const std::string& name, const Json& value, std::int64_t now_ms, auth::Grant& grant) {
    const std::string text = value.is_string() ? value.get<std::string>() : "";
    if (name == "queries") {
        for (std::string& query : TRY(strings_of_member(value, name)))
            grant.targets.push_back({false, std::move(query)});
    } else if (name == "dashboard") {
        if (text.empty()) return bad_input("dashboard must be a name");
        grant.targets.push_back({true, text});
    } else if (name == "tails") {
        grant.tails = TRY(strings_of_member(value, name));
    } else if (name == "customers") {
        grant.customers = TRY(customers_of_member(value));
    } else if (name == "origins") {
        grant.origins = TRY(strings_of_member(value, name));
        if (!grant.origins.empty()) TRY(auth::check_origins(grant.origins));
    } else if (name == "expires") {
        const std::int64_t lifetime_ms = record::parse_duration_ms(text).value_or(0);
        if (lifetime_ms <= 0 || lifetime_ms > token_lifetime_ms_max)
            return bad_input("expires must be a duration of at most 30d, such as \"15m\"");
        grant.expires_at_ms = now_ms + lifetime_ms;
    } else if (name == "requests_per_second") {
        const std::uint64_t rate = value.is_number_unsigned() ? value.get<std::uint64_t>() : 0;
        if (rate == 0 || rate > token_rate_max)
            return bad_input(concat("requests_per_second must be a whole number from 1 to ", token_rate_max));
        grant.requests_per_second = static_cast<std::uint32_t>(rate);
    } else if (name != "parameters") {
        return bad_input(concat("unknown member ", name.substr(0, 100),
                                "; a token has queries, dashboard, tails, customers, parameters, origins, expires "
                                "and requests_per_second"));
    }
    return {};
}

Result<auth::Grant> asked_grant(const Call& call, std::int64_t now_ms) {
    const Json json =
        TRY(read_json_object(call.body, "the body must be a JSON object with queries, and customers or parameters"));
    auth::Grant grant{call.caller.name, now_ms + token_lifetime_ms_usual, token_rate_usual};
    for (const auto& item : json.items())
        TRY(read_token_member(item.key(), item.value(), now_ms, grant));
    if (!grant.tails.empty() && grant.customers.empty())
        return bad_input("a token with tails needs customers, because a tail has no parameters to fix");
    if ((grant.customers.empty() && !call.caller.is_per_customer) || json.contains("parameters"))
        grant.fixed = TRY(fixed_parameters(json.value("parameters", Json())));
    if (const std::size_t count = grant.targets.size() + grant.tails.size(); count == 0 || count > token_targets_max)
        return bad_input(concat("a token must name a dashboard or 1 to ", token_targets_max, " queries and tails"));
    return grant;
}

// A token ends with its key. A backend that caches it needs that time in `expires_at`.
void limit_to_key_expiry(auth::Grant& grant, const login::InForce& in_force, const auth::ApiKey& key) {
    for (const login::Listed& one : in_force.listed)
        if (one.expires_at_ms != 0 && one.key == key)
            grant.expires_at_ms = std::min(grant.expires_at_ms, one.expires_at_ms);
}

// A query that cannot be compiled now is no reason to refuse the token, because its tables may come later.
Status check_holders_query(const RouteContext& context, const Call& call, const auth::Grant& grant,
                           const Endpoint& endpoint) {
    TRY(check_endpoint_for(grant, endpoint));
    if (grant.customers.empty() && !statement::is_careful(context.statements, call.caller)) return {};
    auth::Caller holder = call.caller;
    holder.streams = TRY(scope_for(holder.streams, grant.customers));
    const Result<Warnings> doubts = doubts_of_text(context, call, holder, endpoint);
    if (!doubts) return doubts.error().code == Errc::forbidden && !grant.customers.empty() ? doubts.error() : Status();
    return statement::check_token_query(context.statements, call.caller, doubts.value());
}

// Adds the SQL of the object's queries to `texts`.
Result<os::Digest> checked_digest(const RouteContext& context, const Call& call, const auth::Grant& grant,
                                  bool is_dashboard, const apply::CatalogObject& object,
                                  std::vector<std::string>& texts) {
    std::vector<HoldersQuery> queries;
    if (is_dashboard)
        queries = TRY(dashboard_queries(grant, object));
    else
        queries.push_back({"", TRY(Endpoint::of_saved(object))});
    for (const HoldersQuery& one : queries) {
        TRY(prefixed(check_holders_query(context, call, grant, one.endpoint), one.part));
        texts.push_back(one.endpoint.sql);
    }
    return stored_sql_of(object, is_dashboard).token_digest();
}

// Each run of the token's queries checks this again.
Status check_needs_no_customer(const RouteContext& context, const std::vector<std::string>& texts) {
    const Result<std::vector<std::string>> tables = statement::tables_with_customer_rows(context.statements, texts);
    if (!tables || tables.value().empty()) return {};
    return make_error(Errc::forbidden, "this token would read the rows of all customers in ",
                      join_with(tables.value(), ", "), ": add \"customers\" to the body");
}

// Each tail checks this again, and only that check counts for a relation of another shard.
Status check_token_tail(const RouteContext& context, const Call& call, const auth::Grant& grant,
                        const std::string& name) {
    const auto all = definitions_with(context.parts.catalog, name);
    const cluster::Shards* const shards = context.options.shards;
    if (!statement::has_name(*all, name) && shards != nullptr && shards->directory()->owner(name) != nullptr) return {};
    const sql::StreamScope scope = TRY(scope_for(call.caller.streams, grant.customers));
    const std::string declared = all->declared_name(name);
    const Topic topic = all->view(declared) != nullptr ? Topic::view : Topic::stream;
    TRY(FollowedRows::of(all, topic, name, scope, ""));
    context.statements.auth.activity().note_read(call.caller, "make_token", declared);
    return {};
}

// A column without AS is named after its SQL. Programs rely on those names, so we warn instead of hiding them.
void warn_of_unnamed_columns(const auth::Grant& grant, const auth::Grant::Target& target,
                             const apply::CatalogObject& object, Warnings& warnings) {
    const auto warn = [&](const std::string& what, const std::string& text) {
        const std::vector<std::string> unnamed = sql::unnamed_columns(text);
        if (unnamed.empty()) return;
        warnings.emplace_back(
            WarningCode::visible_sql,
            concat(what, ": the holder sees the SQL of a column that has no name; add AS and a name to ",
                   cut_utf8(join_with(unnamed, " and "), 500)));
    };
    if (!target.is_dashboard) return warn("query " + target.name, object.body[apply::QueryMember::sql]);
    for (const Json& tile : dashboard_list(object, apply::DashboardMember::tiles))
        warn(concat("tile \"", tile.value("title", ""), '"'), tile.value("sql", ""));
    for (const Json& variable : dashboard_list(object, apply::DashboardMember::variables))
        if (const std::string name = variable.value("name", ""); grant.fixed_value(name) == nullptr)
            warn("the choices of " + name, variable.value("sql", ""));
}

}  // namespace

Result<Answer> handle_make_token(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    if (!parameters.empty()) return bad_input("this route takes no parameters in the URL");
    const std::vector<auth::ApiKey>& keys = call.rules->keys;
    if (keys.empty())
        return Error{Errc::conflict, "this server has no API keys, so anybody can read everything; add a key first"};
    const auto key = std::ranges::find(keys, call.caller.name, &auth::ApiKey::name);
    if (key == keys.end()) return Error{Errc::forbidden, "only an API key that every node knows can make a token"};
    const std::string& secret = token_secret(context.options, *call.rules);
    if (secret.empty())
        return Error{Errc::conflict,
                     "this node has no secret for tokens: put the output of `openssl rand -hex 32` into a file, the "
                     "same on every node, and name it in auth.token_secret_file"};
    auth::Grant grant = TRY(asked_grant(call, context.parts.clock.wall_ms()));
    if (grant.customers.empty() && call.caller.lacks_customer())
        return make_error(Errc::forbidden, "key ", key->name,
                          " only makes tokens for customers: add \"customers\" to the body");
    if (context.options.keyring != nullptr) limit_to_key_expiry(grant, *context.options.keyring->now(), *key);
    for (const std::string& name : grant.tails)
        TRY(check_token_tail(context, call, grant, name));
    Warnings of_columns;
    std::vector<std::string> texts;
    for (auth::Grant::Target& target : grant.targets) {
        const auto object = TRY(find_saved(context, call, target.is_dashboard, target.name));
        const Result<os::Digest> digest = checked_digest(context, call, grant, target.is_dashboard, *object, texts);
        if (!digest)
            return bad_input(
                concat(target.is_dashboard ? "dashboard " : "query ", target.name, ": ", digest.error().detail));
        target.digest = digest.value();
        warn_of_unnamed_columns(grant, target, *object, of_columns);
        context.statements.auth.activity().note_read(call.caller, "make_token", target.name);
    }
    if (grant.customers.empty()) TRY(check_needs_no_customer(context, texts));
    Warnings warnings = grant.customers.empty()
                            ? Warnings()
                            : statement::clause_warnings(context.statements, call.caller.streams, texts);
    add_all(warnings, of_columns);
    const std::string token = TRY(auth::sign_token(grant, *key, secret));
    return json_answer({{"token", token},
                        {"expires_at", record::format_rfc3339(grant.expires_at_ms)},
                        JsonMember("warnings", RawJson{json_strings(texts_of(warnings))}).only_if(!warnings.empty()),
                        JsonMember("warning_codes", RawJson{json_warning_codes(warnings)}).only_if(!warnings.empty())});
}

}  // namespace weir::http
