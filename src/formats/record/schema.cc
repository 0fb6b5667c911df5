#include "record/schema.h"

#include "base/concat.h"
#include "base/name_map.h"
#include "record/exact_number.h"

#include <algorithm>
#include <atomic>

namespace weir::record {

std::string Column::declared_type() const {
    if (subtype == Subtype::date) return "DATE";
    if (subtype == Subtype::time) return "TIME";
    if (subtype == Subtype::interval) return "INTERVAL";
    if (subtype == Subtype::decimal || is_exact()) return DecimalType{precision, scale}.name();
    if (subtype == Subtype::microseconds || has_microseconds()) return "TIMESTAMP(6)";
    return std::string(is_untyped ? "ANY" : type_name(type));
}

std::string Column::stored_type() const {
    if (subtype == Subtype::uuid) return "UUID EXACT";
    return declared_type() + (is_held() ? " EXACT" : "");
}

std::vector<ColumnPath> Column::paths() const {
    if (source != ColumnSource::value) return {};
    std::vector<ColumnPath> all{{path, path_text}};
    all.insert(all.end(), further_paths.begin(), further_paths.end());
    return all;
}

bool Column::has_path(const std::vector<PathStep>& steps) const {
    return source == ColumnSource::value &&
           (path == steps || std::ranges::count(further_paths, steps, &ColumnPath::steps) > 0);
}

bool Column::is_too_long(std::string_view text) const {
    const auto begins_character = [](char byte) { return (byte & 0xC0) != 0x80; };
    return length_max != 0 && text.size() > length_max &&
           std::ranges::count_if(text, begins_character) > std::ptrdiff_t{length_max};
}

void Column::make_exact() {
    if (subtype == Subtype::microseconds) {
        type = ColumnType::integer;
        subtype = Subtype::exact_microseconds;
        return;
    }
    type = ColumnType::text;
    subtype = Subtype::exact_decimal;
    if (names_digits) return;
    precision = 0;
    scale = DecimalType::no_scale;
}

std::string_view type_name(ColumnType type) {
    static constexpr std::string_view names[] = {"TEXT", "INTEGER", "REAL", "BOOLEAN", "TIMESTAMP", "JSON", "BLOB"};
    static_assert(std::size(names) == static_cast<std::size_t>(ColumnType::blob) + 1);
    return names[type <= ColumnType::blob ? static_cast<std::size_t>(type) : 0];
}

std::string_view number_format_name(NumberFormat format) {
    if (format == NumberFormat::plain) return "";
    if (format == NumberFormat::spreadsheet) return "spreadsheet";
    return format == NumberFormat::money ? "money" : "percent";
}

NumberFormat number_format_named(std::string_view name) {
    for (const NumberFormat format : {NumberFormat::money, NumberFormat::percent, NumberFormat::spreadsheet})
        if (compare_names(name, number_format_name(format)) == 0) return format;
    return NumberFormat::plain;
}

std::string_view on_error_name(OnError on_error) {
    if (on_error == OnError::keep) return "KEEP";
    return on_error == OnError::reject ? "REJECT" : "DEAD LETTER";
}

std::int64_t Schema::future_allowed_ms() const {
    constexpr std::int64_t offset_ms_max = 14LL * 3'600'000;
    return std::clamp<std::int64_t>(max_future_ms, 0, INT64_MAX - offset_ms_max) +
           (has_event_days() ? offset_ms_max : 0);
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

int Schema::numbered(std::uint32_t number) const {
    const auto found = std::ranges::find(columns, number, &Column::number);
    return found == columns.end() ? -1 : static_cast<int>(found - columns.begin());
}

int Schema::column(std::string_view name) const {
    for (std::size_t i = 0; i < columns.size(); ++i)
        if (columns[i].name == name) return static_cast<int>(i);
    for (std::size_t i = 0; i < columns.size(); ++i)
        if (compare_names(columns[i].name, name) == 0) return static_cast<int>(i);
    return -1;
}

}  // namespace weir::record
