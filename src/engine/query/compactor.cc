#include "query/compactor.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "base/wire.h"
#include "definitions/definitions.h"
#include "definitions/plain_view.h"
#include "definitions/stored_sql.h"
#include "definitions/tables.h"
#include "log/segment_file.h"
#include "obs/log.h"
#include "os/bell.h"
#include "os/inbox.h"
#include "os/priority.h"
#include "os/task_pool.h"
#include "os/thread.h"
#include "query/catalog_reader.h"
#include "query/scan/column_file.h"
#include "query/storage_use.h"
#include "query/view_db.h"

#include <algorithm>
#include <chrono>
#include <latch>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace weir::query {
namespace {

constexpr std::int64_t compactor_pause_us = 2'000'000;
constexpr std::int64_t revisit_after_us = 60'000'000;  // a stream that has not changed, or that met an error
constexpr int compactor_nice = 10;                     // a tenth of a core that others want too
constexpr std::size_t files_per_visit = 6;             // of a lane; about the events of a segment
// A burst of ingest gets the whole disk, until the work has been behind for burst_us_max. Then it goes on beside it.
constexpr std::uint64_t burst_bytes_per_us = 32;
constexpr std::int64_t burst_us_max = 30'000'000, burst_measured_us = 250'000;
constexpr auto column_file_events = static_cast<std::int64_t>(parquet::group_rows_max);
// A partition is busy if it fills a column file within busy_file_us. Its growth is measured for at least half a pause.
constexpr std::int64_t busy_file_us = 120'000'000, growth_measured_us = compactor_pause_us / 2;
constexpr std::int64_t scan_counts_us = 25LL * 3'600'000'000;  // so that a daily job counts as a reader

std::string differences_path(const std::string& shard_dir) {
    return columns_dir(shard_dir) + "/sizes";  // {stream u64 | difference i64}
}

// A table's changes, or a topic without declared members.
bool is_rarely_scanned(const record::Stream& stream) {
    if (stream.is_table()) return true;
    const record::Schema& schema = stream.schema;
    return schema.keeps_all() && std::ranges::all_of(schema.columns, [](const record::Column& column) {
               return column.source != record::ColumnSource::match && (column.path.empty() || column.has_path({}));
           });
}

// The streams that alerts, dashboards, saved queries and refreshed views read, also through plain views. Any node may
// have to run those at any time.
std::set<ObjectId> streams_with_readers(const apply::Definitions& definitions) {
    std::set<ObjectId> streams;
    for (const apply::ViewPtr& flow : definitions.flows_in_order())
        if (flow->traits().is_recomputed) streams.insert(flow->sources.begin(), flow->sources.end());
    std::vector<sql::BoundSql> texts;
    for (apply::StoredSql& object : apply::StoredSql::all(*definitions.objects)) {
        if (object.kind->name == apply::plain_view_kind_name) continue;
        for (apply::StoredText& text : object.texts)
            texts.push_back(std::move(text.bound));
    }
    for (std::set<std::string> seen; !texts.empty();) {  // ends: a plain view is added only once
        const sql::BoundSql text = std::move(texts.back());
        texts.pop_back();
        for (const sql::BoundSql::Table& table : text.tables) {
            if (!seen.insert(lower_ascii(table.name)).second) continue;
            if (const record::StreamPtr stream = definitions.stream(definitions.declared_name(table.name)))
                streams.insert(stream->id);
            else if (auto view = apply::bound_plain_view(*definitions.objects, table.name))
                texts.push_back(std::move(*view));
        }
    }
    return streams;
}

struct Scanned {
    ObjectId stream;
    bool searches_text = false;
};

class ShardCompactor final : public Compactor {
  public:
    ShardCompactor(CompactorOptions options, os::Disk& disk, Clock& clock)
        : options_(std::move(options)), disk_(disk), clock_(clock) {}
    ~ShardCompactor() override { stop(); }

    void start() override {
        thread_ = os::start_thread("weir-compact", [this] {
            os::lower_thread_priority(compactor_nice);
            for (bool has_more = false; !is_stopping_;) {
                if (!has_more) pause();
                const Result<bool> stepped = step();
                has_more = stepped && stepped.value();
                if (!stepped) report(stepped.error());
            }
        });
    }
    void stop() final {
        is_stopping_ = true;
        bell_.ring();
        if (thread_.joinable()) thread_.join();
    }
    void check_column_files() override { wants_check_ = true; }
    void want_column_files(ObjectId stream, bool searches_text) override {
        (void)scanned_.post(Scanned{stream, searches_text}, sizeof(Scanned));
    }
    const Counters& counters() const override { return counters_; }

