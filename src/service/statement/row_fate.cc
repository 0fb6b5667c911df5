#include "statement/row_fate.h"

#include "base/semantics_rules.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "planner/replace_view.h"
#include "record/time.h"
#include "sql/alter_view.h"
#include "sql/same_definition.h"
#include "statement/plans/pipeline.h"

#include <algorithm>
#include <cstddef>
#include <utility>
#include <variant>

namespace weir::statement {
namespace {

using FateKind = RowFate::Kind;
using InputChanges = std::vector<apply::InputChange>;

std::string reasons_text(const InputChanges& changes) {
    std::vector<std::string> texts;
    texts.reserve(changes.size());
    for (const apply::InputChange& change : changes)
        texts.push_back(change.text());
    return join_with(texts, " and ");
}

class FateFinder {
  public:
    FateFinder(const catalog::CatalogSnapshot& present, const apply::FindPast& past_of)
        : present_(present), past_of_(past_of) {}

    Result<RowFate> operator()(const sql::CreateView& create) const {
        const catalog::ViewPtr view = create.or_replace ? find_view(create.name) : nullptr;
        if (view == nullptr) return RowFate();
        const sql::CreateView stored = TRY(sql::stored_view(view->statement));
        const bool is_same = view_difference(present_, stored, create) == sql::ViewDifference::none;
        if (!view->replacement.is_null() && is_same)
            return RowFate{FateKind::kept, concat("the rows of ", view->name, " are kept")};
        // A changed view gets the newest SEMANTICS, in which the same search can match other events.
        sql::CreateView model = stored;
        if (!is_same) model.semantics = newest_semantics(present_.format);
        return replaced(*view, stored, as_stored(present_, model, create));
    }

    Result<RowFate> operator()(const sql::RebuildView& rebuild) const {
        const catalog::ViewPtr view = find_view(rebuild.name);
        if (view == nullptr) return RowFate();
        const sql::CreateView stored = TRY(sql::stored_view(view->statement));
        sql::CreateView again = sql::without_history(stored);
        again.keeps_history = rebuild.keeps_history;
        RowFate fate = replaced(*view, stored, again);
        fate.warnings.clear();  // to get other values is what REBUILD is for
        return fate;
    }

    Result<RowFate> operator()(const sql::AlterView& alter) const {
        const catalog::ViewPtr view = find_view(alter.name);
        if (view == nullptr) return RowFate();
        RowFate fate{FateKind::kept, concat("the rows of ", view->name, " are kept")};
        if (!alter.changes_columns()) return fate;
        const sql::CreateView stored = TRY(sql::stored_view(view->statement));
        const InputChanges changes = apply::input_changes(present_, *view, past_of_);
        if (!sql::keeps_state_in_alter(stored)) {
            const std::string why = changes.empty() ? deletion_or_rollup(*view) : reasons_text(changes);
            if (why.empty()) return same_values(*view);
            return make_error(Errc::conflict, "ADD and DROP COLUMN would compute ", view->name,
                              " again, and its rows could change, because ", why,
                              ". They keep the rows only of a simple GROUP BY on a stream, without a plain view, a "
                              "subquery or sessions. Put a new column into a second view, or use CREATE OR REPLACE "
                              "MATERIALIZED VIEW if the rows may change");
        }
        if (changes.empty()) return fate;
        const record::StreamPtr source = present_.source(stored.stream);
        const bool has_buckets = source != nullptr && sql::event_bucket_key(stored, source->schema);
        if (lacks_events(*view, stored, alter))
            append_all(fate.notice, ". A new column ",
                       stored.window.kind != sql::WindowKind::none ? "is NULL in the older windows"
                       : has_buckets                               ? "is NULL in the older buckets"
                                                                   : "counts only the events from now on",
                       ", because ", reasons_text(changes));
        for (const sql::AlterView::Dropped& dropped : alter.dropped) {
            fate.kind = FateKind::lost;
            append_all(fate.notice, ". The values of ", dropped.name, " are lost, because ", reasons_text(changes));
        }
        return fate;
    }

    Result<RowFate> operator()(const sql::CreateStream& create) const {
        const record::StreamPtr stream =
            create.or_replace ? present_.stream(present_.declared_name(create.name)) : nullptr;
        if (stream == nullptr) return RowFate();
        if (create.query && create.query->rebuild && stream->is_derived &&
            !is_same_select(present_, TRY(sql::parse_as<sql::CreateStream>(stream->statement)), create))
            return rebuilt(*stream, *create.query->rebuild);
        RowFate fate = stream_is_kept(*stream);
        if (create.query) append_all(fate.notice, " as they are. The new SELECT applies only to later events");
        return fate;
    }

