#include "shard/patient_disk.h"

#include <cerrno>
#include <utility>

namespace weir::shard {
namespace {

template <class Act>
auto once_there_is_disk_space(const WaitForDiskSpace& wait, Act&& act) {
    for (;;) {
        auto done = act();
        if (done || done.error().code != Errc::disk_full) return done;
        if (done.error().os_errno != ENOSPC && done.error().os_errno != EDQUOT) return done;
        if (!wait(done.error())) return done;
    }
}

class PatientFile final : public os::File {
  public:
    PatientFile(std::unique_ptr<os::File> file, const WaitForDiskSpace& wait) : file_(std::move(file)), wait_(wait) {}

    Result<std::size_t> read_at(std::uint64_t offset, std::span<char> out) override {
        return file_->read_at(offset, out);
    }
    Result<std::size_t> read_aside(std::uint64_t offset, std::span<char> out) override {
        return file_->read_aside(offset, out);
    }
    Status write_at(std::uint64_t offset, std::span<const std::string_view> pieces) override {
        return once_there_is_disk_space(wait_, [&] { return file_->write_at(offset, pieces); });
    }
    Status sync() override { return file_->sync(); }  // never again: what failed may be forgotten
    Result<std::uint64_t> size() override { return file_->size(); }
    Status truncate(std::uint64_t bytes) override {
        return once_there_is_disk_space(wait_, [&] { return file_->truncate(bytes); });
    }
    Status allocate(std::uint64_t bytes) override {
        return once_there_is_disk_space(wait_, [&] { return file_->allocate(bytes); });
    }
    void write_behind(std::uint64_t offset, std::uint64_t bytes) override { file_->write_behind(offset, bytes); }
    void drop_cache(std::uint64_t offset, std::uint64_t bytes) override { file_->drop_cache(offset, bytes); }
    void before_many_syncs() override { file_->before_many_syncs(); }

  private:
    std::unique_ptr<os::File> file_;
    const WaitForDiskSpace wait_;
};

class PatientDisk final : public os::Disk {
  public:
    PatientDisk(os::Disk& disk, WaitForDiskSpace wait, std::function<void(const Error&)> on_damage)
        : disk_(disk), wait_(std::move(wait)), on_damage_(std::move(on_damage)) {}

    void report_damage(const Error& error) override {
        if (on_damage_) on_damage_(error);
    }

    Result<std::unique_ptr<os::File>> open(const std::string& path, os::OpenMode mode) override {
        auto file = TRY(once_there_is_disk_space(wait_, [&] { return disk_.open(path, mode); }));
        if (mode == os::OpenMode::read) return file;
        return std::unique_ptr<os::File>(std::make_unique<PatientFile>(std::move(file), wait_));
    }
    Status remove(const std::string& path) override { return disk_.remove(path); }
    Status rename(const std::string& from, const std::string& to) override {
        return once_there_is_disk_space(wait_, [&] { return disk_.rename(from, to); });
    }
    Result<std::vector<std::string>> list(const std::string& dir) override { return disk_.list(dir); }
    Status make_dirs(const std::string& dir) override {
        return once_there_is_disk_space(wait_, [&] { return disk_.make_dirs(dir); });
    }
    Status make_dir(const std::string& dir) override {
        return once_there_is_disk_space(wait_, [&] { return disk_.make_dir(dir); });
    }
    Status remove_tree(const std::string& dir) override { return disk_.remove_tree(dir); }
    Status sync_dir(const std::string& dir) override { return disk_.sync_dir(dir); }
    Result<bool> exists(const std::string& path) override { return disk_.exists(path); }
    Result<std::uint64_t> free_bytes(const std::string& dir) override { return disk_.free_bytes(dir); }
    std::uint64_t capacity_bytes(const std::string& dir) override { return disk_.capacity_bytes(dir); }
    os::FileSpace space_of(const std::string& path) override { return disk_.space_of(path); }

  private:
    os::Disk& disk_;
    const WaitForDiskSpace wait_;
    const std::function<void(const Error&)> on_damage_;
};

class PatientStore final : public stream::StateStore {
  public:
    PatientStore(stream::StateStore& store, WaitForDiskSpace wait) : store_(store), wait_(std::move(wait)) {}

    Result<std::optional<std::string>> get(std::string_view key) override { return store_.get(key); }
    Status scan(std::string_view prefix,
                const std::function<bool(std::string_view key, std::string_view value)>& on_item) override {
        return store_.scan(prefix, on_item);
    }
    Status commit_after(const stream::StateSource& before, const std::vector<stream::StateChange>& changes) override {
        return once_there_is_disk_space(wait_, [&] { return store_.commit_after(before, changes); });
    }
    Result<std::unique_ptr<StateStore>> make_scratch() override { return store_.make_scratch(); }
    Status rewrite() override { return store_.rewrite(); }
    Result<std::uint64_t> live_bytes(std::string_view owner) override { return store_.live_bytes(owner); }

  private:
    stream::StateStore& store_;
    const WaitForDiskSpace wait_;
};

}  // namespace

std::unique_ptr<os::Disk> patient_disk(os::Disk& disk, WaitForDiskSpace wait,
                                       std::function<void(const Error&)> on_damage) {
    return std::make_unique<PatientDisk>(disk, std::move(wait), std::move(on_damage));
}

std::unique_ptr<stream::StateStore> patient_store(stream::StateStore& store, WaitForDiskSpace wait) {
    return std::make_unique<PatientStore>(store, std::move(wait));
}

}  // namespace weir::shard
