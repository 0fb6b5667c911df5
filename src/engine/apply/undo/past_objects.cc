// A dropped object as the steps of an undo, and what its flow will not get back.
#include "apply/detail/state.h"
#include "apply/flows/flows.h"
#include "apply/past_shard.h"
#include "base/text.h"
#include "base/wire.h"
#include "binder/tokens.h"
#include "definitions/customer_access.h"
#include "definitions/customer_rows.h"
#include "definitions/registry.h"
#include "definitions/tables.h"
#include "flow/event_json.h"
#include "flow/row_changes.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::size_t undo_step_bytes = 2 * limits::mib;
constexpr std::size_t undo_step_ids = undo_step_bytes / sizeof(dedup::RunEntry);

std::string change_time_key(std::int64_t time_ms) {
    std::string key;
    WireWriter(key).i64(time_ms);
    return key;
}

std::string encoded_values(const std::vector<store::Value>& values) {
    std::string row;
    for (const store::Value& value : values)
        append_row_value(row, value);
    return row;
}

// Collects rows into steps.
class RowSteps {
  public:
    explicit RowSteps(const PastShard::Send& send) : send_(send) {}

    Status add(std::string_view key, std::string values) {
        bytes_ += key.size() + values.size() + 8;
        step_.rows.push_back({std::string(key), std::move(values)});
        return bytes_ < undo_step_bytes ? Status() : flush();
    }
    Status flush() { return std::exchange(bytes_, 0) == 0 ? Status() : send_(std::exchange(step_, {})); }

  private:
    const PastShard::Send& send_;
    UndoRows step_;
    std::size_t bytes_ = 0;
};

// Collects a stream's batches into steps, in the order of its journal.
class EventSteps {
  public:
    EventSteps(os::Disk& disk, const PastShard::Send& send) : disk_(disk), send_(send) {}

    // Each partition in turn, the dead letters first.
    Status add_partition(const std::string& dir, const log::PartitionState& state) {
        log::ReadBound bound = log::read_bound(state);
        bound.start_offset = state.segments.empty() ? state.end_offset : state.segments.front().base_offset;
        const log::ReadRange range{.from_offset = bound.start_offset, .block_bytes = 64 * limits::kib};
        partitions_.push_back({TRY(log::PartitionReader::open(disk_, dir, bound, range, true)), bound.start_offset});
        return {};
    }

    // Adds the batches up to those that the record names. A rewrite may have joined one with the gap after it.
    Status add(const log::JournalRecord& record) {
        UndoEvents::Entry entry{.record = {.index = {}, .append_time_ms = record.append_time_ms, .batches = {}}};
        for (const log::JournalBatch& place : record.batches) {
            if (place.partition == log::journal_view_mark) continue;
            Partition& partition = partitions_.at(static_cast<std::size_t>(place.partition) + 1);
            while (partition.next_offset < place.base_offset + place.count) {
                const auto bytes = TRY(partition.batches->next());
                if (!bytes) return Error{Errc::corrupt, "a stream of the copy has fewer events than its journal says"};
                const record::BatchView batch = TRY(record::read_batch(*bytes));
                partition.next_offset = batch.next_offset();
                const std::size_t size = record::plain_size(batch);  // apply inflates it
                if (bytes_ + size > undo_step_bytes && bytes_ > 0) {
                    step_.entries.push_back({std::exchange(entry.batches, {}), entry.record});
                    TRY(flush());
                }
                entry.batches.push_back({place.partition, std::string(*bytes)});
                bytes_ += size;
            }
        }
        if (record.index.value != 0) entry.record = record;
        step_.entries.push_back(std::move(entry));
        bytes_ += sizeof(UndoEvents::Entry) + sizeof(log::JournalBatch) * record.batches.size();
        return bytes_ < undo_step_bytes ? Status() : flush();
    }
    Status flush() { return std::exchange(bytes_, 0) == 0 ? Status() : send_(std::exchange(step_, {})); }

  private:
    struct Partition {
        std::unique_ptr<log::PartitionReader> batches;
        std::int64_t next_offset = 0;
    };
    os::Disk& disk_;
    const PastShard::Send& send_;
    std::vector<Partition> partitions_;
    UndoEvents step_;
    std::size_t bytes_ = 0;
};

// Returns the clause that keeps the copy of a flow closed to customers. Without one, it would inherit the access of its
// inputs.
sql::CustomerClause clause_of_flow_copy(const Definitions& past, ObjectId flow) {
    const bool is_concerned = past.objects->contains(CustomerAccess::name_of(flow));
    return {is_concerned ? sql::CustomerClause::Kind::none : sql::CustomerClause::Kind::unsaid};
}

