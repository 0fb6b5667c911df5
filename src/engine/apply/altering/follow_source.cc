// Changes that apply makes by itself: a column follows its field in a new schema, and a table FROM TOPIC gains the new
// columns of its stream. Each is an ordinary change of a definition, within the entry that causes it, so no event comes
// in between. One that has to wait for a build is tried again in the entry after "view live".
#include "apply/flows/flows.h"
#include "base/format_rules.h"
#include "base/text.h"
#include "base/utf8.h"
#include "binder/reads.h"
#include "binder/tokens.h"
#include "definitions/fixed_sinks.h"
#include "obs/log.h"
#include "planner/restate.h"
#include "planner/schema_columns.h"
#include "sql/alter_columns.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace weir::apply {
namespace {

using MisfitState = ColumnMisfit::State;

constexpr std::size_t obstacle_bytes_max = 500;

// Any other failure of a change is only its answer.
bool ends_apply(const Status& status) {
    return !status && (status.error().code == Errc::io || status.error().code == Errc::disk_full);
}

Status check_sinks_follow(const ObjectMap& objects, const record::Stream& before, const record::Schema& after) {
    for (std::size_t c = 0; c < std::min(before.schema.columns.size(), after.columns.size()); ++c) {
        const record::Column& old = before.schema.columns[c];
        if (!sql::is_wider(old, after.columns[c])) continue;
        if (const std::string sink = sink_with_fixed_type(objects, before.name, !old.is_exact()); !sink.empty())
            return make_error(Errc::conflict, "the target of sink ", sink, " cannot take the wider type");
    }
    return {};
}

// Returns the entry that the ALTER with these clauses would be. Errors: building; others, if something cannot follow.
Result<log::DefineStream> planned_change(const Definitions& present, const ObjectMap& objects,
                                         const record::Stream& def, const std::vector<std::string>& clauses) {
    const std::string text = concat("ALTER STREAM ", sql::quoted_if_needed(def.name), ' ', join_with(clauses, ", "));
    const auto alter = TRY(sql::parse_as<sql::AlterStream>(text));
    const std::string statement =
        sql::definition(TRY(sql::altered(TRY(stored_stream(def.name, def.statement)), alter)));
    auto later = std::make_shared<record::Stream>(sql::stream_of(TRY(stored_stream(def.name, statement)), statement));
    later->id = def.id;
    log::DefineStream define{def.id, def.version + 1, def.name, statement};
    define.author.text = cut_utf8(text + " -- to follow its schema", log::Author::text_bytes_max);
    define.readers = TRY(restated_readers(present, def, later));
    const auto text_of = [&define](const ViewDefinition& flow, const sql::FindStream&) -> Result<std::string> {
        const auto found = std::ranges::find(define.readers, flow.id, &log::Restated::flow);
        return found == define.readers.end() ? flow.statement : found->text;
    };
    TRY(check_sinks_follow(objects, def, later->schema));
    for (const WidenedFlow& widened : TRY(widened_flows(present, def, later, text_of)))
        TRY(check_sinks_follow(objects, *present.source(widened.flow->name), widened.as_source->schema));
    return define;
}

void note_obstacle(ColumnMisfit& misfit, const Error& error) {
    const bool waits = error.code == Errc::building;
    misfit.state = waits ? MisfitState::waiting : MisfitState::blocked;
    misfit.obstacle = waits ? "a flow is being built" : cut_utf8(error.detail, obstacle_bytes_max);
}

}  // namespace

// All waiting misfits of one kind that can be mended go into one change.
Status Applier::Flows::mend_misfits(Stream& stream, ColumnMisfit::Kind kind, std::vector<ColumnMisfit>& misfits) {
    const record::StreamPtr def = stream.def;
    std::vector<std::string> clauses;
    std::vector<ColumnMisfit*> included;
    std::optional<log::DefineStream> define;
    for (ColumnMisfit& misfit : misfits) {
        const int index = def->schema.numbered(misfit.column);
        if (misfit.kind != kind || misfit.state != MisfitState::waiting || index < 0) continue;
        const record::Column& column = def->schema.columns[static_cast<std::size_t>(index)];
        if (fits_now(column, misfit)) continue;
        const Status planned = [&]() -> Status {
            std::vector<std::string> more = clauses;
            more.push_back(TRY(mending_clause(column, misfit)));
            define = TRY(planned_change(self_.present_, self_.objects_.all(), *def, more));
            clauses = std::move(more);
            return {};
        }();
        if (planned)
            included.push_back(&misfit);
        else
            note_obstacle(misfit, planned.error());
    }
    if (!define) return {};
    // A flow can be seeded only once in an entry, and another stream of this subject may have widened it.
    const auto was_widened = [this](const log::Restated& reader) { return widened_in_entry_.contains(reader.flow); };
    Status changed = std::ranges::any_of(define->readers, was_widened)
                         ? Error{Errc::conflict, "another stream has widened one of its flows at the same time"}
                         : self_.alter_stream(stream, *define);
    if (ends_apply(changed)) return changed;
    for (const log::Restated& reader : changed ? define->readers : std::vector<log::Restated>())
        widened_in_entry_.insert(reader.flow);
    for (ColumnMisfit* misfit : changed ? std::vector<ColumnMisfit*>() : included)
        note_obstacle(*misfit, changed.error());
    return {};
}

