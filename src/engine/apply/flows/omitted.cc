// The part of Applier::Flows that stores what flows have left out (flow/omissions.h).
#include "apply/flows/flows.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
Status Applier::Flows::write_omissions(View& view) {
    store::Database& database = self_.database_->connection();
    record::Omitted found = std::exchange(view.overflows.omitted, {});
    if (view.has_loud_try_casts) found.forget_unreadable_values();
    bool has_changed = TRY(omissions.add(database, view.id, found, self_.last_append_ms()));
    if (view.unmatched) {
        Result<std::optional<KeptEvents>> news = view.unmatched->take_news();
        if (!news) return std::move(news).error();  // with TRY, GCC 12 takes the moved value for uninitialized
        if (std::optional<KeptEvents>& kept = news.value())
            has_changed =
                TRY(omissions.show(database, view.id, std::move(*kept), self_.last_append_ms())) || has_changed;
    }
    // No event is further ahead of its arrival than its stream allows, so KEEP has removed all rows that they concern.
    if (view.op && view.op->removed_before_ms() != INT64_MIN && std::ranges::none_of(view.readers, &View::is_rollup)) {
        const std::int64_t ahead_ms = view.inputs.at(0)->def->schema.future_allowed_ms();
        std::int64_t before_ms = 0;
        if (!__builtin_sub_overflow(view.op->removed_before_ms(), ahead_ms, &before_ms))
            has_changed = TRY(omissions.expire(database, view.id, before_ms)) || has_changed;
    }
    if (has_changed) self_.tell_view(view);
    return {};
}

Status Applier::Flows::forget_omitted_events(const log::Remove& removed) {
    if (!self_.writes_rows()) return {};
    TRY(self_.database_->begin());
    for (const auto& [id, view] : self_.views_) {
        TRY(write_omissions(*view));
        if (TRY(omissions.forget_events(self_.database_->connection(), id, removed))) self_.tell_view(*view);
    }
    return {};
}

Status Applier::Flows::inherit_omissions(View& old, View& next) {
    if (!self_.writes_rows()) return {};
    TRY(self_.database_->begin());
    TRY(write_omissions(old));
    TRY(write_omissions(next));
    TRY(omissions.inherit(self_.database_->connection(), next.id, old.id));
    self_.tell_view(next);
    return {};
}

Status Applier::Flows::change_omissions(View& view, record::OmissionChange change) {
    if (view.build)
        return make_error(Errc::building, view.name, " is being built: send the statement again when it is live");
    if (change == record::OmissionChange::accept) {
        if (!self_.writes_rows()) return {};
        TRY(self_.database_->begin());
        TRY(write_omissions(view));
        if (TRY(omissions.expire(self_.database_->connection(), view.id, INT64_MAX))) self_.tell_view(view);
        return {};
    }
    if (!view.unmatched && view.joins) {
        return make_error(Errc::conflict, view.name, " has SEMANTICS ", view.semantics,
                          ", so it only lists its events without a partner. To count them, create it again. To clear "
                          "the list, write ACCEPT OMISSIONS");
    }
    if (!view.unmatched) return {};
    view.changed = view.touched = true;
    if (change == record::OmissionChange::discard) return view.unmatched->clear();
    if (view.state.is_stopped()) return make_error(Errc::conflict, view.name, " has ", view.state.text());
    view.unmatched->make_all_due();
    make_due(view);
    return {};
}

}  // namespace weir::apply
