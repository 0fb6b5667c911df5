#include "http/serving/endpoint.h"

#include "base/encodings.h"
#include "base/json_text.h"
#include "base/number_text.h"
#include "base/text.h"
#include "query/short_reads.h"
#include "record/time.h"
#include "sql/script.h"
#include "sql/tokens.h"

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
    if (text.size() > parameter_value_bytes_max)
        return bad_input(concat("parameter ", parameter.name, " is limited to ", parameter_value_bytes_max, " bytes"));
    TRY(apply::check_parameter_value(parameter, text));
    switch (parameter.type) {
        case ParameterType::integer:
            return query::OwnedValue{Type::integer, leading_number<std::int64_t>(text), 0, {}};
        case ParameterType::real:
            return query::OwnedValue{Type::real, 0, leading_number<double>(text), {}};
        case ParameterType::boolean:
            return query::OwnedValue{Type::integer, text == "true" ? 1 : 0, 0, {}};
        case ParameterType::text:
        case ParameterType::timestamp:
            break;
    }
    return query::OwnedValue{Type::text, 0, 0, std::string(text)};
}

}  // namespace

bool Endpoint::uses(std::string_view name) const {
    return std::ranges::count(parameters, name, &DeclaredParameter::name) > 0;
}

Result<Endpoint> Endpoint::of(std::string_view text, const std::vector<DeclaredParameter>& declared) {
    Endpoint endpoint;
    std::string with_casts;
    std::size_t copied = 0;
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
        const auto place = std::ranges::find(endpoint.parameters, name, &DeclaredParameter::name);
        const std::string_view before = text.substr(copied, token.position - copied);
        const std::string mark = concat('?', place - endpoint.parameters.begin() + 1);
        append_all(endpoint.sql, before, mark);
        append_all(with_casts, before,
                   place->type == ParameterType::timestamp ? concat(" CAST(", mark, " AS TIMESTAMP)") : mark);
        copied = token.end();
    }
    endpoint.sql += text.substr(copied);
    with_casts += text.substr(copied);
    // A time is bound as text, which is read as a time only where it is compared with one. A page of a view has only
    // such comparisons, and a CAST would take it off its fast path.
    if (with_casts != endpoint.sql && !query::parse_page_statement(endpoint.sql)) endpoint.sql = std::move(with_casts);
    return endpoint;
}

Result<Endpoint> Endpoint::of_saved(const apply::CatalogObject& query) {
    const std::string& text = query.body[apply::QueryMember::sql];
    const std::string& declared = query.body[apply::QueryMember::parameters];
    if (sql::statements_of(text).size() != 1) return bad_input("only a query of one statement has an address");
    Endpoint endpoint = TRY(of(text, TRY(apply::declared_parameters(declared))));
    if (endpoint.uses("format")) return bad_input("the URL needs `format` itself; give :format another name");
    if (const auto page = query::parse_page_statement(endpoint.sql)) endpoint.page_table = page->table;
    endpoint.max_age_ms = record::parse_duration_ms(query.body[apply::QueryMember::max_age]).value_or(0);
    endpoint.digest = os::Sha256().of(concat(text, '\0', declared));
    return endpoint;
}

Result<std::vector<query::OwnedValue>> bind_values(const Endpoint& endpoint, const Parameters& url,
                                                   const auth::Grant* grant) {
    for (const auto& given : url) {
        const std::string& name = given.first;
        if (!endpoint.uses(name)) return bad_input("unknown parameter " + printable(name.substr(0, 100)));
        if (grant != nullptr && grant->fixed_value(name) != nullptr)
            return make_error(Errc::forbidden, "the token fixes parameter ", name, "; leave it out");
        if (std::ranges::count(url, name, &Parameters::value_type::first) > 1)
            return bad_input(concat("parameter ", name, " is given twice"));
    }
    std::vector<query::OwnedValue> values;
    for (const DeclaredParameter& one : endpoint.parameters) {
        const std::string* fixed = grant != nullptr ? grant->fixed_value(one.name) : nullptr;
        std::optional<std::string_view> text = fixed != nullptr ? *fixed : parameter(url, one.name);
        if (!text && !one.has_default) return bad_input(concat("parameter ", one.name, " is missing"));
        if (!text) text = one.default_text;
        values.emplace_back();
        if (text) values.back() = TRY(value_of_parameter(one, *text));
    }
    return values;
}

Result<BoundQuery> bind_call(std::shared_ptr<const Endpoint> endpoint, const Call& call, Parameters url) {
    if (call.grant != nullptr) TRY(check_target(*call.grant, false, call.parameter, endpoint->digest));
    const auto format = result_format(parameter(url, "format").value_or(""));
    const auto formats = std::erase_if(url, [](const auto& given) { return given.first == "format"; });
    if (!format || *format == ResultFormat::parquet || formats > 1)
        return bad_input("parameter format must be ndjson, csv, excel or JSON, and be given once");
    std::vector<query::OwnedValue> values = TRY(bind_values(*endpoint, url, call.grant.get()));
    return BoundQuery{std::move(endpoint), std::move(values), *format};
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
        TRY(apply::check_parameter_value(*used, fixed.value));
    }
    return {};
}

Answer rows_answer(ResultFormat format, std::string text, const ResultEnd& end) {
    Answer answer{.content_type = content_type_of(format), .body = std::move(text)};
    if (!end_field_names(format).empty()) {
        answer.headers = warning_fields(end.warnings);
        return answer;
    }
    answer.body += ']';
    append_members(answer.body,
                   {JsonMember("warnings", RawJson{json_strings(end.warnings)}).only_if(!end.warnings.empty()),
                    {"truncated", end.truncated},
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
