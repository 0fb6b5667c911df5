// A shard as of an earlier moment, in a temporary folder: what `weir archive undo` reads.
//
// It is apply alone, driven by hand from a copy and the entries after it. So it opens no port, runs no connector and
// expires nothing by itself.
//
//   past_shard.cc       opening and replaying
//   past_objects.cc     a dropped object as the steps of an undo, and what its flow will not get back
//   past_deletions.cc   the events and rows that a running shard lacks
//
// Errors: corrupt, io, disk_full, and those of the callbacks. Owner: one thread.
#pragma once

#include "apply/applier.h"
#include "definitions/undo_step.h"
#include "record/batch.h"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

class PastShard {
  public:
    struct Options {
        std::string dir;  // has the files of a copy, which are changed
        ShardId shard;
        LogIndex index;  // of the copy
        record::FingerprintKey fingerprint_key;
        std::uint64_t state_map_bytes = 0;
        std::function<Status()> go_on;  // is asked now and then; its error ends the call
    };
    // `disk` and `clock` outlive it.
    static Result<std::unique_ptr<PastShard>> open(os::Disk& disk, Clock& clock, Options options);
    ~PastShard();

    Status replay(Term term, std::optional<std::string_view> command);  // the next entry
    Status end_replay();                                                // all calls below come after this one
    LogIndex moment() const { return moment_; }
    std::int64_t moment_ms() const { return moment_ms_; }
    const Definitions& definitions() const { return moment_definitions_; }

    // The stream's events, and those of them that RETAIN removes once it takes what was appended before this time.
    struct Expiry {
        std::int64_t events = 0, expired = 0;
        std::vector<std::int64_t> starts = {};  // of its partitions, afterwards
    };
    Expiry expiry(ObjectId stream, std::int64_t before_ms) const;
    // Removes the events below these offsets, as RETAIN would. Returns whether later ones are gone too, which the copy
    // does not have.
    bool cut(ObjectId stream, const std::vector<std::int64_t>& starts);

    // ---- A dropped object

    struct Wanted {
        ObjectId id;
        std::string name;
        std::int64_t retain_ms = 0;        // at least
        bool without_flow = false;         // only what it had: a table of its rows, or a stream of its events
        bool is_per_customer_now = false;  // it has got that clause since, so its copy needs one too
    };
    using Send = std::function<Status(UndoStep::Body&&)>;
    // Whether it is computed again. Any other object gets its events and rows as they are.
    bool is_built_again(ObjectId id) const;
    Result<std::int64_t> count_rows(ObjectId id);
    Status send_object(const Wanted& wanted, const Send& send);
    // Builds such a flow again beside the old one, and compares the two.
    struct Rehearsal {
        std::string difference = {};                // empty: it has the same rows or events
        std::int64_t closed_before_ms = INT64_MIN;  // earlier windows have saved rows, and were open before
    };
    Result<Rehearsal> rehearse(ObjectId id);

    // ---- Deleted events

    // A key that the running table or compacted stream has, or has got since. A table's is a JSON value for each
    // column.
    Status add_live_key(const record::Stream& stream, const std::vector<std::string>& parts);
    Result<bool> has_row(const record::Stream& table, const std::vector<std::string>& parts);  // with such a key
    // Returns the offsets that the running shard has in a range, ascending. nullopt: it has `count` of them.
    using FindOffsets = std::function<Result<std::optional<std::vector<std::int64_t>>>(
        PartitionNo partition, log::OffsetRange range, std::int64_t count)>;
    struct Missing {
        std::int64_t count = 0;
        std::int64_t skipped = 0;  // their keys were written since
        std::int64_t altered = 0;  // rows that no event gives exactly. One that none gives at all is left out
    };
    // After the keys, and only once. `from`: for each partition, the first offset that counts.
    Result<Missing> find_missing_events(ObjectId stream, const std::vector<std::int64_t>& from,
                                        const FindOffsets& find);
    Result<Missing> find_missing_rows(ObjectId table);
    Result<std::int64_t> forget_missing(PartitionNo partition, log::OffsetRange offsets);  // returns how many
    // A dedup id that the running stream has stored since: a JSON value for each column of the copy's DEDUP KEY, and
    // the event's bytes, which count only if the id is guessed (record/identity.h).
    Status add_live_id(const record::Stream& stream, const std::vector<std::string>& parts, std::string_view event);
    Result<std::int64_t> forget_missing_with_live_ids(ObjectId stream);    // returns how many
    Status send_missing(const std::function<Status(UndoResend&&)>& send);  // without `stream` and the checked ends
    // Takes the events with live ids out of the batch, which is empty if none is left. Returns how many.
    Result<std::int64_t> drop_live_ids(UndoResend& step, ObjectId stream);
    // The ids of this batch will not count as live, because the undo itself has stored them.
    Status note_sent_ids(const UndoResend& step, ObjectId stream);
    std::vector<std::int64_t> end_offsets(ObjectId stream) const;
    bool has_dead_letters(ObjectId stream) const;
    bool loses_deleted_events(ObjectId flow) const;  // even without CASCADE; false if the copy lacks it

