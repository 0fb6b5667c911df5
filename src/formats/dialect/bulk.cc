#include "dialect/bulk.h"

#include "base/json_cursor.h"
#include "base/limits.h"
#include "dialect/detail/line_writer.h"
#include "record/json_syntax.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

namespace weir::dialect {
namespace {

constexpr std::array<std::string_view, 4> bulk_actions{"index", "create", "update", "delete"};

// In a shape, 9 is any digit, 1 and 3 are digits up to these, - may also be an underscore, and . is any of the three.
bool fits_shape(char shape, char c) {
    if (shape == '-' || shape == '.') return c == '-' || c == '_' || c == shape;
    return shape == '2' ? c == '2' : c >= '0' && c <= shape;
}

// Returns the size of the first of the shapes in which the name ends, or 0.
std::size_t shaped_suffix_bytes(std::string_view name, std::initializer_list<std::string_view> shapes) {
    for (const std::string_view shape : shapes)
        if (name.size() > shape.size() &&
            std::ranges::equal(shape, name.substr(name.size() - shape.size()), fits_shape))
            return shape.size();
    return 0;
}

// Bytes of the last date or number, with its separator; 0: there is none.
std::size_t index_suffix_bytes(std::string_view index) {
    if (const std::size_t bytes = shaped_suffix_bytes(index, {"-2099-19-39", "-2099-19", "-20991939", "-000999"}))
        return bytes;
    // 9.1.0, 2026.03.05, 2026.03
    const std::size_t separator = index.find_last_not_of("0123456789.");
    if (separator == index.npos || separator == 0 || !fits_shape('-', index[separator])) return 0;
    const std::string_view numbers = index.substr(separator + 1);
    const bool is_month = numbers.size() == 7 && numbers.starts_with("20") && numbers[4] == '.';
    return is_month || std::ranges::count(numbers, '.') == 2 ? numbers.size() + 1 : 0;
}

std::string_view destination_of(std::string_view index, const HasDatedStreams& has_dated) {
    const std::string_view stream = stream_of_index(index), family = family_of_stream(stream);
    return family != stream && has_dated && has_dated(family) ? stream : family;
}

struct BulkAction {
    std::string_view name;
    std::string index, id;
};

bool read_action(std::string_view line, BulkAction& action) {
    JsonCursor in(line);
    if (!in.take('{')) return false;
    const auto known = std::ranges::find(bulk_actions, in.name().value_or(""));
    if (known == bulk_actions.end() || !in.take('{')) return false;
    action.name = *known;
    action.index.clear();
    action.id.clear();
    for (bool has_more = in.peek() != '}'; has_more; has_more = in.take(',')) {
        const auto member = in.name();
        if (!member) return false;
        std::string* const wanted = *member == "_index" ? &action.index : *member == "_id" ? &action.id : nullptr;
        if (wanted == nullptr || in.peek() == 'n') {
            if (in.skip().empty()) return false;
            continue;
        }
        const auto value = in.scalar();
        if (!value) return false;
        *wanted = *value;
    }
    if (!in.take('}')) return false;
    // Winston's transport puts its count of attempts beside the action. A second action would be lost, so it fails.
    while (in.take(',')) {
        const auto member = in.name();
        if (!member || std::ranges::count(bulk_actions, *member) > 0 || in.skip().empty()) return false;
    }
    return in.take('}') && in.at_end();
}

// Writes the beginning of the event, and returns the rest of the document.
std::string_view write_document_id(std::string_view document, std::string_view id, LineWriter& out) {
    JsonCursor in(document);
    if (id.empty() || !in.take('{')) return document;
    const std::string_view members = document.substr(in.position());
    out.raw("{\"_id\":");
    out.text(id);
    if (in.peek() != '}') out.put(',');
    return members;
}

class BulkReader {
  public:
    BulkReader(std::string_view body, std::string_view index, std::size_t bytes_max, const HasDatedStreams& has_dated)
        : rest_(body), default_index_(index), bytes_max_(bytes_max), has_dated_(has_dated) {}

