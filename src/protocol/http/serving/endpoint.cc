#include "http/serving/endpoint.h"

#include "base/encodings.h"
#include "base/json_text.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "http/detail/read_wait.h"
#include "http/detail/sql_request.h"
#include "query/short_reads.h"
#include "record/json.h"
#include "record/time.h"
#include "sql/origin.h"
#include "sql/script.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::http {
namespace {

using apply::DeclaredParameter;
using apply::ParameterType;

constexpr std::size_t endpoint_parameters_max = 64, parameter_value_bytes_max = 4'096;

Result<query::OwnedValue> value_of_parameter(const DeclaredParameter& parameter, std::string_view text) {
    using Type = store::ValueType;
    const Json value = TRY(apply::parameter_value(parameter, text));
    if (value.is_number_integer()) return query::OwnedValue{Type::integer, value.get<std::int64_t>(), 0, {}};
    if (value.is_number_float()) return query::OwnedValue{Type::real, 0, value.get<double>(), {}};
    if (value.is_boolean())
        return query::OwnedValue{Type::integer, value.get<bool>() ? 1 : 0, 0, value.get<bool>() ? "true" : "false"};
    return query::OwnedValue{Type::text, 0, 0, value.is_string() ? value.get<std::string>() : json_text(value)};
}

// Returns the text for apply::parameter_value(). A list repeats its name. Commas also separate values, except in text.
Result<std::optional<std::string>> text_in_url(const DeclaredParameter& parameter, const Parameters& url) {
    std::vector<std::string> values;
    bool is_given = false;
    for (const auto& [name, value] : url) {
        if (name != parameter.name) continue;
        if (std::exchange(is_given, true) && !parameter.is_list)
            return bad_input(concat("parameter ", name, " is given twice"));
        if (!record::is_utf8(value)) return bad_input(concat("parameter ", name, " must be text in UTF-8"));
        const bool has_commas = parameter.is_list && parameter.type != ParameterType::text;
        if (!has_commas && value.size() > parameter_value_bytes_max)
            return bad_input(concat("parameter ", name, " is limited to ", parameter_value_bytes_max, " bytes"));
        if (!has_commas) values.push_back(value);
        for (std::string_view rest = value; has_commas && !rest.empty() && values.size() <= apply::list_values_max;)
            values.emplace_back(take_item(rest, ','));
    }
    if (!is_given) return std::optional<std::string>();
    return std::optional(parameter.is_list ? json_strings(values) : values[0]);
}

Result<std::string> query_of_checks(const std::vector<DeclaredParameter>& parameters) {
    std::string cases;
    for (const DeclaredParameter& one : parameters)
        for (const std::string& condition : one.checks)
            append_all(cases, " WHEN NOT (", condition, ") THEN ", sql::quote_string(condition));
    if (cases.empty()) return cases;
    const std::string text = TRY(apply::with_lists_read(concat("SELECT CASE", cases, " END"), parameters));
    // The second column names the last parameter, so that this statement takes as many values as the query.
    return concat(apply::with_numbered_parameters(text, parameters, true), ", ?", parameters.size(), " IS NULL");
}

// Moves the options that /v1/sql also has out of the URL. Their prefix keeps them apart from the query's parameters.
Status take_run_options(Parameters& url, BoundQuery& bound) {
    Parameters options;
    for (const char* name : {"timeout_ms", "max_rows", "time_zone"}) {
        const std::string prefixed_name = concat("weir.", name);
        if (const auto value = parameter(url, prefixed_name)) options.emplace_back(name, *value);
        std::erase_if(url, [&prefixed_name](const auto& given) { return given.first == prefixed_name; });
    }
    for (const auto& given : url)
        if (given.first == "weir.customer") bound.customers.push_back(given.second);
    std::erase_if(url, [](const auto& given) { return given.first == "weir.customer"; });
    TRY(scope_for({}, bound.customers));
    const SqlRequest asked = TRY(read_sql_request("", "", options));
    if (parameter(options, "timeout_ms")) bound.timeout_ms = asked.timeout_ms;
    if (parameter(options, "max_rows")) bound.rows_max = asked.rows_max;
    if (parameter(options, "time_zone")) bound.time_zone = asked.time_zone;
    return {};
}

}  // namespace

bool Endpoint::uses(std::string_view name) const {
    return std::ranges::count(parameters, name, &DeclaredParameter::name) > 0;
}

