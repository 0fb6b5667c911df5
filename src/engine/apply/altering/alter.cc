// Another definition of a stream or a table, under the flows that read it: the part of Applier::Flows that checks
// whether they can follow, and then makes them follow. Nothing changes before all checks have passed.
//
// A flow that runs is not opened again, because its state since the last checkpoint would be lost. It goes on with the
// columns that it was planned with, and finds their values by their numbers. Only a wider type needs more (widen.cc).
//
// RENAME COLUMN changes only the stored statements. The node that proposes the entry rewrites them (restate.h), and
// apply checks that no reader was added or changed in between.
#include "apply/erasing/purge.h"
#include "apply/flows/flows.h"
#include "base/ascii.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/format_rules.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/text.h"
#include "binder/reads.h"
#include "binder/tokens.h"
#include "definitions/stored_sql.h"
#include "definitions/tables.h"
#include "sql/alter_columns.h"
#include "sql/column_paths.h"
#include "sql/flow_reads.h"
#include "sql/statement.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace weir::apply {
namespace {

using Fates = std::vector<sql::ColumnFate>;

// Whether rows and batches of the old definition fit the new one as they are.
bool keeps_places(const Fates& fates) {
    for (std::size_t c = 0; c < fates.size(); ++c)
        if (fates[c].is_changed || fates[c].index != static_cast<int>(c)) return false;
    return true;
}

// Returns the planned columns with what ALTER may change under a flow: names, DEFAULTs from now on, tables of time
// zones and the versions of the subject. A column that is gone or changed loses its name, and so stays as it was.
record::Schema kept_current(record::Schema planned, const record::Schema& old, const record::Schema& now,
                            const Fates& fates) {
    planned.registered = now.registered;
    for (record::Column& column : planned.columns) {
        if (column.name.empty() || sql::is_hidden_column(column.name)) continue;
        const sql::ColumnFate& fate = fates.at(static_cast<std::size_t>(old.column(column.name)));
        if (fate.is_changed)
            column.name.clear();
        else
            column = now.columns[static_cast<std::size_t>(fate.index)];
    }
    return planned;
}

Error is_being_built(const std::string& name) {
    return make_error(Errc::building, name, " is being built: send the statement again when it is live");
}

Error was_changed_meanwhile(const std::string& name) {
    return make_error(Errc::conflict, name, " was created or changed at the same time: send the statement again");
}

// Returns the query with all that makes it what it is, but without how its expressions were bound.
std::string first_items_of(sql::FlowQuery query, std::size_t count) {
    query.items.resize(std::min(query.items.size(), count));
    query.printed.clear();
    query.semantics = 0;
    return sql::query_text(query);
}

// Returns a column that a row view uses in only one of its two plans, or that has changed. Besides the columns that it
// names, first() and last() use the first time of a table. Empty: there is none.
std::string other_use(const sql::RowPlan& before, const sql::RowPlan& after, ObjectId source, const Fates& fates) {
    for (std::size_t s = 0; s < std::min(before.steps.size(), after.steps.size()); ++s) {
        const sql::RowStep &old = before.steps[s], &now = after.steps[s];
        if (old.source == nullptr || old.source->id != source) continue;
        for (std::size_t c = 0; c < std::min(old.used.size(), now.used.size()); ++c) {
            const auto column = static_cast<std::size_t>(old.columns[c]);
            if (old.columns[c] >= 0 && column < fates.size() &&
                (old.used[c] ? fates[column].is_changed && !fates[column].is_widened : now.used[c]))
                return old.source->schema.columns[column].name;
        }
    }
    return {};
}

// Returns what to do instead of a change of a stream that its flows cannot follow. Empty: there is nothing.
std::string advice_that_keeps_flows(const record::Schema& old, const record::Schema& now, const Fates& fates) {
    for (std::size_t c = 0; c < old.columns.size(); ++c) {
        if (fates[c].index < 0) continue;
        const record::Column &from = old.columns[c], &to = now.columns[static_cast<std::size_t>(fates[c].index)];
        if (from.stored_type() != to.stored_type())
            return ". Or add a column of the new type with the same FROM, and replace what is in the way with a flow "
                   "that reads that column";
        if (from.source == record::ColumnSource::value && to.source == from.source && !sql::keeps_paths(from, to) &&
            !from.has_path({}))  // no path can follow '$'
            return concat(". To lose nothing, use ALTER COLUMN ", sql::quoted_if_needed(from.name), " ADD FROM ",
                          sql::source_text(to),
                          ", which is read where an event has no value at the old path. If events have both, add a "
                          "column with the new FROM, and add it to a view with ALTER MATERIALIZED VIEW");
    }
    return {};
}

sql::CreateStream columns_alone(sql::CreateStream table) {
    table.query.reset();
    return table;
}

}  // namespace

