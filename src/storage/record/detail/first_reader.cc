#include "record/detail/first_reader.h"

#include "record/detail/time_forms.h"
#include "record/time.h"

namespace weir::record::detail {
namespace {

bool read_first_time(const Token& token, std::string& scratch, std::int64_t& out) {
    constexpr std::int64_t least_ms = 100'000'000'000;  // a smaller number was taken for seconds, and not read
    if (token.kind == Kind::integer) {
        return read_integer({token.begin, token.size}, out) && out <= time_ms_max && out >= -time_ms_max &&
               (out >= least_ms || out <= -least_ms);
    }
    if (token.kind != Kind::text) return false;
    const std::optional<std::int64_t> ms = parse_rfc3339(text_of(token, scratch));
    out = ms.value_or(0);
    return ms.has_value();
}

}  // namespace

Read first_read_value(const PlannedColumn& column, const Token& token, ReaderVersion reader, std::string& bytes,
                      std::string& scratch, Cell& cell) {
    if (token.kind == Kind::absent || token.kind == Kind::null) return Read::null;
    bool is_read = true;
    switch (column.type) {
        case ColumnType::timestamp:
            if (column.time_rule != nullptr) break;  // FORMAT and ZONE are younger than these events
            is_read = read_first_time(token, scratch, cell.number);
            return is_read ? Read::value : Read::wrong_type;
        case ColumnType::integer:
            is_read = token.kind == Kind::integer && read_integer({token.begin, token.size}, cell.number);
            return is_read ? Read::value : Read::wrong_type;
        case ColumnType::real:
            is_read =
                token.kind == Kind::integer || token.kind == Kind::real || column.number_format != NumberFormat::plain;
            break;
        case ColumnType::boolean:
            is_read = token.kind == Kind::yes || token.kind == Kind::no;
            break;
        case ColumnType::text:
        case ColumnType::json:
        case ColumnType::blob:
            break;
    }
    return is_read ? read_value(column, token, reader, bytes, scratch, cell) : Read::wrong_type;
}

}  // namespace weir::record::detail
