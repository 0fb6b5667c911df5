// What there is and what it means: the catalog's entries, and the definitions that follow from them.
#include "apply/applier.h"
#include "apply/detail/state.h"
#include "apply/erasing/purge.h"
#include "apply/flows/build.h"
#include "apply/ids/dedup_ids.h"
#include "base/format_rules.h"
#include "base/limits.h"
#include "base/reason.h"
#include "binder/tokens.h"
#include "definitions/registry.h"
#include "definitions/sink_holds.h"
#include "definitions/tables.h"
#include "durable/field_sampler.h"
#include "planner/new_flows.h"
#include "planner/refresh.h"
#include "planner/replace_view.h"
#include "record/time.h"
#include "sql/alter_columns.h"
#include "sql/stream_statements.h"
#include "sql/topic.h"
#include "sql/view_statements.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace weir::apply {
namespace {

// A view that takes the place of one: from this entry on the name is its own.
bool is_replacement(const log::CatalogPut& put) {
    if (put.kind != log::ObjectKind::view) return false;
    const auto view = sql::parse_as<sql::CreateView>(put.statement);
    return view && view.value().or_replace;
}

// Returns the stream that a new view belongs to. If it reads a view, that may have been replaced by one over another
// stream since the entry was proposed. The proposed stream could then be dropped, and recovery would miss it.
record::StreamPtr current_root(const Definitions& present, const sql::CreateView& create, record::StreamPtr proposed) {
    const record::StreamPtr source = present.source(create.stream);
    if (present.format < since::replace_under_readers || source == nullptr || !source->view) return proposed;
    record::StreamPtr root = present.root_stream(create.stream);
    return root != nullptr ? root : proposed;
}

// Of a stream or a view, in _objects.
constexpr const char* put_object_row =
    "INSERT OR REPLACE INTO _objects(id, kind, name, stream, version, statement, created_at, state, progress) "
    "VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)";

}  // namespace

void rebucket(std::vector<dedup::RunPtr>& runs, std::int64_t from_ms, std::int64_t to_ms) {
    if (from_ms == to_ms) return;
    for (auto& run : runs)
        run = dedup::in_bucket(run, dedup::rebucketed(run->state().bucket, from_ms, to_ms));
}

Status Applier::change_objects(Result<RowWrite> change) {
    write_later(TRY(std::move(change)));
    if (objects_.take_has_replaced()) purge_->note_stale_state();
    flows_->note_changed_objects();
    definitions_changed_ = true;
    return {};
}

Status Applier::put_catalog(const log::CatalogPut& put, ObjectId id) {
    const CatalogRecord* named = names_.find(put.name);
    if (named == nullptr) TRY(check_new_definition(put));
    if (named != nullptr && (named->kind != put.kind || !is_replacement(put)))
        return name_taken(named->kind, named->name, put.name);
    TRY(names_.check_limits(put));
    names_.put(id, {put.kind, put.name, put.statement, false, put.owner});
    definitions_changed_ = true;
    return {};
}

void Applier::drop_catalog(ObjectId id) {
    // A node that gave up on a CREATE may take its name back after another node has finished it.
    if (!names_.contains(id) || streams_.contains(id) || views_.contains(id)) return;
    names_.drop(id);
    removed_.push_back({object_key('c', id), std::nullopt});
    definitions_changed_ = true;
}

Status Applier::define_stream(const log::DefineStream& define, std::int64_t append_ms, const FlowStart* start) {
    if (const auto it = streams_.find(define.id); it != streams_.end()) return alter_stream(*it->second, define);
    TRY(names_.check_awaited(define.id, define.name));
    const auto create = TRY(stored_stream(define.name, define.statement));
    const record::StreamPtr def = stream_of(define, create, append_ms);
    std::unique_ptr<View> flow = TRY(flows_->prepare(def, create));
    Stream& stream = *TRY(add_stream(def, {}));
    stream.allows_lz4 = format() >= since::lz4_streams;
    // The answers are nobody's to read, and admission has its own beginning of them.
    return define.id.is_null() ? Status() : announce_stream(stream, std::move(flow), define.author, start);
}

