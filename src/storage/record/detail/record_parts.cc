#include "record/detail/record_parts.h"

namespace weir::record::detail {
namespace {

std::string_view part_of(const Column& column, const StoredEvent& event) {
    return column.source == ColumnSource::key ? event.key : find_header(event.headers, column.header);
}

}  // namespace

bool walk_whole(Scanner& scanner, std::string_view text) {
    const char* const end = text.data() + text.size();
    const char* const behind = text.empty() ? nullptr : scanner.walk<false>(text.data(), end);
    if (behind != nullptr && skip_space(behind, end) == end && is_utf8(text)) return true;
    scanner.forget();
    return false;
}

RecordParts::RecordParts() {
    no_places_.build(Schema{}, {});
    scanner_.use(no_places_);
}

const Token& RecordParts::token(const Column& column, const StoredEvent& event) {
    std::string_view part = part_of(column, event);
    token_ = {};
    if (part.data() == nullptr) return token_;
    is_text_ = is_utf8(part);
    if (!is_text_) part = "bytes that are not UTF-8";
    quoted_.assign(1, '"').append(part).append(1, '"').append(JsonDecoder::padding_bytes, '\0');
    token_.begin = quoted_.data() + 1;
    token_.size = static_cast<std::uint32_t>(part.size());
    token_.kind = Kind::text;
    return token_;
}

Read RecordParts::read(const Column& column, const PlannedColumn& planned, const StoredEvent& event, std::string& bytes,
                       Cell& cell) {
    if (column.source == ColumnSource::timestamp) {
        cell.number = event.time_ms;
        return Read::value;
    }
    const std::string_view part = part_of(column, event);
    if (part.data() == nullptr) return Read::null;
    if (column.type != ColumnType::blob) {
        const Token& text = token(column, event);
        if (!is_text_) return Read::wrong_type;
        if (column.type != ColumnType::json) return read_value(planned, text, event.reader, bytes, scratch_, cell);
        if (!walk_whole(scanner_, {text.begin, text.size})) return Read::wrong_type;
    }
    cell.slice = {static_cast<std::uint32_t>(bytes.size()), static_cast<std::uint32_t>(part.size())};
    bytes.append(part);
    return Read::value;
}

}  // namespace weir::record::detail
