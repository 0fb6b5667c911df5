// The row commit: one SQLite transaction with view rows, late rows, log ends, counters and the applied index.
#include "apply/applier.h"
#include "apply/detail/state.h"
#include "apply/disk_space.h"
#include "apply/erasing/rewrites.h"
#include "apply/erasing/upkeep.h"
#include "apply/flows/build.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/format_rules.h"
#include "definitions/tables.h"
#include "durable/field_sampler.h"
#include "os/thread.h"
#include "record/overflows.h"
#include "store/flow_format.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

using store::Value;

constexpr unsigned rows_a_turn = 32;                            // some 100 us
constexpr std::size_t waiting_row_bytes_max = 4 * limits::mib;  // of all views
constexpr std::int64_t shares_last_ms = 15'000;

Value null_unless(bool has_value, std::integral auto integer) {
    return has_value ? Value::of(static_cast<std::int64_t>(integer)) : Value::null();
}

bool is_fixed_by_key(const stream::AggregationPlan& plan, std::size_t slot) {
    if (slot >= plan.keys.size()) return false;
    return plan.session_gap_ms == 0 || plan.keys[slot].kind != stream::GroupTerm::Kind::window_end;
}

// Writes its rows of _costs and _row_views.
Status write_row_view(store::Database& database, ObjectId id, RowFlow& rows) {
    if (const RowFlow::Cost cost = rows.take_cost(); cost.changes > 0)
        TRY(database.run(
            "INSERT INTO _costs VALUES (?1, ?2, ?3) ON CONFLICT DO UPDATE SET changes = changes + ?2, rows = rows + ?3",
            id.packed(), cost.changes, cost.rows));
    const sql::RowRollup* const rollup = rows.rollup();
    if (!rows.reads_clock() && rollup == nullptr) return {};
    const RowFlow::Progress& progress = rows.progress();
    return database.run("INSERT OR REPLACE INTO _row_views VALUES (?1, ?2, ?3, ?4, ?5)", id.packed(),
                        null_unless(rows.reads_clock(), progress.clock_ms),
                        null_unless(rollup != nullptr, rollup != nullptr ? rollup->part : 0),
                        null_unless(progress.kept_from_ms != INT64_MIN, progress.kept_from_ms),
                        progress.has_expired_rows ? 1 : 0);
}

}  // namespace

Status Applier::commit_rows(bool durable) {
    const store::FlowFormatScope limits_of(present_.format);
    TRY(flush_logs());
    // SQLite may hold this index from before a restart, and not durably: a checkpoint must sync it all the same.
    // A replay that has written the rows of tables again can commit them here too.
    const bool is_open = database_->in_transaction();
    const bool writes =
        writes_rows() || ((rewrites_->take_news() || durable || is_open) && applied() == database_->index_at_start());
    if (writes && (unsettled_ || durable || is_open || database_->has_waiting_writes())) {
        if (Status written = write_rows(); !written) {
            database_->rollback();
            return written;
        }
        TRY(database_->commit(applied(), last_append_ms() == INT64_MIN ? 0 : last_append_ms(), durable));
        if (!durable) TRY(database_->upgrade_file(present_.format));
        counters_.row_commits.fetch_add(1, std::memory_order_relaxed);
        visible_ = applied().value;
    } else if (!writes) {
        // Replay below SQLite's index: it has these rows. Nothing of this is news to readers, and nobody reads before
        // recovered_ anyway.
        for (auto* stream : touched_) {
            stream->touched = false;
            stream->touched_partitions.clear();
            for (auto* view : stream->views) {
                if (!view->build) view->discard_dirty_rows();
            }
            if (stream->flow != nullptr) stream->flow->discard_dirty_rows();
        }
        touched_.clear();
        visible_ = applied().value;
    }
    CHECK(visible() == applied());  // what is answered below must be readable
    unsettled_ = false;
    unwritten_bytes_ = 0;
    const Unwritten rest = unwritten();
    disk_space_->on_rows_written(rest.state_bytes);
    tell_owed_disk_space(rest);  // before admission hears of the commit, and drops its own estimate for these entries
    for (const record::Omission why : record::all_omissions)
        counters_.omissions.at(static_cast<std::size_t>(why))
            .store(flows_->omissions.total(why), std::memory_order_relaxed);
    if (definitions_changed_ && recovered_) publish_definitions();
    for (auto& [index, list] : std::exchange(answers_, {})) {
        for (auto& [done, status] : list)
            done(index, std::move(status));
    }
    if (recovered_) {
        outputs_.applied(applied());
        changes_.tell(applied());
    }
    return {};
}