    Result<bool> step() override {
        shard_ = options_.shard();
        if (is_stopping_ || !shard_.has_time) return false;
        const std::int64_t now_us = clock_.monotonic_us();
        if (yields_to_burst(now_us)) return false;
        const bool checks = wants_check_.exchange(false), revisits = checks || now_us >= revisit_us_;
        if (revisits) revisit_us_ = now_us + revisit_after_us;
        if (revisits) with_readers_.reset();
        if (revisits || shard_.visible != listed_at_) TRY(list_streams(revisits));
        if (revisits) TRY(measure_overheads());
        std::vector<Scanned> scanned;
        scanned_.drain(scanned);
        for (const Scanned& scan : scanned) {
            const auto at = streams_.find(scan.stream);
            if (at == streams_.end()) continue;
            if (!std::exchange(at->second.scanned_us, now_us)) at->second.is_due = true;
            if (scan.searches_text && !std::exchange(at->second.is_searched, true)) at->second.is_due = true;
        }
        bool has_more = false;
        Status all;
        for (auto& [id, stream] : streams_) {
            stream.wants_check = stream.wants_check || checks;
            if (revisits) stream.has_failed = false;
            if (revisits) stream.damaged.clear();
            // A stream that has gone quiet does not change, but now needs the tails that it did not get.
            const bool lacks_tails = !stream.busy.empty();
            if (stream.has_failed || !(stream.is_due || revisits || can_seal(stream) || lacks_tails)) continue;
            const Status visited = visit(id, stream, now_us);
            // Retention and DROP remove files at any time.
            stream.has_failed =
                !visited && visited.error().code != Errc::not_found && visited.error().code != Errc::cancelled;
            if (stream.has_failed) all = visited;
            if (!visited) stream.is_due = true;
            has_more = has_more || (visited && stream.is_due);
        }
        if (!has_more) caught_up_us_ = now_us;
        TRY(write_differences(revisits));
        TRY(std::move(all));
        return has_more;
    }

  private:
    struct Stream {
        std::string name;
        std::string state;  // changes with its definition and its bounds
        bool is_due = true, has_failed = false, wants_check = false, is_searched = false;
        std::optional<std::int64_t> scanned_us;    // by the last query
        std::map<PartitionNo, std::int64_t> ends;  // as of `ends_us`
        std::int64_t ends_us = 0;
        std::set<PartitionNo> busy;  // the partitions that get no tails for now
        // By partition, the segments below these are sealed: as of `sealed_at`, and in a durable checkpoint.
        std::map<PartitionNo, std::int64_t> sealed, durable;
        LogIndex sealed_at;
        std::map<std::string, std::int64_t> sizes;  // of its files on the disk, by path
        std::int64_t plain_bytes = 0;               // of its segments, as of those sizes
        std::set<std::string> left_plain;           // paths of segments that are not worth compressing
        std::set<std::string> indexed;              // paths of column files that are known to have a word index
        // Column files that cannot be written because a batch is damaged: their partition, and where they would end.
        std::set<std::pair<PartitionNo, std::int64_t>> damaged;
    };
    struct Overhead {
        std::string bounds;  // of its partitions, when it was measured
        std::int64_t bytes = 0;
    };
    // A partition's files are dealt out to its lanes in turn, so that a single partition keeps all threads busy.
    struct Lane {
        std::size_t number = 0, count = 1;
        bool has(std::size_t place) const { return place % count == number; }
        bool has_offset(std::int64_t offset) const {
            return has(static_cast<std::size_t>(offset / column_file_events));
        }
    };
    // One task of a visit, and what it finds: it writes a lane's column files, or compresses one of its segments.
    struct Task {
        const Stream& stream;
        Lane lane;
        std::function<Status(Task&)> work;
        std::string scratch = {};
        std::set<std::pair<PartitionNo, std::int64_t>> damaged = stream.damaged;
        bool is_due = false;
        Status status = {};
        std::map<std::string, std::int64_t> sizes = {};
        std::set<std::string> left_plain = {}, indexed = {};
    };

