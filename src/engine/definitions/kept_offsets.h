// Until its promotion, a mirror of a Kafka topic keeps the records that Kafka still has, whatever RETAIN and MAX say.
// Kafka removes only closed segments, so it can have much more than its limits. The source appends Kafka's first
// offsets to the topic's mark (catalog/mirrored_topics.h), where apply finds them on every node. That needs format 8.
#pragma once

#include "base/concat.h"
#include "base/number_text.h"
#include "definitions/catalog_kind.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

inline constexpr char kept_offsets_separator = '\n';  // no name has it

// A partition that `firsts` lacks is kept whole.
inline std::string kept_offsets_text(const std::vector<std::int64_t>& firsts) {
    std::string text(1, kept_offsets_separator);
    for (const std::int64_t first : firsts)
        append_all(text, first, ',');
    return text;
}

// Returns, for each partition of the stream, the offset from which retention removes nothing.
inline std::vector<std::int64_t> kept_offsets(const ObjectMap& objects, std::string_view stream,
                                              std::size_t partitions) {
    constexpr std::size_t text_member = 2;  // of kinds/revised.cc
    const auto mark = objects.find({"connector_state", concat("topic.", stream)});
    std::string_view text = mark == objects.end() ? std::string_view() : mark->second->body[text_member];
    const std::size_t separator = text.find(kept_offsets_separator);
    std::vector<std::int64_t> kept(partitions, separator == std::string_view::npos ? INT64_MAX : 0);
    if (separator == std::string_view::npos) return kept;
    text.remove_prefix(separator + 1);
    for (std::size_t p = 0; p < partitions && !text.empty(); p++) {
        kept[p] = leading_number<std::int64_t>(text);
        text.remove_prefix(text.find(',') + 1);
    }
    return kept;
}

}  // namespace weir::apply