Result<Applier::Stream*> Applier::add_stream(const record::StreamPtr& def, const std::vector<std::int64_t>& starts) {
    auto stream = std::make_unique<Stream>();
    stream->def = def;
    stream->dir = stream_dir(options_.dir, def->id);
    // What a crash left of an earlier try is not part of the log.
    TRY(disk_.remove_tree(stream->dir));
    const auto begin_log = [&](PartitionNo p) {
        log::PartitionState state;
        state.start_offset = state.end_offset = starts.empty() ? 0 : starts.at(static_cast<std::size_t>(p) + 1);
        return log::PartitionLog::begin(disk_, partition_dir(options_.dir, def->id, p), state, partition_options(*def));
    };
    for (PartitionNo p = 0; p < def->schema.partitions; p++)
        stream->partitions.push_back(begin_log(p));
    stream->dead = begin_log(dead_letter_partition);
    stream->journal = log::Journal::begin(disk_, stream->dir + "/journal", {}, journal_options(*def));
    stream->arrivals.last_ms.assign(static_cast<std::size_t>(def->schema.partitions), INT64_MIN);
    stream->known.resize(static_cast<std::size_t>(def->schema.partitions));
    for (std::int32_t p = dead_letter_partition; p < def->schema.partitions; p++)
        stream->touched_partitions.insert(p);
    Stream& present = *stream;
    names_.count_definition_bytes(def->statement.size(), 0);
    streams_[def->id] = std::move(stream);
    touch(present);
    return &present;
}

Status Applier::announce_stream(Stream& stream, std::unique_ptr<View> flow, const log::Author& author,
                                const FlowStart* start) {
    const record::StreamPtr def = stream.def;
    names_.mark_defined(def->id);
    write_later([def](store::Database& database) {
        return database.run(put_object_row, def->id.packed(), "stream", def->name, store::Value::null(), def->version,
                            def->statement, def->created_at_ms, FlowState::live().text(), 1);
    });
    record_change(def->id, def->name, author);
    tell_stream(def);
    if (flow) {
        const bool is_built = (flow->first_ms != INT64_MAX || start != nullptr) && Flows::has_events_to_read(*flow);
        View& added = *TRY(flows_->add(std::move(flow), is_built, start != nullptr ? start->after : LogIndex()));
        TRY(flows_->add_stream_rows(added));
        TRY(flows_->adopt_changes(added));
        TRY(flows_->seed(added));
    }
    if (recovered_) outputs_.stream_defined(facts_of(stream, true));
    return {};
}

