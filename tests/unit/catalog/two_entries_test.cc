// CREATE and DROP as two entries each, with the shard played by the test.
#include "catalog/local_catalog.h"
#include "log/entry.h"
#include "os/progress.h"
#include "sql/statement.h"

#include <catch2/catch_test_macros.hpp>

#include <chrono>
#include <cstdlib>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

namespace weir::catalog {
namespace {

constexpr const char* stream_sql = "CREATE STREAM s (id TEXT, ts TIMESTAMP, EVENT TIME ts)";
constexpr const char* view_sql =
    "CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS n FROM TUMBLE(s, 1m) GROUP BY window_start";

// The shard, played by the test: keeps what is proposed until apply() says how it ended.
class FakeShard final : public shard::Handle {
  public:
    ShardId id() const override { return ShardId(0); }
    bool take(replica::IngestRequest&&) override { return false; }
    bool propose(shard::Control&& control) override {
        if (stopping) return false;
        const std::string entry = log::encode_entry_head(1, 1) + control.section;
        auto decoded = log::decode_entry(entry);
        if (!decoded) std::abort();
        proposed.push_back({decoded.value().sections.at(0), std::move(control)});
        count.advance(proposed.size());
        return true;
    }
    std::int64_t append_clock_ms() const override { return 0; }
    record::FingerprintKey fingerprint_key() const override { return {}; }
    bool ready() const override { return is_ready; }
    bool disk_full() const override { return false; }
    LogIndex committed() const override { return LogIndex(7); }
    LogIndex visible() const override { return LogIndex(7); }
    bool wait_visible(LogIndex, std::chrono::milliseconds) override { return true; }
    std::string data_dir() const override { return {}; }

    struct Proposed {
        log::Section section;
        shard::Control control;
    };
    // The n-th proposal stands at `index`, with what it did.
    void apply(std::size_t n, std::uint64_t index, Status status = {}) {
        const auto applied = std::move(proposed.at(n).control.applied);  // it may propose, and the vector move
        applied(LogIndex(index), std::move(status));
    }
    std::vector<Proposed> proposed;  // the test reads it when the statement's thread waits
    os::Progress count;
    bool is_ready = true, stopping = false;
};

record::StreamPtr stream_of(std::uint64_t index) {
    auto parsed = sql::parse(stream_sql);
    auto stream = std::make_shared<record::Stream>();
    stream->id = {ShardId(0), LogIndex(index)};
    stream->name = "s";
    stream->schema = std::get<sql::CreateStream>(parsed.value()).schema;
    stream->statement = stream_sql;
    return stream;
}

// A catalog and a statement on a thread of its own, as a client would have it.
struct Bench {
    FakeShard shard;
    std::unique_ptr<LocalCatalog> catalog = LocalCatalog::make(true);
    Result<Changed> changed = Error{};
    os::Progress done;
    std::jthread thread;

