// CREATE OR REPLACE beside the view that it replaces.
#include "apply/applier.h"
#include "definitions/tables.h"
#include "unit/apply/bench.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::apply {
namespace {

constexpr const char* counting_sql = "CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT count(*) AS c FROM s";
constexpr const char* doubling_sql = "CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT sum(n) * 2 AS c FROM s";
constexpr const char* by_id_sql = "CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT id FROM s GROUP BY id";

// A live view that has counted ten events.
struct Replacing : Bench {
    ObjectId stream, old;

    Replacing() : Bench([](ApplyOptions& options) { options.groups_max = 5; }) {
        REQUIRE(add({log::RaiseFormat{Format::v3}}).has_value());
        stream = make(log::ObjectKind::stream, "s", stream_sql);
        old = replace(counting_sql);
        REQUIRE(add({batch(stream, 0, 0, 10, t0)}).has_value());
    }
    ObjectId replace(const char* sql) { return make(log::ObjectKind::view, "v", sql, stream); }
    std::string value_of(ObjectId view) const { return rows("SELECT c0 FROM " + store::quote_name(view_table(view))); }
    std::string objects() const { return rows("SELECT kind, name FROM _objects WHERE kind <> 'stream' ORDER BY id"); }
};

}  // namespace

TEST_CASE("replacement: the old view runs until the entry 'view live', also over crashes") {
    for (const bool checkpoints : {false, true}) {
        Replacing bench;
        const ObjectId next = bench.replace(doubling_sql);
        if (checkpoints) bench.checkpoint();
        REQUIRE(bench.add({bench.batch(bench.stream, 1, 0, 3, t0)}).has_value());
        bench.reopen_and_replay();
        CHECK(bench.objects() == "view|v replacement|v (replacement)");
        CHECK(bench.definitions->view("v")->id == bench.old);
        CHECK(bench.definitions->view("v")->replacement == next);
        CHECK(bench.value_of(bench.old) == "13");

        bench.make_live();
        const std::string digest = bench.digest();
        bench.reopen_and_replay();
        CHECK(bench.digest() == digest);
        CHECK(bench.objects() == "view|v");
        CHECK(bench.definitions->view("v")->id == next);
        CHECK(bench.definitions->loose.empty());
        CHECK(bench.value_of(next) == "26");
    }
}

TEST_CASE("replacement: if its build stops, the old view stays and the reason is kept") {
    Replacing bench;
    bench.replace(by_id_sql);
    bench.make_live();
    CHECK(bench.objects() == "view|v");
    CHECK(bench.value_of(bench.old) == "10");
    CHECK(bench.definitions->view("v")->replacement_failure.find("more than 5 open groups") != std::string::npos);
    CHECK(bench.rows("SELECT count(*) FROM _changes WHERE statement LIKE '%The old view stays'") == "1");
    CHECK(bench.definitions->loose.empty());
}

TEST_CASE("replacement: a newer one, the old definition and DROP each end the build") {
    Replacing bench;
    bench.replace(by_id_sql);
    const ObjectId next = bench.replace(doubling_sql);
    CHECK(bench.definitions->view("v")->replacement == next);
    bench.replace(counting_sql);
    CHECK(bench.objects() == "view|v");
    CHECK(bench.definitions->view("v")->id == bench.old);
    bench.replace(doubling_sql);
    REQUIRE(bench.add({log::DropView{bench.old}}).has_value());
    bench.settle();
    CHECK(bench.objects().empty());
    CHECK(bench.definitions->view("v") == nullptr);
}

}  // namespace weir::apply