// One change of a definition, as the checks see it.
struct Applier::Flows::Alteration {
    Stream& stream;
    const record::StreamPtr& def;
    const std::vector<log::Restated>& restated;
    Fates fates;
    sql::FindStream find;  // with the new definition
    bool rewrites_rows = false;
    std::vector<ObjectId> migrated = {};  // the readers that a migration opens again
};

// Returns why the flow cannot follow. Empty: it can. Errors: building, conflict.
Result<std::string> Applier::Flows::obstacle_in(const View& reader, const Alteration& change) const {
    const record::Schema &old = change.stream.def->schema, &now = change.def->schema;
    const auto restated = std::ranges::find(change.restated, reader.id, &log::Restated::flow);
    const bool is_restated = restated != change.restated.end();
    if (reader.build && (is_restated || change.rewrites_rows)) return is_being_built(reader.name);
    const sql::Statement parsed = TRY(sql::parse(reader.statement));
    const auto* derived = std::get_if<sql::CreateStream>(&parsed);
    if (self_.format() < since::numbered_columns) {
        for (std::size_t c = 0; now.revision != old.revision && c < old.columns.size(); ++c)
            if (change.fates[c].is_changed && sql::may_read_by_spelling(reader.statement, old.columns[c].name))
                return concat(reader.name, " reads the column ", old.columns[c].name);
        return std::string();
    }
    const std::vector<sql::ColumnRead> reads =
        TRY(derived != nullptr && derived->query
                ? sql::flow_reads(*derived->query, find_by_name())
                : sql::flow_reads(TRY(sql::stored_view(reader.statement)), find_by_name()));
    for (const sql::ColumnRead& read : reads) {
        const int c = read.table == change.def->name ? old.column(read.column) : -1;
        if (c < 0) continue;
        const sql::ColumnFate& fate = change.fates[static_cast<std::size_t>(c)];
        if (fate.is_widened && !is_restated)
            return reader.build ? is_being_built(reader.name) : was_changed_meanwhile(reader.name);
        if (fate.is_changed && !fate.is_widened) return concat(reader.name, " reads the column ", read.column);
        const record::Column& before = old.columns[static_cast<std::size_t>(c)];
        const record::Column& after = now.columns[static_cast<std::size_t>(fate.index)];
        // How far a build is differs between replicas, and the path may give stored events a value.
        if (reader.build && sql::gains_paths(before, after)) return is_being_built(reader.name);
        // A stored SELECT * keeps the bytes of events, and reads them by columns of its own.
        const bool is_copied = derived != nullptr && read.by == sql::ColumnRead::By::star;
        if (is_copied &&
            (before.default_sql != after.default_sql || before.default_keeps_null != after.default_keeps_null))
            return concat(reader.name, " copies whole events, and has its own DEFAULT for ", read.column);
        if (is_copied || is_restated || before.name == after.name) continue;
        return reader.build ? is_being_built(reader.name) : was_changed_meanwhile(reader.name);
    }
    return std::string();
}

