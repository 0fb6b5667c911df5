// The history of the archive, and the hold. They have no `plural`, because only the server writes them.
#include "base/limits.h"
#include "base/number_text.h"
#include "definitions/archive_objects.h"
#include "definitions/kinds/kinds.h"

namespace weir::apply {

CatalogKinds archive_kinds() {
    return {{.name = archive_kind_name,
             .noun = "record of the archive",
             .nouns = "records of the archive",
             .members = {{.name = "history", .bytes_max = 64}, {.name = "log", .bytes_max = 20}},
             .count_max = 2,
             .bytes_max = 4 * limits::kib,
             .is_bookkeeping = true}};
}

log::ObjectPut ArchiveHistory::section() const {
    return {archive_kind_name, archive_history_name, {id, std::to_string(log_number)}};
}

std::optional<ArchiveHistory> archive_history(const ObjectMap& objects) {
    const auto at = objects.find({archive_kind_name, archive_history_name});
    if (at == objects.end()) return std::nullopt;
    return ArchiveHistory{at->second->body[0], leading_number<std::uint32_t>(at->second->body[1]),
                          at->second->updated_at_ms};
}

bool is_held(const ObjectMap& objects) {
    return objects.contains({archive_kind_name, archive_hold_name});
}

log::ObjectPut hold_section(const std::string& history) {
    return {archive_kind_name, archive_hold_name, {history, ""}};
}

}  // namespace weir::apply
