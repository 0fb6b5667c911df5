// Flows that follow the rows of tables and views: the part of Applier::Flows that gives them those rows.
//
// A table or view tells its readers of its changed rows in each entry, and not only at a row commit, whose timing
// differs between nodes. The readers keep what they need of each row. A table also tells the old row, and each
// change only once, so a row view needs no copy of it, not even for a join on its key. One without readers pays
// nothing.
//
// A new reader begins with the rows that view.db has, because those of closed windows are nowhere else. After a crash,
// view.db may be ahead of the entry that created the reader. So that entry copies the rows to a seed table, in its own
// transaction, and a replay reads the copy. It is dropped when a checkpoint has the reader. From format 6 on, a table
// needs no seed, because a start takes its rows back to the checkpoint.
#include "apply/flows/flows.h"
#include "base/format_rules.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "definitions/tables.h"
#include "record/overflows.h"
#include "stream/widened_state.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

// In the state store, behind the prefix of their flow.
constexpr const char* row_flow_letter = "R";
constexpr const char* joined_views_letter = "V";
constexpr const char* changes_letter = "C";
constexpr std::string_view seed_prefix = "seed_";  // then the index of the entry, '_', the reader and the source
constexpr std::uint64_t items_a_key = sql::row_items_per_group;

std::uint64_t stored_bytes_of(std::string_view key, const std::vector<store::Value>& row) {
    std::uint64_t bytes = key.size();
    for (const store::Value& value : row)
        bytes += sizeof value.integer + value.text.size();
    return bytes;
}

}  // namespace

Status Applier::Flows::check_followed(const View& view, const FlowPlan& plan) const {
    for (const record::StreamPtr& followed : plan.followed) {
        const View& source = *self_.views_.at(followed->id);
        if (source.replacement != nullptr)
            return make_error(Errc::building, source.name,
                              " is being replaced: send the statement again when that is done");
        TRY(check_feeder(view, source));
        const auto has_events = [this](const record::StreamPtr& input) {
            return self_.streams_.at(input->id)->arrivals.first_ms != INT64_MIN;
        };
        TRY(check_results(view, source, !plan.rows && std::ranges::any_of(plan.inputs, has_events)));
    }
    return {};
}

Status Applier::Flows::open_follower(View& view, FlowPlan& plan) {
    if (plan.rows) {
        const auto output = [this, &view](std::string_view key, const std::vector<store::Value>* row) -> Status {
            TRY(grow(view, row == nullptr ? 0 : stored_bytes_of(key, *row)));
            if (view.is_skipped) return Error{Errc::too_large, "the disk has no room for its rows"};
            return self_.write_row(view, key, row);
        };
        view.rows = TRY(RowFlow::open(std::move(*plan.rows), timeline_options(view, row_flow_letter), self_.drafts_,
                                      items_a_key * self_.options_.groups_max, output));
        view.timelines.push_back(&view.rows->state());
        view.rows->oversized().is_allowed = [this] { return self_.format() >= since::oversized_rows; };
        view.rows->oversized().allows_join_keys = [this] { return self_.format() >= since::oversized_join_keys; };
        view.rows->look_into_tables([this, &view](const RowFlow::RowQuestion& question, SqlRow& row) {
            return find_told_row(view, question, row);
        });
    } else if (flow_type(view.kind, plan) == FlowType::change_stream) {
        auto changes = TRY(ChangeWriter::open(timeline_options(view, changes_letter), self_.drafts_,
                                              self_.options_.fingerprint_key,
                                              [&view] { return view.output->partition(0).end_offset(); }));
        view.changes = changes.get();
        view.deriver = std::move(changes);
        view.timelines.push_back(&view.changes->state());
    } else if (!plan.followed.empty()) {
        const auto waits_at = [this, &view] {
            return view.build && seeded_ != &view ? std::optional(self_.applied()) : std::nullopt;
        };
        view.joined_views =
            TRY(JoinedViews::open(plan.followed, timeline_options(view, joined_views_letter), self_.drafts_, waits_at));
        const std::vector<stream::Timeline*>& timelines = view.joined_views->timelines();
        view.timelines.insert(view.timelines.end(), timelines.begin(), timelines.end());
    }
    for (const record::StreamPtr& followed : plan.followed)
        view.followed.push_back(self_.views_.at(followed->id).get());
    return {};
}

// A table is ahead of a reader that is being seeded, that is being built, or that has not got all of its dirty rows
// yet.
Result<bool> Applier::Flows::find_told_row(View& reader, const RowFlow::RowQuestion& question, SqlRow& row) {
    Table& table = *self_.views_.at(question.table)->table;
    std::optional<std::string_view> cells;
    if (!question.is_told) {
        if (seeded_ == &reader) return false;
        if (reader.deferred && TRY(reader.deferred->find_before(question.table, question.key, row.values)))
            return !row.values.empty();
        cells = table.old_cells_of(question.key);
    }
    if (!cells) cells = TRY(table.cells_at(question.key));
    if (!cells->empty()) TRY(row.read_cells(table.definition(), *cells));
    return !cells->empty();
}