Status Applier::Flows::check_readers(const Alteration& change) const {
    const record::Schema &old = change.stream.def->schema, &now = change.def->schema;
    const bool is_revised = now.revision != old.revision;
    if (!is_revised && now.columns.size() == old.columns.size()) return {};
    std::map<ObjectId, const View*> readers;
    for (const auto* some : {&change.stream.views, &change.stream.joined_by})
        for (const View* reader : *some)
            readers.emplace(reader->id, reader);
    for (const View* reader :
         change.stream.flow != nullptr && is_revised ? change.stream.flow->readers : std::vector<View*>())
        readers.emplace(reader->id, reader);
    std::vector<std::string> obstacles;
    for (const auto& [id, reader] : readers) {
        if ((!is_revised && reader->is_plain_view()) || std::ranges::count(change.migrated, id) > 0) continue;
        if (std::string why = is_revised ? TRY(obstacle_in(*reader, change)) : ""; !why.empty()) {
            obstacles.push_back(std::move(why));
            continue;
        }
        const auto restated = std::ranges::find(change.restated, id, &log::Restated::flow);
        const std::string& statement = restated == change.restated.end() ? reader->statement : restated->text;
        const record::StreamPtr root = change.find(self_.streams_.at(reader->stream)->def->name);
        const Result<FlowPlan> plan = reader->output != nullptr
                                          ? plan_flow(TRY(stored_stream(reader->name, statement)), change.find)
                                          : plan_flow(*root, TRY(sql::stored_view(statement)), change.find);
        if (!plan) obstacles.push_back(concat(reader->name, " would no longer work: ", plan.error().detail));
        if (!plan || !plan.value().rows || !is_revised || self_.format() < since::numbered_columns) continue;
        const FlowPlan before = TRY(plan_flow(*root, TRY(sql::stored_view(reader->statement)), find_by_name()));
        const std::string column =
            before.rows ? other_use(*before.rows, *plan.value().rows, change.def->id, change.fates) : "";
        if (!column.empty()) obstacles.push_back(concat(reader->name, " orders its rows by the column ", column));
    }
    if (obstacles.empty()) return {};
    const std::string advice = change.def->is_table() ? "" : advice_that_keeps_flows(old, now, change.fates);
    const bool has_lost_events = !change.def->is_table() && change.stream.has_expired_events();
    return make_error(Errc::conflict, join_with(obstacles, "; "), ". Drop ", obstacles.size() == 1 ? "it" : "them",
                      " first, and create ", obstacles.size() == 1 ? "it" : "them", " again afterwards",
                      has_lost_events ? ". That loses the results of the events that RETAIN has removed" : "", advice);
}

// Checks that the entry's readers are still as its proposer saw them, and that their new texts fit.
Status Applier::Flows::check_restated(const std::vector<log::Restated>& readers, std::size_t more,
                                      std::size_t less) const {
    std::map<std::string, std::size_t> added_bytes;  // by kind of object
    for (const log::Restated& reader : readers) {
        if (reader.flow.is_null()) {
            const std::optional<log::ObjectPut> put = restated_object(self_.objects_.all(), reader);
            if (!put) return was_changed_meanwhile(reader.name);
            const ObjectName name{put->kind, put->name};
            const std::size_t bytes = object_bytes(name, put->body);
            const std::size_t before = object_bytes(name, self_.objects_.all().find(name)->second->body);
            added_bytes[put->kind] += bytes + 1 - std::min(bytes, before);  // its revision may get another digit
            continue;
        }
        const auto flow = self_.views_.find(reader.flow);
        if (flow == self_.views_.end()) return was_changed_meanwhile(reader.name);
        if (const Stream* output = flow->second->output) {
            if (output->def->version != reader.version) return was_changed_meanwhile(reader.name);
            more += std::max(reader.text.size(), output->def->statement.size());
            less += output->def->statement.size();
        } else if (reader.version != 0 && reader.version != crc32c(0, flow->second->statement)) {
            return was_changed_meanwhile(reader.name);  // a view has no version, so the checksum of its text stands in
        }
    }
    if (readers.empty()) return {};
    TRY(self_.names_.check_definition_bytes(std::max(more, less), less));
    for (const auto& [name, bytes] : added_bytes)
        if (const CatalogKind& kind = *find_catalog_kind(name);
            self_.objects_.bytes_of_kind(name) + bytes > kind.bytes_max)
            return make_error(Errc::too_large, "with the new names, the ", kind.nouns,
                              " would be above their limit: drop some first");
    return {};
}

