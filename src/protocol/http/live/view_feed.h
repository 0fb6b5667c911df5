// Changed rows of views for tails. What changed is told by the shard (log/changes.h) as keys, in the order of the row
// commits; the rows themselves are read by key when a tail gets them. So a row that changes ten times while a reader is
// slow is sent once, as it is then: what a tail holds of a view is right after each batch, though not each step to it.
//
// The keys stand in a ring, bounded in number and bytes. A tail is a place in it; one that the ring has left behind
// gets all rows again ("resync"). A snapshot is pages in key order, each of its own index: behind it come the changes
// since it began, whichever of the two has seen them. Owner: the live thread.
#pragma once

#include "base/result.h"
#include "http/live/token_tails.h"
#include "log/changes.h"
#include "query/view_rows.h"

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::http {

inline constexpr std::size_t view_ring_keys_max = 100'000;
inline constexpr std::size_t view_ring_bytes_max = 8u << 20;
inline constexpr std::size_t view_batch_rows = 512;
inline constexpr std::size_t view_passed_rows_max = 4'096;   // of other customers, in one page
inline constexpr std::size_t view_batch_bytes = 128 * 1024;  // at least one row
inline constexpr std::size_t large_page_bytes = 256 * 1024;  // a row of more comes alone
inline constexpr std::size_t frame_bytes = 512;  // what is large has room for that in front of it and behind

// What a batch may take.
struct BatchRoom {
    std::size_t rows = view_batch_rows;      // from 1 on
    std::size_t large_bytes = 0;             // of one large row
    const FollowedRows* customer = nullptr;  // null: it takes the rows of all customers
};

// Rows as JSON, one behind the other in `text`.
struct EncodedRows {
    std::string text;
    std::vector<std::size_t> ends;  // of each row in `text`
    // What the next row takes, which is large and more than there is room for: it was not made, and there are no rows.
    std::size_t held_back = 0;
    // Of a page: the last key and whether it was the last page. Of changes: the place behind them.
    std::string last_key;
    bool at_end = false;
    std::uint64_t next = 0;
    bool is_large() const { return text.size() > large_page_bytes; }  // one row, which nobody else holds
    std::string_view row(std::size_t i) const {
        const std::size_t begin = i == 0 ? 0 : ends[i - 1];
        return std::string_view(text).substr(begin, ends[i] - begin);
    }
};

// One view that somebody tails.
class ViewFeed {
  public:
    explicit ViewFeed(query::ViewShape shape) : shape_(std::move(shape)) {}

    const query::ViewShape& shape() const { return shape_; }

    // The shard tells of this view from `visible` on.
    void begin(LogIndex visible);
    bool begun() const { return begun_; }
    void add(const log::Changes::Rows& rows, LogIndex visible);
    void lose(LogIndex visible);  // changes up to there went untold
    // ALTER TABLE has given it another definition, so all its readers begin again.
    void redefine(query::ViewShape shape, LogIndex visible);

    std::size_t ring_bytes() const { return ring_bytes_; }
    std::uint64_t end() const { return first_ + ring_.size(); }
    bool holds(std::uint64_t place) const { return place >= first_; }  // false: the ring has left it behind
    // The place behind everything of an index; false: changes after it are not all there.
    bool place_of(LogIndex index, std::uint64_t& place) const;

    // Rows behind `after` in key order. Errors: as ViewRows::page().
    Result<EncodedRows> page(query::ViewRows& rows, bool begins, const std::string& after, const BatchRoom& room) const;
    // Rows that changed from `place` on (holds(place)), each once. Errors: likewise.
    Result<EncodedRows> changes(query::ViewRows& rows, std::uint64_t place, const BatchRoom& room);

  private:
    struct Change {
        LogIndex index;
        std::string key;
    };
    void trim();
    bool put(EncodedRows& out, std::string_view key, const std::vector<store::Value>* values,
             const BatchRoom& room) const;
    query::ViewShape shape_for(const BatchRoom& room) const;
    Result<bool> read_changes(query::ViewRows& rows, std::uint64_t place, const BatchRoom& room, EncodedRows& out);

    query::ViewShape shape_;
    std::deque<Change> ring_;
    std::uint64_t first_ = 0;  // place of ring_.front()
    std::size_t ring_bytes_ = 0;
    LogIndex complete_from_;  // changes of later indexes are all in the ring
    bool begun_ = false;
    std::size_t keys_at_once_ = view_batch_rows;  // fewer where rows are wide
    // The last batch, unless it was large: those who keep up stand at the same place.
    std::uint64_t kept_place_ = 0;
    std::optional<EncodedRows> kept_;
};

}  // namespace weir::http
