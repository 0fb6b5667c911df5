#include "log/segment_file.h"

#include "base/check.h"
#include "base/limits.h"
#include "base/wire.h"
#include "log/detail/folder.h"
#include "record/zstd_frame.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <span>
#include <tuple>
#include <utility>

namespace weir::log {
namespace {

constexpr std::size_t zstd_frame_bytes = 256 * limits::kib;
constexpr std::uint32_t skippable_magic = 0x184d2a5e, seekable_magic = 0x8f92eab1;
constexpr std::size_t seek_head_bytes = 8, seek_entry_bytes = 8, seek_foot_bytes = 9, frame_head_bytes_max = 18;

class CompressedSegment final : public os::File {
  public:
    CompressedSegment(std::unique_ptr<os::File> file, std::string path)
        : file_(std::move(file)), path_(std::move(path)) {}

    Status read_seek_table() {
        const std::uint64_t stored = TRY(file_->size());
        Error broken = detail::corrupt_at(path_, stored, "the file does not end with its table of frames");
        if (stored < seek_head_bytes + seek_foot_bytes) return broken;
        std::string table(seek_foot_bytes, '\0');
        TRY(file_->read_at(stored - seek_foot_bytes, table));
        WireReader foot(table);
        const std::uint64_t frames = foot.u32(), entries_bytes = frames * seek_entry_bytes;
        if (foot.u8() != 0 || foot.u32() != seekable_magic ||
            entries_bytes > stored - seek_head_bytes - seek_foot_bytes)
            return broken;
        table.resize(static_cast<std::size_t>(entries_bytes));
        TRY(file_->read_at(stored - seek_foot_bytes - entries_bytes, table));
        WireReader entries(table);
        for (std::uint64_t frame = 0; frame < frames; ++frame) {
            starts_.push_back(starts_.back() + entries.u32());
            const std::uint32_t inflated = entries.u32();
            if (inflated > zstd_frame_bytes || size_ != frame * zstd_frame_bytes) return broken;
            size_ += inflated;
        }
        if (frames == 0 || starts_.back() + seek_head_bytes + entries_bytes + seek_foot_bytes != stored) return broken;
        // Nothing above confirms the size of the last frame. If its header is damaged, only the table knows the size.
        const auto last = TRY(frame_at(starts_[frames - 1], frame_head_bytes_max));
        return !last || (frames - 1) * zstd_frame_bytes + last->inflated == size_ ? Status() : broken;
    }

    // A frame that is damaged as well becomes the last one, and reading it fails.
    Status find_frames() {
        starts_ = {0};
        size_ = 0;
        const std::uint64_t stored = TRY(file_->size());
        while (size_ % zstd_frame_bytes == 0) {
            const auto frame = TRY(frame_at(starts_.back(), 2 * zstd_frame_bytes));
            if (!frame || frame->inflated > zstd_frame_bytes) break;
            const std::uint64_t end = starts_.back() + (frame->compressed > 0 ? frame->compressed : compressed_.size());
            starts_.push_back(end);
            size_ += frame->inflated;
            if (frame->compressed == 0) break;
        }
        return size_ > 0 ? Status() : detail::corrupt_at(path_, stored, "the file has neither frames nor their table");
    }

    Result<std::size_t> read_at(std::uint64_t offset, std::span<char> out) override { return read(offset, out, false); }
    Result<std::size_t> read_aside(std::uint64_t offset, std::span<char> out) override {
        return read(offset, out, true);
    }
    Result<std::uint64_t> size() override { return size_; }

    Status write_at(std::uint64_t, std::span<const std::string_view>) override { return read_only(); }
    Status sync() override { return {}; }
    Status truncate(std::uint64_t) override { return read_only(); }
    Status allocate(std::uint64_t) override { return read_only(); }
    void write_behind(std::uint64_t, std::uint64_t) override {}
    void drop_cache(std::uint64_t, std::uint64_t) override {}

  private:
    Error read_only() const { return {Errc::io, path_ + " is compressed, and cannot be changed"}; }

    Result<std::optional<record::ZstdFrameSize>> frame_at(std::uint64_t start, std::size_t bytes_max) {
        compressed_.resize(bytes_max);
        compressed_.resize(TRY(file_->read_at(start, compressed_)));
        return record::zstd_frame_size(compressed_);
    }