// The same for a copy that has no inputs. Without a clause, every reader could read the customers' rows in it.
sql::CustomerClause clause_of_event_copy(const Definitions& past, const record::Stream& def, bool is_per_customer_now) {
    if (def.schema.columns.empty() || !(is_per_customer_now || has_customer_rows(past, def.name, Shown::rows)))
        return {};
    const std::string column = CustomerAccess::find(*past.objects, def.id).value_or(CustomerAccess()).column;
    return {sql::CustomerClause::Kind::suspended, column.empty() ? def.schema.columns[0].name : column};
}

// Returns a stream's definition as it is wanted.
Result<std::string> wanted_statement(const Definitions& past, const record::Stream& def,
                                     const PastShard::Wanted& wanted) {
    sql::CreateStream create = TRY(stored_stream(def.name, def.statement));
    // No sink is restored, so a stream of answers loses the input that has protected it.
    const bool is_protected_by_sink =
        !create.query && !create.customers.is_said() && has_customer_rows(past, def.name, Shown::rows);
    const bool needs_clause = wanted.name != def.name || wanted.without_flow || is_protected_by_sink;
    if (!needs_clause && wanted.retain_ms <= create.retain_ms) return def.statement;
    create.is_protected = create.is_protected && wanted.name == def.name;
    create.name = wanted.name;
    create.retain_ms = std::max(create.retain_ms, wanted.retain_ms);
    if (wanted.without_flow) create.query.reset();
    // A copy is closed to customers. So are derived events without their flow, because nothing could check them.
    if (needs_clause)
        create.customers = create.query ? clause_of_flow_copy(past, def.id)
                                        : clause_of_event_copy(past, def, wanted.is_per_customer_now);
    return sql::definition(std::move(create));
}

// Returns a table that has these columns after a number, which is its key. A column without a type becomes JSON.
Result<sql::CreateStream> table_for_rows(const std::string& name, const record::Schema& schema, std::size_t width) {
    std::string key = "row_number", columns;
    while (schema.column(key) >= 0)
        key += '_';
    for (std::size_t c = 0; c < width; c++) {
        const record::Column& column = schema.columns[c];
        append_all(columns, sql::quoted_name(column.name), ' ', column.is_untyped ? "JSON" : column.stored_type(),
                   ", ");
    }
    return stored_stream(name, concat("CREATE TABLE ", sql::quoted_name(name), " (", key, " INTEGER, ", columns,
                                      "PRIMARY KEY (", key, "))"));
}

}  // namespace

bool PastShard::is_built_again(ObjectId id) const {
    const auto flow = applier_->views_.find(id);
    if (flow == applier_->views_.end()) return false;
    switch (flow->second->type) {
        case FlowType::aggregation:
        case FlowType::row_view:
        case FlowType::refreshed_view:
        case FlowType::waiting_stream:
            return true;  // only a build brings their state back
        case FlowType::derived_stream:
        case FlowType::change_stream:
        case FlowType::declared_table:
        case FlowType::derived_table:
            break;  // their events and rows are copied
    }
    return false;
}

Result<std::int64_t> PastShard::count_rows(ObjectId id) {
    return TRY(digest_of(id)).count;
}

Status PastShard::send_object(const Wanted& wanted, const Send& send) {
    const auto flow = applier_->views_.find(wanted.id);
    const bool has_rows = flow != applier_->views_.end() && flow->second->kind != FlowKind::stream;
    if (wanted.without_flow && has_rows) return send_rows_as_table(wanted, send);
    return is_built_again(wanted.id) && !wanted.without_flow ? send_flow(wanted, send) : send_stream(wanted, send);
}

Status PastShard::send_stream(const Wanted& wanted, const Send& send) {
    const Applier::Stream& stream = *applier_->streams_.at(wanted.id);
    const record::Stream& def = *stream.def;
    StreamRecord record = applier_->record_of(stream);
    record.statement = TRY(wanted_statement(moment_definitions_, def, wanted));
    record.waiting_ids.clear();
    record.past_runs.clear();
    UndoShow show{def.is_table() ? NameType::table : NameType::stream, record.encode(), {}, moment_};
    TRY(send(
        UndoBegin{def.id, show.stream, def.is_table() ? static_cast<std::uint32_t>(def.schema.columns.size()) : 0}));
    TRY(send_ids(def.id, send));
    TRY(send_events(def.id, send));
    if (def.is_table()) TRY(send_table_rows(def.id, send));
    if (stream.flow != nullptr) {
        const FlowCounts& counts = stream.flow->history.counts;
        std::tie(show.seen, show.filtered, show.unmatched) = std::tie(counts.seen, counts.filtered, counts.unmatched);
        show.was_replaced = stream.flow->history.was_replaced || def.is_derived;
    }
    if (const auto binding = TRY(find_in(moment_definitions_.objects)(StreamBinding::name_of(def.id))))
        show.binding = binding->body;
    show.commits = TRY(commits_of(def.id));
    if (wanted.name == def.name) show.changes = TRY(changes_of(def.id));
    const auto resent =
        TRY(applier_->database_->prepare(concat("SELECT * FROM _resent WHERE stream = ", def.id.packed())));
    while (TRY(resent->step()))
        show.resent.emplace_back(resent->column(1).integer, resent->column(2).integer);
    return send(std::move(show));
}