    // Ends early during a burst, to see when that is over, and once a checkpoint lets segments be compressed.
    void pause() {
        for (std::int64_t left_us = compactor_pause_us; left_us > 0 && !is_stopping_; left_us -= burst_measured_us) {
            bell_.wait_for(std::chrono::microseconds(burst_measured_us));
            shard_ = options_.shard();
            const auto has_work = [this](const auto& listed) { return can_seal(listed.second); };
            if (is_burst_ || std::ranges::any_of(streams_, has_work)) return;
        }
    }

    bool yields_to_burst(std::int64_t now_us) {
        if (now_us - measured_us_ >= burst_measured_us) {
            const auto passed_us = static_cast<std::uint64_t>(now_us - std::exchange(measured_us_, now_us));
            const std::uint64_t bytes = shard_.logged_bytes - std::exchange(logged_bytes_, shard_.logged_bytes);
            is_burst_ = bytes / passed_us >= burst_bytes_per_us;
        }
        return is_burst_ && now_us - caught_up_us_ < burst_us_max;
    }

    void report(const Error& error) {
        if (clock_.monotonic_us() < report_us_) return;
        report_us_ = clock_.monotonic_us() + revisit_after_us;
        obs::log(obs::Level::warning, "compaction_failed", {{"error", error.detail}});
    }

    Status go_on() const { return is_stopping_ ? Status(Error{Errc::cancelled, "the node is stopping"}) : Status(); }
    // Before each file.
    Status may_write() const {
        if (!options_.shard().has_time || TRY(disk_.free_bytes(options_.shard_dir)) < options_.free_bytes_min)
            return Error{Errc::cancelled, "apply is behind, or the disk is nearly full"};
        return go_on();
    }
    bool can_seal(const Stream& stream) const {
        return stream.sealed != stream.durable && stream.sealed_at <= shard_.checkpointed;
    }

    // Those that are large enough to have work. The column files of all others go.
    Status list_streams(bool tidies) {
        if (!reader_) reader_ = TRY(open_view_db(options_.shard_dir));
        constexpr const char* large =
            "SELECT o.id, o.name, o.version || ' ' || sum(e.start_offset) || ' ' || sum(e.end_offset) || ' ' || "
            "sum(e.bytes) FROM main._objects o JOIN main._ends e ON e.stream = o.id WHERE o.kind = 'stream' AND "
            "o.state <> 'building' "
            "GROUP BY o.id HAVING max(e.end_offset - e.start_offset) >= ?1 OR max(e.bytes - e.last_bytes) >= ?2";
        const Row least{store::Value::of(options_.tail_events_min),
                        store::Value::of(static_cast<std::int64_t>(options_.segment_bytes_min))};
        std::map<ObjectId, Stream> listed;
        for (const OwnedRow& row : TRY(in_snapshot(*reader_, [&] { return select_rows(*reader_, large, least); }))) {
            const ObjectId id = id_of(row[0].integer);
            auto known = streams_.extract(id);
            Stream& stream = listed[id] = known ? std::move(known.mapped()) : Stream();
            stream.name = row[1].text;
            stream.is_due = stream.is_due || stream.state != row[2].text;
            stream.state = row[2].text;
        }
        listed_at_ = shard_.visible;
        const bool some_went = !std::exchange(streams_, std::move(listed)).empty();
        if (!tidies && !some_went) return {};
        const auto names = disk_.list(columns_dir(options_.shard_dir));
        if (!names) return {};
        std::set<std::string> kept = {"sizes"};
        for (const auto& [id, stream] : streams_)
            kept.insert(id.file_text());
        for (const std::string& name : names.value())
            if (!kept.contains(name)) TRY(disk_.remove_tree(columns_dir(options_.shard_dir) + "/" + name));
        return {};
    }

    // Of the streams that have sealed segments, whenever they have gained or lost one.
    Status measure_overheads() {
        constexpr const char* sealed =
            "SELECT stream, group_concat(start_offset || ' ' || last_segment) FROM main._ends "
            "GROUP BY stream HAVING max(last_segment > start_offset)";
        std::map<ObjectId, Overhead> next;
        for (const OwnedRow& row : TRY(in_snapshot(*reader_, [&] { return select_rows(*reader_, sealed); }))) {
            TRY(go_on());
            const ObjectId id = id_of(row[0].integer);
            Overhead& one = next[id] = overheads_[id];
            if (std::exchange(one.bounds, row[1].text) != row[1].text)
                one.bytes = file_overhead(apply::stream_dir(options_.shard_dir, id));
        }
        overheads_ = std::move(next);
        return {};
    }

