// A real disk with gates where a shard's threads come by, for tests that look at a shard while one of them stands
// still.
#pragma once

#include "support/forwarding_disk.h"
#include "support/gate.h"

#include <atomic>
#include <cerrno>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

namespace weir::test {

class GateDisk final : public ForwardingDisk {
  public:
    explicit GateDisk(std::unique_ptr<os::Disk> real) : ForwardingDisk(*real), owned_(std::move(real)) {}

    Gate apply;  // the apply thread: after each entry, and before it writes rows or a checkpoint
    Gate flush;  // the flusher: before an fdatasync of the write-ahead log
    std::atomic<std::uint64_t> free_bytes_max{UINT64_MAX};  // what is said to be free, at most
    std::atomic<int> full_for{0};                           // times that a stream's file to write finds no room

    Result<std::unique_ptr<os::File>> open(const std::string& path, os::OpenMode mode) override {
        if (full_for > 0 && mode != os::OpenMode::read && path.find("/streams/") != std::string::npos) {
            --full_for;
            return Error{Errc::disk_full, path + ": no room", ENOSPC};
        }
        auto file = ForwardingDisk::open(path, mode);
        if (!file || path.find("/wal/") == std::string::npos) return file;
        return std::unique_ptr<os::File>(std::make_unique<LogFile>(std::move(file).value(), flush));
    }
    Result<std::uint64_t> free_bytes(const std::string& dir) override {
        if (dir.find("/shards/") != std::string::npos) apply.pass();
        auto bytes = ForwardingDisk::free_bytes(dir);
        if (bytes && bytes.value() > free_bytes_max) return free_bytes_max.load();
        return bytes;
    }

  private:
    class LogFile final : public ForwardingFile {
      public:
        LogFile(std::unique_ptr<os::File> real, Gate& gate) : ForwardingFile(std::move(real)), gate_(gate) {}
        Status sync() override {
            gate_.pass();
            return ForwardingFile::sync();
        }

      private:
        Gate& gate_;
    };

    std::unique_ptr<os::Disk> owned_;
};

}  // namespace weir::test
