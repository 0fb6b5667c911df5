#include "sim/one_node.h"

#include "dedup/run.h"
#include "definitions/tables.h"
#include "record/json.h"
#include "shard/stream_facts.h"
#include "store/expression.h"
#include "support/sim_state_store.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace weir::sim {
namespace {

constexpr record::FingerprintKey ids_key{42};

test::LyingDisk::Lies lies_without(Guard guard) {
    auto flushes_of = [](std::string_view where, std::string_view suffix) -> test::LyingDisk::Lies {
        return [=](test::LyingDisk::Call call, const std::string& path) {
            return call == test::LyingDisk::Call::sync && path.find(where) != std::string::npos &&
                   path.ends_with(suffix);
        };
    };
    switch (guard) {
        case Guard::wal_flush:
            return flushes_of("d/wal/", ".wal");
        case Guard::segment_flush:
            return flushes_of("/streams/", ".log");
        case Guard::journal_flush:
            return flushes_of("/journal/", ".jnl");
        case Guard::run_flush:
            return flushes_of("/dedup/", ".dd");
        case Guard::sqlite_flush:
            return flushes_of("view.db", "-wal");
        case Guard::state_flush:
            return flushes_of("/state", "");
        case Guard::folder_flush:
            return [](test::LyingDisk::Call call, const std::string& path) {
                return call == test::LyingDisk::Call::sync_dir && path.find("/streams") != std::string::npos;
            };
        case Guard::unlink:
            return [](test::LyingDisk::Call call, const std::string& path) {
                return call == test::LyingDisk::Call::remove && path.ends_with(".dd");
            };
        default:
            return {};
    }
}

}  // namespace

World::World(std::uint64_t seed, os::SimDiskOptions options, Guard guard_off, const char* name)
    : prng(seed),
      real_disk(seed * 31 + 7, options),
      disk(real_disk, lies_without(guard_off)),
      vfs(name, disk),
      off(guard_off),
      views_spill(seed % 3 == 0),
      ids_wait(seed % 2 == 0) {
    real_disk.on_operation([this] { return !power_is_cut(); });
}

Status Node::open() {
    log::WalOptions wal_options = small_wal;
    replica::AdmissionOptions admission_options;
    admission_options.dedup_memory = 4 << 20;
    apply::ApplyOptions apply_options;
    apply_options.dir = shard_dir;
    apply_options.wal_dir = wal_dir;
    apply_options.database = {world.vfs.name(), true, 1024};
    apply_options.partition.segment_bytes = 32 * 1024;
    apply_options.partition.index_interval = 1024;
    apply_options.dedup_memory = 4 << 20;
    apply_options.fingerprint_key = ids_key;
    apply_options.checkpoint_every_us = 300'000;
    apply_options.unlink_after_us = 500'000;
    apply_options.run_ids_min = world.ids_wait ? 20 : 1;
    if (world.views_spill) apply_options.checkpoint_dirty_bytes = 200;
    if (world.tune) world.tune(admission_options, wal_options, apply_options);

    auto wal = TRY(log::Wal::open(world.disk, wal_dir, wal_options));
    log::RecoveredShard recovered;
    if (auto it = wal->recovered().find(ShardId(0)); it != wal->recovered().end()) recovered = it->second;
    TRY(world.disk.make_dirs(std::string(shard_dir) + "/state"));
    state = TRY(test::open_sim_state_store(world.disk, std::string(shard_dir) + "/state/data.mdb"));
    admission = std::make_unique<replica::Leadership>(
        admission_options, world.clock,
        replica::Leadership::Outputs{{[this](replica::Proposal&& p) {
                                          if (world.off == Guard::flush_before_answer) {
                                              for (auto& waiter : std::exchange(p.waiters, {}))
                                                  waiter.done(std::move(waiter.outcome));
                                          }
                                          to_raft.push_back(replica::message::Propose{std::move(p)});
                                      },
                                      [this](LogIndex i, replica::Waiter&& w) {
                                          to_raft.push_back(replica::message::WaitOn{i, std::move(w)});
                                      },
                                      [this](const Error& error) { world.on_error("dedup index", error); }},
                                     [this](LogIndex after, std::uint64_t of) {
                                         leadership_id = of;
                                         applier->tell_leader(after);
                                     }});
    replica::RaftLoop::Options raft_options;
    raft_options.seed = world.prng.next();
    if (world.seat) {
        TRY(open_copies());
        raft_options.self = world.seat->address;
        raft_options.keep_bytes = world.seat->keep_bytes;
        raft_options.applied = std::max(TRY(rows_index(apply_options.database)), recovered.start.checkpoint_index);
    }
    raft = TRY(replica::RaftLoop::start(
        std::move(raft_options), world.clock, world.disk, wal_dir, recovered,
        replica::RaftLoop::Outputs{[this](replica::FlushJob&& job) { to_flusher.push_back(std::move(job)); },
                                   [this](log::Committed&& entry) { on_committed(std::move(entry)); },
                                   [this](replica::AdmissionMessage&& m) { to_admission.push_back(std::move(m)); },
                                   world.seat ? world.seat->peers : replica::PeerLinks()}));
    flusher = std::make_unique<replica::Flusher>(
        std::move(wal), world.disk, data_dir, 0, world.clock,
        replica::Flusher::Outputs{[this](ShardId, replica::message::Persisted&& p) { to_raft.push_back(std::move(p)); },
                                  [this](bool full) { to_admission.push_back(replica::message::DiskState{full}); },
                                  [this](ShardId) { applier->want_checkpoint(); }, nullptr,
                                  [this](const Error& error) { world.on_error("write-ahead log", error); }, nullptr,
                                  [this] {
                                      to_raft.push_back(replica::message::DropKept{});
                                      applier->want_checkpoint();
                                  },
                                  [this](bool is_urgent) {
                                      to_raft.push_back(replica::message::DropKept{true, !is_urgent});
                                      applier->want_checkpoint();
                                  }});
    apply_options.last_at_start = raft->last_at_start();
    apply_options.readable_from = raft->readable_from();
    apply_options.may_lead_later = true;
    apply_options.wal_checkpoint = recovered.start.checkpoint_index;
    apply::Applier::Outputs outputs = applier_outputs();
    outputs.clear_log = [this](LogIndex purge, bool is_urgent) { return flusher->clear_log(purge, is_urgent); };
    outputs.stream_altered = [this](apply::StreamFacts&& facts) {
        to_admission.push_back(replica::message::StreamAltered{shard::admission_of(std::move(facts))});
    };
    if (world.changes_ids) outputs.repair_run = [this](apply::RepairJob&& job) { to_repair.push_back(std::move(job)); };
    applier = TRY(apply::Applier::open(apply_options, world.disk, world.clock, *state, std::move(outputs)));
    return {};
}

