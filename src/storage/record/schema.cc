#include "record/schema.h"

#include "base/name_map.h"

#include <algorithm>
#include <atomic>

namespace weir::record {
std::string Column::declared_type() const {
    switch (subtype) {
        case Subtype::date:
            return "DATE";
        case Subtype::time:
            return "TIME";
        case Subtype::interval:
            return "INTERVAL";
        case Subtype::decimal:
            return "DECIMAL(" + std::to_string(precision) + ", " + std::to_string(scale) + ")";
        case Subtype::microseconds:
            return "TIMESTAMP(6)";
        case Subtype::none:
            break;
    }
    return std::string(is_untyped ? "ANY" : type_name(type));
}

std::string_view type_name(ColumnType type) {
    switch (type) {
        case ColumnType::text:
            return "TEXT";
        case ColumnType::integer:
            return "INTEGER";
        case ColumnType::real:
            return "REAL";
        case ColumnType::boolean:
            return "BOOLEAN";
        case ColumnType::timestamp:
            return "TIMESTAMP";
        case ColumnType::json:
            return "JSON";
        case ColumnType::blob:
            return "BLOB";
    }
    return "TEXT";
}

std::string_view number_format_name(NumberFormat format) {
    if (format == NumberFormat::plain) return "";
    return format == NumberFormat::money ? "money" : "percent";
}

NumberFormat number_format_named(std::string_view name) {
    for (const NumberFormat format : {NumberFormat::money, NumberFormat::percent})
        if (compare_names(name, number_format_name(format)) == 0) return format;
    return NumberFormat::plain;
}

std::string_view on_error_name(OnError on_error) {
    if (on_error == OnError::keep) return "KEEP";
    return on_error == OnError::reject ? "REJECT" : "DEAD LETTER";
}

bool Schema::reads_only_value() const {
    return std::ranges::all_of(columns, [](const Column& c) { return c.source == ColumnSource::value; });
}

std::string_view Schema::topic_config(std::string_view name) const {
    const auto found = topic_configs.find(name);
    return found == topic_configs.end() ? std::string_view() : std::string_view(found->second);
}

bool Schema::needs_keys() const {
    return topic_config("cleanup.policy").find("compact") != std::string_view::npos;
}

std::uint64_t SchemaIdentity::next() noexcept {
    static std::atomic<std::uint64_t> last{0};  // only ever compared for equality: its order means nothing
    return last.fetch_add(1, std::memory_order_relaxed) + 1;
}

int Schema::column(std::string_view name) const {
    for (std::size_t i = 0; i < columns.size(); ++i)
        if (columns[i].name == name) return static_cast<int>(i);
    for (std::size_t i = 0; i < columns.size(); ++i)
        if (compare_names(columns[i].name, name) == 0) return static_cast<int>(i);
    return -1;
}

}  // namespace weir::record
