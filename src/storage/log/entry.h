// What a consensus entry says: the bytes that are replicated, and from which every replica derives everything.
//
//   entry:   magic u8 'E' | version u8 1 | spare u16 | section count u32 | append_time i64
//   section: type u8 | spare u8 | spare u16 | body length u32 | body
//
//   batch:    stream u64 | definition version u32 | partition i32 | count u32 | fingerprint count u32 (count or 0) |
//             base_offset i64 | min_time i64 | max_time i64 | {hi u64 | lo u64}... | Kafka batch
//   counts:   stream u64 | duplicate u64 | refused u64          since the entry before
//             | bad times u64 (none where it is 0, and in entries of before it was counted)
//   catalog put:   kind u8 | name | statement                   (strings: u32 length, bytes); gives the id shard:index
//                  may go on with: claim epoch u64 | owner
//                  | claim epoch u64 (none where it is 0)
//   catalog drop:  id u64
//   define stream: id u64 | version u32 | name | statement | author
//                  one with a new DEDUP KEY has a type of its own, and another with FROM NOW
//                  so has a rebuild, which has before the author: 3 flags u8 | read offsets i64
//   rename stream: id u64 | version u32 | name | swapped with u64 | claim epoch u64 | author
//   define view:   id u64 | stream u64 | name | statement | author
//   drop stream: id u64 | with its views: u8 1      drop view: id u64 | author
//   author:        key | text     absent in entries of before it was recorded
//   retain:   stream u64 | segments whose appends are all before, i64 | bytes to keep i64 (-1: any) | dedup buckets
//   through, i64
//             | definition version that it was decided under, u32
//   tick:          stream u64     its quiet partitions' watermarks move with the entry's append time
//   flush:         view u64       its watermarks move to the highest event time seen minus DELAY
//   change omissions: flow u64 | change u8
//   view live:     view u64       a view that was being built is read from here on
//   object put:    kind | name | member...     of the catalog (shard 0); replaces the one of that kind and name
//   claimed object put:   claim epoch u64 | the same
//   object drop:   kind | name
//   save query, drop query:    the same without the kind, for a saved query that has only the members of format 2
//   leap:          to i64 | by i64     append time went on there, that much further than time had passed
//   relayed:       start u64 | number u64 | outcome     a request that another node took is in this entry; without an
//                  outcome it is the section before this one
//   produced:      stream u64 | partition i32 | producer i64 | epoch u16 | first, last sequence i32 | base offset i64
//   new producer:  nothing; the entry's index becomes its id (log/producers.h)
//   trim:          stream u64 | partition i32 | offset i64     the partition begins there from now on
//   remove:        stream u64 | partition i32 | count u32 | {from i64 | to i64}...     see log/rewrite.h
//                  with FORGET IDS it has a type of its own
//   retract:       stream u64 | step u8 | count u32 | {as remove}... | rebuilt, kept and erased flows: count u32 | id
//                  u64...     one that frees the ids of its stream has a type of its own
//   compact:       stream u64 | partition i32 | {from i64 | to i64 | bytes u64}...
//   erase:         flow u64 | step u8 | {hi u64 | lo u64}...
//                  two steps have after `step`: count u32 | row key...; whole_keys then has: version u32 | key | text
//                  tombstones has after `step`: from i64 | to i64 | key | text
//   group generation, group epoch, group commit, group drop: see log/groups.h
//   transaction, staging step: see log/transactions.h
//   activity:      node | run u64 | number u64 | count u32 | {kind u8 | time i64 | action | key | address | object |
//                  detail | count i64}... | {key | events, bytes, queries, query us, throttled u64}...
//   mark:          kind u8 | statement     from format 7 on also: object u64 | from i64 | to i64
//   undo:          stream u64 | claim epoch u64 | key | text | step
//   refresh:       view u64 | step u8 | term u64 | began u64 | checksum u32 | time i64 | duration i64 | failure |
//                  health u8 | since i64 | origin | why | changes
//   raise format:  format u32     the entries after this one may use it (base/format.h)
//
// All little-endian. A section of an unknown type makes the entry unreadable: replicas must not guess.
// A fingerprint without a key (lo = 0) stands for a record that has no dedup identity.
#pragma once

