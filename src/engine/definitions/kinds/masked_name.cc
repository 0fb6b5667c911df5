// The objects of definitions/masked_names.h.
#include "base/ascii.h"
#include "base/check.h"
#include "base/format_rules.h"
#include "base/limits.h"
#include "definitions/claims.h"
#include "definitions/kinds/kinds.h"
#include "definitions/masked_names.h"

#include <algorithm>
#include <utility>

namespace weir::apply {

// Being claimed puts the names into the directory, which all shards have.
CatalogKinds masked_name_kinds() {
    return {{.name = masked_name_kind_name,
             .noun = "name of a masked stream",
             .nouns = "names of masked streams",
             .since = since::masked_names,
             .members = {{.name = "masks", .bytes_max = limits::sql_bytes_max}},
             .count_max = masked_names_max,
             .bytes_max = 64 * limits::mib,
             .is_claimed = true,
             .is_bookkeeping = true}};
}

ObjectName masked_name_of(std::string_view stream) {
    return {masked_name_kind_name, lower_ascii(stream)};
}

std::string former_masks_in(const ObjectMap& objects, std::string_view stream) {
    const ObjectBody* const body = body_in(objects, masked_name_kind_name, lower_ascii(stream));
    return body == nullptr ? std::string() : body->front();
}

log::ObjectPut put_former_masks(std::string_view stream, std::string masks) {
    return {masked_name_kind_name, lower_ascii(stream), {std::move(masks)}};
}

std::optional<ObjectName> removed_masked_name(const ObjectMap& objects, const log::ObjectPut& put) {
    CHECK(put.kind == masked_name_kind_name && !put.body.empty());
    const ObjectName own{put.kind, put.name};
    if (objects.contains(own)) return put.body[0].empty() ? std::optional(own) : std::nullopt;
    const auto all = objects_of(objects, *find_catalog_kind(masked_name_kind_name));
    if (put.body[0].empty() || all.size() < masked_names_max) return std::nullopt;
    const auto oldest = std::ranges::min(all, {}, [](const auto& one) { return one.second->updated_at_ms; });
    return ObjectName(put.kind, oldest.first);
}

Error masked_name_error(std::string_view stream) {
    return make_error(
        Errc::recovering, stream,
        " had a MASK or was PER CUSTOMER, and was dropped or renamed. A new stream would not protect its "
        "events, so nothing was stored: send it again after an admin has run CREATE STREAM or `weir archive undo`");
}

}  // namespace weir::apply
