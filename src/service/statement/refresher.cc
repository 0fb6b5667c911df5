// A watch makes apply commit its rows more often. So a view's inputs are watched only from the start of a run to their
// first change.
#include "statement/refresher.h"

#include "base/crc32c.h"
#include "binder/tokens.h"
#include "definitions/archive_objects.h"
#include "obs/log.h"
#include "os/progress.h"
#include "os/task_pool.h"
#include "os/thread.h"
#include "planner/refresh.h"
#include "sql/refresh.h"
#include "statement/reading/query_health.h"
#include "statement/refreshing/refresh_run.h"

#include <algorithm>
#include <atomic>
#include <map>
#include <set>
#include <utility>

namespace weir::statement {
namespace {

constexpr std::chrono::milliseconds refresher_step{100}, refresher_idle_step{500};
constexpr std::int64_t refresh_grace_ms_min = 2'000;  // before a run is late; otherwise it has one interval
constexpr std::int64_t failed_run_rest = 10;          // times its duration, so that a hopeless query costs little
constexpr int erasing_tries = 3;                      // for a run after CASCADE, because its failure stops flows
constexpr std::int64_t not_due_ms = INT64_MAX;

// The apply thread writes it.
struct InputWatch {
    std::set<ObjectId> inputs;
    os::Progress has_begun;
    std::atomic<bool> has_changed = false;

    void tell(const log::Changes& changes) {
        const auto is_input = [this](ObjectId id) { return inputs.contains(id); };
        if (std::ranges::any_of(changes.streams, is_input) ||
            std::ranges::any_of(changes.views, is_input, &log::Changes::Rows::view))
            has_changed = true;
        has_begun.advance(1);
    }
};

struct ScheduledView {
    std::string statement;
    sql::CreateView stored;
    apply::RefreshState state;
    std::set<ObjectId> inputs, input_views, upstream;
    bool reads_a_build = false;
    bool has_repaired_inputs = false;   // queries fail for a fault that its last run has read, and that has ended
    std::string circumstances;          // what its result and health depend on, apart from its inputs' rows
    std::shared_ptr<InputWatch> watch;  // null: its rows may be outdated
    std::int64_t next_ms = 0;           // no run begins earlier, unless it is asked for
    std::int64_t due_ms = not_due_ms;   // since when it has needed a run
    std::int64_t started_ms = 0, told_late_ms = 0;
    int failed_tries = 0;  // of runs whose failures were not logged
};

struct RunningRefresh {
    log::Refresh head;  // without the result. With a failure, the query does not run
    bool is_last_try = true;
    std::atomic<bool> is_wanted = true, has_ended = false;
    // Only the run's thread may use these until `has_ended` is set.
    bool is_applied = false, is_volatile = false, has_failed = false;
    std::int64_t rest_ms = 0;
};

bool fails_queries(const catalog::Fault& fault) {
    return fails_statement(fault, catalog::Health::behind, /*is_change=*/false);
}

obs::Counter refresh_counter(obs::Metrics& metrics, const char* result) {
    return metrics.counter("weir_view_refreshes_total", "Runs of views with REFRESH EVERY, by outcome.",
                           {{"result", result}});
}

}  // namespace

// Owner: its thread.
class Refresher::Schedule {
  public:
    explicit Schedule(Parts parts)
        : parts_(std::move(parts)),
          context_(parts_.context),
          ok_(refresh_counter(parts_.metrics, "ok")),
          failed_(refresh_counter(parts_.metrics, "failed")),
          discarded_(refresh_counter(parts_.metrics, "discarded")),
          seconds_(parts_.metrics.counter("weir_view_refresh_seconds_total",
                                          "Time spent in runs of views with REFRESH EVERY.")),
          thread_(os::start_thread("weir-refresh", [this] { loop(); })) {}

    void wake() { bell_.advance(++rings_); }

    void stop() {
        is_stopping_ = true;
        wake();
        if (thread_.joinable()) thread_.join();
        runner_.stop();
    }