// Returns the plan of the stream's own flow, if OR REPLACE gives it another SELECT.
Result<std::optional<FlowPlan>> Applier::Flows::plan_other_select(const Alteration& change,
                                                                  const sql::CreateStream& create) const {
    const View& own = *change.stream.flow;
    const record::Stream& old = *change.stream.def;
    const sql::CreateStream before = TRY(stored_stream(old.name, old.statement));
    const bool is_restated = own.statement == change.def->statement;
    // A rebuild checks and opens the new SELECT itself.
    if (is_restated || !create.query || !before.query || create.query->rebuild) return std::optional<FlowPlan>();
    const std::size_t items = before.query->items.size();
    // The text of FROM TOPIC does not show its items.
    const bool has_gained = self_.format() >= since::topic_tables_gain_columns && old.is_from_topic &&
                            create.query->is_from_topic && create.query->items.size() > items;
    if (!has_gained && sql::query_text(*create.query) == sql::query_text(*before.query))
        return std::optional<FlowPlan>();
    if (create.is_table && (!change.rewrites_rows || (create.query->is_from_topic && !has_gained) ||
                            first_items_of(*create.query, items) != first_items_of(*before.query, items)))
        return make_error(Errc::conflict, "table ", old.name,
                          " keeps its key and its SELECT, and can only gain columns at the end: create another");
    FlowPlan plan = TRY(plan_flow(create, change.find));
    if (own.waiting || plan.events_wait() || own.inputs.size() > 1 || plan.inputs.size() > 1) {
        return make_error(Errc::conflict,
                          "a join of two streams, a UNION ALL or OVER cannot be replaced, or replace another SELECT, "
                          "for later events only: end the statement with REBUILD");
    }
    if (!own.followed.empty() || !plan.followed.empty()) {
        return make_error(Errc::conflict,
                          "a join with a view cannot be replaced, or replace another SELECT, for later events only: "
                          "end the statement with REBUILD");
    }
    TRY(check_inputs(own, plan));
    return std::optional(std::move(plan));
}

Status Applier::Flows::alter(Stream& stream, const record::StreamPtr& def, const sql::CreateStream& create,
                             const std::vector<log::Restated>& restated, bool migrates) {
    View* const own = stream.flow;
    const record::Schema& old = stream.def->schema;
    if (own != nullptr && own->build) return is_being_built(def->name);
    if (own != nullptr && def->schema.partitions != old.partitions)
        return Error{Errc::conflict, "the partitions of a derived stream or a table cannot be changed"};
    const sql::FindStream find = [&](std::string_view name) {
        const bool is_it = self_.format() >= since::alter_ignores_case ? same_text(name, def->name) : name == def->name;
        return is_it ? def : find_by_name()(name);
    };
    Alteration change{stream, def, restated, sql::column_fates(old, def->schema, self_.format()), find};
    change.rewrites_rows = own != nullptr && own->table && (migrates || !keeps_places(change.fates));
    if (migrates) change.migrated = TRY(plan_migration(stream, def, restated));
    std::vector<WidenedFlow> widened;
    if (!is_widening_) {
        TRY(check_readers(change));
        if (!migrates) widened = TRY(plan_widening(stream, def, restated));
    }
    TRY(check_restated(restated, def->statement.size(), stream.def->statement.size()));
    TRY(check_gained_paths(stream, def->schema));
    std::optional<FlowPlan> plan = own == nullptr ? std::nullopt : TRY(plan_other_select(change, create));
    if (change.rewrites_rows) {
        if (own->state.is_stopped()) return make_error(Errc::conflict, def->name, " has ", own->state.text());
        TRY(own->table->check_room_for(def->schema));
        TRY(self_.write_dirty_rows(*own));  // while its rows and its SQL table still have the old columns
    }
    if (!widened.empty()) TRY(begin_widening(std::move(widened)));
    if (migrates) TRY(begin_migration(std::move(change.migrated)));
    if (plan) {
        TRY(open(*own, std::move(*plan)));
        TRY(link(*own));
        self_.purge_->note_stale_state();  // of what it no longer reads
        own->history.was_replaced = true;
        self_.exec_later(own->dependencies_sql());
    }
    for (View* reader : std::set<View*>(stream.views.begin(), stream.views.end())) {
        if (def->schema.revision != old.revision && !keeps_places(change.fates))
            reader->planned_columns.try_emplace(def->id, old);
        if (const auto planned = reader->planned_columns.find(def->id); planned != reader->planned_columns.end())
            planned->second = kept_current(planned->second, old, def->schema, change.fates);
        for (std::size_t input = 0; reader->deriver && input < reader->inputs.size(); input++)
            if (reader->inputs[input] == &stream) reader->deriver->set_schemas(input, def->schema);
    }
    if (own == nullptr) return {};
    own->statement = def->statement;
    own->changed = own->touched = true;
    self_.tell_view(*own);
    if (!own->table) return {};
    own->plan.columns = TRY(plan_flow(columns_alone(create), find)).view.columns;
    if (!change.rewrites_rows) {
        own->table->rename_columns(def);
        return {};
    }
    // Some rows may have their new form by now, so a failure cannot be the statement's answer.
    Status rewritten = rewrite_rows(*own, def);
    if (rewritten || rewritten.error().code == Errc::disk_full) return rewritten;
    return make_error(Errc::io, "rewriting the rows of ", def->name, ": ", rewritten.error().detail);
}

