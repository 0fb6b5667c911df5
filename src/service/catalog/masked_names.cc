// The part of LocalCatalog that keeps a name from losing its masks between two streams (definitions/masked_names.h).
#include "definitions/masked_names.h"

#include "base/format_rules.h"
#include "binder/tokens.h"
#include "catalog/local_catalog.h"
#include "sql/column_paths.h"
#include "sql/masks.h"
#include "sql/statement.h"

namespace weir::catalog {
namespace {

// Returns what the name's reservation must say. Empty: it needs none.
std::string reservation_for(const record::Stream& stream) {
    if (!stream.schema.masks.empty()) return sql::masks_text(stream.schema.masks);
    using Kind = sql::CustomerClause::Kind;
    const Result<sql::CreateStream> stored = sql::parse_as<sql::CreateStream>(stream.statement);
    const Kind kind = stored ? stored.value().customers.kind : Kind::unsaid;
    return std::string(kind == Kind::per_customer || kind == Kind::suspended ? apply::former_customers : "");
}

}  // namespace

Status LocalCatalog::reserve_masked_name(const record::Stream& stream) {
    if (stream.is_derived) return {};  // it takes no events, so it says nothing about the name's senders
    const std::string masks = reservation_for(stream);
    const auto present = snapshot();
    if (claims_.set_former_masks) {
        if (!masks.empty()) return claims_.set_former_masks(stream.name, masks);
        // A reservation that stays by mistake does no harm, so this DROP does not depend on shard 0.
        const Result<std::string> former = claims_.former_masks(stream.name);
        if (former && !former.value().empty()) (void)claims_.set_former_masks(stream.name, masks);
        return {};
    }
    if (apply::former_masks_in(*present->objects, stream.name) == masks) return {};
    TRY(require_format(present->format, since::masked_names,
                       "the DROP or RENAME of a stream or table with a MASK or PER CUSTOMER"));
    TRY(change(apply::put_former_masks(stream.name, masks)));
    return {};
}

Result<std::string> LocalCatalog::reservation_of(const std::string& name) const {
    if (claims_.former_masks) return claims_.former_masks(name);
    return apply::former_masks_in(*snapshot()->objects, name);
}

Result<std::vector<record::Mask>> LocalCatalog::masks_lost_by(const std::string& name,
                                                              const std::vector<record::Mask>& masks,
                                                              const std::vector<record::ColumnPath>& dropped) const {
    const std::string former = TRY(reservation_of(name));
    if (former == apply::former_customers) return std::vector<record::Mask>();
    return sql::missing_masks(TRY(sql::masks_of_text(former)), masks, dropped);
}

Status LocalCatalog::check_masked_name(const sql::CreateStream& statement) const {
    if (statement.query) return {};
    if (statement.schema.lenient && TRY(reservation_of(statement.name)) == apply::former_customers)
        return apply::masked_name_error(statement.name);
    const std::vector<record::Mask> lost = TRY(masks_lost_by(statement.name, statement.schema.masks));
    if (lost.empty()) return {};
    if (statement.schema.lenient) return apply::masked_name_error(statement.name);
    const std::string named = concat(statement.is_table ? "TABLE " : "STREAM ", sql::quoted_if_needed(statement.name));
    return make_error(Errc::conflict, "the name ", statement.name, " had", sql::masks_text(lost),
                      " until a DROP or RENAME, and those values would now be stored in clear text. Run CREATE ", named,
                      " with that MASK. To end the mask, then run ALTER ", named, ' ', sql::drop_masks_text(lost));
}

}  // namespace weir::catalog