// Another definition of a stream, from this entry on. Everything that hangs on it changes here, at one place of the
// log.
Status Applier::alter_stream(Stream& stream, const log::DefineStream& sent) {
    log::DefineStream define = sent;
    const record::StreamPtr earlier = stream.def;
    const record::Stream& old = *earlier;
    // CREATE proposed twice, as after a crash; or this very ALTER.
    if (define.version == 1 || (define.version == old.version && define.statement == old.statement)) return {};
    if (define.version != old.version + 1) {
        return make_error(Errc::conflict, "the definition of ", old.name,
                          " was changed concurrently: check it, then repeat the statement if needed");
    }
    auto create = TRY(stored_stream(define.name, define.statement));
    create.schema.registered = TRY(schemas_of_stream(find_in(objects_.snapshot()), old.id));
    if (create.query) create.query->rebuild = define.rebuild;
    if (!define.migrates)
        TRY(sql::check_change(TRY(stored_stream(old.name, old.statement)), create, format() >= since::altered_columns));
    if (create.schema.needs_keys() && !old.schema.needs_keys()) {
        if (const StreamHolds holds = stream_holds(objects_.all()); holds.contains(old.id))
            return make_error(Errc::conflict, old.name, " cannot be compacted, because sink ", holds.at(old.id).sink,
                              " is LOSSLESS and compaction does not wait for it. Drop that sink first");
    }
    const bool has_new_key = sql::has_new_dedup_key(old.schema, create.schema);
    if (has_new_key != (define.key != log::DefineStream::Key::same))
        return make_error(Errc::conflict, "only SET DEDUP KEY changes the key of ", old.name);
    std::vector<std::int64_t> starts, ends;
    for (const auto& partition : stream.partitions) {
        starts.push_back(partition->start_offset());
        ends.push_back(partition->end_offset());
    }
    if (TRY(sql::end_history(create.schema, starts, ends))) {
        define.statement = sql::definition(create);
        TRY(sql::check_length(define.statement, "with the offsets of its earlier DEFAULTs"));
    }
    const record::Schema& schema = create.schema;
    const bool times_change = schema.delay_ms != old.schema.delay_ms ||
                              schema.idle_after_ms != old.schema.idle_after_ms ||
                              schema.trusts_clocks != old.schema.trusts_clocks;
    for (const auto* view : stream.views) {
        // How far its build is differs between replicas.
        if (times_change && view->build)
            return make_error(Errc::building, "view ", view->name,
                              " is being built, and its windows follow CLOCKS, DELAY and IDLE "
                              "AFTER: ALTER them when it is live (SHOW VIEWS)");
    }
    TRY(names_.check_definition_bytes(define.statement.size(), old.statement.size()));
    const record::StreamPtr def = stream_of(define, create, old.created_at_ms);
    TRY(flush_logs());  // segment boundaries depend on the definition in force at append time
    TRY(flows_->alter(stream, def, create, define.readers, define.migrates));
    TRY(add_partitions(stream, *def));
    stream.past_max_future_ms = std::max(stream.past_max_future_ms, old.schema.max_future_ms);
    const std::int64_t old_within_ms = old.schema.dedup_within_ms;
    names_.count_definition_bytes(def->statement.size(), old.statement.size());
    stream.def = def;
    stream.allows_lz4 |= format() >= since::lz4_streams && sql::asks_for_lz4(schema) && !sql::asks_for_lz4(old.schema);
    for (auto& partition : stream.partitions)
        partition->set_options(partition_options(*def));
    stream.dead->set_options(partition_options(*def));
    stream.journal->set_options(journal_options(*def));
    if (has_new_key)
        ids_->change_key(stream, define.key == log::DefineStream::Key::from_now);
    else
        change_within(stream, old_within_ms, schema.dedup_within_ms);
    for (auto* view : stream.views) {
        view->has_one_delay = view->has_one_delay && !times_change;
        view->changed = true;
        view->touched = view->touched || times_change;
        for (std::size_t input = 0; times_change && view->waiting && input < view->inputs.size(); input++) {
            if (view->inputs[input] == &stream) view->waiting->watermarks(input).set_delay(schema.delay_ms);
            flows_->make_due(*view);
        }
        if (view->plan.aggregation.delay_ms == schema.delay_ms) continue;
        view->plan.aggregation.delay_ms = schema.delay_ms;
        if (!view->op) continue;
        view->op->set_delay(schema.delay_ms);
        TRY(flows_->fit(*view));
        if (!view->readers.empty()) flows_->make_due(*view);
    }
    stream.told_due_ms = INT64_MIN;  // ticks may be due at other times
    touch(stream);
    write_later([def](store::Database& database) {
        return database.run("UPDATE _objects SET version = ?2, statement = ?3, name = ?4 WHERE id = ?1",
                            def->id.packed(), def->version, def->statement, def->name);
    });
    record_change(def->id, def->name, define.author);
    tell_stream(def);
    if (recovered_ && outputs_.stream_altered) outputs_.stream_altered(facts_of(stream, false));
    TRY(flows_->restate(define.readers, last_append_ms()));
    TRY(flows_->pass_on_paths(stream, old.schema));
    TRY(flows_->follow_own_columns(stream, old.schema));
    if (stream.flow != nullptr) TRY(flows_->extend_change_streams(*stream.flow));
    return def->schema.last_number > old.schema.last_number ? flows_->extend_topic_tables(stream) : Status();
}