Result<Endpoint> Endpoint::of(std::string_view text, const std::vector<DeclaredParameter>& declared) {
    Endpoint endpoint;
    for (const sql::Token& token : sql::parameters_in(text)) {
        if (!token.text.starts_with(':'))
            return bad_input(concat("the query has the parameter ", token.text, "; write each as :name"));
        const std::string name(token.text.substr(1));
        if (!endpoint.uses(name)) {
            if (endpoint.parameters.size() == endpoint_parameters_max)
                return bad_input(concat("the query has more than ", endpoint_parameters_max, " parameters"));
            const auto known = std::ranges::find(declared, name, &DeclaredParameter::name);
            endpoint.parameters.push_back(known != declared.end() ? *known : DeclaredParameter{name});
        }
    }
    const std::string with_lists = TRY(apply::with_lists_read(text, endpoint.parameters));
    endpoint.sql = apply::with_numbered_parameters(with_lists, endpoint.parameters, false);
    std::string with_casts = apply::with_numbered_parameters(with_lists, endpoint.parameters, true);
    // A time is bound as text, which is read as a time only where it is compared with one. A page of a view has only
    // such comparisons, and a CAST would take it off its fast path.
    if (const auto page = query::parse_page_statement(endpoint.sql); !page || !page->has_limit)
        endpoint.sql = std::move(with_casts);
    return endpoint;
}

Result<Endpoint> Endpoint::of_saved(const apply::CatalogObject& query) {
    const std::string& text = query.body[apply::QueryMember::sql];
    const std::string& declared = query.body[apply::QueryMember::parameters];
    if (sql::statements_of(text).size() != 1) return bad_input("only a query of one statement has an address");
    Endpoint endpoint = TRY(of(text, TRY(apply::declared_parameters(declared))));
    if (endpoint.uses("format")) return bad_input("the URL needs `format` itself; give :format another name");
    endpoint.checks_sql = TRY(query_of_checks(endpoint.parameters));
    endpoint.timeout_ms =
        record::parse_duration_ms(query.body[apply::QueryMember::timeout]).value_or(endpoint.timeout_ms);
    endpoint.has_timeout = !query.body[apply::QueryMember::timeout].empty();
    if (const std::string zone = sql::Origin::of(sql::origin_in_comment(text)).zone; zone != "UTC")
        endpoint.time_zone = zone;
    // A CHECK needs a worker.
    if (const auto page = query::parse_page_statement(endpoint.sql); page && endpoint.checks_sql.empty())
        endpoint.page_table = page->table;
    endpoint.max_age_ms = record::parse_duration_ms(query.body[apply::QueryMember::max_age]).value_or(0);
    const apply::StoredSql stored = stored_sql_of(query, false);
    endpoint.digest = stored.token_digest();
    endpoint.binding = stored.binding_of(text);
    return endpoint;
}

Result<std::vector<query::OwnedValue>> bind_values(const Endpoint& endpoint, const Parameters& url,
                                                   const auth::Grant* grant) {
    for (const auto& given : url) {
        const std::string& name = given.first;
        if (!endpoint.uses(name)) return bad_input("unknown parameter " + printable(name.substr(0, 100)));
        if (grant != nullptr && grant->fixed_value(name) != nullptr)
            return make_error(Errc::forbidden, "the token fixes parameter ", name, "; leave it out");
    }
    std::vector<query::OwnedValue> values;
    for (const DeclaredParameter& one : endpoint.parameters) {
        const std::string* fixed = grant != nullptr ? grant->fixed_value(one.name) : nullptr;
        std::optional<std::string> text = TRY(text_in_url(one, url));
        if (fixed != nullptr) text = *fixed;
        if (!text && !one.has_default) return bad_input(concat("parameter ", one.name, " is missing"));
        if (!text) text = one.default_text;
        values.emplace_back();
        if (text) values.back() = TRY(value_of_parameter(one, *text));
    }
    return values;
}

std::uint64_t amount_parameters(const BoundQuery& query, const auth::Grant* grant) {
    const Endpoint& endpoint = *query.endpoint;
    static_assert(endpoint_parameters_max <= 64);
    std::uint64_t bits = 0;
    for (std::size_t i = 0; i < endpoint.parameters.size(); ++i) {
        const DeclaredParameter& one = endpoint.parameters[i];
        const bool is_amount = query.is_tile || one.type == ParameterType::real || one.type == ParameterType::decimal;
        if (is_amount && (grant == nullptr || grant->fixed_value(one.name) == nullptr)) bits |= std::uint64_t{1} << i;
    }
    return bits;
}

