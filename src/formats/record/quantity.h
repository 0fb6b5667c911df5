// A number with a unit, as logs write durations and sizes: 12ms, 1m30s, 1.5 KiB, 80%. A search compares them.
#pragma once

#include "base/ascii.h"
#include "base/number_text.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>
#include <string_view>

namespace weir::record {

struct Quantity {
    enum class Kind : std::uint8_t { duration, size, percentage };
    Kind kind = Kind::duration;
    std::string_view number = {};  // before the first unit. It points into the text
    double amount = 0;             // in whole nanoseconds, bytes or billionths, so that 1.1s equals 1100ms
};

// Stored flows depend on these units, so adding one needs a new SEMANTICS.
inline std::optional<Quantity> quantity_of(std::string_view text) {
    using Kind = Quantity::Kind;
    struct Unit {
        std::string_view name;
        double factor;
        Kind kind;
    };
    static constexpr Unit units[] = {
        {"ns", 1, Kind::duration},    {"us", 1e3, Kind::duration},   {"µs", 1e3, Kind::duration},
        {"ms", 1e6, Kind::duration},  {"s", 1e9, Kind::duration},    {"m", 6e10, Kind::duration},
        {"h", 36e11, Kind::duration}, {"d", 864e11, Kind::duration}, {"B", 1, Kind::size},
        {"kB", 1e3, Kind::size},      {"MB", 1e6, Kind::size},       {"GB", 1e9, Kind::size},
        {"TB", 1e12, Kind::size},     {"KiB", 0x1p10, Kind::size},   {"MiB", 0x1p20, Kind::size},
        {"GiB", 0x1p30, Kind::size},  {"TiB", 0x1p40, Kind::size},   {"%", 1e7, Kind::percentage}};
    constexpr std::string_view digits = "0123456789.";
    Quantity whole;
    do {
        const std::string_view number = text.substr(0, text.find_first_not_of(digits));
        text.remove_prefix(number.size());
        if (text.starts_with(' ')) text.remove_prefix(1);
        const std::string_view name = text.substr(0, text.find_first_of(digits));
        text.remove_prefix(name.size());
        const std::optional<double> value = number_from<double>(number);
        if (!value) return std::nullopt;
        // A single letter keeps its case, because 5M is not five minutes.
        const Unit* const unit = std::ranges::find_if(
            units, [name](const Unit& one) { return name.size() == 1 ? name == one.name : same_text(name, one.name); });
        if (unit == std::end(units)) return std::nullopt;
        if (whole.number.empty())
            whole = {unit->kind, number};
        else if (whole.kind != Kind::duration || unit->kind != Kind::duration)
            return std::nullopt;
        whole.amount += std::round(*value * unit->factor);
    } while (!text.empty());
    return whole;
}

}  // namespace weir::record