  private:
    void loop() {
        for (std::uint64_t rung = 0; !is_stopping_; rung = bell_.value()) {
            step();
            (void)bell_.wait_for(rung + 1, views_.empty() ? refresher_idle_step : refresher_step);
        }
    }

    void step() {
        now_ms_ = context_.clock.wall_ms();
        const Term term = parts_.own_shard.raft().term();
        const bool leads = parts_.own_shard.ready();
        if (std::exchange(term_, term) != term || !leads) {
            views_.clear();
            present_ = nullptr;
        }
        if (running_ && running_->has_ended) end_run();
        if (leads) follow_catalog();
        if (running_ && !can_apply(running_->head)) running_->is_wanted = false;
        if (!parts_.own_shard.disk_full()) {
            for (auto& [id, view] : views_)
                check_time(id, view);
            if (!running_) start_next();
        }
        update_watch();
    }

    bool can_apply(const log::Refresh& run) const {
        const auto view = views_.find(run.view);
        return view != views_.end() && run.term == term_ &&
               (run.began >= view->second.state.barrier || run.began == view->second.state.began);
    }

    // ---- The views and their inputs

    void follow_catalog() {
        auto present = context_.catalog.snapshot();
        if (present == present_) return;
        present_ = std::move(present);
        std::map<ObjectId, ScheduledView> before = std::exchange(views_, {});
        if (apply::objects_of(*present_->objects, *apply::find_catalog_kind(apply::refresh_kind_name)).empty()) return;
        std::uint32_t plain_views = 0;
        for (const auto& [name, view] :
             apply::objects_of(*present_->objects, *apply::find_catalog_kind(apply::plain_view_kind_name)))
            plain_views =
                crc32c(plain_views, concat(name, view->updated_at_ms, view->body[apply::PlainViewMember::revision]));
        std::vector<apply::ViewPtr> flows = present_->flows_in_order();
        std::ranges::reverse(flows);
        const auto track = [&](ObjectId id, const std::string& statement) {
            if (!present_->objects->contains(apply::RefreshState::name_of(id))) return;
            ScheduledView& view = before[id];
            view.state = apply::RefreshState::of(*present_->objects, id);
            if (view.statement != statement && !take_definition(view, statement)) return;
            find_inputs(view, flows, plain_views);
            views_.insert(before.extract(id));
        };
        for (const apply::ViewPtr& flow : flows) {
            track(flow->id, flow->statement);
            if (!flow->replacement.is_null()) track(flow->replacement, flow->replacement_statement);
        }
    }

    static bool take_definition(ScheduledView& view, const std::string& statement) {
        Result<sql::CreateView> stored = sql::stored_view(statement);
        if (!stored) return false;
        view.statement = statement;
        view.stored = std::move(stored).value();
        view.next_ms = view.state.ran_at_ms + view.stored.refresh.every_ms;
        view.watch = nullptr;
        return true;
    }

    // In `flows`, each flow comes before its sources.
    void find_inputs(ScheduledView& view, const std::vector<apply::ViewPtr>& flows, std::uint32_t plain_views) const {
        const catalog::HealthReport::Ptr health = context_.catalog.health();
        std::string circumstances = concat(plain_views);
        view.inputs = view.input_views = {};
        view.reads_a_build = false;
        catalog::Fault inherited;
        catalog::unpack_health(view.state.inherited.health, inherited);
        view.has_repaired_inputs = view.state.failure.empty() && fails_queries(inherited);
        for (const sql::Printed& note : sql::notes_in(view.stored, sql::printed_input)) {
            const record::StreamPtr input = present_->source(note.written);
            if (input == nullptr) continue;
            view.inputs.insert(input->id);
            if (input->is_table()) view.input_views.insert(input->id);
            append_all(circumstances, ' ', input->id.packed(), ' ', input->version,
                       enum_name(health->worst_of(input->name).health));
            if (std::ranges::any_of(health->faults_of(input->name), fails_queries)) view.has_repaired_inputs = false;
            const apply::ViewPtr flow = present_->flow(input->name);
            view.reads_a_build = view.reads_a_build || (flow != nullptr && flow->state.is_building());
        }
        view.upstream = view.inputs;
        for (const apply::ViewPtr& flow : flows)
            if (view.upstream.contains(flow->id)) view.upstream.insert(flow->sources.begin(), flow->sources.end());
        if (std::exchange(view.circumstances, circumstances) != circumstances) view.watch = nullptr;
    }

