// Applies the steps of an undo (definitions/undo_step.h). Private to the room.
//
// Events and ids go into a stream that has no name in the catalog, with their old offsets, log indexes and append
// times. Rows wait in a table of view.db. The last step gives the object its name, and starts its flow. All else that
// an unfinished undo needs is in its UndoRecord, so it survives a restart and a change of leader.
//
// A derived stream is copied too, and its flow continues from the restored moment. It is built again only if its events
// wait in a join or an OVER. After FORGET IDS, the command compares ids before it resends a batch, and apply refuses
// the batch if one of those ids has arrived since.
//
// Errors are answers, except io and disk_full. Owner: the apply thread.
#pragma once

#include "apply/applier.h"
#include "definitions/undo_step.h"
#include "record/batch.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace weir::apply {

class Applier::Undo {
  public:
    Undo(Applier& applier, std::int64_t append_ms) : self_(applier), append_ms_(append_ms) {}

    // Events that the entry has to append as if admission had taken them.
    struct Resent {
        log::BatchSection section;
        std::shared_ptr<const std::string> bytes;  // null: there are none
    };
    Result<Resent> apply(const log::Undo& section);

    // Returns the id that a restored object had before. It is null for any other.
    static ObjectId former_id(const ObjectMap& objects, ObjectId id);

  private:
    // undo.cc
    std::optional<UndoRecord> find(const std::string& name) const;
    Status save(const std::string& name, const UndoRecord& record);
    Status make_room_for_record();
    Status begin(const UndoStep& step, const UndoBegin& begin);
    Status discard(const std::string& name);
    Status advance(const UndoStep& step, const log::Undo& section);
    Result<Stream*> hidden_stream(const UndoRecord& record) const;
    Status add_ids(UndoRecord& record, const UndoIds& step);
    Status add_events(const UndoRecord& record, const UndoEvents& events);
    Status add_entry(Stream& stream, const UndoEvents::Entry& entry, std::vector<log::Remove>& gaps);
    Status add_rows(const UndoRecord& record, const UndoRows& rows);
    Status show_stream(const std::string& name, const UndoRecord& record, const UndoShow& show,
                       const log::Undo& section);
    Status take_over(Stream& stream, const StreamRecord& former);
    void restore_commits(const Stream& stream, std::vector<log::GroupCommit> commits);
    void restore_changes(ObjectId stream, const std::vector<UndoShow::Change>& changes);
    Status show_flow(const std::string& name, UndoRecord& record, const UndoShow& show, const log::Undo& section);

    // undo_resend.cc
    Result<Resent> resend(const UndoStep& step, const UndoResend& resend);
    Result<bool> note_resend(const UndoStep& step, const UndoResend& resend, Stream& stream);
    Status for_each_since(Stream& stream, PartitionNo partition, std::int64_t from,
                          const std::function<void(const record::Record&)>& on_record);
    Result<std::set<std::string>> keys_since(Stream& stream, const UndoResend& resend);
    Status check_ids_since(Stream& stream, const UndoResend& resend);

    Applier& self_;
    const std::int64_t append_ms_;
};

}  // namespace weir::apply
