// Parquet or NDJSON files in folders by day: TARGET/day=2026-01-31/ID.parquet. The id names a range of rows that was
// logged first, so a retry, or a run that wakes up late, only writes the same files again.
#include "os/clock.h"
#include "target/file_store.h"
#include "target/files/data_file.h"
#include "target/sinks/sinks.h"

#include <utility>

namespace weir::target {
namespace {

class FilesTarget final : public Target {
  public:
    explicit FilesTarget(const Sink& sink)
        : sink_(sink), store_(file_store(sink.connection, sink.on_retry)), files_(sink, fields_of(sink)) {}

    Status write(const Batch& batch) override { return files_.add(batch.rows); }
    std::size_t held_bytes() const override { return files_.held_bytes(); }
    bool is_full() const override { return files_.is_full(); }

    Status commit(const std::string& id, const Position& /*after*/) override {
        const std::string name = id + (sink_.format == FileFormat::ndjson ? ".ndjson" : ".parquet");
        for (DataFile& file : files_.take())
            TRY(store_->put(sink_.target + '/' + file.folder + '/' + name, std::move(file.bytes)));
        return {};
    }

  private:
    const Sink& sink_;
    const std::unique_ptr<FileStore> store_;
    DataFiles files_;
};

}  // namespace

std::unique_ptr<Target> files_target(const Sink& sink) {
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

}  // namespace weir::target
