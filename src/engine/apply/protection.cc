#include "apply/protection.h"

#include "sql/protection.h"

#include <algorithm>
#include <set>

namespace weir::apply {

record::StreamPtr protected_reader(const Definitions& present, ObjectId source) {
    std::set<ObjectId> reached{source};
    for (const ViewPtr& flow : present.flows_in_order()) {
        const bool reads = std::ranges::any_of(flow->sources, [&reached](ObjectId id) { return reached.contains(id); });
        if (!reads || flow->id == source) continue;
        if (record::StreamPtr reader = present.source(flow->name); reader != nullptr && reader->is_protected)
            return reader;
        reached.insert(flow->id);
    }
    return nullptr;
}

Status check_may_drop(const Definitions& present, ObjectId id, bool cascades) {
    constexpr std::string_view removal = "DROP would remove it with all its data";
    for (const auto& stream : present.streams)
        if (stream.value->id == id) TRY(sql::check_unprotected(*stream.value, removal));
    for (const auto& view : present.views)
        if (view.value->id == id && view.value->as_table) TRY(sql::check_unprotected(*view.value->as_table, removal));
    const record::StreamPtr reader = cascades ? protected_reader(present, id) : nullptr;
    return reader == nullptr ? Status() : sql::protected_error(*reader, "CASCADE would drop it");
}

}  // namespace weir::apply
