// Reading a stream's events in log order by cursor: GET /v1/streams/{s}/events, tail. In the server, beside the flow:
// reads view.db for the bounds, then journal and segments by pread.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "log/journal.h"
#include "os/disk.h"
#include "store/reader.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::query {

// A place in all partitions of a stream: the index of an entry of its shard and the ordinal of a record in that entry.
// Ordinals count offsets, so a cursor keeps its place when events are deleted.
// Text: "shard:index:ordinal", or "shard.log:index:ordinal" if the log's number is not 0. The event at the cursor is
// the next one to read.
struct Cursor {
    ShardId shard;
    LogIndex index;
    std::uint32_t ordinal = 0;
    std::uint32_t log = 0;           // its number (base/logs.h)
    std::string index_text() const;  // without the ordinal
    std::string text() const;
    static Result<Cursor> parse(std::string_view text);  // invalid_argument
};

struct Event {
    Cursor cursor;
    PartitionNo partition = 0;
    std::int64_t offset = 0;
    std::int64_t append_time_ms = 0;
    std::string value;              // the event's bytes as sent
    bool is_null = false;           // a Kafka record without a value
    std::int64_t timestamp_ms = 0;  // of its record: the event time, or else the arrival
    std::string deleted_key = {};   // of a tombstone
};

// What stood behind the cursor that was asked for, and that retention took before it could be read.
struct Skipped {
    std::uint64_t events = 0;
    bool uncounted = false;  // the journal there is gone as well: there may have been more
    bool any() const { return events > 0 || uncounted; }
};

struct EventPage {
    std::vector<Event> events;
    Cursor next;                // continue here
    std::uint64_t scanned = 0;  // events that were looked at: those of `events`, and those that a filter left out
    Skipped skipped;            // only of a page that begins at a cursor
    LogIndex applied;           // the index that was read
    bool at_end = false;        // it held no more
    log::JournalPlace at;       // of `next`, for the next query
};

struct EventQuery {
    std::string shard_dir;
    ObjectId stream;
    // From a cursor, from the beginning (default), from the end, or from an append time.
    enum class From : std::uint8_t { beginning, end, cursor, append_time } from = From::beginning;
    Cursor cursor;  // its `log` counts whatever `from` is: all cursors of the page get it
    std::int64_t append_time_ms = 0;
    std::int64_t last = -1;                // >= 0: the last n events instead
    std::uint32_t limit = 100;             // events; at most 10,000 come at once
    std::uint64_t bytes_max = 8ull << 20;  // stop after this many bytes (at least one event)
    log::JournalPlace at;                  // of a page's `next`, when `cursor` is that; else nothing
};

// Which records an entry put where: what a page would be made of, without their values.
struct PlannedBatch {
    LogIndex index;
    std::int64_t append_time_ms = 0;
    PartitionNo partition = 0;
    std::int64_t from_offset = 0, to_offset = 0;  // what is still there of it, from the cursor on
    std::uint32_t ordinal = 0;                    // of the event at from_offset
    log::JournalPlace at;
    std::uint64_t skipped = 0;  // what retention took between the cursor that was asked for and from_offset
};
struct EventPlan {
    std::vector<PlannedBatch> batches;  // in log order
    std::uint64_t events = 0;           // with gaps: it is made without reading the log
    EventPage page;                     // without events: where it ends and what was skipped
};

// Reads pages of the streams of one shard. Owner: one thread.
class EventReader {
  public:
    // Errors: not_found (no such shard), io, corrupt.
    static Result<std::unique_ptr<EventReader>> open(os::Disk& disk, const std::string& shard_dir);
    EventReader(os::Disk& disk, std::unique_ptr<store::Reader> reader) : disk_(disk), reader_(std::move(reader)) {}
    // Errors: not_found (no such stream; or a file was unlinked while it was read: once more helps), invalid_argument,
    // corrupt, io.
    Result<EventPage> read(const EventQuery& query);
    // At most `query.limit` events (of them at least one batch); no limit of 10,000 here, and bytes do not count.
    Result<EventPlan> plan(const EventQuery& query);
    // The events `chosen` (indexes into the plan's events, ascending) as far as they fit into a page.
    Result<EventPage> read_planned(const EventQuery& query, const EventPlan& plan,
                                   const std::vector<std::uint64_t>& chosen);

  private:
    os::Disk& disk_;
    std::unique_ptr<store::Reader> reader_;
};

// One page, by a reader made for it.
Result<EventPage> read_events(os::Disk& disk, const EventQuery& query);

struct EventPlace {
    std::string shard_dir;
    ObjectId stream;
    PartitionNo partition = 0;
    std::int64_t offset = 0;
};
struct PlacedEvent {
    std::optional<std::int64_t> append_time_ms;  // nullopt: retention took the journal that knew it
    std::uint64_t bytes = 0;                     // of the whole event
    std::string value;                           // the first `bytes_max` of them
};
// Errors: not_found (no such stream or place, or its event is gone; or a file was unlinked while it was read: once more
// tells which), corrupt, io.
Result<PlacedEvent> read_event(os::Disk& disk, const EventPlace& place, std::uint64_t bytes_max);

}  // namespace weir::query