// RENAME TO and SWAP WITH. Files, offsets and ids go by the stream's id, so only names change.
Status Applier::rename_stream(const log::RenameStream& rename, std::int64_t append_ms) {
    const auto first = streams_.find(rename.id), second = streams_.find(rename.other);
    const bool is_swap = !rename.other.is_null();
    if (first == streams_.end() || first->second->def->version != rename.version ||
        (is_swap && (second == streams_.end() || second->second->def->name != rename.name)))
        return Error{Errc::conflict,
                     "the stream was changed concurrently: check it, then repeat the statement if needed"};
    std::vector<log::DefineStream> defines{{rename.id, 0, rename.name, {}, rename.author}};
    if (is_swap) defines.push_back({rename.other, 0, first->second->def->name, {}, rename.author});
    std::size_t bytes = 0;
    for (log::DefineStream& define : defines) {
        const Stream& stream = *streams_.at(define.id);
        const record::Stream& old = *stream.def;
        if (stream.flow != nullptr)
            return make_error(Errc::conflict, old.name,
                              " is a table or a derived stream, and those cannot be renamed. To query it by the new "
                              "name, use CREATE VIEW ",
                              sql::quoted_if_needed(define.name), " AS SELECT * FROM ",
                              sql::quoted_if_needed(old.name));
        std::string readers;
        for (const View* view : stream.views.empty() ? flows_->queriers_of(old.id) : stream.views)
            readers += (readers.empty() ? "" : ", ") + view->name;
        if (!readers.empty())
            return make_error(Errc::conflict, old.name, " is read by ", readers,
                              ": drop what reads it, and create that again afterwards");
        sql::CreateStream create = TRY(stored_stream(old.name, old.statement));
        create.name = define.name;
        define.version = old.version + 1;
        define.statement = sql::definition(std::move(create));
        TRY(sql::check_length(define.statement, "with the new name"));
        bytes += define.statement.size() - std::min(define.statement.size(), old.statement.size());
    }
    TRY(names_.check_definition_bytes(bytes, 0));
    if (const CatalogRecord* taken = names_.find(rename.name); taken == nullptr) {
        TRY(check_new_definition({log::ObjectKind::stream, rename.name, defines[0].statement, rename.claim_epoch}));
    } else if (!is_swap && taken != &names_.at(rename.id)) {
        return name_taken(taken->kind, taken->name, rename.name);
    }
    for (const log::DefineStream& define : defines) {
        present_.streams.erase(names_.at(define.id).name);
        const std::uint64_t id = define.id.packed();
        exec_later(concat("UPDATE _objects SET name = '(", id, ")' WHERE id = ", id));  // names are UNIQUE
    }
    for (const log::DefineStream& define : defines) {
        names_.rename(define.id, define.name, define.statement);
        TRY(alter_stream(*streams_.at(define.id), define));
    }
    for (const log::DefineStream& define : defines)  // the default subject follows the name
        TRY(bind_schemas(*streams_.at(define.id), append_ms));
    return {};
}

// The dedup buckets have another width: everything that counts in them is counted again.
void Applier::change_within(Stream& stream, std::int64_t from_ms, std::int64_t to_ms) {
    if (from_ms == to_ms) return;
    ++stream.buckets_behind;
    rebucket(stream.runs, from_ms, to_ms);
    if (stream.expired_bucket != INT64_MIN)
        stream.expired_bucket = dedup::expired_rebucketed(stream.expired_bucket, from_ms, to_ms);
    for (dedup::NewIds& ids : stream.sealed)
        ids.bucket = dedup::rebucketed(ids.bucket, from_ms, to_ms);
    std::map<std::int64_t, std::vector<dedup::RunEntry>> recent;
    for (auto& [bucket, ids] : stream.recent) {
        auto& into = recent[dedup::rebucketed(bucket, from_ms, to_ms)];
        into.insert(into.end(), ids.begin(), ids.end());
    }
    stream.recent = std::move(recent);
}