#include "base/activity.h"
#include "base/chain_rebuild.h"
#include "base/format.h"
#include "base/ids.h"
#include "base/result.h"
#include "log/groups.h"
#include "log/objects.h"
#include "log/offset_range.h"
#include "log/transactions.h"
#include "record/fingerprint.h"
#include "record/overflows.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace weir::log {

// Of the framing of entries and sections. A new type of section does not change it, but needs a new Format.
constexpr std::uint8_t entry_version = 1;

// The stream `shard:0`, which no entry defines: the answers to requests with an Idempotency-Key, one record each, with
// the key's fingerprint beside it. To the log it is a stream like others.
constexpr ObjectId answers_stream(ShardId shard) {
    return {shard, LogIndex(0)};
}
// Keys are known for a day; answers stay for longer than the bucket of the last of them, so that a key that is found
// has its answer.
constexpr std::int64_t answers_within_ms = 24 * 3'600'000;
constexpr std::int64_t answers_retain_ms = 30 * 3'600'000;

struct BatchSection {
    ObjectId stream;
    std::uint32_t version = 0;
    PartitionNo partition = 0;
    std::uint32_t count = 0;       // of offsets. From format 7 on, the batch may have fewer records
    std::int64_t base_offset = 0;  // the end of the partition. With count 0 (format 7): where a new one begins
    std::int64_t min_time_ms = 0, max_time_ms = 0;
    std::vector<record::Fingerprint> fingerprints;  // empty: the stream has no dedup
    std::string_view batch;                         // into the entry's bytes
};
struct CountsSection {
    ObjectId stream;
    std::uint64_t duplicate = 0;
    std::uint64_t refused = 0;
    std::uint64_t bad_times = 0;  // stored, but their time cannot be read or is too far ahead
};
struct CatalogPut {
    ObjectKind kind = ObjectKind::stream;
    std::string name;
    std::string statement;
    std::uint64_t claim_epoch = 0;  // see definitions/claims.h; 0: this shard needs no claims
    std::string owner = {};         // the API key whose share a stream counts against; "": none. Needs format 4
};
struct CatalogDrop {
    ObjectId id;
};
struct DefineStream {
    ObjectId id;
    std::uint32_t version = 1;
    std::string name;
    std::string statement;
    Author author = {};
    std::vector<Restated> readers = {};  // needs format 5
    // A new DEDUP KEY needs format 5, and is alone in its entry. `from_now`: the ids of stored events are not read.
    enum class Key : std::uint8_t { same, changed, from_now } key = Key::same;
    // A table changes as planner/migration.h describes. Needs format 6, and is alone in its entry.
    bool migrates = false;
    // Its flow and those behind it are computed again (apply/altering/rebuild_chain.cc). Needs format 11, and is alone
    // in its entry.
    std::optional<ChainRebuild> rebuild = {};
};
// Needs format 4.
struct RenameStream {
    ObjectId id;
    std::uint32_t version = 1;  // that the stream must still have
    std::string name;
    ObjectId other = {};            // SWAP: it has that name, and gets the stream's
    std::uint64_t claim_epoch = 0;  // as that of CatalogPut
    Author author = {};
};
struct DefineView {
    ObjectId id;
    ObjectId stream;
    std::string name;
    std::string statement;
    Author author = {};
};
// Gives a view, or some of its columns, other names. Needs format 6, and is alone in its entry.
struct RenameView {
    ObjectId id;
    std::uint32_t checksum = 0;  // CRC-32C of the statement that the view must still have
    std::string statement;
    std::uint64_t claim_epoch = 0;  // as that of CatalogPut
    Author author = {};
    std::vector<Restated> readers = {};
};
struct DropStream {
    ObjectId id;
    bool with_views = false;  // CASCADE: what reads it as of this entry; else the entry does nothing while there is any
};
struct DropView {
    ObjectId id;
    Author author = {};
};
struct Retain {
    ObjectId stream;
    std::int64_t appended_before_ms = INT64_MIN;  // whole segments below
    std::int64_t bytes_kept = -1;
    std::int64_t dedup_bucket = INT64_MIN;  // this bucket and older ones are forgotten
    // Behind an ALTER the entry does nothing: RETAIN or the buckets' width may be others. The leader decides again.
    std::uint32_t version = 1;
    bool cuts_last_segment = false;  // if that alone has more than `bytes_kept`. For a full disk; needs format 6
    // By partition: the events from this offset on stay, because a lossless sink has not written them. Needs format 8.
    std::vector<std::int64_t> kept_from = {};
    bool is_for_disk = false;  // `appended_before_ms` follows from MIN, and not from RETAIN. Needs format 8
};

