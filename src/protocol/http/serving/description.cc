// /openapi.json for a caller with a key or a token: it also has a path for each saved query that this caller may run.
#include "base/encodings.h"
#include "base/json.h"
#include "base/number_text.h"
#include "http/routes/page_route.h"
#include "http/serving/endpoint.h"
#include "statement/freshness.h"
#include "statement/visible.h"

#include <array>
#include <optional>
#include <string>
#include <utility>

namespace weir::http {
namespace {

OrderedJson described_parameter(const apply::DeclaredParameter& parameter) {
    using apply::ParameterType;
    constexpr std::array types{"string", "integer", "number", "boolean", "string"};  // by ParameterType
    OrderedJson schema = {{"type", types.at(static_cast<std::size_t>(parameter.type))}};
    if (parameter.type == ParameterType::timestamp) schema["format"] = "date-time";
    if (parameter.type == ParameterType::integer) schema["format"] = "int64";
    if (const std::optional<std::string>& text = parameter.default_text) {
        if (parameter.type == ParameterType::text) schema["default"] = *text;
        if (parameter.type == ParameterType::integer) schema["default"] = leading_number<std::int64_t>(*text);
        if (parameter.type == ParameterType::real) schema["default"] = leading_number<double>(*text);
        if (parameter.type == ParameterType::boolean) schema["default"] = *text == "true";
    }
    return {{"name", parameter.name}, {"in", "query"}, {"required", !parameter.has_default}, {"schema", schema}};
}

// `operation` is that of /v1/queries/{query}/rows.
OrderedJson described_query(OrderedJson operation, std::string_view name, const apply::CatalogObject& object,
                            const Endpoint& endpoint, const auth::Grant* grant) {
    OrderedJson parameters = OrderedJson::array();
    for (const apply::DeclaredParameter& one : endpoint.parameters)
        if (grant == nullptr || grant->fixed_value(one.name) == nullptr) parameters.push_back(described_parameter(one));
    for (OrderedJson& general : operation["parameters"])
        if (general.value("name", "") == "format" || general.value("in", "") == "header")
            parameters.push_back(std::move(general));
    operation["operationId"] = concat("rows_of_", name);
    operation["summary"] = concat("Run the saved query ", name);
    operation["description"] = object.body[apply::QueryMember::description];
    operation["parameters"] = std::move(parameters);
    return operation;
}

}  // namespace

Result<Answer> handle_own_description(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    Answer answer = api_description(context.options.version);
    const auto objects = context.parts.catalog.snapshot()->objects;
    const auto queries = apply::objects_of(*objects, *apply::find_catalog_kind("query"));
    if (queries.empty() || !statement::check_ready(context.statements)) return answer;
    std::optional<statement::VisibleTables> visible;
    if (call.grant == nullptr && call.caller.streams.is_limited())
        visible = TRY(statement::VisibleTables::of(context.statements, call.caller));
    OrderedJson document = json_or_discarded(answer.body);
    const OrderedJson general = document["paths"]["/v1/queries/{query}/rows"]["get"];
    for (const auto& [name, object] : queries) {
        if (call.grant != nullptr && call.grant->target(false, name) == nullptr) continue;
        if (visible && !visible->has_queries({object->body[apply::QueryMember::sql]})) continue;
        const Result<Endpoint> endpoint = Endpoint::of_saved(*object);
        if (!endpoint || (call.grant != nullptr && !check_target(*call.grant, false, name, endpoint.value().digest)))
            continue;
        document["paths"][concat("/v1/queries/", percent_encoded(name), "/rows")]["get"] =
            described_query(general, name, *object, endpoint.value(), call.grant.get());
    }
    answer.body = json_text(document);
    return answer;
}

}  // namespace weir::http
