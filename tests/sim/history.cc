// One history: a client, a node with power cuts, and the checks afterwards.
#include "sim/checks.h"
#include "sim/client.h"
#include "sim/one_node.h"

#include <utility>

namespace weir::sim {
namespace {

class History {
  public:
    explicit History(const HistoryOptions& options)
        : options_(options),
          world_(options.seed, {.sector_survival = options.survival, .name_survival = options.survival}, options.off) {}

    HistoryResult run() {
        restart(true);
        for (int i = 0; i < options_.steps && world_.violation.empty(); i++) {
            auto& prng = world_.prng;
            if (options_.crash_chance > 0 && world_.cut_at == 0 && prng.chance(options_.crash_chance))
                world_.cut_at = world_.real_disk.operations() + prng.below(40) + 1;
            if (options_.crash_chance > 0 && prng.chance(options_.crash_chance / 4)) {
                restart(world_.power_is_cut());  // kill -9: the machine lives on
                continue;
            }
            if (options_.expiry && prng.chance(0.02))
                world_.clock.advance_ms(static_cast<std::int64_t>(prng.below(900)) * 1000);
            if (!node_->step(prng.next())) {
                restart(true);
                continue;
            }
            drive(i);
        }
        if (world_.violation.empty()) finish();
        result_.violation = world_.violation;
        return std::move(result_);
    }

  private:
    // A power cut, or the death of the process alone; then a new life.
    void restart(bool power) {
        while (world_.violation.empty()) {
            // First: what destructors still write must not arrive.
            power ? world_.real_disk.crash() : world_.real_disk.kill_process();
            world_.cut_at = 0;
            node_.reset();
            world_.dead = false;
            result_.crashes++;
            asked_stream_ = asked_view_ = false;
            // Recovery itself may lose its power too.
            world_.cut_at = options_.crash_chance > 0 && world_.prng.chance(0.3)
                                ? world_.real_disk.operations() + world_.prng.below(60) + 1
                                : 0;
            node_ = std::make_unique<Node>(world_);
            const auto opened = node_->open();
            if (opened && !world_.dead) return;
            if (!world_.power_is_cut())
                world_.fail("recovery: " + (opened ? "the process ended" : opened.error().detail));
            power = true;
        }
    }

    // What the catalog and the client do between two steps.
    void drive(int step) {
        auto& prng = world_.prng;
        auto& node = *node_;
        if (!node.ready() || !node.definitions) return;
        if (node.definitions->streams.empty() && node.definitions->loose.empty() && !asked_stream_) {
            asked_stream_ = true;
            node.control(log::CatalogPut{log::ObjectKind::stream, "s", stream_sql(options_.expiry)}, true);
        }
        node.define_loose();
        // The view comes into being over events that are there.
        if (node.stream() && node.definitions->views.empty() && step > options_.steps / 4 && !asked_view_ &&
            prng.chance(0.02)) {
            asked_view_ = true;
            node.control(log::CatalogPut{log::ObjectKind::view, "v", view_sql(options_.seed)}, true);
        }
        client_.sends_large_events = options_.compresses;
        if (options_.compresses && node.applier->format() < Format::v6 && prng.chance(0.005))
            node.control(log::RaiseFormat{Format::v6}, true);
        if (!node.stream() || !prng.chance(0.15)) return;
        client_.send(node, client_.next_request(prng));
    }

    void finish() {
        // Apply only notes where SQLite's log could not be copied: the last step may have gone on without power.
        if (world_.power_is_cut()) restart(true);
        world_.cut_at = 0;
        if (!node_->run_until_quiet() || node_->stream() == nullptr) return;
        // Everything unanswered is sent once more: now each event has an answer.
        for (const auto& line : std::vector<std::string>(client_.unanswered))
            client_.send(*node_, {line});
        if (!node_->run_until_quiet()) return;
        if (!client_.unanswered.empty()) return world_.fail("an event without an answer");
        if (!node_->checkpoint()) return;
        const auto tables = node_->applier->digest();
        if (!tables) return world_.fail(tables.error().detail);
        result_.tables = tables.value();
        result_.views = node_->definitions->views.size();
        if (auto wrong = check(); !wrong.empty()) world_.fail(std::move(wrong));
    }

    std::string check() {
        Model model;
        if (auto wrong = read_entries(world_, options_.expiry, model); !wrong.empty()) return wrong;
        for (const auto& command : world_.log->commands)
            result_.saved_bytes += log::buffer_of_entry(command.second)->saved_bytes;
        result_.stored = model.stored();
        result_.dead_letters = model.dead_letters();
        result_.duplicates = client_.duplicates;
        result_.stored_again = model.stored_again;
        result_.runs_expired = model.runs_expired;
        if (auto wrong = check_client(client_, model); !wrong.empty()) return wrong;
        if (auto wrong = check_files(*node_, result_.tables, model, result_.retained); !wrong.empty()) return wrong;
        if (auto wrong = check_runs(*node_, model); !wrong.empty()) return wrong;
        return check_replica(*node_, options_.seed, result_.tables);
    }

    const HistoryOptions options_;
    World world_;
    Client client_;
    std::unique_ptr<Node> node_;
    bool asked_stream_ = false, asked_view_ = false;
    HistoryResult result_;
};

}  // namespace

HistoryResult run_history(const HistoryOptions& options) {
    return History(options).run();
}

}  // namespace weir::sim
