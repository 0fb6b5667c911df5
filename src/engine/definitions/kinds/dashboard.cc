// Dashboards, and the links that open one without a key. A link is an object of its own with its dashboard's name, so
// saving a dashboard cannot bring back a revoked link.
#include "base/format_rules.h"
#include "base/json.h"
#include "base/limits.h"
#include "base/utf8.h"
#include "definitions/kinds/kinds.h"
#include "definitions/saved_query.h"
#include "definitions/stored_sql.h"
#include "record/time.h"
#include "record/time_math.h"
#include "sql/statement.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::apply {
namespace {

constexpr std::size_t tiles_max = 24, variables_max = 8;
constexpr std::size_t label_bytes_max = 1024;
constexpr std::int64_t grid_columns_max = 6, tile_rows_max = 4;
constexpr std::int64_t refresh_ms_min = 1'000, refresh_ms_max = 86'400'000;
constexpr std::int64_t range_ms_min = 1'000, range_ms_max = 3650 * refresh_ms_max;
constexpr auto chart_names = std::to_array<std::string_view>({"line", "columns", "bars", "number", "table"});

Status demand_that(bool holds, std::string otherwise) {
    if (holds) return {};
    return Error{Errc::invalid_argument, std::move(otherwise)};
}

Error unknown_member_of(const std::string& name, const char* known) {
    return {Errc::invalid_argument, concat("unknown member ", cut_utf8(name, 100), "; ", known)};
}

Status check_label(const std::string& name, const Json& value) {
    return demand_that(value.is_string() && !value.get_ref<const std::string&>().empty() &&
                           value.get_ref<const std::string&>().size() <= label_bytes_max,
                       concat(name, " must be a string of 1 to ", label_bytes_max, " bytes"));
}

Status check_cells(const std::string& name, const Json& value, std::int64_t most) {
    return demand_that(value.is_number_integer() && value.get<std::int64_t>() >= 1 && value.get<std::int64_t>() <= most,
                       concat(name, " must be a number from 1 to ", most));
}

Status check_display_object(const Json& display) {
    TRY(demand_that(display.is_object(), "display must be an object"));
    for (const auto& item : display.items()) {
        const std::string& name = item.key();
        const Json& value = item.value();
        const std::string text = value.is_string() ? value.get<std::string>() : "";
        if (name == "x" || name == "y" || name == "by" || name == "unit") {
            TRY(check_label(name, value));
        } else if (name == "chart") {
            TRY(demand_that(std::ranges::count(chart_names, text) > 0,
                            "chart must be line, columns, bars, number or table"));
        } else if (name == "refresh") {
            const std::int64_t ms = record::parse_duration_ms(text).value_or(0);
            TRY(demand_that(ms >= refresh_ms_min && ms <= refresh_ms_max, "refresh must be a duration from 1s to 1d"));
        } else if (name == "warn_above") {
            TRY(demand_that(value.is_number(), "warn_above must be a number"));
        } else {
            return unknown_member_of(name, "display has chart, x, y, by, unit, refresh and warn_above");
        }
    }
    return {};
}

Status check_tile(const Json& tile) {
    TRY(demand_that(tile.is_object() && tile.contains("title") && tile.contains("sql"), "a tile needs title and sql"));
    for (const auto& item : tile.items()) {
        const std::string& name = item.key();
        const Json& value = item.value();
        if (name == "title") {
            TRY(check_label(name, value));
        } else if (name == "sql") {
            TRY(demand_that(value.is_string(), "sql must be a string"));
            // Others run it with their own key, which may be allowed more than that of its author.
            if (const Status reads = sql::check_reads(value.get_ref<const std::string&>()); !reads)
                return make_error(Errc::invalid_argument, "its sql may only read: ", reads.error().detail);
        } else if (name == "width" || name == "height") {
            TRY(check_cells(name, value, name == "width" ? grid_columns_max : tile_rows_max));
        } else if (name == "display") {
            TRY(check_display_object(value));
        } else if (name == "form") {
            TRY(demand_that(value.is_object(), "form must be an object"));
            for (const Json& choice : value)
                TRY(demand_that(choice.is_string(), "the members of form must be strings"));
        } else {
            return unknown_member_of(name, "a tile has title, sql, width, height, display and form");
        }
    }
    return {};
}

bool is_beyond_ascii(char c) {
    return static_cast<unsigned char>(c) >= 0x80;
}

Status check_variable(const Json& variable, std::set<std::string>& names) {
    TRY(demand_that(variable.is_object() && variable.contains("name"), "a variable needs a name"));
    for (const auto& item : variable.items()) {
        const std::string& name = item.key();
        if (name == "multiple") {
            TRY(demand_that(item.value().is_boolean(), "multiple must be true or false"));
            continue;
        }
        if (name != "name" && name != "default" && name != "sql")
            return unknown_member_of(name, "a variable has name, default, sql and multiple");
        TRY(check_label(name, item.value()));
        const auto& text = item.value().get_ref<const std::string&>();
        if (const Status reads = name == "sql" ? sql::check_reads(text) : Status{}; !reads)
            return make_error(Errc::invalid_argument, "its sql may only read: ", reads.error().detail);
    }
    const std::string name = variable.value("name", "");
    const auto is_allowed = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_' || is_beyond_ascii(c);
    };
    TRY(demand_that(std::ranges::all_of(name, is_allowed), "its name can only have small letters, digits and _"));
    return demand_that(names.insert(name).second, "the name " + name + " is taken; choose another one");
}