    void find_busy_partitions(Stream& stream, const StreamTableParts& parts, std::int64_t now_us) {
        if (const std::int64_t passed_us = now_us - stream.ends_us;
            stream.ends.empty() || passed_us >= growth_measured_us) {
            const std::int64_t events_min = passed_us / (busy_file_us / column_file_events);
            stream.ends_us = now_us;
            stream.busy.clear();
            for (const PartitionBound& of : parts.partitions) {
                const std::int64_t end = of.bound.end_offset;
                const auto [before, is_new] = stream.ends.try_emplace(of.partition, end);
                if (!is_new && end - std::exchange(before->second, end) >= events_min) stream.busy.insert(of.partition);
            }
        }
        if (stream.scanned_us && now_us - *stream.scanned_us < scan_counts_us) stream.busy.clear();
        if (stream.busy.empty() || !shard_.definitions) return;
        if (!with_readers_) with_readers_ = streams_with_readers(*shard_.definitions);
        if (with_readers_->contains(parts.stream->id)) stream.busy.clear();
    }

    Status visit(ObjectId id, Stream& stream, std::int64_t now_us) {
        StreamTableParts parts;
        std::int64_t plain_bytes = 0;
        CatalogReader catalog(*reader_, disk_, options_.shard_dir, {});
        auto bounds = TRY(in_snapshot(*reader_, [&]() -> Result<std::map<PartitionNo, log::ReadBound>> {
            TRY(catalog.begin());
            parts = TRY(catalog.parts_of_stream(stream.name));
            plain_bytes =
                TRY(select_rows(*reader_, "SELECT sum(bytes) FROM main._ends WHERE stream = ?1", {id_value(id)}))[0][0]
                    .integer;
            return read_bounds(*reader_, id, "TRUE");  // the dead letters too
        }));
        if (parts.stream->id != id) return Error{Errc::not_found, "the stream was dropped"};
        if (can_seal(stream)) stream.durable = stream.sealed;
        if (stream.sealed == stream.durable) {
            for (const auto& [partition, bound] : bounds)
                stream.sealed[partition] = bound.last_segment;
            stream.sealed_at = catalog.applied();
        }
        find_busy_partitions(stream, parts, now_us);
        std::vector<Task> tasks;
        const std::size_t lanes = (options_.threads - 1) / std::max<std::size_t>(parts.partitions.size(), 1) + 1;
        const auto add_tasks = [&](const std::function<Status(Task&)>& work) {
            for (std::size_t lane = 0; lane < lanes; ++lane)
                tasks.push_back({stream, {lane, lanes}, work});
        };
        const std::string columns = columns_dir(options_.shard_dir) + "/" + id.file_text();
        if (parts.is_mostly_gaps()) {
            TRY(disk_.remove_tree(columns));
        } else if (stream.scanned_us || !is_rarely_scanned(*parts.stream) || TRY(disk_.exists(columns))) {
            if (stream.sizes.empty() && was_searched(parts)) stream.is_searched = true;
            for (const PartitionBound& of : parts.partitions)
                add_tasks([&](Task& task) { return update_column_files(task, parts, of); });
        }
        // These come last, because column files are sooner made from a segment that is not compressed yet.
        for (const auto& bound : bounds) {
            add_tasks([&, durable = stream.durable.find(bound.first)](Task& task) {
                const std::string dir = apply::partition_dir(options_.shard_dir, id, bound.first);
                return visit_segments(task, dir, bound.second, durable == stream.durable.end() ? 0 : durable->second);
            });
        }
        TRY(run_all(tasks, stream));
        stream.plain_bytes = plain_bytes;
        return {};
    }

    bool has_word_index(const std::string& dir, const ColumnFileName& name) const {
        const auto file = ColumnFile::open(disk_, dir, name);
        return file && file.value().has_word_index();
    }

    // After a restart, only a word index shows that the stream was searched. The oldest file gets its index first.
    bool was_searched(const StreamTableParts& parts) const {
        return std::ranges::any_of(parts.partitions, [&](const PartitionBound& of) {
            const std::string dir = columns_dir(options_.shard_dir, parts.stream->id, of.partition);
            const std::vector<ColumnFileName> files = list_column_files(disk_, dir);
            return !files.empty() && has_word_index(dir, files.front());
        });
    }

