#include "shard/patient_disk.h"

#include "os/disk.h"
#include "support/sim_disk.h"

#include <catch2/catch_test_macros.hpp>

#include <cerrno>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

using namespace weir;
using namespace weir::shard;

TEST_CASE("what finds no room on a patient disk is done again until there is some") {
    os::SimDisk disk(1, {});
    int waits = 0;
    int full_for = 0;  // waits
    const auto patient = patient_disk(disk, [&](const Error&) {
        disk.set_full(++waits < full_for);
        return true;
    });
    const auto fill_for = [&](int count) {
        waits = 0;
        full_for = count;
        disk.set_full(true);
    };
    fill_for(2);
    REQUIRE(patient->make_dirs("d"));
    fill_for(3);
    const auto file = patient->open("d/f", os::OpenMode::create);
    REQUIRE(file);
    CHECK(waits == 3);
    fill_for(5);
    const std::vector<std::string_view> pieces{"one ", "and ", "two"};
    REQUIRE(file.value()->write_at(0, pieces));
    CHECK(waits == 5);
    CHECK(os::read_file(disk, "d/f", 100).value() == "one and two");
}

TEST_CASE("who is told not to wait for room any more hears that the disk is full, and a failed sync is final") {
    os::SimDisk disk(1, {});
    int waits = 0;
    const auto patient = patient_disk(disk, [&waits](const Error&) { return ++waits < 4; });
    const auto file = patient->open("f", os::OpenMode::create);
    REQUIRE(file);
    const std::string_view text = "text";
    REQUIRE(file.value()->write_at(0, {&text, 1}));
    disk.fail_next_sync();
    CHECK(file.value()->sync().error().code == Errc::io);
    CHECK(waits == 0);
    disk.set_full(true);
    CHECK(file.value()->write_at(0, {&text, 1}).error().code == Errc::disk_full);
    CHECK(waits == 4);
}

namespace {

// Fails as often as it is told.
class FailingStore final : public stream::StateStore {
  public:
    Result<std::optional<std::string>> get(std::string_view) override { return std::optional<std::string>(); }
    Status scan(std::string_view, const std::function<bool(std::string_view, std::string_view)>&) override {
        return {};
    }
    Status commit_after(const stream::StateSource&, const std::vector<stream::StateChange>&) override {
        commits++;
        return commits <= failures ? Status(error) : Status();
    }
    Result<std::unique_ptr<StateStore>> make_scratch() override { return Error{Errc::io, "none"}; }

    Error error;
    int failures = 0, commits = 0;
};

}  // namespace

TEST_CASE("a commit is made again where the disk is full, and not where a file may not grow") {
    FailingStore store;
    const auto patient = patient_store(store, [](const Error&) { return true; });
    store.error = {Errc::disk_full, "full", ENOSPC};
    store.failures = 3;
    CHECK(patient->commit({}));
    CHECK(store.commits == 4);

    store.error = {Errc::disk_full, "file too large", EFBIG};
    store.failures = 9;
    CHECK(patient->commit({}).error().code == Errc::disk_full);
    CHECK(store.commits == 5);
}
