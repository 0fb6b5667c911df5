// The streams that an API key may use: all of them, or those whose names match a list of patterns. A pattern is a name,
// or the beginning of one followed by `*`. Case does not matter, because two names never differ in case alone.
//
// Dead letters and views belong to their stream, and late rows to their view, whatever they are called.
#pragma once

#include "base/result.h"

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// Immutable, and cheap to copy.
class StreamScope {
  public:
    static constexpr std::size_t patterns_max = 100;

    StreamScope() = default;  // all streams
    // Errors: invalid_argument (no pattern, too many, or one that no name can match).
    static Result<StreamScope> of(std::vector<std::string> patterns);

    // Also true of the pattern `*`: such a key uses every stream, but nothing that concerns the whole server.
    bool is_limited() const { return patterns_ != nullptr; }
    bool has(std::string_view stream) const;
    // What it may see of a recorded change of `object`, which is `stream` or one of its views, present or dropped:
    // nothing, or the statement without a SHARD OF that names something hidden. `sees`: a present stream or view.
    using Sees = std::function<bool(std::string_view name)>;
    std::optional<std::string> shown_change(std::string_view stream, std::string_view object,
                                            std::string_view statement, const Sees& sees) const;
    std::span<const std::string> patterns() const;  // empty: not limited
    std::string text(std::string_view separator) const;

    bool operator==(const StreamScope& other) const;

  private:
    std::shared_ptr<const std::vector<std::string>> patterns_;
};

}  // namespace weir::sql
