#include "shard/shard_metrics.h"

#include <cstdint>
#include <vector>

namespace weir::shard {

void register_metrics(obs::Metrics& metrics, const MetricSources& of) {
    auto one = [&metrics](const char* name, const char* help, bool is_counter, auto read) {
        metrics.on_scrape(name, help, is_counter, [read] {
            return std::vector<obs::Metrics::Sample>{{{}, static_cast<double>(read())}};
        });
    };
    const auto counter = [&one](const char* name, const char* help, const std::atomic<std::uint64_t>& value) {
        one(name, help, true, [&value] { return value.load(); });
    };
    const auto gauge = [&one](const char* name, const char* help, const auto& value) {
        one(name, help, false, [&value] { return value.load(); });
    };
    const auto& admission = of.admission.counters;
    const auto& flusher = of.flusher;
    const auto& apply = of.apply;
    metrics.on_scrape("weir_events_total", "Events received, by outcome.", true, [&admission] {
        const auto sample = [](const char* result, std::uint64_t value) {
            return obs::Metrics::Sample{{{"result", result}}, static_cast<double>(value)};
        };
        return std::vector{sample("stored", admission.accepted), sample("duplicate", admission.duplicates),
                           sample("dead_lettered", admission.dead_lettered), sample("refused", admission.refused)};
    });
    counter("weir_bad_event_times_total",
            "Events of undeclared streams counted at their arrival time, because their timestamp is invalid or too far "
            "in the future.",
            admission.bad_times);
    counter("weir_entries_total", "Log entries proposed by this node.", admission.entries);
    counter("weir_entry_bytes_total", "Bytes of log entries proposed by this node, before compression.",
            admission.entry_bytes);
    counter("weir_entry_saved_bytes_total", "Bytes that compression has saved in those log entries.",
            admission.saved_bytes);
    one("weir_requests_turned_away_total",
        "Ingest requests refused without storing anything, for example because the queue was full.", true,
        [of, &admission] { return of.turned_away.load() + admission.busy.load(); });
    counter("weir_idempotent_replays_total", "Requests answered from the stored response of their Idempotency-Key.",
            admission.answered_again);
    counter("weir_update_retries_total",
            "Times that an UPDATE or upsert read its rows again, because one may have changed.", admission.outdated);
    gauge("weir_dedup_memory_bytes", "Memory of the dedup index: tables, filters and fences.",
          admission.dedup_memory_bytes);
    gauge("weir_dedup_memory_needed_bytes",
          "The limits.dedup_memory that the ids of DEDUP WITHIN need now; leader only.",
          admission.dedup_memory_needed_bytes);
    gauge("weir_dedup_table_ids", "Dedup ids in memory that are not in the on-disk index yet.",
          admission.dedup_table_ids);
    counter("weir_wal_flushes_total", "fdatasync calls of the write-ahead log.", flusher.flushes);
    counter("weir_wal_bytes_total", "Bytes written to the write-ahead log.", flusher.bytes);
    gauge("weir_wal_bytes_in_use", "Bytes of write-ahead log that cannot be reclaimed yet.", flusher.wal_bytes);
    gauge("weir_disk_full", "1 while the disk is below its reserve and events are refused.", flusher.disk_full);
    counter("weir_disk_cut_events_total", "Events that MIN has removed, because disks were short of space.",
            apply.disk_cut_events);
    counter("weir_deletions_total", "DELETE statements that this node has applied since its start.", apply.deletions);
    counter("weir_table_slices_total",
            "Slices of background work on dropped tables, dropped columns and table compaction.", apply.upkeep_slices);
    one("weir_deletion_pending", "1 while files of this node may still hold bytes that a DELETE has removed.", false,
        [&apply] { return apply.is_erasing ? 1 : 0; });
    metrics.on_scrape("weir_cleanup_step_seconds",
                      "How long the removal of deleted, dropped or expired data has been at its present step.", false,
                      [&apply] {
                          const char* const step = apply.purge_step;
                          if (*step == '\0') return std::vector<obs::Metrics::Sample>();
                          const double seconds = static_cast<double>(apply.purge_waited_ms.load()) / 1000;
                          return std::vector<obs::Metrics::Sample>{{{{"step", step}}, seconds}};
                      });
    gauge("weir_cleanup_needed_bytes", "The free disk space that this step waits for; 0: none.", apply.purge_room);
    counter("weir_applied_entries_total", "Log entries applied.", apply.entries);
    counter("weir_applied_records_total", "Records applied, dead letters included.", apply.records);
    counter("weir_apply_entries_from_wal_total", "Entries that apply read back from the write-ahead log.",
            apply.from_wal);
    counter("weir_apply_records_decoded_again_total", "Events that were parsed a second time, from the log.",
            apply.decoded_again);
    counter("weir_apply_records_from_column_files_total", "Events that builds and repairs read from column files.",
            apply.from_column_files);
    counter("weir_apply_unplanned_decodes_total", "Events parsed once more for a column that a flow's plan lacks.",
            apply.unplanned_decodes);
    counter("weir_row_commits_total", "SQLite transactions of view rows.", apply.row_commits);
    counter("weir_view_rows_written_total", "View rows written.", apply.rows);
    metrics.on_scrape(
        "weir_omissions", "Events and values that flows have left out, by reason, as in sys.omissions.", false,
        [&apply] {
            std::vector<obs::Metrics::Sample> samples;
            samples.reserve(record::all_omissions.size());
            for (const record::Omission why : record::all_omissions)
                samples.push_back({{{"reason", std::string(record::omission_name(why))}},
                                   static_cast<double>(apply.omissions.at(static_cast<std::size_t>(why)).load())});
            return samples;
        });
    counter("weir_late_events_total", "Late events.", apply.late);
    counter("weir_rewritten_segments_total", "Segments written again without deleted or compacted events.",
            apply.rewritten_segments);
    counter("weir_removed_events_total", "Events that deletion or compaction has removed from this node's segments.",
            apply.removed_records);
    gauge("weir_rewrites_waiting", "Deletions and compactions of partitions that this node still has to carry out.",
          apply.rewrites_waiting);
    gauge("weir_dedup_changes_waiting",
          "Streams whose ids this node still has to rewrite, after SET DEDUP KEY or FORGET IDS.",
          apply.id_changes_waiting);
    counter("weir_checkpoints_total", "Checkpoints completed.", apply.checkpoints);
    counter("weir_log_syncs_total", "Syncs of event files between checkpoints, because too many files were open.",
            apply.log_syncs);
    counter("weir_view_spills_total",
            "Spills of view state to disk between checkpoints, because it exceeded its memory.", apply.spills);
    one("weir_committed_index", "Highest committed log index.", false, [of] { return of.raft.committed().value; });
    one("weir_visible_index", "Highest log index that queries see.", false, [of] { return of.visible.value(); });
    one("weir_apply_lag_entries", "Query lag: log entries that are committed and not queryable yet.", false, [of] {
        const std::uint64_t visible = of.visible.value(), committed = of.raft.committed().value;
        return committed > visible ? committed - visible : 0;
    });
    one("weir_apply_backlog_seconds", "Estimated time until the stored events are queryable; leader only.", false,
        [&admission] { return static_cast<double>(admission.backlog_us.load()) / 1e6; });
    counter("weir_delayed_acknowledgements_total",
            "Ingest requests that were acknowledged later, to slow a sender that feeds a long backlog.",
            admission.delayed);
    counter("weir_held_requests_total",
            "Ingest requests that waited before they entered the log, because their stream causes a long backlog.",
            admission.held);
    counter(
        "weir_measurement_waits_total",
        "Ingest requests that waited before they entered the log, because their stream's cost was not measured yet.",
        admission.measurement_waits);
    gauge("weir_held_requests", "Ingest requests that are waiting to enter the log, for either reason; leader only.",
          admission.held_now);
    one("weir_append_clock_alert",
        "1 while the wall clock is an hour away from the append clock, or after a gap of 30 days.", false,
        [of] { return of.admission.append_clock.alert() ? 1 : 0; });
    one("weir_admission_queue_bytes", "Bytes of ingest requests waiting to be written.", false,
        [of] { return of.request_bytes(); });
    one("weir_apply_queue_bytes", "Bytes of committed log entries waiting to be applied.", false,
        [of] { return of.apply_bytes(); });
}

}  // namespace weir::shard