    Result<std::size_t> read(std::uint64_t offset, std::span<char> out, bool aside) {
        std::size_t done = 0;
        while (done < out.size() && offset + done < size_) {
            const std::size_t frame = (offset + done) / zstd_frame_bytes;
            if (frame != inflated_frame_) TRY(inflate(frame, aside));
            done += inflated_.copy(out.data() + done, out.size() - done, (offset + done) % zstd_frame_bytes);
        }
        return done;
    }

    Status inflate(std::size_t frame, bool aside) {
        inflated_frame_ = SIZE_MAX;
        const std::uint64_t start = starts_[frame];
        compressed_.resize(static_cast<std::size_t>(starts_[frame + 1] - start));
        compressed_.resize(TRY(aside ? file_->read_aside(start, compressed_) : file_->read_at(start, compressed_)));
        inflated_.resize(std::min<std::uint64_t>(zstd_frame_bytes, size_ - frame * zstd_frame_bytes));
        const Status whole = record::read_zstd_frame(compressed_, inflated_);
        if (!whole) return detail::corrupt_at(path_, start, whole.error().detail);
        inflated_frame_ = frame;
        return {};
    }

    const std::unique_ptr<os::File> file_;
    const std::string path_;
    std::vector<std::uint64_t> starts_ = {0};  // of each frame in the file, and of the table
    std::uint64_t size_ = 0;
    std::string compressed_, inflated_;
    std::size_t inflated_frame_ = SIZE_MAX;
};

Status write_compressed(os::File& from, os::File& to, const std::function<Status()>& go_on) {
    TRY(to.truncate(0));
    const std::uint64_t size = TRY(from.size());
    std::string plain, frame, again, entries;
    std::uint64_t written = 0;
    const auto append = [&](std::string_view bytes) -> Status {
        TRY(to.write_at(written, std::span(&bytes, 1)));
        to.write_behind(written, bytes.size());
        written += bytes.size();
        return {};
    };
    for (std::uint64_t at = 0; at < size; at += zstd_frame_bytes) {
        TRY(go_on());
        plain.resize(std::min<std::uint64_t>(zstd_frame_bytes, size - at));
        if (TRY(from.read_aside(at, plain)) != plain.size()) return Error{Errc::io, "a sealed segment became shorter"};
        frame.clear();
        record::append_zstd_frame(plain, frame, true);
        again.resize(plain.size());
        TRY(record::read_zstd_frame(frame, again));
        CHECK(again == plain);  // the original is about to be removed
        TRY(append(frame));
        WireWriter(entries).u32(static_cast<std::uint32_t>(frame.size()));
        WireWriter(entries).u32(static_cast<std::uint32_t>(plain.size()));
    }
    std::string table;
    WireWriter out(table);
    out.u32(skippable_magic);
    out.u32(static_cast<std::uint32_t>(entries.size() + seek_foot_bytes));
    out.raw(entries);
    out.u32(static_cast<std::uint32_t>(entries.size() / seek_entry_bytes));
    out.u8(0);
    out.u32(seekable_magic);
    TRY(append(table));
    return to.sync();
}

std::string file_name_of(const SegmentName& name, std::string_view suffix) {
    std::string text = detail::numbered_name(static_cast<std::uint64_t>(name.base_offset), "");
    if (name.generation > 0) text += concat('_', name.end_offset, '_', name.generation);
    return text.append(suffix);
}

}  // namespace

std::optional<SegmentName> SegmentName::parse(std::string_view file, std::string_view suffix) {
    const auto base = detail::number_of_name(file);
    if (!base) return std::nullopt;
    SegmentName name{static_cast<std::int64_t>(*base)};
    const char *at = file.data() + detail::number_digits, *const end = file.data() + file.size();
    if (at != end && *at == '_') at = std::from_chars(at + 1, end, name.end_offset).ptr;
    if (at != end && *at == '_') std::from_chars(at + 1, end, name.generation);
    if (name.generation > 0 && name.end_offset <= name.base_offset) return std::nullopt;
    return file_name_of(name, suffix) == file ? std::optional(name) : std::nullopt;
}

std::string segment_path(const std::string& partition_dir, const SegmentName& name) {
    return partition_dir + "/" + file_name_of(name, ".log");
}

std::string index_path(const std::string& partition_dir, const SegmentName& name) {
    return partition_dir + "/" + file_name_of(name, ".idx");
}

Result<std::vector<SegmentName>> list_segments(os::Disk& disk, const std::string& partition_dir) {
    std::vector<SegmentName> all, newest;
    // A listing can miss both names of a segment that is compressed while it runs. The next one has the new name.
    for (int listing = 0; listing < 2; ++listing) {
        for (const std::string& file : TRY(disk.list(partition_dir)))
            if (const auto name = SegmentName::parse(file, file.ends_with(".log") ? ".log" : ".log.zst"))
                all.push_back(*name);
    }
    // A rewrite replaces whole segments, so it comes before all of them in this order.
    std::ranges::sort(all, [](const SegmentName& a, const SegmentName& b) {
        return std::tie(a.base_offset, b.end_offset, b.generation) <
               std::tie(b.base_offset, a.end_offset, a.generation);
    });
    for (const SegmentName& name : all)
        if (newest.empty() || name.base_offset >= std::max(newest.back().end_offset, newest.back().base_offset + 1))
            newest.push_back(name);
    return newest;
}

Result<std::unique_ptr<os::File>> open_segment(os::Disk& disk, const std::string& path) {
    std::string compressed_path = path;
    auto file = disk.open(path, os::OpenMode::read);
    if (!path.ends_with(compressed_suffix)) {
        if (file || file.error().code != Errc::not_found) return file;
        compressed_path += compressed_suffix;
        auto compressed = disk.open(compressed_path, os::OpenMode::read);
        if (compressed || compressed.error().code != Errc::not_found) file = std::move(compressed);
    }
    auto segment = std::make_unique<CompressedSegment>(TRY(std::move(file)), compressed_path);
    const Status listed = segment->read_seek_table();
    TRY(listed || listed.error().code != Errc::corrupt ? listed : segment->find_frames());
    return std::unique_ptr<os::File>(std::move(segment));
}

Result<bool> is_worth_compressing(os::Disk& disk, const std::string& path) {
    constexpr std::size_t samples = 16, sample_bytes = 4 * limits::kib;
    const auto file = TRY(disk.open(path, os::OpenMode::read));
    const std::uint64_t size = TRY(file->size()), step = std::max<std::uint64_t>(size / samples, sample_bytes);
    std::string sample, frames;
    std::size_t sampled_bytes = 0;
    for (std::uint64_t at = 0; at < size; at += step) {
        sample.resize(sample_bytes);
        sample.resize(TRY(file->read_aside(at, sample)));
        sampled_bytes += sample.size();
        record::append_zstd_frame(sample, frames, false);
    }
    return frames.size() < sampled_bytes / 8 * 7;
}

Status compress_segment(os::Disk& disk, const std::string& path, const std::string& scratch_path,
                        const std::function<Status()>& go_on) {
    const std::string compressed_path = concat(path, compressed_suffix);
    const auto from = TRY(disk.open(path, os::OpenMode::read));
    Status done = write_compressed(*from, *TRY(disk.open(scratch_path, os::OpenMode::create)), go_on);
    if (done) done = disk.rename(scratch_path, compressed_path);
    if (!done) {
        (void)disk.remove(scratch_path);
        return done;
    }
    // Both folders: after a crash the scratch name must not lead to this file, or the next use would overwrite it.
    TRY(disk.sync_dir(os::parent_of(path)));
    TRY(disk.sync_dir(os::parent_of(scratch_path)));
    done = disk.remove(path);
    if (!done && done.error().code == Errc::not_found) (void)disk.remove(compressed_path);  // retention came first
    return done;
}

Status remove_log_file(os::Disk& disk, const std::string& path) {
    Status removed = disk.remove(path);
    if (!path.ends_with(".log")) return removed;
    Status compressed = disk.remove(concat(path, compressed_suffix));
    return compressed || compressed.error().code != Errc::not_found ? compressed : removed;
}

}  // namespace weir::log
