// Saved queries: SQL that users keep under a name.
#include "apply/saved_query.h"

#include "apply/kinds/kinds.h"
#include "base/ascii.h"
#include "base/json.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/utf8.h"
#include "log/entry.h"
#include "record/json.h"
#include "record/time.h"
#include "sql/statement.h"
#include "sql/tokens.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::size_t declared_parameters_max = 32;
// A result that is kept can still show deleted rows, so it is not kept for long.
constexpr std::int64_t result_age_ms_max = 300'000;

Error bad_declaration(std::string why) {
    return {Errc::invalid_argument, std::move(why)};
}

Result<DeclaredParameter> declared_parameter(const Json& json) {
    if (!json.is_object() || !json.contains("name") || !json["name"].is_string())
        return bad_declaration("a parameter is an object with a name");
    DeclaredParameter parameter{json["name"].get<std::string>()};
    for (const auto& item : json.items()) {
        const Json& value = item.value();
        if (item.key() == "type") {
            const auto type = parse_enum<ParameterType>(value.is_string() ? upper_ascii(value.get<std::string>()) : "");
            if (!type) return bad_declaration("the type of a parameter is TEXT, INTEGER, REAL, BOOLEAN or TIMESTAMP");
            parameter.type = *type;
        } else if (item.key() == "default") {
            if (value.is_structured()) return bad_declaration("a default is a string, a number, a boolean or null");
            parameter.has_default = true;
            if (!value.is_null())
                parameter.default_text = value.is_string() ? value.get<std::string>() : json_text(value);
        } else if (item.key() != "name") {
            return bad_declaration(
                concat("unknown member ", cut_utf8(item.key(), 100), "; a parameter has name, type and default"));
        }
    }
    if (parameter.default_text)
        TRY(prefixed(check_parameter_value(parameter, *parameter.default_text), "the default of "));
    return parameter;
}

Status check_parameters_are_used(const ObjectBody& body) {
    const std::vector<sql::Token> used = sql::parameters_in(body[QueryMember::sql]);
    for (const DeclaredParameter& one : TRY(declared_parameters(body[QueryMember::parameters])))
        if (std::ranges::count(used, ':' + one.name, &sql::Token::text) == 0)
            return bad_declaration(concat("the query does not use its parameter :", cut_utf8(one.name, 100)));
    return {};
}

// Others run it with their own key, which may be allowed more than that of its author.
Status check_saved_query(const ObjectBody& body) {
    if (!body[QueryMember::display].empty()) TRY(check_display(body[QueryMember::display]));
    TRY(check_parameters_are_used(body));
    const std::string& age = body[QueryMember::max_age];
    if (!age.empty() && record::parse_duration_ms(age).value_or(INT64_MAX) > result_age_ms_max)
        return bad_declaration("max_age must be a duration of at most 5m");
    const Status reads = sql::check_reads(body[QueryMember::sql]);
    if (reads) return {};
    return make_error(Errc::invalid_argument,
                      "a saved query may only read (SELECT, WITH, VALUES, EXPLAIN, SHOW): ", reads.error().detail);
}

}  // namespace

Result<std::vector<DeclaredParameter>> declared_parameters(std::string_view json) {
    std::vector<DeclaredParameter> all;
    if (json.empty()) return all;
    const Json list = json_or_discarded<Json>(json);
    if (!list.is_array() || list.size() > declared_parameters_max)
        return bad_declaration(concat("parameters must be an array of at most ", declared_parameters_max, " objects"));
    for (const Json& item : list) {
        DeclaredParameter parameter = TRY(declared_parameter(item));
        if (std::ranges::count(all, parameter.name, &DeclaredParameter::name) > 0)
            return bad_declaration(concat("the parameter ", cut_utf8(parameter.name, 100), " is declared twice"));
        all.push_back(std::move(parameter));
    }
    return all;
}

Status check_parameter_value(const DeclaredParameter& parameter, std::string_view text) {
    const auto expect = [&parameter](bool holds, const char* what) {
        return holds ? Status()
                     : bad_declaration(concat("parameter ", cut_utf8(parameter.name, 100), " must be ", what));
    };
    switch (parameter.type) {
        case ParameterType::text:
            return expect(record::is_utf8(text) && text.find('\0') == text.npos, "text in UTF-8");
        case ParameterType::integer:
            return expect(number_from<std::int64_t>(text).has_value(), "an integer of 64 bits");
        case ParameterType::real:
            return expect(std::isfinite(number_from<double>(text).value_or(NAN)), "a number");
        case ParameterType::boolean:
            return expect(text == "true" || text == "false", "true or false");
        case ParameterType::timestamp:
            break;
    }
    return expect(record::parse_time_literal(text).has_value(), "a time, such as 2026-03-01 or 2026-03-01T12:00:00Z");
}

CatalogKinds saved_query_kinds() {
    return {
        {.name = log::saved_query_kind_name,
         .plural = "queries",
         .noun = "saved query",
         .nouns = "saved queries",
         .since = Format::v2,
         .members =
             {{.name = "sql", .bytes_max = limits::saved_query_sql_bytes_max, .is_required = true, .since = Format::v2},
              {.name = "description", .bytes_max = limits::saved_query_description_bytes_max, .since = Format::v2},
              {.name = "display", .bytes_max = limits::kib, .is_json = true},
              {.name = "parameters", .bytes_max = 8 * limits::kib, .is_json = true, .since = Format::v6},
              {.name = "max_age", .bytes_max = 16, .since = Format::v6}},
         .count_max = limits::saved_queries_max,
         .bytes_max = limits::saved_queries_bytes_max,
         .check = check_saved_query}};
}

}  // namespace weir::apply