Status Applier::Flows::follow_schema(Stream& stream, std::int64_t append_ms) {
    const ObjectName name = StreamBinding::name_of(stream.def->id);
    const auto before = TRY(find_in(self_.objects_.snapshot())(name));
    StreamBinding binding = StreamBinding::of(before.get());
    if (binding.misfits.empty()) return {};
    TRY(mend_misfits(stream, ColumnMisfit::Kind::path, binding.misfits));
    TRY(mend_misfits(stream, ColumnMisfit::Kind::type, binding.misfits));
    const record::Schema& schema = stream.def->schema;
    std::erase_if(binding.misfits, [&schema](const ColumnMisfit& one) { return schema.numbered(one.column) < 0; });
    for (ColumnMisfit& misfit : binding.misfits) {
        const record::Column& column = schema.columns[static_cast<std::size_t>(schema.numbered(misfit.column))];
        if (misfit.state != MisfitState::mended && fits_now(column, misfit)) {
            misfit.state = MisfitState::mended;
            misfit.obstacle.clear();
            if (misfit.events != stream.events_ever())
                misfit.flows = readers_of_column(self_.present_, *stream.def, column.name);
        }
        std::erase_if(misfit.flows, [this](ObjectId flow) { return !self_.views_.contains(flow); });
    }
    std::erase_if(binding.misfits, [](const ColumnMisfit& one) {
        return one.state == MisfitState::mended && one.flows.empty() && one.kind != ColumnMisfit::Kind::unplaced;
    });
    if (binding.misfits == StreamBinding::of(before.get()).misfits) return {};
    return self_.change_objects(self_.objects_.put({name.first, name.second, binding.body()}, append_ms));
}

Status Applier::Flows::inherit_misfits(const View& old, const View& next) {
    for (const Stream* input : old.inputs) {
        const ObjectName name = StreamBinding::name_of(input->def->id);
        StreamBinding binding = StreamBinding::of(TRY(find_in(self_.objects_.snapshot())(name)).get());
        const std::vector<ColumnMisfit> before = binding.misfits;
        for (ColumnMisfit& misfit : binding.misfits)
            std::ranges::replace(misfit.flows, old.id, next.id);
        if (binding.misfits == before) continue;
        TRY(self_.change_objects(
            self_.objects_.put({name.first, name.second, binding.body()}, self_.last_append_ms())));
    }
    return {};
}

Status Applier::Flows::extend_topic_tables(const Stream& stream) {
    if (self_.format() < since::topic_tables_gain_columns) return {};
    for (const View* table : std::vector(stream.views)) {
        const record::StreamPtr def = table->output == nullptr ? nullptr : table->output->def;
        const auto is_missing = [&def](const record::Column& column) { return def->schema.column(column.name) < 0; };
        if (def == nullptr || !def->is_from_topic || std::ranges::none_of(stream.def->schema.columns, is_missing))
            continue;
        const std::string text = concat("CREATE OR REPLACE TABLE ", sql::quoted_if_needed(def->name), " FROM TOPIC ",
                                        sql::quoted_if_needed(stream.def->name));
        const std::int64_t began_us = self_.clock_.monotonic_us();
        Status extended = [&]() -> Status {
            const sql::CreateStream present = TRY(stored_stream(def->name, def->statement));
            const auto sent = TRY(sql::parse_as<sql::CreateStream>(text));
            log::DefineStream define{def->id, def->version + 1, def->name,
                                     sql::definition(TRY(settle_flow(sent, &present, find_by_name(), self_.format())))};
            define.author.text = text + " -- to follow its stream";
            return self_.alter_stream(*table->output, define);
        }();
        if (ends_apply(extended)) return extended;
        // A column that comes with a registered schema has no statement whose answer could say this.
        if (const std::int64_t wait_ms = (self_.clock_.monotonic_us() - began_us) / 1000; wait_ms >= 1000)
            obs::log(obs::Level::warning, "flows_waited", {{"table", def->name}, {"ms", std::to_string(wait_ms)}});
        if (extended || extended.error().code == Errc::building) continue;
        log::Author author;
        author.text = cut_utf8(concat("-- table ", def->name, " did not get the new columns of ", stream.def->name,
                                      ": ", extended.error().detail),
                               log::Author::text_bytes_max);
        self_.record_change(def->id, def->name, author);
    }
    return {};
}

Status Applier::Flows::follow_after_build(std::int64_t append_ms) {
    if (self_.format() < since::columns_follow_schemas) return {};
    for (const auto& [id, stream] : self_.streams_) {
        TRY(follow_schema(*stream, append_ms));
        TRY(extend_topic_tables(*stream));
    }
    return {};
}

}  // namespace weir::apply
