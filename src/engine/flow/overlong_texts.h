// A view over a stream takes a text that is too long as NULL. It is incomplete for as long as it may have such a row.
// This is the table _overlong_texts, which is committed with those rows. Owner: the apply thread.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "store/database.h"

#include <cstdint>
#include <map>
#include <optional>

namespace weir::apply {

class OverlongTexts {
  public:
    Status load(store::Database& database);                     // Errors, here and below: corrupt, io
    std::optional<std::int64_t> since_ms(ObjectId view) const;  // nothing: it has none

    // Records that the view has met an overlong text in an event whose time is at most `until_ms`.
    void add(ObjectId view, std::int64_t append_ms, std::int64_t until_ms);
    void inherit(ObjectId view, ObjectId old);  // it keeps rows of the view that it replaces
    void forget(ObjectId view) { views_.erase(view.packed()); }
    // Call it in a row commit. Returns whether since_ms() may have changed.
    Result<bool> write(store::Database& database, ObjectId view, std::int64_t removed_before_ms);

  private:
    struct Span {
        std::int64_t since_ms = INT64_MAX, until_ms = INT64_MIN;
        bool is_written = false;
    };
    std::map<std::uint64_t, Span> views_;
};

}  // namespace weir::apply
