// A statement run as it is and as sql::push_down() rewrites it, and a compactor that is stepped by hand.
#pragma once

#include "os/clock.h"
#include "os/task_pool.h"
#include "query/compactor.h"
#include "small_shard.h"
#include "support/sim_clock.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace weir::query::test {

// Names, types and values, with every digit.
struct ExactText final : store::RowSink {
    bool columns(const std::vector<store::ResultColumn>& columns) override {
        for (const store::ResultColumn& column : columns)
            text += column.name + ":" + column.declared_type + " ";
        return true;
    }
    bool row(const std::vector<store::Value>& values) override {
        for (const store::Value& value : values) {
            std::array<char, 40> real{};
            std::snprintf(real.data(), real.size(), "%#.17g", value.real);
            text += value.type == store::ValueType::real   ? real.data()
                    : value.type == store::ValueType::text ? "'"
                                                           : "";
            text += (value.type == store::ValueType::real ? "" : shown({value})) + "|";
        }
        text += "\n";
        return true;
    }
    std::string text;
};

class BothPaths {
  public:
    explicit BothPaths(SmallShard& shard, CatalogReader::ScanOptions options = {.rows_min = 0})
        : reader_(must(store::Reader::open(shard.dir() + "/view.db",
                                           [this] {
                                               ++clock_reads_;
                                               return now_us;
                                           }))),
          catalog_(*reader_, shard.disk(), shard.dir(), {}) {
        options.open_thread_reader = [] {
            auto reader = store::Reader::open(":memory:", [] { return 0; });
            if (reader) reader.value()->set_clock({1'000'000, 1'000'000});
            return reader;
        };
        catalog_.set_scan_options(options);
        catalog_.set_counters(counters_);
    }

    struct Answers {
        std::string plain, pushed;      // the second is empty if nothing was moved; errors begin with "error"
        std::uint64_t log_records = 0;  // that the second read; not counted with threads
        bool met_damage = false;
        bool is_grouped = false;        // the first scan gives finished groups
        bool compares_vectors = false;  // in that scan
        std::size_t passes = 0, subqueries = 0;
        std::size_t windows = 0;   // that scans compute
        std::size_t lookups = 0;   // that gave the answer
        std::string refusal = {};  // why lookups were planned, and did not
        std::uint64_t work = 0;    // of the second, if there is a deadline: mostly thousands of SQLite's instructions
        bool is_merged = false;
        std::int64_t grain_ms = 0;                   // of the first key of the first scan
        std::size_t branches = 0, native_calls = 0;  // of all scans; the second counts long IN lists too
    };
    Answers run(const std::string& text, const std::vector<store::Value>& parameters = {}) {
        must(reader_->begin_snapshot());
        reader_->set_clock({1'000'000, 1'000'000});
        must(catalog_.begin());
        const auto query =
            must(sql::rewrite_query(text, [this](std::string_view name) { return catalog_.find(name); }));
        must(catalog_.add_tables(query.tables));
        auto pushed = must(catalog_.push_down(query, parameters, {.allows_merging = allows_merging}));
        Answers answers{runs_plain ? answer(query.sql, parameters) : "", ""};
        *counters_ = {};
        clock_reads_ = 0;
        if (pushed && pushed->has_lookups) {
            answers.pushed = answer(*pushed, parameters);
            if (answers.pushed.starts_with("error")) {
                answers.refusal = std::exchange(answers.pushed, "");
                pushed = must(catalog_.push_down(query, parameters, *options_after(*pushed)));
            }
        }
        if (pushed) {
            answers.is_grouped = !pushed->scans.empty() && pushed->scans[0].mode == sql::PushedScan::Mode::groups;
            if (!pushed->has_lookups) answers.pushed = answer(*pushed, parameters);
            for (const sql::PushedScan& scan : pushed->scans) {
                answers.lookups += scan.lookups.size();
                for (const sql::PushedScan* each : scan.with_those_below())
                    answers.branches += each->branches.size();
                for (const sql::PushedScan::Term& term : scan.terms)
                    answers.native_calls += term.function.empty() && term.list.empty() ? 0U : 1U;
                for (const auto* each = &scan; !each->source.empty(); each = each->source.data())
                    answers.windows += each->source[0].windows.size();
            }
            answers.compares_vectors = !pushed->scans.empty() &&
                                       std::ranges::count(pushed->scans[0].terms, sql::PushedScan::Term::Kind::compare,
                                                          &sql::PushedScan::Term::kind) > 0;
            answers.is_merged = pushed->is_merged;
            if (answers.is_grouped && pushed->scans[0].outputs[0].term != sql::PushedScan::none)
                answers.grain_ms = pushed->scans[0].terms[pushed->scans[0].outputs[0].term].grain_ms;
            answers.passes = pushed->passes.size();
            answers.subqueries = pushed->subqueries.size();
        }
        answers.work = clock_reads_;
        answers.log_records = counters_->records;
        answers.met_damage = catalog_.met_damaged_column_file();
        reader_->end_snapshot();
        reader_->clear_names();
        return answers;
    }

    std::int64_t now_us = 1, deadline_us = 0;
    bool runs_plain = true, allows_merging = true;

  private:
    std::string answer(const sql::Pushdown& pushed, std::vector<store::Value> parameters) {
        parameters.resize(sql::parameter_count(pushed.sql));
        return answer(pushed.sql, parameters, catalog_.take_preparation());
    }
    std::string answer(const std::string& sql, const std::vector<store::Value>& parameters,
                       std::function<Status()> prepare = {}) {
        ExactText rows;
        const auto ran = reader_->run(
            sql, parameters, {.deadline_us = deadline_us, .rows_max = INT64_MAX, .prepare = std::move(prepare)}, rows);
        return ran ? rows.text + (reader_->warnings().empty() ? "" : "warned") : "error: " + ran.error().detail;
    }

    std::atomic<std::uint64_t> clock_reads_ = 0;
    std::unique_ptr<store::Reader> reader_;
    CatalogReader catalog_;
    std::shared_ptr<ScanCounters> counters_ = std::make_shared<ScanCounters>();
};

struct SteppedCompactor {
    explicit SteppedCompactor(SmallShard& shard) {
        CompactorOptions options;
        options.shard_dir = shard.dir();
        options.shard = [this] { return state; };
        options.threads = 2;
        options.tail_events_min = 20;
        options.segment_bytes_min = 1;
        options.free_bytes_min = 0;
        compactor = Compactor::make(options, shard.disk(), clock);
    }
    void catch_up() {
        ++state.visible.value;
        while (must(compactor->step())) {
        }
    }

    os::SimClock clock;
    CompactorOptions::Shard state{true, LogIndex(0), LogIndex(0)};
    std::unique_ptr<Compactor> compactor;
};

}  // namespace weir::query::test