    void update_watch() {
        std::vector<std::shared_ptr<InputWatch>> all;
        for (const auto& [id, view] : views_)
            if (view.watch) all.push_back(view.watch);
        if (std::exchange(watched_, all) == all) return;
        log::Watch watch;
        for (const auto& [id, view] : views_)
            if (view.watch) watch.views.insert(view.input_views.begin(), view.input_views.end());
        if (!all.empty())
            watch.told = [all](log::Changes&& changes) {
                for (const auto& one : all)
                    one->tell(changes);
            };
        parts_.watch(std::move(watch));
    }

    // ---- What is due

    log::Refresh entry_for(ObjectId id, const ScheduledView& view, log::Refresh::Step what) const {
        return {id, what, term_, parts_.own_shard.visible(), crc32c(0, view.statement)};
    }

    void check_time(ObjectId id, ScheduledView& view) {
        const std::int64_t every_ms = view.stored.refresh.every_ms, grace_ms = std::max(every_ms, refresh_grace_ms_min);
        if (view.watch && view.watch->has_changed) view.watch = nullptr;
        if (now_ms_ < std::max(view.started_ms, view.state.ran_at_ms))  // the clock was set back
            view.next_ms = std::min(view.next_ms, now_ms_ + every_ms);
        const bool is_time = now_ms_ >= view.next_ms || view.has_repaired_inputs;
        // A restored copy on hold keeps its rows, unless a statement asks for a run.
        if (view.state.is_asked() || (!view.watch && is_time && !apply::is_held(*present_->objects)))
            view.due_ms = std::min(view.due_ms, now_ms_);
        if (view.state.behind_since_ms != 0 || now_ms_ - grace_ms <= std::max(view.due_ms, view.told_late_ms)) return;
        view.told_late_ms = now_ms_;
        log::Refresh late = entry_for(id, view, log::Refresh::Step::late);
        late.began = present_->index;  // so a result that this step has not seen makes it outdated
        late.time_ms = view.due_ms + grace_ms;
        (void)context_.catalog.home().propose({log::encode_section(late), [](LogIndex, const Status&) {}});
    }

    bool must_wait(const ScheduledView& view) const {
        // Queries find deleted events and dead letters until their segments are rewritten.
        const auto shows_deleted = [this](ObjectId input) {
            const apply::LastRemoval last = parts_.own_shard.last_removal(input);
            return last.is_waiting || last.has_waiting_letters;
        };
        // An input that is due runs first, but only once. Otherwise one that is always due would starve its readers.
        const auto goes_first = [&](ObjectId input) {
            const auto other = views_.find(input);
            return other != views_.end() && other->second.due_ms != not_due_ms &&
                   other->second.started_ms < view.due_ms;
        };
        const auto awaits_result = [this](ObjectId input) {
            const auto other = views_.find(input);
            if (other == views_.end()) return false;
            const apply::RefreshState& state = other->second.state;
            return state.is_erasing() || (!state.has_result() && state.failure.empty());
        };
        return view.reads_a_build || std::ranges::any_of(view.inputs, shows_deleted) ||
               std::ranges::any_of(view.upstream, goes_first) || std::ranges::any_of(view.upstream, awaits_result);
    }

    // Returns why the view cannot run, or else "". If it read a view without a result, its own would lack rows.
    std::string missing_input(const ScheduledView& view) const {
        for (const ObjectId input : view.upstream)
            if (const auto other = views_.find(input); other != views_.end() && !other->second.state.has_result())
                return concat("it depends on ", other->second.stored.name, ", which has no result. Refresh that first");
        return {};
    }

    // ---- Runs