Status PastShard::send_ids(ObjectId id, const Send& send) {
    const Applier::Stream& stream = *applier_->streams_.at(id);
    std::map<std::int64_t, std::vector<dedup::RunPtr>> buckets;
    for (const dedup::RunPtr& run : stream.runs)
        buckets[run->state().bucket].push_back(run);
    for (const auto& recent : stream.recent)
        buckets.try_emplace(recent.first);
    for (const auto& [bucket, runs] : buckets) {
        std::vector<dedup::RunEntry> entries;
        const auto flush = [&entries, &send, of = bucket](std::size_t count_min) -> Status {
            if (entries.size() < count_min) return {};
            UndoIds step{of};
            for (const dedup::RunEntry& one : std::exchange(entries, {}))
                step.ids.push_back({one.id, one.place.packed});
            return send(std::move(step));
        };
        for (const dedup::RunPtr& run : runs) {
            for (std::uint64_t page = 0; page < run->page_count(); page++) {
                TRY(run->read_pages(page, 1, entries));
                TRY(flush(undo_step_ids));
            }
        }
        const auto recent = stream.recent.find(bucket);
        for (std::size_t i = 0; recent != stream.recent.end() && i < recent->second.size(); i++) {
            entries.push_back(recent->second[i]);
            TRY(flush(undo_step_ids));
        }
        TRY(flush(1));
    }
    return {};
}

Status PastShard::send_events(ObjectId id, const Send& send) {
    Applier::Stream& stream = *applier_->streams_.at(id);
    EventSteps steps(disk_, send);
    log::JournalRecord rest;  // what the journal no longer names
    for (PartitionNo p = dead_letter_partition; p < stream.def->schema.partitions; p++) {
        const log::PartitionState& state = stream.partition(p).state();
        TRY(steps.add_partition(partition_dir(options_.dir, id, p), state));
        rest.batches.push_back({p, 0, state.end_offset});
        if (!state.segments.empty())
            rest.append_time_ms = std::max(rest.append_time_ms, state.segments.back().last_append_ms);
    }
    TRY(JournalWalk(disk_, stream.dir, stream.journal->state())
            .for_each(no_more_records, [&steps](const log::JournalRecord& record) { return steps.add(record); }));
    TRY(steps.add(rest));
    return steps.flush();
}

// In a table AS SELECT the latest event time wins. So its rows keep their times, and it learns again which keys were
// deleted.
Status PastShard::send_table_rows(ObjectId id, const Send& send) {
    Table& table = *applier_->views_.at(id)->table;
    const bool has_times = goes_by_time(table.definition());
    RowSteps steps(send);
    const OnChange add_deletion = [&](PartitionNo, const record::Record& change, const auto&,
                                      const auto& values) -> Status {
        const std::optional<TableKey> key = table_key_of(table, values);
        if (values.back().integer == 0 || !TRY(table.find(*key, false, nullptr)).empty()) return {};
        return steps.add(change_time_key(change.timestamp_ms), encoded_values(values));
    };
    if (has_times) TRY(for_each_change(id, add_deletion));
    TRY(for_each_row(id, [&](std::string_view, const std::vector<store::Value>& row) -> Status {
        const std::optional<TableKey> key = has_times ? table_key_of(table, row) : std::nullopt;
        std::string values = encoded_values(row);
        append_row_value(values, store::Value());
        return steps.add(change_time_key(key ? TRY(table.event_time_of(*key)) : 0), std::move(values));
    }));
    return steps.flush();
}

