// The one loop of all sinks: positions, batches, refused rows. Targets only write what they are given.
#include "base/limits.h"
#include "connect/worker/readers.h"

#include <algorithm>
#include <array>
#include <functional>
#include <optional>
#include <span>
#include <utility>

namespace weir::connect {
namespace {

using target::Position;

constexpr std::int64_t idle_wait_ms = 250;

class SinkRun {
  public:
    explicit SinkRun(Job& job)
        : job_(job),
          progress_(job.progress),
          traits_(target::traits_of(job.connection.kind, job.definition.file_format())) {}

    Error run() {
        if (!job_.definition.is_keyed) {
            reader_ = TRY(open_stream_reader(job_, traits_));
            TRY(begin());
            return copy_in_order();
        }
        std::unique_ptr<ViewReader> opened = TRY(open_view_reader(job_, traits_));
        ViewReader& view = *opened;
        reader_ = std::move(opened);
        TRY(begin());
        return traits_.collects_files ? copy_in_order() : follow(view);
    }

  private:
    Status begin() {
        // The start is fixed before the target is asked. If that is down for longer than RETAIN, the loss is noticed.
        if (!progress_.start) {
            progress_.start = progress_.position = TRY(reader_->start());
            TRY(job_.save_progress());
        }
        const Definition& definition = job_.definition;
        sink_ = {
            .connection = job_.connection,
            .target = definition.said.target,
            .format = definition.file_format(),
            .relation = reader_->relation(),
            .name = definition.said.name,
            .id = definition.id,
            .epoch = definition.epoch,
            .origin = ObjectId::from_packed(definition.relation_id).file_text() + '-' + std::to_string(definition.log),
            .log = definition.log,
            .run = job_.run};
        target_ = target::make_target(sink_);
        const std::optional<Position> stored = TRY(target_->begin());
        if (traits_.stores_position) progress_.position = stored.value_or(*progress_.start);
        position_ = progress_.position;
        return {};
    }

    // Streams, and final windows.
    Error copy_in_order() {
        TRY(reader_->seek(position_));
        while (true) {
            // A range that an earlier run has logged is repeated exactly.
            const std::int64_t repeated = progress_.until - position_.passed;
            const std::size_t rows_max =
                repeated > 0 ? std::min(static_cast<std::size_t>(repeated), traits_.rows_max) : traits_.rows_max;
            const bool is_one_message = repeated > 0 && !traits_.collects_files;
            TRY(reader_->read(rows_max, is_one_message ? SIZE_MAX : traits_.bytes_max, rows_));
            if (position_ == progress_.position) {
                began_ms_ = job_.clock.monotonic_us() / 1000;
                arrived_ms_ = rows_.arrived_ms;
            }
            if (!rows_.rows.empty() && !traits_.collects_files)
                TRY(log_range(position_.passed + std::ssize(rows_.rows)));
            TRY(write());
            const bool is_collecting = traits_.collects_files && position_ != progress_.position;
            if (is_collecting && is_commit_due()) {
                TRY(log_range(position_.passed));
                TRY(target_->commit(range_id(progress_.position.passed, position_.passed), position_));
                TRY(settle());
            } else if (!is_collecting) {
                TRY(settle());
            }
            if (rows_.is_last)
                TRY(job_.wait(std::min(idle_wait_ms, is_collecting ? job_.definition.said.every_ms : idle_wait_ms)));
        }
    }

    bool is_commit_due() const {
        if (progress_.until > progress_.position.passed) return position_.passed >= progress_.until;
        const std::int64_t every_ms = job_.definition.said.every_ms;
        return target_->is_full() || job_.clock.monotonic_us() / 1000 - began_ms_ >= every_ms ||
               (rows_.is_last && job_.clock.wall_ms() - arrived_ms_ >= every_ms);
    }

    Status log_range(std::int64_t until) {
        if (!traits_.repeats_ranges) return {};
        progress_.until = until;
        return job_.save_progress();
    }

    std::string range_id(std::int64_t from, std::int64_t until) const {
        return sink_.origin + '-' + sink_.epoch + '-' + std::to_string(from) + '-' + std::to_string(until);
    }

    // The target has everything up to position_.
    Status settle() {
        progress_.position = position_;
        job_.mark_healthy();
        TRY(target_->maintain());
        return job_.report();
    }