// Its state must be in the drafts. It can be opened and seeded again afterwards.
Status Applier::Flows::erase_follower(View& view) {
    return stream::erase_state(self_.drafts_,
                               timeline_options(view, view.rows ? row_flow_letter : joined_views_letter).prefix);
}

// `told`: what its Follower answered.
Status Applier::Flows::after_telling(View& reader, Status told) {
    reader.changed = reader.touched = true;
    if (told || told.error().code != Errc::too_large) return told;
    if (reader.is_skipped) return {};
    const std::string& why = told.error().detail;
    const bool has_advice = told.error().reason == Reason::has_advice;
    self_.stop_view(reader, has_advice ? why : why + "; DROP it, and CREATE it with smaller rows");
    return {};
}

// Version 0.4 would not find waiting changes in a checkpoint.
bool Applier::Flows::defers_for(const View& reader) const {
    return reader.deferred && seeded_ != &reader && self_.format() >= since::deferred_changes;
}

Status Applier::Flows::tell_deferred(View& reader) {
    for (const View* source : reader.followed) {
        TRY(reader.deferred->for_each_change(
            source->id, [&](std::string_view key, DeferredRows::Row before, DeferredRows::Row after) {
                return source->table ? reader.rows->change(source->id, key, before, after)
                                     : reader.rows->put(source->id, key, after);
            }));
        const std::string first_key = TRY(reader.deferred->removed_before(source->id));
        if (!first_key.empty()) TRY(reader.rows->remove_before(source->id, first_key));
        TRY(reader.rows->drain());
    }
    return {};
}

Status Applier::Flows::tell_readers(View& source, std::string_view key, const std::vector<store::Value>* before,
                                    const std::vector<store::Value>* row) {
    if (row == nullptr) TRY(tell_expiry(source));
    const auto show = [&source](const std::vector<store::Value>* values, std::vector<store::Value>& shown) {
        if (values == nullptr || source.table) return values;
        shown.reserve(source.plan.columns.size());
        for (const ViewColumn& column : source.plan.columns)
            shown.push_back(as_stored(values->at(column.slot), column.type));
        return &std::as_const(shown);
    };
    std::vector<store::Value> old_values, new_values;
    before = show(before, old_values);
    row = show(row, new_values);
    for (View* reader : source.readers) {
        // The seed of a new reader has these changes already. Which rows are still dirty differs between replicas.
        if (reader->stopped() || ((source.table || reader->changes != nullptr) && reader == seeded_)) continue;
        reader->cause = source.cause;
        const FlowCosts::Scope timing(self_.costs_, reader->account());
        const record::OverflowScope counting(reader->overflow_count(self_.writes_rows()));
        if (defers_for(*reader))
            TRY(after_telling(*reader, reader->deferred->add(source.id, key, before, row)));
        else if (source.table && reader->rows)
            TRY(after_telling(*reader, reader->rows->change(source.id, key, before, row)));
        else
            TRY(after_telling(*reader, reader->follower().put(source.id, key, row)));
    }
    return {};
}

// Their own readers follow when their steps end.
Status Applier::Flows::drain_readers(View& source) {
    const std::int64_t removed_ms = source.op ? source.op->removed_before_ms() : INT64_MIN;
    for (View* reader : source.readers) {
        const record::OverflowScope counting(reader->overflow_count(self_.writes_rows()));
        const FlowCosts::Scope timing(self_.costs_, reader->account());
        make_due(*reader);
        if (!reader->stopped() && removed_ms != INT64_MIN) {
            const std::string key = stream::row_key_from(removed_ms);
            TRY(after_telling(*reader, defers_for(*reader) ? reader->deferred->remove_before(source.id, key)
                                                           : reader->follower().remove_before(source.id, key)));
        }
        if (!reader->stopped()) TRY(after_telling(*reader, reader->follower().drain()));
        if (source.table && reader->rows && reader != seeded_) reader->rows->end_changes();
    }
    return {};
}

// At the end of its step.
Status Applier::Flows::publish(View& source) {
    if (source.readers.empty()) return {};
    const auto dirty_of_readers = [&source] {
        std::uint64_t bytes = 0;
        for (const View* reader : source.readers)
            bytes += reader->dirty_bytes();
        return bytes;
    };
    const std::uint64_t before = dirty_of_readers();
    TRY(self_.take_dirty_rows(source));
    return count_fed(std::max(dirty_of_readers(), before) - before);
}

std::string Applier::Flows::seed_name(const View& view) const {
    return concat(seed_prefix, self_.applied().value, "_", view_table(view.id));
}

