#include "kafka/detail/pipelines.h"

#include "record/batch.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::kafka {
namespace {

Pipelines::Sent send_sequence(Pipelines& pipelines, std::int32_t sequence, std::string_view connection = "a",
                              std::int64_t producer = 7) {
    record::BatchHeader header{};
    header.producer_id = producer;
    header.base_sequence = sequence;
    return pipelines.on_sent(connection, "t", 0, bytes_of(header));
}

TEST_CASE("pipelines: only the oldest batch that is not stored may be a producer's first") {
    Pipelines pipelines;
    CHECK_FALSE(send_sequence(pipelines, 100).follows_unstored);
    CHECK(send_sequence(pipelines, 110).follows_unstored);
    CHECK_FALSE(send_sequence(pipelines, 120, "b").follows_unstored);
    CHECK_FALSE(send_sequence(pipelines, 120, "a", 8).follows_unstored);
    const Pipelines::Sent again = send_sequence(pipelines, 100), next = send_sequence(pipelines, 110);
    CHECK((!again.follows_unstored && next.follows_unstored));
    pipelines.on_stored(again);
    const Pipelines::Sent last = send_sequence(pipelines, 120);
    CHECK(last.follows_unstored);
    pipelines.on_stored(last);
    CHECK_FALSE(send_sequence(pipelines, INT32_MAX - 1).follows_unstored);
    CHECK(send_sequence(pipelines, 3).follows_unstored);
}

TEST_CASE("pipelines: only idempotent batches are remembered, and only the latest") {
    Pipelines pipelines(3);
    send_sequence(pipelines, 0, "a", -1);
    pipelines.on_sent("a", "t", 0, "short");
    CHECK(pipelines.size() == 0);
    for (std::int64_t producer = 0; producer < 20; ++producer) {
        send_sequence(pipelines, 0, "a", producer);
        CHECK(pipelines.size() <= 6);
    }
    CHECK(send_sequence(pipelines, 1, "a", 17).follows_unstored);
}

}  // namespace
}  // namespace weir::kafka
