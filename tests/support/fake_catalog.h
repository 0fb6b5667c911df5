// Stand-ins for what a door and its intake talk to: a clock, a shard and a catalog.
#pragma once

#include "base/clock.h"
#include "catalog/catalog.h"
#include "sql/stream_statements.h"
#include "sql/view_statements.h"
#include "support/gate.h"

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

namespace weir::test {

class FakeClock : public Clock {
  public:
    std::atomic<std::int64_t> us{1'000'000};
    std::int64_t wall_ms() override { return 1'700'000'000'000 + us.load() / 1000; }
    std::int64_t monotonic_us() override { return us.load(); }
    void advance_s(std::int64_t s) { us += s * 1'000'000; }
};

// Answers every request at once, on the caller's thread, unless told to hold it.
class FakeShard : public shard::Handle {
  public:
    ShardId id() const override { return ShardId(0); }
    bool take(replica::IngestRequest&& request) override {
        last_hold_ms = request.hold_ms;
        if (full.load()) return false;
        std::function<void(replica::IngestOutcome &&)> done;
        replica::IngestOutcome outcome;
        {
            std::lock_guard lock(mutex_);
            bodies.push_back(request.body);
            outcome = answer(request);
            if (hold) {
                held_.emplace_back(std::move(request), std::move(outcome));
                return true;
            }
        }
        request.done(std::move(outcome));
        return true;
    }
    // Lets go of what was held.
    void release() {
        std::vector<std::pair<replica::IngestRequest, replica::IngestOutcome>> out;
        {
            std::lock_guard lock(mutex_);
            out.swap(held_);
        }
        for (auto& [request, outcome] : out)
            request.done(std::move(outcome));
    }
    std::size_t held() const {
        std::lock_guard lock(mutex_);
        return held_.size();
    }
    bool propose(shard::Control&&) override { return false; }
    std::int64_t append_clock_ms() const override {
        ++decoded;
        while (decoding_held.load())
            std::this_thread::yield();
        return 1'700'000'000'000;
    }
    record::FingerprintKey fingerprint_key() const override { return {42}; }
    std::size_t backlog_bytes() const override { return backlog.load(); }
    bool knows_read_index() const override { return is_current.load(); }
    bool ready() const override { return is_ready.load(); }
    bool disk_full() const override { return is_disk_full.load(); }
    LogIndex committed() const override { return LogIndex(committed_index.load()); }
    LogIndex visible() const override { return LogIndex(visible_index.load()); }
    bool wait_visible(LogIndex index, std::chrono::milliseconds timeout) override {
        waited_ms += timeout.count();
        waiting.pass();
        return visible() >= index;
    }
    std::string data_dir() const override { return dir; }
    void watch(log::Watch&& watch) override {
        if (watch.told && before_watch) std::exchange(before_watch, nullptr)();
        std::lock_guard lock(mutex_);
        watch_ = std::move(watch);
        if (watch_.told) tell_locked({});
    }
    // A row commit: `index` is visible now, and these changed.
    void commit(std::uint64_t index, log::Changes changes) {
        visible_index = committed_index = index;
        std::lock_guard lock(mutex_);
        if (watch_.told) tell_locked(std::move(changes));
    }
    bool watched() const {
        std::lock_guard lock(mutex_);
        return static_cast<bool>(watch_.told);
    }
    bool watches(ObjectId view) const {
        std::lock_guard lock(mutex_);
        return watch_.views.contains(view);
    }

    // What the next requests get; empty: everything decoded is accepted. Under the lock.
    std::function<replica::IngestOutcome(const replica::IngestRequest&)> reply;
    std::vector<std::string> bodies;
    std::function<void()> before_watch;  // what happens once while the next watch is on its way
    std::atomic<bool> full{false}, hold{false}, is_ready{true}, is_disk_full{false};
    std::atomic<bool> decoding_held{false};  // decoding asks for the clock: that is where it stops
    mutable std::atomic<int> decoded{0};     // and how often it did
    std::atomic<std::uint64_t> committed_index{7}, visible_index{7};
    std::atomic<std::size_t> backlog{0};
    std::atomic<int> last_hold_ms{0};
    std::atomic<bool> is_current{true};
    std::atomic<std::int64_t> waited_ms{0};
    weir::test::Gate waiting;  // a wait for an index stops here
    std::string dir = "/nowhere";

