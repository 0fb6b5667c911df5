#include "flow/deferred_rows.h"

#include "durable/checkpoint.h"
#include "flow/follower.h"
#include "flow/row_changes.h"

namespace weir::apply {
namespace {

std::string deferred_row_bytes(DeferredRows::Row row) {
    std::string bytes;
    for (std::size_t c = 0; row != nullptr && c < row->size(); ++c)
        append_row_value(bytes, (*row)[c]);
    return bytes;
}

}  // namespace

Status DeferredRows::add(ObjectId source, std::string_view key, Row before, Row after) {
    const std::string place = object_key('c', source);
    const auto earlier = TRY(state_->get_name(place, key));
    const std::string first = earlier ? std::string(key_and_row(*earlier).first) : deferred_row_bytes(before);
    TRY(state_->put_name(place, key, with_key(first, deferred_row_bytes(after))));
    return spill_if_large(*state_, drafts_);
}

Status DeferredRows::remove_before(ObjectId source, std::string_view key) {
    if (TRY(removed_before(source)) < key) TRY(state_->put_name(object_key('r', source), "", key));
    return {};
}

Result<bool> DeferredRows::find_before(ObjectId source, std::string_view key, std::vector<store::Value>& row) {
    const auto change = TRY(state_->get_name(object_key('c', source), key));
    row.clear();
    if (change) TRY(read_row(key_and_row(*change).first, row));
    return change.has_value();
}

Status DeferredRows::for_each_change(ObjectId source, const OnChange& on_change) {
    return for_each_item(*state_, drafts_, object_key('c', source), [&](StateItems::value_type& item) -> Result<bool> {
        const auto [first, last] = key_and_row(item.second);
        std::vector<store::Value> before, after;
        TRY(read_row(first, before));
        TRY(read_row(last, after));
        TRY(on_change(item.first, before.empty() ? nullptr : &before, after.empty() ? nullptr : &after));
        return true;
    });
}

Result<std::string> DeferredRows::removed_before(ObjectId source) {
    return std::string(TRY(state_->get_name(object_key('r', source), "")).value_or(""));
}

}  // namespace weir::apply