    // Runs the tasks side by side, and gives the stream what they have found.
    Status run_all(std::vector<Task>& tasks, Stream& stream) {
        std::latch open(std::ssize(tasks));
        for (Task& task : tasks) {
            threads_.post([&] {
                task.scratch = concat(columns_dir(options_.shard_dir), "/writing", os::TaskPool::thread_index());
                task.status = task.work(task);
                open.count_down();
            });
        }
        open.wait();
        Status all;
        std::map<std::string, std::int64_t> sizes;
        std::set<std::string> left_plain, indexed;
        for (Task& task : tasks) {
            stream.damaged.merge(task.damaged);
            sizes.merge(task.sizes);
            left_plain.merge(task.left_plain);
            indexed.merge(task.indexed);
            if (!task.status) all = task.status;
        }
        TRY(std::move(all));
        stream.wants_check = false;
        stream.is_due = std::ranges::any_of(tasks, &Task::is_due);
        stream.sizes = std::move(sizes);
        stream.left_plain = std::move(left_plain);
        stream.indexed = std::move(indexed);
        return {};
    }

    Status update_column_files(Task& task, const StreamTableParts& parts, const PartitionBound& of) {
        const std::string dir = columns_dir(options_.shard_dir, parts.stream->id, of.partition);
        std::vector<ColumnFileName> files = list_column_files(disk_, dir);
        std::erase_if(files, [&task](const ColumnFileName& file) { return !task.lane.has_offset(file.from); });
        std::vector<log::SegmentName> rewritten;
        if (!files.empty() && of.bound.start_offset < of.bound.end_offset)
            rewritten = TRY(list_rewritten(parts, of.partition));
        const auto is_stale = [&](const ColumnFileName& file) {
            return file.from < of.bound.start_offset || file.stamp != stamp_of(rewritten, file.from, file.to);
        };
        // First, because what follows waits while the disk is nearly full.
        for (const ColumnFileName& file : files)
            if (is_stale(file)) TRY(disk_.remove(dir + "/" + file.text()));
        std::erase_if(files, is_stale);
        if (task.stream.wants_check) TRY(remove_damaged(dir, files));
        const std::int64_t end = of.bound.end_offset;
        const std::size_t columns = columns_in_name(parts.stream->schema);
        // The bytes of Avro and Protobuf are not the text that a search reads.
        const bool indexes_words = task.stream.is_searched && !parts.stream->schema.registered;
        const auto lacks_index = [&](const ColumnFileName& file) {
            return indexes_words && !task.stream.indexed.contains(dir + "/" + file.text()) &&
                   !has_word_index(dir, file);
        };
        std::vector<ColumnFileName> kept;
        std::size_t written = 0;
        auto next = files.begin();
        std::int64_t at = of.bound.start_offset;
        while (at < end) {
            const std::int64_t boundary = (at / column_file_events + 1) * column_file_events;
            if (!task.lane.has_offset(at)) {
                at = boundary;
                continue;
            }
            const bool is_tail = boundary > end;
            next = std::find_if(next, files.end(), [at](const ColumnFileName& file) { return file.from >= at; });
            const bool serves = next != files.end() && next->from == at && next->to <= end &&
                                next->columns == columns && (is_tail || !next->is_tail) && !lacks_index(*next);
            if (!serves && is_tail && (end - at < options_.tail_events_min || task.stream.busy.contains(of.partition)))
                break;
            if (!serves && task.damaged.contains({of.partition, boundary})) {
                at = boundary;
                continue;
            }
            if (!serves && written++ == files_per_visit) {
                task.is_due = true;
                break;
            }
            Result<ColumnFileName> made = serves ? Result<ColumnFileName>(*next)
                                                 : write_column_file(parts, {of.partition, at, std::min(boundary, end)},
                                                                     is_tail, indexes_words, task.scratch);
            if (!made && made.error().code == Errc::corrupt) {
                task.damaged.emplace(of.partition, boundary);
                report(made.error());
                continue;
            }
            kept.push_back(TRY(std::move(made)));
            if (indexes_words) task.indexed.insert(dir + "/" + kept.back().text());
            at = kept.back().to;
        }
        std::set<std::string> names;
        for (const ColumnFileName& file : kept)
            names.insert(file.text());
        for (const ColumnFileName& file : files) {
            // Outdated files still serve queries until their turn comes.
            if (task.is_due && file.to > at && file.to <= end) names.insert(file.text());
            if (!names.contains(file.text())) TRY(disk_.remove(dir + "/" + file.text()));
        }
        for (const std::string& name : names)
            TRY(note_size(task, dir + "/" + name));
        return {};
    }

