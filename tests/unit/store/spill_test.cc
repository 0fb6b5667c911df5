// Spill files, and what lives in them: the hash table of a join, and the numbers of a percentile.
#include "store/spill.h"

#include "base/prng.h"
#include "store/detail/kept_numbers.h"
#include "store/detail/kept_rows.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <string>
#include <vector>

using namespace weir;
using namespace weir::store;

namespace {

struct StringDisk final : SpillDisk {
    Result<std::uint64_t> grow() override {
        if (bytes.size() >= bytes_max) return Error{Errc::too_large, "no more"};
        bytes.resize(bytes.size() + limits::mib);
        return std::uint64_t{bytes.size()};
    }
    Status write(std::uint64_t offset, std::string_view from) override {
        if (offset + from.size() > bytes.size()) return Error{Errc::io, "beyond the end"};
        bytes.replace(offset, from.size(), from);
        return {};
    }
    Status read(std::uint64_t offset, std::span<char> to) override {
        ++reads;
        bytes.copy(to.data(), to.size(), offset);
        return {};
    }
    std::string bytes;
    std::size_t bytes_max = SIZE_MAX, reads = 0;
};

// Rows of a key and a text. Half of them have the key 7; some have none, or one that may equal anything.
struct SkewedRows final : Scan {
    Result<bool> next() override {
        ++number;
        text.assign(number % 1'000 == 0 ? 50'000 : 3, static_cast<char>('a' + number % 26));
        return number <= 5'000;
    }
    Value column(int index) override {
        if (index == 1) return Value::of(std::string_view(text));
        if (number % 1'001 == 0) return Value::of(std::string_view("1e3"));
        return number % 50 == 1 ? Value::null() : Value::of(number % 2 == 0 ? std::int64_t{7} : number % 311);
    }
    std::int64_t row_id() override { return number; }
    std::int64_t number = 0;
    std::string text;
};

}  // namespace

TEST_CASE("spill: files in memory and on the disk hold what was written, and reuse their space") {
    StringDisk disk;
    SpillSpace space(&disk, 2 * SpillSpace::extent_bytes);
    {
        std::array<SpillFile, 2> files{SpillFile(space), SpillFile(space)};
        std::array<std::string, 2> wanted;
        Prng prng(1);
        for (int step = 0; step < 200; ++step) {
            const std::size_t which = prng.below(2), offset = prng.below(wanted[which].size() + 1);
            const std::string bytes(prng.below(400'000), static_cast<char>(step));
            REQUIRE(files[which].write(offset, bytes));
            wanted[which].replace(offset, bytes.size(), bytes);
            wanted[which].resize(std::min<std::size_t>(wanted[which].size(), 500'000 + prng.below(500'000)));
            files[which].truncate(wanted[which].size());
            std::string got(files[which].size(), '\0');
            REQUIRE(files[which].read(0, got));
            REQUIRE((got == wanted[which]));
        }
        CHECK(disk.bytes.size() == 2 * limits::mib);
        disk.bytes_max = disk.bytes.size();
        CHECK(files[0].write(0, std::string(3 * limits::mib, 'x')).error().detail == "no more");
    }
    space.forget_disk();
}

// limit: Queries: hash tables of joins
TEST_CASE("spill: a join finds the same rows in memory and in merged runs") {
    std::map<std::int64_t, std::vector<std::string>> wanted;
    std::vector<std::string> odd;
    const auto shown = [](Scan& row) { return std::to_string(row.row_id()) + std::string(row.column(1).text); };
    for (SkewedRows rows; rows.next().value();) {
        const Value key = rows.column(0);
        if (key.type != ValueType::null)
            (key.type == ValueType::text ? odd : wanted[key.integer]).push_back(shown(rows));
    }
    for (const std::size_t bytes_max : {64 * limits::kib, 16 * limits::mib}) {
        StringDisk disk;
        SpillSpace space(&disk, 0);
        const auto kept = std::make_shared<store::detail::KeptRows>(std::vector{0}, std::vector{true, true},
                                                                    record::FingerprintKey{1}, space);
        SkewedRows rows;
        REQUIRE(kept->fill(rows, bytes_max, {}));
        CHECK(kept->bytes() <= bytes_max);
        CHECK(disk.bytes.empty() == (bytes_max > limits::mib));
        store::detail::KeptRows::Found found(kept);
        for (std::int64_t key = 0; key < 320; ++key) {
            std::vector<std::string> got, all = wanted[key];
            all.insert(all.end(), odd.begin(), odd.end());
            for (found.find({Value::of(key)}); found.next().value();)
                got.push_back(shown(found));
            CHECK((got == all));
        }
    }
}

TEST_CASE("spill: a join seldom reads the disk for a key that it lacks") {
    struct EvenRows final : Scan {
        Result<bool> next() override { return (number += 2) <= 4'000; }
        Value column(int) override { return Value::of(number); }
        std::int64_t row_id() override { return number; }
        std::int64_t number = 0;
    } rows;
    StringDisk disk;
    SpillSpace space(&disk, 0);
    const auto kept =
        std::make_shared<store::detail::KeptRows>(std::vector{0}, std::vector{true}, record::FingerprintKey{1}, space);
    REQUIRE(kept->fill(rows, 64 * limits::kib, {}));
    store::detail::KeptRows::Found found(kept);
    disk.reads = 0;
    for (std::int64_t key = 1; key <= 4'000; ++key) {
        found.find({Value::of(key)});
        REQUIRE(found.next().value() == (key % 2 == 0));
    }
    CHECK(disk.reads >= 2'000);
    CHECK(disk.reads < 2'200);
}

TEST_CASE("spill: a join finds the row whose range has a value in a few reads") {
    // A key, and a range of ten from the row's number on. The range of row 5 has no end, and that of row 6 no start.
    struct Ranges final : Scan {
        Result<bool> next() override { return ++number < 20'000; }
        Value column(int index) override {
            if (number == 5 && index == 2) return Value::of_blob("");
            if (number == 6 && index == 1) return Value::null();
            return Value::of(index == 0 ? number % 2 : number * 10 + (index == 2 ? 10 : 0));
        }
        std::int64_t row_id() override { return number; }
        std::int64_t number = 0;
    };
    using Ids = std::vector<std::int64_t>;
    for (const std::size_t bytes_max : {256 * limits::kib, 16 * limits::mib}) {
        StringDisk disk;
        SpillSpace space(&disk, 0);
        const auto kept = std::make_shared<store::detail::KeptRows>(
            std::vector{0}, std::vector{true, true, true}, record::FingerprintKey{1}, space,
            std::vector<store::detail::ValueRanges::Test>{{1, Comparison::le}, {2, Comparison::gt}});
        Ranges rows;
        REQUIRE(kept->fill(rows, bytes_max, {}));
        CHECK(kept->bytes() <= bytes_max);
        CHECK(disk.bytes.empty() == (bytes_max > limits::mib));
        store::detail::KeptRows::Found found(kept);
        const auto ids_at = [&found](std::int64_t key, const Value& value) {
            Ids ids;
            for (found.find({Value::of(key)}, {value, value}); found.next().value();)
                ids.push_back(found.row_id());
            return ids;
        };
        disk.reads = 0;
        for (std::int64_t id = 8; id < 20'000; id += 200) {
            CHECK(ids_at(0, Value::of(id * 10)) == Ids{id});
            CHECK(ids_at(1, Value::of(static_cast<double>(id * 10) + 19.5)) == Ids{5, id + 1});
            CHECK(ids_at(0, Value::of(id * 10 + 10)).empty());
        }
        CHECK(disk.reads < 1'200);
        CHECK(ids_at(0, Value::of(std::int64_t{65})).empty());
        CHECK(ids_at(1, Value::null()).empty());
        CHECK(ids_at(1, Value::of(std::string_view("75"))).size() == 10'000);  // SQLite may convert either side
    }
}

TEST_CASE("spill: the numbers of a percentile have their order across runs, also after one is removed") {
    for (const std::uint64_t distinct : {1U, 5U, 100'000U}) {
        StringDisk disk;
        SpillSpace space(&disk, 0);
        store::detail::KeptNumbers numbers(space, 16);
        std::vector<long double> wanted;
        Prng prng(distinct);
        for (int step = 0; step < 150; ++step) {
            if (step > 100 && step % 3 == 0) {
                const auto gone = wanted.begin() + static_cast<std::ptrdiff_t>(prng.below(wanted.size()));
                REQUIRE(numbers.remove(*gone));
                wanted.erase(gone);
            }
            wanted.push_back(static_cast<long double>(prng.below(distinct)) - 2.5L);
            REQUIRE(numbers.add(wanted.back()));
            std::ranges::sort(wanted);
            std::vector<long double> got(numbers.size());
            for (std::size_t place = 0; place < got.size(); ++place)
                got[place] = numbers.at(place).value();
            REQUIRE(got == wanted);
        }
        CHECK(disk.reads > 0);
    }
}