bool Applier::writes_rows() const {
    return applied() > database_->index_at_start() || recovered_;
}

void Applier::write_later(RowWrite change) {
    if (change && writes_rows()) database_->write_later(std::move(change));
}

void Applier::exec_later(std::string sql) {
    write_later([text = std::move(sql)](store::Database& database) { return database.exec(text); });
}

Status Applier::write_rows() {
    TRY(spill_late());
    for (auto* stream : touched_) {
        TRY(write_stream_rows(*stream));
        changes_.stream(stream->def->id);
        tell_needs(*stream);
    }
    touched_.clear();
    TRY(fields_->write(database_->connection()));
    TRY(staging_.write_rows(database_->connection(), options_.shard));
    for (auto& [id, view] : views_) {
        if (view->touched || !view->written_limit)
            TRY(view->write_limit_use(database_->connection(), options_.groups_max));
        if (view->touched || view->written_wait_ms < 0) TRY(view->write_wait(database_->connection()));
        if (view->touched) TRY(write_view_rows(*view));
        if (view->table) TRY(view->table->flush());
    }
    TRY(write_waiting_rows());
    costs_.publish();  // before admission hears of this commit
    return write_shares();
}

// Each row has an expiry time, because an idle node commits nothing and so cannot remove outdated rows.
Status Applier::write_shares() {
    const std::optional<FlowCosts::Shares> by_flow = costs_.take_shares();
    if (!by_flow) return {};
    TRY(database_->exec("DELETE FROM _shares"));
    for (const auto& [flow, share] : *by_flow)
        TRY(database_->run("INSERT INTO _shares VALUES (?1, ?2, ?3)", flow.packed(), share,
                           clock_.wall_ms() + shares_last_ms));
    return {};
}

// Late rows into the open transaction. They are seen with the row commit that closes it, like everything else.
Status Applier::spill_late() {
    TRY(database_->begin());
    for (const auto& row : late_) {
        auto& view = *row.view;
        if (!view.put_late) {
            view.put_late = TRY(database_->prepare("INSERT OR REPLACE INTO " + store::quote_name(late_table(view.id)) +
                                                   " VALUES (?1, ?2, ?3, ?4, ?5)"));
        }
        TRY(view.put_late->run(row.partition, row.offset, row.window_start_ms, row.event_time_ms,
                               record::is_utf8(row.raw) ? Value::of(row.raw) : Value::of_blob(row.raw)));
    }
    late_.clear();
    late_bytes_ = 0;
    return {};
}

Status Applier::write_stream_rows(Stream& stream) {
    const auto id = stream.def->id.packed();
    const ViewDatabase::Statements& statements = database_->statements();
    for (const auto p : stream.touched_partitions) {
        auto& log = stream.partition(p);
        const log::ReadBound bound = log::read_bound(log.state());
        TRY(statements.put_ends->run(id, p, log.start_offset(), log.end_offset(),
                                     log.state().segments.empty() ? 0 : bound.last_segment, bound.last_bytes,
                                     log.bytes()));
        const log::RewriteState& rewrites = log.rewrites();
        if (log.state().gaps_below() == 0) continue;
        const std::int64_t gaps =
            stream.gap_counters[p].count(disk_, partition_dir(options_.dir, stream.def->id, p), log.state());
        TRY(statements.put_rewrites->run(id, p, log.state().gaps_below(), gaps, rewrites.waiting.size(),
                                         rewrites.compacted_below, rewrites.expired.offset,
                                         rewrites.expired.index.value));
    }
    const auto lacks_offsets = [](const auto& log) { return log->start_offset() > 0 || log->state().gaps_below() > 0; };
    if (format() >= since::lost_offsets && std::ranges::any_of(stream.partitions, lacks_offsets)) {
        const bool has_deletions = std::ranges::any_of(stream.partitions, [](const auto& log) {
            return log->rewrites().sealed_below > log->rewrites().compacted_below;
        });
        TRY(statements.put_lost_offsets->run(id, std::int64_t{stream.has_expired_events()},
                                             std::int64_t{has_deletions}));
    }
    stream.touched_partitions.clear();
    TRY(statements.put_journal->run(id, Value::of_blob(stream.journal->state().encode())));
    const StreamCounters& counters = stream.counters;
    TRY(statements.put_counters->run(id, counters.stored, counters.duplicate, counters.dead_lettered,
                                     counters.refused));
    if (stream.arrivals.first_ms != INT64_MIN)
        TRY(statements.put_last_event->run(id, std::ranges::max(stream.arrivals.last_ms)));
    if (counters.bad_times > 0) TRY(statements.put_bad_times->run(id, counters.bad_times));
    stream.touched = false;
    return {};
}