    Status remove_damaged(const std::string& dir, std::vector<ColumnFileName>& files) {
        std::vector<ColumnFileName> whole;
        for (const ColumnFileName& name : files) {
            TRY(go_on());
            const auto file = ColumnFile::open(disk_, dir, name);
            if (file && file.value().verify()) {
                whole.push_back(name);
                continue;
            }
            ++counters_.damaged_column_files;
            obs::log(obs::Level::warning, "column_file_damaged",
                     {{"path", dir + "/" + name.text()}, {"what", "it is written again from the log"}});
            TRY(disk_.remove(dir + "/" + name.text()));
        }
        files = std::move(whole);
        return {};
    }

    Result<ColumnFileName> write_column_file(const StreamTableParts& parts, const LogRange& range, bool is_tail,
                                             bool indexes_words, const std::string& scratch) {
        TRY(may_write());
        const std::vector<log::SegmentName> before = TRY(list_rewritten(parts, range.partition));
        const BuiltColumnFile built = TRY(build_column_file(
            parts, range, [this] { return go_on(); }, true, indexes_words));
        const ColumnFileName name{range.from, built.to, columns_in_name(parts.stream->schema), is_tail,
                                  stamp_of(before, range.from, built.to)};
        const std::string path = columns_dir(options_.shard_dir, parts.stream->id, range.partition) + "/" + name.text();
        const auto check_stamp = [&]() -> Status {
            if (stamp_of(TRY(list_rewritten(parts, range.partition)), name.from, name.to) == name.stamp) return {};
            return Error{Errc::cancelled, "a segment was rewritten meanwhile"};
        };
        TRY(check_stamp());
        // A rewrite removes the files that it finds, and one that ends just now may not find this one.
        Status written = replace_unsynced(path, built.bytes, scratch);
        if (written) written = check_stamp();
        if (!written) {
            (void)disk_.remove(scratch);
            (void)disk_.remove(path);
            return written.error();
        }
        ++counters_.column_files;
        return name;
    }

    // What a power cut leaves of it is found by its checksums.
    Status replace_unsynced(const std::string& path, std::string_view bytes, const std::string& scratch) {
        TRY(disk_.make_dirs(os::parent_of(path)));
        (void)disk_.remove(scratch);
        const auto file = TRY(disk_.open(scratch, os::OpenMode::create_new));
        TRY(os::write_with_pauses(*file, 0, std::span(&bytes, 1)));
        return disk_.rename(scratch, path);
    }

    // Notes the sizes of a lane's segments, and compresses at most one of those below the offset `durable`.
    Status visit_segments(Task& task, const std::string& dir, const log::ReadBound& bound, std::int64_t durable) {
        task.sizes[dir] = static_cast<std::int64_t>(bound.last_bytes);  // of the open segment
        if (bound.last_segment <= bound.start_offset) return {};
        const std::vector<log::SegmentName> names = TRY(log::list_segments(disk_, dir));
        bool has_compressed = false;
        for (std::size_t i = 0; i < names.size() && names[i].base_offset < bound.last_segment; ++i) {
            if ((i + 1 < names.size() ? names[i + 1].base_offset : names[i].end_offset) <= bound.start_offset) continue;
            if (!task.lane.has(i)) continue;
            const std::string path = log::segment_path(dir, names[i]);
            const std::string compressed = concat(path, log::compressed_suffix);
            bool is_plain = task.stream.left_plain.contains(path) ||
                            (!task.stream.sizes.contains(compressed) && TRY(disk_.exists(path)));
            if (is_plain && names[i].base_offset < durable) {
                if (task.stream.left_plain.contains(path) || (!has_compressed && !TRY(is_worth_compressing(path)))) {
                    task.left_plain.insert(path);
                } else if (has_compressed) {
                    task.is_due = true;
                } else {
                    TRY(compress(path, task.scratch));
                    has_compressed = true;
                    is_plain = false;
                }
            }
            TRY(note_size(task, is_plain ? path : compressed));
        }
        return {};
    }