Result<std::vector<log::GroupCommit>> PastShard::commits_of(ObjectId id) {
    TRY(applier_->settle(true));
    const auto rows = TRY(applier_->database_->prepare(
        concat("SELECT name, partition, committed, metadata FROM _group_offsets WHERE stream = ", id.packed(),
               " ORDER BY 1, 2")));
    std::vector<log::GroupCommit> commits;
    while (TRY(rows->step())) {
        if (commits.empty() || commits.back().group != rows->column(0).text)
            commits.push_back({std::string(rows->column(0).text)});
        commits.back().offsets.push_back({{id, static_cast<PartitionNo>(rows->column(1).integer)},
                                          rows->column(2).integer,
                                          -1,
                                          std::string(rows->column(3).text)});
    }
    return commits;
}

Result<std::vector<UndoShow::Change>> PastShard::changes_of(ObjectId id) {
    TRY(applier_->settle(true));
    const auto rows = TRY(applier_->database_->prepare(
        concat("SELECT time, coalesce(key, ''), object, statement FROM _changes WHERE stream = ", id.packed(),
               " ORDER BY number")));
    std::vector<UndoShow::Change> changes;
    while (TRY(rows->step()))
        changes.push_back({rows->column(0).integer, std::string(rows->column(1).text),
                           std::string(rows->column(2).text), std::string(rows->column(3).text)});
    return changes;
}

Status PastShard::send_flow(const Wanted& wanted, const Send& send) {
    const Applier::View& flow = *applier_->views_.at(wanted.id);
    UndoShow show{flow.kind == FlowKind::view ? NameType::view : flow.table ? NameType::table : NameType::stream};
    show.kept_before_ms = flow.history.kept_before_ms;
    bool has_windows = false, is_from_now = false;
    if (flow.kind == FlowKind::view) {
        sql::CreateView create = TRY(sql::stored_view(flow.statement));
        has_windows = has_fixed_windows(create);
        is_from_now = create.from_now;
        create.is_protected = create.is_protected && wanted.name == flow.name;  // a rehearsal drops its copy
        if (wanted.name != flow.name) create.customers = clause_of_flow_copy(moment_definitions_, flow.id);
        create.name = wanted.name;
        show.statement = sql::definition(std::move(create));
    } else {
        show.statement = TRY(wanted_statement(moment_definitions_, *flow.output->def, wanted));
        const sql::CreateStream create = TRY(stored_stream(wanted.name, show.statement));
        is_from_now = create.query && create.query->from_now;
        if (wanted.name == flow.output->def->name) show.changes = TRY(changes_of(flow.id));
    }
    if (is_from_now) show.after = flow.id.index;
    TRY(send(UndoBegin{flow.id, {}, has_windows ? static_cast<std::uint32_t>(flow.plan.columns.size()) : 0}));
    // All of them, because more events may expire before the view is there.
    RowSteps steps(send);
    if (has_windows)
        TRY(for_each_row(flow.id, [&steps](std::string_view key, const std::vector<store::Value>& row) {
            return steps.add(key, encoded_values(row));
        }));
    TRY(steps.flush());
    return send(std::move(show));
}

Status PastShard::send_rows_as_table(const Wanted& wanted, const Send& send) {
    const Applier::View& flow = *applier_->views_.at(wanted.id);
    const record::Schema& schema = flow.table ? flow.output->def->schema : flow.as_table->schema;
    const sql::CreateStream create = TRY(table_for_rows(wanted.name, schema, flow.plan.columns.size()));
    StreamRecord record;
    record.statement = sql::definition(create);
    record.created_at_ms = moment_ms_;
    record.partitions.resize(static_cast<std::size_t>(create.schema.partitions));
    UndoShow show{NameType::table, record.encode()};
    show.was_replaced = true;  // its rows come from no changes
    TRY(send(UndoBegin{{}, show.stream, static_cast<std::uint32_t>(create.schema.columns.size())}));
    RowSteps steps(send);
    std::int64_t number = 0;
    TRY(for_each_row(flow.id, [&](std::string_view, const std::vector<store::Value>& row) {
        std::string values;
        append_row_value(values, store::Value::of(++number));
        for (std::size_t c = 0; c < row.size(); c++) {
            std::string json;
            if (schema.columns[c].is_untyped && row[c].type != store::ValueType::null)
                append_json_value(json, schema.columns[c], row[c]);
            append_row_value(values, json.empty() ? row[c] : store::Value::of(std::string_view(json)));
        }
        append_row_value(values, store::Value());
        return steps.add(change_time_key(0), std::move(values));
    }));
    TRY(steps.flush());
    return send(std::move(show));
}

