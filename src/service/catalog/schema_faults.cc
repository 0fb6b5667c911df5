#include "catalog/schema_faults.h"

#include "base/ascii.h"
#include "binder/tokens.h"
#include "definitions/registry.h"
#include "planner/restate.h"
#include "planner/schema_changes.h"
#include "planner/schema_columns.h"
#include "planner/undecoded.h"
#include "sql/column_paths.h"
#include "sql/row_plan.h"
#include "sql/statement.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

namespace weir::catalog {
namespace {

using apply::ColumnMisfit;

std::string accept_statement(const record::Stream& stream) {
    return concat("ALTER STREAM ", sql::quoted_if_needed(stream.name), " ACCEPT SCHEMA CHANGES");
}

std::string schema_change_text(const ColumnMisfit& misfit, const std::string& subject, const std::string& column) {
    return concat("version ", misfit.version, " of subject ", subject, " has ",
                  misfit.kind == ColumnMisfit::Kind::type ? "values of type " : "a renamed field with values at ",
                  misfit.wanted, ", which column ", column);
}

std::string misfit_advice(const ColumnMisfit& misfit, const record::Stream& stream, const record::Column& column) {
    const bool is_of_type = misfit.kind == ColumnMisfit::Kind::type;
    if (misfit.state == ColumnMisfit::State::waiting) return "It follows when the flow that is being built is live";
    return concat("It could not follow: ", misfit.obstacle,
                  ". Read the field from its new column, or run ALTER STREAM ", sql::quoted_if_needed(stream.name),
                  " ALTER COLUMN ", sql::quoted_if_needed(column.name),
                  is_of_type ? " TYPE " + misfit.wanted : " ADD FROM " + sql::quote_string(misfit.wanted),
                  " and rebuild its readers");
}

std::string renamed_member_text(const ColumnMisfit& misfit, const std::string& subject, const record::Column& column,
                                const std::string& flow) {
    const auto read = [&column](const std::string& path) {
        return concat(sql::quoted_if_needed(column.name), " ->> ", sql::quote_string(path));
    };
    return concat("version ", misfit.version, " of subject ", subject, " has renamed a field, so ", flow,
                  " gets NULL for ", read(misfit.obstacle),
                  " in records of that version. Create it again with coalesce(", read(misfit.wanted), ", ",
                  read(misfit.obstacle), ")");
}

std::string unplaced_text(const record::Stream& stream, const record::Column& column) {
    return concat("some records of ", stream.name, " could not be decoded on arrival, when column ", column.name,
                  " is read for the event time or the dedup key. They may be in the wrong window or stored twice, and "
                  "a rebuild does not change that. To keep the results, run ",
                  accept_statement(stream));
}

// Any producer can register a schema or send a record, and one sender must not stop all readers.
Fault schema_fault(std::string relation, std::string column, std::int64_t since_ms, std::string why) {
    return lost_column(std::move(relation), std::move(column), since_ms, std::move(why), Fails::deletes);
}

void add_misfit_faults(const apply::Definitions& present, const record::Stream& stream, const std::string& subject,
                       const ColumnMisfit& misfit, std::vector<Fault>& faults) {
    const int index = stream.schema.numbered(misfit.column);
    if (index < 0) return;
    const record::Column& column = stream.schema.columns[static_cast<std::size_t>(index)];
    if (misfit.kind == ColumnMisfit::Kind::unplaced) {
        faults.push_back(schema_fault(stream.name, "", misfit.since_ms, unplaced_text(stream, column)));
        return;
    }
    const std::string change = schema_change_text(misfit, subject, concat(column.name, " of ", stream.name));
    if (misfit.state != ColumnMisfit::State::mended) {
        faults.push_back(schema_fault(stream.name, column.name, misfit.since_ms,
                                      concat(change, " cannot read. ", misfit_advice(misfit, stream, column))));
        return;
    }
    for (const auto& [name, flow] : present.views) {
        if (std::ranges::count(misfit.flows, flow->id) == 0) continue;
        std::string why =
            concat(change, " could not read at first, so ", name, " may have missed some. ", rebuild_advice(*flow));
        if (misfit.kind == ColumnMisfit::Kind::member) why = renamed_member_text(misfit, subject, column, name);
        if (misfit.kind == ColumnMisfit::Kind::undecoded)
            why = concat(name, " has read records of ", stream.name, " before they were decoded. ",
                         rebuild_advice(*flow));
        if (misfit.kind == ColumnMisfit::Kind::expired)
            why = concat(name, " has read records of ", stream.name,
                         " that expired before they were decoded. To keep its rows, run ", accept_statement(stream));
        faults.push_back(schema_fault(name, "", misfit.since_ms, std::move(why)));
    }
}

// Returns a sentence that says how the reader can follow, or nothing.
std::string advice_on_missed(const apply::MissedChange& missed, const record::Stream& stream) {
    using Kind = schemas::PathChange::Kind;
    const record::Column& column = *missed.read.column;
    const std::string name = sql::quoted_if_needed(column.name);
    const apply::PathSteps &within = missed.read.within, &other = missed.other_path;
    const bool is_column = missed.read.by == apply::ValueRead::By::column;
    if (missed.change->kind == Kind::added)
        return concat("Records of earlier versions have NULL there, so use ",
                      is_column ? "a DEFAULT. " : "coalesce(). ");
    if (other.empty()) return {};
    if (within.empty() && column.paths().size() == sql::column_paths_max)
        return concat("A column has at most ", sql::column_paths_max,
                      " paths, so read the other name from its own column. ");
    if (within.empty())
        return concat("Run ALTER STREAM ", sql::quoted_if_needed(stream.name), " ALTER COLUMN ", name, " ADD FROM ",
                      sql::quote_string(apply::path_of_steps(other)), ", and rebuild its readers. ");
    return concat("Read coalesce(", name, " ->> ",
                  sql::quote_string(apply::path_of_steps({other.end() - std::ssize(within), other.end()})), ", ", name,
                  " ->> ", sql::quote_string(apply::path_of_steps(within)), ") instead. ");
}

std::string missed_change_text(const apply::MissedChange& missed, const record::Stream& stream,
                               const std::string& reader) {
    const apply::SchemaChange& change = *missed.change;
    const bool is_beyond_limit = change.what == schemas::change_of_everything().what;
    return concat("version ", change.version, " of subject ", change.subject, " has ", change.what,
                  is_beyond_limit ? " (1,000 paths, with 256 KiB together)" : "", ", which affects ", reader, ". ",
                  advice_on_missed(missed, stream), "When its readers are right, run ", accept_statement(stream));
}

// Returns the fault, without its relation, of a reader that has not followed a change. `reader` names it in the text.
std::optional<Fault> missed_change_fault(const std::vector<apply::SchemaChange>& changes,
                                         const std::vector<apply::ValueRead>& reads, bool keeps_all,
                                         const record::Stream& stream, const std::string& reader) {
    const apply::MissedChange missed = apply::missed_change(changes, reads, keeps_all);
    if (missed.change == nullptr) return std::nullopt;
    return schema_fault("", "", missed.change->since_ms, missed_change_text(missed, stream, reader));
}

std::vector<apply::NamedObject> bindings_with_findings(const apply::ObjectMap& objects) {
    std::vector<apply::NamedObject> found;
    for (auto at = objects.lower_bound({apply::stream_schemas_kind_name, ""});
         at != objects.end() && at->first.first == apply::stream_schemas_kind_name; ++at)
        if (apply::has_findings(*at->second)) found.push_back(*at);
    return found;
}

// The clients of a topic without a schema may use another registry. Unless a flow reads its values, nothing is wrong
// with it, and queries of them only get a note.
void add_undecoded_faults(const apply::Definitions& present, const record::Stream& stream,
                          const apply::StreamBinding& binding, std::vector<Fault>& faults) {
    const auto feeds_a_flow = [&](const record::Column& column) {
        return column.needs_value() && !apply::readers_of_column(present, stream, column.name).empty();
    };
    const bool is_note = binding.versions.empty() && std::ranges::none_of(stream.schema.columns, feeds_a_flow);
    const std::string why = undecoded_text(present, stream, binding);
    for (const record::Column& column : stream.schema.columns) {
        if (!column.needs_value()) continue;
        const std::string lost = apply::affects_all_readers(stream.schema, column) ? "" : column.name;
        faults.push_back(is_note && !lost.empty()
                             ? Fault{.relation = stream.name, .why = why, .column = column.name}
                             : schema_fault(stream.name, lost, binding.undecoded[0].since_ms, why));
    }
}

bool hides_a_field(const record::Schema& schema) {
    return std::ranges::any_of(schema.columns, [&schema](const record::Column& column) {
        return column.path.empty() && apply::hidden_field_column(schema, column) != nullptr;
    });
}

}  // namespace

SchemaFaults::SchemaFaults(const apply::Definitions& present) : bindings_(bindings_with_findings(*present.objects)) {
    for (const auto& [name, stream] : present.streams) {
        has_hidden_fields_ = has_hidden_fields_ || (stream->schema.registered && hides_a_field(stream->schema));
        if (bindings_.empty()) continue;
        const auto object = present.objects->find(apply::StreamBinding::name_of(stream->id));
        if (object == present.objects->end() || !apply::has_findings(*object->second)) continue;
        apply::StreamBinding binding = apply::StreamBinding::of(object->second.get());
        for (const ColumnMisfit& misfit : binding.misfits)
            add_misfit_faults(present, *stream, binding.subject, misfit, faults_);
        if (!binding.changes.empty()) add_changes(stream, std::move(binding.changes));
        if (binding.undecoded.empty()) continue;
        awaits_schema_ = true;
        add_undecoded_faults(present, *stream, binding, faults_);
    }
    if (changed_.empty()) return;
    for (const apply::ViewPtr& flow : present.flows_in_order())
        if (!flow->traits().is_recomputed) add_flow(present, *flow);  // each run of a refreshed view is a query
}

bool SchemaFaults::holds_for(const apply::Definitions& present) const {
    return !awaits_schema_ && bindings_ == bindings_with_findings(*present.objects);
}

void SchemaFaults::add_changes(const record::StreamPtr& stream, std::vector<apply::SchemaChange> changes) {
    for (const record::Column& column : stream->schema.columns) {
        std::optional<Fault> fault = missed_change_fault(changes, {{.column = &column}}, stream->schema.keeps_all(),
                                                         *stream, concat("column ", column.name, " of ", stream->name));
        if (!fault) continue;
        Fault& found = *fault;
        found.relation = stream->name;
        if (!apply::affects_all_readers(stream->schema, column)) found.column = column.name;
        const auto covers_it = [&found](const Fault& one) {
            return one.relation == found.relation && one.column == found.column;
        };
        if (std::ranges::none_of(faults_, covers_it)) faults_.push_back(std::move(found));
    }
    changed_.emplace(
        stream->name,
        Changed{stream, stream, std::make_shared<const std::vector<apply::SchemaChange>>(std::move(changes))});
    changed_ids_.insert(stream->id);
}

// A flow that copies whole events computes nothing with their JSON, so its own readers are checked instead.
void SchemaFaults::add_flow(const apply::Definitions& present, const apply::ViewDefinition& flow) {
    if (std::ranges::none_of(flow.sources, [this](ObjectId id) { return changed_ids_.contains(id); })) return;
    const sql::FindStream find = [&present](std::string_view name) { return present.source(name); };
    if (flow.kind == apply::FlowKind::view) {
        if (auto view = sql::stored_view(flow.statement))
            add_missed(sql::path_reads(std::move(view).value(), find), flow.name, faults_);
        return;
    }
    const auto create = sql::parse_as<sql::CreateStream>(flow.statement);
    const record::StreamPtr output = present.stream(flow.name);
    if (!create || !create.value().query || output == nullptr) return;
    const sql::FlowQuery& query = *create.value().query;
    const bool keeps_bytes = query.is_whole_event() && flow.kind == apply::FlowKind::stream;
    std::vector<sql::MemberRead> reads = sql::path_reads(query, find);
    if (query.is_from_topic || query.is_whole_event()) {
        std::map<ObjectId, Changed> copied;  // by the stream that has the changes
        for (const sql::FlowQuery* select : query.selects())
            for (auto [at, end] = changed_.equal_range(select->stream); at != end; ++at)
                copied.emplace(at->second.stream->id, at->second);
        for (const auto& [id, source] : copied)
            changed_.emplace(flow.name, Changed{source.stream, keeps_bytes ? output : source.columns, source.changes});
        changed_ids_.insert(flow.id);
    } else if (const auto all = sql::flow_reads(query, find)) {
        for (const sql::ColumnRead& read : all.value())
            if (read.by == sql::ColumnRead::By::star) reads.push_back({read.table, read.column, {}});
    }
    if (!query.is_from_topic) add_missed(reads, flow.name, faults_);
}

void SchemaFaults::add_missed(const std::vector<sql::MemberRead>& reads, const std::string& flow,
                              std::vector<Fault>& faults) const {
    using By = apply::ValueRead::By;
    for (const auto& [name, changed] : changed_) {
        const record::Schema& schema = changed.columns->schema;
        std::vector<apply::ValueRead> values;
        for (const sql::MemberRead& read : reads) {
            const int index = same_text(relation_of_table(read.table), name) ? schema.column(read.column) : -1;
            const record::Column* column = index < 0 ? nullptr : &schema.columns[static_cast<std::size_t>(index)];
            if (column != nullptr && column->type == record::ColumnType::json)
                values.push_back({flow.empty() ? By::query : By::flow, column, read.steps});
        }
        std::optional<Fault> fault =
            missed_change_fault(*changed.changes, values, true, *changed.stream, flow.empty() ? "this query" : flow);
        if (!fault) continue;
        fault->relation = flow.empty() ? name : flow;
        faults.push_back(std::move(*fault));
    }
}

bool SchemaFaults::concerns(const apply::Definitions& present, std::string_view table) const {
    const record::StreamPtr stream = present.source(relation_of_table(table));
    return stream != nullptr && (changed_ids_.contains(stream->id) || hides_a_field(stream->schema));
}

std::vector<Fault> SchemaFaults::of_query(const apply::Definitions& present, std::string_view query) const {
    sql::TableShape shape;
    const sql::FindShape find = apply::query_shapes(present, shape);
    std::vector<Fault> faults;
    if (has_hidden_fields_)
        if (const auto reads = sql::query_reads(query, find))
            faults = hidden_field_notes(present, reads.value().columns);
    if (!changed_.empty()) add_missed(sql::path_reads(query, find), "", faults);
    return faults;
}

std::vector<Fault> hidden_field_notes(const apply::Definitions& present, std::span<const sql::ColumnRead> reads) {
    std::vector<Fault> notes;
    for (const sql::ColumnRead& read : reads) {
        const record::StreamPtr stream = present.stream(read.table);
        const int index =
            stream != nullptr && read.by == sql::ColumnRead::By::name ? stream->schema.column(read.column) : -1;
        if (index < 0) continue;
        const record::Column& built_in = stream->schema.columns[static_cast<std::size_t>(index)];
        const record::Column* const field = apply::hidden_field_column(stream->schema, built_in);
        const auto reads_field = [&](const sql::ColumnRead& other) {
            return other.by == read.by && other.table == read.table && same_text(other.column, field->name);
        };
        if (field == nullptr || std::ranges::any_of(reads, reads_field)) continue;
        using enum record::ColumnSource;
        const char* const part = built_in.source == timestamp ? "timestamp"
                                 : built_in.source == key     ? "key"
                                 : built_in.source == header  ? "header"
                                                              : "whole value";
        Fault note{.relation = stream->name,
                   .why = concat("column ", built_in.name, " of ", stream->name, " is the record's ", part,
                                 ". For the schema's field of that name, read ", sql::quoted_if_needed(field->name)),
                   .column = built_in.name};
        if (std::ranges::count(notes, note) == 0) notes.push_back(std::move(note));
    }
    return notes;
}

std::string rebuild_advice(const apply::ViewDefinition& flow) {
    if (flow.kind != apply::FlowKind::view) return "Drop it, and create it again";
    return concat("Run ALTER MATERIALIZED VIEW ", sql::quoted_if_needed(flow.name), " REBUILD");
}

// It has no count, so that a tail is not told again at each record.
std::string undecoded_text(const apply::Definitions& present, const record::Stream& stream,
                           const apply::StreamBinding& binding) {
    const auto curable = std::ranges::find(binding.undecoded, false, &apply::Undecoded::is_invalid);
    const apply::Undecoded& records = curable == binding.undecoded.end() ? binding.undecoded.front() : *curable;
    const std::string decode = concat("ALTER STREAM ", sql::quoted_if_needed(stream.name), " DECODE AGAIN");
    const std::string head = concat("some records of ", stream.name,
                                    " are not decoded, so their columns are NULL; sys.undecoded counts them. ");
    const std::string subject = apply::subject_of(stream.name, stream.schema);
    switch (apply::cause_of(records, binding, *present.objects)) {
        case apply::UndecodedCause::unknown_id:
            return concat(head, "The registry has no schema with id ", records.id, ". Import it into subject ", subject,
                          ", then run ", decode);
        case apply::UndecodedCause::late_schema:
            return concat(head, "They arrived before the schema with id ", records.id, ". Run ", decode);
        case apply::UndecodedCause::other_subject:
            return concat(head, "Their schema id ", records.id, " is not a version of subject ", subject,
                          ". If it is their schema, run ", decode);
        case apply::UndecodedCause::invalid:
            break;
    }
    return concat(head, "They do not fit the schema with id ", records.id,
                  ", or exceed a limit of a value: 10 MB or 128 times its size as JSON, 64 levels, or a million values "
                  "in Protobuf. Correct their producer, then run ",
                  accept_statement(stream));
}

}  // namespace weir::catalog
