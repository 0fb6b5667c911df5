#include "sim/digests.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/number_text.h"
#include "durable/checkpoint.h"

#include <cstdlib>
#include <iostream>
#include <numeric>

namespace weir::sim {
namespace {

std::uint64_t number_from(const char* variable, std::uint64_t otherwise) {
    const char* text = std::getenv(variable);
    return text != nullptr ? std::stoull(text) : otherwise;
}

std::string without_format(std::string_view applied) {
    apply::AppliedRecord record = apply::AppliedRecord::decode(applied).value();
    record.format = Format::v2;
    return record.encode();
}

}  // namespace

std::vector<std::uint64_t> chosen_seeds(std::uint64_t first, std::uint64_t count) {
    std::vector<std::uint64_t> seeds(number_from("WEIR_SEEDS", count));
    std::iota(seeds.begin(), seeds.end(), number_from("WEIR_FIRST_SEED", first));
    return seeds;
}

std::string digest_of(const Node& node, const std::string& tables) {
    std::uint32_t crc = 0;
    std::uint64_t keys = 0;
    const Status scanned = node.state->scan("", [&](std::string_view key, std::string_view value) {
        crc = crc32c(crc32c(crc, key), key == apply::applied_key ? without_format(value) : std::string(value));
        ++keys;
        return true;
    });
    CHECK(scanned.has_value());
    return concat("rows ", crc32c(0, tables), " of ", tables.size(), " bytes, state ", crc, " of ", keys, " keys");
}

void print_digest(std::string_view history, std::uint64_t seed, std::string_view digest) {
    std::cout << history << ", seed " << seed << ": " << digest << '\n' << std::flush;
}

}  // namespace weir::sim
