// The part of LocalCatalog that keeps a name from losing its masks or its PER CUSTOMER between two streams
// (definitions/masked_names.h).
#include "definitions/masked_names.h"

#include "base/format_rules.h"
#include "binder/tokens.h"
#include "catalog/local_catalog.h"
#include "sql/column_paths.h"
#include "sql/customer_clause.h"
#include "sql/masks.h"
#include "sql/statement.h"

#include <algorithm>

namespace weir::catalog {
namespace {

bool is_per_customer(const sql::CustomerClause& clause) {
    return clause.kind == sql::CustomerClause::Kind::per_customer ||
           clause.kind == sql::CustomerClause::Kind::suspended;
}

sql::CustomerClause stored_clause(const record::Stream& stream) {
    const Result<sql::CreateStream> stored = sql::parse_as<sql::CreateStream>(stream.statement);
    return stored ? stored.value().customers : sql::CustomerClause();
}

// Returns what the name's reservation must say. Empty: it needs none.
std::string reservation_for(const record::Stream& stream) {
    return concat(is_per_customer(stored_clause(stream)) ? apply::former_customers : "",
                  sql::masks_text(stream.schema.masks));
}

std::string noun_and_name(bool is_table, const std::string& name) {
    return concat(is_table ? "TABLE " : "STREAM ", sql::quoted_if_needed(name));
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
    std::string former = TRY(reservation_of(name));
    if (former.starts_with(apply::former_customers)) former.erase(0, apply::former_customers.size());
    return sql::missing_masks(TRY(sql::masks_of_text(former)), masks, dropped);
}

Result<bool> LocalCatalog::loses_customers(const std::string& name, const sql::CustomerClause& clause) const {
    return !clause.is_said() && TRY(reservation_of(name)).starts_with(apply::former_customers);
}

Status LocalCatalog::check_masked_name(const sql::CreateStream& statement) const {
    if (statement.query) return {};
    const std::vector<record::Mask> lost = TRY(masks_lost_by(statement.name, statement.schema.masks));
    if (lost.empty() && !TRY(loses_customers(statement.name, statement.customers))) return {};
    if (statement.schema.lenient) return apply::masked_name_error(statement.name);
    const std::string named = noun_and_name(statement.is_table, statement.name);
    if (lost.empty())
        return make_error(Errc::conflict, "the name ", statement.name,
                          " was PER CUSTOMER until a DROP or RENAME, and every reader could now read its new rows. Run "
                          "CREATE ",
                          named, " with PER CUSTOMER (column). To end that protection, then run ALTER ", named,
                          " SET PER CUSTOMER NONE");
    return make_error(Errc::conflict, "the name ", statement.name, " had", sql::masks_text(lost),
                      " until a DROP or RENAME, and those values would now be stored in clear text. Run CREATE ", named,
                      " with that MASK. To end the mask, then run ALTER ", named, ' ', sql::drop_masks_text(lost));
}

Status LocalCatalog::check_masked_name(const record::Stream& stream, const sql::AlterStream& rename) const {
    const std::string& name = rename.new_name;
    const std::string alter = "ALTER " + noun_and_name(false, stream.name);
    const auto lost = TRY(masks_lost_by(name, stream.schema.masks, rename.dropped_masks));
    if (!lost.empty())
        return make_error(Errc::conflict, "the name ", name, " had", sql::masks_text(lost), ", which ", stream.name,
                          " lacks, so those values would be stored in clear text. First run ", alter, " ADD",
                          sql::masks_text(lost), ". To end those masks instead, put this after the new name: , ",
                          sql::drop_masks_text(lost));
    if (!TRY(loses_customers(name, stored_clause(stream)))) return {};
    return make_error(Errc::conflict, "the name ", name, " was PER CUSTOMER, and ", stream.name,
                      " is not, so every reader could read its new events. First run ", alter,
                      " SET PER CUSTOMER (column). To end that protection, SET PER CUSTOMER NONE after the RENAME");
}

Status LocalCatalog::check_has_protections(const record::Stream& stream, const sql::CreateStream& statement) {
    if (statement.query || stream.is_derived) return {};
    std::vector<record::Mask> lacking = statement.schema.masks;
    std::erase_if(lacking, [&stream](const record::Mask& mask) {
        return std::ranges::count(stream.schema.masks, mask.path, &record::Mask::path) > 0;
    });
    const bool lacks_clause = is_per_customer(statement.customers) && !is_per_customer(stored_clause(stream));
    if (lacking.empty() && !lacks_clause) return {};
    const std::string wanted = lacks_clause ? sql::customer_text(statement.customers) : sql::masks_text(lacking);
    return make_error(Errc::conflict, stream.name, " already exists without", wanted,
                      ", so IF NOT EXISTS would leave its rows unprotected. First run ALTER ",
                      noun_and_name(stream.is_table(), stream.name), lacks_clause ? " SET" : " ADD", wanted,
                      ", or leave that clause out");
}

}  // namespace weir::catalog