Status Applier::Flows::make_seed(const std::string& name, View& source) {
    // A new reader of a view is told of these twice, which changes nothing.
    TRY(self_.write_dirty_rows(source));
    if (self_.writes_rows()) {
        TRY(self_.database_->begin());
        if (source.op) TRY(self_.remove_old_rows(source));
        const std::string rows = TRY(ordered_rows_sql(self_.database_->connection(), view_table(source.id)));
        TRY(self_.database_->exec(concat("CREATE TABLE IF NOT EXISTS ", name, " AS ", rows)));
    }
    seeds_.insert(name);
    self_.checkpoints_.want();
    return {};
}

Status Applier::Flows::read_seed(const std::string& name, const OnSeedRow& on_row) {
    std::string select = "SELECT * FROM " + name;
    if (!name.starts_with(seed_prefix)) select = TRY(ordered_rows_sql(self_.database_->connection(), name));
    const auto rows = TRY(self_.database_->prepare(select));
    std::vector<store::Value> row(static_cast<std::size_t>(rows->columns() - 1));
    while (TRY(rows->step())) {
        for (std::size_t c = 0; c < row.size(); ++c)
            row[c] = rows->column(static_cast<int>(c) + 1);
        TRY(on_row(rows->column(0).text, row));
    }
    return {};
}

// Tells the reader that the source has the rows of the seed, or that it no longer has them.
Status Applier::Flows::tell_seed(View& reader, const View& source, const std::string& name, bool are_gone) {
    return read_seed(name, [&](std::string_view key, const std::vector<store::Value>& row) {
        if (reader.stopped()) return Status();
        return after_telling(reader, reader.follower().put(source.id, key, are_gone ? nullptr : &row));
    });
}

Status Applier::Flows::seed(View& view) {
    if (!view.rows && view.followed.empty()) return {};
    const FlowCosts::Scope timing(self_.costs_, {view.id});
    seeded_ = &view;
    Status seeded = view.rows ? after_telling(view, view.rows->start(view.created_at_ms)) : Status();
    // With the right side of a join first, a left row finds its partner at once and passes the later steps only once.
    std::vector<View*> sources = view.followed;
    if (self_.format() >= since::right_sides_seeded_first) std::ranges::reverse(sources);
    for (View* source : sources) {
        const bool is_stored = source->table && source->table->stored_rows() != nullptr;
        const std::string name = (is_stored ? "" : seed_name(view)) + view_table(source->id);
        if (is_stored) self_.checkpoints_.want();  // or each start would read all rows again
        if (seeded) seeded = is_stored ? self_.write_dirty_rows(*source) : make_seed(name, *source);
        if (seeded) seeded = tell_seed(view, *source, name, false);
        if (seeded && !view.stopped() &&
            (self_.format() >= since::right_sides_seeded_first || source == sources.back()))
            seeded = after_telling(view, view.follower().drain());
    }
    seeded_ = nullptr;
    if (view.rows) view.rows->end_changes();
    make_due(view);
    // The flow exists by now, so a failure cannot be the statement's answer.
    if (seeded || seeded.error().code == Errc::disk_full) return seeded;
    return make_error(Errc::io, "reading the rows for ", view.name, ": ", seeded.error().detail);
}

Status Applier::Flows::find_seeds() {
    const auto names = TRY(self_.database_->prepare("SELECT name FROM sqlite_master WHERE name GLOB 'seed_*'"));
    while (TRY(names->step()))
        seeds_.emplace(names->column(0).text);
    return {};
}

void Applier::Flows::drop_seeds() {
    std::erase_if(seeds_, [this](const std::string& name) {
        const std::string_view rest = std::string_view(name).substr(seed_prefix.size());
        if (number_from<std::uint64_t>(rest.substr(0, rest.find('_'))) > self_.checkpoints_.durable().value)
            return false;
        self_.database_->write_later([this, name](store::Database&) { return self_.database_->drop_table(name); });
        self_.unsettled_ = true;
        return true;
    });
}

Status Applier::Flows::step_rows(View& view, Entry& entry) {
    for (Stream* input : view.inputs) {
        TRY(read(*input, entry, view, false, [&](const stream::PartitionRows& rows, auto) -> Status {
            view.history.counts.seen += rows.rows.size();
            if (view.stopped()) return {};
            const std::uint64_t before = view.dirty_bytes();
            TRY(after_telling(view, view.rows->add_events(input->def->id, rows)));
            return grow(view, std::max(view.dirty_bytes(), before) - before);
        }));
    }
    if (!view.stopped()) TRY(after_telling(view, view.rows->drain()));
    if (!view.stopped() && !view.build) TRY(end_row_entry(view, entry.append_ms));
    const stream::Timeline& state = view.rows->state();
    const std::uint64_t items_max = items_a_key * self_.options_.groups_max;
    const std::uint64_t items = TRY(view.rows->items());
    if (!view.stopped() && (items > items_max || state.bytes() > limits::view_state_bytes_max)) {
        self_.stop_view(view, "it keeps more than " +
                                  (items > items_max ? concat(items_max, " rows and values") : "4 GiB") +
                                  ": DROP it, and CREATE it with WHERE, or over a view with KEEP");
    }
    return count_fed(4096);
}

}  // namespace weir::apply
