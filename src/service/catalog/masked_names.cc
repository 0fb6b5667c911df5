// The part of LocalCatalog that keeps a name from losing its masks between two streams (definitions/masked_names.h).
#include "definitions/masked_names.h"

#include "base/format_rules.h"
#include "binder/tokens.h"
#include "catalog/local_catalog.h"
#include "sql/column_paths.h"
#include "sql/masks.h"

namespace weir::catalog {

Status LocalCatalog::reserve_masked_name(const record::Stream& stream) {
    if (stream.is_derived) return {};  // it takes no events, so it says nothing about the name's senders
    const std::string masks = sql::masks_text(stream.schema.masks);
    const auto present = snapshot();
    if (claims_.set_former_masks) {
        if (!masks.empty()) return claims_.set_former_masks(stream.name, masks);
        // A reservation that stays by mistake does no harm, so this DROP does not depend on shard 0.
        const Result<std::string> former = claims_.former_masks(stream.name);
        if (former && !former.value().empty()) (void)claims_.set_former_masks(stream.name, masks);
        return {};
    }
    if (apply::former_masks_in(*present->objects, stream.name) == masks) return {};
    TRY(require_format(present->format, since::masked_names, "the DROP or RENAME of a masked stream or table"));
    TRY(change(apply::put_former_masks(stream.name, masks)));
    return {};
}

Result<std::vector<record::Mask>> LocalCatalog::masks_lost_by(const std::string& name,
                                                              const std::vector<record::Mask>& masks,
                                                              const std::vector<record::ColumnPath>& dropped) const {
    const std::string former =
        claims_.former_masks ? TRY(claims_.former_masks(name)) : apply::former_masks_in(*snapshot()->objects, name);
    return sql::missing_masks(TRY(sql::masks_of_text(former)), masks, dropped);
}

Result<Warnings> LocalCatalog::check_masked_name(const sql::CreateStream& statement) const {
    if (statement.query) return Warnings();
    const std::vector<record::Mask> lost = TRY(masks_lost_by(statement.name, statement.schema.masks));
    if (lost.empty()) return Warnings();
    if (statement.schema.lenient) return apply::masked_name_error(statement.name);
    const std::string named = concat(statement.is_table ? "TABLE " : "STREAM ", sql::quoted_if_needed(statement.name));
    return make_error(Errc::conflict, "the name ", statement.name, " had", sql::masks_text(lost),
                      " until a DROP or RENAME, and those values would now be stored in clear text. Run CREATE ", named,
                      " with that MASK. To end the mask, then run ALTER ", named, ' ', sql::drop_masks_text(lost));
}

}  // namespace weir::catalog