// What apply::look_at_parts() reads from a real disk.
Result<LogIndex> Node::rows_index(const store::DatabaseOptions& options) {
    const std::string path = std::string(shard_dir) + "/view.db";
    if (!TRY(world.disk.exists(path))) return LogIndex();
    const auto database = TRY(store::Database::open(path, options));
    const auto read = database->prepare("SELECT idx FROM _applied");
    if (!read || !TRY(read.value()->step())) return LogIndex();
    return LogIndex(static_cast<std::uint64_t>(read.value()->column(0).integer));
}

Status Node::open_copies() {
    const auto order_copy = [this](std::uint64_t number, apply::CopyOrder&& order) {
        order.done = [this, number](Result<apply::CopyPoint> point) {
            to_copies.emplace_back(number, std::move(point));
        };
        applier->want_copy(std::move(order));
    };
    copies = std::make_unique<shard::CopyServer>(
        shard::CopyServer::Options{data_dir, ShardId(0)}, world.disk, world.clock,
        shard::CopyServer::Shard{[this] { return raft->committed(); },
                                 [this](LogIndex index) { return raft->members_at(index); }, order_copy});
    return copies->clear();
}

void Node::serve_copies() {
    for (; !to_copies.empty(); to_copies.pop_front())
        copies->laid_out(to_copies.front().first, std::move(to_copies.front().second));
    for (std::uint64_t n = world.prng.below(16); n > 0 && copies->step(); n--) {
    }
}

void Node::see_runs(const std::vector<std::shared_ptr<const dedup::Run>>& runs) {
    if (world.on_runs) world.on_runs(runs);
    // This disk damages nothing that was synced, so there is nothing to be made again.
    for (const auto& run : runs)
        if (run->is_damaged()) world.on_error("dedup index", Error{Errc::corrupt, run->path() + " is damaged"});
}

