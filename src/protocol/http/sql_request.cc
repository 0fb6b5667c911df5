#include "http/detail/sql_request.h"

#include "base/ascii.h"
#include "base/json_cursor.h"
#include "http/detail/json_object.h"
#include "http/detail/media_type.h"
#include "record/exact_number.h"
#include "record/json.h"
#include "record/json_look_up.h"
#include "record/time_math.h"

#include <algorithm>
#include <array>
#include <cstdint>

namespace weir::http {
namespace {

constexpr std::int64_t timeout_ms_max = 24LL * 3'600'000;  // keeps sums of times far from overflow

Result<query::OwnedValue> parameter_of(const Json& value) {
    using Type = store::ValueType;
    if (value.is_null()) return query::OwnedValue();
    if (value.is_boolean())
        return query::OwnedValue{Type::integer, value.get<bool>() ? 1 : 0, 0, value.get<bool>() ? "true" : "false"};
    if (value.is_number_unsigned() && value.get<std::uint64_t>() > std::uint64_t{INT64_MAX})
        return bad_input("a parameter is an integer beyond 64 bits");
    if (value.is_number_integer()) return query::OwnedValue{Type::integer, value.get<std::int64_t>(), 0, {}};
    if (value.is_number_float()) return query::OwnedValue{Type::real, 0, value.get<double>(), {}};
    if (value.is_string()) return query::OwnedValue{Type::text, 0, 0, value.get<std::string>()};
    return bad_input("params holds numbers, strings, booleans and null only");
}

// Gives each number that has lost digits as a REAL the text that was sent. A DECIMAL takes them from there.
void keep_digits(std::string_view body, std::vector<query::OwnedValue>& parameters) {
    if (std::ranges::count(parameters, store::ValueType::real, &query::OwnedValue::type) == 0) return;
    using record::JsonStep;
    const std::string padded = concat(body, std::string(record::JsonLookUp::padding_bytes, '\0'));
    const std::string_view list =
        record::JsonLookUp({{JsonStep::Kind::member, "params", 0}}).find({padded.data(), body.size()}).raw;
    JsonCursor in(list);
    for (std::size_t i = 0; i < parameters.size() && in.take(i == 0 ? '[' : ','); ++i) {
        const std::string_view sent = trimmed(in.skip());
        const auto number = record::ExactNumber::parse(sent);
        if (parameters[i].type == store::ValueType::real && number && !number->survives_as_real())
            parameters[i].text = sent;
    }
}

// A positive JSON integer.
Result<std::int64_t> positive(const Json& value, const std::string& name, std::int64_t max) {
    if (!value.is_number_unsigned() || value.get<std::uint64_t>() == 0)
        return bad_input(name + " must be a positive integer");
    return static_cast<std::int64_t>(
        std::min<std::uint64_t>(value.get<std::uint64_t>(), static_cast<std::uint64_t>(max)));
}

Result<std::int64_t> positive(std::string_view text, const std::string& name, std::int64_t max) {
    const auto value = parse_unsigned(text, INT64_MAX);
    if (!value || *value == 0) return bad_input(name + " must be a positive integer");
    return std::min(*value, max);
}

Result<std::string> zone_named(const std::string& name) {
    TRY(record::LocalClock::of(name, record::sql_zone_table));
    return lower_ascii(name) == "utc" ? "" : name;
}

// Names and types are those of a saved query's parameters. Values are checked when they are bound.
Result<std::vector<apply::DeclaredParameter>> named_parameters(const Json& list) {
    const auto is_parameter = [](const Json& one) {
        return one.is_object() && one.contains("value") && one.size() == (one.contains("type") ? 3U : 2U);
    };
    if (!list.is_array() || !std::ranges::all_of(list, is_parameter))
        return bad_input("parameters must be an array of objects with name, value and optionally type");
    Json declarations = list;
    for (Json& one : declarations)
        one.erase("value");
    std::vector<apply::DeclaredParameter> named = TRY(apply::declared_parameters(json_text(declarations)));
    for (std::size_t i = 0; i < named.size(); ++i) {
        const Json& value = list[i]["value"];
        if (value.is_number_float() && named[i].type == apply::ParameterType::decimal)
            return bad_input("write the value of a DECIMAL as a string, because a JSON number may lose digits");
        named[i].has_default = true;
        if (!value.is_null()) named[i].default_text = value.is_string() ? value.get<std::string>() : json_text(value);
    }
    return named;
}

// A value of two bytes takes ten times as much in a document, so they are counted first.
bool has_few_values(std::string_view json) {
    std::size_t commas = 0;
    bool is_in_string = false;
    for (std::size_t at = 0; at < json.size(); ++at) {
        if (json[at] == '"') is_in_string = !is_in_string;
        if (json[at] == ',' && !is_in_string) ++commas;
        if (json[at] == '\\') ++at;
    }
    return commas <= limits::query_tokens_max;
}

Status read_json(std::string_view body, SqlRequest& out) {
    if (!has_few_values(body))
        return bad_input(concat("the request has more than ", limits::query_tokens_max,
                                " values; a statement takes at most ", limits::query_parameters_max, " parameters"));
    const Json json = TRY(
        read_json_object(body,
                         "the body must be a JSON object: {\"query\": \"SELECT ...\"}; to send a plain statement use "
                         "Content-Type: text/plain"));
    for (const auto& [name, value] : json.items()) {
        if (name == "query") {
            if (!value.is_string()) return bad_input("query must be a string");
            out.statement = value.get_ref<const std::string&>();
        } else if (name == "params") {
            if (!value.is_array() || value.size() > limits::query_parameters_max)
                return bad_input(
                    concat("params must be an array of at most ", limits::query_parameters_max, " values"));
            for (const Json& p : value)
                out.parameters.push_back(TRY(parameter_of(p)));
            keep_digits(body, out.parameters);
        } else if (name == "parameters") {
            out.named = TRY(named_parameters(value));
        } else if (name == "range") {
            if (!value.is_string()) return bad_input("range must be a string: \"1h\"");
            out.range = value.get<std::string>();
        } else if (name == "tile") {
            if (!value.is_boolean()) return bad_input("tile is true or false");
            out.is_tile = value.get<bool>();
        } else if (name == "min_index") {
            if (!value.is_string()) return bad_input("min_index must be a string: \"0:17\"");
            out.min_index = TRY(parse_min_index(value.get_ref<const std::string&>()));
        } else if (name == "timeout_ms") {
            out.timeout_ms = TRY(positive(value, name, timeout_ms_max));
            out.has_timeout = true;
        } else if (name == "max_rows") {
            out.rows_max = TRY(positive(value, name, INT64_MAX));
        } else if (name == "require_current") {
            if (!value.is_boolean()) return bad_input("require_current is true or false");
            out.requires_current = value.get<bool>();
        } else if (name == "allow_stale") {
            if (!value.is_boolean()) return bad_input("allow_stale is true or false");
            out.allows_stale = value.get<bool>();
        } else if (name == "careful") {
            if (!value.is_boolean()) return bad_input("careful is true or false");
            out.careful = value.get<bool>();
        } else if (name == "time_zone") {
            if (!value.is_string()) return bad_input("time_zone must be a string: \"Europe/Berlin\"");
            out.time_zone = TRY(zone_named(value.get_ref<const std::string&>()));
        } else if (name == "binding") {
            if (!value.is_string()) return bad_input("binding must be a string, as the server gave it");
            out.binding = value.get<std::string>();
        } else {
            return bad_input("unknown member " + name.substr(0, 100) +
                             "; known are query, params, parameters, range, tile, min_index, timeout_ms, max_rows, "
                             "require_current, allow_stale, careful, time_zone, binding");
        }
    }
    if (!json.contains("query")) return bad_input("member query is missing");
    if (!out.named && (out.is_tile || !out.range.empty())) out.named.emplace();
    if (out.named && json.contains("params"))
        return bad_input("params cannot be combined with parameters, range or tile; write each parameter as :name");
    return {};
}

}  // namespace

Result<SqlRequest> read_sql_request(std::string_view content_type, std::string_view body, const Parameters& url) {
    SqlRequest out;
    std::string type = lower_ascii(content_type.substr(0, content_type.find(';')));
    type.erase(type.find_last_not_of(' ') + 1);
    const auto in_url = body.empty() ? parameter(url, "query") : std::nullopt;
    if (in_url) {
        body = *in_url;
        type.clear();
    }
    const bool is_json = is_json_type(type);
    constexpr std::array<std::string_view, 5> plain{"", "text/plain", "application/x-www-form-urlencoded",
                                                    "application/sql", "application/octet-stream"};
    if (is_json) {
        TRY(read_json(body, out));
    } else if (std::ranges::find(plain, type) != plain.end()) {
        // Where nothing is said, as by curl -d. No statement begins so.
        if (const std::size_t at = body.find_first_not_of(" \t\r\n"); at != body.npos && body[at] == '{')
            return bad_input(
                "the body begins with '{', which no statement does; to send a JSON object use "
                "Content-Type: application/json");
        // Else a name or a text in another encoding would match nothing, or be kept as it is in a definition.
        if (!record::is_utf8(body)) return bad_input("the statement is not UTF-8; save the script as UTF-8");
        out.statement = body;
    } else {
        return make_error(Errc::unsupported, "Content-Type ", type.substr(0, 100),
                          "; this route takes the statement as text/plain, or application/json");
    }
    for (const auto& [name, value] : url) {
        if (name == "query" && in_url) continue;
        if (name == "format") {
            const auto format = result_format(value);
            if (!format)
                return bad_input(
                    "unknown format; known are ndjson, csv, excel, parquet, JSON, JSONEachRow, CSVWithNames");
            out.format = *format;
        } else if (name == "require_current") {
            out.requires_current |= TRY(flag_parameter(url, name));
        } else if (name == "allow_stale") {
            out.allows_stale |= TRY(flag_parameter(url, name));
        } else if (name == "customer") {
            out.customers.emplace_back(value);
        } else if (name == "careful") {
            out.careful = TRY(flag_parameter(url, name));
        } else if (name == "time_zone") {
            out.time_zone = TRY(zone_named(std::string(value)));
        } else if (name == "min_index" && !is_json) {
            out.min_index = TRY(parse_min_index(value));
        } else if (name == "timeout_ms" && !is_json) {
            out.timeout_ms = TRY(positive(std::string_view(value), name, timeout_ms_max));
            out.has_timeout = true;
        } else if (name == "max_rows" && !is_json) {
            out.rows_max = TRY(positive(std::string_view(value), name, INT64_MAX));
        } else {
            return bad_input("unknown parameter " + name.substr(0, 100));
        }
    }
    if (out.statement.size() > limits::query_bytes_max)
        return make_error(Errc::too_large, "a statement has at most ", limits::query_bytes_max, " bytes");
    return out;
}

}  // namespace weir::http
