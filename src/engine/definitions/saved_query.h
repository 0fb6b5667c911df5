// The members of saved queries and dashboards (kinds/), and the parameters that a saved query declares.
#pragma once

#include "base/enum_names.h"
#include "base/json.h"
#include "base/result.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

// Places in an ObjectBody.
struct QueryMember {
    static constexpr std::size_t sql = 0, description = 1, display = 2, parameters = 3, max_age = 4, timeout = 5;
};
struct DashboardMember {
    static constexpr std::size_t title = 0, columns = 1, tiles = 2, range = 3, variables = 4, time_zone = 5;
};

enum class ParameterType : std::uint8_t { text, integer, real, boolean, timestamp, date, decimal, uuid, interval };
constexpr auto enum_names(ParameterType /*unused*/) {
    return std::array{"TEXT", "INTEGER", "REAL", "BOOLEAN", "TIMESTAMP", "DATE", "DECIMAL", "UUID", "INTERVAL"};
}

inline constexpr std::size_t list_values_max = 1'000;

struct DeclaredParameter {
    std::string name;  // without its colon
    ParameterType type = ParameterType::text;
    bool has_default = false;
    std::optional<std::string> default_text = {};  // as parameter_value() reads it; nothing: NULL
    bool is_list = false;                          // of values of `type`
    std::vector<std::string> checks = {};          // conditions, which may also read the other declared parameters

    std::string type_name() const { return concat(enum_name(type), is_list ? "[]" : ""); }
};

// Reads the member `parameters`, which may be empty. Errors: invalid_argument.
Result<std::vector<DeclaredParameter>> declared_parameters(std::string_view json);
// Returns the variables of a valid dashboard, from its member `variables`, which may be empty.
std::vector<DeclaredParameter> declared_variables(std::string_view json);
// Returns the value that `text` spells. A DECIMAL is a string. The text of a list is a JSON array.
// Errors: invalid_argument, which names the parameter.
Result<Json> parameter_value(const DeclaredParameter& parameter, std::string_view text);
// As sql::with_list_subqueries(), for the lists among `declared`.
Result<std::string> with_lists_read(std::string_view query, const std::vector<DeclaredParameter>& declared);
// Writes ?1, ?2, ... by the places in `parameters`, which must have all that the text uses. A time or a DECIMAL is
// bound as text, and gets its type by a CAST. A UUID needs none, because it is bound in the spelling that columns have.
std::string with_numbered_parameters(std::string_view text, const std::vector<DeclaredParameter>& parameters,
                                     bool casts_times);

}  // namespace weir::apply
