#include "http/live/filter_thread.h"

#include "fakes.h"
#include "http/detail/recent_time.h"
#include "support/gate.h"

#include <catch2/catch_test_macros.hpp>

using namespace weir;
using namespace weir::http;
using namespace weir::http::test;

namespace {

// Jobs whose `where` says how many ms they take, and the order in which they ran.
struct Filters {
    FakeClock clock;
    FakeCatalog catalog;
    FakePool pool;
    obs::Metrics metrics;
    std::unique_ptr<os::Disk> disk = os::make_real_disk();
    weir::test::Gate gate;  // each job waits there
    os::Inbox<std::uint64_t> done{SIZE_MAX};
    std::unique_ptr<FilterThread> thread;

    Filters() {
        pool.script([this](const query::QueryRequest& request, query::ResultSink&) -> Result<query::QuerySummary> {
            const std::size_t at = request.sql.find(" AND (");
            if (at == std::string::npos) return query::QuerySummary{};  // the worker's start
            gate.pass();
            clock.us += std::stoll(request.sql.substr(at + 6)) * 1000;
            return query::QuerySummary{};
        });
        thread = std::make_unique<FilterThread>(ServerParts{catalog, pool, metrics, *disk, clock},
                                                [this](FilterDone&& job) { done.post(std::uint64_t{job.tail}); });
    }
    void post(std::uint64_t tail, std::string who, int ms, bool unwanted = false) {
        FilterJob job;
        job.tail = tail;
        job.who = std::move(who);
        job.only_check = true;
        job.query.where = std::to_string(ms);
        job.unwanted = std::make_shared<std::atomic<bool>>(unwanted);
        thread->post(std::move(job));
    }
    std::vector<std::uint64_t> order(std::size_t count) {
        std::vector<std::uint64_t> out;
        while (out.size() < count) {
            done.wait_for(std::chrono::seconds(20));
            const std::size_t before = out.size();
            done.drain(out);
            must(out.size() > before);
        }
        return out;
    }
};

}  // namespace

TEST_CASE("a caller's slow filters hold up another's by one step, however many they are") {
    Filters f;
    f.gate.close();
    f.post(1, "hostile", 1000);
    f.gate.wait_for_somebody();
    for (std::uint64_t tail = 2; tail < 50; ++tail)
        f.post(tail, "hostile", 1000);
    f.post(100, "honest", 1);
    f.gate.open();
    CHECK(f.order(50)[1] == 100);
}

TEST_CASE("of one caller's filters the quick ones go first, and the slow ones have their turn") {
    Filters f;
    f.post(1, "page", 1000);
    f.post(2, "page", 1);
    f.order(2);
    f.gate.close();
    f.post(9, "page", 1);
    f.gate.wait_for_somebody();
    f.post(1, "page", 1000);
    f.post(3, "page", 900);  // new: nobody knows yet
    f.post(4, "page", 0, true);
    f.post(2, "page", 1);
    f.gate.open();
    CHECK(f.order(5) == std::vector<std::uint64_t>{9, 4, 2, 1, 3});
}

TEST_CASE("time that was taken is forgotten by halves") {
    RecentTime<int> time;
    CHECK(time.of(1, 0) == 0);
    CHECK(time.of(1, 0, 7) == 7);
    for (int s = 0; s < 1000; ++s)
        time.add(1, 100'000, s * 1'000'000);
    const std::int64_t steady = time.of(1, 999'000'000);
    CHECK(steady > 1'000'000);
    CHECK(steady <= 2'000'000);  // a tenth of all time: of ten seconds, and of those before half and half
    CHECK(time.of(1, 1'010'000'000) < steady);
    CHECK(time.of(1, 2'000'000'000) == 0);
    for (int who = 2; who < 3000; ++who)
        time.add(who, 1000, 3'000'000'000);
    CHECK(time.of(1, 3'000'000'000, 7) == 7);  // dropped
    CHECK(time.of(2, 3'000'000'000) == 1000);
}
