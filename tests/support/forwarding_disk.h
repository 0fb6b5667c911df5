// A disk and a file that pass each call on, so that a test's own override only the calls that it cares about.
#pragma once

#include "os/disk.h"

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace weir::test {

class ForwardingFile : public os::File {
  public:
    explicit ForwardingFile(std::unique_ptr<os::File> real) : real_(std::move(real)) {}
    Result<std::size_t> read_at(std::uint64_t offset, std::span<char> out) override {
        return real_->read_at(offset, out);
    }
    Result<std::size_t> read_aside(std::uint64_t offset, std::span<char> out) override {
        return real_->read_aside(offset, out);
    }
    Status write_at(std::uint64_t offset, std::span<const std::string_view> pieces) override {
        return real_->write_at(offset, pieces);
    }
    Status sync() override { return real_->sync(); }
    Result<std::uint64_t> size() override { return real_->size(); }
    Status truncate(std::uint64_t bytes) override { return real_->truncate(bytes); }
    Status allocate(std::uint64_t bytes) override { return real_->allocate(bytes); }
    void write_behind(std::uint64_t offset, std::uint64_t bytes) override { real_->write_behind(offset, bytes); }
    void drop_cache(std::uint64_t offset, std::uint64_t bytes) override { real_->drop_cache(offset, bytes); }

  private:
    std::unique_ptr<os::File> real_;
};

class ForwardingDisk : public os::Disk {
  public:
    explicit ForwardingDisk(os::Disk& real) : real_(real) {}  // `real` must outlive this
    Result<std::unique_ptr<os::File>> open(const std::string& path, os::OpenMode mode) override {
        return real_.open(path, mode);
    }
    Status remove(const std::string& path) override { return real_.remove(path); }
    Status rename(const std::string& from, const std::string& to) override { return real_.rename(from, to); }
    Status link(const std::string& from, const std::string& to) override { return real_.link(from, to); }
    Result<std::vector<std::string>> list(const std::string& dir) override { return real_.list(dir); }
    Status make_dirs(const std::string& dir) override { return real_.make_dirs(dir); }
    Status make_dir(const std::string& dir) override { return real_.make_dir(dir); }
    Status remove_tree(const std::string& dir) override { return real_.remove_tree(dir); }
    Status sync_dir(const std::string& dir) override { return real_.sync_dir(dir); }
    Result<bool> exists(const std::string& path) override { return real_.exists(path); }
    Result<std::uint64_t> free_bytes(const std::string& dir) override { return real_.free_bytes(dir); }

  private:
    os::Disk& real_;
};

}  // namespace weir::test
