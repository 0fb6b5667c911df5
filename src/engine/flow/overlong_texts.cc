#include "flow/overlong_texts.h"

#include <algorithm>
#include <utility>

namespace weir::apply {

Status OverlongTexts::load(store::Database& database) {
    const auto rows = TRY(database.prepare("SELECT view, since, until FROM _overlong_texts"));
    while (TRY(rows->step()))
        views_[static_cast<std::uint64_t>(rows->column(0).integer)] = {rows->column(1).integer, rows->column(2).integer,
                                                                       true};
    return {};
}

std::optional<std::int64_t> OverlongTexts::since_ms(ObjectId view) const {
    const auto at = views_.find(view.packed());
    return at == views_.end() ? std::nullopt : std::optional(at->second.since_ms);
}

void OverlongTexts::add(ObjectId view, std::int64_t append_ms, std::int64_t until_ms) {
    Span& span = views_[view.packed()];
    span = {std::min(span.since_ms, append_ms), std::max(span.until_ms, until_ms)};
}

void OverlongTexts::inherit(ObjectId view, ObjectId old) {
    if (const auto at = views_.find(old.packed()); at != views_.end())
        add(view, at->second.since_ms, at->second.until_ms);
}

Result<bool> OverlongTexts::write(store::Database& database, ObjectId view, std::int64_t removed_before_ms) {
    const auto at = views_.find(view.packed());
    if (at == views_.end()) return false;
    Span& span = at->second;
    if (span.until_ms < removed_before_ms) {
        views_.erase(at);
        TRY(database.run("DELETE FROM _overlong_texts WHERE view = ?1", view.packed()));
        return true;
    }
    if (std::exchange(span.is_written, true)) return false;
    TRY(database.run("INSERT OR REPLACE INTO _overlong_texts VALUES (?1, ?2, ?3)", view.packed(), span.since_ms,
                     span.until_ms));
    return true;
}

}  // namespace weir::apply