    Result<RowFate> operator()(const sql::AlterStream& alter) const {
        using Change = sql::AlterStream::ColumnChange;
        const record::StreamPtr stream = present_.stream(present_.declared_name(alter.name));
        if (stream == nullptr) return RowFate();
        const std::string all = what_it_has(*stream);
        if (alter.rebuild) return rebuilt(*stream, *alter.rebuild);
        if (alter.compacts) return RowFate{FateKind::lost, all + " are lost, except the last one of each key"};
        const Result<sql::Statement> stored = sql::parse(stream->statement);
        const auto* before = stored ? std::get_if<sql::CreateStream>(&stored.value()) : nullptr;
        if (before == nullptr) return RowFate();  // the catalog says what is wrong
        if (auto after = sql::altered(*before, alter); after && !stream->is_table()) {
            const std::int64_t min_ms = std::exchange(after.value().retain_min_ms, before->retain_min_ms);
            if (const std::string loss = sql::loss_text(*before, after.value()); !loss.empty())
                return RowFate{FateKind::lost, concat("some of ", all, " may be lost, because ", loss)};
            if (sql::is_lower_min(before->retain_min_ms, min_ms))
                return RowFate{FateKind::lost, concat("if the disk is nearly full, the oldest events of ", stream->name,
                                                      " are deleted early. Those of the last ",
                                                      record::format_duration(min_ms), " are kept")};
        }
        RowFate fate = stream_is_kept(*stream);
        for (const Change& change : alter.changes) {
            const bool is_read_again =
                change.kind == Change::Kind::type || change.kind == Change::Kind::source ||
                (change.kind == Change::Kind::default_value && !change.from_now && !stream->is_table());
            if (change.kind == Change::Kind::drop) append_all(fate.notice, ". They lose the column ", change.name);
            if (is_read_again)
                append_all(fate.notice, ". Their column ", change.name, " is read again, and may differ");
            fate.kind = std::max(fate.kind, change.kind == Change::Kind::drop ? FateKind::lost
                                            : is_read_again                   ? FateKind::may_differ
                                                                              : FateKind::kept);
        }
        return fate;
    }

    Result<RowFate> operator()(const sql::DropObject& drop) const {
        const record::StreamPtr dropped = present_.source(drop.name);
        if (dropped == nullptr) return RowFate();
        return RowFate{FateKind::lost, what_it_has(*dropped) + " are lost, because it is dropped"};
    }

    template <class Other>
    Result<RowFate> operator()(const Other&) const {
        return RowFate();
    }

  private:
    catalog::ViewPtr find_view(const std::string& name) const {
        const catalog::ViewPtr view = present_.flow(present_.declared_name(name));
        return view != nullptr && view->kind == apply::FlowKind::view ? view : nullptr;
    }

    static std::string what_it_has(const record::Stream& stream) {
        return concat(stream.is_table() ? "the rows of " : "the stored events of ", stream.name);
    }
    static RowFate stream_is_kept(const record::Stream& stream) {
        return {FateKind::kept, what_it_has(stream) + " are kept"};
    }
    static RowFate same_values(const catalog::ViewDefinition& view) {
        return {FateKind::same, concat("the rows of ", view.name, " are computed again to the same values")};
    }

    // Returns the other reasons why the same definition would give other rows. Empty: there is none.
    std::string deletion_or_rollup(const catalog::ViewDefinition& view) const {
        if (past_of_(view.id).has_expired) return "it counts windows that KEEP has removed from what it reads";
        const auto has_deletions = [this](const auto& stream) {
            return !stream.value->is_table() && past_of_(stream.value->id).has_deletions;
        };
        for (const auto& stream : present_.streams)
            if (std::ranges::count(view.sources, stream.value->id) > 0 && has_deletions(stream))
                return "DELETE has removed events of " + stream.name;
        return past_of_(view.id).has_deletions ? "DELETE has removed some of its rows" : "";
    }

    // False if the new columns only read what the view has anyway.
    static bool lacks_events(const catalog::ViewDefinition& view, const sql::CreateView& stored,
                             const sql::AlterView& alter) {
        const Result<sql::CreateView> next = sql::altered(stored, alter, apply::has_all_state(view, stored));
        return next &&
               std::ranges::count(next.value().histories, next.value().revision, &sql::ViewColumnHistory::revision) > 0;
    }

    // Whether each column that stays is computed as before.
    static bool keeps_meaning(const sql::CreateView& stored, const sql::CreateView& next) {
        const sql::ViewDifference difference = sql::view_difference(stored, next);
        if (difference != sql::ViewDifference::columns) return difference == sql::ViewDifference::none;
        return std::ranges::all_of(next.items, [&](const sql::ViewItem& item) {
            const sql::ViewItem* const old = sql::find_named(stored.items, item.name, &sql::ViewItem::name);
            return old == nullptr || sql::has_same_expression(stored, *old, next, item);
        });
    }

