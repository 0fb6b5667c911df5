#include "schemas/json_tree.h"

#include "base/ascii.h"
#include "base/json_cursor.h"
#include "record/json.h"
#include "record/json_look_up.h"
#include "record/json_string.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <utility>

namespace weir::schemas {

const JsonNode* JsonNode::find(std::string_view member) const {
    if (kind != Kind::object) return nullptr;
    for (const JsonNode& node : *this)
        if (node.name == member) return &node;
    return nullptr;
}

std::string_view JsonNode::text_of(std::string_view member) const {
    const JsonNode* node = find(member);
    return node != nullptr && node->is(Kind::string) ? node->text : std::string_view();
}

long double JsonNode::number() const {
    const record::SaidNumber said = record::number_of_text(text).value_or(record::SaidNumber());
    return said.is_integer ? static_cast<long double>(said.integer) : said.real;
}

std::string_view name_of(JsonNode::Kind kind) {
    constexpr std::array<std::string_view, 6> names = {"null", "boolean", "number", "string", "array", "object"};
    return names.at(static_cast<std::size_t>(kind));
}

void append_canonical(const JsonNode& node, std::string& out) {
    if (node.is(JsonNode::Kind::string)) return record::append_json_string(node.text, out);
    if (node.is(JsonNode::Kind::number) && std::abs(node.number()) < 1e15L) {
        std::array<char, 32> digits;
        const double value = static_cast<double>(node.number()) + 0.0;  // -0 is 0
        out.append(digits.data(), std::to_chars(digits.data(), digits.data() + digits.size(), value).ptr);
        return;
    }
    const bool is_object = node.is(JsonNode::Kind::object);
    if (!is_object && !node.is(JsonNode::Kind::array)) {
        out += node.text;
        return;
    }
    std::vector<const JsonNode*> items;
    for (const JsonNode& item : node)
        items.push_back(&item);
    if (is_object) std::ranges::stable_sort(items, {}, &JsonNode::name);
    out += is_object ? '{' : '[';
    for (const JsonNode* item : items) {
        if (item != items.front()) out += ',';
        if (is_object) {
            record::append_json_string(item->name, out);
            out += ':';
        }
        append_canonical(*item, out);
    }
    out += is_object ? '}' : ']';
}

std::string member_step(std::string_view name) {
    std::string step = ".";
    if (!name.empty() && is_word_with(name, "_"))
        step += name;
    else
        record::append_json_string(name, step);
    return step;
}

Result<const JsonNode*> JsonTree::parse(std::string_view text) {
    const std::string padded = concat(text, std::string(record::JsonDecoder::padding_bytes, '\0'));
    if (auto fault = record::json_fault(std::string_view(padded).substr(0, text.size())))
        return Error{Errc::invalid_argument, std::move(fault->message)};
    return &read_valid(text);
}

std::string_view JsonTree::unquoted(std::string_view quoted) {
    if (quoted.find('\\') == quoted.npos) return quoted.substr(1, quoted.size() - 2);
    return unescaped_.emplace_back(record::json_text_of({record::JsonPiece::Kind::text, quoted}));
}

const JsonNode& JsonTree::read_valid(std::string_view text) {
    using Kind = JsonNode::Kind;
    nodes_.clear();
    open_.clear();
    unescaped_.clear();
    JsonCursor json(text);
    do {
        if (json.take('}') || json.take(']')) {
            JsonNode& closed = nodes_[open_.back()];
            closed.span = static_cast<std::uint32_t>(nodes_.size() - open_.back());
            closed.text = {closed.text.data(), text.data() + json.position()};
            open_.pop_back();
            continue;
        }
        json.take(',');
        JsonNode node;
        if (!open_.empty()) ++nodes_[open_.back()].size;
        if (!open_.empty() && nodes_[open_.back()].is(Kind::object)) {
            node.name = unquoted(json.skip());
            json.take(':');
        }
        const char c = json.peek();
        if (c == '"') {
            node.kind = Kind::string;
            node.text = unquoted(json.skip());
        } else if (c == '{' || c == '[') {
            node.kind = c == '{' ? Kind::object : Kind::array;
            node.text = text.substr(json.position(), 1);
            json.take(c);
            open_.push_back(nodes_.size());
        } else {
            node.kind = c == 'n' ? Kind::null : c == 't' || c == 'f' ? Kind::boolean : Kind::number;
            node.text = json.skip();
        }
        nodes_.push_back(node);
    } while (!open_.empty());
    return nodes_.front();
}

}  // namespace weir::schemas
