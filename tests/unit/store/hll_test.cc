#include "store/hll.h"

#include "base/encodings.h"
#include "base/prng.h"

#include <catch2/catch_test_macros.hpp>

#include <array>
#include <cmath>
#include <string>
#include <string_view>

namespace weir::store {
namespace {

std::string sketch_of_range(std::int64_t first, std::int64_t end) {
    std::string sketch;
    for (std::int64_t n = first; n < end; ++n)
        add_to_hll(Value::of(n), sketch);
    return sketch;
}

std::string sketch_of_one(const Value& value) {
    std::string sketch;
    add_to_hll(value, sketch);
    return sketch;
}

// Adds each value to one of seven sketches, and every third to a second one. Checks their union at growing counts.
template <class ValueOf>
void check_merged_counts(std::int64_t most, const ValueOf& value_of) {
    const double standard_error = 1.04 / std::sqrt(double{hll_registers});
    std::array<std::string, 7> parts;
    std::int64_t added = 0;
    for (std::int64_t count = 1; added < most; count = std::min(most, count + count / 4 + 1)) {
        for (; added < count; ++added) {
            const auto part = static_cast<std::size_t>(added);
            add_to_hll(value_of(added), parts[part % parts.size()]);
            if (added % 3 == 0) add_to_hll(value_of(added), parts[(part + 1) % parts.size()]);
        }
        std::string all;
        for (const std::string& part : parts)
            merge_hlls(part, all);
        const auto error = static_cast<double>(std::abs(count_of_hll(all) - count));
        INFO(count);
        REQUIRE(is_hll(all));
        REQUIRE(error <= 3 * standard_error * static_cast<double>(count));
        if (count <= std::int64_t{hll_hashes_max}) REQUIRE(error <= (count < 1000 ? 0 : 1));
    }
}

TEST_CASE("merged sketches count within three standard errors, from one value to ten million") {
    check_merged_counts(10'000'000, [](std::int64_t n) { return Value::of(n); });
    std::string text;
    check_merged_counts(300'000, [&text](std::int64_t n) {
        text = "user-" + std::to_string(n);
        return Value::of(std::string_view(text));
    });
}

TEST_CASE("the bytes of a sketch depend only on its set of values") {
    Prng chance(1);
    for (const std::int64_t count : {1, 2, 100, 4095, 4096, 4097, 4098, 9000, 30'000}) {
        const std::string whole = sketch_of_range(0, count);
        std::string backwards;
        for (std::int64_t n = 2 * count - 1; n >= 0; --n)
            add_to_hll(Value::of(n % count), backwards);
        REQUIRE(backwards == whole);
        std::string in_small_parts;
        for (std::int64_t first = 0; first < count; first += 5)
            merge_hlls(sketch_of_range(first, std::min(count, first + 7)), in_small_parts);
        REQUIRE(in_small_parts == whole);
        for (int round = 0; round < 4; ++round) {
            const auto cut = static_cast<std::int64_t>(chance.next() % static_cast<std::uint64_t>(count + 1));
            std::string left = sketch_of_range(0, cut), right = sketch_of_range(cut - cut / 3, count);
            const std::string left_before = left;
            merge_hlls(right, left);
            merge_hlls(left_before, right);
            REQUIRE(left == whole);
            REQUIRE(right == whole);
        }
    }
}

TEST_CASE("a sketch tells values apart as DISTINCT does") {
    const std::string one = sketch_of_one(Value::of(std::int64_t{1}));
    REQUIRE(sketch_of_one(Value::of(1.0)) == one);
    REQUIRE(sketch_of_one(Value::of(-0.0)) == sketch_of_one(Value::of(std::int64_t{0})));
    REQUIRE(sketch_of_one(Value::of(1.5)) != one);
    REQUIRE(sketch_of_one(Value::of(0x1p63)) != sketch_of_one(Value::of(INT64_MAX)));
    REQUIRE(sketch_of_one(Value::of("1")) != one);
    REQUIRE(sketch_of_one(Value::of("1")) != sketch_of_one(Value::of_blob("1")));
    REQUIRE(count_of_hll(sketch_of_one(Value::of(""))) == 1);
    REQUIRE(sketch_of_one(Value::null()).empty());
}

TEST_CASE("stored sketches keep their bytes and their counts") {
    std::string few;
    for (const Value& value : {Value::of(std::int64_t{7}), Value::of(2.5), Value::of("ann"), Value::of_blob("ann")})
        add_to_hll(value, few);
    CHECK(to_hex(few) == "484c4c01e013686e882a08a4052bb0c29130ace7");
    const std::string many = sketch_of_range(0, 100'000);
    CHECK(to_hex(many.substr(0, 20)) == "484c4c02050d0503020404070402040604010707");
    CHECK(count_of_hll(many) == 100'696);
}

TEST_CASE("other bytes are no sketch") {
    const std::string few = sketch_of_range(0, 3), many = sketch_of_range(0, 5000);
    const std::string head = few.substr(0, 4), first = few.substr(4, 4), second = few.substr(8, 4);
    const std::string registers_head = many.substr(0, 4);
    for (const std::string& bytes :
         {std::string("hello"), head, few + 'x', few.substr(1), head + second + first, head + first + first,
          head + std::string(4, '\xff'), head + std::string("\1\0\0\0", 4), registers_head + first, many + 'x',
          registers_head + std::string(hll_registers, '\0'), registers_head + std::string(hll_registers, '\x33'),
          registers_head + std::string(hll_registers, '\xff'), "HLL\3" + many.substr(4)}) {
        INFO(to_hex(bytes.substr(0, 16)));
        REQUIRE_FALSE(is_hll(bytes));
        std::string kept = few;
        merge_into_hll(Value::of_blob(bytes), kept);
        REQUIRE(kept == few);
    }
    const std::string fullest = registers_head + std::string(hll_registers, '\x32');
    REQUIRE(is_hll(fullest));
    REQUIRE(count_of_hll(fullest) > 0);
}

}  // namespace
}  // namespace weir::store
