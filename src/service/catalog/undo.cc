#include "catalog/undo.h"

#include "base/ascii.h"
#include "base/message.h"
#include "base/number_text.h"
#include "catalog/pasts.h"
#include "definitions/archive_objects.h"
#include "definitions/tables.h"

#include <algorithm>
#include <utility>

namespace weir::catalog {
namespace {

std::uint64_t cluster_hash_of(const record::FingerprintKey& key) {
    return record::fingerprint(key, "the cluster of an undo").hi;
}

void live_shard_fields(auto& wire, auto& live) {
    wire(live.shard, live.index, live.now_ms, live.cluster_hash, live.history);
    wire.list(live.logs, [&](auto& log) { wire(log.number, log.after); });
    wire.list(live.objects, [&](auto& object) {
        wire(object.name, object.id, object.type, object.statement, object.state.phase, object.state.reason,
             object.sources, object.start_offsets, object.end_offsets, object.keeps_old_rows);
    });
    wire.list(live.undos, [&](auto& undo) {
        auto& record = undo.record;
        wire(undo.name, record.state, record.moment, record.former, record.id, record.progress, record.resent_at);
    });
    wire.list(live.deletions, [&](auto& deletion) { wire(deletion.index, deletion.time_ms, deletion.statement); });
}

}  // namespace

bool LiveShard::comes_from(const record::FingerprintKey& key, const Logs& copy_logs, LogIndex moment) const {
    const std::uint32_t number = current_log(copy_logs);
    const std::optional<LogIndex> end = number == current_log(logs) ? index : end_of_log(logs, number);
    return cluster_hash == cluster_hash_of(key) && end && moment <= *end;
}

const LiveShard::Object* LiveShard::find(std::string_view name) const {
    const auto at = std::ranges::find_if(objects, [name](const Object& one) { return same_text(one.name, name); });
    return at == objects.end() ? nullptr : &*at;
}

const LiveShard::Object* LiveShard::find(ObjectId id) const {
    const auto at = std::ranges::find(objects, id, &Object::id);
    return at == objects.end() ? nullptr : &*at;
}

const apply::UndoRecord* LiveShard::undo_of(ObjectId id) const {
    const auto at = std::ranges::find_if(undos, [id](const Undo& one) { return one.record.id == id; });
    return at == undos.end() ? nullptr : &at->record;
}

std::string LiveShard::encode() const {
    std::string bytes;
    MessageWriter out(bytes);
    live_shard_fields(out, *this);
    return bytes;
}

Result<LiveShard> LiveShard::decode(std::string_view bytes) {
    MessageReader in(bytes);
    LiveShard live;
    live_shard_fields(in, live);
    if (in.is_whole()) return live;
    return Error{Errc::corrupt, "the server's answer cannot be read: run `weir archive undo` of the server's version"};
}

Status check_can_undo(const CatalogSnapshot& present) {
    if (!apply::is_held(*present.objects)) return {};
    return Error{Errc::conflict, "this shard is on hold after a restore: run `weir archive resume` first"};
}

Status check_not_appending(const CatalogSnapshot& present, const std::string& name) {
    const apply::ObjectMap& objects = *present.objects;
    const auto first = objects.lower_bound({apply::undo_kind_name, ""});  // each request asks, and most find none
    if (first == objects.end() || first->first.first != apply::undo_kind_name) return {};
    const auto at = objects.find({apply::undo_kind_name, name + replica::set_aside_suffix});
    if (at == objects.end() || apply::UndoRecord::of(at->second->body).state != apply::UndoRecord::State::appending)
        return {};
    return make_error(Errc::recovering, "an undo is restoring ", name,
                      "; nothing was stored: send it again. If `weir archive undo` was interrupted, run it again");
}

Result<LiveShard> describe_for_undo(Catalog& catalog, Clock& clock) {
    shard::Handle& home = catalog.home();
    const LogIndex index = home.visible();
    const auto present = catalog.snapshot();
    TRY(check_can_undo(*present));
    const auto history = apply::archive_history(*present->objects);
    LiveShard live{home.id(),
                   index,
                   std::max(home.append_clock_ms(), clock.wall_ms()),
                   cluster_hash_of(home.fingerprint_key()),
                   history ? history->id : "",
                   home.logs()};
    Pasts pasts = TRY(read_pasts(home, clock));
    for (const auto& stream : present->streams) {
        const record::Stream& def = *stream.value;
        LiveShard::Object object{def.name, def.id, def.is_table() ? apply::NameType::table : apply::NameType::stream,
                                 def.statement};
        object.start_offsets = std::move(pasts[def.id].start_offsets);
        object.end_offsets = std::move(pasts[def.id].end_offsets);
        if (const ViewPtr flow = present->flow(def.name)) {
            object.state = flow->state;
            object.sources = flow->sources;
        }
        live.objects.push_back(std::move(object));
    }
    for (const auto& named : present->views) {
        const ViewDefinition& view = *named.value;
        if (view.kind != apply::FlowKind::view) continue;
        const auto stored = sql::stored_view(view.statement);
        live.objects.push_back({view.name, view.id, apply::NameType::view, view.statement, view.state, view.sources});
        live.objects.back().keeps_old_rows =
            view.kept_before_ms != INT64_MIN || (stored && stored.value().revision > 0);
    }
    const auto objects_of = [&present](const char* kind) {
        return apply::objects_of(*present->objects, *apply::find_catalog_kind(kind));
    };
    for (const auto& [name, object] : objects_of(apply::undo_kind_name))
        live.undos.push_back({std::string(name), apply::UndoRecord::of(object->body)});
    for (const auto& [name, object] : objects_of(apply::deletion_kind_name))
        live.deletions.push_back(
            {LogIndex(leading_number<std::uint64_t>(name)), object->created_at_ms, object->body[2]});
    return live;
}

}  // namespace weir::catalog