struct Tick {
    ObjectId stream;
};
struct Flush {
    ObjectId view;
    bool closes_all = false;  // also the last window. Only `weir test` writes it, into data that it then removes
};
// With a null id it follows such an entry, and makes apply retry the changes that have waited for a build.
struct ViewLive {
    ObjectId view;
};
// The leader's disk has no room for what this flow makes. It stops, with the flows behind it. Needs format 11.
struct StopFlow {
    ObjectId flow;
    LogIndex from = {};     // the entry in which it waits
    std::string node = {};  // that leader's name; empty: it is alone
};

// Needs format 11.
struct ChangeOmissions {
    ObjectId flow;
    record::OmissionChange change = record::OmissionChange::resend;
};

// The leader's clock followed a wall clock that was far ahead. What was appended before is younger than append times
// say. One that ends in its entry's future was only seen: the leader follows it ten minutes later, a restart at once.
struct Leap {
    std::int64_t to_ms = 0;  // append time
    std::int64_t by_ms = 0;  // 0: there was none, whatever had been seen

    // No clock leaps back, or comes from before 1970. Readers of files refuse others.
    bool is_possible() const { return 0 <= by_ms && by_ms <= to_ms; }
};

// Tells the node that took a request what became of it, should the leader that stored it not live to answer.
struct Relayed {
    std::uint64_t start = 0;   // of that node's process
    std::uint64_t number = 0;  // of the request there
    std::string outcome;       // replica's encoding, opaque here
};

// A batch of an idempotent Kafka producer, also one of which no record was stored. As a batch, it gets no answer.
struct Produced {
    ObjectId stream;
    PartitionNo partition = 0;
    std::int64_t producer = 0;
    std::int16_t epoch = 0;
    std::int32_t first_sequence = 0, last_sequence = 0;
    std::int64_t base_offset = 0;  // that the producer was told
};
struct NewProducer {};
// Kafka's DeleteRecords.
struct Trim {
    ObjectId stream;
    PartitionNo partition = 0;
    std::int64_t offset = 0;
};