Status Applier::define_view(const log::DefineView& define, std::int64_t append_ms, const FlowStart* start) {
    if (views_.contains(define.id)) return {};
    TRY(names_.check_awaited(define.id, define.name));
    const auto it = streams_.find(define.stream);
    sql::CreateView create = TRY(sql::stored_view(define.statement));
    const record::StreamPtr root = create.is_refreshed() || define.stream.is_null()
                                       ? present_.root_stream(create.stream)
                                   : it != streams_.end() ? current_root(present_, create, it->second->def)
                                                          : nullptr;
    if (root == nullptr) return make_error(Errc::not_found, "the stream of view ", define.name, " is gone");
    if (root->id.is_null() && !create.is_refreshed())
        return make_error(Errc::unsupported, create.stream,
                          " comes from no stream or table, so it cannot be the first source of this view");
    FlowPlan plan = TRY(plan_flow(*root, create, flows_->find_by_name()));

    const auto* named = present_.views.find(define.name);
    View* replaced = create.or_replace && named != nullptr ? views_.at(named->value->id).get() : nullptr;
    if (replaced != nullptr && replaced->as_table && replaced->as_table->is_protected && !create.is_protected)
        return make_error(Errc::conflict, define.name, " was protected concurrently: repeat the statement if needed");
    if (create.rebuilds) TRY(Flows::check_rebuild(replaced, create));
    if (replaced != nullptr && replaced->replacement != nullptr && replaced->statement == sql::definition(create)) {
        // Back to the definition that is still running. Its catalog entry goes as that of a dropped view does.
        names_.mark_defined(define.id);
        record_change(root->id, define.name, define.author);
        return drop_view(replaced->replacement->id);
    }
    const bool alters = create.or_replace && create.revision > 0;  // ADD or DROP COLUMN, or kept buckets
    const bool reads_events = alters ? TRY(flows_->date_new_columns(replaced, create, append_ms)) : !create.from_now;
    if (alters) plan = TRY(plan_flow(*root, create, flows_->find_by_name()));
    TRY(replaced != nullptr ? flows_->check_replaceable(*replaced, create, plan) : flows_->check_count());
    if (replaced != nullptr) TRY(flows_->check_erasures_stay(*replaced, create, plan));
    // The catalog has checked this, but another statement may have come in between.
    const bool is_new_rule = format() >= since::chain_rebuilds && start == nullptr;
    if (is_new_rule) TRY(check_totals_stay(present_, create));

    auto view = std::make_unique<View>();
    if (replaced != nullptr && create.keeps_history)
        view->history.kept_before_ms = TRY(flows_->kept_before_ms(*replaced, create));
    if (alters && !create.keeps_history) view->history.kept_before_ms = replaced->history.kept_before_ms;
    if (start != nullptr) view->history.kept_before_ms = flows_->saved_before_ms(create, plan, *start);
    view->id = define.id;
    view->stream = root->id.is_null() ? define.id : root->id;
    view->name = define.name;
    view->statement = sql::definition(create);
    view->created_at_ms = alters ? replaced->created_at_ms : append_ms;
    if (!reads_events) view->first_ms = INT64_MAX;
    TRY(flows_->prepare(*view, std::move(plan)));
    // Over a stream without events there is nothing to build, and every replica sees that at this entry.
    const bool building = (reads_events || start != nullptr) && Flows::has_events_to_read(*view);
    // The old view goes on answering during the build, unless it has no rows to show yet. Without a build it stays only
    // within this entry, to hand over its readers or its rows.
    const bool hands_over =
        replaced != nullptr && (!replaced->readers.empty() || view->history.has_kept_rows() || alters ||
                                view->traits().is_recomputed || !flows_->queriers_of(replaced->id).empty());
    const bool stands_by = (building || hands_over) && replaced != nullptr && !replaced->build &&
                           present_.format >= since::replaced_views_stand_by;
    if (stands_by) {
        if (replaced->replacement != nullptr) TRY(drop_view(replaced->replacement->id));
        replaced->replacement = view.get();
        replaced->replacement_failure.clear();
        view->replaces = replaced;
    } else if (replaced != nullptr) {
        TRY(drop_view(replaced->id));
    }
    View& present = *TRY(flows_->add(std::move(view), building, start != nullptr ? start->after : LogIndex()));
    names_.mark_defined(define.id);
    if (!building && present.op && present.plan.aggregation.always_has_row) {
        present.op->release_rows();
        present.changed = present.touched = true;
    }
    exec_later(concat(Flows::view_rows_ddl(present, create), " ", late_table_ddl(define.id, true)));
    if (const sql::WindowKind window = create.window.kind; window != sql::WindowKind::tumble) {
        exec_later(concat("INSERT OR REPLACE INTO _view_windows VALUES (", define.id.packed(),
                          window == sql::WindowKind::hop       ? ", 'hop')"
                          : window == sql::WindowKind::session ? ", 'session')"
                                                               : ", NULL)"));
    }
    // By value: the view may be dropped again before the next row commit.
    write_later([define, stream = present.stream, statement = present.statement, created_at_ms = present.created_at_ms,
                 building, stands_by](store::Database& database) {
        return database.run(put_object_row, define.id.packed(), stands_by ? "replacement" : "view",
                            stands_by ? replacement_name(define.name) : define.name, stream.packed(), 1, statement,
                            created_at_ms, (building ? FlowState::building() : FlowState::live()).text(),
                            building ? 0.0 : 1.0);
    });
    record_change(root->id, define.name, define.author);
    tell_view(present);
    TRY(is_new_rule && !create.from_retained && replaced == nullptr ? flows_->seed_new_view(present)
                                                                    : flows_->seed(present));
    if (present.type == FlowType::refreshed_view) return flows_->ask_for_first_run(present);
    return stands_by && !building ? finish_replacement(present) : Status();
}

