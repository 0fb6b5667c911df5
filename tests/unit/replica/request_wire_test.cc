#include "replica/request_wire.h"

#include "admission_bench.h"
#include "base/encodings.h"
#include "replica/dry_run.h"
#include "support/ok.h"

namespace weir::replica::test {
namespace {

constexpr const char* mixed_body = "{\"id\":\"a\"}\n[1]\n{\"id\":\"b\"}\n{\"id\":\"a\"}\n";

Result<IngestRequest> arrived(std::string_view bytes, const record::StreamPtr& known) {
    return decode_request(bytes, [&](std::string_view, ObjectId) { return known; });
}

Errc refusal_of(const IngestRequest& request, const record::StreamPtr& known) {
    const auto decoded = arrived(encode_request(request), known);
    REQUIRE(!decoded);
    return decoded.error().code;
}

IngestOutcome full_outcome() {
    IngestOutcome outcome;
    outcome.accepted = 1;
    outcome.duplicates = 2;
    outcome.rejected = 3;
    outcome.unreadable_times = 4;
    outcome.future_times = 5;
    outcome.errors = {{6, record::Reject::check_failed, "why"}};
    outcome.duplicate_of = {{7, 1, 8}};
    outcome.partitions = {{1, 9, 10}};
    outcome.applied_index = LogIndex(11);
    outcome.answered_at = 12;
    outcome.duplicate_of_truncated = outcome.dry_run = true;
    outcome.verdicts = {{Verdict::Kind::duplicate, 13, record::Reject::none, "text", true, {14, 1, 15}, 16}};
    return outcome;
}

}  // namespace

TEST_CASE("request wire: the time to hold a request arrives") {
    Bench b;
    IngestRequest request = b.request(mixed_body);
    const std::string plain = encode_request(request);
    request.hold_ms = long_hold_ms;
    std::string bytes = encode_request(request);
    CHECK(weir::test::ok(arrived(plain, b.stream)).hold_ms == 0);
    CHECK(weir::test::ok(arrived(bytes, b.stream)).hold_ms == long_hold_ms);
    set_hold_ms(bytes, 7);
    const IngestRequest later = weir::test::ok(arrived(bytes, b.stream));
    CHECK(later.hold_ms == 7);
    CHECK_FALSE(later.rows_read);
}

TEST_CASE("request wire: a forwarded request makes the same entry and answer as one that came to the leader") {
    for (const bool is_dry : {false, true}) {
        std::vector<std::string> entries[2];
        std::string answers[2];
        for (const std::size_t is_forwarded : {0u, 1u}) {
            Bench b;
            IngestRequest request = b.request(mixed_body);
            request.content_type = "application/x-ndjson";
            if (is_dry) request.dry_run = make_dry_run(*request.events, true);
            if (is_forwarded == 1) {
                auto done = std::move(request.done);
                request = weir::test::ok(arrived(encode_request(request), b.stream));
                request.done = std::move(done);
            }
            b.admission.on_message(std::move(request));
            b.step_and_commit();
            REQUIRE(b.outcomes.size() == 1);
            CHECK(b.outcomes[0].accepted == 2);
            CHECK(b.outcomes[0].verdicts.size() == (is_dry ? 4 : 0));
            REQUIRE(b.proposals.size() == (is_dry ? 0 : 1));
            if (!is_dry) entries[is_forwarded] = b.proposals[0].buffer->owned;
            answers[is_forwarded] = encode_outcome(b.outcomes[0]);
        }
        CHECK(entries[0] == entries[1]);
        CHECK(answers[0] == answers[1]);
    }
}

TEST_CASE("request wire: an Idempotency-Key travels with its request") {
    Bench b;
    IngestRequest request = b.request(mixed_body);
    CHECK(weir::test::ok(arrived(encode_request(request), b.stream)).key == nullptr);
    request.key = std::make_unique<RequestKey>(RequestKey{{1, 3}, {5, 7}, nullptr});
    const IngestRequest decoded = weir::test::ok(arrived(encode_request(request), b.stream));
    REQUIRE(decoded.key != nullptr);
    CHECK(decoded.key->id == request.key->id);
    CHECK(decoded.key->body == request.key->body);
}

TEST_CASE("request wire: the stream must be the same one, and a request keeps the version it was validated under") {
    Bench b;
    const IngestRequest request = b.request(mixed_body);
    const auto other = std::make_shared<record::Stream>(*b.stream);
    other->version++;
    CHECK(weir::test::ok(arrived(encode_request(request), other)).stream->version == b.stream->version);
    other->version = b.stream->version - 1;
    CHECK(refusal_of(request, other) == Errc::not_found);
    *other = *b.stream;
    other->id.index.value++;  // dropped and created again
    CHECK(refusal_of(request, other) == Errc::not_found);
    CHECK(refusal_of(request, nullptr) == Errc::not_found);
}

TEST_CASE("request wire: events that another MASK was applied to are refused") {
    Bench b;
    IngestRequest request = b.request(mixed_body);
    const auto masked = std::make_shared<record::Stream>(*b.stream);
    masked->version++;
    masked->schema.masks.push_back({{{"a"}}, "$.a"});
    CHECK(refusal_of(request, masked) == Errc::recovering);
    request.stream = masked;
    const auto later = std::make_shared<record::Stream>(*masked);
    later->version++;
    CHECK(arrived(encode_request(request), later).has_value());
    later->schema.masks[0].kind = record::Mask::Kind::hash;
    CHECK(refusal_of(request, later) == Errc::recovering);
}

TEST_CASE("request wire: a request that is cut, or points outside of itself, is corrupt") {
    Bench b;
    const auto dry = [&b] {
        IngestRequest request = b.request(mixed_body);
        request.dry_run = make_dry_run(*request.events, true);
        return request;
    };
    const std::string bytes = encode_request(dry());
    constexpr std::size_t optional_bytes = 21;  // version 0.9 can end before the reader version
    for (std::size_t size = 0; size + optional_bytes < bytes.size(); size++)
        CHECK(!arrived(std::string_view(bytes).substr(0, size), b.stream));
    CHECK(!arrived(bytes + 'x', b.stream));
    const auto f = [&](void (*spoil)(IngestRequest&)) {
        IngestRequest request = dry();
        spoil(request);
        CHECK(refusal_of(request, b.stream) == Errc::corrupt);
    };
    f([](IngestRequest& r) { r.events->raw[2].size = 12; });
    f([](IngestRequest& r) { r.events->partition[0] = 2; });
    f([](IngestRequest& r) { r.events->rejected[0].column = 1; });
    f([](IngestRequest& r) { r.dry_run->first_row[0] = 1; });
}

TEST_CASE("request wire: the leader learns that a public key has sent a request") {
    Bench b;
    IngestRequest request = b.request(mixed_body);
    for (const bool is_public : {false, true}) {
        request.is_public = is_public;
        const IngestRequest decoded = weir::test::ok(arrived(encode_request(request), b.stream));
        CHECK(decoded.is_public == is_public);
        CHECK(!decoded.rows_read);
    }
}

TEST_CASE("request wire: an outcome comes back whole") {
    const std::string bytes = encode_outcome(full_outcome());
    const IngestOutcome read = weir::test::ok(decode_outcome(bytes, ShardId(3)));
    CHECK(encode_outcome(read) == bytes);
    CHECK(read.shard == ShardId(3));
    CHECK(read.future_times == 5);
    CHECK(read.errors.at(0).message == "why");
    CHECK(read.duplicate_of.at(0).offset == 8);
    CHECK(read.partitions.at(0).count == 10);
    CHECK(read.answered_at == 12);
    CHECK(read.verdicts.at(0).of.offset == 15);
    CHECK((read.dry_run && read.duplicate_of_truncated && !read.errors_truncated && !read.in_progress));
    for (std::size_t size = 0; size < bytes.size(); size++)
        CHECK(!decode_outcome(std::string_view(bytes).substr(0, size), ShardId(0)));

    IngestOutcome refused;
    refused.status = Error{Errc::shutting_down, "later"};
    const Status status = weir::test::ok(decode_outcome(encode_outcome(refused), ShardId(0))).status;
    REQUIRE(!status);
    CHECK(status.error().code == Errc::shutting_down);
    CHECK(status.error().detail == "later");
}

TEST_CASE("request wire: golden bytes of an outcome") {
    IngestOutcome outcome = full_outcome();
    CHECK(to_hex(encode_outcome(outcome)) ==
          "00000000000100000002000000030000000a04000000050000000b000000000000000c000000000000000100000006000000"
          "0b030000007768790100000007000000010000000800000000000000010000000100000009000000000000000a0000000100"
          "0000010d000000000400000074657874010e000000010000000f0000000000000010000000");
    outcome = {};
    outcome.status = Error{Errc::conflict, "no"};
    outcome.errors_truncated = outcome.in_progress = true;
    CHECK(to_hex(encode_outcome(outcome)) ==
          "04020000006e6f0000000000000000000000000500000000000000000000000000000000ffffffffffffffff000000000000"
          "00000000000000000000");
}

TEST_CASE("request wire: golden bytes of a request") {
    const auto stream = std::make_shared<record::Stream>();
    stream->id = {ShardId(1), LogIndex(2)};
    stream->name = "s";
    IngestRequest request;
    request.stream = stream;
    request.body = "{}x";
    request.content_type = "t";
    request.key = std::make_unique<RequestKey>(RequestKey{{1, 3}, {5, 7}, nullptr});
    request.events = record::EventsPtr(new record::DecodedEvents);
    record::DecodedEvents& events = *request.events;
    events.reader = record::ReaderVersion::converting;
    events.columns.bytes = "_k";
    events.columns.event_time_ms = {10};
    events.raw = {{0, 2}};
    events.index = {4};
    events.fingerprint = {{8, 9}};
    events.partition = {-1};
    events.key = {{1, 1}};
    events.lines = 2;
    events.rejected = {{6, record::Reject::malformed_json, -1, "m", {2, 1}}};
    CHECK(to_hex(encode_request(request)) ==
          "0200000000000100010000007301000000030000007b7d780100000074010000000000000003000000000000000500000000"
          "0000000700000000000000010000006b0100000000000000020000000400000008000000000000000900000000000000ffff"
          "ffff00000000010000000a0000000000000002000000010000000600000002ffffffff010000006d020000000100000000"
          "010000000000000000000000000200000000000000");
}

}  // namespace weir::replica::test
