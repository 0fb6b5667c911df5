// The parameters that a saved query declares: their types, values, defaults and CHECKs.
#include "base/ascii.h"
#include "base/number_text.h"
#include "base/utf8.h"
#include "binder/tokens.h"
#include "definitions/kinds/kinds.h"
#include "definitions/saved_query.h"
#include "record/exact_number.h"
#include "record/json.h"
#include "record/subtypes.h"
#include "record/time.h"
#include "record/time_math.h"
#include "sql/served_query.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::size_t declared_parameters_max = 32;

Error bad_parameter(std::string why) {
    return {Errc::invalid_argument, std::move(why)};
}

Error must_be(const DeclaredParameter& parameter, std::string_view what) {
    return bad_parameter(concat(parameter.is_list ? "each value of parameter " : "parameter ",
                                cut_utf8(parameter.name, 100), " must be ", what));
}

Result<Json> single_value(const DeclaredParameter& parameter, std::string_view text) {
    switch (parameter.type) {
        case ParameterType::text:
            if (record::is_utf8(text) && text.find('\0') == text.npos) return Json(text);
            return must_be(parameter, "text in UTF-8");
        case ParameterType::integer:
            if (const auto integer = number_from<std::int64_t>(text)) return Json(*integer);
            return must_be(parameter, "an integer of 64 bits");
        case ParameterType::real:
            if (const double real = number_from<double>(text).value_or(NAN); std::isfinite(real)) return Json(real);
            return must_be(parameter, "a number");
        case ParameterType::boolean:
            if (text == "true" || text == "false") return Json(text == "true");
            return must_be(parameter, "true or false");
        case ParameterType::timestamp:
            if (record::parse_time_literal(text)) return Json(text);
            return must_be(parameter, "a time, such as 2026-03-01 or 2026-03-01T12:00:00Z");
        case ParameterType::date:
            if (const auto date = record::date_of_text(text)) return Json(*date);
            return must_be(parameter, "a date, such as 2026-03-01");
        case ParameterType::decimal:
            if (const auto number = record::ExactNumber::parse(text)) return Json(number->digits());
            return must_be(parameter, "a decimal number, such as 19.99");
        case ParameterType::interval:
            if (const auto length = record::parse_interval(text); length && (length->months == 0 || !parameter.is_list))
                return Json(text);
            return must_be(parameter, parameter.is_list ? "a fixed length of time with its unit, such as 30 days"
                                                        : "a length of time with its unit, such as 30 days or 15m");
        case ParameterType::uuid:
            break;
    }
    if (const auto uuid = record::uuid_of_text(text)) return Json(*uuid);
    return must_be(parameter, "a UUID");
}

Result<std::string> text_of_single(const DeclaredParameter& parameter, const Json& value) {
    if (value.is_structured() || value.is_null()) return must_be(parameter, "a string, a number or a boolean");
    if (value.is_number_float() && parameter.type == ParameterType::decimal)
        return must_be(parameter, "written as a string, because a JSON number may lose digits");
    return value.is_string() ? value.get<std::string>() : json_text(value);
}

Status read_parameter_type(const Json& value, DeclaredParameter& parameter) {
    std::string name = value.is_string() ? upper_ascii(value.get<std::string>()) : "";
    parameter.is_list = name.ends_with("[]");
    if (parameter.is_list) name.resize(name.size() - 2);
    const auto type = parse_enum<ParameterType>(name);
    if (!type)
        return bad_parameter(
            "the type of a parameter is TEXT, INTEGER, REAL, DECIMAL, BOOLEAN, TIMESTAMP, DATE, INTERVAL or UUID, or a "
            "list such as INTEGER[]");
    parameter.type = *type;
    return {};
}

Status read_parameter_default(const Json& value, DeclaredParameter& parameter) {
    parameter.has_default = true;
    if (value.is_null()) return {};
    parameter.default_text = parameter.is_list ? json_text(value) : TRY(text_of_single(parameter, value));
    TRY(parameter_value(parameter, *parameter.default_text));
    return {};
}

Result<DeclaredParameter> declared_parameter(const Json& json) {
    if (!json.is_object() || !json.contains("name") || !json["name"].is_string())
        return bad_parameter("a parameter is an object with a name");
    DeclaredParameter parameter{json["name"].get<std::string>()};
    if (json.contains("type")) TRY(read_parameter_type(json["type"], parameter));
    for (const auto& item : json.items()) {
        const Json& value = item.value();
        if (item.key() == "default") {
            TRY(prefixed(read_parameter_default(value, parameter), "the default of "));
        } else if (item.key() == "checks") {
            if (!value.is_array() || value.empty() || !std::ranges::all_of(value, &Json::is_string))
                return bad_parameter("checks must be an array of one or more strings");
            for (const Json& condition : value)
                parameter.checks.push_back(condition.get<std::string>());
        } else if (item.key() != "name" && item.key() != "type") {
            return bad_parameter(concat("unknown member ", cut_utf8(item.key(), 100),
                                        "; a parameter has name, type, default and checks"));
        }
    }
    return parameter;
}