// These records go, and their offsets become gaps. Format 4.
struct Remove {
    ObjectId stream;
    PartitionNo partition = 0;
    std::vector<OffsetRange> offsets;  // ascending, and apart
    bool forgets_ids = false;          // then it needs format 5, and is alone in its entry
};
constexpr std::size_t removed_ranges_max = 32'768;  // of one section
// Tells flows that events are deleted (apply/erasing/repair.cc). It is alone in its entry. Needs format 11.
struct Retract {
    enum class Step : std::uint8_t {
        check,      // gives the answer that `rebuild` would give, and changes nothing
        rebuild,    // removes the events and corrects the flows, or is refused as a whole
        keep,       // comes before the Remove and Erase entries of any other DELETE
        purge,      // the same for KEEP RESULTS, whose results must outlast a replacement
        check_ids,  // is refused if dedup may still know the id of one of the events, and changes nothing
        erasure,    // comes before the flows in `erased` lose what their sources may still have (erasing/erasures.cc)
    };
    ObjectId stream;  // the DELETE's own
    Step step = Step::check;
    std::vector<Remove> removed = {};  // of it and of derived streams, one for each partition; none forgets ids itself
    std::vector<ObjectId> rebuilt = {};  // each flow after its sources
    std::vector<ObjectId> kept = {};     // the flows that keep their results
    std::vector<ObjectId> erased = {};   // the views that lose groups whose events stay
    bool forgets_ids = false;            // of `stream`
};
// Of the records that are old enough at the entry's append time, only the last of each key stays. Format 4.
struct Compact {
    static constexpr PartitionNo all_partitions = INT32_MAX;
    struct Size {
        OffsetRange segment;
        std::uint64_t bytes = 0;
    };
    ObjectId stream;
    PartitionNo partition = all_partitions;
    std::vector<Size> sizes = {};  // what earlier rewrites have left of segments on the leader
};

// One step of a DELETE in a flow (apply/erasing/erase.cc). It is alone in its entry. Needs format 4.
struct Erase {
    enum class Step : std::uint8_t {
        list_keys,
        rows,
        late_rows,
        hidden_events,
        keyed_rows,
        whole_keys,
        round,
        tombstones
    };
    ObjectId flow;  // for hidden_events: a stream, whose files lose the events below the start of each partition
    Step step = Step::rows;
    std::vector<record::Fingerprint> keys = {};  // of rows and state; ascending
    std::vector<std::string> row_keys = {};      // keyed_rows, from format 7 on, looks only at the rows with these `_k`
    // The last three steps need format 11 (definitions/erased_keys.h). whole_keys is all of a DELETE: it takes the rows
    // of `row_keys` whatever their values are, if the table still has this version. `round` has a null flow.
    // `tombstones` is not alone, and gets no answer. It comes before the batches that have these `changes` of a table,
    // and each deletion among them erases the earlier changes of its key.
    std::uint32_t version = 0;
    Author author = {};
    OffsetRange changes = {};
};

// What one node adds to sys.audit and sys.usage.
struct ActivityRows {
    std::string node;
    std::uint64_t run = 0;     // random, for each start of that node
    std::uint64_t number = 0;  // within the run. A section that comes again is ignored
    std::vector<AuditRow> audit;
    std::vector<UsageRow> usage;
};

// Tells the archive that a removal of data begins in this entry. Apply ignores it, and gives it no answer. Needs
// format 5.
struct Mark {
    // `deletion` erases, `trim` is Kafka's DeleteRecords, and `rows` are deletions among a table's changes.
    // `retention` needs format 6. The later kinds and the last two members need format 7.
    // `disk` is a cut by MIN, and needs format 8.
    enum class Kind : std::uint8_t { drop, deletion, retention, column, trim, rows, disk };
    Kind kind = Kind::drop;
    std::string statement;  // without its values
    ObjectId object = {};
    OffsetRange changes = {};  // of `rows`: all that the request has stored
};

// One step of `weir archive undo` (definitions/undo_step.h). It is alone in its entry. Needs format 6.
struct Undo {
    ObjectId appends_to = {};       // the stream that gets events from apply, and not from admission; null: none does
    std::uint64_t claim_epoch = 0;  // as that of CatalogPut
    Author author = {};
    std::string step;
};

// One step of a view with REFRESH EVERY (planner/refresh.h). A result is alone in its entry. Needs format 7.
struct Refresh {
    enum class Step : std::uint8_t { result, late, ask, erase };
    struct Fault {  // the worst of the inputs, as catalog::Fault
        std::uint8_t health = 0;
        std::int64_t since_ms = 0;
        std::string origin = {}, why = {};
    };
    ObjectId view;
    Step step = Step::result;
    // The first two steps are refused under another leader, after a DELETE or another result, or with another text.
    Term term = {};
    LogIndex began = {};
    std::uint32_t checksum = 0;  // CRC-32C of the view's statement
    std::int64_t time_ms = 0, duration_ms = 0;
    std::string failure = {};  // with it, the view keeps its rows
    Fault inherited = {};
    std::string changes = {};
};