// Of the rows of a table or a view, and of the events of a stream.
Result<PastShard::Digest> PastShard::digest_of(ObjectId id) {
    Digest digest;
    const auto add = [&digest](std::string_view bytes) {
        digest.count++;
        digest.sum += record::fingerprint({}, bytes).hi;
        return Status();
    };
    const auto flow = applier_->views_.find(id);
    if (flow != applier_->views_.end() && flow->second->kind != FlowKind::stream) {
        TRY(for_each_row(id, [&add](std::string_view, const auto& row) { return add(encoded_values(row)); }));
        return digest;
    }
    for (PartitionNo p = 0; p < applier_->streams_.at(id)->def->schema.partitions; p++)
        TRY(for_each_record(id, p, {0, INT64_MAX}, [&](const record::Record& one) {
            return add(concat(p, ' ', one.offset, ' ', one.value));
        }));
    return digest;
}

std::vector<std::string> PastShard::reasons_for_difference(const ViewDefinition& flow) const {
    std::vector<std::string> reasons;
    if (flow.state.is_stopped()) reasons.emplace_back("it had stopped");
    const Applier::View& view = *applier_->views_.at(flow.id);
    const auto create = sql::stored_view(flow.statement);
    const bool keeps_windows = create && has_fixed_windows(create.value());
    for (const InputChange& change : input_changes(moment_definitions_, flow, applier_->flows_->find_past())) {
        const bool is_mended = change.kind == InputChange::Kind::expired || change.kind == InputChange::Kind::kept_rows;
        if (!(is_mended && keeps_windows) && change.kind != InputChange::Kind::from_now &&
            change.kind != InputChange::Kind::purged)
            reasons.push_back(change.text());
    }
    for (const Applier::Stream* input : view.inputs) {
        const auto has_deletions = [](const auto& log) {
            return log->rewrites().removals > 0 && log->rewrites().compacted_below == 0;
        };
        if (std::ranges::any_of(input->partitions, has_deletions))
            reasons.push_back(concat("events of ", input->def->name, " were deleted after it had read them"));
    }
    if (view.rows && view.rows->progress().has_expired_rows)
        reasons.emplace_back("it counts windows that KEEP has removed from its source");
    if (reasons.empty()) reasons.emplace_back("an ALTER or a DELETE has changed it or what it reads");
    return reasons;
}

Result<PastShard::Rehearsal> PastShard::rehearse(ObjectId id) {
    UndoStep step{concat("undo_rehearsal_", applier_->applied().value), moment_, applier_->applied().value, 0, {}};
    // No entry may come between the rows that are being read, so the steps wait in a file.
    const auto waiting = TRY(disk_.open(concat(options_.dir, '/', step.name), os::OpenMode::create_new));
    std::vector<std::size_t> sizes;
    std::uint64_t at = 0;
    TRY(send_flow({id, step.name}, [&](UndoStep::Body&& body) {
        step.body = std::move(body);
        step.number = sizes.size();
        const std::string bytes = step.encode();
        const std::string_view piece = bytes;
        sizes.push_back(bytes.size());
        return waiting->write_at(std::exchange(at, at + bytes.size()), {&piece, 1});
    }));
    at = 0;
    for (const std::size_t size : sizes) {
        log::Undo section{.step = std::string(size, '\0')};
        TRY(waiting->read_at(std::exchange(at, at + size), section.step));
        const Status taken = propose(section);
        // Such as a source that had stopped. The running shard decides whether the flow can come back.
        if (!taken && taken.error().code == Errc::conflict)
            return Rehearsal{"it could not be compared with its old rows: " + taken.error().detail};
        TRY(Status(taken));
    }
    const ObjectId again{options_.shard, applier_->applied()};
    TRY(finish_work());

    Rehearsal found;
    const Applier::View &old = *applier_->views_.at(id), &built = *applier_->views_.at(again);
    if (built.history.kept_before_ms > old.history.kept_before_ms)
        found.closed_before_ms = built.history.kept_before_ms;
    if (old.kind == FlowKind::stream) cut(again, expiry(id, INT64_MIN).starts);
    const Digest before = TRY(digest_of(id)), after = TRY(digest_of(again));
    const char* const noun = old.kind == FlowKind::stream ? "event" : "row";
    if (before.count != after.count || before.sum != after.sum)
        found.difference = concat(
            before.count == after.count
                ? concat("some of its ", noun, "s are different")
                : concat("it has ", people_count_of(after.count, noun), " instead of ", people_count(before.count)),
            ", because ", join_with(reasons_for_difference(*moment_definitions_.flow(old.name)), ", and "));
    TRY(propose(log::DropStream{again, true}));
    TRY(propose(log::CatalogDrop{again}));
    return found;
}

}  // namespace weir::apply