Status check_declared_condition(const std::string& condition, const std::vector<DeclaredParameter>& declared) {
    // The error's position is dropped, because it refers to the condition and not to the caller's statement.
    if (const Status valid = sql::check_parameter_condition(condition); !valid)
        return bad_parameter(valid.error().detail);
    const std::vector<sql::Token> used = sql::parameters_in(condition);
    if (used.empty()) return bad_parameter("it must use a parameter");
    for (const sql::Token& token : used)
        if (token.text[0] != ':' || std::ranges::count(declared, token.text.substr(1), &DeclaredParameter::name) == 0)
            return bad_parameter(concat(token.text, " is not a declared parameter"));
    const std::string query = TRY(with_lists_read("SELECT " + condition, declared));
    return sql::check_types_strictly(with_numbered_parameters(query, declared, true));
}

}  // namespace

Result<std::vector<DeclaredParameter>> declared_parameters(std::string_view json) {
    std::vector<DeclaredParameter> all;
    if (json.empty()) return all;
    const Json list = json_or_discarded<Json>(json);
    if (!list.is_array() || list.size() > declared_parameters_max)
        return bad_parameter(concat("parameters must be an array of at most ", declared_parameters_max, " objects"));
    for (const Json& item : list) {
        DeclaredParameter parameter = TRY(declared_parameter(item));
        if (std::ranges::count(all, parameter.name, &DeclaredParameter::name) > 0)
            return bad_parameter(concat("the parameter ", cut_utf8(parameter.name, 100), " is declared twice"));
        all.push_back(std::move(parameter));
    }
    return all;
}

Result<Json> parameter_value(const DeclaredParameter& parameter, std::string_view text) {
    if (!parameter.is_list) return single_value(parameter, text);
    Json list = json_or_discarded<Json>(text);
    if (!list.is_array() || list.size() > list_values_max)
        return bad_parameter(concat("parameter ", cut_utf8(parameter.name, 100), " must be a list of at most ",
                                    list_values_max, " values"));
    for (Json& value : list) {
        const std::string written = TRY(text_of_single(parameter, value));
        value = TRY(single_value(parameter, written));
    }
    return list;
}

Result<std::string> with_lists_read(std::string_view query, const std::vector<DeclaredParameter>& declared) {
    std::vector<sql::ListParameter> lists;
    for (const DeclaredParameter& one : declared)
        if (one.is_list && query.find(':' + one.name) != query.npos)
            lists.push_back({':' + one.name, enum_name(one.type)});
    return sql::with_list_subqueries(query, lists);
}

std::string with_numbered_parameters(std::string_view text, const std::vector<DeclaredParameter>& parameters,
                                     bool casts_times) {
    std::string out;
    std::size_t copied = 0;
    for (const sql::Token& token : sql::parameters_in(text)) {
        const auto one = std::ranges::find(parameters, token.text.substr(1), &DeclaredParameter::name);
        const std::string mark = concat('?', one - parameters.begin() + 1);
        const bool is_time = one->type == ParameterType::timestamp || one->type == ParameterType::date;
        const bool is_sent_as_text = one->type == ParameterType::decimal || one->type == ParameterType::interval;
        const bool is_cast = !one->is_list && (is_time ? casts_times : is_sent_as_text);
        append_all(out, text.substr(copied, token.position - copied),
                   is_cast ? concat(" CAST(", mark, " AS ", enum_name(one->type), ')') : mark);
        copied = token.end();
    }
    return concat(out, text.substr(copied));
}

Status check_query_parameters(const ObjectBody& body) {
    const std::vector<sql::Token> used = sql::parameters_in(body[QueryMember::sql]);
    const std::vector<DeclaredParameter> declared = TRY(declared_parameters(body[QueryMember::parameters]));
    for (const DeclaredParameter& one : declared) {
        if (std::ranges::count(used, ':' + one.name, &sql::Token::text) == 0)
            return bad_parameter(concat("the query does not use its parameter :", cut_utf8(one.name, 100)));
        for (const std::string& condition : one.checks)
            TRY(prefixed(check_declared_condition(condition, declared), "CHECK (", cut_utf8(condition, 100), "): "));
    }
    TRY(with_lists_read(body[QueryMember::sql], declared));
    return {};
}

}  // namespace weir::apply