    // Views and tables. The feed of changed keys begins with this run, and can have gaps, so each of those begins a
    // pass.
    Error follow(ViewReader& view) {
        for (std::uint64_t pass = 1;; pass++) {
            pass_ = std::to_string(job_.run) + '-' + std::to_string(pass);
            is_snapshot_ = true;
            TRY(view.seek(progress_.start.value_or(Position())));
            do {
                TRY(view.read(traits_.rows_max, traits_.bytes_max, rows_));
                TRY(write());
                if (!rows_.rows.empty()) TRY(settle());
            } while (!rows_.is_last);
            TRY(target_->sweep(pass_, TRY(view.kept_before_ms())));
            is_snapshot_ = false;
            for (Message changed; changed.kind != Message::Kind::gap; changed = TRY(job_.wait(idle_wait_ms))) {
                std::vector<std::string>& keys = changed.texts;
                std::ranges::sort(keys, std::greater());  // they are taken from the back
                keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
                do {
                    if (!keys.empty()) {
                        TRY(view.read_changed(keys, traits_.rows_max, traits_.bytes_max, rows_));
                        TRY(write());
                    }
                    progress_.lag = std::ssize(keys);
                    TRY(settle());
                } while (!keys.empty());
            }
        }
    }

    // Writes rows_. If the target refuses them, each half is tried, down to the rows that are at fault.
    Status write() {
        std::vector<std::pair<std::size_t, std::size_t>> ranges;
        if (!rows_.rows.empty()) ranges.emplace_back(0, rows_.rows.size());
        while (!ranges.empty()) {
            const auto [first, end] = ranges.back();
            ranges.pop_back();
            target::Batch batch = batch_of(first, end);
            const Status written = target_->write(batch);
            if (!written) {
                const Errc code = written.error().code;
                if (code != Errc::invalid_argument && code != Errc::too_large) return written.error();
                if (const std::size_t middle = (first + end) / 2; middle > first) {
                    ranges.insert(ranges.end(), {{middle, end}, {first, middle}});
                    continue;
                }
                const target::Row& row = batch.rows.front();
                TRY(job_.refuse({0, job_.definition.is_keyed ? -1 : row.partition, row.offset,
                                 std::string(row.key.value_or("")), written.error().detail}));
                batch.rows = {};
                batch.after.written--;
                batch.after.refused++;
                TRY(target_->write(batch));
            }
            position_ = batch.after;
        }
        return {};
    }

    target::Batch batch_of(std::size_t first, std::size_t end) {
        target::Batch batch{
            std::span(rows_.rows).subspan(first, end - first), "", position_, pass_, is_snapshot_, rows_.index};
        batch.after.written += std::ssize(batch.rows);
        if (!pass_.empty()) {
            batch.id = sink_.origin + '-' + sink_.epoch + '-' + pass_ + '-' + std::to_string(++messages_);
            return batch;
        }
        batch.after.passed += std::ssize(batch.rows);
        batch.after.cursor = reader_->cursor_after(end - 1);
        batch.id = range_id(position_.passed, batch.after.passed);
        return batch;
    }

    Job& job_;
    Progress& progress_;
    const target::Traits traits_;
    std::unique_ptr<RowReader> reader_;
    target::Sink sink_;
    std::unique_ptr<target::Target> target_;
    Rows rows_;
    Position position_;                           // after the rows that the target was given
    std::int64_t began_ms_ = 0, arrived_ms_ = 0;  // of the first row that waits for a commit: when read, when stored
    std::string pass_;                            // "": rows are not keyed
    bool is_snapshot_ = false;
    std::uint64_t messages_ = 0;
};

}  // namespace

std::string_view Rows::keep(std::string_view text) {
    if (blocks_.empty() || blocks_.back().size() + text.size() > blocks_.back().capacity())
        blocks_.emplace_back().reserve(std::max(text.size(), 256 * limits::kib));
    std::string& block = blocks_.back().append(text);
    return std::string_view(block).substr(block.size() - text.size());
}

void Rows::point_rows_at_cells() {
    for (std::size_t row = 0; row < rows.size(); row++)
        rows[row].values = cells.data() + row * (cells.size() / rows.size());
}

void Rows::clear() {
    rows.clear();
    cells.clear();
    bytes = 0;
    is_last = false;
    if (blocks_.empty()) return;
    blocks_.resize(1);
    blocks_.front().clear();
}

target::Column column_of(const Job& job, const std::string& name, std::string_view sql_type) {
    using enum target::Type;
    constexpr auto types = std::to_array<std::pair<std::string_view, target::Type>>({{"INTEGER", integer},
                                                                                     {"REAL", real},
                                                                                     {"BOOLEAN", boolean},
                                                                                     {"TIMESTAMP", timestamp},
                                                                                     {"JSON", json},
                                                                                     {"BLOB", blob}});
    const auto known = std::ranges::find(types, sql_type, [](const auto& one) { return one.first; });
    return {name, known == types.end() ? text : known->second, std::ranges::count(job.definition.columns, name) == 0};
}

Error run_sink(Job& job) {
    return SinkRun(job).run();
}

}  // namespace weir::connect
