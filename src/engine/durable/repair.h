// A run of the dedup index that is damaged or lost, made again from the stream's events, which hold every id.
//
// Meanwhile the old one stays in its place: requests that need what cannot be read of it are refused
// (replica/admission.h), and all else goes on. So it may take its time, on a thread of its own: it reads what was
// appended in the run's bucket of time, a sixteenth of WITHIN. Other runs may hold some of these ids as well, which
// harms nobody; so how many ids a run held tells nothing about the log. Those of the same bucket are replaced, too.
// What RETAIN took of that time is older than WITHIN, and so are ids that are not made again for it.
//
// Where MAX, a DELETE or compaction took events, their ids are only in runs. Then the neighbours stay, the intact pages
// are kept, and the events fill the gaps between those. An id is lost only if both its page and its event are.
//
// The same thread does the jobs of SET DEDUP KEY and FORGET IDS (id_changes.cc).
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "dedup/run.h"
#include "log/journal.h"
#include "log/partition.h"
#include "os/disk.h"
#include "record/fingerprint.h"
#include "record/stream.h"

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

namespace weir::apply {

// Events of one partition. `to` is not among them.
struct PlaceRange {
    dedup::Place from, to;
};
// Sorts the ranges, and joins those that touch.
void join_ranges(std::vector<PlaceRange>& ranges);
// Whether such ranges have the place.
bool has_place(const std::vector<PlaceRange>& ranges, dedup::Place place);

enum class RepairPurpose : std::uint8_t {
    damage,
    new_key,  // reads the ids of all buckets from first_bucket to that of `lost`, which is no run
    forget,   // writes `sources` again
};

struct RepairJob {
    std::string shard_dir;
    record::StreamPtr stream;
    record::FingerprintKey fingerprint_key;
    std::vector<log::ReadBound> partitions;
    log::JournalState journal;
    dedup::RunState lost;
    std::int64_t first_bucket = 0;  // its ids are of this one to its own; more than one where WITHIN may have changed
    std::uint64_t next_run = 1;     // numbers from here on are free
    std::size_t ids_at_once = 500'000;  // in memory
    bool lacks_events = false;          // whose ids it may hold
    RepairPurpose purpose = RepairPurpose::damage;
    LogIndex asked_at = {};                 // the entry that it works for, unless that is damage
    std::vector<PlaceRange> left_out = {};  // deleted events, whose ids the new runs must not have
    std::vector<dedup::RunPtr> sources = {};
};
// How many numbers a job may use.
constexpr std::uint64_t repair_numbers = 1'000'000;

struct RepairDone {
    ObjectId stream;
    dedup::RunState lost;
    std::int64_t within_ms = 0;   // by which the new ones are bucketed
    std::uint64_t first_run = 0;  // runs with lower numbers were there when it began
    Status status;
    std::vector<dedup::RunPtr> runs;  // one a bucket; none where `status` is an error
    bool lacks_events = false;        // as in the job
    std::uint64_t unread_ids = 0;     // then: how many were in damaged pages
    RepairPurpose purpose = RepairPurpose::damage;
    LogIndex asked_at = {};
    // Of `forget`: the number of each source that has changed, and what takes its place. Null: no id is left of it.
    std::vector<std::pair<std::uint64_t, dedup::RunPtr>> rewritten = {};
};

// `may_go_on` is asked now and then. Errors: corrupt (the log), not_found (retention took a file meanwhile), disk_full,
// io, cancelled.
RepairDone repair_run(os::Disk& disk, const RepairJob& job, const std::function<bool()>& may_go_on);

}  // namespace weir::apply
