// Files of Parquet, NDJSON or whole records in folders: TARGET/day=2026-01-31/ID.parquet. The id names a range of rows
// that was logged first, so a retry, or a run that wakes up late, only writes the same files again. range_names.h
// describes the names, and partition_folders.h the folders.
#include "adapters/file_store.h"
#include "adapters/files/data_file.h"
#include "adapters/partition_folders.h"
#include "adapters/record_lines.h"
#include "adapters/sinks/sinks.h"
#include "base/encodings.h"
#include "base/wire.h"
#include "os/clock.h"
#include "record/fingerprint.h"
#include "record/time.h"
#include "record/zstd_frame.h"

#include <algorithm>
#include <map>
#include <utility>

namespace weir::adapters {
namespace {

class FilesTarget final : public Target {
  public:
    explicit FilesTarget(const Sink& sink)
        : sink_(sink), store_(file_store(sink.connection, sink.on_retry)), files_(sink, fields_of(sink)) {}

    Result<std::optional<Position>> begin() override {
        TRY(files_.check_folder_columns());
        if (!sink_.has_begun && sink_.created_in >= since::sink_folders) TRY(check_layout());
        return std::optional<Position>();
    }

    Status write(const Batch& batch) override { return files_.add(batch.rows); }
    std::size_t held_bytes() const override { return files_.held_bytes(); }
    bool is_full() const override { return files_.is_full(); }
    CountsByColumn take_misfits() override { return files_.take_misfits(); }

    Status commit(const std::string& id, const Position& /*after*/) override {
        const bool has_values =
            std::ranges::count(sink_.folders, record::FolderKind::column, &record::FolderLevel::kind) > 0;
        for (DataFile& file : files_.take()) {
            // A file system that ignores the case of letters has one folder for two values, so their files must differ.
            const std::string mark =
                has_values ? '.' + to_hex(bytes_of(le64(record::fingerprint({}, file.folder).hi))) : "";
            TRY(store_->put(
                concat(sink_.target, '/', file.folder, '/', id, mark, extension_of(sink_.format, sink_.is_lossless)),
                std::move(file.bytes)));
        }
        return {};
    }

  private:
    // An earlier sink may have left files in other folders, and readers cannot mix two layouts. The first file decides.
    Status check_layout() const {
        constexpr int listed_files_max = 1'000;
        const std::string prefix = sink_.target + '/';
        std::string found;
        int count = 0;
        const auto look_at = [&](const StoredFile& file) -> Status {
            if (file.path.ends_with(extension_of(sink_.format, sink_.is_lossless)))
                found = folder_layout_of_file(std::string_view(file.path).substr(prefix.size()));
            if (found.empty() && ++count < listed_files_max) return {};
            return Error{Errc::already_exists, "the listing has shown enough"};
        };
        Status listed = file_store(sink_.connection)->list(prefix, look_at);
        // A sink without PARTITION BY also works with a key that may not list.
        if (!listed && listed.error().code != Errc::already_exists && !sink_.folders.empty()) return listed;
        const std::string own = folder_layout(folder_keys(sink_.folders, sink_.first_columns, sink_.created_in));
        if (found.empty() || found == own) return {};
        return make_error(Errc::unsupported, store_->uri(prefix), " has files in the folders ", found,
                          ", and readers cannot mix them with ", own,
                          ". Create the sink with another target, or move those files away and use RESUME SINK ",
                          sink_.name);
    }

    const Sink& sink_;
    const std::unique_ptr<FileStore> store_;
    DataFiles files_;
};

// A source reads files in the order of their paths, and a tombstone must follow the record that it deletes. So the
// folder is the day of the arrival, and a name begins with the position, which rises through all sinks of a stream.
// A lossless sink compresses its lines as they arrive, so that large files fit in its memory. Such a file is a sequence
// of zstd frames.
class RecordsTarget final : public Target {
  public:
    explicit RecordsTarget(const Sink& sink) : sink_(sink), store_(file_store(sink.connection, sink.on_retry)) {}

    Status write(const Batch& batch) override {
        for (const Row& row : batch.rows) {
            std::string& lines = days_[row.arrived_ms / day_ms][row.partition].lines;
            const std::size_t before = lines.size();
            TRY(append_record_line(lines, row));
            line_bytes_ += lines.size() - before;
        }
        if (sink_.is_lossless && line_bytes_ >= uncompressed_bytes_max) compress();
        return {};
    }
    std::size_t held_bytes() const override { return line_bytes_ + frame_bytes_; }
    bool is_full() const override { return held_bytes() >= file_bytes_max; }

    Status commit(const std::string& id, const Position& after) override {
        const std::string passed = std::to_string(after.passed);
        const std::string name = concat(std::string(position_digits - passed.size(), '0'), passed, '-', id,
                                        extension_of(sink_.format, sink_.is_lossless));
        if (sink_.is_lossless) compress();
        line_bytes_ = frame_bytes_ = 0;
        for (auto& [day, partitions] : std::exchange(days_, {})) {
            std::string file;
            for (auto& [partition, part] : partitions)
                file += std::exchange(sink_.is_lossless ? part.frames : part.lines, {});
            const std::string folder = "/day=" + record::format_rfc3339(day * day_ms).substr(0, 10);
            TRY(store_->put(concat(sink_.target, folder, '/', name), std::move(file)));
        }
        return {};
    }

  private:
    static constexpr std::int64_t day_ms = 86'400'000;
    static constexpr std::size_t file_bytes_max = 128'000'000, position_digits = 20;
    static constexpr std::size_t uncompressed_bytes_max = 4'000'000;

    struct Part {
        std::string frames, lines;
    };

    void compress() {
        for (auto& [day, partitions] : days_) {
            for (auto& [partition, part] : partitions) {
                if (part.lines.empty()) continue;
                std::string frame;
                record::append_zstd_frame(std::exchange(part.lines, {}), frame, true);
                part.frames += frame;
                frame_bytes_ += frame.size();
            }
        }
        line_bytes_ = 0;
    }

    const Sink& sink_;
    const std::unique_ptr<FileStore> store_;
    // By day and partition, because a source needs one log entry for each run of a partition.
    std::map<std::int64_t, std::map<std::int32_t, Part>> days_;
    std::size_t line_bytes_ = 0, frame_bytes_ = 0;
};

}  // namespace

std::unique_ptr<Target> files_target(const Sink& sink) {
    if (sink.format == FileFormat::records) return std::make_unique<RecordsTarget>(sink);
    return std::make_unique<FilesTarget>(sink);
}

Result<std::string> test_files(const connection::Connection& connection) {
    const auto store = file_store(connection);
    const std::string name = concat(".weir-test-", os::random_u64());
    TRY(store->list(name, [](const StoredFile&) { return Status(); }));
    if (const Status written = store->put(name, "test"); !written)
        return "files can be listed, but not written, so only sources work (" + written.error().detail + ')';
    const Status again = store->put(name, "test", FileStore::Put::if_absent);
    const Status removed = store->remove(name);
    std::string found = removed ? "files can be listed, written and removed"
                                : "files can be listed and written, but not removed, which Iceberg needs (" +
                                      removed.error().detail + ')';
    if (again) return found + "; Iceberg is not safe here, because the server ignores If-None-Match";
    if (again.error().code == Errc::already_exists) return found;
    return concat(found, "; Iceberg is not safe here, because ",
                  connection.kind == connection::Kind::s3 ? "the server refuses If-None-Match" : "links cannot be made",
                  " (", again.error().detail, ')');
}

}  // namespace weir::adapters