// At its entry "view live" a replacement takes the name, unless its build has stopped, or another change since its
// statement is in the way. No statement waits for this entry, so the catalog entry of the view that goes is removed
// here too.
Status Applier::finish_replacement(View& view) {
    View& old = *view.replaces;
    const sql::CreateView create = TRY(sql::stored_view(view.statement));
    const Status carried = view.plan.revision > 0
                               ? flows_->check_carried(old, TRY(flows_->plan_again(view)), Flows::keeps_buckets(view))
                           : format() >= since::chain_rebuilds ? check_totals_stay(present_, create)
                                                               : Status();
    const bool has_all_events = missed_events(present_, *present_.flow(old.name), create, flows_->find_past()).empty();
    const Result<std::vector<log::Restated>> readers =
        view.state.is_stopped() ? Error{Errc::conflict, view.state.text()}
        : !carried              ? carried.error()
        : old.readers.empty() && flows_->queriers_of(old.id).empty()
            ? Result<std::vector<log::Restated>>(std::vector<log::Restated>())
            : check_replacement(present_, *present_.flow(old.name), create);
    const ObjectId gone = readers ? old.id : view.id;
    if (readers) {
        old.replacement = view.replaces = nullptr;
        tell_view(view);
        const std::int64_t kept_before_ms = view.plan.revision > 0 ? INT64_MAX : view.history.kept_before_ms;
        TRY(flows_->hand_over(old, view, readers.value()));
        TRY(flows_->pass_held_rows(old, view, kept_before_ms));
        if (kept_before_ms != INT64_MIN) TRY(flows_->inherit_erasures(old, view));
        if (view.plan.revision > 0 || view.history.has_kept_rows()) TRY(flows_->inherit_misfits(old, view));
    } else {
        old.replacement_failure =
            concat("the new definition of ", old.name, view.stopped() ? " " : " was refused: ", readers.error().detail,
                   ". The old view stays");
        record_change(old.stream, old.name, {"", "-- " + old.replacement_failure});
    }
    TRY(drop_view(gone));
    drop_catalog(gone);
    if (!readers) return {};
    exec_later(concat("UPDATE _objects SET kind = 'view', name = ", store::quote_text(view.name),
                      " WHERE id = ", view.id.packed()));
    return format() >= since::chain_rebuilds ? flows_->pass_to_rollups(view, has_all_events) : Status();
}

Status Applier::check_unread(const View& view) const {
    const std::vector<View*> readers = view.readers.empty() ? flows_->queriers_of(view.id) : view.readers;
    if (readers.empty()) return {};
    return with_reason(Reason::has_dependents,
                       make_error(Errc::conflict, view.name, " is read by ", readers[0]->name,
                                  readers.size() > 1 ? " and others" : "", ": drop its readers first, or add CASCADE"));
}

