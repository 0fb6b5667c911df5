#include "replica/leadership.h"

#include "unit/replica/admission_bench.h"

#include <catch2/catch_test_macros.hpp>

#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace weir::replica {
namespace {

struct Seat {
    weir::replica::test::Bench maker;  // of requests
    std::vector<Proposal> proposals;
    std::vector<std::pair<LogIndex, std::uint64_t>> asked;  // of apply
    std::vector<Errc> controls;
    Leadership leadership{
        AdmissionOptions{},
        maker.clock,
        {{[this](Proposal&& p) { proposals.push_back(std::move(p)); }, [](LogIndex, Waiter&&) {}, [](const Error&) {}},
         [this](LogIndex after, std::uint64_t leadership_id) { asked.emplace_back(after, leadership_id); }}};

    void begin(std::uint64_t next_index, std::uint64_t leadership_id, std::vector<dedup::NewIds> recent = {},
               std::size_t sealed = 0) {
        leadership.on_message(
            message::Leading{LogIndex(next_index), Term(leadership_id), LogIndex(next_index - 1), leadership_id});
        message::Recovered recovered;
        recovered.leadership_id = leadership_id;
        StreamAdmission facts;
        facts.stream = maker.stream;
        facts.end_offsets = {100, 100};
        facts.recent = std::move(recent);
        facts.sealed_count = sealed;
        facts.sealed_index = LogIndex(next_index - 10);
        facts.recent_index = LogIndex(next_index - 1);
        recovered.streams.push_back(std::move(facts));
        leadership.on_message(std::move(recovered));
        (void)leadership.step();
    }
    void send(const std::string& id) {
        leadership.on_message(maker.request("{\"id\":\"" + id + "\"}"));
        (void)leadership.step();
    }
    void control() {
        leadership.on_message(
            message::Control{"", [this](LogIndex, const Status& status) { controls.push_back(status.error().code); }});
    }
    record::Fingerprint id_of(const std::string& id) {
        return maker.request("{\"id\":\"" + id + "\"}").events->fingerprint.at(0);
    }
};

}  // namespace

TEST_CASE("leadership: who asks a node that does not lead hears so at once, and nothing was stored") {
    Seat s;
    s.send("a");
    s.control();
    REQUIRE(s.maker.outcomes.size() == 1);
    CHECK(s.maker.outcomes[0].status.error().code == Errc::not_leader);
    CHECK(s.controls == std::vector{Errc::not_leader});
    CHECK_FALSE(s.leadership.ready());
}

TEST_CASE("leadership: what is in no proposal when a leadership ends was never stored, and its sender is told") {
    Seat s;
    s.begin(50, 1);
    REQUIRE(s.leadership.ready());
    s.send("a");
    s.send("b");  // waits while the first is in flight
    REQUIRE(s.proposals.size() == 1);
    s.leadership.on_message(message::Resigned{});
    CHECK_FALSE(s.leadership.ready());
    REQUIRE(s.maker.outcomes.size() == 1);  // the first one's fate is the log's
    CHECK(s.maker.outcomes[0].status.error().code == Errc::not_leader);
}

TEST_CASE("leadership: a leadership begins from what the log holds, not from what the one before had admitted") {
    Seat s;
    s.begin(50, 1);
    s.send("lost");  // its entry is truncated
    REQUIRE(s.proposals.size() == 1);
    CHECK(s.proposals[0].leadership_id == 1);
    s.leadership.on_message(message::Resigned{});
    s.begin(70, 2);
    CHECK(s.asked == std::vector<std::pair<LogIndex, std::uint64_t>>{{LogIndex(49), 1}, {LogIndex(69), 2}});
    s.send("lost");
    REQUIRE(s.proposals.size() == 2);
    CHECK(s.proposals[1].index == LogIndex(70));
    CHECK(s.proposals[1].leadership_id == 2);
    CHECK(s.proposals[1].waiters.at(0).outcome.accepted == 1);  // no duplicate of what was never stored
    CHECK(s.proposals[1].waiters.at(0).outcome.partitions.at(0).base_offset == 100);
}

TEST_CASE("leadership: facts for a leadership that has ended are of no use") {
    Seat s;
    s.begin(50, 1);
    s.leadership.on_message(message::Leading{LogIndex(60), Term(2), LogIndex(59), 2});
    message::Recovered late;
    late.leadership_id = 1;
    s.leadership.on_message(std::move(late));
    (void)s.leadership.step();
    CHECK_FALSE(s.leadership.ready());
}

TEST_CASE("leadership: ids that a checkpoint is making runs of are known before and after it ends") {
    Seat s;
    const std::int64_t bucket = dedup::bucket_of(s.maker.clock.wall_ms(), 3'600'000);
    s.begin(50, 1,
            {{bucket - 1, {{s.id_of("sealed"), dedup::Place::of(0, 1)}}},
             {bucket, {{s.id_of("new"), dedup::Place::of(0, 2)}}}},
            1);
    s.send("sealed");
    s.send("new");
    REQUIRE(s.maker.outcomes.size() == 2);
    CHECK(s.maker.outcomes[0].duplicates == 1);
    CHECK(s.maker.outcomes[1].duplicates == 1);

    message::RunsAdopted adopted;  // without the run here: what it covers is forgotten, the rest is not
    adopted.stream = s.maker.stream->id;
    adopted.covered = LogIndex(40);
    s.leadership.on_message(std::move(adopted));
    s.send("new");
    CHECK(s.maker.outcomes.at(2).duplicates == 1);
    s.send("sealed");
    CHECK(s.proposals.size() == 1);
}

}  // namespace weir::replica
