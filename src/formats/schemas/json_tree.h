// A JSON text as a tree, for schemas and for the events that they check. Its nodes lie in one array in the order of
// the text, and the array is reused: reading an event allocates only for strings with escapes. Owner: one thread.
#pragma once

#include "base/result.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

namespace weir::schemas {

struct JsonNode {
    enum class Kind : std::uint8_t { null, boolean, number, string, array, object };

    struct Iterator {
        const JsonNode* node = nullptr;
        const JsonNode& operator*() const { return *node; }
        void operator++() { node += node->span; }
        bool operator==(const Iterator&) const = default;
    };

    Kind kind = Kind::null;
    std::uint32_t size = 0;      // elements or members
    std::uint32_t span = 1;      // this node and all below it
    std::string_view name = {};  // of a member, unescaped
    std::string_view text = {};  // of a string: unescaped. Otherwise as it is written

    Iterator begin() const { return {this + 1}; }
    Iterator end() const { return {this + span}; }
    bool is(Kind wanted) const { return kind == wanted; }
    bool is_true() const { return kind == Kind::boolean && text == "true"; }
    const JsonNode* find(std::string_view member) const;      // the first of that name; null: none. Linear
    std::string_view text_of(std::string_view member) const;  // "": it is absent, or no string
    long double number() const;                               // exact for integers of 64 bits
};

std::string_view name_of(JsonNode::Kind kind);  // "string"
// Without blanks, with sorted members and 1.0 as 1: equal values have equal texts.
void append_canonical(const JsonNode& node, std::string& out);
// `.name` or `."any name"`, as the path of a column has it.
std::string member_step(std::string_view name);

// The nodes are valid until the next call, and while the text is.
class JsonTree {
  public:
    // Errors: invalid_argument (not JSON, or nested too deeply).
    Result<const JsonNode*> parse(std::string_view text);
    // For a text that record::json_fault() or a decoder has accepted.
    const JsonNode& read_valid(std::string_view text);

  private:
    std::string_view unquoted(std::string_view quoted);

    std::vector<JsonNode> nodes_;
    std::vector<std::size_t> open_;
    std::deque<std::string> unescaped_;
};

}  // namespace weir::schemas