// The SQL table gets its columns in the entry's transaction. Nothing changes for readers, because they read none of the
// columns that differ. One that follows a wider type is not among them just now.
Status Applier::Flows::rewrite_rows(View& table, const record::StreamPtr& def) {
    for (View* reader : table.readers) {
        if (reader->rows) reader->rows->follow_columns(def);
        if (reader->changes != nullptr) reader->changes->set_columns(reader->output->def->schema, def);
    }
    table.put_row.reset();
    table.delete_row.reset();
    table.history.was_replaced = true;
    table.table->set_followed(!table.readers.empty());
    const std::vector<std::size_t> key(def->primary_key.begin(), def->primary_key.end());
    if (table.table->stored_rows() == nullptr)
        self_.exec_later(concat("DROP TABLE ", store::quote_name(view_table(table.id)), "; ",
                                rows_table_ddl(table.id, table.plan.columns, key)));
    self_.checkpoints_.want();  // or each start would repeat this
    const record::StreamPtr topic = def->is_from_topic ? table.inputs[0]->def : nullptr;
    TRY(table.table->rewrite_rows(def, topic, self_.format(), [&](std::size_t bytes) -> Status {
        table.changed = table.touched = true;
        TRY(self_.write_dirty_rows(table));
        return count_fed(bytes);
    }));
    follow_migration(table);
    return {};
}

Status Applier::Flows::restate(const std::vector<log::Restated>& readers, std::int64_t append_ms) {
    if (!widened_.empty()) return finish_widening();
    const std::vector<ObjectId> migrated = std::exchange(migrated_, {});
    for (const log::Restated& reader : readers) {
        if (reader.flow.is_null()) {
            std::optional<log::ObjectPut> put = restated_object(self_.objects_.all(), reader);
            CHECK(put.has_value());  // check_restated() has passed
            const CatalogKind& kind = *find_catalog_kind(put->kind);
            for (std::size_t i = 0; i < put->body.size(); ++i)
                if (kind.members[i].name == "revision")
                    put->body[i] = concat(leading_number<std::uint64_t>(put->body[i]) + 1);
            TRY(self_.change_objects(self_.objects_.put(*put, append_ms)));
            continue;
        }
        View& flow = *self_.views_.at(reader.flow);
        flow.statement = reader.text;
        if (flow.output != nullptr) {
            TRY(self_.alter_stream(*flow.output, {flow.id, flow.output->def->version + 1, flow.name, reader.text}));
            continue;
        }
        flow.changed = flow.touched = true;
        self_.write_later([id = flow.id.packed(), text = reader.text](store::Database& database) {
            return database.run("UPDATE _objects SET statement = ?2 WHERE id = ?1", id, text);
        });
        self_.tell_view(flow);
    }
    return finish_migration(migrated);
}

}  // namespace weir::apply
