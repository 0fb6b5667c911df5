#include "connect/detail/restored.h"

#include "base/logs.h"
#include "base/text.h"
#include "connect/detail/mqtt_statements.h"
#include "definitions/undo_step.h"
#include "query/events.h"

#include <algorithm>
#include <map>
#include <utility>

namespace weir::connect {
namespace {

std::string repeats_after_restore(const Definition& sink, connection::Kind kind, std::int64_t written) {
    const adapters::Traits traits = sink.traits(kind);
    if (sink.is_keyed && !traits.collects_files)
        return traits.can_verify() ? "It writes all rows again, and deletes those that the copy lacks"
                                   : "It sends all rows again, but no deletion of those that the copy lacks";
    if (traits.stores_position)
        return concat("It goes on after the last row that both have. ",
                      kind == connection::Kind::mongodb ? "MongoDB may get its last batch again. " : "",
                      "A target that no longer has the sink's position gets all rows again");
    return concat("It goes on after the ", people_count_of(written, "row"),
                  " that it had written at the restored moment. The copy's later rows may repeat, with new ids");
}

}  // namespace

bool waits_after_restore(const Parts& parts, const Definition& definition) {
    return !definition.said.is_source && definition.log != current_log(parts.catalog.home().logs());
}

// No log gets an entry each microsecond.
std::uint64_t run_base_after_restore(const Parts& parts) {
    return static_cast<std::uint64_t>(parts.catalog.home().append_clock_ms()) * 1000;
}

Result<std::vector<std::string>> continue_after_restore(const Parts& parts, connection::Kind kind, Definition& sink) {
    const auto present = parts.catalog.snapshot();
    const Logs logs = parts.catalog.home().logs();
    sink.log_ends.clear();
    std::uint32_t earlier = 0;
    for (const LogStart& start : logs)
        sink.log_ends[std::exchange(earlier, start.number)] = start.after.value;
    sink.log = current_log(logs);
    sink.run_base = run_base_after_restore(parts);
    const Progress progress = decode_progress(find_state(*present->objects, sink.id, progress_part).text);
    const std::int64_t written = progress.epoch == sink.epoch ? progress.position.written : 0;
    return std::vector{concat("the target of sink ", sink.said.name,
                              " may have rows that were written after the restored moment, and that the copy lacks. ",
                              repeats_after_restore(sink, kind, written))};
}

std::optional<LogIndex> undone_until(const catalog::CatalogSnapshot& present, const Definition& sink) {
    const record::StreamPtr stream = present.stream(sink.said.relation);
    const auto stored = present.objects->find({apply::undo_kind_name, sink.said.relation});
    if (sink.said.is_source || sink.is_keyed || stream == nullptr || stream->is_derived || stream->is_table() ||
        stream->id.packed() == sink.relation_id || stored == present.objects->end())
        return std::nullopt;
    const apply::UndoRecord undo = apply::UndoRecord::of(stored->second->body);
    const bool is_back = undo.state == apply::UndoRecord::State::restored && undo.id == stream->id &&
                         undo.former.packed() == sink.relation_id;
    return is_back ? std::optional(undo.moment) : std::nullopt;
}

void continue_after_undo(const apply::ObjectMap& objects, const Definition& before, LogIndex restored,
                         Definition& sink) {
    sink.index = std::min(before.index, restored.value);  // for a sink with FROM NOW that has never run
    const Progress progress = decode_progress(find_state(objects, before.id, progress_part).text);
    const std::optional<adapters::Position> last = progress.epoch == before.epoch && progress.start
                                                       ? progress.position
                                                       : adapters::Position::parse(before.resumed_at);
    Result<query::Cursor> cursor = query::Cursor::parse(last.value_or(adapters::Position()).cursor);
    if (!last || !cursor) return;
    query::Cursor& next = cursor.value();
    if (next.index > restored) next = {next.shard, LogIndex(restored.value + 1), 0};
    next.log = sink.log;
    sink.resumed_at = adapters::Position{next.text(), last->passed}.text();
}

Status detach_connectors(const Parts& parts) {
    std::map<std::string, std::string> new_slots;  // sources that shared a slot still do
    for (Definition& one : definitions_in(*parts.catalog.snapshot()->objects)) {
        one.is_paused = one.is_detached = true;
        one.revision++;
        if (one.has_session()) one.client_id = new_mqtt_client_id();
        if (one.has_slot()) {
            const std::string stem = one.slot.substr(0, one.slot.rfind('_') + 1);
            one.slot = new_slots.try_emplace(one.slot, stem + catalog::random_id()).first->second;
        }
        TRY(put_revised(parts.catalog, definition_kind, one.said.name, {one.revision, one.id, encode_definition(one)}));
    }
    return {};
}

}  // namespace weir::connect
