// A regular expression that takes a part out of a text: what a column FROM '$.message' MATCH '...' reads.
// Immutable; any thread.
#pragma once

#include "base/result.h"

#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace weir::record {

class TextPattern {
  public:
    // `expression` has RE2's syntax, and exactly one group that captures. Errors: invalid_argument, which says why not.
    static Result<std::shared_ptr<const TextPattern>> make(const std::string& expression);
    explicit TextPattern(const std::string& expression);
    ~TextPattern();

    const std::string& expression() const;
    // Returns what the group captures in the first match, as a part of `text`. Linear in the size of `text`.
    std::optional<std::string_view> find(std::string_view text) const;

  private:
    struct Compiled;
    std::unique_ptr<const Compiled> compiled_;
};

// Returns why SQL's functions would refuse this pattern of a search. Empty: they take it.
std::string search_pattern_fault(const std::string& expression);

}  // namespace weir::record
