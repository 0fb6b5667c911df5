#include "record/event_shapes.h"

#include "base/limits.h"
#include "record/detail/json_scan.h"
#include "record/detail/json_value.h"
#include "record/time_rule.h"

#include <algorithm>
#include <bit>
#include <string>

namespace weir::record {
namespace {

constexpr std::size_t shapes_max = 256, shape_values_max = 1024, gaps_of_node_max = 16;
constexpr std::size_t shapes_bytes_max = 512 * limits::kib;
constexpr std::ptrdiff_t plain_digits_max = 18;  // they fit into 64 bits
constexpr std::uint32_t no_value = UINT32_MAX;

// The bytes between two values, or before the first or behind the last.
struct ShapeGap {
    std::string bytes;
    std::uint64_t head = 0;  // detail::key_head() of those
    std::uint32_t next = 0;  // the node behind the value that follows; of the last gap: the shape
    std::uint8_t depth = 0;  // of that value
    bool is_last = false;

    // `at` has as many bytes, and the event's padding. A call of memcmp() would cost more than the comparison.
    bool stands_at(const char* at) const {
        if (detail::key_head(at, bytes.size()) != head) return false;
        for (std::size_t left = bytes.size(); left > 8; left -= 8)
            if (detail::key_head(at + left - 8, 8) != detail::key_head(bytes.data() + left - 8, 8)) return false;
        return true;
    }
};

struct ShapedColumn {
    std::size_t number = 0;
    JsonPiece::Kind plain_kind = JsonPiece::Kind::absent;  // of the plain values that it takes as they are
    std::string bytes = {};                                // of its cell, where that is not a part of the event
};

bool is_read_by_shape(const Column& column, const detail::PlannedColumn& planned) {
    return planned.source == ColumnSource::value && planned.match == nullptr && planned.further_nodes.empty() &&
           !planned.fallback.present && planned.earlier_fallbacks.empty() && !column.is_untyped &&
           column.type != ColumnType::blob && !(column.time_rule && column.time_rule->lacks_year()) &&
           std::ranges::none_of(column.path, [](const PathStep& step) { return step.index >= 0; });
}

bool has_shape(const StoredEvent& event) {
    return !event.is_null && converts_values(event.reader);
}

detail::Token token_of_value(const EventShapes::Value& value) {
    using enum detail::Kind;
    // In the order of JsonPiece::Kind.
    static constexpr detail::Kind kinds[] = {absent, absent, null, no, yes, integer, real, text, object, array};
    static_assert(std::size(kinds) == static_cast<std::size_t>(JsonPiece::Kind::array) + 1);
    const bool is_text = value.piece.kind == JsonPiece::Kind::text;
    const std::string_view raw = value.piece.raw;
    return {.begin = raw.data() + (is_text ? 1 : 0),
            .size = static_cast<std::uint32_t>(raw.size() - (is_text ? 2 : 0)),
            .kind = kinds[static_cast<std::size_t>(value.piece.kind)],
            .escaped = is_text && !value.is_plain};
}

}  // namespace

struct EventShapes::State {
    explicit State(const Schema& of) : schema(of), event_scanner(of), cells(of.columns.size()) {}

