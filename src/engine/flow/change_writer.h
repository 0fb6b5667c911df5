// Writes the changes of a view's or a table's rows as the records of a compacted topic. Owner: the apply thread.
//
// A record's key is a JSON object of the key columns, and its value one of all columns, or null for a tombstone. What
// the source tells within one entry is netted out, so a source that is repaired or replaced gives only differences.
//
//   key  name           value
//   'r'  window | _k    the hash of the row's value | its key
//   'p'  key            1 and the hash of the last value that was written, or 0 | the new value; empty: none
//   'w'  window         an offset i64 before which the window has no record
//
// `window` is row_key_from() of the time by which KEEP removes the row, or of INT64_MAX.
#pragma once

#include "base/limits.h"
#include "flow/deriver.h"
#include "flow/follower.h"
#include "record/fingerprint.h"
#include "record/stream.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::apply {

// As a Deriver it has no inputs, and writes its records in end_entry().
class ChangeWriter final : public Follower, public Deriver {
  public:
    using EndOffset = std::function<std::int64_t()>;

    // `drafts` outlives it. Call set_columns() before it is told of a row. Errors, here and below: corrupt, io.
    static Result<std::unique_ptr<ChangeWriter>> open(const stream::Timeline::Options& options,
                                                      stream::StateDrafts& drafts, record::FingerprintKey secret,
                                                      EndOffset end_offset);

    // `own` is the stream's schema, and `source` has all its columns.
    void set_columns(const record::Schema& own, record::StreamPtr source);

    Status put(ObjectId source, std::string_view key, const std::vector<store::Value>* row) override;
    Status remove_before(ObjectId source, std::string_view key) override;  // writes no tombstones
    Status remove_all();  // a row that is put again within this entry gets no tombstone
    // For a stream that has records and no state. Call it for each in order, and then put all rows.
    Status adopt(const record::Record& written);

    Status process(const InputRows& input, DerivedLog& log, FlowCounts& counts) override;
    Status end_entry(DerivedLog& log, FlowCounts& counts) override;

    // Returns an offset before which no present row has its last record. Cost: all windows.
    Result<std::int64_t> first_needed_offset();
    stream::Timeline& state() { return *state_; }
    void set_state_bytes_max(std::uint64_t bytes) { state_bytes_max_ = bytes; }

  private:
    struct Member {
        record::Column column;
        std::size_t index = 0;  // in the source's rows
        std::string name;       // as JSON, with its colon
    };

    ChangeWriter(stream::StateDrafts& drafts, record::FingerprintKey secret, EndOffset end_offset)
        : drafts_(drafts), secret_(secret), end_offset_(std::move(end_offset)) {}
    Result<std::string> window_of(std::string_view key);
    std::string key_of(std::string_view stored, const std::vector<store::Value>& row) const;
    static std::string object_of(const std::vector<Member>& members, const std::vector<store::Value>& row);
    // `written`: the hash of the key's last value, or empty. Returns whether the stream has a value for the key.
    Result<bool> note(std::string_view key, std::string_view written, std::string_view value);

    stream::StateDrafts& drafts_;
    record::FingerprintKey secret_;  // for sql::hidden_key_column
    bool hides_key_ = false;
    std::uint64_t state_bytes_max_ = limits::view_state_bytes_max;
    EndOffset end_offset_;
    std::unique_ptr<stream::Timeline> state_;
    record::StreamPtr source_;
    std::vector<Member> key_members_, members_;
};

}  // namespace weir::apply