apply::Applier::Outputs Node::applier_outputs() {
    return {[this](std::shared_ptr<const apply::Definitions> d) { definitions = std::move(d); },
            [this](std::vector<apply::StreamFacts>&& facts) {
                replica::message::Recovered m;
                m.leadership_id = leadership_id;
                m.last_append_ms = applier->last_append_ms();
                m.producers = applier->producers().untracked();
                m.staging = applier->staging();
                for (auto& f : facts) {
                    if (world.off == Guard::ids_above_the_runs) f.recent.clear();
                    see_runs(f.runs);
                    m.streams.push_back(shard::admission_of(std::move(f)));
                }
                to_admission.push_back(std::move(m));
            },
            [this](apply::StreamFacts&& f) {
                to_admission.push_back(replica::message::StreamDefined{shard::admission_of(std::move(f))});
            },
            [this](ObjectId id) { to_admission.push_back(replica::message::StreamDropped{id}); },
            [this](LogIndex i) { to_admission.push_back(replica::message::AppliedUpTo{i}); },
            [this] { to_admission.push_back(replica::message::CheckpointBegan{}); },
            [this](apply::StreamFacts&& f, LogIndex covered) {
                replica::message::RunsAdopted m;
                m.stream = f.stream->id;
                see_runs(f.runs);
                if (world.off != Guard::ids_in_the_runs) m.runs = std::move(f.runs);
                m.covered = covered;
                m.oldest_append_ms = f.oldest_append_ms;
                m.oldest_bucket = f.oldest_bucket;
                m.bytes = f.bytes;
                to_admission.push_back(std::move(m));
            },
            [this](LogIndex i, Term t) {
                to_raft.push_back(replica::message::Checkpointed{i, t});
            },
            [](bool) {},
            [this](apply::CheckpointJob&& job) {
                if (world.off == Guard::state_before_cut)
                    to_raft.push_back(replica::message::Checkpointed{job.applied.index, job.applied.term});
                to_checkpoint.push_back(std::move(job));
            },
            [this](ObjectId id, std::int64_t tick_due_ms, bool keep_log) {
                to_admission.push_back(replica::message::StreamNeeds{id, tick_due_ms, keep_log});
            },
            [this](ObjectId id) { world.seat ? world.seat->view_built(id) : control(log::ViewLive{id}); }};
}

// A committed entry never changes: what was told once is told again after a crash.
void Node::on_committed(log::Committed&& entry) {
    if (world.log->terms.emplace(entry.index.value, entry.term).first->second != entry.term)
        return world.fail("entry " + std::to_string(entry.index.value) + " was committed in two terms");
    if (entry.is_command) {
        std::string bytes;
        if (entry.buffer) {
            for (const auto& piece : entry.buffer->owned)
                bytes += piece;
        } else {
            auto read = log::read_entry(world.disk, wal_dir, entry.place);
            if (!read) return world.on_error("reading a committed entry", read.error());
            bytes = std::move(read).value();
        }
        const auto [at, fresh] = world.log->commands.emplace(entry.index.value, bytes);
        if (!fresh && at->second != bytes)
            return world.fail("entry " + std::to_string(entry.index.value) + " was committed twice, differently");
    }
    to_apply.push_back(std::move(entry));
}

void Node::run_checkpoint_job() {
    auto job = std::move(to_checkpoint.front());
    to_checkpoint.pop_front();
    log::Unsynced late;
    if (world.off == Guard::files_before_state) late = std::exchange(job.unsynced, {});
    auto done = apply::run_checkpoint(world.disk, *state, std::move(job));
    if (!done) return world.on_error("checkpoint", done.error());
    if (const auto synced = late.sync(world.disk); !synced) return world.on_error("late sync", synced.error());
    applier->checkpoint_done(std::move(done).value());
}

// What Guard::checkpoint_before_unlink stands for, done wrong: files go while the last checkpoint still lists them.
void Node::unlink_too_early(const log::Entry& entry) {
    for (const auto& section : entry.sections) {
        const auto* retain = std::get_if<log::Retain>(&section);
        if (retain == nullptr) continue;
        const auto listed = state->get(apply::object_key('s', retain->stream));
        if (!listed || !listed.value()) continue;
        const auto record = apply::StreamRecord::decode(*listed.value());
        if (!record) continue;
        const std::string dir = apply::stream_dir(shard_dir, retain->stream) + "/dedup";
        for (const auto& run : record.value().runs) {
            if (run.bucket <= retain->dedup_bucket) (void)world.disk.remove(dedup::run_path(dir, run.number));
        }
    }
}

