// A disk that says yes and does nothing, for the calls that a test names: what the layers above rest on is then absent,
// and a simulation that still passes proves nothing about it.
#pragma once

#include "support/forwarding_disk.h"

#include <functional>
#include <memory>
#include <string>
#include <utility>

namespace weir::test {

class LyingDisk final : public ForwardingDisk {
  public:
    enum class Call { sync, sync_dir, remove };
    using Lies = std::function<bool(Call, const std::string& path)>;
    // `lies`: whether this call on this path is skipped; empty: an honest disk. `real` must outlive this.
    LyingDisk(os::Disk& real, Lies lies) : ForwardingDisk(real), lies_(std::move(lies)) {}

    Result<std::unique_ptr<os::File>> open(const std::string& path, os::OpenMode mode) override {
        auto file = TRY(ForwardingDisk::open(path, mode));
        return std::unique_ptr<os::File>(std::make_unique<LyingFile>(*this, path, std::move(file)));
    }
    Status remove(const std::string& path) override {
        return lies(Call::remove, path) ? Status() : ForwardingDisk::remove(path);
    }
    Status sync_dir(const std::string& dir) override {
        return lies(Call::sync_dir, dir) ? Status() : ForwardingDisk::sync_dir(dir);
    }

  private:
    class LyingFile final : public ForwardingFile {
      public:
        LyingFile(LyingDisk& disk, std::string path, std::unique_ptr<os::File> file)
            : ForwardingFile(std::move(file)), disk_(disk), path_(std::move(path)) {}
        Status sync() override { return disk_.lies(Call::sync, path_) ? Status() : ForwardingFile::sync(); }

      private:
        LyingDisk& disk_;
        const std::string path_;
    };

    bool lies(Call call, const std::string& path) const { return lies_ && lies_(call, path); }

    const Lies lies_;
};

}  // namespace weir::test