Status Applier::drop_view(ObjectId id) {
    for (auto queriers = flows_->queriers_of(id); !queriers.empty(); queriers = flows_->queriers_of(id))
        TRY(drop_view(queriers.back()->id));
    const auto it = views_.find(id);
    if (it == views_.end()) return {};
    View& view = *it->second;
    while (!view.readers.empty())  // as deep as a chain is long
        TRY(drop_stream(view.readers.back()->id, true));
    if (view.replacement != nullptr) TRY(drop_view(view.replacement->id));
    if (view.replaces != nullptr) {
        view.replaces->replacement = nullptr;
        tell_view(*view.replaces);
    }
    purge_->note_removed(id);
    if (const ObjectName state = RefreshState::name_of(id); view.type == FlowType::refreshed_view)
        TRY(change_objects(objects_.drop({state.first, state.second})));
    flows_->remove(view);
    std::erase_if(late_, [&](const auto& row) { return row.view == &view; });
    removed_.push_back({object_key('v', id), std::nullopt});
    removed_.push_back({object_key('o', id), std::nullopt, true});  // its state
    const auto drop_later = [this](const std::string& table) {
        write_later([this, table](store::Database&) { return database_->drop_table(table); });
    };
    drop_later(late_table(id));
    drop_later(saved_rows_table(id));
    drop_later(held_table(id));
    if (view.table && view.table->stored_rows() != nullptr) {
        TRY(view.table->stored_rows()->drop());
        if (format() >= since::storage_upkeep) checkpoints_.want();  // its disk space is freed after that
    } else {
        view.wide_rows.reset(*database_, view_table(id));
        drop_later(view_table(id));
    }
    std::string removal = concat("DELETE FROM _sizes WHERE view = ", id.packed());
    for (const char* rows :
         {"_objects WHERE id", "_views WHERE view", "_watermarks WHERE view", "_windows WHERE view",
          "_view_windows WHERE view", "_erased_rows WHERE view", "_removed_rows WHERE view", "_flows WHERE id",
          "_overflows WHERE view", "_sources WHERE flow", "_row_views WHERE view", "_costs WHERE view",
          "_overlong_texts WHERE view", "_limits WHERE view", "_waits WHERE view", "_unknown_zones WHERE view",
          "_omissions WHERE view", "_omitted_events WHERE view", "_held_rows WHERE view"})
        append_all(removal, "; DELETE FROM ", rows, " = ", id.packed());
    exec_later(std::move(removal));
    flows_->overlong_texts.forget(id);
    flows_->omissions.forget(id);
    flows_->held_rows.forget(id);
    flows_->unknown_zones.erase(id.packed());
    tell_gone(id, view.name);
    views_.erase(id);
    flows_->count_builds();
    return {};
}

Status Applier::drop_stream(ObjectId id, bool with_views) {
    const auto it = streams_.find(id);
    if (it == streams_.end()) return with_views ? drop_view(id) : Status();  // DROP VIEW ... CASCADE
    Stream& stream = *it->second;
    const std::vector<View*> followers = stream.flow != nullptr ? stream.flow->readers : std::vector<View*>();
    const std::vector<View*> queriers = flows_->queriers_of(id);
    std::vector<std::string> names;
    bool are_all_views = true;
    for (const auto* readers :
         {&std::as_const(stream.views), &std::as_const(stream.joined_by), &followers, &queriers}) {
        for (const View* view : *readers) {
            are_all_views = are_all_views && view->output == nullptr;
            if (std::ranges::count(names, view->name) == 0) names.push_back(view->name);  // a replacement has it too
        }
    }
    if (!names.empty() && !with_views) {
        return with_reason(Reason::has_dependents,
                           Error{Errc::conflict, sql::depends_text(stream.def->name, std::move(names),
                                                                   stream.def->is_table(), are_all_views)});
    }
    for (const auto* readers : {&stream.views, &stream.joined_by}) {
        while (!readers->empty())  // as deep as a chain is long
            TRY(drop_stream(readers->back()->id, true));
    }
    TRY(drop_view(id));  // its own flow, and the views that query it
    TRY(flush_logs());
    removed_.push_back({object_key('s', id), std::nullopt});
    producers_.forget(id);
    fields_->forget(id);
    costs_.forget(id);
    if (const ObjectName binding = StreamBinding::name_of(id); objects_.all().contains(binding))
        TRY(change_objects(objects_.drop({binding.first, binding.second})));
    std::string removal = concat("DELETE FROM _objects WHERE id = ", id.packed());
    for (const char* table :
         {"_ends", "_rewrites", "_lost_offsets", "_journals", "_known_ids", "_counters", "_bad_times", "_last_events",
          "_resent", "_changes", "_fields", "_disk_cuts", "_cut_times"})
        append_all(removal, "; DELETE FROM ", table, " WHERE stream = ", id.packed());
    exec_later(std::move(removal));
    std::erase(touched_, &stream);
    ids_->drop_stream(stream);
    unlink_later({stream.dir}, true);
    purge_->note_removed_rows();  // drop_view() has noted the state of its flows
    tell_gone(id, stream.def->name);
    names_.count_definition_bytes(0, it->second->def->statement.size());
    streams_.erase(it);
    if (recovered_) outputs_.stream_dropped(id);
    return {};
}

