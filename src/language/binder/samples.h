// The doubts that only stored values can confirm. The type of a member or of TEXT does not say whether it holds
// numbers, or how it spells them. So the binder lists such uses (SampledUse), and the first rows decide.
//
// A refusal needs most of those rows, so that one odd event does not fail every reader.
#pragma once

#include "binder/rewrite.h"

#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

struct ValueSample {
    static constexpr std::size_t size_max = 100;
    std::vector<double> numbers;
    std::vector<std::string> texts;

    // Takes a store::Value. Returns whether it wants more.
    bool add(const auto& value) {
        constexpr std::size_t text_bytes_max = 64;  // no number or time is longer
        if (value.is_number()) numbers.push_back(value.as_double());
        if (!value.text.empty()) texts.emplace_back(value.text.substr(0, text_bytes_max));
        return numbers.size() + texts.size() < size_max;
    }
};

// Runs a query of one column, and adds its values. An error only ends the sample.
using ReadSample = std::function<void(const std::string& query, ValueSample& sample)>;

// What is known of the statement's arithmetic.
enum class Arithmetic : std::uint8_t {
    not_run,     // its WHERE may leave out a member's words, so only a member that holds times is refused
    read_all,    // it has met only numbers
    missed_some  // it has met a value that is no number
};

// Whether the text has zeros that the shortest spelling of its number lacks, as '007' and '7.0' do.
bool has_spare_zeros(std::string_view number);

Warnings sample_doubts(std::span<const SampledUse> uses, Arithmetic arithmetic, const ReadSample& read);
// The doubts about the keys of joins, by all their values. It scans each key's table, so it is only for changes.
Warnings key_doubts(std::span<const SampledUse> uses, const ReadSample& read);

}  // namespace weir::sql
