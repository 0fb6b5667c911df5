// The part of Applier::Flows that holds the rows which KEEP removes, for the sinks of their view (flow/held_rows.h).
//
// A view that is computed again holds all its old windows anew, so the next pass of a sink corrects them in the target.
// That leaves out the windows that have lost events since, because the target's rows are better than the new ones.
#include "apply/flows/flows.h"
#include "base/ascii.h"
#include "base/check.h"
#include "base/format_rules.h"
#include "definitions/sink_holds.h"
#include "definitions/tables.h"
#include "flow/ticks.h"
#include "planner/replace_view.h"
#include "record/time.h"
#include "stream/row_key.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::size_t expired_keys_max = 10'000;  // that wait to be held

template <class Flow>
std::int64_t window_of_row(const Flow& view, std::string_view key) {
    if (!view.is_rollup()) return stream::row_window_start(key).value_or(INT64_MAX);
    std::vector<store::Value> parts;
    std::vector<std::string> scratch;
    if (!stream::row_key_values(key, parts, scratch) || view.rows->rollup()->part >= parts.size()) return INT64_MAX;
    const store::Value& bucket = parts[view.rows->rollup()->part];  // a TIMESTAMP or a DATE
    if (bucket.type == store::ValueType::integer) return bucket.integer;
    return record::parse_time(bucket.text).value_or(INT64_MAX);
}

// Returns the start of the first window that KEEP leaves, or that begins after `lost_ms` if that is earlier.
template <class Flow>
std::int64_t first_whole_ms(const Flow& view, std::int64_t lost_ms) {
    const std::int64_t kept_ms = view.op            ? first_kept_ms(*view.op, view.plan.aggregation)
                                 : view.is_rollup() ? view.rows->progress().kept_from_ms
                                                    : INT64_MIN;
    return lost_ms == INT64_MIN ? INT64_MIN : lost_ms < kept_ms ? lost_ms + 1 : kept_ms;
}

}  // namespace

// A new view holds nothing of its build, which each node does at its own pace.
bool Applier::Flows::holds_rows(const View& view) {
    if (view.kind != FlowKind::view || (!view.op && !view.is_rollup()) || view.as_table->view->keep_ms < 0 ||
        view.as_table->view->keep_ms == record::retain_forever_ms || self_.format() < since::held_rows ||
        (view.state.is_building() && (view.replaces == nullptr || view.plan.revision > 0)))
        return false;
    if (!keyed_sinks_) keyed_sinks_ = keyed_sinks(self_.objects_.all());
    return keyed_sinks_->contains(lower_ascii(view.name));
}

Status Applier::Flows::hold_selected(View& view, const std::string& select, std::span<const std::string> keys) {
    CHECK(self_.writes_rows());
    has_hold_news_ = true;
    return held_rows.hold(
        self_.database_->connection(), view.id, select, keys,
        [&view](std::string_view key) { return window_of_row(view, key); },
        static_cast<std::int64_t>(self_.applied().value));
}

Result<bool> Applier::Flows::hold_rows_before(View& view, const std::string& key) {
    if (!holds_rows(view)) {
        if (held_rows.all().contains(view.id)) TRY(held_rows.remove(self_.database_->connection(), view.id));
        return false;
    }
    TRY(hold_selected(view, concat("SELECT * FROM ", view_table(view.id), " WHERE _k < ?1"), {&key, 1}));
    return true;
}

Result<bool> Applier::Flows::note_gone_row(View& view, std::string_view key) {
    const bool is_held = holds_rows(view);
    if (!is_held && !held_rows.all().contains(view.id)) return false;
    TRY(self_.database_->begin());
    if (!is_held) {
        TRY(held_rows.remove(self_.database_->connection(), view.id));
        return false;
    }
    const std::int64_t window_ms = window_of_row(view, key);
    if (view.is_rollup() && window_ms < view.rows->progress().kept_from_ms) {
        expired_keys_.emplace_back(key);
        if (expired_keys_.size() >= expired_keys_max) TRY(hold_expired_groups(view));
        return true;
    }
    // KEEP may remove the rest of this window before a sink has deleted the row.
    HeldRows::Account account = held_rows.of(view.id);
    if (window_ms >= account.first_ms || window_ms < account.whole_ms) return false;
    account.first_ms = window_ms;
    TRY(held_rows.put(self_.database_->connection(), view.id, account));
    return false;
}

Status Applier::Flows::hold_expired_groups(View& rollup) {
    if (expired_keys_.empty()) return {};
    const std::vector<std::string> keys = std::exchange(expired_keys_, {});
    TRY(self_.write_waiting_rows());
    TRY(hold_selected(rollup, concat("SELECT * FROM ", view_table(rollup.id), " WHERE _k = ?1"), keys));
    for (const std::string& key : keys) {
        if (self_.changes_.wants(rollup.id)) self_.changes_.row(rollup.id, key, /*is_held=*/true);
        TRY(self_.store_row(rollup, key, {}));
    }
    return {};
}

// A row commit would do it too, but each node commits at other entries.
Status Applier::Flows::hold_expired_windows(View& view) {
    if (!view.op || view.op->removed_before_ms() <= view.rows_removed_before_ms || !self_.writes_rows() ||
        !holds_rows(view))
        return {};
    TRY(self_.write_dirty_rows(view));
    TRY(self_.database_->begin());
    return self_.remove_old_rows(view);
}