Status check_variables(const Json& variables) {
    TRY(demand_that(variables.is_array() && variables.size() <= variables_max,
                    concat("variables must be an array of at most ", variables_max, " objects")));
    std::set<std::string> names{"from", "to"};  // of the time range
    for (std::size_t i = 0; i < variables.size(); ++i)
        TRY(prefixed(check_variable(variables[i], names), "variable ", i + 1, ": "));
    return {};
}

// A list that is compared with = would match nothing.
Status check_use_of_lists(const Json& items, const char* noun, const std::vector<DeclaredParameter>& declared) {
    for (std::size_t i = 0; i < items.size(); ++i)
        if (const auto read = with_lists_read(items[i].value("sql", ""), declared); !read)
            return make_error(Errc::invalid_argument, noun, i + 1, ": ", read.error().detail);
    return {};
}

Status check_dashboard(const ObjectBody& body) {
    const std::int64_t range_ms = record::parse_duration_ms(body[3]).value_or(0);
    TRY(demand_that(body[3].empty() || (range_ms >= range_ms_min && range_ms <= range_ms_max),
                    "range must be a duration from 1s to 3650d"));
    if (!body[4].empty()) TRY(check_variables(json_or_discarded<Json>(body[4])));
    if (!body[5].empty() && body[5] != zone_of_viewer) TRY(record::LocalClock::of(body[5], record::sql_zone_table));
    if (!body[1].empty()) TRY(check_cells("columns", json_or_discarded<Json>(body[1]), grid_columns_max));
    const Json tiles = json_or_discarded<Json>(body[2]);
    TRY(demand_that(tiles.is_array(), "tiles must be an array"));
    if (tiles.size() > tiles_max)
        return make_error(Errc::too_large, "a dashboard is limited to ", tiles_max, " tiles; start another one");
    for (std::size_t i = 0; i < tiles.size(); ++i)
        TRY(prefixed(check_tile(tiles[i]), "tile ", i + 1, ": "));
    const std::vector<DeclaredParameter> declared = declared_variables(body[DashboardMember::variables]);
    TRY(check_use_of_lists(tiles, "tile ", declared));
    return check_use_of_lists(json_or_null<Json>(body[DashboardMember::variables]), "variable ", declared);
}

}  // namespace

Status check_display(const std::string& text) {
    return check_display_object(json_or_discarded<Json>(text));
}

std::vector<DeclaredParameter> declared_variables(std::string_view json) {
    std::vector<DeclaredParameter> all;
    for (const Json& variable : json_or_null<Json>(json)) {
        DeclaredParameter one{variable.value("name", ""), ParameterType::text, true};
        one.is_list = variable.value("multiple", false);
        if (const std::string value = variable.value("default", ""); !value.empty())
            one.default_text = one.is_list ? json_text(Json::array({value})) : value;
        all.push_back(std::move(one));
    }
    return all;
}

Status require_format_of_variables(const ObjectBody& body, Format in_force) {
    for (const DeclaredParameter& variable : declared_variables(body[DashboardMember::variables]))
        if (std::ranges::any_of(variable.name, is_beyond_ascii))
            return require_format(in_force, since::variables_beyond_ascii, "a variable whose name is not ASCII");
    return {};
}

CatalogKinds dashboard_kinds() {
    return {{.name = "dashboard",
             .plural = "dashboards",
             .noun = "dashboard",
             .nouns = "dashboards",
             .members = {{.name = "title", .bytes_max = limits::kib, .is_required = true},
                         {.name = "columns", .bytes_max = 8, .is_json = true},
                         {.name = "tiles", .bytes_max = 128 * limits::kib, .is_required = true, .is_json = true},
                         {.name = "range", .bytes_max = 16, .is_appended = true},
                         {.name = "variables", .bytes_max = 32 * limits::kib, .is_json = true, .is_appended = true},
                         {.name = "time_zone", .bytes_max = 64, .is_appended = true, .is_sparse = true},
                         binding_member()},
             .count_max = 200,
             .bytes_max = 8 * limits::mib,
             .check = check_dashboard},
            {.name = "dashboard_link",
             .plural = "dashboard_links",
             .noun = "dashboard link",
             .nouns = "dashboard links",
             .members = {{.name = "sha256", .bytes_max = 64, .is_required = true}},
             .count_max = 200,
             .bytes_max = limits::mib}};
}

}  // namespace weir::apply
