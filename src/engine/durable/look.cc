#include "durable/look.h"

#include "base/limits.h"
#include "base/reason.h"
#include "durable/checkpoint.h"
#include "store/database.h"
#include "store/reader.h"
#include "stream/state_store.h"

#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <optional>
#include <system_error>
#include <unistd.h>
#include <utility>
#include <vector>

namespace weir::apply {
namespace {

constexpr std::size_t shared_bytes_max = 256 * limits::mib;  // view.db-shm has 2 MiB a GiB of SQLite's log
constexpr std::size_t copied_at_once = 1 * limits::mib;

// Of a file that processes share while they have a database open. It holds no data, and each first opening makes it
// anew. nullopt: it is not there.
Result<std::optional<std::string>> shared_bytes(os::Disk& disk, const std::string& path) {
    if (!TRY(disk.exists(path))) return std::optional<std::string>();
    return std::optional(TRY(os::read_file(disk, path, shared_bytes_max)));
}

Status put_back(os::Disk& disk, const std::string& path, const std::optional<std::string>& bytes) {
    if (!bytes) return TRY(disk.exists(path)) ? disk.remove(path) : Status();
    const auto file = TRY(disk.open(path, os::OpenMode::write));
    const std::string_view pieces[] = {*bytes};
    TRY(file->write_at(0, pieces));
    return file->truncate(bytes->size());
}

Result<std::uint64_t> bytes_in(os::Disk& disk, const std::string& path) {
    if (!TRY(disk.exists(path))) return std::uint64_t{0};
    return TRY(disk.open(path, os::OpenMode::read))->size();
}

Status look_at_state(const std::string& dir, std::uint64_t map_bytes, Parts& parts) {
    const auto state = TRY(stream::open_lmdb(dir, map_bytes));
    const auto applied = TRY(state->get(applied_key));
    if (!applied) return {};
    AppliedRecord record = TRY(AppliedRecord::decode(*applied));
    parts.checkpoint = record.index;
    parts.engine = std::move(record.engine);
    Status status;
    TRY(state->scan("v", [&](std::string_view, std::string_view value) {
        const auto view = ViewRecord::decode(value);
        if (!view) status = view.error();
        parts.has_views = parts.has_views || (view && !view.value().state.is_stopped());
        return view.has_value() && !parts.has_views;
    }));
    return status;
}

Status look_at_rows(const std::string& path, Parts& parts) {
    const auto reader = TRY(store::Reader::open(path, [] { return std::int64_t{0}; }));
    TRY(reader->begin_snapshot());
    std::int64_t value = 0;
    const auto take = [&value](const std::vector<store::Value>& row) { value = row.at(0).integer; };
    TRY(reader->query_internal("SELECT count(*) FROM main.sqlite_schema WHERE name = '_applied'", take));
    if (value == 0) return {};  // a start that was killed had not come to its tables
    value = 0;
    TRY(reader->query_internal("SELECT idx FROM main._applied", take));
    parts.rows = LogIndex(static_cast<std::uint64_t>(value));
    return {};
}

// On a disk, mostly.
std::string temp_parent() {
    if (const char* said = std::getenv("TMPDIR"); said != nullptr && said[0] != '\0') return said;
    std::error_code ignored;
    return std::filesystem::is_directory("/var/tmp", ignored) ? "/var/tmp" : "/tmp";
}

}  // namespace

Status look_at_parts(os::Disk& disk, std::uint64_t map_bytes, Parts& parts) {
    parts.engine = store::Database::engine_version();
    // A file without a byte is one that a start was about to make; LMDB would go on with that.
    if (TRY(bytes_in(disk, parts.dir + "/state/data.mdb")) > 0) {
        const std::string lock = parts.dir + "/state/lock.mdb";
        const auto shared = TRY(shared_bytes(disk, lock));
        Status looked = look_at_state(parts.dir + "/state", map_bytes, parts);
        TRY(put_back(disk, lock, shared));
        TRY(std::move(looked));
    }
    parts.is_restored = is_restored_at(disk, parts.dir, parts.checkpoint);
    const std::string database = parts.dir + "/view.db";
    // A rollback journal stands beside it only while it is made; who opens it for writing rolls that back.
    if (TRY(bytes_in(disk, database)) > 0 && !TRY(disk.exists(database + "-journal"))) {
        const auto shared = TRY(shared_bytes(disk, database + "-shm"));
        const bool has_log = TRY(disk.exists(database + "-wal"));
        Status looked = look_at_rows(database, parts);
        TRY(put_back(disk, database + "-shm", shared));
        if (!has_log && TRY(disk.exists(database + "-wal"))) TRY(disk.remove(database + "-wal"));
        TRY(std::move(looked));
    }
    return {};
}

Result<os::TempFolder> make_temp_folder() {
    const std::string parent = temp_parent();
    Result<os::TempFolder> folder = os::TempFolder::make(parent, "look");
    if (folder) return folder;
    const int number = folder.error().os_errno;
    return with_reason(Reason::no_temp_folder,
                       {Errc::io, concat(parent, ": ", std::strerror(number), elsewhere_advice), number});
}

Result<SideCopy> SideCopy::make(os::Disk& disk, std::string root) {
    return SideCopy(disk, std::move(root), TRY(make_temp_folder()));
}

Result<std::string> SideCopy::file(const std::string& name) {
    std::string path = folder_.path() + "/" + name;
    const auto from = TRY(disk_->open(root_ + "/" + name, os::OpenMode::read));
    TRY(disk_->make_dirs(os::parent_of(path)));
    const auto to = TRY(disk_->open(path, os::OpenMode::create));
    std::string block(copied_at_once, '\0');
    for (std::uint64_t at = 0;;) {
        const std::size_t got = TRY(from->read_aside(at, block));
        const std::string_view pieces[] = {std::string_view(block).substr(0, got)};
        const Status written = got > 0 ? to->write_at(at, pieces) : Status();
        if (!written) {
            const Error& why = written.error();
            return with_reason(Reason::no_temp_folder,
                               {why.code,
                                concat("copy ", root_, "/", name, " to ", os::parent_of(folder_.path()), ": ",
                                       std::strerror(why.os_errno), elsewhere_advice),
                                why.os_errno});
        }
        at += got;
        if (got < block.size()) return path;
    }
}

Result<std::string> SideCopy::database(const std::string& name) {
    if (TRY(disk_->exists(concat(root_, "/", name, "-wal")))) TRY(file(name + "-wal"));
    return file(name);
}

// LMDB opens its file for writing, and writes to it with a commit that has changes, or where it is empty.
Result<std::string> SideCopy::state(const std::string& name) {
    const std::string data = name + "/data.mdb", from = root_ + "/" + data;
    if (TRY(bytes_in(*disk_, from)) == 0 || ::access(from.c_str(), W_OK) != 0) return os::parent_of(TRY(file(data)));
    std::string dir = folder_.path() + "/" + name;
    TRY(disk_->make_dirs(dir));
    std::error_code failed;
    std::filesystem::create_symlink(std::filesystem::absolute(from, failed), dir + "/data.mdb", failed);
    if (failed) return Error{Errc::io, concat("link to ", from, ": ", failed.message()), failed.value()};
    return dir;
}

Error SideCopy::named(Error error) const {
    return with_folder_replaced(std::move(error), folder_.path(), root_);
}

}  // namespace weir::apply
