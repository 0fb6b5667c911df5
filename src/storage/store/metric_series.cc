#include "store/metric_series.h"

#include "record/fingerprint.h"
#include "types/words.h"

#include <cstddef>

namespace weir::store {
namespace {

// Calls `visit` with the name and the value of each member of an object, as they are written but without outer quotes.
// It does not check the JSON.
template <class Visit>
void for_each_raw_member(std::string_view object, const Visit& visit) {
    const auto trimmed = [object](std::size_t from, std::size_t to) {
        while (from < to && static_cast<unsigned char>(object[from]) <= ' ')
            ++from;
        while (from < to && static_cast<unsigned char>(object[to - 1]) <= ' ')
            --to;
        const std::size_t quote = to - from >= 2 && object[from] == '"' ? 1 : 0;
        return object.substr(from + quote, to - from - 2 * quote);
    };
    std::size_t first = 0, colon = 0;
    int depth = 0;
    for (std::size_t at = 0; at < object.size(); ++at) {
        const char byte = object[at];
        if (byte == '"') {
            for (++at; at < object.size() && object[at] != '"'; ++at)
                if (object[at] == '\\') ++at;
        } else if (byte == '{' || byte == '[') {
            if (++depth == 1) first = at + 1;
        } else if (byte == ':') {
            if (depth == 1) colon = at;
        } else if ((byte == ',' && depth == 1) || ((byte == '}' || byte == ']') && --depth == 0)) {
            if (colon > first) visit(trimmed(first, colon), trimmed(colon + 1, at));
            first = at + 1;
        }
    }
}

std::uint64_t series_hash(std::uint64_t seed, std::string_view text) {
    return record::fingerprint({seed}, text).hi;
}

}  // namespace

std::optional<std::int64_t> metric_series_of(std::string_view point) {
    std::uint64_t sum = 0, start_time = 0;  // a sum does not depend on the order
    bool has_name = false, has_type = false, is_delta = false;
    for_each_raw_member(point, [&](std::string_view name, std::string_view value) {
        if (name == "attributes" || name == "resource" || name == "scope_attributes") {
            const std::uint64_t seed = series_hash(0, name);
            for_each_raw_member(value, [&](std::string_view label, std::string_view text) {
                if (label != "le" || name != "attributes") sum += series_hash(series_hash(seed, label), text);
            });
        } else if (name == "event_type" || name == "type" || name == "scope") {
            sum += series_hash(series_hash(0, name), value);
            has_name = has_name || name == "event_type";
            if (name == "type") has_type = types::has_word("sum gauge histogram exponentialHistogram summary", value);
        } else if (name == "start_time") {
            start_time = series_hash(1, value);
        } else if (name == "temporality") {
            is_delta = value == "delta";
        }
    });
    if (!has_name || !has_type) return std::nullopt;
    return static_cast<std::int64_t>(is_delta ? sum : sum + start_time);
}

}  // namespace weir::store
