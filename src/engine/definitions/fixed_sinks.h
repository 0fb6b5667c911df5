// Sinks whose targets cannot take a wider type. Only a running sink knows that of its target, so it notes it in a part
// of its state (connect/detail/model.h), where apply finds it on every node.
#pragma once

#include "base/ascii.h"
#include "base/concat.h"
#include "definitions/catalog_kind.h"

#include <string>
#include <string_view>

namespace weir::apply {

inline constexpr const char* fixed_types_part = "fixed_types";

// Returns the text of that part: a mark for INTEGER, a mark for DECIMAL, and the relation that the sink reads.
inline std::string fixed_types_text(bool widens_integers, bool widens_decimals, std::string_view relation) {
    if (widens_integers && widens_decimals) return {};
    return concat(widens_integers ? '-' : 'I', widens_decimals ? '-' : 'D', relation);
}

// Returns a sink that would stop if an INTEGER, or else a DECIMAL, of the relation became wider. Empty: none would.
inline std::string sink_with_fixed_type(const ObjectMap& objects, std::string_view relation, bool is_integer) {
    constexpr std::size_t id_member = 1, text_member = 2, marks = 2;  // of kinds/revised.cc
    for (const auto& [name, sink] : objects_of(objects, *find_catalog_kind("connector"))) {
        const auto part = objects.find({"connector_state", concat('c', sink->body[id_member], '.', fixed_types_part)});
        if (part == objects.end()) continue;
        const std::string_view text = part->second->body[text_member];
        if (text.size() > marks && text[is_integer ? 0 : 1] != '-' && same_text(text.substr(marks), relation))
            return std::string(name);
    }
    return {};
}

}  // namespace weir::apply
