// Resolves a new version of a schema against the previous one, and lists each path whose values are not the same in
// both. Fields are matched as the format's specification says: by name or alias in Avro, by number in Protobuf, and by
// name in JSON Schema. Apply acts on the result, so another result needs a new data format.
#pragma once

#include "schemas/schema.h"
#include "schemas/type_graph.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::schemas {

constexpr std::size_t path_changes_max = 1'000;

// Member names. `any_step` stands for each element of an array, and each value of a map.
using PathPattern = std::vector<std::string>;
constexpr std::string_view any_step = "*";
std::string pattern_text(const PathPattern& path);  // "$.items[*].price"

struct PathChange {
    // These numbers are stored. The first three keep the value's meaning.
    enum class Kind : std::uint8_t { renamed, retyped, added, dropped, redefined };
    Kind kind = Kind::redefined;
    PathPattern old_path = {}, new_path = {};
    std::string old_type = {}, new_type = {};  // in SQL; empty: that version lacks the field, or it is not known
    std::string what = {};   // follows "version 2 has": "dropped $.qty". Empty: it added a field without a default
    bool ends_time = false;  // a timestamp or date has become a number with another meaning. This is not stored
};
// Stands for changes that are too many to list.
PathChange change_of_everything();

struct Resolution {
    std::vector<PathChange> changes;  // at most path_changes_max
    std::vector<FilledField> filled;  // for Source::filled of the new version
};
// Without `may_fill`, a dropped field is a change even if it has a default.
Resolution resolve(const TypeGraph& before, const TypeGraph& after, bool may_fill);

}  // namespace weir::schemas