// By KEEP, once nothing of them is due any more. After a restart it may say again what the table has done.
Status Applier::remove_old_rows(View& view) {
    const std::int64_t before_ms = view.op->removed_before_ms();
    if (before_ms <= view.rows_removed_before_ms) return {};
    view.rows_removed_before_ms = before_ms;
    const bool watched = changes_.wants(view.id);
    const std::string old_rows = " FROM " + store::quote_name(view_table(view.id)) + " WHERE _k < ?1";
    const std::string key = stream::row_key_from(before_ms);
    const bool are_held = TRY(flows_->hold_rows_before(view, key));
    if (!are_held)
        TRY(database_->run(
            "INSERT OR REPLACE INTO _removed_rows SELECT ?2, _k" + old_rows + " ORDER BY _k DESC LIMIT 1",
            Value::of_blob(key), view.id.packed()));
    const auto remove = TRY(database_->prepare("DELETE" + old_rows + (watched ? " RETURNING _k" : "")));
    remove->bind(1, Value::of_blob(key));
    while (TRY(remove->step()))
        changes_.row(view.id, remove->column(0).text, are_held);
    return {};
}

Status Applier::prepare_row_statements(View& view) {
    if (view.delete_row) return {};
    std::string names = "_k", values = "?1", updates;
    for (std::size_t i = 0; i < view.plan.columns.size(); i++) {
        const std::string column = concat("c", i);
        names += ", " + column;
        values += concat(", ?", i + 2);
        // What a row is grouped by is in _k. Were it set again, SQLite would also write the index by key again.
        if (is_fixed_by_key(view.plan.aggregation, view.plan.columns[i].slot)) continue;
        updates += concat(updates.empty() ? "" : ", ", column, " = excluded.", column);
    }
    const std::string on_conflict = updates.empty() ? "NOTHING" : "UPDATE SET " + updates;
    view.put_row = TRY(database_->prepare(concat("INSERT INTO ", store::quote_name(view_table(view.id)), "(", names,
                                                 ") VALUES (", values, ") ON CONFLICT DO ", on_conflict)));
    view.delete_row =
        TRY(database_->prepare("DELETE FROM " + store::quote_name(view_table(view.id)) + " WHERE _k = ?1"));
    return {};
}

Status Applier::store_row(View& view, std::string_view key, std::span<const Value> columns) {
    TRY(database_->begin());
    TRY(prepare_row_statements(view));
    view.wide_rows.count(key, columns);
    store::Statement& statement = columns.empty() ? *view.delete_row : *view.put_row;
    statement.bind(1, Value::of_blob(key));
    for (std::size_t i = 0; i < columns.size(); i++)
        statement.bind(static_cast<int>(i) + 2, columns[i]);
    TRY(statement.step());
    if (!columns.empty()) counters_.rows.fetch_add(1, std::memory_order_relaxed);
    return {};
}

Status Applier::write_row(View& view, std::string_view key, const std::vector<Value>* row,
                          const std::vector<Value>* before) {
    if (!view.readers.empty()) TRY(flows_->tell_readers(view, key, before, row));
    if (!writes_rows() || (view.table && view.table->stored_rows() != nullptr)) return {};
    if (row == nullptr && TRY(flows_->note_gone_row(view, key))) return {};
    if (changes_.wants(view.id)) changes_.row(view.id, key);
    row_columns_.clear();
    for (std::size_t i = 0; row != nullptr && i < view.plan.columns.size(); i++)
        row_columns_.push_back(row->at(view.plan.columns[i].slot));
    // Any other view gives its rows only when they are to be written, each once and in order.
    const std::size_t waiting = view.waiting_rows.bytes();
    if (view.readers.empty() && !view.rows && waiting == 0) return store_row(view, key, row_columns_);
    view.waiting_rows.add(key, row_columns_);
    waiting_row_bytes_ += view.waiting_rows.bytes() - waiting;
    return waiting_row_bytes_ < waiting_row_bytes_max ? Status() : write_waiting_rows();
}

Status Applier::write_waiting_rows() {
    if (std::exchange(waiting_row_bytes_, 0) == 0) return {};
    os::Pauses pauses(rows_a_turn);
    for (const auto& entry : views_) {
        if (entry.second->waiting_rows.bytes() == 0) continue;
        const FlowCosts::Scope timing(costs_, entry.second->account());
        TRY(entry.second->waiting_rows.take([&](std::string_view key, std::span<const Value> columns) {
            pauses.step();
            return store_row(*entry.second, key, columns);
        }));
    }
    return {};
}

