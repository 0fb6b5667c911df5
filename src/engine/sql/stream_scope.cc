#include "sql/stream_scope.h"

#include "sql/statement.h"
#include "sql/tokens.h"

#include <algorithm>
#include <utility>

namespace weir::sql {
namespace {

bool is_stream_pattern(std::string pattern) {
    if (pattern.ends_with('*')) pattern.back() = 'x';  // one of the names that it matches
    return check_name(pattern).has_value();
}

bool matches_stream(std::string_view pattern, std::string_view name) {
    if (!pattern.ends_with('*')) return same_word(pattern, name);
    pattern.remove_suffix(1);
    return same_word(pattern, name.substr(0, pattern.size()));
}

}  // namespace

Result<StreamScope> StreamScope::of(std::vector<std::string> patterns) {
    if (patterns.empty())
        return Error{Errc::invalid_argument, "the list of streams is empty; leave it out to allow all streams"};
    if (patterns.size() > patterns_max)
        return Error{Errc::invalid_argument, "the list of streams has more than " + std::to_string(patterns_max) +
                                                 " entries; use a common prefix, such as shop_*"};
    for (std::size_t i = 0; i < patterns.size(); ++i) {
        if (is_stream_pattern(patterns[i])) continue;
        return Error{Errc::invalid_argument, "entry " + std::to_string(i + 1) +
                                                 " of the list of streams is neither a stream's name nor a prefix "
                                                 "followed by *, such as shop_*"};
    }
    StreamScope scope;
    scope.patterns_ = std::make_shared<const std::vector<std::string>>(std::move(patterns));
    return scope;
}

bool StreamScope::has(std::string_view stream) const {
    const auto matches = [stream](const std::string& pattern) { return matches_stream(pattern, stream); };
    return !is_limited() || std::ranges::any_of(*patterns_, matches);
}

bool StreamScope::has_change(std::string_view stream, std::string_view object, bool is_object_visible,
                             std::string_view statement) const {
    if (!is_limited()) return true;
    if (object == stream) return !statement.starts_with("-- the new fields");  // this note names a flow that joins
    if (is_object_visible) return true;
    // It was dropped, or it joins something that is hidden.
    for (Token token = next_token(statement, 0); token.kind != TokenKind::end;
         token = next_token(statement, token.end()))
        if (token.is_word("join")) return false;
    return has(object);
}

std::span<const std::string> StreamScope::patterns() const {
    if (!is_limited()) return {};
    return *patterns_;
}

std::string StreamScope::text(std::string_view separator) const {
    std::string all;
    for (const std::string& pattern : patterns())
        all.append(all.empty() ? "" : separator).append(pattern);
    return all;
}

bool StreamScope::operator==(const StreamScope& other) const {
    return std::ranges::equal(patterns(), other.patterns());
}

}  // namespace weir::sql