    Bench() { catalog->attach(shard); }
    void know(std::vector<record::StreamPtr> streams, std::vector<ViewDefinition> views = {},
              std::vector<apply::Definitions::Loose> loose = {}) {
        auto definitions = std::make_shared<apply::Definitions>();
        for (auto& stream : streams)
            definitions->streams.put(stream->name, stream);
        for (auto& view : views) {
            view.sources = {view.stream};
            definitions->views.put(view.name, std::make_shared<ViewDefinition>(view));
        }
        definitions->loose = std::move(loose);
        catalog->on_definitions(std::move(definitions));
    }
    void begin(const std::string& text) {
        thread = std::jthread([this, text] {
            auto parsed = sql::parse(text);
            if (auto* s = std::get_if<sql::CreateStream>(&parsed.value())) changed = catalog->create(*s);
            if (auto* v = std::get_if<sql::CreateView>(&parsed.value())) changed = catalog->create(*v);
            if (auto* d = std::get_if<sql::DropObject>(&parsed.value())) changed = catalog->drop(*d);
            done.advance(1);
        });
    }
    // The n-th proposal, when it has come.
    template <class T>
    const T& proposal(std::size_t n) {
        if (!shard.count.wait_for(n + 1, std::chrono::seconds(30))) std::abort();
        REQUIRE(std::holds_alternative<T>(shard.proposed.at(n).section));
        return std::get<T>(shard.proposed.at(n).section);
    }
    bool answered() { return done.wait_for(1, std::chrono::milliseconds(0)); }
    void wait() { thread.join(); }
};

constexpr ObjectId id_of(std::uint64_t index) {
    return {ShardId(0), LogIndex(index)};
}

}  // namespace

TEST_CASE(
    "rule: CREATE over two groups: the catalog's entry gives the id, the definition follows from it, then CREATE "
    "answers",
    "[rule]") {
    Bench b;
    b.begin(stream_sql);
    const auto put = b.proposal<log::CatalogPut>(0);
    CHECK(put.kind == log::ObjectKind::stream);
    CHECK(put.name == "s");
    CHECK(sql::parse(put.statement).has_value());  // it carries the statement
    CHECK(b.shard.proposed.at(0).control.gives_id);
    b.shard.apply(0, 41);
    const auto define = b.proposal<log::DefineStream>(1);
    CHECK(define.id == id_of(41));
    CHECK(define.name == "s");
    CHECK(define.statement == put.statement);
    CHECK_FALSE(b.shard.proposed.at(1).control.gives_id);
    CHECK_FALSE(b.answered());
    b.shard.apply(1, 44);
    b.wait();
    REQUIRE(b.changed.has_value());
    CHECK(b.changed.value().did);
    CHECK(b.changed.value().id == id_of(41));
    CHECK(b.changed.value().index == LogIndex(44));
    CHECK(b.shard.proposed.size() == 2);

    Bench v;
    v.know({stream_of(41)});
    v.begin(view_sql);
    CHECK(v.proposal<log::CatalogPut>(0).kind == log::ObjectKind::view);
    v.shard.apply(0, 50);
    const auto view = v.proposal<log::DefineView>(1);
    CHECK(view.id == id_of(50));
    CHECK(view.stream == id_of(41));  // by id: the name may be another's by then
    v.shard.apply(1, 51);
    v.wait();
    CHECK(v.changed.value().id == id_of(50));
}

TEST_CASE("rule: CREATE over two groups: a name that is taken, and a definition that cannot be applied, leave nothing",
          "[rule]") {
    Bench taken;
    taken.begin(stream_sql);
    (void)taken.proposal<log::CatalogPut>(0);
    taken.shard.apply(0, 41, Error{Errc::already_exists, "there is one"});
    taken.wait();
    CHECK(taken.changed.error().code == Errc::already_exists);
    CHECK(taken.shard.proposed.size() == 1);

    Bench refused;
    refused.begin(stream_sql);
    (void)refused.proposal<log::CatalogPut>(0);
    refused.shard.apply(0, 41);
    (void)refused.proposal<log::DefineStream>(1);
    refused.shard.apply(1, 42, Error{Errc::invalid_argument, "no"});
    CHECK(refused.proposal<log::CatalogDrop>(2).id == id_of(41));  // the name is free again
    CHECK_FALSE(refused.answered());
    refused.shard.apply(2, 43);
    refused.wait();
    CHECK(refused.changed.error().code == Errc::invalid_argument);
}

TEST_CASE("rule: CREATE over two groups: DROP goes the other way round, by id", "[rule]") {
    Bench b;
    b.know({stream_of(41)});
    b.begin("DROP STREAM s");
    CHECK(b.proposal<log::DropStream>(0).id == id_of(41));
    b.shard.apply(0, 60);
    CHECK(b.proposal<log::CatalogDrop>(1).id == id_of(41));
    CHECK_FALSE(b.answered());
    b.shard.apply(1, 61);
    b.wait();
    CHECK(b.changed.value().did);
    CHECK(b.changed.value().index == LogIndex(61));

    Bench v;
    v.know({stream_of(41)}, {{id_of(50), "v", id_of(41), view_sql, apply::FlowState::live()}});
    v.begin("DROP MATERIALIZED VIEW v");
    CHECK(v.proposal<log::DropView>(0).id == id_of(50));
    v.shard.apply(0, 62);
    CHECK(v.proposal<log::CatalogDrop>(1).id == id_of(50));
    v.shard.apply(1, 63);
    v.wait();
    CHECK(v.changed.has_value());

    // A stream that a view reads stays; so does everything when the first half fails.
    Bench needed;
    needed.know({stream_of(41)}, {{id_of(50), "v", id_of(41), view_sql, apply::FlowState::live()}});
    needed.begin("DROP STREAM s");
    needed.wait();
    CHECK(needed.changed.error().code == Errc::conflict);
    CHECK(needed.shard.proposed.empty());
    Bench failed;
    failed.know({stream_of(41)});
    failed.begin("DROP STREAM s");
    (void)failed.proposal<log::DropStream>(0);
    failed.shard.apply(0, 60, Error{Errc::conflict, "view w came in between"});
    failed.wait();
    CHECK(failed.changed.error().code == Errc::conflict);
    CHECK(failed.shard.proposed.size() == 1);
}

TEST_CASE("rule: CREATE over two groups: CASCADE is one entry of the shard's; the names go after it, views first",
          "[rule]") {
    const ViewDefinition view{id_of(50), "v", id_of(41), view_sql, apply::FlowState::live()};
    Bench b;
    b.know({stream_of(41)}, {view});
    b.begin("DROP STREAM s CASCADE");
    const auto drop = b.proposal<log::DropStream>(0);
    CHECK(drop.id == id_of(41));
    CHECK(drop.with_views);
    // The entry took a view that came in between, too: definitions tell of it.
    b.know({}, {},
           {{id_of(41), log::ObjectKind::stream, "s", stream_sql, true},
            {id_of(50), log::ObjectKind::view, "v", view_sql, true},
            {id_of(58), log::ObjectKind::view, "w", view_sql, true}});
    b.shard.apply(0, 60);
    CHECK(b.proposal<log::CatalogDrop>(1).id == id_of(58));
    CHECK(b.proposal<log::CatalogDrop>(2).id == id_of(50));
    CHECK(b.proposal<log::CatalogDrop>(3).id == id_of(41));
    b.shard.apply(1, 61);
    b.shard.apply(2, 62);
    CHECK_FALSE(b.answered());
    b.shard.apply(3, 63);
    b.wait();
    CHECK(b.changed.value().index == LogIndex(63));
    CHECK(b.shard.proposed.size() == 4);
}

TEST_CASE("rule: CREATE over two groups: OR REPLACE of a view: the catalog's entry carries it, the old name goes last",
          "[rule]") {
    const std::string other =
        "CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS n FROM TUMBLE(s, 5m) "
        "GROUP BY window_start";
    const ViewDefinition view{id_of(50), "v", id_of(41), view_sql, apply::FlowState::live()};
    Bench b;
    b.know({stream_of(41)}, {view});
    b.begin(other);
    const auto put = b.proposal<log::CatalogPut>(0);
    CHECK(std::get<sql::CreateView>(sql::parse(put.statement).value()).or_replace);
    b.shard.apply(0, 70);
    const auto define = b.proposal<log::DefineView>(1);
    CHECK(define.id == id_of(70));
    CHECK(define.statement == put.statement);
    b.know({stream_of(41)}, {{id_of(70), "v", id_of(41), other, apply::FlowState::live()}},
           {{id_of(50), log::ObjectKind::view, "v", view_sql, true}});
    b.shard.apply(1, 71);
    CHECK(b.proposal<log::CatalogDrop>(2).id == id_of(50));
    b.shard.apply(2, 72);
    b.wait();
    CHECK(b.changed.value().id == id_of(70));

    // What is there already is left alone; a definition that cannot be applied leaves the old one.
    Bench same;
    same.know({stream_of(41)}, {view});
    same.begin(std::string(view_sql).replace(0, 6, "CREATE OR REPLACE"));
    same.wait();
    CHECK_FALSE(same.changed.value().did);
    CHECK(same.shard.proposed.empty());
    // Also when its defaults have changed since. A changed definition has the new ones.
    const std::string text =
        "MATERIALIZED VIEW v AS SELECT window_start AS window_start, count(*) AS n FROM TUMBLE(s, 1m) "
        "GROUP BY window_start";
    const ViewDefinition old{id_of(50), "v", id_of(41), "CREATE " + text + " LATENESS 0s EMIT CHANGES",
                             apply::FlowState::live()};
    Bench older;
    older.know({stream_of(41)}, {old});
    older.begin("CREATE OR REPLACE " + text);
    older.wait();
    CHECK_FALSE(older.changed.value().did);
    Bench newer;
    newer.know({stream_of(41)}, {old});
    newer.begin("CREATE OR REPLACE " + text + " LATENESS 1h");
    CHECK(newer.proposal<log::CatalogPut>(0).statement ==
          "CREATE OR REPLACE " + text + " LATENESS 1h EMIT CHANGES SEMANTICS 2");
    newer.shard.apply(0, 70, Error{Errc::conflict, "the statement need not go on"});
    Bench refused;
    refused.know({stream_of(41)}, {view});
    refused.begin(other);
    (void)refused.proposal<log::CatalogPut>(0);
    refused.shard.apply(0, 70);
    (void)refused.proposal<log::DefineView>(1);
    refused.shard.apply(1, 71, Error{Errc::conflict, "rows would be lost"});
    CHECK(refused.proposal<log::CatalogDrop>(2).id == id_of(70));
    refused.shard.apply(2, 72);
    refused.wait();
    CHECK(refused.changed.error().code == Errc::conflict);
}

TEST_CASE(
    "rule: CREATE over two groups: what a crash left half done is proposed again by the first start that sees it, "
    "once",
    "[rule]") {
    using Loose = apply::Definitions::Loose;
    const std::vector<Loose> loose = {
        {id_of(70), log::ObjectKind::stream, "t", "CREATE STREAM t (id TEXT)", false},
        {id_of(71), log::ObjectKind::view, "v", view_sql, false},
        {id_of(72), log::ObjectKind::stream, "gone", "CREATE STREAM gone (id TEXT)", true},
        {id_of(73), log::ObjectKind::view, "w",
         "CREATE MATERIALIZED VIEW w AS SELECT window_start, count(*) AS n FROM "
         "TUMBLE(nowhere, 1m) GROUP BY window_start",
         false}};
    Bench b;
    b.know({stream_of(41)}, {}, loose);
    REQUIRE(b.shard.proposed.size() == 4);
    const auto stream = b.proposal<log::DefineStream>(0);
    CHECK(stream.id == id_of(70));  // the id that the catalog's entry gave
    CHECK(stream.name == "t");
    CHECK(stream.statement == loose[0].statement);
    const auto view = b.proposal<log::DefineView>(1);
    CHECK(view.id == id_of(71));
    CHECK(view.stream == id_of(41));
    CHECK(b.proposal<log::CatalogDrop>(2).id == id_of(72));  // DROP had taken the definition
    CHECK(b.proposal<log::CatalogDrop>(3).id == id_of(73));  // its stream went away in between
    for (std::size_t i = 0; i < 4; i++) {
        CHECK_FALSE(b.shard.proposed[i].control.gives_id);
        b.shard.apply(i, 80 + i);
    }
    // Until that is applied, definitions are told again and again; and statements of this process are on their way.
    b.know({stream_of(41)}, {}, loose);
    CHECK(b.shard.proposed.size() == 4);
    // Crashed once more before anything was applied: the next start proposes it again.
    Bench again;
    again.know({stream_of(41)}, {}, loose);
    CHECK(again.shard.proposed.size() == 4);
    // A resumed definition that cannot be applied gives its name back.
    again.shard.apply(0, 90, Error{Errc::invalid_argument, "no"});
    REQUIRE(again.shard.proposed.size() == 5);
    CHECK(again.proposal<log::CatalogDrop>(4).id == id_of(70));
    again.shard.stopping = true;  // nobody is told, nobody waits
    again.shard.apply(1, 91, Error{Errc::invalid_argument, "no"});
    CHECK(again.shard.proposed.size() == 5);
}

TEST_CASE("several first events at once make one stream, and all of them get it") {
    using Loose = apply::Definitions::Loose;
    const Loose on_its_way{id_of(41), log::ObjectKind::stream, "s", stream_sql, false};
    for (const Undeclared kind : {Undeclared::events, Undeclared::cloudevents}) {
        Bench b;
        b.know({});
        constexpr std::size_t count = 3;
        std::vector<Result<record::StreamPtr>> got(count + 1, Error{});
        std::vector<std::jthread> senders;
        for (std::size_t i = 0; i < count; ++i) {
            senders.emplace_back([&, i] { got[i] = b.catalog->ensure_stream("s", kind); });
            (void)b.proposal<log::CatalogPut>(i);  // nobody knew of the others
        }
        b.shard.apply(0, 41);
        (void)b.proposal<log::DefineStream>(count);
        b.know({}, {}, {on_its_way});
        for (std::size_t i = 1; i < count; ++i)
            b.shard.apply(i, 41 + i, Error{Errc::already_exists, "there is a stream named s"});
        // One that comes only now waits, too: it must not be told of a stream that is not there yet.
        senders.emplace_back([&] { got[count] = b.catalog->ensure_stream("s", kind); });
        b.know({}, {}, {on_its_way});
        b.know({stream_of(41)});
        b.shard.apply(count, 50);
        senders.clear();
        for (const auto& stream : got) {
            INFO((stream ? "" : stream.error().detail));
            REQUIRE(stream.has_value());
            CHECK(stream.value()->id == id_of(41));
        }
        CHECK(b.shard.proposed.size() == count + 1);
    }
}

TEST_CASE("DROP IF EXISTS waits for a CREATE that is under way") {
    Bench b;
    b.know({});
    b.know({}, {}, {{id_of(41), log::ObjectKind::stream, "s", stream_sql, false}});
    b.begin("DROP STREAM IF EXISTS s");
    b.know({stream_of(41)});
    CHECK(b.proposal<log::DropStream>(0).id == id_of(41));
    b.shard.apply(0, 60);
    b.know({});
    (void)b.proposal<log::CatalogDrop>(1);
    b.shard.apply(1, 61);
    b.wait();
    REQUIRE(b.changed.has_value());
    CHECK(b.changed.value().did);
}

TEST_CASE("DROP takes the view that an OR REPLACE under way makes, not the one before it") {
    Bench b;
    ViewDefinition view;
    view.name = "v";
    view.stream = id_of(41);
    view.id = id_of(42);
    b.know({stream_of(41)}, {view});
    b.know({stream_of(41)}, {view}, {{id_of(50), log::ObjectKind::view, "v", view_sql, false}});
    b.begin("DROP MATERIALIZED VIEW v");
    CHECK_FALSE(b.shard.count.wait_for(1, std::chrono::milliseconds(50)));
    view.id = id_of(50);
    b.know({stream_of(41)}, {view});
    CHECK(b.proposal<log::DropView>(0).id == id_of(50));
    b.shard.apply(0, 60);
    b.know({stream_of(41)});
    (void)b.proposal<log::CatalogDrop>(1);
    b.shard.apply(1, 61);
    b.wait();
    CHECK(b.changed.has_value());
}

TEST_CASE("IF NOT EXISTS and first events wait for a statement about the same name") {
    using Loose = apply::Definitions::Loose;
    const Loose going{id_of(41), log::ObjectKind::stream, "S", stream_sql, true};
    Bench b;
    b.know({});
    b.know({}, {}, {going});
    b.begin(std::string(stream_sql).insert(14, "IF NOT EXISTS "));
    b.know({}, {}, {going});
    CHECK(b.shard.proposed.empty());
    b.know({});  // the DROP is through: the name is free
    (void)b.proposal<log::CatalogPut>(0);
    b.shard.apply(0, 60);
    (void)b.proposal<log::DefineStream>(1);
    b.know({stream_of(60)});
    b.shard.apply(1, 61);
    b.wait();
    REQUIRE(b.changed.has_value());
    CHECK(b.changed.value().did);
    // Another was faster: its stream is what IF NOT EXISTS asks for. Without it that is an error at once.
    Bench second;
    second.know({});
    second.begin(std::string(stream_sql).insert(14, "IF NOT EXISTS "));
    (void)second.proposal<log::CatalogPut>(0);
    second.know({stream_of(41)});
    second.shard.apply(0, 42, Error{Errc::already_exists, "there is a stream named s"});
    second.wait();
    REQUIRE(second.changed.has_value());
    CHECK_FALSE(second.changed.value().did);
    CHECK(second.changed.value().id == id_of(41));
    Bench plain;
    plain.know({});
    plain.know({}, {}, {{id_of(41), log::ObjectKind::stream, "s", stream_sql, false}});
    plain.begin(stream_sql);
    (void)plain.proposal<log::CatalogPut>(0);
    plain.shard.apply(0, 42, Error{Errc::already_exists, "there is a stream named s"});
    plain.wait();
    CHECK(plain.changed.error().code == Errc::already_exists);
}

TEST_CASE("CREATE STREAM: a DEFAULT is evaluated once, and the log has its value") {
    Bench b;
    b.begin(
        "CREATE STREAM s (id TEXT, n INTEGER DEFAULT (40 + 2), t TIMESTAMP DEFAULT (epoch_ms('2020-01-01')), "
        "x TEXT DEFAULT ('a' || 'b'), y TEXT DEFAULT NULL)");
    const auto put = b.proposal<log::CatalogPut>(0);
    const auto columns = std::get<sql::CreateStream>(sql::parse(put.statement).value()).schema.columns;
    CHECK(columns[1].default_sql == "42");
    CHECK(columns[2].default_sql == "1577836800000");
    CHECK(columns[3].default_sql == "'ab'");
    CHECK(columns[4].default_sql.empty());
    b.shard.apply(0, 41, Error{Errc::already_exists, "enough seen"});
    b.wait();

    const auto refused = [](const std::string& text, Errc code, const std::string& at, const std::string& why) {
        INFO(text);
        Bench bad;
        bad.begin(text);
        bad.wait();
        REQUIRE_FALSE(bad.changed.has_value());
        CHECK(bad.changed.error().code == code);
        CHECK(bad.changed.error().position == static_cast<std::int64_t>(text.find(at)));
        INFO(bad.changed.error().detail);
        CHECK(bad.changed.error().detail.find(why) != std::string::npos);
        CHECK(bad.shard.proposed.empty());
    };
    refused("CREATE STREAM s (a TEXT, b INTEGER DEFAULT (a + 1))", Errc::invalid_argument, "a + 1",
            "DEFAULT of column b: no such column: a (a DEFAULT must be a constant and cannot read a column)");
    refused("CREATE STREAM s (b INTEGER DEFAULT (random()))", Errc::forbidden, "random", "random()");
    refused("CREATE STREAM s (b INTEGER DEFAULT 'x')", Errc::invalid_argument, "'x'", "'x' is not a valid INTEGER");
    refused("CREATE STREAM s (d TEXT DEFAULT (date('now')))", Errc::forbidden, "'now'",
            "depends on the machine's clock");
    refused("CREATE STREAM s (d TEXT DEFAULT (date('NO' || 'W')))", Errc::invalid_argument, "date", "'now' depends");
    // An entry that is larger than the log takes would end all intake.
    refused("CREATE STREAM s (d TEXT DEFAULT (hex(zeroblob(50001))))", Errc::too_large, "hex",
            "its value has more than 100000 bytes");
    refused("CREATE STREAM s (d TEXT DEFAULT (hex(zeroblob(30000))), e TEXT DEFAULT (hex(zeroblob(30000))))",
            Errc::too_large, "no one place", "more than 100000 bytes");
}

TEST_CASE("CREATE STREAM: a DEFAULT that fails its own column's CHECK is refused") {
    // `at` empty: accepted.
    const auto is = [](const std::string& text, const std::string& at, const std::string& why) {
        INFO(text);
        Bench b;
        b.begin(text);
        if (at.empty()) {
            (void)b.proposal<log::CatalogPut>(0);
            b.shard.apply(0, 41, Error{Errc::already_exists, "enough seen"});
        }
        b.wait();
        REQUIRE_FALSE(b.changed.has_value());
        CHECK(b.changed.error().code == (at.empty() ? Errc::already_exists : Errc::invalid_argument));
        if (at.empty()) return;
        CHECK(b.changed.error().position == static_cast<std::int64_t>(text.find(at)));
        CHECK(b.changed.error().detail == why);
    };
    const std::string of_c = " fails the CHECK of its own column, so every event without c would be refused";
    is("CREATE STREAM s (a INTEGER, c INTEGER CHECK (c < 2) DEFAULT 3)", "3", "DEFAULT of column c: 3" + of_c);
    is("CREATE STREAM s (c TEXT DEFAULT ('a' || 'x') CHECK (c NOT LIKE '%x'))", "'a'",
       "DEFAULT of column c: 'ax'" + of_c);
    is("CREATE STREAM s (c TIMESTAMP DEFAULT '1970-01-01' CHECK (c > '1999-01-01'))", "'1970",
       "DEFAULT of column c: '1970-01-01'" + of_c);
    is("CREATE STREAM s (c INTEGER DEFAULT 1 CHECK (c < 2))", "", "");
    // What hangs on other columns, or on the event, is not known yet.
    is("CREATE STREAM s (a INTEGER, c INTEGER DEFAULT 3 CHECK (c < a))", "", "");
    is("CREATE STREAM s (c JSON FROM '$' DEFAULT '{\"a\":1}' CHECK (c ->> 'a' = 1))", "", "");
}

}  // namespace weir::catalog
