// Sinks and sources, and what they have done so far. connect/ reads and writes the text; here it is opaque.
#include "apply/kinds/kinds.h"
#include "base/limits.h"
#include "base/number_text.h"

#include <cstdint>

namespace weir::apply {
namespace {

// A change must be based on the object as it is now. So two statements cannot overwrite each other, and a connector
// that was replaced cannot move its successor's position.
bool is_next_revision(const ObjectBody* present, const ObjectBody& next) {
    if (present == nullptr) return next[0] == "1";
    const auto revision = leading_number<std::uint64_t>((*present)[0]);
    return next[0] == std::to_string(revision + 1) && next[1] == (*present)[1];
}

}  // namespace

CatalogKind revised_kind(const char* name, const char* noun, const char* nouns, std::size_t count_max) {
    return {.name = name,
            .plural = "",
            .noun = noun,
            .nouns = nouns,
            .members = {{.name = "revision", .bytes_max = 20},
                        {.name = "id", .bytes_max = 16},
                        {.name = "text", .bytes_max = limits::mib}},
            .count_max = count_max,
            .bytes_max = 512 * limits::mib,  // out of reach: a position must never be refused for its size
            .may_follow = is_next_revision};
}

CatalogKind connector_kind() {
    CatalogKind kind = revised_kind("connector", "sink or source", "sinks and sources", 100);
    kind.is_claimed = true;
    return kind;
}

CatalogKind connector_state_kind() {
    return revised_kind("connector_state", "connector's state", "states of connectors", 20'000);
}

// connect/ keeps them well below these limits, so that one can always be replaced.
CatalogKind sink_dead_letter_kind() {
    CatalogKind kind = revised_kind("sink_dead_letter", "sink's dead letter", "dead letters of sinks", 20'000);
    kind.since = Format::v4;
    kind.members.back().bytes_max = 64 * limits::mib;
    return kind;
}

}  // namespace weir::apply