    const Schema& schema;
    detail::Scanner event_scanner, value_scanner{Schema{}};
    std::vector<std::vector<ShapeGap>> nodes{1};     // the gaps that may come next; an event begins at the first node
    std::vector<std::vector<std::uint32_t>> shapes;  // which value each of `columns` has
    std::size_t bytes = 0;                           // of the gaps
    std::vector<ShapedColumn> columns;
    std::vector<Cell> cells;
    std::string scratch;
};

EventShapes::EventShapes(const Schema& schema) : state_(std::make_unique<State>(schema)) {
    for (std::size_t c = 0; c < schema.columns.size(); ++c) {
        const Column& column = schema.columns[c];
        if (!reads(c)) continue;
        ShapedColumn& shaped = state_->columns.emplace_back();
        shaped.number = c;
        if (column.subtype != Subtype::none) continue;
        if (column.type == ColumnType::text) shaped.plain_kind = JsonPiece::Kind::text;
        if (column.type == ColumnType::integer) shaped.plain_kind = JsonPiece::Kind::integer;
    }
}

EventShapes::~EventShapes() = default;

bool EventShapes::reads(std::size_t column) const {
    return is_read_by_shape(state_->schema.columns[column], state_->event_scanner.plan().column(column));
}

std::string_view EventShapes::object_of(std::size_t column) const {
    const detail::Token& token = state_->event_scanner.token(state_->event_scanner.plan().column(column));
    return token.kind == detail::Kind::object ? token.raw() : std::string_view();
}

// Appends the value that begins at `at` to values_, and returns its end. Null: none begins there.
[[gnu::always_inline]] inline const char* EventShapes::take_value(const char* at, const char* end, std::size_t depth) {
    const char* behind = at + 1;
    const bool is_text = *at == '"';
    std::int64_t integer = 0;
    if (is_text) {
        unsigned mask = 0;
        while (behind < end && (mask = detail::special_bytes(behind)) == 0)
            behind += 16;
        if (mask != 0) behind += std::countr_zero(mask);
        if (behind >= end || *behind++ != '"') return take_other_value(at, end, depth);
    } else {
        if (*at < '0' || *at > '9') return take_other_value(at, end, depth);
        const char* const digits_end = *at == '0' ? behind : at + std::min<std::ptrdiff_t>(end - at, plain_digits_max);
        for (integer = *at - '0'; behind < digits_end && *behind >= '0' && *behind <= '9'; ++behind)
            integer = integer * 10 + (*behind - '0');
        if (behind >= end || (*behind != ',' && *behind != '}')) return take_other_value(at, end, depth);
    }
    Value& value = values_.emplace_back();
    value.piece.kind = is_text ? JsonPiece::Kind::text : JsonPiece::Kind::integer;
    value.piece.raw = {at, behind};
    value.is_plain = true;
    value.integer = integer;
    return behind;
}

const char* EventShapes::take_other_value(const char* at, const char* end, std::size_t depth) {
    if (*at == '{' || detail::is_space(*at)) return nullptr;  // those belong to a gap
    const char* const behind = state_->value_scanner.walk<false>(at, end);
    if (behind == nullptr) return nullptr;
    // The walk did not count the objects around an array.
    const auto opens = [](char c) { return c == '[' || c == '{'; };
    if (*at == '[' && depth + static_cast<std::size_t>(std::count_if(at, behind, opens)) > limits::json_depth_max)
        return nullptr;
    values_.push_back({detail::piece_of(state_->value_scanner.token(1))});
    return behind;
}

std::optional<std::size_t> EventShapes::match(const StoredEvent& event) {
    if (!has_shape(event)) return std::nullopt;
    values_.clear();
    const char *at = event.bytes.data(), *const end = at + event.bytes.size();
    for (std::size_t node = 0;;) {  // ends: each turn moves on in the event
        const auto left = static_cast<std::size_t>(end - at);
        const char* behind = nullptr;
        for (const ShapeGap& gap : state_->nodes[node]) {
            const std::size_t size = gap.bytes.size();
            if ((gap.is_last ? size != left : size >= left) || !gap.stands_at(at)) continue;
            if (gap.is_last) return is_utf8(event.bytes) ? std::optional<std::size_t>(gap.next) : std::nullopt;
            behind = take_value(at + size, end, gap.depth);
            node = gap.next;
            if (behind != nullptr) break;
        }
        if (behind == nullptr) return std::nullopt;
        at = behind;
    }
}

// Moves `node` on over the gap, which it adds if that is new. False: there is no room for it.
bool EventShapes::add_gap(std::uint32_t& node, std::string_view bytes, std::size_t depth, bool is_last) {
    State& s = *state_;
    std::vector<ShapeGap>& gaps = s.nodes[node];
    if (const auto known = std::ranges::find(gaps, bytes, &ShapeGap::bytes); known != gaps.end()) {
        node = known->next;
        return !is_last;
    }
    const std::size_t more_bytes = bytes.size() + sizeof(ShapeGap) + sizeof(std::vector<ShapeGap>);
    if (gaps.size() == gaps_of_node_max || s.bytes + more_bytes > shapes_bytes_max) return false;
    s.bytes += more_bytes;
    node = static_cast<std::uint32_t>(is_last ? s.shapes.size() : s.nodes.size());
    gaps.push_back({std::string(bytes), detail::key_head(bytes.data(), bytes.size()), node,
                    static_cast<std::uint8_t>(depth), is_last});
    if (!is_last) s.nodes.emplace_back();
    return true;
}

std::optional<std::size_t> EventShapes::learn(const StoredEvent& event) {
    State& s = *state_;
    const std::string_view text = event.bytes;
    // A shape that is refused has cost a walk too, so it counts.
    if (!has_shape(event) || s.shapes.size() == shapes_max || !text.starts_with('{') || !text.ends_with('}'))
        return std::nullopt;
    const auto refuse = [&s] {
        s.shapes.emplace_back();
        return std::nullopt;
    };
    if (!s.event_scanner.walk_whole(text, is_utf8(text))) return refuse();
    values_.clear();
    const char *gap = text.data(), *const end = gap + text.size();
    std::uint32_t node = 0;
    std::size_t depth = 0;
    for (const char* at = gap; at < end;) {
        const char c = *at;
        at = c == '"' ? s.value_scanner.walk<false>(at, end) : at + 1;  // a string here is a member's name
        if (c == '{') ++depth;
        if (c == '}') --depth;
        if (c != ':') continue;
        at = detail::skip_space(at, end);
        if (*at == '{') continue;
        if (values_.size() == shape_values_max || !add_gap(node, {gap, at}, depth, false)) return refuse();
        gap = at = take_value(at, end, depth);
        if (at == nullptr) return refuse();
    }
    if (!add_gap(node, {gap, end}, 0, true)) return refuse();
    std::vector<std::uint32_t>& places = s.shapes.emplace_back();
    for (const ShapedColumn& column : s.columns) {
        const detail::Token& token = s.event_scanner.token(s.event_scanner.plan().column(column.number));
        const auto value =
            std::ranges::find(values_, token.raw().data(), [](const Value& one) { return one.piece.raw.data(); });
        places.push_back(value == values_.end() ? no_value : static_cast<std::uint32_t>(value - values_.begin()));
    }
    return node;
}

std::span<const EventShapes::Cell> EventShapes::read_columns(std::size_t shape, const StoredEvent& event) {
    State& s = *state_;
    const std::uint32_t* place = s.shapes[shape].data();
    for (ShapedColumn& column : s.columns) {
        Cell& cell = s.cells[column.number];
        const std::uint32_t at = *place++;
        cell.is_present = at != no_value;
        if (!cell.is_present) continue;
        const Value& value = values_[at];
        if (value.is_plain && value.piece.kind == column.plain_kind) {
            cell.number = value.integer;
            cell.text = value.plain_text();
            continue;
        }
        detail::Cell read;
        column.bytes.clear();
        cell.is_present = detail::read_value(s.event_scanner.plan().column(column.number), token_of_value(value),
                                             event.reader, column.bytes, s.scratch, read) == detail::Read::value &&
                          !detail::is_refused_time(s.schema, column.number, read, event.time_ms);
        cell.number = read.number;
        cell.text = {column.bytes.data() + read.slice.offset, read.slice.size};
    }
    return s.cells;
}

}  // namespace weir::record