void Applier::record_change(ObjectId stream, const std::string& object, const log::Author& author) {
    if (author.text.empty() || stream.is_null()) return;
    write_later([id = stream.packed(), object, author,
                 time_ms = last_append_ms()](store::Database& database) -> Status {
        const std::string last = concat("(SELECT coalesce(max(number), 0) FROM _changes WHERE stream = ", id, ")");
        TRY(database.run(concat("INSERT INTO _changes VALUES (", id, ", ", last, " + 1, ?1, nullif(?2, ''), ?3, ?4)"),
                         time_ms, author.key, object, author.text));
        return database.exec(
            concat("DELETE FROM _changes WHERE stream = ", id, " AND number <= ", last, " - ", changes_kept));
    });
}

void Applier::tell_stream(const record::StreamPtr& stream) {
    present_.streams.put(stream->name, stream);
    names_.set_loose(stream->id, false);
    definitions_changed_ = true;
}

void Applier::tell_view(const View& view) {
    const View& named = view.replaces != nullptr ? *view.replaces : view;
    ViewDefinition told{named.id, named.name, named.stream, named.statement, named.state};
    if (named.replacement != nullptr) {
        told.replacement = named.replacement->id;
        told.replacement_statement = named.replacement->statement;
    }
    told.replacement_failure = named.replacement_failure;
    told.kind = named.kind;
    told.type = named.type;
    told.sources = named.source_ids();
    told.as_table = named.as_table;
    told.created_at_ms = named.created_at_ms;
    told.kept_before_ms = named.history.kept_before_ms;
    told.has_purged_results = named.history.has_purged_results() && !named.is_rollup();
    told.has_row_per_group = named.op && named.plan.row_per_group;
    told.wrong_results = named.wrong_results;
    const std::string alter =
        concat("ALTER ", named.kind == FlowKind::view ? "MATERIALIZED VIEW" : upper_ascii(flow_kind_name(named.kind)),
               " ", sql::quoted_if_needed(named.name));
    for (std::string& why : flows_->omissions.warnings(named.id, alter, named.unmatched != nullptr))
        told.wrong_results.push_back(std::move(why));
    if (const auto run = named.type == FlowType::refreshed_view ? RefreshState::of(objects_.all(), named.id).inherited
                                                                : log::Refresh::Fault();
        run.health == 0 && !run.why.empty())
        told.wrong_results.push_back("at its last refresh, " + run.why);
    if (const auto zone = flows_->unknown_zones.find(named.id.packed()); zone != flows_->unknown_zones.end())
        told.wrong_results.push_back(
            concat("it has computed NULL for an unknown time zone, last in the hour from ",
                   record::format_rfc3339(zone->second), ". Correct the zone's name, then ",
                   named.kind == FlowKind::view ? "REBUILD the view" : "create the flow again"));
    if (const auto since_ms = flows_->overlong_texts.since_ms(named.id); since_ms && !named.build)
        told.oversized.push_back({"", *since_ms, true});
    if (named.rows && !named.build) {
        const std::int64_t since_ms = named.rows->oversized().summary().since_ms;
        const auto columns = named.rows->oversized_columns();
        if (!columns) told.oversized.push_back({"", since_ms});
        for (std::size_t c = 0; columns && c < named.plan.columns.size(); c++)
            if (columns->contains(c)) told.oversized.push_back({named.plan.columns[c].name, since_ms});
    }
    present_.views.put(named.name, std::make_shared<ViewDefinition>(std::move(told)));
    names_.set_loose(view.id, false);
    definitions_changed_ = true;
}

// Its name may be another's already.
void Applier::tell_gone(ObjectId id, const std::string& name) {
    if (const auto* stream = present_.streams.find(name); stream != nullptr && stream->value->id == id)
        present_.streams.erase(name);
    if (const auto* view = present_.views.find(name); view != nullptr && view->value->id == id)
        present_.views.erase(name);
    names_.set_loose(id, true);
    definitions_changed_ = true;
}

void Applier::publish_definitions() {
    auto definitions = std::make_shared<Definitions>(present_);
    definitions->index = applied();
    definitions->objects = objects_.snapshot();
    definitions->loose = names_.loose();
    definitions_changed_ = false;
    outputs_.definitions(std::move(definitions));
}

}  // namespace weir::apply