std::vector<query::OwnedValue> default_values(const Endpoint& endpoint) {
    std::vector<query::OwnedValue> values;
    values.reserve(endpoint.parameters.size());
    for (const DeclaredParameter& one : endpoint.parameters) {
        // A dashboard can have an invalid default, which each run reports.
        Result<query::OwnedValue> value =
            one.default_text ? value_of_parameter(one, *one.default_text) : query::OwnedValue();
        values.push_back(value ? std::move(value).value() : query::OwnedValue());
    }
    return values;
}

Result<BoundQuery> bind_call(std::shared_ptr<const Endpoint> endpoint, const Call& call, Parameters url) {
    if (call.grant != nullptr) TRY(check_target(*call.grant, false, call.parameter, endpoint->digest));
    const auto format = result_format(parameter(url, "format").value_or(""));
    const auto formats = std::erase_if(url, [](const auto& given) { return given.first == "format"; });
    if (!format || *format == ResultFormat::parquet || formats > 1)
        return bad_input("parameter format must be ndjson, csv, excel or JSON, and be given once");
    BoundQuery bound{.endpoint = std::move(endpoint), .format = *format};
    bound.time_zone = bound.endpoint->time_zone;
    const auto take_flag = [&](const char* name) -> Result<bool> {
        if (bound.endpoint->uses(name)) return false;  // a query's own parameter comes first
        const bool is_set = TRY(flag_parameter(url, name));
        std::erase_if(url, [name](const auto& given) { return given.first == name; });
        return is_set;
    };
    bound.requires_current = TRY(take_flag("require_current"));
    bound.allows_stale = TRY(take_flag("allow_stale"));
    const auto is_option = [](const auto& given) { return given.first.starts_with("weir."); };
    if (call.grant == nullptr && std::ranges::any_of(url, is_option)) TRY(take_run_options(url, bound));
    if (call.grant == nullptr && parameter(url, "customer") && !bound.endpoint->uses("customer"))
        return bad_input("unknown parameter customer; to run a saved query for a customer, write weir.customer");
    bound.values = TRY(bind_values(*bound.endpoint, url, call.grant.get()));
    return bound;
}

apply::StoredSql stored_sql_of(const apply::CatalogObject& object, bool is_dashboard) {
    return apply::StoredSql::of(*apply::find_catalog_kind(is_dashboard ? "dashboard" : "query"), "", object.body);
}

Error target_changed() {
    return {Errc::unauthorised, "what this token opens has changed since it was made; get a new one"};
}

Status check_target(const auth::Grant& grant, bool is_dashboard, std::string_view name, const os::Digest& digest) {
    const auth::Grant::Target* target = grant.target(is_dashboard, name);
    if (target == nullptr) return Error{Errc::forbidden, "this token does not open this address"};
    return target->digest == digest ? Status() : target_changed();
}

Status check_endpoint_for(const auth::Grant& grant, const Endpoint& endpoint) {
    for (const auth::Grant::Fixed& fixed : grant.fixed) {
        const auto used = std::ranges::find(endpoint.parameters, fixed.name, &DeclaredParameter::name);
        if (used == endpoint.parameters.end())
            return bad_input(concat("it does not use :", fixed.name,
                                    ", so every customer would get the same rows; filter by that parameter"));
        if (fixed.is_list != used->is_list)
            return bad_input(concat("parameter ", fixed.name, " has the type ", used->type_name(), ", so give it ",
                                    used->is_list ? "an array" : "one value"));
        TRY(apply::parameter_value(*used, fixed.value));
    }
    return {};
}

Answer rows_answer(ResultFormat format, std::string text, const ResultEnd& end) {
    Answer answer{.content_type = content_type_of(format), .body = std::move(text)};
    if (!end_field_names(format).empty()) {
        answer.headers = concat(end.truncated ? "X-Truncated: true\r\n" : "", warning_fields(end.warnings));
        return answer;
    }
    answer.body += ']';
    append_warnings(answer.body, end.warnings);
    append_members(answer.body, {{"truncated", end.truncated},
                                 JsonMember("behind", true).only_if(end.behind),
                                 JsonMember("health", end.health).only_if(!end.health.empty())});
    answer.body += "}\n";
    return answer;
}

TaggedAnswer tagged(Answer answer) {
    if (answer.status != 200) return {std::move(answer), {}};
    // The headers count, because the warnings of CSV and NDJSON are there.
    os::Sha256 sha256;
    std::string etag = os::hex_of(sha256.of(answer.body));
    if (!answer.headers.empty()) etag = os::hex_of(sha256.of(etag + answer.headers));
    return {std::move(answer), concat('"', etag.substr(0, 32), '"')};
}

}  // namespace weir::http
