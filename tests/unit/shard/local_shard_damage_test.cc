// A damaged file of one stream, and a whole shard that goes on.
#include "dedup/known_ids.h"
#include "definitions/tables.h"
#include "life.h"
#include "replica/dry_run.h"

#include <catch2/catch_test_macros.hpp>
#include <catch2/generators/catch_generators.hpp>

#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <thread>
#include <utility>

namespace weir::shard::test {
namespace {

std::string thousand_events() {
    std::string events;
    for (std::uint64_t i = 0; i < 1000; i++)
        events += event(i, t0);
    return events;
}

// The dedup run of stream s, which a stop writes.
std::string run_of_stopped(Life& life) {
    const std::string dir = apply::stream_dir(life.shard->data_dir(), life.stream()->id) + "/dedup";
    life.shard->stop();
    for (const auto& file : std::filesystem::directory_iterator(dir))
        return file.path();
    std::abort();
}

void flip_bit(const std::string& path, std::int64_t at) {
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    file.seekg(at);
    const char byte = static_cast<char>(file.get() ^ 1);
    file.seekp(at);
    file.put(byte);
    if (!file) std::abort();
}

}  // namespace

TEST_CASE("a damaged or lost dedup run costs one stream a moment: its ids are made again from its events") {
    const std::string damage = GENERATE("a page", "the fences", "the file");
    INFO(damage);
    weir::test::TempDir dir;
    const std::string events = thousand_events();
    std::string run;
    {
        Life life(dir.path());
        life.statement(stream_s);
        life.statement("CREATE STREAM other (id TEXT, DEDUP KEY (id) WITHIN 1h)");
        REQUIRE(life.ask(events).accepted == 1000);
        REQUIRE(life.ask(events, "other").accepted == 1000);
        run = run_of_stopped(life);
    }
    if (damage == "a page") flip_bit(run, 5000);
    if (damage == "the fences") flip_bit(run, 6 * 4096 + 4);
    if (damage == "the file") std::filesystem::remove(run);
    for (int start = 0; start < 2; start++) {
        Life life(dir.path());
        CHECK(life.ask(events, "other").duplicates == 1000);
        int refused = 0;
        const bool known = eventually([&] {
            const replica::IngestOutcome outcome = life.ask(events);
            CHECK(outcome.accepted == 0);
            if (outcome.status) return outcome.duplicates == 1000;
            CHECK(outcome.status.error().code == Errc::recovering);
            refused++;
            return false;
        });
        CHECK(known);
        if (damage == "a page") CHECK((refused > 0) == (start == 0));
        if (start > 0) CHECK(refused == 0);
        CHECK(life.ask(event(5000 + static_cast<std::uint64_t>(start), t0)).accepted == 1);
    }
}

TEST_CASE("a dedup run that was made again just before a stop is kept, and readers know of it") {
    weir::test::TempDir dir;
    const std::string events = thousand_events();
    std::string run;
    {
        Life life(dir.path());
        life.statement(stream_s);
        REQUIRE(life.ask(events).accepted == 1000);
        run = run_of_stopped(life);
    }
    std::filesystem::remove(run);
    {
        Life::Start start;
        start.held = true;
        Life life(dir.path(), std::move(start));
        // Step by step up to the one that tells admission of the new run, and before any checkpoint of it.
        const auto is_known = [&] {
            if (life.stream() == nullptr) return false;
            const auto done = std::make_shared<os::Progress>();
            std::uint64_t duplicates = 0;
            auto request = life.request(life.stream(), events, [&, done](replica::IngestOutcome&& outcome) {
                duplicates = outcome.status ? outcome.duplicates : 0;
                done->advance(1);
            });
            request.dry_run = replica::make_dry_run(*request.events, true);
            REQUIRE(life.shard->submit(std::move(request)));
            REQUIRE(done->wait_for(1, std::chrono::seconds(60)));
            return duplicates == 1000;
        };
        while (!is_known()) {
            life.disk.apply.let(1);
            life.disk.apply.wait_for_somebody();
        }
        std::jthread stop([&life] { life.shard->stop(); });
        CHECK(eventually([&life] { return !life.shard->ready(); }));
        life.disk.apply.open();
        stop.join();
        const auto known = dedup::KnownIds::decode(life.rows("SELECT state FROM _known_ids"));
        REQUIRE(known);
        REQUIRE(known.value().runs.size() == 1);
        CHECK(std::filesystem::exists(
            std::filesystem::path(run).replace_filename(dedup::run_name(known.value().runs[0].number))));
    }
    Life life(dir.path());
    CHECK(life.ask(events).duplicates == 1000);  // at once
}

}  // namespace weir::shard::test
