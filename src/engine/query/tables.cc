#include "query/tables.h"

#include <algorithm>

namespace weir::query {

OwnedValue text_or_null(std::string text) {
    return text.empty() ? OwnedValue() : OwnedValue{store::ValueType::text, 0, 0, std::move(text)};
}

OwnedValue number_or_null(std::optional<std::int64_t> number) {
    return number ? OwnedValue{store::ValueType::integer, *number, 0, {}} : OwnedValue();
}

TableColumns typed_columns(std::string_view list) {
    TableColumns columns;
    for (std::size_t at = 0; at < list.size();) {
        const std::size_t space = list.find(' ', at), end = std::min(list.find(", ", at), list.size());
        columns.emplace_back(list.substr(at, space - at), list.substr(space + 1, end - space - 1));
        at = end + 2;
    }
    return columns;
}

}  // namespace weir::query