struct RaiseFormat {
    Format to = format_newest;
};

constexpr std::size_t leaps_max = 1'000;  // that are remembered. One an hour is followed at most: those of weeks
inline void remember(std::vector<Leap>& leaps, Leap leap) {  // oldest first
    // As time never goes back, the last one was only seen if this one begins before its end.
    if (!leaps.empty() && leap.to_ms - leap.by_ms < leaps.back().to_ms) leaps.pop_back();
    if (leap.by_ms == 0) return;
    if (leaps.size() == leaps_max) leaps.erase(leaps.begin());
    leaps.push_back(leap);
}
// The append time that is `age_ms` before `now_ms`, if leaps do not count.
inline std::int64_t older_than(const std::vector<Leap>& leaps, std::int64_t age_ms, std::int64_t now_ms) {
    std::int64_t before_ms = now_ms - age_ms;
    for (auto leap = leaps.rbegin(); leap != leaps.rend() && before_ms < leap->to_ms; ++leap)
        before_ms -= leap->by_ms;
    return before_ms;
}
// Those that had been followed by `append_ms`; never null. One list serves all streams.
using Leaps = std::shared_ptr<const std::vector<Leap>>;
inline Leaps followed(std::vector<Leap> leaps, std::int64_t append_ms) {
    if (!leaps.empty() && leaps.back().to_ms > append_ms) leaps.pop_back();
    return std::make_shared<const std::vector<Leap>>(std::move(leaps));
}

using Section = std::variant<BatchSection, CountsSection, CatalogPut, CatalogDrop, DefineStream, DefineView, DropStream,
                             DropView, RenameStream, Retain, Tick, Flush, ViewLive, ObjectPut, ObjectDrop, Leap,
                             Relayed, Produced, NewProducer, Trim, Remove, Compact, RaiseFormat, GroupGeneration,
                             GroupEpoch, GroupCommit, GroupDrop, Transaction, StagingStep, ActivityRows, Erase, Mark,
                             Undo, RenameView, Refresh, Retract, StopFlow, ChangeOmissions>;

struct Entry {
    std::int64_t append_time_ms = 0;
    std::vector<Section> sections;
};

// Errors: corrupt. Slices point into `bytes`.
Result<Entry> decode_entry(std::string_view bytes);
// The same of an entry that is still in memory in pieces (log/committed.h).
struct EntryBuffer;
Result<Entry> decode_entry(const EntryBuffer& buffer);

// What encode_section() has made, if it is a step.
std::optional<StagingStep> staging_step_in(std::string_view section);

// Returns the stream whose dedup ids or offsets apply changes for an encoded section, if there is one. A Mark may stand
// in front of it. A marked DROP counts too, because an undo would miss events that are accepted behind it.
std::optional<ObjectId> ids_changed_by(std::string_view section);
// Returns DefineView::stream if the encoded control section is a DefineView, and nullopt otherwise.
std::optional<ObjectId> stream_of_new_view(std::string_view section);
// Returns false if an encoded control section cannot change the rows or columns of a table.
bool may_change_tables(std::string_view section);

// A control section can be proposed with an encoded Mark in front, so that both get into one entry. This returns the
// size of that mark, or 0 if there is none.
std::size_t leading_mark_bytes(std::string_view sections);

// One section, framed. A batch section's batch bytes are appended too.
std::string encode_section(const Section& section);
// A batch section's frame and head, fingerprints included, without the batch: for gathered writing.
std::string encode_batch_head(const BatchSection& section);
std::string encode_entry_head(std::int64_t append_time_ms, std::uint32_t sections);

}  // namespace weir::log
