#include "http/detail/answer_spool.h"

#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

#include <vector>

namespace weir::http {
namespace {

struct SpoolWorld {
    weir::test::TempDir dir;
    SpoolSpace space{std::make_shared<query::SpillBudget>()};
    SpoolWorld() {
        space.budget->dir = dir.path();
        space.budget->bytes_max = 4 * query::spill_step_bytes;
        space.budget->free_bytes_min = 0;
    }
};

TEST_CASE("a spool gives its bytes back in order, and uses its space again") {
    SpoolWorld world;
    auto spool = AnswerSpool::open(world.space);
    REQUIRE(spool != nullptr);
    for (int round = 0; round < 3; ++round) {
        const std::string first(3 * limits::mib + 1, static_cast<char>('a' + round));
        REQUIRE(spool->add(first));
        std::string got = spool->take().value();
        CHECK(got.size() == spool_piece_bytes);
        REQUIRE(spool->add("end"));
        while (spool->size() > 0)
            got += spool->take().value();
        CHECK((got == first + "end"));
    }
    CHECK(world.space.budget->bytes == query::spill_step_bytes);
    spool.reset();
    CHECK(world.space.budget->bytes == 0);
}

TEST_CASE("spools leave half of the budget to sorts, and the disk's reserve to ingest") {
    SpoolWorld world;
    const auto spool = AnswerSpool::open(world.space);
    REQUIRE(spool != nullptr);
    CHECK(spool->add(std::string(2 * query::spill_step_bytes, 'x')));
    CHECK_FALSE(spool->add("x"));
    CHECK(spool->size() == 2 * query::spill_step_bytes);
    world.space.budget->bytes_max *= 2;
    world.space.budget->free_bytes_min = UINT64_MAX / 2;
    CHECK_FALSE(spool->add("x"));
    world.space.budget->free_bytes_min = 0;
    CHECK(spool->add("x"));
}

// limit: Queries: HTTP results that wait in files
TEST_CASE("the number of spools is limited") {
    SpoolWorld world;
    std::vector<std::unique_ptr<AnswerSpool>> spools(answer_spools_max);
    for (auto& spool : spools) {
        spool = AnswerSpool::open(world.space);
        CHECK(spool != nullptr);
    }
    CHECK(AnswerSpool::open(world.space) == nullptr);
    spools.pop_back();
    CHECK(AnswerSpool::open(world.space) != nullptr);
    SpoolSpace none;
    CHECK(AnswerSpool::open(none) == nullptr);
}

}  // namespace
}  // namespace weir::http