    Result<Bulk> read() && {
        std::string_view last_line;
        BulkAction action;
        while (!rest_.empty()) {
            const std::string_view line = take_line();
            if (JsonCursor(line).at_end()) continue;
            // Log shippers repeat one action.
            if (line != last_line) {
                if (!read_action(line, action))
                    return make_error(Errc::invalid_argument, "line ", line_number_,
                                      " is no action such as {\"index\":{}}; nothing was stored");
                TRY(choose_part(action.index.empty() ? default_index_ : action.index));
                last_line = line;
            }
            TRY(add(action, line));
        }
        for (std::size_t part = 0; part < writers_.size(); ++part) {
            bulk_.parts.push_back(TRY(std::move(writers_[part]).finish()));
            bulk_.parts.back().stream = streams_[part];
        }
        return std::move(bulk_);
    }

  private:
    std::string_view take_line() {
        const std::string_view line = rest_.substr(0, rest_.find('\n'));
        rest_.remove_prefix(std::min(line.size() + 1, rest_.size()));
        ++line_number_;
        return line;
    }

    Status choose_part(std::string_view index) {
        if (!writers_.empty() && index == index_) return {};
        index_ = index;
        const std::string_view stream = destination_of(index, has_dated_);
        part_ = static_cast<std::uint32_t>(std::ranges::find(streams_, stream) - streams_.begin());
        if (part_ < streams_.size()) return {};
        if (part_ == bulk_streams_max)
            return make_error(Errc::too_large, "more than ", bulk_streams_max,
                              " streams in one request; nothing was stored, send smaller batches");
        streams_.emplace_back(stream);
        writers_.emplace_back(bytes_max_, part_ == 0 ? rest_.size() + 256 : 0);
        return {};
    }

    Status add(const BulkAction& action, std::string_view line) {
        if (bulk_.items.size() == limits::events_per_request_max)
            return make_error(Errc::too_large, "more than ", bulk_.items.size(),
                              " actions in one request; nothing was stored, send smaller batches");
        LineWriter& out = writers_[part_];
        const std::size_t before = out.bytes();
        bulk_.items.push_back({action.name, part_, out.lines()});
        const std::string_view document = action.name == "delete" ? line : take_line();
        if (action.name == "delete" || action.name == "update") {
            out.refuse({line.data(), document.data() + document.size()},
                       "events cannot be updated or deleted; use the action index or create");
        } else if (JsonCursor(document).at_end()) {
            out.refuse(line, "no document follows this action");
        } else {
            out.raw(write_document_id(document, action.id, out));
            out.end_line();
        }
        if (out.is_full()) return std::move(out).finish().error();
        bytes_ += out.bytes() - before;
        if (bytes_ > bytes_max_) return too_large_as_json(bytes_max_);
        return {};
    }

    std::string_view rest_;
    const std::string_view default_index_;
    const std::size_t bytes_max_;
    const HasDatedStreams& has_dated_;
    std::size_t line_number_ = 0, bytes_ = 0;
    std::string index_;  // of the last action, which belongs to part_
    std::uint32_t part_ = 0;
    std::vector<std::string> streams_;
    std::vector<LineWriter> writers_;
    Bulk bulk_;
};

}  // namespace

std::string_view stream_of_index(std::string_view index) {
    while (const std::size_t suffix = index_suffix_bytes(index))
        index.remove_suffix(suffix);
    return index;
}

std::string_view family_of_stream(std::string_view stream) {
    const std::size_t bytes =
        shaped_suffix_bytes(stream, {".2099.19.39.39", ".2099193939", ".2099.19.39", ".20991939", ".2099.19"});
    return bytes == 0 ? stream : stream_of_index(stream.substr(0, stream.size() - bytes));
}

Result<Bulk> read_bulk(std::string_view body, std::string_view index, std::size_t bytes_max,
                       const HasDatedStreams& has_dated) {
    return BulkReader(body, index, bytes_max, has_dated).read();
}

Result<Bulk> read_document(std::string_view body, std::string_view index, std::string_view id, std::size_t bytes_max,
                           const HasDatedStreams& has_dated) {
    LineWriter out(bytes_max, body.size() + 256);
    if (record::is_json(body)) {
        out.flattened(write_document_id(body, id, out));
        out.end_line();
    } else {
        out.refuse(body, "the document is not valid JSON");
    }
    Bulk bulk;
    bulk.parts.push_back(TRY(std::move(out).finish()));
    bulk.parts[0].stream = destination_of(index, has_dated);
    bulk.items.push_back({"index"});
    return bulk;
}

}  // namespace weir::dialect
