#include "base/form.h"

#include "base/encodings.h"

#include <algorithm>
#include <cstddef>

namespace weir {

std::string form_decoded(std::string_view text) {
    std::string spaced(text);
    std::ranges::replace(spaced, '+', ' ');
    return percent_decoded(spaced);
}

FormFields form_fields(std::string_view body) {
    constexpr std::size_t form_fields_max = 1000;
    // A form has control characters only as escapes.
    if (std::ranges::any_of(body, [](char c) { return static_cast<unsigned char>(c) < ' '; })) return {};
    FormFields fields;
    for (std::size_t count = 0; !body.empty(); ++count) {
        const std::string_view field = body.substr(0, body.find('&'));
        body.remove_prefix(std::min(field.size() + 1, body.size()));
        const std::size_t equals = field.find('=');
        if (count == form_fields_max || equals == std::string_view::npos) return {};
        fields[form_decoded(field.substr(0, equals))].push_back(form_decoded(field.substr(equals + 1)));
    }
    return fields;
}

}  // namespace weir