Status Applier::Flows::release_held_rows() {
    if (!std::exchange(has_hold_news_, false) || !self_.writes_rows()) return {};
    std::vector<const View*> views;
    for (const auto& [id, account] : held_rows.all())
        if (const auto view = self_.views_.find(id);
            account.rows > 0 && view != self_.views_.end() && view->second->replaces == nullptr)
            views.push_back(view->second.get());
    for (const View* view : views) {
        TRY(self_.database_->begin());
        store::Database& database = self_.database_->connection();
        TRY(holds_rows(*view) ? held_rows.release(database, view->id, keyed_sinks_->at(lower_ascii(view->name)),
                                                  self_.options_.groups_max)
                              : held_rows.remove(database, view->id));
    }
    return {};
}

Status Applier::Flows::erase_held_rows(const View& view, const stream::IsErased& is_erased) {
    if (!self_.writes_rows()) return {};
    for (const std::string& key : TRY(held_rows.erase(self_.database_->connection(), view.id, is_erased)))
        if (self_.changes_.wants(view.id)) self_.changes_.row(view.id, key);
    return {};
}

Status Applier::Flows::hold_anew(std::span<View* const> flows) {
    if (!self_.writes_rows()) return {};
    std::int64_t lost_ms = INT64_MIN;
    for (const View* flow : flows) {
        lost_ms = std::max(lost_ms, flow->history.purged_through_ms);
        for (const Stream* input : flow->inputs)
            if (std::ranges::count(flows, input->flow) == 0) lost_ms = std::max(lost_ms, input->highest_removed_ms());
    }
    for (View* view : flows) {
        if (!holds_rows(*view)) continue;
        TRY(self_.database_->begin());
        TRY(hold_expired_windows(*view));
        HeldRows::Account account = held_rows.of(view->id);
        account.whole_ms = std::max(account.whole_ms, first_whole_ms(*view, lost_ms));
        account.released_ms = std::min(account.released_ms, account.whole_ms);
        TRY(held_rows.put(self_.database_->connection(), view->id, account));
        TRY(held_rows.drop(self_.database_->connection(), view->id, concat("_window >= ", account.whole_ms), false));
        if (self_.changes_.wants(view->id)) self_.changes_.all_rows(view->id);
    }
    return {};
}

// Returns the latest time of an event that the old view may have counted, and that its replacement lacks.
Result<std::int64_t> Applier::Flows::last_lost_ms(const View& old, const View& next) {
    if (!old.op || !next.op) return INT64_MAX;
    std::int64_t lost_ms = std::max({old.history.purged_through_ms, old.inputs.at(0)->highest_removed_ms(),
                                     next.inputs.at(0)->highest_removed_ms()});
    // With a shorter KEEP, more events are late.
    TRY(self_.spill_late());
    const auto late = TRY(self_.database_->prepare(
        concat("SELECT max(event_time) FROM ", late_table(next.id), " WHERE (partition, \"offset\") NOT IN (SELECT ",
               "partition, \"offset\" FROM ", late_table(old.id), ") HAVING count(*) > 0")));
    while (TRY(late->step()))
        lost_ms = std::max(lost_ms, late->column(0).integer);
    return lost_ms;
}

Status Applier::Flows::pass_held_rows(View& old, View& next, std::int64_t kept_before_ms) {
    if (!self_.writes_rows() || !holds_rows(next)) return {};
    TRY(self_.database_->begin());
    store::Database& database = self_.database_->connection();
    TRY(hold_expired_windows(next));
    const sql::CreateView create = TRY(sql::stored_view(next.statement));
    const HeldRows::Account before = held_rows.of(old.id);
    const bool keeps_rows = kept_before_ms != INT64_MIN;
    const std::int64_t whole_ms = std::max(
        before.whole_ms, keeps_rows ? INT64_MIN : first_whole_ms(next.op ? next : old, TRY(last_lost_ms(old, next))));
    const std::int64_t own_from_ms = std::max(whole_ms, kept_before_ms);
    TRY(held_rows.drop(database, next.id,
                       concat("_window < ", own_from_ms, " OR _k IN (SELECT _k FROM ", view_table(next.id), ")"),
                       false));
    const auto entry = static_cast<std::int64_t>(self_.applied().value);
    HeldRows::Account account = held_rows.of(next.id);
    if (account.rows > 0) TRY(database.exec(concat("UPDATE ", held_table(next.id), " SET _entry = ", entry)));
    account.first_entry = account.last_entry = entry;
    account.first_ms = std::max(account.first_ms, own_from_ms);
    if (!create.from_retained) account.first_ms = std::min(account.first_ms, before.first_ms);
    account.whole_ms = whole_ms;
    account.released_ms = std::max(whole_ms, std::min(before.released_ms, kept_before_ms));
    account.lost_entry = before.lost_entry;
    const std::string unwritten = concat(" FROM ", held_table(old.id), " WHERE _window < ", own_from_ms);
    const bool has_unwritten = before.rows > 0 && TRY(database.integer("SELECT count(*)" + unwritten)) > 0;
    // The old rows need not fit the new columns and keys.
    if (has_unwritten && !keeps_rows) account.lost_entry = before.last_entry;
    TRY(held_rows.put(database, next.id, account));
    has_hold_news_ = true;
    if (!has_unwritten || !keeps_rows) return {};
    std::string select = "SELECT _k";
    for (const int column : kept_view_columns(TRY(sql::stored_view(old.statement)), create, self_.format()))
        select += column < 0 ? ", NULL" : concat(", c", column);
    const std::string no_key;
    return hold_selected(next, select + unwritten + " AND _k IS NOT ?1", {&no_key, 1});
}

}  // namespace weir::apply
