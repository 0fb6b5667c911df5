// A column that gains a path (sql/column_paths.h): the part of Applier::Flows that passes it on, within the same entry.
//
// A derived stream with SELECT * keeps the bytes of events and reads them by its own columns, so these need the path
// too. All other flows take their values from the columns that they read.
#include "apply/flows/flows.h"
#include "sql/column_paths.h"

#include <algorithm>
#include <span>
#include <utility>

namespace weir::apply {
namespace {

// `by_rename`: whether a column also counts if it has got another name.
bool has_gained_path(const record::Schema& before, const record::Schema& after, bool by_rename) {
    return std::ranges::any_of(after.columns, [&](const record::Column& now) {
        const int index = now.further_paths.empty() && now.earlier_paths.empty() ? -1 : before.numbered(now.number);
        if (index < 0) return false;
        const record::Column& old = before.columns[static_cast<std::size_t>(index)];
        // A column that gives its old name to another keeps its stored values too.
        const bool is_rename = old.name != now.name || now.further_paths.size() < old.further_paths.size();
        return sql::gains_paths(old, now) && (by_rename || !is_rename);
    });
}

// Returns the copy's new statement. Empty: it needs none.
Result<std::string> statement_with_paths(const record::Stream& copy, const record::Schema& before,
                                         const record::Schema& after) {
    sql::CreateStream next = TRY(stored_stream(copy.name, copy.statement));
    const Result<bool> has_gained = sql::copy_gained_paths(next, before, after);
    if (!has_gained)
        return make_error(Errc::conflict, copy.name, " copies whole events, and its ", has_gained.error().detail);
    if (!has_gained.value()) return std::string();
    std::string statement = sql::definition(std::move(next));
    TRY(sql::check_length(statement, "with the new paths"));
    return statement;
}

}  // namespace

// Returns the derived streams that have the bytes of the stream's events, directly or through others.
Result<std::vector<Applier::Stream*>> Applier::Flows::copies_of(Stream& stream) const {
    std::vector<Stream*> found{&stream};
    for (std::size_t next = 0; next < found.size(); ++next) {
        for (const View* reader : found[next]->views) {
            if (reader->kind != FlowKind::stream || std::ranges::count(found, reader->output) > 0) continue;
            const sql::CreateStream create = TRY(stored_stream(reader->name, reader->statement));
            if (!create.query || !create.query->is_whole_event()) continue;
            // The second input of a join gives no bytes.
            const auto copied = std::span(reader->inputs).first(create.query->selects().size());
            if (std::ranges::count(copied, found[next]) > 0) found.push_back(reader->output);
        }
    }
    found.erase(found.begin());
    std::ranges::sort(found, {}, [](const Stream* copy) { return copy->def->id; });
    return found;
}

Status Applier::Flows::check_gained_paths(Stream& stream, const record::Schema& after) const {
    const record::Schema& before = stream.def->schema;
    if (stream.def->is_derived || !has_gained_path(before, after, true)) return {};
    std::size_t bytes = 0;
    for (const Stream* copy : TRY(copies_of(stream))) {
        const std::size_t size = TRY(statement_with_paths(*copy->def, before, after)).size();
        bytes += size - std::min(size, copy->def->statement.size());
        std::vector<View*> flows = copy->views;
        flows.push_back(copy->flow);
        for (const View* flow : flows)
            if (size > 0 && flow->build)
                return make_error(Errc::building, flow->name,
                                  " is being built: send the statement again when it is live");
    }
    return self_.names_.check_definition_bytes(bytes, 0);
}

Status Applier::Flows::pass_on_paths(Stream& stream, const record::Schema& before) {
    const record::Schema& after = stream.def->schema;
    if (stream.def->is_derived || !has_gained_path(before, after, true)) return {};
    std::vector<Stream*> streams = TRY(copies_of(stream));
    for (Stream* copy : streams) {
        const record::StreamPtr def = copy->def;
        if (const std::string statement = TRY(statement_with_paths(*def, before, after)); !statement.empty())
            TRY(self_.alter_stream(*copy, {def->id, def->version + 1, def->name, statement}));
    }
    // RENAME only adds a path that no stored event has. Any other may give `weir doctor` values that the flows missed.
    if (!has_gained_path(before, after, false) || stream.events_ever() == 0) return {};
    streams.push_back(&stream);
    for (const Stream* source : streams) {
        for (View* reader : source->views) {
            reader->history.was_replaced = reader->changed = true;
            reader->has_one_delay = false;  // the checkpoint has no history of a view over one stream
        }
    }
    if (stream.flow != nullptr) stream.flow->history.was_replaced = true;
    return {};
}

}  // namespace weir::apply