  private:
    using OnRecord = std::function<Status(const record::Record&)>;
    // A table's change, with the key of its row and the values of all columns.
    using OnChange = std::function<Status(PartitionNo, const record::Record&, const std::string& key,
                                          const std::vector<store::Value>& values)>;

    PastShard(os::Disk& disk, Options options) : disk_(disk), options_(std::move(options)) {}
    Status step();
    Status apply(const log::Entry* entry, Term term, const log::ControlDone& done);
    Status propose(const log::Section& section);  // errors: also its answer
    Status finish_work();
    Status for_each_record(ObjectId stream, PartitionNo partition, log::OffsetRange range, const OnRecord& on_record);
    Status for_each_change(ObjectId table, const OnChange& on_change);
    Status for_each_row(ObjectId id, const stream::OnRow& on_row);
    std::string key_of_row(ObjectId table, const std::vector<store::Value>& row) const;

    Status send_stream(const Wanted& wanted, const Send& send);
    Status send_flow(const Wanted& wanted, const Send& send);
    Status send_rows_as_table(const Wanted& wanted, const Send& send);
    Status send_ids(ObjectId id, const Send& send);
    Status send_events(ObjectId id, const Send& send);
    Status send_table_rows(ObjectId id, const Send& send);
    Result<std::vector<log::GroupCommit>> commits_of(ObjectId id);
    Result<std::vector<UndoShow::Change>> changes_of(ObjectId id);
    struct Digest {
        std::int64_t count = 0;
        std::uint64_t sum = 0;
    };
    Result<Digest> digest_of(ObjectId id);
    std::vector<std::string> reasons_for_difference(const ViewDefinition& flow) const;

    record::ColumnBatch decode_key(const record::Stream& stream, const std::vector<int>& key_columns,
                                   const std::vector<std::string>& parts);
    std::string id_of(ObjectId stream, PartitionNo partition, const record::Record& event);  // empty: it has none
    Result<bool> is_live_id(std::string_view id);
    Status keep_missing(std::string_view key, PartitionNo partition, const record::Record& event);
    Result<bool> is_live_key(std::string_view key);
    Result<bool> keep_row_as_event(ObjectId table, std::string_view key, std::string_view row);
    Result<std::int64_t> count_missing();
    Result<store::Statement*> note(const char* sql);  // over `notes_`; it is prepared once

    os::Disk& disk_;
    const Options options_;
    std::unique_ptr<stream::StateStore> state_;
    std::unique_ptr<Applier> applier_;
    std::unique_ptr<store::Database> notes_;  // what is too much for memory: see past_notes_ddl
    std::map<std::string_view, std::unique_ptr<store::Statement>> statements_;
    record::Schema key_schema_;  // of decode_key()
    std::optional<CheckpointJob> checkpoint_;
    std::optional<RepairJob> repair_;
    LogIndex moment_;
    std::int64_t moment_ms_ = 0;
    Definitions moment_definitions_;
};

}  // namespace weir::apply
