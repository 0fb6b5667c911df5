// Recognises the files that would put a source into a loop (detail/circles.h). These are files that a sink of the
// source's own stream has written, with events that arrived after the source began. A file's name contains the sink's
// random epoch, so the file is recognised even if it was moved or copied. Owner: the process's main thread.
#pragma once

#include "adapters/range_names.h"
#include "connect/worker/job.h"
#include "query/log_snapshot.h"

#include <optional>
#include <string>

namespace weir::connect {

// Records the stream's new file sinks in `job.progress`, and returns whether there were any. Call it after each
// listing.
inline Result<bool> notice_own_sinks(Job& job) {
    constexpr std::size_t own_sinks_max = 1000;
    Progress& progress = job.progress;
    if (progress.began_at < 0) {
        const query::LogSnapshot log = TRY(job.in_snapshot([&job]() -> Result<query::LogSnapshot> {
            return query::read_log_snapshot(*job.tables, TRY(job.stream())->id);
        }));
        progress.began_at = 0;
        for (const auto& [partition, bound] : log.bounds)
            progress.began_at += bound.end_offset;
    }
    bool has_new = false;
    for (const message::OwnSink& sink : TRY(job.ask(message::ListOwnSinks{}))) {
        if (progress.own_sinks.contains(sink.epoch)) continue;
        if (progress.own_sinks.size() >= own_sinks_max)
            progress.own_sinks.clear();  // the next call finds the existing sinks again
        progress.own_sinks[sink.epoch] = sink.name;
        has_new = true;
    }
    return has_new;
}

// Returns the error that stops the source if loading the file at `path` would start a loop.
inline std::optional<Error> circle_at(const Job& job, const std::string& path) {
    for (const auto& [epoch, sink] : job.progress.own_sinks) {
        if (path.find(epoch) == std::string::npos) continue;
        if (const auto range = adapters::RangeName::of_path(path); range && range->until <= job.progress.began_at)
            break;
        return make_error(Errc::unsupported, "sink ", sink, " has written ", path, " from ",
                          job.definition.said.relation,
                          " after this source began to fill that stream, so each event would go round without end. "
                          "Drop this source, and load the files into a new stream");
    }
    return std::nullopt;
}

}  // namespace weir::connect