bool Node::step(std::uint64_t choice) {
    switch (part_of(choice)) {
        case Part::admission:
            for (std::size_t n = world.prng.below(4) + 1; n > 0 && !to_admission.empty(); n--) {
                admission->on_message(std::move(to_admission.front()));
                to_admission.pop_front();
            }
            (void)admission->step();
            break;
        case Part::raft:
            for (std::size_t n = world.prng.below(4) + 1; n > 0 && !to_raft.empty(); n--) {
                raft->on_message(std::move(to_raft.front()));
                to_raft.pop_front();
            }
            (void)raft->step();
            break;
        case Part::flusher:
            for (; !to_flusher.empty(); to_flusher.pop_front())
                flusher->on_job(std::move(to_flusher.front()));
            (void)flusher->step();
            break;
        case Part::apply:
            for (std::size_t n = world.prng.below(3) + 1; n > 0 && !to_apply.empty() && !world.dead; n--) {
                auto entry = std::move(to_apply.front());
                to_apply.pop_front();
                const LogIndex index = entry.index;
                const bool is_command = entry.is_command;
                if (is_command && entry.place.length > 0 && world.prng.chance(world.queue_full_chance))
                    entry.buffer.reset();
                const auto applied = applier->apply(std::move(entry));
                if (!applied) world.on_error("apply", applied.error());
                if (applier->counters().unplanned_decodes > 0)
                    world.on_error("apply", {Errc::corrupt, "a flow has read a column that its plan does not list"});
                if (applied && world.seat) world.seat->applied();
                if (is_command && world.off == Guard::checkpoint_before_unlink) {
                    const auto decoded = log::decode_entry(world.log->commands.at(index.value));
                    if (decoded) unlink_too_early(decoded.value());
                }
            }
            break;
        case Part::settle: {
            const auto settled = applier->settle(world.prng.chance(world.early_rows_chance));
            if (!settled) world.on_error("settle", settled.error());
            break;
        }
        case Part::checkpoint:
            if (!to_checkpoint.empty() && world.prng.chance(0.5)) run_checkpoint_job();
            if (!to_repair.empty() && !world.dead && world.prng.chance(0.2)) {
                applier->run_repaired(apply::repair_run(world.disk, to_repair.front(), [] { return true; }));
                to_repair.pop_front();
            }
            if (copies && !world.dead) serve_copies();
            break;
    }
    world.clock.mono_us += static_cast<std::int64_t>(world.prng.below(3000));
    world.clock.wall = 1'700'000'000'000 + world.clock.mono_us / 1000;
    return !world.dead;
}

bool Node::quiet() const {
    const bool building = definitions && std::ranges::any_of(definitions->views, [](const auto& view) {
                              return view.value->state.is_building();
                          });
    return !building && to_admission.empty() && to_raft.empty() && to_flusher.empty() && to_apply.empty() && ready() &&
           admission->idle() && applier->applied() == raft->committed() && applier->visible() == applier->applied();
}

bool Node::run_until_quiet(int steps_max) {
    for (int i = 0; i < steps_max; i++) {
        if (!step(static_cast<std::uint64_t>(i))) return false;
        if (i > 50 && quiet()) return true;
    }
    world.fail("the node does not come to rest");
    return false;
}

bool Node::checkpoint() {
    applier->want_checkpoint();
    for (int i = 0; i < 10'000; i++) {
        if (!step(static_cast<std::uint64_t>(i))) return false;
        if (i > 50 && quiet() && to_checkpoint.empty() && applier->checkpoint_is_current()) {
            world.clock.advance_ms(1000);
            return step(4);
        }
    }
    world.fail("a checkpoint does not come to its end");
    return false;
}

record::StreamPtr Node::stream() const {
    return definitions && !definitions->streams.empty() ? definitions->streams.begin()->value : nullptr;
}

void Node::send(const std::string& ndjson, Answer answer, std::string_view to, std::optional<replica::RowsRead> read) {
    auto def = to.empty() ? stream() : definitions->stream(to);
    std::string body = ndjson;
    body.reserve(body.size() + record::JsonDecoder::padding_bytes);
    auto events = std::make_unique<record::DecodedEvents>();
    auto checks = store::compile_checks(def->schema);
    if (!checks) return world.fail("CHECK does not compile: " + checks.error().detail);
    record::JsonDecoder decoder;
    decoder.decode(def->schema, record::BodyShape::ndjson, body, world.clock.wall, ids_key, checks.value().get(),
                   *events);
    replica::IngestRequest request;
    request.stream = def;
    request.body = std::move(body);
    request.events = std::move(events);
    request.content_type = "application/x-ndjson";
    request.rows_read = read;
    request.done = std::move(answer);
    to_admission.push_back(std::move(request));
}

void Node::control(const log::Section& section, bool alone) {
    replica::message::Control c;
    c.section = log::encode_section(section);
    c.applied = [](LogIndex, const Status&) {};
    c.alone = alone;
    to_admission.push_back(std::move(c));
}

void Node::define_loose() {
    if (!definitions || definitions->loose.empty()) return;
    for (const auto& loose : definitions->loose) {
        if (loose.kind == log::ObjectKind::stream)
            control(log::DefineStream{loose.id, 1, loose.name, loose.statement});
        else
            control(log::DefineView{loose.id, stream()->id, loose.name, loose.statement});
    }
    auto without = std::make_shared<apply::Definitions>(*definitions);
    without->loose.clear();
    definitions = without;
}

}  // namespace weir::sim