Status Applier::write_dirty_rows(View& view) {
    TRY(take_dirty_rows(view));
    if (view.table) TRY(view.table->flush());
    return write_waiting_rows();
}

// A row view has none: it gives each row at once.
Status Applier::take_dirty_rows(View& view) {
    const record::OverflowScope counting(view.overflow_count(writes_rows()));
    os::Pauses pauses(rows_a_turn);
    const auto on_row = [&](std::string_view key, const std::vector<Value>& row) {
        pauses.step();
        return write_row(view, key, &row);
    };
    const auto on_gone = [&](std::string_view key) {
        pauses.step();
        return write_row(view, key, nullptr);
    };
    const auto on_change = [&](std::string_view key, const std::vector<Value>* before, const std::vector<Value>* row) {
        pauses.step();
        return write_row(view, key, row, before);
    };
    if (view.op) TRY(view.op->take_dirty_rows(on_row, on_gone));
    if (view.table) TRY(view.table->take_dirty_rows(on_change));
    return flows_->drain_readers(view);
}

// Of all flows but views without a join.
Status Applier::write_flow_counts(View& view) {
    const FlowCounts& counts = view.history.counts;
    const ViewDatabase::Statements& statements = database_->statements();
    TRY(statements.put_unmatched->run(view.id.packed(), counts.unmatched));
    if (view.rows) TRY(write_row_view(database_->connection(), view.id, *view.rows));
    if (view.rows)
        return statements.put_view->run(view.id.packed(), Value::null(), counts.seen, counts.filtered,
                                        counts.seen - counts.filtered, 0, view.rows->state().items());
    if (view.output == nullptr) return {};
    const std::uint64_t late = view.waiting ? view.waiting->counts().late : 0;
    return statements.put_view->run(view.id.packed(), view.table ? view.table->rows() : view.output->counters.stored,
                                    counts.seen, counts.filtered, counts.seen - counts.filtered - late, late,
                                    view.waiting ? view.waiting->waiting() : 0);
}

Status Applier::write_view_rows(View& view) {
    const FlowCosts::Scope timing(costs_, view.account());
    const std::uint64_t id = view.id.packed();
    const ViewDatabase::Statements& statements = database_->statements();
    view.touched = false;
    if (options_.measures_sizes) upkeep_->note_written(view.id);
    (void)database_->connection().take_cache_misses();  // those of other work
    if ((view.op && view.op->has_dirty_rows()) || (view.table && view.table->has_dirty_rows()))
        TRY(take_dirty_rows(view));
    TRY(write_waiting_rows());
    costs_.note_cache_misses(view.account().cause, database_->connection().take_cache_misses());
    if (!view.is_plain_view()) TRY(write_flow_counts(view));
    TRY(flows_->write_unknown_zones(view));
    TRY(flows_->write_omissions(view));
    if (view.overflows.decimals > 0)
        TRY(database_->run("INSERT INTO _overflows VALUES (?1, ?2) ON CONFLICT DO UPDATE SET results = results + ?2",
                           id, std::exchange(view.overflows.decimals, 0)));
    for (std::size_t i = 0; view.stateful() && i < view.inputs.size(); i++) {
        const stream::InputWatermarks& marks = view.stateful()->watermarks(i);
        const Stream& input = *view.inputs[i];
        const auto& partitions = marks.partitions();
        for (std::size_t p = 0; p < partitions.size(); p++) {
            const auto partition = static_cast<PartitionNo>(p);
            const std::int64_t watermark_ms = marks.watermark_ms(partition);
            TRY(statements.put_watermark->run(
                id, i * right_partitions_from + p, null_unless(watermark_ms != INT64_MIN, watermark_ms),
                null_unless(partitions[p].any, partitions[p].max_event_time_ms),
                idle_from_ms(input.arrivals, partition, input.def->schema.idle_after_ms)));
        }
    }
    if (view.op) {
        flows_->note_overlong_texts(view);
        if (TRY(flows_->overlong_texts.write(database_->connection(), view.id, view.op->removed_before_ms())))
            tell_view(view);
        TRY(remove_old_rows(view));
        const auto counts = view.op->counts().without_retries(view.history.counts.retried);
        TRY(statements.put_view->run(id, null_unless(view.plan.row_per_group, view.op->groups_created()), counts.seen,
                                     counts.filtered, counts.windowed, counts.late, view.op->open_groups()));
        TRY(view.op->take_changed_windows([&](std::int64_t start_ms, std::uint64_t groups) {
            if (groups == 0) return statements.delete_window->run(id, start_ms);
            return statements.put_window->run(id, start_ms, view.plan.aggregation.windows.end_ms(start_ms), groups);
        }));
    }
    if (!std::exchange(view.state_changed, false)) return {};
    return database_->run("UPDATE _objects SET state = ?2, progress = ?3 WHERE id = ?1", id, view.state.text(),
                          view.build ? view.build->progress() : 1.0);
}

