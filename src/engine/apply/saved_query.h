// The members of saved queries and dashboards (kinds/), and the parameters that a saved query declares.
#pragma once

#include "base/enum_names.h"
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
    static constexpr std::size_t sql = 0, description = 1, display = 2, parameters = 3, max_age = 4;
};
struct DashboardMember {
    static constexpr std::size_t title = 0, columns = 1, tiles = 2, range = 3, variables = 4, time_zone = 5;
};

enum class ParameterType : std::uint8_t { text, integer, real, boolean, timestamp };
constexpr auto enum_names(ParameterType /*unused*/) {
    return std::array{"TEXT", "INTEGER", "REAL", "BOOLEAN", "TIMESTAMP"};
}

struct DeclaredParameter {
    std::string name;  // without its colon
    ParameterType type = ParameterType::text;
    bool has_default = false;
    std::optional<std::string> default_text = {};  // as a URL would have it; nothing: NULL
};

// Reads the member `parameters`, which may be empty. Errors: invalid_argument.
Result<std::vector<DeclaredParameter>> declared_parameters(std::string_view json);
// Whether `text` spells a value of the parameter's type. Errors: invalid_argument, which names the parameter.
Status check_parameter_value(const DeclaredParameter& parameter, std::string_view text);

}  // namespace weir::apply
