// /openapi.json for a caller with a key or a token: it also has a path for each saved query that this caller may run.
#include "base/encodings.h"
#include "base/json.h"
#include "http/routes/page_route.h"
#include "http/serving/endpoint.h"
#include "query/explain.h"
#include "statement/freshness.h"
#include "statement/visible.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

namespace weir::http {
namespace {

// Returns the JSON Schema of an SQL type. It is empty for JSON and for an unknown type, which can be anything.
OrderedJson schema_of_sql_type(std::string_view type) {
    constexpr struct {
        std::string_view sql, json, format;
    } known[] = {{"TEXT", "string", ""},     {"INTEGER", "integer", "int64"}, {"REAL", "number", ""},
                 {"DECIMAL", "number", ""},  {"BOOLEAN", "boolean", ""},      {"TIMESTAMP", "string", "date-time"},
                 {"DATE", "string", "date"}, {"TIME", "string", ""},          {"INTERVAL", "number", ""},
                 {"UUID", "string", "uuid"}, {"BLOB", "string", "byte"}};
    OrderedJson schema = OrderedJson::object();
    for (const auto& one : known) {
        if (one.sql != type.substr(0, type.find('('))) continue;
        schema["type"] = one.json;
        if (!one.format.empty()) schema["format"] = one.format;
    }
    return schema;
}

OrderedJson described_parameter(const apply::DeclaredParameter& parameter) {
    OrderedJson schema = schema_of_sql_type(enum_name(parameter.type));
    // A DECIMAL can also be a string, because the client's number type may lose digits.
    if (parameter.type == apply::ParameterType::decimal) schema["type"] = OrderedJson::array({"number", "string"});
    if (parameter.type == apply::ParameterType::interval) schema["type"] = "string";  // includes the unit
    if (parameter.is_list) schema = {{"type", "array"}, {"items", schema}, {"maxItems", apply::list_values_max}};
    // The default of a time need not be a date-time.
    if (parameter.default_text && parameter.type != apply::ParameterType::timestamp)
        schema["default"] =
            json_or_discarded(json_text(apply::parameter_value(parameter, *parameter.default_text).value()));
    return {{"name", parameter.name}, {"in", "query"}, {"required", !parameter.has_default}, {"schema", schema}};
}

// Returns the name and the type of each column, as its values are written.
Result<TextRows> result_columns(const RouteContext& context, const Call& call, const Endpoint& endpoint) {
    auth::Caller caller = call.caller;
    // DESCRIBE reads no rows, and all customers get the same columns.
    if (caller.lacks_customer()) caller.streams = TRY(caller.streams.for_customers({"any"}));
    const auto describe = [&](std::string_view verb) -> Result<TextRows> {
        TextRows rows = TRY(read_texts(context, call, caller,
                                       {.text = concat(verb, endpoint.sql),
                                        .parameters = default_values(endpoint),
                                        .pool = &context.statements.queries}));
        for (std::vector<std::string>& row : rows)
            row.resize(2);  // a worker is not trusted
        return rows;
    };
    TextRows columns = TRY(describe("DESCRIBE "));
    if (std::ranges::none_of(columns, [](const auto& column) { return column[1].empty(); })) return columns;
    // A column that can be an INTEGER or a REAL has no type there, but is a number.
    const Result<TextRows> exact = describe(query::describe_exactly);
    for (std::size_t i = 0; exact && i < std::min(columns.size(), exact.value().size()); ++i)
        if (columns[i][1].empty() && exact.value()[i][1] == "NUMERIC") columns[i][1] = "REAL";
    return columns;
}

// Adds the columns to `served`, which is the schema ServedRows. Rows are arrays, or objects with format=JSON.
OrderedJson described_result(const OrderedJson& served, const TextRows& columns) {
    OrderedJson in_order = OrderedJson::array(), names = OrderedJson::array(), by_name = OrderedJson::object();
    for (const std::vector<std::string>& column : columns) {
        OrderedJson schema = schema_of_sql_type(column[1]);
        if (!schema.empty()) schema["type"] = OrderedJson::array({schema["type"], "null"});
        if (!by_name.contains(column[0])) names.push_back(column[0]);
        by_name[column[0]] = schema;
        in_order.push_back(std::move(schema));
    }
    OrderedJson arrays = served, objects = served;
    arrays["properties"]["rows"]["items"] = {
        {"type", "array"}, {"prefixItems", in_order}, {"minItems", columns.size()}, {"maxItems", columns.size()}};
    OrderedJson& members = objects["properties"];
    members.erase("columns");
    members.erase("rows");
    members["meta"] = arrays["properties"]["columns"];
    members["data"] = {{"type", "array"},
                       {"items", {{"type", "object"}, {"properties", by_name}, {"required", names}}}};
    objects["required"] = OrderedJson::array({"meta", "data", "truncated"});
    return {{"oneOf", OrderedJson::array({arrays, objects})}};
}

// `operation` is that of /v1/queries/{query}/rows.
OrderedJson described_query(OrderedJson operation, std::string_view name, const apply::CatalogObject& object,
                            const Endpoint& endpoint, const Call& call) {
    const auth::Grant* const grant = call.grant.get();
    OrderedJson parameters = OrderedJson::array();
    for (const apply::DeclaredParameter& one : endpoint.parameters)
        if (grant == nullptr || grant->fixed_value(one.name) == nullptr) parameters.push_back(described_parameter(one));
    for (OrderedJson& general : operation["parameters"]) {
        const bool is_customer = general.value("name", "") == "weir.customer" && call.caller.lacks_customer();
        if (is_customer) general["required"] = true;
        if (is_customer || general.value("name", "") == "format" || general.value("in", "") == "header")
            parameters.push_back(std::move(general));
    }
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
    const OrderedJson served = document["components"]["schemas"]["ServedRows"];
    for (const auto& [name, object] : queries) {
        if (call.grant != nullptr && call.grant->target(false, name) == nullptr) continue;
        if (visible && !visible->has_queries({object->body[apply::QueryMember::sql]})) continue;
        const Result<Endpoint> endpoint = Endpoint::of_saved(*object);
        if (!endpoint || (call.grant != nullptr && !check_target(*call.grant, false, name, endpoint.value().digest)))
            continue;
        OrderedJson operation = described_query(general, name, *object, endpoint.value(), call);
        OrderedJson& result = operation["responses"]["200"];
        const Result<TextRows> columns = result_columns(context, call, endpoint.value());
        if (columns)
            result["content"]["application/json"]["schema"] = described_result(served, columns.value());
        else
            result["description"] =
                concat("Its columns are not known now", call.grant != nullptr ? "." : ": " + columns.error().detail);
        document["paths"][concat("/v1/queries/", percent_encoded(name), "/rows")]["get"] = std::move(operation);
    }
    answer.body = json_text(document);
    return answer;
}

}  // namespace weir::http