  private:
    void tell_locked(log::Changes changes) {
        changes.watch = watch_.number;
        changes.visible = LogIndex(visible_index.load());
        watch_.told(std::move(changes));
    }
    replica::IngestOutcome answer(const replica::IngestRequest& request) {
        if (reply) return reply(request);
        replica::IngestOutcome o;
        o.accepted = static_cast<std::uint32_t>(request.events->raw.size());
        o.rejected = static_cast<std::uint32_t>(request.events->rejected.size());
        for (const auto& r : request.events->rejected)
            o.errors.push_back({r.index, r.reason, r.message});
        if (o.accepted > 0) o.partitions.push_back({0, 100, o.accepted});
        o.applied_index = LogIndex(17);
        return o;
    }
    mutable std::mutex mutex_;
    std::vector<std::pair<replica::IngestRequest, replica::IngestOutcome>> held_;
    log::Watch watch_;
};

inline record::StreamPtr make_stream(std::string name, std::uint64_t index, bool checked = false) {
    auto stream = std::make_shared<record::Stream>();
    stream->id = {ShardId(0), LogIndex(index)};
    stream->name = std::move(name);
    record::Column id;
    id.name = "event_id";
    id.path = {{"event_id", -1}};
    id.path_text = "$.event_id";
    stream->schema.columns.push_back(id);
    record::Column n;
    n.name = "n";
    n.type = record::ColumnType::integer;
    n.path = {{"n", -1}};
    n.path_text = "$.n";
    if (checked) n.check_sql = "n >= 0";
    stream->schema.columns.push_back(n);
    stream->statement = "CREATE STREAM " + stream->name;
    return stream;
}

class FakeCatalog : public catalog::Catalog {
  public:
    FakeCatalog() { set({make_stream("clicks", 3), make_stream("checked", 4, true)}); }
    void set(const std::vector<record::StreamPtr>& streams, const std::vector<catalog::ViewPtr>& views = {}) {
        auto next = std::make_shared<catalog::CatalogSnapshot>();
        for (auto& s : streams)
            next->streams.put(s->name, s);
        for (auto& v : views)
            next->views.put(v->name, v);
        std::lock_guard lock(mutex_);
        next->format = snapshot_ ? snapshot_->format : format_newest;
        snapshot_ = next;
    }
    std::shared_ptr<const catalog::CatalogSnapshot> snapshot() const override {
        std::lock_guard lock(mutex_);
        return snapshot_;
    }
    shard::Handle& shard_of(const record::Stream&) override { return shard; }
    shard::Handle& home() override { return shard; }
    Result<catalog::Changed> create(const sql::CreateStream& s) override { return change(s.name, s.if_not_exists); }
    Result<catalog::Changed> create(const sql::CreateView& s) override { return change(s.name, s.if_not_exists); }
    Result<catalog::Changed> alter(const sql::AlterStream& s) override {
        if (s.name == "absent") return Error{Errc::not_found, "there is no stream absent"};
        return catalog::Changed{true, {}, LogIndex(24)};
    }
    Result<catalog::Changed> drop(const sql::DropObject& s) override {
        if (s.name == "absent") return Error{Errc::not_found, "there is no stream absent"};
        if (s.name == "needed") return Error{Errc::conflict, "view v reads it"};
        return catalog::Changed{true, {}, LogIndex(22)};
    }
    Result<catalog::Changed> alter(const sql::AlterView&) override { return catalog::Changed{true, {}, LogIndex(25)}; }
    Result<catalog::Changed> rebuild(const sql::RebuildView&) override {
        return catalog::Changed{true, {}, LogIndex(24)};
    }
    Result<catalog::Changed> change_omissions(const sql::ChangeOmissions&) override {
        return catalog::Changed{true, {}, LogIndex(25)};
    }
    Result<catalog::Changed> flush(const sql::FlushView& s) override {
        if (s.name == "absent") return Error{Errc::not_found, "there is no view absent"};
        return catalog::Changed{true, {}, LogIndex(23)};
    }
    Result<catalog::Changed> put_object(const apply::CatalogKind& kind, std::string_view name,
                                        apply::ObjectBody body) override {
        TRY(apply::check_object(kind, name, body, snapshot()->format));
        std::lock_guard lock(mutex_);
        saved.push_back({kind.name, std::string(name), std::move(body)});
        return catalog::Changed{true, {}, LogIndex(25)};
    }
    Result<catalog::Changed> drop_object(const apply::CatalogKind& kind, std::string_view name) override {
        if (name == "absent") return apply::no_object(kind, name);
        return catalog::Changed{true, {}, LogIndex(26)};
    }
    void set_objects(const std::vector<apply::NamedObject>& all) {
        apply::ObjectMap objects;
        for (const apply::NamedObject& object : all)
            objects.put(object);
        std::lock_guard lock(mutex_);
        auto next = std::make_shared<catalog::CatalogSnapshot>(*snapshot_);
        next->objects = std::make_shared<const apply::ObjectMap>(std::move(objects));
        snapshot_ = next;
    }
    Result<record::StreamPtr> ensure_stream(std::string_view name, catalog::Undeclared kind) override {
        last_kind = kind;
        ++ensured;
        if (block.load()) {
            while (block.load())
                std::this_thread::yield();
        }
        if (name == "toomany") return Error{Errc::overloaded, "no"};
        return make_stream(std::string(name), 9);
    }
    FakeShard shard;
    std::vector<log::ObjectPut> saved;  // read when nobody writes
    std::atomic<int> ensured{0};
    std::atomic<catalog::Undeclared> last_kind{catalog::Undeclared::events};
    std::atomic<bool> block{false};

  private:
    static Result<catalog::Changed> change(const std::string& name, bool quietly) {
        if (name == "taken" && quietly) return catalog::Changed{false, {}, {}};
        if (name == "taken") return Error{Errc::already_exists, "stream taken exists"};
        return catalog::Changed{true, {ShardId(0), LogIndex(20)}, LogIndex(21)};
    }
    mutable std::mutex mutex_;
    std::shared_ptr<const catalog::CatalogSnapshot> snapshot_;
};

}  // namespace weir::test
