#include "catalog/unwritten_events.h"

#include "base/text.h"
#include "catalog/mirrored_topics.h"
#include "definitions/sink_holds.h"
#include "obs/log.h"
#include "store/reader.h"

#include <algorithm>
#include <chrono>

namespace weir::catalog {
namespace {

std::string unwritten_state_name(const std::string& sink_id) {
    return concat('c', sink_id, ".unwritten");
}

Result<std::int64_t> count_offsets_from(shard::Handle& home, ObjectId stream,
                                        const std::vector<std::int64_t>& written) {
    if (home.disk_hangs()) return Error{Errc::io, "the disk hangs"};
    (void)home.wait_visible(home.committed(), std::chrono::seconds(1));
    const auto reader = TRY(store::Reader::open(home.data_dir() + "/view.db", [] { return std::int64_t{0}; }));
    std::int64_t count = 0;
    TRY(reader->begin_snapshot());
    TRY(reader->query_internal(
        "SELECT partition, start_offset, end_offset FROM main._ends WHERE stream = ?1 AND partition >= 0",
        [&](const std::vector<store::Value>& row) {
            const auto p = static_cast<std::size_t>(row[0].integer);
            count += std::max<std::int64_t>(row[2].integer - (p < written.size() ? written[p] : row[1].integer), 0);
        },
        {store::Value::of(static_cast<std::int64_t>(stream.packed()))}));
    reader->end_snapshot();
    return count;
}

}  // namespace

std::string UnwrittenEvents::count_text() const {
    return count ? "at most " + people_count_of(*count, "event") : "any events";
}

std::vector<UnwrittenEvents> count_unwritten_events(Catalog& catalog, const std::string& stream) {
    const auto present = catalog.snapshot();
    const record::StreamPtr dropped = present->stream(present->declared_name(stream));
    std::vector<UnwrittenEvents> all;
    for (const apply::HoldingSink& sink : apply::holding_sinks(*present->objects)) {
        if (dropped == nullptr || sink.stream != dropped->id) continue;
        const Result<std::int64_t> count = count_offsets_from(catalog.home(), sink.stream, sink.offsets);
        if (!count || count.value() > 0)
            all.push_back({sink.name, sink.id, sink.epoch, count ? std::optional(count.value()) : std::nullopt});
    }
    return all;
}

void report_unwritten_events(Catalog& catalog, const std::string& stream, const std::vector<UnwrittenEvents>& lost) {
    for (const UnwrittenEvents& one : lost) {
        obs::log(obs::Level::warning, "sink_lost_events",
                 {{"name", one.sink},
                  {"why", concat(stream, " was dropped with ", one.count_text(), " that the sink had not written")}});
        const std::string name = unwritten_state_name(one.sink_id);
        const std::int64_t revision = find_object(*catalog.snapshot()->objects, connector_state_kind, name).revision;
        // The DROP has already succeeded, so a failure to store the count is ignored.
        (void)put_revised(catalog, connector_state_kind, name,
                          {revision + 1, one.sink_id, one.epoch + one.count_text()});
    }
}

std::string reported_unwritten_events(const apply::ObjectMap& objects, const std::string& sink_id,
                                      const std::string& epoch) {
    const std::string text = find_object(objects, connector_state_kind, unwritten_state_name(sink_id)).text;
    return text.starts_with(epoch) ? text.substr(epoch.size()) : "";
}

}  // namespace weir::catalog