Result<std::string> Applier::digest() {
    while (recovered_ && TRY(flows_->migrate_slice())) {  // each replica migrates at its own pace
    }
    TRY(commit_rows(false));
    std::string all;
    auto add_table = [&](const std::string& sql, const std::string& instead = {}) -> Status {
        auto rows = TRY(database_->prepare(instead.empty() ? sql : instead));
        all += sql + "\n";
        while (TRY(rows->step())) {
            for (int c = 0; c < rows->columns(); c++) {
                const auto value = rows->column(c);
                all += concat(static_cast<int>(value.type), ":", value.integer, ":", std::to_string(value.real), ":",
                              value.text, "|");
            }
            all += "\n";
        }
        return {};
    };
    TRY(add_table("SELECT idx, append_time FROM _applied"));
    // A view that is being built stands where this replica's build is: it counts from the entry "view live" on.
    TRY(add_table("SELECT id, kind, name, stream, version, statement, created_at, state FROM _objects ORDER BY id"));
    const std::string built = " NOT IN (SELECT id FROM _objects WHERE state = 'building') ";
    TRY(add_table("SELECT * FROM _ends WHERE stream" + built + "ORDER BY stream, partition"));
    TRY(add_table("SELECT * FROM _journals WHERE stream" + built + "ORDER BY stream"));
    TRY(add_table("SELECT * FROM _counters WHERE stream" + built + "ORDER BY stream"));
    TRY(add_table("SELECT * FROM _flows WHERE id" + built + "ORDER BY id"));
    TRY(add_table("SELECT * FROM _sources ORDER BY flow, source"));
    TRY(add_table("SELECT * FROM _bad_times ORDER BY stream"));
    TRY(add_table("SELECT * FROM _queries ORDER BY name"));
    TRY(add_table("SELECT * FROM _catalog_objects ORDER BY kind, name"));
    for (const char* table : {"_groups", "_group_members", "_group_owners", "_group_offsets", "_transactions",
                              "_transaction_offsets", "_staged", "_consumer_members"})
        TRY(add_table(concat("SELECT * FROM ", table, " ORDER BY 1, 2, 3")));
    TRY(add_table("SELECT * FROM _consumer_groups ORDER BY name"));
    TRY(add_table("SELECT * FROM _resent ORDER BY stream, id"));
    TRY(add_table("SELECT * FROM _changes ORDER BY stream, number"));
    for (const char* table : {"_audit", "_usage", "_activity_writers"})
        TRY(add_table(concat("SELECT * FROM ", table, " ORDER BY 1, 2")));
    TRY(add_table("SELECT * FROM _view_windows ORDER BY view"));
    const std::string live = " WHERE view IN (SELECT id FROM _objects WHERE state <> 'building') ";
    TRY(add_table("SELECT * FROM _views" + live + "ORDER BY view"));
    TRY(add_table("SELECT * FROM _row_views" + live + "ORDER BY view"));
    TRY(add_table("SELECT * FROM _watermarks" + live + "ORDER BY view, partition"));
    TRY(add_table("SELECT * FROM _windows" + live + "ORDER BY view, window_start"));
    for (const auto& [id, view] : views_) {
        if (view->build) continue;
        for (PartitionNo p = dead_letter_partition; view->deriver && p < view->output->def->schema.partitions; p++) {
            const auto batches =
                TRY(log::PartitionReader::open(disk_, partition_dir(options_.dir, id, p),
                                               log::read_bound(view->output->partition(p).state()), {}, true));
            std::uint32_t crc = 0;
            while (const auto batch = TRY(batches->next()))
                crc = crc32c(crc, *batch);
            all += concat("segments of ", view->name, ": ", crc, "\n");
        }
        if (view->stateful())
            TRY(add_table("SELECT * FROM " + store::quote_name(late_table(id)) + " ORDER BY 1, 2, 3"));
        if (view->kind == FlowKind::stream) continue;
        const std::string ordered = TRY(ordered_rows_sql(database_->connection(), view_table(id)));
        TRY(add_table("SELECT * FROM " + store::quote_name(view_table(id)) + " ORDER BY _k", ordered));
    }
    return all;
}

}  // namespace weir::apply
