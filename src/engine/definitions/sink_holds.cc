#include "definitions/sink_holds.h"

#include "base/ascii.h"
#include "base/concat.h"
#include "base/json.h"
#include "base/limits.h"

#include <algorithm>
#include <cstddef>
#include <numeric>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::size_t connector_id_member = 1, connector_text_member = 2;  // of kinds/revised.cc

// Returns an empty object until the sink has logged a position in its present epoch.
Json logged_progress(const ObjectMap& objects, const CatalogObject& sink, const Json& definition) {
    const auto part = objects.find({"connector_state", concat('c', sink.body[connector_id_member], ".progress")});
    if (part == objects.end()) return Json::object();
    const Json progress = json_or_null<Json>(part->second->body[connector_text_member]);
    return progress.is_object() && progress.value("epoch", "") == definition.value("epoch", "") ? progress
                                                                                                : Json::object();
}

// Without offsets, all events are kept.
std::vector<std::int64_t> written_offsets(const ObjectMap& objects, const CatalogObject& sink, const Json& definition) {
    return logged_progress(objects, sink, definition).value("offsets", std::vector<std::int64_t>());
}

}  // namespace

std::uint64_t StreamHold::limit_bytes(std::uint64_t free_bytes) const {
    const std::uint64_t room = free_bytes - std::min(free_bytes, limits::disk_reserve_bytes);
    return held_bytes_max > 0 ? std::min(room, static_cast<std::uint64_t>(held_bytes_max)) : room;
}

std::vector<HoldingSink> holding_sinks(const ObjectMap& objects) {
    std::vector<HoldingSink> all;
    for (const auto& [name, sink] : objects_of(objects, *find_catalog_kind("connector"))) {
        const std::string& text = sink->body[connector_text_member];
        if (text.find("is_lossless") == std::string::npos) continue;  // saves parsing the others
        const Json definition = json_or_null<Json>(text);
        if (!definition.is_object() || !definition.value("is_lossless", false) ||
            definition.value("is_detached", false))
            continue;
        all.push_back({std::string(name), sink->body[connector_id_member], definition.value("epoch", ""),
                       ObjectId::from_packed(definition.value("relation_id", std::uint64_t{0})),
                       written_offsets(objects, *sink, definition),
                       definition.value("held_bytes_max", std::int64_t{0})});
    }
    return all;
}

StreamHolds stream_holds(const ObjectMap& objects) {
    StreamHolds holds;
    std::map<ObjectId, std::int64_t> least_written;
    for (HoldingSink& sink : holding_sinks(objects)) {
        const ObjectId stream = sink.stream;
        std::vector<std::int64_t> offsets = std::move(sink.offsets);
        const std::int64_t written = std::accumulate(offsets.begin(), offsets.end(), std::int64_t{0});
        const bool is_first = least_written.try_emplace(stream, written).second;
        StreamHold& hold = holds[stream];
        if (is_first || written < least_written[stream]) {
            least_written[stream] = written;
            hold.sink = sink.name;
            hold.held_bytes_max = sink.held_bytes_max;
        }
        if (!is_first) add_needed_offsets(offsets, hold.offsets);
        hold.offsets = std::move(offsets);
    }
    return holds;
}

Backlogs sink_backlogs(const ObjectMap& objects) {
    Backlogs backlogs;
    for (const auto& [name, sink] : objects_of(objects, *find_catalog_kind("connector"))) {
        const Json definition = json_or_null<Json>(sink->body[connector_text_member]);
        // A keyed sink writes the rows of a table or a view, which do not expire.
        const auto is_set = [&definition](const char* flag) { return definition.value(flag, false); };
        if (!definition.is_object() || is_set("is_source") || is_set("is_keyed") || is_set("is_lossless") ||
            is_set("is_detached"))
            continue;
        const std::vector<std::int64_t> offsets = written_offsets(objects, *sink, definition);
        const ObjectId stream = ObjectId::from_packed(definition.value("relation_id", std::uint64_t{0}));
        add_needed_offsets(backlogs.try_emplace(stream, offsets).first->second, offsets);
    }
    return backlogs;
}

KeyedSinks keyed_sinks(const ObjectMap& objects) {
    KeyedSinks sinks;
    for (const auto& [name, sink] : objects_of(objects, *find_catalog_kind("connector"))) {
        const Json definition = json_or_null<Json>(sink->body[connector_text_member]);
        if (!definition.is_object() || definition.value("is_source", false) || !definition.value("is_keyed", false) ||
            definition.value("is_detached", false))
            continue;
        const std::int64_t entry = logged_progress(objects, *sink, definition).value("held_entry", std::int64_t{0});
        std::vector<std::int64_t>& written = sinks[lower_ascii(definition.value("relation", ""))];
        written.insert(std::ranges::upper_bound(written, entry), entry);
    }
    return sinks;
}

void add_needed_offsets(std::vector<std::int64_t>& needed, const std::vector<std::int64_t>& other) {
    needed.resize(std::min(needed.size(), other.size()));
    for (std::size_t p = 0; p < needed.size(); p++)
        needed[p] = std::min(needed[p], other[p]);
}

bool needs_offsets_below(const std::vector<std::int64_t>& needed, PartitionNo partition, std::int64_t end) {
    const auto at = static_cast<std::size_t>(partition);
    return partition >= 0 && end > (at < needed.size() ? needed[at] : 0);
}

}  // namespace weir::apply
