#include "binder/typing/carried_order.h"

#include "base/arrival_order.h"
#include "base/check.h"
#include "base/text.h"
#include "binder/tokens.h"

#include <algorithm>

namespace weir::sql::binder {
namespace {

std::string column_prefix(const Source& source) {
    return source.qualifier.empty() ? "" : quoted_name(source.qualifier) + ".";
}

}  // namespace

Carriers CarriedOrder::carriers_of(const syntax::Select& select, const Source& first) {
    const bool has_order = first.is_stream ? first.find(arrival_rank_column) != nullptr : !first.carriers.empty();
    if (!has_order || select.is_distinct || !select.group_by.empty() || select.having != nullptr) return {};
    Carriers carriers = first.carriers;
    carriers.push_back(&select);
    return carriers;
}

void CarriedOrder::note_call(const Source& first) {
    if (!is_settled_) asked_.insert(first.carriers.begin(), first.carriers.end());
}

void CarriedOrder::note_star(const Scope& scope, const syntax::Item& star, const Source& shown) {
    if (is_settled_ || shown.carriers.empty()) return;
    const bool is_alone = &shown == scope.sources.data() && (scope.sources.size() == 1 || !star.table.empty());
    stars_.push_back({scope.select, shown.carriers.back(), is_alone && &star == &scope.select->items.back()});
}

bool CarriedOrder::settle() {
    CHECK(!is_settled_);
    is_settled_ = true;
    return !asked_.empty() && std::ranges::all_of(stars_, [this](const Star& star) {
        return !asked_.contains(star.read) || (star.is_at_end && asked_.contains(star.reader));
    });
}

bool CarriedOrder::carries(const Carriers& carriers) const {
    return is_settled_ && !carriers.empty() && asked_.contains(carriers.back());
}

std::string CarriedOrder::keys_of(const Source& first) const {
    if (!carries(first.carriers)) return {};
    return concat(", ", column_prefix(first), "_weir_carried_rank, ", column_prefix(first), "_weir_carried_offset");
}

std::string CarriedOrder::items_of(const syntax::Select& select, const Source& first) const {
    if (first.is_stream)
        return concat(", ", column_prefix(first), arrival_rank_column, " AS _weir_carried_rank, ", column_prefix(first),
                      "_offset AS _weir_carried_offset");
    const auto shows_them = [&](const Star& star) { return star.reader == &select && asked_.contains(star.read); };
    return std::ranges::any_of(stars_, shows_them) ? "" : keys_of(first);
}

}  // namespace weir::sql::binder