    void start_next() {
        const LogIndex began = parts_.own_shard.visible();  // first, so that a DELETE either waits or refuses the run
        auto next = views_.end();
        for (auto at = views_.begin(); at != views_.end(); ++at)
            if (at->second.due_ms < (next == views_.end() ? not_due_ms : next->second.due_ms) && !must_wait(at->second))
                next = at;
        if (next == views_.end()) return;
        ScheduledView& view = next->second;
        if (began < std::max(view.state.barrier, view.state.asked)) return wake();
        view.started_ms = now_ms_;
        view.watch = std::make_shared<InputWatch>();
        view.watch->inputs = view.inputs;
        running_ = std::make_shared<RunningRefresh>();
        running_->head = entry_for(next->first, view, log::Refresh::Step::result);
        running_->head.began = began;
        running_->head.failure = missing_input(view);
        running_->head.time_ms = now_ms_;
        running_->is_last_try = !view.state.is_erasing() || view.failed_tries + 1 >= erasing_tries;
        runner_.post([this, job = running_, stored = view.stored, watch = view.watch] {
            if (!watch->has_begun.wait_for(1, std::chrono::seconds(1))) watch->has_changed = true;
            run(*job, stored);
            job->has_ended = true;
            wake();
        });
    }

    // On the thread of runs.
    void run(RunningRefresh& job, const sql::CreateView& stored) {
        const auto is_wanted = [&] { return job.is_wanted && !is_stopping_; };
        log::Refresh entry = job.head;
        job.is_volatile = !entry.failure.empty() || run_refresh(context_, parts_.worker, stored, entry, is_wanted);
        seconds_.add(static_cast<double>(entry.duration_ms) / 1000);
        const bool has_failed = job.has_failed = !entry.failure.empty();
        if (has_failed) job.rest_ms = failed_run_rest * entry.duration_ms;
        // Apply would refuse it too, but the log would have the erased values again.
        const auto state = apply::RefreshState::of(*context_.catalog.snapshot()->objects, entry.view);
        job.is_applied = is_wanted() && entry.began >= state.barrier && (!has_failed || job.is_last_try) &&
                         log_refresh(context_, std::move(entry), is_wanted);
        (!job.is_applied ? discarded_ : has_failed ? failed_ : ok_).add();
        // The error may quote data, so the server's log does not get it.
        if (job.is_applied && has_failed && state.failure.empty())
            obs::log(obs::Level::warning, "view_refresh_failed", {{"view", stored.name}, {"try", "SHOW HEALTH"}});
    }

    void end_run() {
        const std::shared_ptr<RunningRefresh> job = std::exchange(running_, nullptr);
        const auto found = views_.find(job->head.view);
        if (found == views_.end()) return;
        ScheduledView& view = found->second;
        if (!job->is_applied || job->is_volatile) view.watch = nullptr;
        view.failed_tries = job->has_failed && !job->is_applied && job->is_wanted ? view.failed_tries + 1 : 0;
        if (!job->is_applied) return;
        view.due_ms = not_due_ms;
        view.next_ms = view.started_ms + std::max(view.stored.refresh.every_ms, job->rest_ms);
    }

    const Parts parts_;
    const Context& context_;
    const obs::Counter ok_, failed_, discarded_, seconds_;
    std::atomic<bool> is_stopping_ = false;
    std::atomic<std::uint64_t> rings_ = 0;
    os::Progress bell_;
    Term term_;
    std::int64_t now_ms_ = 0;
    std::shared_ptr<const catalog::CatalogSnapshot> present_;
    std::map<ObjectId, ScheduledView> views_;
    std::vector<std::shared_ptr<InputWatch>> watched_;
    std::shared_ptr<RunningRefresh> running_;
    os::TaskPool runner_{"weir-refreshing", {.starts_on_demand = true}};
    std::jthread thread_;
};

Refresher::Refresher(Parts parts) : schedule_(std::make_unique<Schedule>(std::move(parts))) {}

Refresher::~Refresher() {
    stop();
}

void Refresher::wake() {
    schedule_->wake();
}

void Refresher::stop() {
    schedule_->stop();
}

}  // namespace weir::statement
