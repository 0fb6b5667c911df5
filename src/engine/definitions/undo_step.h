// The steps by which `weir archive undo` puts an object of an earlier moment into a running shard, and the record that
// the shard keeps of each undo. A step is the body of one log::Undo, in the encoding of base/message.h.
//
//   a dropped object    begin, then any ids, events and rows, then show. Nobody sees the object before that
//   deleted events      resend, once for each batch
//
// Steps come from a client, so apply validates them. A step that is sent again changes nothing.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "definitions/catalog_kind.h"
#include "definitions/claims.h"
#include "log/groups.h"
#include "log/journal.h"
#include "log/offset_range.h"
#include "record/fingerprint.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace weir::apply {

constexpr const char* undo_kind_name = "undo";

// Replaces an unfinished undo of the same name.
struct UndoBegin {
    ObjectId former;            // the id that the object had
    std::string stream = {};    // its encoded StreamRecord; empty: it is a flow that is built again
    std::uint32_t columns = 0;  // of the rows that follow
};

// Buckets must not go back from one step to the next.
struct UndoIds {
    struct Id {
        record::Fingerprint id;
        std::uint64_t place = 0;  // dedup::Place
    };
    std::int64_t bucket = 0;
    std::vector<Id> ids = {};
};

// Stored batches as they were, with the journal's records of their entries.
struct UndoEvents {
    struct Batch {
        PartitionNo partition = 0;
        std::string bytes;
    };
    struct Entry {
        std::vector<Batch> batches = {};
        log::JournalRecord record = {};  // with the index 0, it only gives the batches their append time
    };
    std::vector<Entry> entries;
};

// Of a view, `key` is the row's own. Of a table it is the event time as i64, and the last value is `_deleted`.
struct UndoRows {
    struct Row {
        std::string key, values;  // see stream/row_values.h
    };
    std::vector<Row> rows;
};

struct UndoShow {
    struct Change {  // a row of sys.changes
        std::int64_t time_ms = 0;
        std::string key, object, statement;
    };
    NameType type = NameType::stream;
    std::string stream = {};                              // as in UndoBegin
    std::string statement = {};                           // of a flow that is built again
    LogIndex after = {};                                  // the flow reads the events of later entries
    std::int64_t kept_before_ms = INT64_MIN;              // of a view: as FlowHistory had it
    std::uint64_t seen = 0, filtered = 0, unmatched = 0;  // the FlowCounts of a stream or a table
    bool was_replaced = false;
    ObjectBody binding = {};  // the StreamBinding; empty: it has none
    std::vector<log::GroupCommit> commits = {};
    std::vector<std::pair<std::int64_t, std::int64_t>> resent = {};  // dead letters that were sent again, and when
    std::vector<Change> changes = {};                                // the oldest first
};

// Deleted events of one partition, which get new offsets.
struct UndoResend {
    ObjectId stream;
    PartitionNo partition = 0;
    std::string batch;
    // The offsets that they had. A table and a compacted stream go by keys instead.
    log::OffsetRange former = {};
    std::int64_t checked_end = 0;  // of a compacted stream: the sender knows which keys came before this offset
    // After FORGET IDS, for each partition: the sender has compared the batch's ids with the events before this offset.
    // The step is refused if a later event has one of them. Empty: ids are not compared.
    std::vector<std::int64_t> id_checked_ends = {};
};

// Removes what an unfinished undo has stored.
struct UndoCancel {};

// Comes before the show, if a sender has created a stream of that name. It renames that stream, and makes senders wait
// until a cancel of the new name. The catalog turns it into other entries. Needs format 7.
struct UndoSetAside {
    ObjectId stream;  // if it is in another shard, senders only wait
};

struct UndoStep {
    using Body = std::variant<UndoBegin, UndoIds, UndoEvents, UndoRows, UndoShow, UndoResend, UndoCancel, UndoSetAside>;
    std::string name;          // that the object gets, or has
    LogIndex moment;           // the last entry that the copy has
    std::uint64_t run = 0;     // random, for each begin
    std::uint64_t number = 0;  // counts from that begin
    Body body;

    std::string encode() const;
    static Result<UndoStep> decode(std::string_view bytes);  // errors: invalid_argument
};

// A catalog object, under the name of what is restored: a row of sys.undos.
struct UndoRecord {
    enum class State : std::uint8_t { filling, restored, resent, appending };  // the last: see UndoSetAside
    State state = State::filling;
    LogIndex moment = {};
    ObjectId former = {}, id = {};  // of the object in the copy, and in this shard
    std::uint64_t run = 0, steps = 0;
    // While it is filled: the columns of its rows, and the last bucket of its ids. After a resend: for each partition,
    // the former offset up to which events are back.
    std::vector<std::int64_t> progress = {};
    LogIndex resent_at = {};  // the last entry that has sent events again; 0: none has

    bool is_unfinished() const { return state == State::filling || state == State::appending; }
    static UndoRecord of(const ObjectBody& body);
    ObjectBody body() const;
};

// Errors: conflict, if a resend from `moment` could bring events back that `earlier` has brought back already.
Status check_resend(const UndoRecord& earlier, std::string_view name, LogIndex moment, ShardId shard);

}  // namespace weir::apply