    Result<bool> is_worth_compressing(const std::string& path) {
        if (TRY(TRY(disk_.open(path, os::OpenMode::read))->size()) < options_.segment_bytes_min) return false;
        return log::is_worth_compressing(disk_, path);
    }

    Status compress(const std::string& path, const std::string& scratch) {
        TRY(may_write());
        TRY(disk_.make_dirs(columns_dir(options_.shard_dir)));
        (void)disk_.remove(scratch);
        TRY(log::compress_segment(disk_, path, scratch, [&]() -> Status {
            // The scratch file must not keep what a rewrite has removed.
            return TRY(disk_.exists(path)) ? go_on() : make_error(Errc::not_found, path, " is gone");
        }));
        ++counters_.compressed_segments;
        return {};
    }

    // A file changes only when it gets its word index, so a known size is reused until then.
    Status note_size(Task& task, const std::string& path) {
        const auto known = task.stream.sizes.find(path);
        task.sizes[path] =
            known != task.stream.sizes.end() && task.indexed.contains(path) == task.stream.indexed.contains(path)
                ? known->second
                : static_cast<std::int64_t>(TRY(TRY(disk_.open(path, os::OpenMode::read))->size()));
        return {};
    }

    Status write_differences(bool revisits) {
        std::map<ObjectId, std::int64_t> sums;
        for (const auto& [id, overhead] : overheads_)
            sums[id] = overhead.bytes;
        for (const auto& [id, stream] : streams_) {
            std::int64_t& sum = sums[id] -= stream.plain_bytes;
            for (const auto& [path, size] : stream.sizes)
                sum += size;
        }
        std::string bytes;
        for (const auto& [id, sum] : sums) {
            if (sum == 0) continue;
            WireWriter(bytes).u64(id.packed());
            WireWriter(bytes).i64(sum);
        }
        const std::string path = differences_path(options_.shard_dir);
        if (bytes == written_differences_ && (!revisits || TRY(disk_.exists(path)) != bytes.empty())) return {};
        TRY(bytes.empty() ? disk_.remove_tree(path) : replace_unsynced(path, bytes, path + ".new"));
        written_differences_ = std::move(bytes);
        return {};
    }

    const CompactorOptions options_;
    os::Disk& disk_;
    Clock& clock_;
    std::unique_ptr<store::Reader> reader_;
    CompactorOptions::Shard shard_;  // as of the beginning of the step
    std::map<ObjectId, Stream> streams_;
    std::map<ObjectId, Overhead> overheads_;
    std::optional<std::set<ObjectId>> with_readers_;  // found when it is needed, at most once between two revisits
    LogIndex listed_at_;
    std::int64_t revisit_us_ = INT64_MIN;
    std::atomic<std::int64_t> report_us_{INT64_MIN};
    std::int64_t measured_us_ = clock_.monotonic_us();  // when the rate of ingest was last measured
    std::int64_t caught_up_us_ = measured_us_;          // when the last step began that left no work
    bool is_burst_ = false;
    std::uint64_t logged_bytes_ = 0;
    std::string written_differences_;
    Counters counters_;
    std::atomic<bool> wants_check_{false}, is_stopping_{false};
    os::Inbox<Scanned> scanned_{limits::mib};
    os::Bell bell_;
    // They begin with their first task, and inherit the low priority of the thread that posts it.
    os::TaskPool threads_{"weir-compact", {.threads = options_.threads, .starts_on_demand = true}};
    std::jthread thread_;
};

}  // namespace

std::unique_ptr<Compactor> Compactor::make(CompactorOptions options, os::Disk& disk, Clock& clock) {
    return std::make_unique<ShardCompactor>(std::move(options), disk, clock);
}

std::map<ObjectId, std::int64_t> read_stored_differences(os::Disk& disk, const std::string& shard_dir) {
    std::map<ObjectId, std::int64_t> all;
    const auto bytes = os::read_file(disk, differences_path(shard_dir), limits::streams_max * 16);
    if (!bytes) return all;
    for (WireReader in(bytes.value()); in.left() >= 16;) {
        const ObjectId id = ObjectId::from_packed(in.u64());
        all[id] = in.i64();
    }
    return all;
}

}  // namespace weir::query