    RowFate rebuilt(const record::Stream& stream, const ChainRebuild& rebuild) const {
        const std::string all = concat(what_it_has(stream), " and the flows behind it are computed again");
        if (rebuild.from_retained) return {FateKind::lost, all + ", and the results of expired events are lost"};
        return {FateKind::may_differ, all + " and may differ"};
    }

    // A stream that was renamed in a pipeline file is a new, empty one, so the notice names both streams.
    static std::string select_change(const sql::CreateView& stored, const sql::CreateView& next) {
        if (stored.is_row_view || next.is_row_view || sql::same_word(stored.stream, next.stream))
            return "its SELECT has changed";
        return concat("it now reads ", next.stream, " instead of ", stored.stream);
    }

    // Returns the columns whose values KEEP HISTORY does not keep.
    std::vector<std::string> unkept_columns(const sql::CreateView& stored, const sql::CreateView& next) const {
        const std::vector<int> kept = apply::kept_view_columns(stored, next, present_.format);
        std::vector<std::string> names;
        for (std::size_t c = 0; c < stored.items.size(); ++c)
            if (stored.items[c].key < 0 && std::ranges::count(kept, static_cast<int>(c)) == 0)
                names.push_back(stored.items[c].name);
        return names;
    }

    RowFate replaced(const catalog::ViewDefinition& view, const sql::CreateView& stored,
                     const sql::CreateView& next) const {
        if (view.traits().is_recomputed)
            return {FateKind::may_differ, concat("the rows of ", view.name, " are computed again and may differ")};
        const InputChanges missed = apply::missed_events(present_, view, next, past_of_);
        InputChanges others = apply::input_changes(present_, view, past_of_);
        std::erase_if(others, [](const auto& change) { return change.kind < apply::InputChange::Kind::from_now; });
        RowFate fate = same_values(view);
        const record::StreamPtr source = present_.source(next.stream);
        if (stored.is_row_view != next.is_row_view && !stored.joins.empty() && !next.joins.empty() &&
            source != nullptr && !source->is_table())
            fate.warnings.emplace_back(WarningCode::changed_values,
                                       concat("the meaning of ", view.name, " changes: from now on ",
                                              next.is_row_view ? "all its events follow each change of "
                                                               : "each event keeps what it found on arrival in ",
                                              next.joins[0].name));
        const std::string rest = deletion_or_rollup(view);
        const bool is_rollup_cut = past_of_(view.id).has_expired;
        if (is_rollup_cut || (!missed.empty() && !next.keeps_history)) {
            fate.kind = FateKind::lost;
            fate.notice = concat("the rows of ", view.name, " are computed again, and some are lost, because ",
                                 is_rollup_cut ? rest : reasons_text(missed));
            return fate;
        }
        const std::string why = !others.empty()                     ? reasons_text(others)
                                : !rest.empty()                     ? rest
                                : !keeps_meaning(stored, next)      ? select_change(stored, next)
                                : next.semantics > stored.semantics ? "its SEMANTICS has changed"
                                                                    : "";
        if (!why.empty()) {
            fate.kind = FateKind::may_differ;
            fate.notice = concat("the rows of ", view.name, " are computed again and may differ, because ", why);
        }
        if (missed.empty() || stored.is_row_view || next.is_row_view) return fate;
        append_all(fate.notice, ". Its older windows are kept as they are, because ", reasons_text(missed));
        if (const std::vector<std::string> names = unkept_columns(stored, next); !names.empty()) {
            fate.kind = FateKind::lost;
            fate.warnings.emplace_back(
                WarningCode::lost_rows,
                concat("the older windows of ", view.name, " lose the values of ", join_with(names, ", "),
                       ", because no new column has the same expression or name"));
        }
        return fate;
    }

    const catalog::CatalogSnapshot& present_;
    const apply::FindPast& past_of_;
};

}  // namespace

const char* RowFate::word() const {
    switch (kind) {
        case Kind::kept:
            return "kept";
        case Kind::same:
            return "same";
        case Kind::may_differ:
            return "may_differ";
        case Kind::lost:
            return "lost";
        case Kind::none:
            break;
    }
    return "";
}

bool needs_pasts(const sql::Statement& statement) {
    const auto* create = std::get_if<sql::CreateView>(&statement);
    return (create != nullptr && create->or_replace) || std::holds_alternative<sql::RebuildView>(statement) ||
           std::holds_alternative<sql::AlterView>(statement);
}

Result<RowFate> row_fate(const catalog::CatalogSnapshot& present, const apply::FindPast& past_of,
                         const sql::Statement& statement) {
    return std::visit(FateFinder(present, past_of), statement);
}

}  // namespace weir::statement
