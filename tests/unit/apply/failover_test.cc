// What apply does about statements and ids when leaders change.
#include "apply/applier.h"
#include "unit/apply/bench.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <vector>

namespace weir::apply {

TEST_CASE("failover: the second half of a CREATE that comes again after a DROP brings nothing back") {
    for (const bool is_name_gone : {false, true}) {
        Bench b;
        b.settle();
        const auto stream = b.make(log::ObjectKind::stream, "s", stream_sql);
        const auto view = b.make(log::ObjectKind::view, "v", view_sql, stream);
        const auto f = [&](const log::Section& drop, ObjectId id, const log::Section& define) {
            REQUIRE(b.add({drop}));
            if (is_name_gone) REQUIRE(b.add({log::CatalogDrop{id}}));
            b.checkpoint();
            b.reopen_and_replay();
            REQUIRE(b.add({define}, true));
            b.settle();
            REQUIRE(!b.answers.back());
            CHECK(b.answers.back().error().code == Errc::conflict);
        };
        f(log::DropView{view}, view, log::DefineView{view, stream, "v", view_sql});
        CHECK(b.definitions->views.empty());
        f(log::DropStream{stream}, stream, log::DefineStream{stream, 1, "s", stream_sql});
        CHECK(b.definitions->streams.empty());
    }
}

TEST_CASE("failover: a node that gives up on a CREATE does not take the name of what another node has finished") {
    Bench b;
    b.settle();
    const auto stream = b.make(log::ObjectKind::stream, "s", stream_sql);
    REQUIRE(b.add({log::CatalogDrop{stream}}));
    REQUIRE(b.add({log::CatalogPut{log::ObjectKind::stream, "s", stream_sql}}, true));
    b.settle();
    REQUIRE(!b.answers.back());
    CHECK(b.answers.back().error().code == Errc::already_exists);
}

// A node that hears of the new term first takes its statement for lost, and sends it again.
TEST_CASE("failover: a new term is told after the outcome of the statements before it") {
    Bench b([](ApplyOptions& options) { options.start = 7; });
    b.settle();
    REQUIRE(b.add({log::CatalogPut{log::ObjectKind::stream, "s", stream_sql}, log::Relayed{7, 1, ""}}));
    REQUIRE(b.add({log::ObjectPut{"query", "q", {"SELECT 1", ""}}, log::Relayed{8, 2, ""}}));  // of another process
    b.term = Term(2);
    REQUIRE(b.add({log::CatalogDrop{}}));
    b.settle();
    CHECK(b.told == std::vector<std::string>{"request 1", "term 1", "term 2"});
}

TEST_CASE("failover: a leader that begins during a checkpoint is told the ids that it is making runs of") {
    Bench b([](ApplyOptions& options) { options.may_lead_later = true; });
    b.settle();
    const auto stream = b.make(log::ObjectKind::stream, "s", stream_sql);
    const auto ids_outside_runs = [&b] {
        b.applier->tell_leader(b.applier->applied());
        b.settle();
        std::size_t count = 0;
        for (const auto& ids : b.recovered.at(0).recent)
            count += ids.entries.size();
        return count;
    };
    REQUIRE(b.add({b.batch(stream, 0, 0, 5, t0)}));
    b.applier->want_checkpoint();
    b.settle();
    REQUIRE(b.add({b.batch(stream, 0, 5, 2, t0)}));
    CHECK(ids_outside_runs() == 7);
    b.run_job();
    CHECK(ids_outside_runs() == 2);
    CHECK(b.recovered.at(0).runs.size() == 1);
}

}  // namespace weir::apply
